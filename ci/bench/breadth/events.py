"""Writes the protocol events of five nodes, whose leader changes after every 1,000 entries."""

import json
from collections.abc import Iterator
from itertools import count, islice
from pathlib import Path
from random import Random

from .formats import date

NODES = ["n1", "n2", "n3", "n4", "n5"]
ENTRIES_PER_TERM = 1000
Events = Iterator[dict[str, object]]


def raft(term: int, leader: str, role: str, entries: dict[int, str]) -> Events:
    yield {"event": "term", "term": term}
    yield {"event": "vote", "term": term, "candidate": leader}
    yield {"event": "role", "term": term, "role": role}
    for index, value in entries.items():
        yield {"event": "append", "index": index, "term": term, "value": value}
        yield {"event": "commit", "index": index}
        yield {"event": "apply", "index": index, "value": value}
    yield {"event": "snapshot", "index": max(entries), "term": term}


def paxos(ballot: int, leader: str, _role: str, entries: dict[int, str]) -> Events:
    yield {"event": "configuration", "voters": NODES}
    yield {"event": "promise", "ballot": [ballot, leader]}
    for slot, value in entries.items():
        yield {"event": "accept", "slot": slot, "ballot": [ballot, leader], "value": value}
        yield {"event": "learn", "slot": slot, "value": value}
        yield {"event": "apply", "slot": slot, "value": value}
    yield {"event": "snapshot", "slot": max(entries)}


def zab(epoch: int, _leader: str, role: str, entries: dict[int, str]) -> Events:
    yield {"event": "epoch", "epoch": epoch, "role": role}
    for counter, value in enumerate(entries.values(), 1):
        if role == "leader":
            yield {"event": "propose", "epoch": epoch, "counter": counter, "value": value}
        yield {"event": "deliver", "epoch": epoch, "counter": counter, "value": value}
    yield {"event": "snapshot", "epoch": epoch, "counter": len(entries)}


PROTOCOLS = {"raft": raft, "paxos": paxos, "zab": zab}


def events(protocol: str, node: str, salt: int) -> Events:
    for term in count(1):
        leader, last = NODES[term % len(NODES)], term * ENTRIES_PER_TERM
        indexes = range(last - ENTRIES_PER_TERM + 1, last + 1)
        entries = {index: f"set key{index * salt % 97} {index}" for index in indexes}
        yield from PROTOCOLS[protocol](term, leader, "leader" if node == leader else "follower", entries)


def write(protocol: str, variant: str, folder: Path, size: int, seed: int) -> None:
    """Writes a file for each node. If the variant is `invalid`, the last node applies another value for one entry."""
    folder.mkdir()
    salt = Random(seed).randrange(1, 97)
    for node in NODES:
        log = list(islice(events(protocol, node, salt), size // len(NODES)))
        if variant == "invalid" and node == NODES[-1]:
            applied = [event for event in log if event["event"] in ("apply", "deliver")]
            applied[len(applied) // 3]["value"] = "another"

        with (folder / f"{node}.jsonl").open("w") as file:
            for place, event in enumerate(log):
                if variant == "recorded":
                    event |= {"ts": date(place * 50_000), "level": "info", "logger": protocol, "caller": "node.go:71"}
                print(json.dumps({"tribunal": f"{protocol}/1", **event}), file=file)
