"""Executes the objects that `tribunal generate` lacks. Each function fills in operations, in the order of their effects."""

from collections import deque
from collections.abc import Callable, Iterator
from functools import partial
from itertools import count
from random import Random

import bursts
from bursts import Case, Op

CLIENTS = 10
# Operations take effect at this interval, in ns, and begin and end within REACH of that moment.
INTERVAL = 100_000
REACH = 4 * INTERVAL
# So many operations at the end run alone, and never time out.
FINAL = 5
TIMEOUTS = 0.005
# Reads that return a whole collection are so few that the file grows linearly.
WHOLE_READS = 20

Execute = Callable[[Random, list[Op]], None]
Plant = Callable[[Op, list[Op]], bool]


def timeline(random: Random, size: int, has_timeouts: bool) -> list[Op]:
    processes, new_processes = list(range(CLIENTS)), count(CLIENTS)
    ops = []
    for place in range(size):
        effect = (CLIENTS + place + CLIENTS * max(0, place + 1 - size + FINAL)) * INTERVAL
        begin, end = effect - 1 - int(random.random() * REACH), effect + 1 + int(random.random() * REACH)
        is_lost = random.random() < TIMEOUTS and has_timeouts and place < size - FINAL
        ops.append(Op(processes[place % CLIENTS], begin, effect, end, is_lost, happens=True, waits=True))
        if is_lost:
            processes[place % CLIENTS] = next(new_processes)
    return ops


def does(op: Op, function: str, argument: object, result: object, key: str | None = None) -> None:
    op.function, op.argument, op.result, op.key = function, argument, result, key


def with_ends(ops: list[Op]) -> Iterator[tuple[int, Op, bool]]:
    """Yields each operation with a unique number, and whether it is a final one."""
    return ((number, op, number > len(ops) - FINAL) for number, op in enumerate(ops, 1))


def store(keys: int, random: Random, ops: list[Op]) -> None:
    held: dict[str, str] = {}
    for number, op in enumerate(ops):
        key = f"k{random.randrange(keys)}"
        if key in held and random.random() < 0.5:
            does(op, "get", None, held[key], key)
        else:
            held[key] = f"v{number}"
            does(op, "put", held[key], held[key], key)


