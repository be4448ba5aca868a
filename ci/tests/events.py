#!/usr/bin/env python3
"""Audits the programs in harness/examples/events: unchanged, and with a planted bug for each property.

usage: ci/tests/events.py TRIBUNAL [FILTER...]      (a filter is a part of a name such as raft.py/log-matching)
"""

import json
import shutil
import subprocess
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

EXAMPLES = Path(__file__).resolve().parents[2] / "harness/examples/events"
FLAGS = "--workload lin-kv --nodes 5 --clients 5 --rate 10 --latency 25 --latency-dist exponential --time-limit 8"
FAULTS = "--faults partition,kill --fault-interval 1"
SEEDS_MAX = 60

# For each program and property, the replacements that plant its bug. Some also remove an event with which another
# property would find the bug first.
NO_QUORUMS = {'emit("configuration", voters=self.nodes)': ""}
NO_PROGRESS = {'emit("progress"': 'dict(note="progress"'}
CASES: dict[str, dict[str, str]] = {
    "raft.py/correct": {},
    "raft.py/log-matching": {"self.truncate(index)": "pass"},
    "raft.py/state-machine-safety": {"and self.log[index][0] != term:": ":"},
    "raft.py/total-order": {"for index in indexes:": "for index in reversed(indexes):"},
    "raft.py/election-safety": {"self.is_majority(len(self.votes))": "len(self.votes) > 1", **NO_QUORUMS},
    "raft.py/leader-append-only": {
        "self.submit([])": "self.truncate(self.commit + 1); self.next = dict.fromkeys(self.peers(), 1)"
    },
    "raft.py/leader-completeness": {"if is_up_to_date and ": "if "},
    "raft.py/vote-once": {" and self.voted_for in (None, sender)": ""},
    "raft.py/monotonic": {"self.store(self.term,": "self.store(0,"},
    "raft.py/term-bounds": {"self.append(self.term, command)": "self.append(0 if command else self.term, command)"},
    "raft.py/election-quorum": {"self.is_majority(len(self.votes))": "len(self.votes) > 1"},
    "raft.py/commit-quorum": {"copies = 1 +": "copies = 2 +", **NO_PROGRESS},
    "raft.py/current-term-commit": {" and self.log[match][0] == self.term": "", "self.submit([])": ""},
    "raft.py/match-monotonic": {'max(self.match[sender], body["match"])': 'body["match"]'},
    "raft.py/match-bounded": {"self.track(peer, 0,": "self.track(peer, len(self.log) - 1,"},
    "raft.py/commit-matched": {"copies = 1 +": "copies = 2 +"},
    "paxos.go/correct": {},
    "paxos.go/agreement": {'"slot": m.Slot, "command": current.command}': '"slot": m.Slot, "command": pending}'},
    "paxos.go/total-order": {"\t\tapply(applied)": "\t\tapply(slot)"},
    "paxos.go/one-value-per-ballot": {"for nodes[ballot%len(nodes)] != me": "for false"},
    "paxos.go/promise-kept": {'"accept" && m.Ballot >= r.Promised': '"accept"'},
    "paxos.go/shows-safe-at": {"m.Voted > current.voted": "false"},
    "paxos.go/learn-only-chosen": {" && count(current.accepts, from)": ""},
    "paxos.go/commit-monotonic": {
        '"chosen" && chosen[m.Slot] == ""': '"chosen"',
        'emit("commit-index"': 'if slot < applied { applied = slot }; emit("commit-index"',
    },
    "zab.py/correct": {},
    "zab.py/total-order": {'body["length"] == len(self.history) + 1': 'body["length"] > len(self.history)'},
    "zab.py/agreement": {
        'append(body["transaction"])': 'append([*body["transaction"][:2], (self.history or [body["transaction"]])[0][2]])'
    },
    "zab.py/local-primary-order": {"command in transactions:": "command in transactions[::-1 if self.stored else 1]:"},
    "zab.py/global-primary-order": {
        "append([self.epoch, counter,": "append([100 - self.epoch, len(self.history) + 1,",
        'emit("propose"': 'dict(note="propose"',
    },
    "zab.py/integrity": {"counter, command])": 'counter, ["read", *command[1:]]])'},
    "zab.py/primary-uniqueness": {
        "self.is_majority(len(self.reports))": "self.reports",
        '"new_epoch" and is_new': '"new_epoch"',
        "self.promised + 1": "1",
    },
    "zab.py/epoch-order": {"self.store(self.promised, self.epoch,": "self.store(0, 0,"},
    "zab.py/primary-integrity": {
        'self.deliver_up_to(body["length"])': 'self.deliver_up_to(body["length"] if self.leader else 0)'
    },
    "zab.py/same-state": {"self.execute(command)": "self.stored and self.execute(command)"},
    "zab.py/epoch-quorum": {
        'self.broadcast(type="new_leader"': 'self.establish(); self.broadcast(type="new_leader"',
    },
    "zab.py/quorum-delivery": {'length >= body["length"] for': "1 for"},
    "zab.py/match-monotonic": {'max(self.stored.get(sender, 0), body["length"])': 'body["length"]'},
    "zab.py/match-bounded": {'max(self.stored.get(sender, 0), body["length"])': "len(self.history)"},
}

