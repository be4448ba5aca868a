#!/usr/bin/env python3
"""Scores searches on a list of bugs, at equal CPU time.

Each line of LIST has a name, the CPU-seconds and the arguments of `tribunal audit`, separated by tabs. The arguments
may begin with NAME=VALUE for the environment, may use $VARIABLES, and are relative to the list. Each ARM is a binary
with optional flags. The arms take turns, so that the load of the machine affects them alike.

    ci/bench/search.py ci/bench/known-bugs.tsv old/tribunal target/release/tribunal
    ci/bench/search.py ci/tests/search/bugs.tsv tribunal 'tribunal --without depth' --seeds 100 200

A cell has the CPU-seconds until each search found a failure, `-` for a valid search, or `?` for an unknown one. It ends
with the operations per CPU-second, of which those in a shared warm-up count once. The geometric mean counts a miss with
its limit.

An optional fourth field is a regular expression for the symptom of the bug, such as `processes: .*uv->closing`. Other
failures then do not count, and `x` marks a search that found only those. Symptoms are known only at the end, so such a
search always uses all of its time.

With --count, searches continue after a failure, and a cell has the numbers of failing and of all runs for each profile.
Runs are independent, so that is an ablation of all profiles at once. Branches of a failing run are left out.

In both cases, --keep also leaves a file `runs.tsv`, with the CPU-second, seed, verdict and symptom of each run.
"""

import argparse
import json
import os
import re
import shlex
import shutil
import signal
import statistics
import subprocess
import sys
import tempfile
import time
from collections import Counter
from dataclasses import dataclass
from pathlib import Path

WIDTH = 28

# Seconds between two measurements. Each reads /proc for every thread, so a long search is measured less often.
SHORT_INTERVAL, LONG_INTERVAL = 0.25, 2.0
SHORT_SEARCH = 20


@dataclass
class Bug:
    """A line of the list."""

    name: str
    seconds: str
    arguments: str
    symptom: str = ""


@dataclass
class Run:
    # The CPU time of the search at the end of this run.
    seconds: float
    seed: int
    answer: str
    symptom: str


@dataclass
class Result:
    answer: str
    # The CPU time until the bug was found, or else all of it.
    seconds: float
    total_seconds: float
    operations: int
    # The number of runs by their profile, and by whether they failed.
    runs: Counter[tuple[str, bool]]


def cpu_seconds(process: int) -> float:
    """Returns the CPU time of a process and of all its descendants, living or not."""
    folder = Path(f"/proc/{process}")
    try:
        fields = (folder / "stat").read_text().rpartition(")")[2].split()
        children = [int(child) for file in folder.glob("task/*/children") for child in file.read_text().split()]
    except OSError:
        return 0
    return sum(map(int, fields[11:15])) / os.sysconf("SC_CLK_TCK") + sum(map(cpu_seconds, children))


def run(command: list[str], environment: dict[str, str], folder: Path, limit: float, log: Path) -> dict[float, int]:
    """Runs a command, and interrupts it at a limit of CPU time. Returns the size of its log at each time until then."""
    with log.open("w") as output:
        child = subprocess.Popen(command, env=environment, cwd=folder, stdout=output, stderr=output)
    used, sizes = 0.0, {0.0: 0}
    while used < limit:
        has_ended = os.waitid(os.P_PID, child.pid, os.WEXITED | os.WNOHANG | os.WNOWAIT)
        used = max(used, cpu_seconds(child.pid))
        sizes[used] = log.stat().st_size
        if has_ended:
            break
        time.sleep(SHORT_INTERVAL if used < SHORT_SEARCH else LONG_INTERVAL)

    child.send_signal(signal.SIGINT)
    child.wait()
    return sizes


def timed_runs(log: bytes, sizes: dict[float, int], symptoms: dict[int, str]) -> list[Run]:
    runs = []
    for line in re.finditer(rb'{"event":"run".*}', log):
        event = json.loads(line[0])
        seconds = next((seconds for seconds, size in sizes.items() if size >= line.end()), max(sizes))
        runs.append(Run(seconds, event["seed"], event["answer"], symptoms.get(event["seed"], event["violated"])))
    return runs


def count_runs(log: str) -> Counter[tuple[str, bool]]:
    profiles = dict(re.findall(r"seed=(\d+)}.* profile=(\w+)", log))
    parents = dict(re.findall(r" branch seed=(\d+) parent=(\d+)", log))
    events = [json.loads(line) for line in re.findall(r'{"event":"run".*}', log)]
    failed = {str(event["seed"]): event["answer"] == "invalid" for event in events}
    return Counter(
        ("branch" if seed in parents else profiles.get(seed, "other").lower(), has_failed)
        for seed, has_failed in failed.items()
        if not failed.get(parents.get(seed, ""))
    )


