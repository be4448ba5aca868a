"""The rows of the benchmark. Commands are for the shell, with the size in $N, the input in $FILE, and $SEED."""

import os
import subprocess
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path

from . import events, formats, objects, transactions
from .transactions import ANOMALIES, Shape

VALID, INVALID, UNKNOWN = 0, 1, 2
# What has no row, and why.
UNTIMED = {"command serve": "it never ends"}


@dataclass(frozen=True)
class Input:
    name: str
    # Takes the path, the size and the seed.
    write: Callable[[Path, int, int], None]


@dataclass(frozen=True)
class Row:
    name: str
    command: str
    # The larger size, or 0 if the command has none.
    size: int = 0
    input: Input | None = None
    code: int = VALID
    # The name of the row with the plain input.
    plain: str = ""
    # The same question to a peer.
    peer: str = ""
    # An untimed command that runs first, in the same empty folder.
    setup: str = ""


def printed(name: str, command: str) -> Input:
    def write(path: Path, size: int, seed: int) -> None:
        with path.open("w") as file:
            variables = {**os.environ, "N": str(size), "SEED": str(seed)}
            subprocess.run(command, shell=True, stdout=file, env=variables, check=True)

    return Input(name, write)


def spelled(name: str, lines: Callable[[int, int], Iterable[str]]) -> Input:
    def write(path: Path, size: int, seed: int) -> None:
        with path.open("w") as file:
            file.writelines(line + "\n" for line in lines(size, seed))

    return Input(name, write)


def executed(name: str, model: tuple[objects.Execute, objects.Plant], spell: formats.Spell, variant: str) -> Input:
    return spelled(name, lambda size, seed: spell(objects.history(*model, variant, size, seed), variant))


def variants(name: str, command: str, size: int, words: str, make: Callable[[str], Input], peer: str = "") -> list[Row]:
    """Returns a row with the plain input, and one for each of the other variants."""
    rows = [Row(name, command, size, make("plain"), peer=peer)]
    for word in words.split():
        code = INVALID if word in ("invalid", "stale-read", "write-skew") else VALID
        rows.append(Row(f"{name}, {word}", command, size, make(word), code, plain=name, peer=peer))
    return rows


# The models of `tribunal generate`, with their flags.
GENERATED = {
    **dict.fromkeys(["register", "versioned-register", "list-append", "log", "fenced-lock"], "--unique"),
    **dict.fromkeys(["fifo-queue", "stack", "priority-queue", "unordered-queue"], "--unique"),
    **dict.fromkeys(["linearizable-set", "multiset"], "--unique"),
    **dict.fromkeys(["cas-register", "txn-list-append", "txn-rw-register"], ""),
    "kv": "--unique --keys 100",
}
GENERATED_SIZE = 100_000
VARIANT_FLAGS = {"plain": "", "invalid": "--invalid late", "timeouts": "--crashed $((N / 200))"}


def generated(model: str, variant: str) -> Input:
    flags = f"{GENERATED[model]} {VARIANT_FLAGS[variant]}"
    return printed(f"{model}-{variant}.jsonl", f"tribunal generate -q -m {model} --ops $N --seed $SEED {flags}")


def modelled(model: str, variant: str) -> Input:
    spell = formats.etcd_report if model == "etcd" else formats.jsonl
    return executed(f"{model}-{variant}.jsonl", objects.MODELS[model], spell, variant)


def with_anomaly(model: str, variant: str) -> Input:
    anomaly = "none" if variant == "plain" else variant
    return printed(f"hot-{model}-{variant}.jsonl", f"python3 $BENCH/anomalies.py {model} $N {anomaly} $SEED")


def logged(protocol: str, variant: str) -> Input:
    return Input(f"{protocol}-{variant}", partial(events.write, protocol, variant))


def store(form: str, keys: int, variant: str) -> Input:
    extension, spell, _ = formats.FORMATS[form]
    model = partial(objects.store, keys), objects.repeated("get")
    return executed(f"{form}-{keys}-keys-{variant}.{extension}", model, spell, variant)


def untimed(form: str, shape: Shape, violated: str, variant: str) -> Input:
    violated = violated if variant == "invalid" else "nothing"
    name = f"{form}-{shape.sessions}-{shape.length}-violates-{violated}.txt"
    return spelled(name, lambda size, seed: transactions.FORMATS[form](shape.execute(violated, size, seed)))


def check(model: str) -> str:
    return f"tribunal check $FILE -m {model}"