# A correct program seldom comes to a step at which these could fail.
RARE = {"raft.py/current-term-commit"}


def build(name: str, folder: Path) -> list[str]:
    """Returns the command of a case's program."""
    source = folder / name.split("/")[0]
    text = source.read_text()
    for old, new in CASES[name].items():
        assert text.count(old) == 1, f"{name}: `{old}` occurs {text.count(old)} times"
        text = text.replace(old, new)
    source.write_text(text)

    if source.suffix == ".py":
        return [sys.executable, "-S", str(source)]
    subprocess.run(["go", "build", "-trimpath", "-o", "paxos", source.name], cwd=folder, check=True)
    return [str(folder / "paxos")]


def audit(command: list[str], folder: Path, seeds: str) -> list[dict[str, Any]]:
    flags = f"{FLAGS} {FAULTS} --seeds {seeds} --jobs 1 --shrink off --message-format json".split()
    words = [sys.argv[1], "audit", "maelstrom", *flags, "--out-dir", str(folder / "runs"), "--", *command]
    ended = subprocess.run(words, capture_output=True, text=True, check=False)
    assert ended.returncode in (0, 1, 2), ended.stderr
    return [json.loads(line) for line in ended.stdout.splitlines()]


def passes(name: str) -> bool:
    program, expected = name.split("/")
    with tempfile.TemporaryDirectory() as temporary:
        folder = shutil.copytree(EXAMPLES, Path(temporary, "events"))
        command = build(name, folder)

        if expected == "correct":
            conclusion = audit(command, folder, "0..3")[-1]["conclusion"]
            checked = {f"{program}/{it}" for it in conclusion["protocol_events"]["checks"]} | {name}
            print(f"{name}: {conclusion['answer']}, {len(checked) - 1} properties", flush=True)
            return conclusion["answer"] == "valid" and checked | RARE == {it for it in CASES if it.startswith(program)} | RARE

        others = []
        for seed in range(SEEDS_MAX):
            found = [
                NAMES.get(line["violated"], line["violated"])
                for line in audit(command, folder, f"{seed}..{seed + 1}")
                if line["event"] == "run" and line.get("violated")
            ]
            if expected in found:
                print(f"{name}: found in run {seed + 1}", flush=True)
                return True
            others += found
        print(f"{name}: MISSED in {SEEDS_MAX} runs; found {sorted(set(others))}", flush=True)
        return False


listing = subprocess.check_output([sys.argv[1], "list", "properties", "--message-format", "json"], text=True)
NAMES = {entry["id"]: entry["name"] for entry in map(json.loads, listing.splitlines())}
chosen = [name for name in CASES if any(part in name for part in sys.argv[2:] or [""])]
assert chosen, "no case matches"
with ThreadPoolExecutor(2) as pool:
    results = list(pool.map(passes, chosen))
sys.exit(0 if all(results) else 1)
