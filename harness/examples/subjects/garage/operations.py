"""Prints reads, writes and deletions of objects. Garage has no conditional writes.

usage: operations.py SEED LARGE_BYTES
"""

import itertools
import json
import random
import sys

KEYS = [f"k{number}" for number in range(8)]
# Keys that are rarely written show whether old data survives a layout change.
KEY_WEIGHTS = [1 / (rank + 1) for rank in range(len(KEYS))]
MIX = ["read"] * 10 + ["write"] * 9 + ["delete"]


def main() -> None:
    seed, large_bytes = map(int, sys.argv[1:])
    random.seed(seed)

    for key in KEYS:
        print(json.dumps({"f": "read", "key": key, "final": True}))

    for number in itertools.count():
        operation = {"f": random.choice(MIX), "key": random.choices(KEYS, KEY_WEIGHTS)[0]}
        if operation["f"] == "write":
            operation["value"] = str(number).ljust(random.choice([0, large_bytes]), ".")
        print(json.dumps(operation))


if __name__ == "__main__":
    main()
