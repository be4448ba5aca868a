#!/usr/bin/env python3
"""Runs searches on 1, 2, 4 and 8 worker processes on loopback.

usage: ci/tests/workers.py TRIBUNAL [short]            the counts must agree, also after kill -9 and a resume
       ci/tests/workers.py TRIBUNAL --bench SEARCH...  time, shares and traffic of a search, such as raft --search votes
"""

import json
import os
import socket
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from typing import Any

SEARCHES = ["paxos --search safety", "zab --search delivery-order", "raft --search log-matching"]
WORKER_COUNTS = [1, 2, 4, 8]

# A worker is killed once it has saved two levels, and a frontier of this many bytes among all workers.
KILL_AT_BYTES = 8_000

Process = subprocess.Popen[bytes]
Result = dict[str, Any]


def explore(words: list[str]) -> Process:
    command = [TRIBUNAL, "explore", *words, "--message-format", "json", "--budget", "30m"]
    return subprocess.Popen(command, stdout=subprocess.PIPE)


def start(count: int, words: list[str]) -> list[Process]:
    listeners = [socket.create_server(("127.0.0.1", 0)) for _ in range(count)]
    peers = ",".join(f"127.0.0.1:{listener.getsockname()[1]}" for listener in listeners)
    for listener in listeners:
        listener.close()
    return [explore([*words, "--worker", str(index), "--peers", peers]) for index in range(count)]


def results(processes: list[Process], code: int) -> list[Result]:
    outputs = [process.communicate()[0] for process in processes]
    assert all(process.returncode == code for process in processes), outputs
    return [json.loads(output.splitlines()[-1]) for output in outputs]


def states(result: Result) -> int:
    return int(result["exploration"]["progress"]["distinct"])


def killed_and_resumed(count: int, words: list[str]) -> list[Result]:
    folder = Path(tempfile.mkdtemp(dir="."))
    words = [*words, "--checkpoint", str(folder), "--resume"]
    victim, *others = start(count, words)

    frontier = folder / "worker-0/even/frontier"
    while not frontier.exists() or frontier.stat().st_size * count < KILL_AT_BYTES:
        assert victim.poll() is None, "the search ended before the kill"
        time.sleep(0.005)
    victim.kill()
    victim.communicate()
    results(others, 2)

    resumed = results(start(count, words), 0)
    assert all(result["resumed_from"] for result in resumed)
    return resumed


def compare(words: list[str], counts: list[int]) -> None:
    (alone,) = results([explore(words)], 0)
    first = None
    for count in counts:
        found = results(start(count, words), 0) + killed_and_resumed(count, words)
        first = first or found[0]["exploration"]
        assert all(states(result) == states(alone) and result["exploration"] == first for result in found), found
        print(*words, f"on {count}: {states(alone)} states, also resumed at {found[-1]['resumed_from']}", flush=True)


def bench(words: list[str]) -> None:
    (alone,) = results([explore(words)], 0)
    print(f"{states(alone)} states; without workers {alone['elapsed_ms']} ms, {alone['peak_bytes'] >> 20} MiB")

    for count in (1, 2, 8):
        found = results(start(count, words), 0)
        shares = found[0]["workers"]
        elapsed = max(result["elapsed_ms"] for result in found)
        sent = sum(share["sent_bytes"] for share in shares) / states(alone)
        print(f"{count} workers: {elapsed} ms, {sent:.0f} bytes sent per state")

        for name, rows in [("owned", shares), ("generated", shares), ("cpu_ms", found), ("peak_bytes", found)]:
            total = sum(row[name] for row in rows)
            print(f"  {name} {total}:", *(f"{row[name] / total:.1%}" for row in rows), flush=True)


TRIBUNAL = os.path.abspath(sys.argv[1])
with tempfile.TemporaryDirectory() as scratch:
    os.chdir(scratch)
    if sys.argv[2:3] == ["--bench"]:
        bench(sys.argv[3:])
    elif sys.argv[2:] == ["short"]:
        compare(SEARCHES[1].split(), [2])
    else:
        for search in SEARCHES:
            compare(search.split(), WORKER_COUNTS)