def growing(add: str, read: str, _: Random, ops: list[Op]) -> None:
    added: list[int] = []
    for number, op, is_final in with_ends(ops):
        if is_final or number % (len(ops) // WHOLE_READS) == 0:
            does(op, read, None, list(added))
        else:
            does(op, add, number, number)
            added.append(number)


def counter(final_read: str, random: Random, ops: list[Op]) -> None:
    total = 0
    for _, op, is_final in with_ends(ops):
        if is_final or random.random() < 0.5:
            does(op, final_read if is_final else "read", None, total)
        else:
            amount = random.randint(1, 5)
            does(op, "add", amount, amount)
            total += amount


def convergence(random: Random, ops: list[Op]) -> None:
    held = None
    for number, op, is_final in with_ends(ops):
        if is_final or random.random() < 0.5:
            does(op, "final-read" if is_final else "read", None, held)
        else:
            does(op, "write", number, held := number)


def membership(random: Random, ops: list[Op]) -> None:
    lives = {f"n{node}": 1 for node in range(FINAL)}
    for number, op, is_final in with_ends(ops):
        node = f"n{number % FINAL}"
        if is_final or random.random() < 0.5:
            does(op, "read", None, [node, [[member, life, "alive"] for member, life in lives.items()], []])
        else:
            lives[node] += 1
            does(op, "join", None, lives[node], node)


def unique_ids(_: Random, ops: list[Op]) -> None:
    for number, op in enumerate(ops):
        does(op, "generate", None, f"n{op.process}-{number}")


def echo(_: Random, ops: list[Op]) -> None:
    for number, op in enumerate(ops):
        does(op, "echo", f"text {number}", f"text {number}")


def long_fork(random: Random, ops: list[Op]) -> None:
    written = 0
    for op in ops:
        if random.random() < 0.3:
            does(op, "txn", [["w", written, 1]], [["w", written, 1]])
            written += 1
        else:
            keys = range(written // 3 * 3, written // 3 * 3 + 3)
            seen = [["r", key, 1 if key < written else None] for key in keys]
            does(op, "txn", [["r", key, None] for key in keys], seen)


def monotonic(random: Random, ops: list[Op]) -> None:
    counters = dict.fromkeys("abcd", 0)
    for op in ops:
        if random.random() < 0.5:
            does(op, "read", None, dict(counters))
        else:
            key = random.choice("abcd")
            counters[key] += 1
            does(op, "inc", key, {key: counters[key]})


def g2(_: Random, ops: list[Op]) -> None:
    for number, op in enumerate(ops):
        op.failed = number % 2 == 1
        row = [number // 2, [None, number] if op.failed else [number, None]]
        does(op, "insert", row, row)


def total_queue(random: Random, ops: list[Op]) -> None:
    inside: deque[int] = deque()
    for number, op, is_final in with_ends(ops):
        if is_final:
            does(op, "drain", None, [inside.popleft() for _ in range(len(inside))])
        elif op.lost or not inside or random.random() < 0.5:
            does(op, "enqueue", number, number)
            inside.append(number)
        else:
            does(op, "dequeue", None, inside.popleft())


def kafka(random: Random, ops: list[Op]) -> None:
    """Each client sends to any log, and polls only its own."""
    logs: list[list[list[int]]] = [[] for _ in range(FINAL)]
    polled = [0] * CLIENTS
    for number, op, is_final in with_ends(ops):
        client = number % CLIENTS
        if is_final or (not op.lost and random.random() < 0.5):
            log = logs[client % FINAL]
            does(op, "poll", [["poll"]], [["poll", {f"t{client % FINAL}": log[polled[client] :]}]])
            polled[client] = len(log)
        else:
            topic = random.randrange(FINAL)
            logs[topic].append([len(logs[topic]), number])
            does(op, "send", [["send", f"t{topic}", number]], [["send", f"t{topic}", logs[topic][-1]]])


def borrowed(model: str) -> Execute:
    return lambda random, ops: bursts.OBJECTS[model](random, Case(model, len(ops), CLIENTS, False, True), ops, count(1))


# Each of these makes the result of an operation wrong if it can, and returns whether it has.


def repeated(functions: str) -> Plant:
    """An operation returns what one of its kind has returned when the history was a quarter shorter."""

    def plant(op: Op, ops: list[Op]) -> bool:
        if op.function not in functions.split():
            return False

        alike = (it for it in reversed(ops) if it.function in functions.split() and it.key == op.key)
        earlier = next((it for it in alike if it.end < 0.75 * op.begin), None)
        op.result = (earlier or op).result
        return earlier is not None

    return plant


def final(plant: Plant) -> Plant:
    return lambda _, ops: plant(ops[-1], ops)


def fork(op: Op, ops: list[Op]) -> bool:
    """A read sees only the second write of a group, and another read has seen only the first."""
    seen = [step[2] for step in op.result]
    if seen != [1, None, None] or sum(other.result == op.result for other in ops) < 2:
        return False
    op.result[0][2], op.result[1][2] = None, 1
    return True


def skip(op: Op, _: list[Op]) -> bool:
    """A poll leaves out its first message."""
    return op.function == "poll" and any(messages and messages.pop(0) for messages in op.result[0][1].values())


def both_insert(op: Op, _: list[Op]) -> bool:
    has_failed, op.failed = op.failed, False
    return has_failed


# How each model is executed, and how it is made invalid.
MODELS: dict[str, tuple[Execute, Plant]] = {
    "multi-register": (borrowed("multi-register"), bursts.stale),
    "deque": (borrowed("deque"), bursts.duplicate),
    **{lock: (borrowed(lock), bursts.second_holder) for lock in ("mutex", "reentrant-lock", "semaphore")},
    **{bank: (borrowed("linearizable-bank"), bursts.forged) for bank in ("linearizable-bank", "bank")},
    **{name: (partial(counter, "read"), repeated("read")) for name in ("linearizable-counter", "counter")},
    "consensus": (borrowed("consensus"), bursts.invented),
    "etcd": (borrowed("etcd"), bursts.old_revision),
    "set": (partial(growing, "add", "read"), final(bursts.missing)),
    "set-full": (partial(growing, "add", "read"), final(bursts.missing)),
    "causal-reverse": (partial(growing, "add", "read"), final(bursts.missing)),
    "total-order": (partial(growing, "append", "read"), final(bursts.missing)),
    "pn-counter": (partial(counter, "final-read"), final(repeated("read final-read"))),
    "convergence": (convergence, final(repeated("read final-read"))),
    "membership": (membership, final(repeated("read"))),
    "unique-ids": (unique_ids, repeated("generate")),
    "echo": (echo, repeated("echo")),
    "long-fork": (long_fork, fork),
    "monotonic": (monotonic, repeated("read")),
    "g2": (g2, both_insert),
    "total-queue": (total_queue, repeated("dequeue")),
    "kafka": (kafka, skip),
}


def history(execute: Execute, plant: Plant, variant: str, size: int, seed: int) -> list[Op]:
    """Returns operations, of which some time out or one near the end is wrong, if the variant says so."""
    random = Random(seed)
    ops = timeline(random, size, has_timeouts=variant in ("timeouts", "recorded"))
    execute(random, ops)

    late = size * 9 // 10
    if variant == "invalid" and not any(plant(op, ops) for op in [*ops[late:], *reversed(ops[:late])]):
        raise ValueError("no result can be made wrong; try another seed")
    return ops