def models() -> Iterator[Row]:
    for model in GENERATED:
        yield from variants(
            f"model {model}", check(model), GENERATED_SIZE, "invalid timeouts", partial(generated, model)
        )
    for model in objects.MODELS:
        size = 10_000 if model == "etcd" else 40_000
        yield from variants(f"model {model}", check(model), size, "invalid timeouts", partial(modelled, model))
    for name in events.PROTOCOLS:
        yield from variants(f"model {name}", check(name), 100_000, "invalid recorded", partial(logged, name))

    for model in ("list-append", "rw-register"):
        name, make = f"model txn-{model}, ten hot keys", partial(with_anomaly, model)
        peer = f"adya check -m {model} -c strict-serializable $FILE"
        for row in variants(name, check(f"txn-{model}"), 50_000, "stale-read write-skew", make, peer):
            # adya does not find these anomalies among registers.
            yield replace(row, peer="") if model == "rw-register" and row.code == INVALID else row


def timed_formats() -> Iterator[Row]:
    for form, (_, _, words) in formats.FORMATS.items():
        yield from variants(f"format {form}", check("kv"), 50_000, f"invalid {words}", partial(store, form, 100))

    # Porcupine's memory grows with the square of the operations on a key.
    for keys, size, words in [(1000, 200_000, "invalid timeouts"), (100, 200_000, ""), (1, 20_000, "invalid")]:
        name, make = f"format operations, keys: {keys}", partial(store, "operations", keys)
        yield from variants(name, check("kv"), size, words, make, "porcupine $FILE")

    plain = Row("", "", 50_000, store("jsonl", 100, "plain"), plain="format jsonl")
    for name, file, setup in [
        ("format jsonl, gzip", "history.gz", "gzip -1 < $FILE > history.gz"),
        ("format parquet", "history.parquet", "tribunal convert $FILE history.parquet"),
    ]:
        yield replace(plain, name=name, command=f"tribunal check {file} -m kv", setup=setup)


# Our names for AWDIT's levels, which all include the order of sessions.
AWDIT_LEVELS = {
    "read-committed": "strong-session-monotonic-atomic-view",
    "read-atomic": "strong-session-read-atomic",
    "causal": "strong-session-causal",
}


