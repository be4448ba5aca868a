#!/usr/bin/env python3
"""Switches off each heuristic of the linearizability checker in turn, and counts the histories that then get no verdict
in five CPU-seconds. Fails if a heuristic is never needed.

usage: ci/bench/ablation.py [HEURISTIC...]
`TRIBUNAL` names the binary, by default target/release/tribunal.
"""

import subprocess
import sys
import tempfile
from pathlib import Path

from bursts import Case, binary, check, generate

# For each heuristic, valid histories: a case of bursts.py with its seed, or the arguments of `tribunal generate`.
HISTORIES: dict[str, list[tuple[Case, int] | str]] = {
    "queue-pairing": ["fifo-queue --concurrency 25 --ops 1000 --crashed 50"],
    "stack-pairing": ["stack --concurrency 5 --ops 1000 --crashed 15 --seed 2"],
    "priority-queue-pairing": ["priority-queue --concurrency 50 --ops 30000"],
    "sums": [(Case("linearizable-bank", 12_000, 4, timeouts=True, unique=False), 3)],
    "serial-order": [(Case("multi-register", 75_000, 10, timeouts=True, unique=True), 1)],
    "annealing": ["stack --concurrency 50 --ops 3000"],
    "likely-orders": [(Case("deque", 1000, 8, timeouts=True, unique=True), 3)],
}


def write(history: tuple[Case, int] | str, path: Path) -> str:
    """Writes a history, and returns its model."""
    if isinstance(history, str):
        subprocess.run([binary(), "generate", "--quiet", "-o", str(path), "--model", *history.split()], check=True)
        return history.split()[0]
    path.write_text(generate(*history))
    return history[0].model


def main() -> None:
    unneeded = []
    with tempfile.TemporaryDirectory() as folder:
        path = Path(folder) / "history.jsonl"
        for heuristic in sys.argv[1:] or HISTORIES:
            is_needed = False
            for history in HISTORIES[heuristic]:
                model = write(history, path)
                verdict, seconds, _ = check(model, path)
                other, other_seconds, _ = check(model, path, skipped=heuristic)
                is_needed |= verdict == "valid" and other == "unknown"
                name = history if isinstance(history, str) else f"{history[0]}, seed {history[1]}"
                print(f"{heuristic}: {name}: {verdict} in {seconds:.2f} s, without it {other} in {other_seconds:.2f} s")
            if not is_needed:
                unneeded.append(heuristic)
    if unneeded:
        sys.exit(f"never needed: {', '.join(unneeded)}")


if __name__ == "__main__":
    main()