def search(arm: str, bug: Bug, seed: int, limit: float, folder: Path, out: Path, counts: bool) -> Result:
    words, environment = shlex.split(os.path.expandvars(bug.arguments)), dict(os.environ)
    if unset := re.search(r"\$\w+", " ".join(words)):
        sys.exit(f"{unset[0]} is not set; set it, or choose other lines with --only")
    while assignment := re.fullmatch(r"(\w+)=(.*)", words[0]):
        environment[assignment[1]] = assignment[2]
        words.pop(0)

    binary, *flags = shlex.split(arm)
    command = [os.path.abspath(shutil.which(binary) or binary), "audit", *words, *flags, "--virtual-time"]
    command += ["--seeds", f"{seed}..", "--budget", "1000m", "--jobs", "1", "--shrink", "off"]
    command += ["--message-format", "json"] if counts or bug.symptom else ["--expect", "invalid", "--verbose"]
    command += ["--out-dir", str(out)]
    if counts:
        environment["TRIBUNAL_LOG"] = "nemesis,guide"
    out.mkdir(parents=True, exist_ok=True)
    sizes = run(command, environment, folder, limit, out / "log")

    path = out / "latest/verdict.json"
    if not path.exists():
        sys.exit(f"{shlex.join(command)} has no verdict:\n{(out / 'log').read_text()}")
    verdict = json.loads(path.read_text())
    totals = verdict["conclusion"]["totals"]
    answer = "invalid" if totals["failures"] else "valid" if 0 < totals["valid"] == totals["runs"] else "unknown"

    symptoms = {seed: it["symptom"] for it in verdict["findings"] for seed in it["seeds"]}
    runs = timed_runs((out / "log").read_bytes(), sizes, symptoms)
    (out / "runs.tsv").write_text("".join(f"{it.seconds:.0f}\t{it.seed}\t{it.answer}\t{it.symptom}\n" for it in runs))

    found = [it.seconds for it in runs if bug.symptom and it.answer == "invalid" and re.search(bug.symptom, it.symptom)]
    if bug.symptom and answer == "invalid" and not found:
        answer = "other"

    shared = verdict.get("search", {}).get("shared_operations", 0)
    operations = sum(totals["operations"].values()) - shared
    profiles = count_runs((out / "log").read_text() if counts else "")
    return Result(answer, min(found, default=max(sizes)), max(sizes), operations, profiles)


def cell(results: list[Result]) -> str:
    if runs := sum((it.runs for it in results), Counter[tuple[str, bool]]()):
        names = sorted({name for name, _ in runs})
        return " |" + ",".join(f" {it} {runs[it, True]}/{runs[it, True] + runs[it, False]}" for it in names)

    marks = [{"invalid": f"{it.seconds:.1f}", "other": "x", "valid": "-", "unknown": "?"}[it.answer] for it in results]
    rate = sum(it.operations for it in results) / sum(it.total_seconds for it in results)
    return f"{' '.join(marks)} ({rate:.0f}/s)"


def show(name: str, cells: list[str]) -> None:
    print(name.ljust(WIDTH) + "".join(it.rjust(WIDTH) for it in cells), flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("list", type=Path, metavar="LIST")
    parser.add_argument("arms", nargs="+", metavar="ARM")
    parser.add_argument("--seeds", nargs="+", type=int, default=[100_000], help="the first seed of each search")
    parser.add_argument("--only", default="", metavar="REGEX", help="the names of the lines to run")
    parser.add_argument("--seconds", type=float, help="the CPU time of each search, instead of that in the list")
    parser.add_argument("--count", action="store_true", help="count the failing runs of each profile")
    parser.add_argument("--keep", type=Path, metavar="DIR", help="a folder in which the runs are kept")
    args = parser.parse_args()

    lines = [line.split("\t") for line in args.list.read_text().splitlines() if line and not line.startswith("#")]
    lines = [line for line in lines if re.search(args.only, line[0])]
    if not lines or any(len(line) not in (3, 4) for line in lines):
        parser.error("expected at least one line, each with three or four fields that tabs separate")

    show("", [arm[2 - WIDTH :] for arm in args.arms])
    totals: list[list[Result]] = [[] for _ in args.arms]
    for bug in (Bug(*line) for line in lines):
        for seed in args.seeds:
            for index, arm in enumerate(args.arms):
                with tempfile.TemporaryDirectory() as scratch:
                    out = (args.keep or Path(scratch)).absolute() / f"{bug.name}-{seed}-{index}"
                    limit = args.seconds or float(bug.seconds)
                    totals[index].append(search(arm, bug, seed, limit, args.list.parent, out, args.count))
        show(bug.name, [cell(results[-len(args.seeds) :]) for results in totals])

    if args.count:
        show("all", [cell(results) for results in totals])
    show("found", [f"{sum(it.answer == 'invalid' for it in arm)} of {len(arm)}" for arm in totals])
    show("CPU-seconds", [f"{sum(it.seconds for it in arm):.0f}" for arm in totals])
    show("geometric mean", [f"{statistics.geometric_mean(it.seconds for it in arm):.1f}" for arm in totals])


if __name__ == "__main__":
    main()