def untimed_formats() -> Iterator[Row]:
    usual, command, size = Shape(10, 4), check("txn-rw-register"), 200_000
    for level in ANOMALIES:
        peer = f"awdit check --isolation {level} --report-mode first $FILE"
        asked = f"{command} --level {AWDIT_LEVELS[level]}"
        for shape in (usual, Shape(500, 4), Shape(10, 50), Shape(500, 50)):
            name, make = f"format plume, {level}, {shape}", partial(untimed, "plume", shape, level)
            yield from variants(name, asked, size, "invalid" * (shape == usual), make, peer)

    yield Row("format plume, all levels", command, size // 5, untimed("plume", usual, "", "plain"))
    for form in ("awdit", "dbcop"):
        make = partial(untimed, form, usual, "read-committed")
        yield from variants(f"format {form}", f"{command} --level read-committed", size // 10, "invalid", make)


def on_histories() -> Iterator[Row]:
    """Yields other ways to process a file, each beside the plain check of the same file."""
    python = (
        "python3 -c 'import json, sys; from tribunal_harness import Tribunal; "
        'sys.exit(["valid", "invalid", "unknown"].index(Tribunal().check(%s, "kv").verdict))\''
    )
    for name, command, model in [
        ("command check, --html", f"{check('kv')} --html page.html", "kv"),
        ("command check, --html of transactions", f"{check('txn-list-append')} --html page.html", "txn-list-append"),
        ("command check, --follow", "tribunal check - --follow -m kv < $FILE", "kv"),
        ("command check, standard input", "tribunal check - -m kv < $FILE", "kv"),
        ("python check, a file", python % "sys.argv[1]" + " $FILE", "kv"),
        ("python check, events", python % "map(json.loads, sys.stdin)" + " < $FILE", "kv"),
        *((f"rust {way}", f"recorded {way} $FILE", "register") for way in ("file", "recorder")),
    ]:
        for variant, suffix, code in [("plain", "", VALID), ("invalid", ", invalid", INVALID)]:
            yield Row(name + suffix, command, GENERATED_SIZE, generated(model, variant), code, f"model {model}{suffix}")
    # A `Spec` gets only the general search, so the check of a register is no baseline for it.
    yield from variants("rust spec", "recorded spec $FILE", 20_000, "invalid", partial(generated, "register"))

    for name, form, variant, extension in [
        ("command convert", "jsonl", "plain", "edn"),
        ("command convert, recorded", "jsonl", "recorded", "edn"),
        ("command convert, recorded table", "table", "recorded", "jsonl"),
    ]:
        command, plain = f"tribunal convert $FILE copy.{extension}", "command convert" * (variant != "plain")
        yield Row(name, command, 50_000, store(form, 100, variant), plain=plain)


def simulations(protocols: list[str]) -> Iterator[Row]:
    simulate = "tribunal simulate --guided off -j 1"
    for protocol in protocols:
        yield Row(f"command simulate, {protocol}", f"{simulate} {protocol} --seeds $SEED..+$N", 100)
    yield Row("command simulate, --ops", f"{simulate} raft --seed $SEED --faults none --ops $N", 5000)
    yield Row("command simulate, --clients", f"{simulate} raft --seeds $SEED..+10 --faults none --clients $N", 30)
    for protocol in ("raft", "paxos", "zab"):
        command = f"tribunal explore {protocol} --search every-order --max-states $N"
        yield Row(f"command explore, {protocol}", command, 100_000, code=UNKNOWN)

    # A failure takes very different times to find and to shrink, so these seeds are fixed.
    failure = f"{simulate} raft --bugs RD1 --seeds 0..20 --shrink off"
    yield Row("command simulate, a failure", failure, code=INVALID)
    for name, flags, code in [
        ("replay", "", INVALID),
        ("replay", "--html page.html", INVALID),
        ("shrink", "", VALID),
    ]:
        name, command = f"command {name}, a simulation {flags[:6]}".strip(), f"tribunal {name} {flags}"
        yield Row(name, command, code=code, setup=f"{failure} --expect invalid")

    plan = f"tribunal campaign plan night --shards 5 -- {simulate.removeprefix('tribunal ')} raft --seeds $SEED..+$N"
    yield Row("command campaign", "tribunal campaign run night", 100, plain="command simulate, raft", setup=plan)


def audits() -> Iterator[Row]:
    program = "-w lin-kv --nodes 3 -- python3 -B $BENCH/../../harness/examples/events/raft.py"
    command = f"tribunal explore maelstrom --client 'write x 1; read x' --timeouts 2 --max-states $N {program}"
    yield Row("command explore, a program", command, 500, code=UNKNOWN)
    command = f"tribunal audit maelstrom --seed $SEED --faults none --time-limit $N {program}"
    yield Row("command audit, a Maelstrom program", command, 20)

    init, audit = "tribunal init python", "tribunal audit subject.toml"
    script, package = '"{here}/client.py"', '"-m", "tribunal_harness", "client", "{here}/client.py:Client"'
    command = f"{audit} --virtual-time --seed $SEED --nodes 2 --clients 2 --faults partition,kill --time-limit $N"
    command += " --accept-untested faults,operations,nodes"
    virtual = Row("command audit, virtual time", command, 10, setup=init)
    yield virtual
    # The script is reusable too.
    setup = f"{init} && sed -i 's|{script}|{package}|' subject.toml && echo 'Client.reusable = True' >> client.py"
    yield replace(virtual, name="python client", plain=virtual.name, setup=setup)

    command = f"{audit} --real-time --seed $SEED --nodes 1 --faults none --rate 1000 --time-limit 60 --ops $N"
    setup = f"{init} && cp $BENCH/breadth/client.py ."
    keep = f"""sed -i 's|{script}, "{{port}}"|&, "keep"|' subject.toml"""
    real = Row("command audit, real time", command, 200, setup=f"{setup} && {keep}")
    yield real
    yield replace(real, name=f"{real.name}, a connection for each request", plain=real.name, setup=setup)


def failed_audits() -> Iterator[Row]:
    init = r"""tribunal init maelstrom && sed -i 's/body\["echo"\]/&.upper()/' echo.py"""
    failure = "tribunal audit maelstrom -w echo --nodes 2 --virtual-time --seed $SEED --shrink off"
    failure += " --expect invalid -- python3 echo.py"
    yield Row("command audit, a failure", failure, setup=init)
    for name, flags, code in [
        ("replay", "", INVALID),
        ("shrink", "--shrink-runs 10 -j 1", VALID),
        ("keep", "", VALID),
        ("logs", "", VALID),
        ("clean", "--keep 0", VALID),
    ]:
        yield Row(f"command {name}, an audit", f"tribunal {name} {flags}", code=code, setup=f"{init} && {failure}")


def others() -> Iterator[Row]:
    yield Row("command generate", "tribunal generate -m kv --keys 100 --ops $N --seed $SEED -o history.jsonl", 200_000)
    yield Row("command spread", "tribunal spread --what anti-entropy --nodes 8,64 --seed $SEED -j 1 --trials $N", 1000)
    for command in ("bugs RD1 -j 1", "init python", "list models", "doctor", "completions bash", "manual"):
        yield Row(f"command {command.split()[0]}", f"tribunal {command}")


def all_rows(protocols: list[str]) -> dict[str, Row]:
    files = [models(), timed_formats(), untimed_formats(), on_histories()]
    groups = [*files, simulations(protocols), audits(), failed_audits(), others()]
    return {row.name: row for group in groups for row in group}
