"""Checks read-after-write consistency: no read returns a value that was overwritten before the read began.

Each key is a regular register. An update with an unknown outcome never ends, so it may appear and disappear at any time.
"""

import json
import sys
from collections import defaultdict
from typing import Any, NamedTuple

NEVER = sys.maxsize


class Operation(NamedTuple):
    """`begin` and `end` are lines of the history."""

    f: str
    value: Any
    begin: int
    end: int


def read_history() -> dict[str | None, list[Operation]]:
    """Returns the operations on each key, except those that failed. The set has the key None."""
    operations: dict[str | None, list[Operation]] = defaultdict(list)
    pending: dict[int, tuple[str | None, Operation]] = {}

    for line, event in enumerate(map(json.loads, sys.stdin), 1):
        if not isinstance(event.get("process"), int):
            continue

        if event["type"] == "invoke":
            f = event["f"].removeprefix("final-")
            pending[event["process"]] = event.get("key"), Operation(f, event.get("value"), line, NEVER)
            continue

        key, call = pending.pop(event["process"])
        if event["type"] == "ok":
            call = call._replace(end=line, value=event.get("value") if call.f == "read" else call.value)
        if event["type"] != "fail":
            operations[key].append(call)

    for key, call in pending.values():
        operations[key].append(call)
    return operations


def violation(why: str, *operations: Operation) -> dict[str, object]:
    return {"valid": False, "why": why, "lines": [it.end for it in operations]}


def check_listing(read: Operation, additions: list[Operation]) -> dict[str, object] | None:
    listed = set(read.value)
    for addition in additions:
        if addition.end < read.begin and addition.value not in listed:
            return violation("a listing lacks an acknowledged object", addition, read)
    return None


def check_object(read: Operation, updates: list[Operation]) -> dict[str, object] | None:
    initial = Operation("delete", None, 0, 0)
    ends = [it.end for it in [initial, *updates] if it.value == read.value and it.begin < read.end]
    if not ends:
        return violation("a read returned a value that was never written", read)

    latest = max((it for it in updates if it.end < read.begin), key=lambda it: it.begin, default=initial)
    if max(ends) >= latest.begin:
        return None
    why = "an acknowledged object is missing" if read.value is None else "a read returned an overwritten value"
    return violation(why, latest, read)


def judge() -> dict[str, object]:
    for key, operations in read_history().items():
        check = check_listing if key is None else check_object
        updates = [it for it in operations if it.f != "read"]

        for read in operations:
            if read.f == "read" and read.end != NEVER and (verdict := check(read, updates)):
                return verdict
    return {"valid": True}


if __name__ == "__main__":
    print(json.dumps(judge()))
