"""Checks that reads have all numbers that were added. With `terse`, a failure names only the read."""

import json
import sys

added: dict[int, int] = {}
pending: dict[int, int] = {}
for line, text in enumerate(sys.stdin, 1):
    event = json.loads(text)
    step = (event.get("f"), event.get("type"))
    if step == ("put", "invoke"):
        pending[event["process"]] = event["value"]
    elif step == ("put", "ok"):
        added[pending[event["process"]]] = line
    elif step == ("read", "ok") and (missing := sorted(set(added) - set(event["value"]))):
        lines = [line] if "terse" in sys.argv else [added[missing[0]], line]
        print(json.dumps({"valid": False, "why": f"number {missing[0]} is missing", "lines": lines}))
        sys.exit()
print(json.dumps({"valid": True}))
