#!/usr/bin/env python3
"""Reads a history of maintainer.py, and says whether any operation has reported corruption."""

import json
import sys

for number, line in enumerate(sys.stdin, 1):
    event = json.loads(line)
    if event.get("type") == "ok" and event.get("value"):
        print(json.dumps({"valid": False, "why": f"corruption: {event['value']}", "lines": [number]}))
        break
else:
    print(json.dumps({"valid": True}))
