#!/usr/bin/env python3
"""Measures `tribunal check` on histories with outages, at the usual size and at ten times that.

usage: ci/bench/outages.py TRIBUNAL
"""

import os
import subprocess
import sys
import tempfile
from concurrent.futures import ProcessPoolExecutor
from dataclasses import replace
from pathlib import Path

from bursts import Case, generate

# The model, whether values are unique, and the fault.
MODELS = [
    ("list-append", True, ""),
    ("list-append", True, "missing"),
    ("list-append", False, ""),
    ("kv", True, ""),
    ("kv", True, "outdated"),
    ("log", True, ""),
    ("cas-register", True, ""),
    ("versioned-register", True, ""),
    ("fifo-queue", True, ""),
    ("fenced-lock", True, ""),
]


def check(tribunal: str, model: str, path: Path, verdict: str) -> tuple[float, int]:
    """Returns the CPU-seconds and the peak memory in MB of a check that must give this verdict."""
    options = ["--quiet", "--model", model, "--expect", verdict, "--budget", "30s", "--out-dir", str(path.parent)]
    process = subprocess.Popen([tribunal, "check", *options, path], stdout=subprocess.DEVNULL)
    _, status, usage = os.wait4(process.pid, 0)
    assert status == 0, process.args
    return usage.ru_utime + usage.ru_stime, usage.ru_maxrss >> 10


def write(case: Case, path: Path) -> None:
    path.write_text(generate(case, seed=0))


def outages(tribunal: str, folder: Path) -> None:
    print("Usually, 5 clients complete 300 operations while 100 others wait through one outage.")
    print(f"{'':38}{'usual':>16}{'10 outages':>16}{'1,000 waiting':>16}")
    path = folder / "outage.jsonl"
    # The peak memory of a command includes that of its parent, so another process generates the histories.
    with ProcessPoolExecutor(1) as generator:
        for model, unique, fault in MODELS:
            verdict = "invalid" if fault else "valid"
            usual = Case(model, 300, 5, timeouts=True, unique=unique, fault=fault, waiting=100)
            print(f"{model:20}{'unique' if unique else 'repeated':10}{verdict:8}", end="")
            for case in (usual, replace(usual, operations=3000), replace(usual, waiting=1000)):
                generator.submit(write, case, path).result()
                seconds, memory = check(tribunal, model, path, verdict)
                print(f"{seconds:7.2f} s{memory:4} MB", end="", flush=True)
            print()


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    with tempfile.TemporaryDirectory() as temporary:
        outages(sys.argv[1], Path(temporary))
