#!/usr/bin/env python3
"""Runs each test of the workspace in a process of its own, and prints its CPU time, which includes its children.

usage: ci/bench/test_times.py [FILTER...] | sort -rn

The columns are CPU seconds, seconds, the result, the package and the test. It runs the quick and the slow tests.
"""

import json
import os
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from functools import partial

# Cargo starts this script for each test binary, with the folder and the variables that the tests expect.
AS_RUNNER = "--as-runner"


def listed(binary: str, arguments: list[str]) -> set[str]:
    lines = subprocess.check_output([binary, "--list", "--format=terse", *arguments], text=True)
    return {line.removesuffix(": test") for line in lines.splitlines()}


def measure(binary: str, test: str) -> bool:
    """Prints the row of one test. Returns whether it passed."""
    command = [binary, "--include-ignored", "--exact", test]
    began = time.monotonic()
    child = subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    _, status, usage = os.wait4(child.pid, 0)
    child.returncode = os.waitstatus_to_exitcode(status)

    cpu = usage.ru_utime + usage.ru_stime
    result = "ok" if child.returncode == 0 else "FAILED"
    sys.stdout.write(f"{cpu:.2f}\t{time.monotonic() - began:.2f}\t{result}\t{os.environ['CARGO_PKG_NAME']}\t{test}\n")
    sys.stdout.flush()
    return child.returncode == 0


def run_binary(binary: str, filters: list[str]) -> int:
    ignored = {test for test in listed(binary, ["--ignored"]) if "slow_test_" not in test}
    tests = listed(binary, filters) - ignored

    threads = int(os.environ.get("RUST_TEST_THREADS", os.cpu_count() or 1))
    with ThreadPoolExecutor(threads) as pool:
        passed = list(pool.map(partial(measure, binary), sorted(tests)))
    return 0 if all(passed) else 1


def main() -> int:
    if sys.argv[1:2] == [AS_RUNNER]:
        return run_binary(sys.argv[2], sys.argv[3:])

    runner = json.dumps([sys.executable, os.path.abspath(__file__), AS_RUNNER])
    cargo = ["cargo", "test", "--workspace", "--tests", "--no-fail-fast"]
    return subprocess.call([*cargo, "--config", f"target.'cfg(all())'.runner={runner}", "--", *sys.argv[1:]])


if __name__ == "__main__":
    sys.exit(main())
