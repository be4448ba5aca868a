#!/usr/bin/env python3
"""Checks a history of watcher.py against the guarantees in etcd's documentation.

usage: guarantees.py revisions|events|progress

revisions   never decrease, and each change has one of its own
events      of a watch are ordered, unique, atomic and reliable
progress    says that all events up to a revision were delivered
"""

import json
import sys
from collections.abc import Iterator
from typing import Any

Json = dict[str, Any]
# What is wrong, and the lines of the history that show it.
Problem = tuple[str, list[int]]


def revisions(events: list[Json]) -> Iterator[Problem]:
    highest, known = (0, 0), {}  # A revision and its line: the highest so far, and that when each client began.
    for line, event in enumerate(events, 1):
        if event.get("type") == "invoke":
            known[event["process"]] = highest
        elif event.get("type") == "ok" and "revision" in (result := event["value"]):
            earlier, its_line = known[event["process"]]
            if result["revision"] < earlier + bool(result["changes"]):
                yield f"{event['f']} got revision {result['revision']} after revision {earlier} was seen", [its_line, line]
            highest = max(highest, (result["revision"], line))


def results(events: list[Json], field: str) -> Iterator[tuple[int, Json]]:
    for line, event in enumerate(events, 1):
        if event.get("type") == "ok" and event["value"].get(field):
            yield line, event["value"]


def watched_events(events: list[Json]) -> Iterator[Problem]:
    # A watch covers all keys, so it must deliver every revision, and with the same changes as everybody else saw.
    known = {result["revision"]: (sorted(result["changes"]), line) for line, result in results(events, "changes")}
    for line, watch in results(events, "responses"):
        expected = watch["start"]
        for response in watch["responses"]:
            delivered = response.get("events", [])
            if [event[0] for event in delivered] != sorted(event[0] for event in delivered):
                yield "a watch delivered events out of order", [line]
            for revision in sorted({event[0] for event in delivered}):
                if revision != expected:
                    yield f"a watch from revision {watch['start']} got {revision} instead of {expected}", [line]
                changes = sorted(event[1:] for event in delivered if event[0] == revision)
                others, their_line = known.setdefault(revision, (changes, line))
                if changes != others:
                    yield f"a watch got {changes} for revision {revision}, which is {others}", [their_line, line]
                expected = revision + 1


def progress(events: list[Json]) -> Iterator[Problem]:
    for line, watch in results(events, "responses"):
        promised = 0
        for response in watch["responses"]:
            promised = max(promised, response.get("progress", 0))
            for revision, *_ in response.get("events", []):
                if revision <= promised:
                    yield f"a watch got revision {revision} after progress up to {promised}", [line]


def main() -> None:
    check = {"revisions": revisions, "events": watched_events, "progress": progress}[sys.argv[1]]
    for why, lines in check([json.loads(line) for line in sys.stdin]):
        print(json.dumps({"valid": False, "why": why, "lines": lines}))
        return
    print(json.dumps({"valid": True}))


main()
