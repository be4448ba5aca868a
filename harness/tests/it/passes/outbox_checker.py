"""Requires that the last read has each acknowledged letter: `at-least-once` or `exactly-once`."""

import json
import sys

pending: dict[int, int] = {}
letters: list[int] = []
last_read: list[int] = []
for event in map(json.loads, sys.stdin):
    step = event.get("type"), event.get("f")
    if step == ("invoke", "send"):
        pending[event["process"]] = event["value"]
    elif step == ("ok", "send"):
        letters.append(pending[event["process"]])
    elif step == ("ok", "read"):
        last_read = event["value"]

counts = {last_read.count(letter) for letter in letters}
is_valid = counts <= {1} if sys.argv[1] == "exactly-once" else 0 not in counts
print(json.dumps({"valid": is_valid, "why": f"letters were sent {sorted(counts)} times"}))
