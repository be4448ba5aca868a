"""Spells operations in each format with times.

The variant `fields` adds four fields that do not matter, `dates` has dates instead of numbers, and `recorded` has both.
"""

import json
import time
from collections.abc import Callable, Iterator
from functools import cache
from typing import Any

from bursts import Op

Record = dict[str, Any]
Spell = Callable[[list[Op], str], Iterator[str]]

compact = json.JSONEncoder(separators=(",", ":")).encode


@cache
def second(number: int) -> str:
    return time.strftime("%Y-%m-%dT%H:%M:%S", time.gmtime(1_750_000_000 + number))


def date(ns: int) -> str:
    return f"{second(ns // 10**9)}.{ns % 10**9:09}Z"


def stamp(ns: float, variant: str) -> int | str:
    return date(int(ns)) if variant in ("dates", "recorded") else int(ns)


def further(op: Op, variant: str) -> Record:
    if variant not in ("fields", "recorded"):
        return {}
    return {"level": "info", "node": f"n{op.process % 3}", "span": f"s{int(op.effect):x}", "attempt": 1}


def events(ops: list[Op], variant: str) -> Iterator[Record]:
    moments = [(op.begin, "invoke", op) for op in ops]
    moments += [(op.end, "info" if op.lost else "fail" if op.failed else "ok", op) for op in ops]
    for ns, kind, op in sorted(moments, key=lambda moment: moment[0]):
        event: Record = {"time": stamp(ns, variant), "process": op.process, "type": kind, "f": op.function}
        if op.key:
            event["key"] = op.key
        event["value"] = op.result if kind == "ok" else op.argument
        if kind == "info":
            event["error"] = "timeout"
        yield event | further(op, variant)


def jsonl(ops: list[Op], variant: str) -> Iterator[str]:
    return map(compact, events(ops, variant))


def jepsen_json(ops: list[Op], variant: str) -> Iterator[str]:
    yield "[" + ",\n".join(jsonl(ops, variant)) + "]"


def atom(value: object) -> str:
    return "nil" if value is None else f'"{value}"' if isinstance(value, str) else str(value)


def edn(ops: list[Op], variant: str) -> Iterator[str]:
    for event in events(ops, variant):
        pairs = (f":{name} :{it}" if name in ("type", "f") else f":{name} {atom(it)}" for name, it in event.items())
        yield "{" + ", ".join(pairs) + "}"


def jepsen_log(ops: list[Op], variant: str) -> Iterator[str]:
    for it in events(ops, variant):
        prefix = "INFO  jepsen.util -"
        if variant == "recorded":
            moment = f"{it['time'][:10]} {it['time'][11:19]},{it['time'][20:23]}"
            prefix = f"INFO [{moment}] jepsen worker {it['process']} - jepsen.util"
        yield f"{prefix} {it['process']}\t:{it['type']}\t:{it['f']}\t[{atom(it['key'])} {atom(it['value'])}]"


def operations(ops: list[Op], variant: str) -> Iterator[str]:
    """Yields Porcupine's records. An operation that times out returns at the end of time."""
    for op in ops:
        record = {
            "ClientId": op.process,
            "Input": {"Op": op.function, "Key": op.key, "Value": op.argument or ""},
            "Call": stamp(op.begin, variant),
            "Output": {"Value": op.result if op.function == "get" else ""},
            "Return": stamp(op.end, variant),
        }
        if op.lost:
            record |= {"Error": "timeout"} if variant == "recorded" else {"Return": 2**63 - 1}
        yield compact(record | further(op, variant))


def table(ops: list[Op], variant: str) -> Iterator[str]:
    yield ",".join(["client,op,key,value,start,end,status", *further(ops[0], variant)])
    for op in ops:
        value, status = (op.argument or "", "info") if op.lost else (op.result, "ok")
        cells = [op.process, op.function, op.key, value, stamp(op.begin, variant), stamp(op.end, variant), status]
        yield ",".join(map(str, [*cells, *further(op, variant).values()]))


def etcd_report(ops: list[Op], _: str) -> Iterator[str]:
    for op in ops:
        output = {"Error": "timeout"} if op.lost else op.result
        yield compact(
            {"ClientId": op.process, "Call": op.begin, "Return": op.end, "Input": op.argument, "Output": output}
        )


# The extension of each format, how it is spelled, and its variants besides `plain` and `invalid`.
FORMATS: dict[str, tuple[str, Spell, str]] = {
    "jsonl": ("jsonl", jsonl, "fields dates recorded"),
    "edn": ("edn", edn, "fields recorded"),
    "jepsen-json": ("json", jepsen_json, "recorded"),
    "jepsen-log": ("log", jepsen_log, "recorded"),
    "operations": ("json", operations, "recorded"),
    "table": ("csv", table, "fields dates recorded"),
}
