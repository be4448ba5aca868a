#!/usr/bin/env python3
"""Prints a history of five clients' transactions on ten keys at a time, with one anomaly in the middle.

usage: anomalies.py list-append|rw-register COUNT none|stale-read|write-skew [SEED]
"""

import itertools
import json
import random
import sys
from collections import defaultdict

CLIENTS, KEYS, STALENESS = 5, 10, 3

# Lists move to new keys, so that their reads stay short.
TRANSACTIONS_PER_LIST = 100

Step = tuple[str, int, object]


class Store:
    def __init__(self, has_lists: bool) -> None:
        self.has_lists = has_lists
        self.versions: defaultdict[int, list[object]] = defaultdict(list)
        self.values = itertools.count(1)

    def write(self, key: int) -> Step:
        return ("append" if self.has_lists else "w", key, next(self.values))

    def execute(self, step: Step, staleness: int = 0) -> Step:
        name, key, value = step
        versions = self.versions[key]
        if name != "r":
            versions.append(value)
            return step
        seen = versions[: len(versions) - staleness]
        return (name, key, seen if self.has_lists else next(reversed(seen), None))


def record(client: int, kind: str, steps: list[Step]) -> None:
    print(json.dumps({"process": client, "type": kind, "f": "txn", "value": steps}))


def plant(store: Store, anomaly: str, key: int) -> None:
    """Lets two further clients run transactions that are not serializable."""
    if anomaly == "stale-read":
        for step in [*(store.write(key) for _ in range(STALENESS + 1)), ("r", key, None)]:
            record(CLIENTS, "invoke", [step])
            record(CLIENTS, "ok", [store.execute(step, STALENESS)])
    elif anomaly == "write-skew":
        pair: list[list[Step]] = [[("r", key + it, None), store.write(key + 1 - it)] for it in (0, 1)]
        reads = [store.execute(steps[0]) for steps in pair]
        for client, steps in enumerate(pair, CLIENTS):
            record(client, "invoke", steps)
        for client, (read, steps) in enumerate(zip(reads, pair), CLIENTS):
            record(client, "ok", [read, store.execute(steps[1])])


def main(model: str, count: str, anomaly: str, seed: str = "0") -> None:
    draw, store = random.Random(seed), Store(model == "list-append")
    invoked: dict[int, list[Step]] = {}
    executed: dict[int, list[Step]] = {}

    begun = 0
    while begun < int(count) or invoked or executed:
        client = draw.randrange(CLIENTS)
        if client in executed:
            record(client, "ok", executed.pop(client))
        elif client in invoked:
            executed[client] = [store.execute(step) for step in invoked.pop(client)]
        elif begun < int(count):
            first = begun // TRANSACTIONS_PER_LIST * KEYS if store.has_lists else 0
            keys = draw.sample(range(first, first + KEYS), draw.randint(1, 3))
            invoked[client] = [store.write(key) if draw.random() < 0.5 else ("r", key, None) for key in keys]
            record(client, "invoke", invoked[client])
            begun += 1
            if begun == (int(count) + TRANSACTIONS_PER_LIST) // 2:
                plant(store, anomaly, first)


main(*sys.argv[1:])
