"""Checks agreed order and virtual synchrony on the journals that reads have returned. A process is called NODE.PID."""

import json
import sys
from collections import defaultdict
from collections.abc import Iterator
from itertools import permutations

Journal = list[list[str]]


def deliveries(journal: Journal) -> list[str]:
    """Returns the numbers of the messages, with the IDs of new rings between them."""
    return [words[0] for kind, *words in journal if kind in ("message", "ring")]


def by_process(journal: Journal) -> dict[str, Journal]:
    processes: dict[str, Journal] = {}
    events: Journal = []

    for event in journal:
        if event[0] == "start":
            events = processes[event[1]] = []
        events.append(event)
    return processes


def periods_with(peer: str, journal: Journal, is_final: bool) -> Iterator[list[str]]:
    """Yields the deliveries of each period in which the peer stayed in the view.

    Deliveries may differ just before a partition, so a period ends with the last ring that the peer also entered.
    """
    start, end = None, 0

    for index, (kind, *words) in enumerate(journal):
        if kind == "ring":
            end = index + 1
        elif kind == "view" and peer in words and start is None:
            start = index
        elif kind == "view" and peer not in words and start is not None:
            yield deliveries(journal[start:end])
            start = None

    if start is not None:
        yield deliveries(journal[start : None if is_final else end])


def check_process(name: str, journal: Journal) -> Iterator[str]:
    seen: set[str] = set()
    view: list[str] = []

    for kind, *words in journal:
        if kind == "corrupt":
            yield f"corrupt message: {name} received {' '.join(words)}"
        elif kind == "view":
            view = words
        elif kind == "ring" and any(member.partition(".")[0] not in words[1:] for member in view):
            yield f"ghost member: {name} has the view {view} in ring {words[0]} of nodes {words[1:]}"
        elif kind == "message":
            if words[0] in seen:
                yield f"duplicate: {name} delivered message {words[0]} twice"
            seen.add(words[0])


def check_pair(name: str, peer: str, journals: dict[str, Journal], is_final: bool) -> Iterator[str]:
    theirs = deliveries(journals[peer])
    position = {message: index for index, message in enumerate(theirs)}

    order = [position[message] for message in deliveries(journals[name]) if message in position]
    if order != sorted(order):
        yield f"agreed order: {name} and {peer} delivered messages in different orders"

    for ours in periods_with(peer, journals[name], is_final):
        if common := [message for message in ours if message in position]:
            first, last = common[0], common[-1]
            differing = set(ours[ours.index(first) : ours.index(last)]) ^ set(theirs[position[first] : position[last]])
            if example := min(filter(str.isdigit, differing), key=int, default=None):
                yield f"virtual synchrony: {name} never saw {peer} leave, but only one delivered message {example}"


def violations() -> Iterator[str]:
    journals: dict[str, Journal] = {}
    final: set[str] = set()
    arguments: dict[int, str] = {}
    invoked: dict[int, int] = {}
    acknowledged: defaultdict[str, dict[str, int]] = defaultdict(dict)

    for index, event in enumerate(map(json.loads, sys.stdin)):
        client, value = event.get("process"), event.get("value")
        match event.get("type"), event.get("f"):
            case "invoke", _:
                arguments[client], invoked[client] = str(value), index
            case "ok", "send":
                acknowledged[str(value)][arguments[client]] = index
            case "ok", "read":
                journal = [line.split() for line in value]
                processes = by_process(journal)
                for name, events in processes.items():
                    journals[name] = max(journals.get(name, []), events, key=len)

                reader = list(processes)[-1]
                if event.get("key") == "final":
                    final.add(reader)

                node = reader.partition(".")[0]
                expected = {message for message, at in acknowledged[node].items() if at < invoked[client]}
                if missing := expected - set(deliveries(journal)):
                    yield f"self-delivery: the journal of node {node} lacks its message {min(missing)}"

    for name, journal in journals.items():
        yield from check_process(name, journal)

    for name, peer in permutations(journals, 2):
        yield from check_pair(name, peer, journals, name in final)

    for name in sorted(final):
        view = next((words for kind, *words in reversed(journals[name]) if kind == "view"), [])
        if absent := final - set(view):
            yield f"no merge: the final view of {name} lacks {min(absent)}"


if __name__ == "__main__":
    why = next(violations(), None)
    print(json.dumps({"valid": False, "why": why} if why else {"valid": True}))
