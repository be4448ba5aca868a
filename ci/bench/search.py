#!/usr/bin/env python3
"""Scores searches on lists of bugs, at equal CPU time.

Each line of a LIST.tsv has a name, the CPU-seconds and the arguments of `tribunal audit`, separated by tabs. The
arguments may begin with NAME=VALUE for the environment, may use $VARIABLES, and are relative to the list. Each ARM is a
binary with optional flags. The arms take turns, so that the load of the machine affects them alike.

    ci/bench/search.py ci/bench/known-bugs.tsv old/tribunal target/release/tribunal
    ci/bench/search.py ci/tests/search/bugs.tsv tribunal 'tribunal --without depth' --seeds 100 200
    ci/bench/search.py ci/{tests,bench}/*/bugs.tsv tribunal 'tribunal --baseline' --count --only '^(?!correct)'

The flag --baseline in an arm replaces the search by a Jepsen-style test: 60 s of steady load, with a partition or a
kill every 10 s, healed after 5 s. It has no warm-up, aiming or power failures. The first seed decides on the order of
partitions and kills, and each run draws their variants and nodes. The line's first argument must be a subject file.

A cell has the CPU-seconds until each search found a failure, `-` for a valid search, or `?` for an unknown one. It ends
with the operations per CPU-second, of which those in a shared warm-up count once. The geometric mean counts a miss with
its limit.

An optional fourth field is a regular expression for the symptom of the bug, such as `processes: .*uv->closing`. Other
failures then do not count, and `x` marks a search that found only those. Symptoms are known only at the end, so such a
search always uses all of its time.

With --count, searches continue after a failure, and a cell has the numbers of failing and of all runs for each profile.
Runs are independent, so that is an ablation of all profiles at once. Branches of a failing run are left out.

The count ends with each profile's share of the CPU time, in which a warm-up belongs to its first run, and with the
failing runs per CPU-minute over all lines. The 95 % intervals come from resampling the lines, because failures cluster
by bug; they need about ten lines. Easy bugs dominate that rate, so compare `found` too. The limit cuts the last run
short, so a search should last for many runs.

In both cases, --keep also leaves a file `runs.tsv`, with the CPU-second, seed, verdict and symptom of each run.
"""

import argparse
import json
import os
import random
import re
import shlex
import shutil
import signal
import statistics
import subprocess
import sys
import tempfile
import time
from dataclasses import dataclass
from pathlib import Path

WIDTH = 28

# Seconds between two measurements. Each reads /proc for every thread, so a long search is measured less often.
SHORT_INTERVAL, LONG_INTERVAL = 0.25, 2.0
SHORT_SEARCH = 20

BASELINE_SECONDS, FAULT_PERIOD_SECONDS, FAULT_SECONDS = 60, 10, 5
RESAMPLES = 10_000


@dataclass
class Bug:
    """A line of the list."""

    folder: Path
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

    def shows(self, bug: Bug) -> bool:
        return self.answer == "invalid" and bool(re.search(bug.symptom, self.symptom))


@dataclass
class CountedRun:
    profile: str
    has_failed: bool
    # The CPU time since the end of the previous run.
    seconds: float


@dataclass
class Result:
    answer: str
    # The CPU time until the bug was found, or else all of it.
    seconds: float
    total_seconds: float
    operations: int
    runs: list[CountedRun]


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


def count_runs(log: str, runs: list[Run], bug: Bug) -> list[CountedRun]:
    profiles = {int(seed): name.lower() for seed, name in re.findall(r"seed=(\d+)}.* profile=(\w+)", log)}
    parents = {int(seed): int(parent) for seed, parent in re.findall(r" branch seed=(\d+) parent=(\d+)", log)}
    failed = {it.seed for it in runs if it.answer == "invalid"}
    starts = [0, *(it.seconds for it in runs)]
    return [
        CountedRun("branch" if it.seed in parents else profiles.get(it.seed, "other"), it.shows(bug), it.seconds - start)
        for it, start in zip(runs, starts, strict=False)
        if parents.get(it.seed) not in failed
    ]


def baseline(words: list[str], seed: int, folder: Path, out: Path) -> list[str]:
    """Writes a copy of the subject file with a Jepsen-style schedule, and returns the arguments that audit it."""
    subject = (folder / words[0]).absolute()
    if subject.suffix != ".toml":
        sys.exit(f"--baseline needs a subject file, not {words[0]}; choose other lines with --only")
    text = subject.read_text().replace("{here}", str(subject.parent))

    starts = range(FAULT_PERIOD_SECONDS - FAULT_SECONDS, BASELINE_SECONDS, FAULT_PERIOD_SECONDS)
    kinds = ["kill"] if re.search(r"^nodes = 1\b", text, re.MULTILINE) else ["kill", "partition"]
    faults = random.Random(seed).sample(kinds, len(starts), counts=[len(starts) // len(kinds)] * len(kinds))
    for start, fault in zip(starts, faults, strict=True):
        text += f'\n[[schedule]]\nat = "{start}s"\nfault = "{fault}"\nfor = "{FAULT_SECONDS}s"\n'
    (out / subject.name).write_text(text)

    flags = shlex.split(re.sub(r"--(faults|time-limit)[ =]\S+|--baseline", "", shlex.join(words[1:])))
    return [str(out / subject.name), *flags, "--time-limit", str(BASELINE_SECONDS), "--without", "aim,feedback"]


def search(arm: str, bug: Bug, seed: int, limit: float, out: Path, counts: bool) -> Result:
    words, environment = shlex.split(os.path.expandvars(bug.arguments)), dict(os.environ)
    if unset := re.search(r"\$\w+", " ".join(words)):
        sys.exit(f"{unset[0]} is not set; set it, or choose other lines with --only")
    while assignment := re.fullmatch(r"(\w+)=(.*)", words[0]):
        environment[assignment[1]] = assignment[2]
        words.pop(0)

    binary, *flags = shlex.split(arm)
    out.mkdir(parents=True, exist_ok=True)
    words = baseline(words + flags, seed, bug.folder, out) if "--baseline" in flags else words + flags

    command = [os.path.abspath(shutil.which(binary) or binary), "audit", *words, "--virtual-time"]
    command += ["--seeds", f"{seed}..", "--budget", "1000m", "--jobs", "1", "--shrink", "off"]
    command += ["--message-format", "json"] if counts or bug.symptom else ["--expect", "invalid", "--verbose"]
    command += ["--out-dir", str(out)]
    if counts:
        environment["TRIBUNAL_LOG"] = "nemesis,guide"
    sizes = run(command, environment, bug.folder, limit, out / "log")

    path = out / "latest/verdict.json"
    if not path.exists():
        sys.exit(f"{shlex.join(command)} has no verdict:\n{(out / 'log').read_text()}")
    verdict = json.loads(path.read_text())
    totals = verdict["conclusion"]["totals"]
    answer = "invalid" if totals["failures"] else "valid" if 0 < totals["valid"] == totals["runs"] else "unknown"

    symptoms = {seed: it["symptom"] for it in verdict["findings"] for seed in it["seeds"]}
    runs = timed_runs((out / "log").read_bytes(), sizes, symptoms)
    (out / "runs.tsv").write_text("".join(f"{it.seconds:.0f}\t{it.seed}\t{it.answer}\t{it.symptom}\n" for it in runs))

    found = [it.seconds for it in runs if bug.symptom and it.shows(bug)]
    if bug.symptom and answer == "invalid" and not found:
        answer = "other"

    shared = verdict.get("search", {}).get("shared_operations", 0)
    operations = sum(totals["operations"].values()) - shared
    counted = count_runs((out / "log").read_text(), runs, bug) if counts else []
    return Result(answer, min(found, default=max(sizes)), max(sizes), operations, counted)


def by_profile(results: list[Result]) -> dict[str, list[CountedRun]]:
    runs = [it for result in results for it in result.runs]
    return {name: [it for it in runs if it.profile == name] for name in sorted({it.profile for it in runs})}


def failures(runs: list[CountedRun]) -> int:
    return sum(it.has_failed for it in runs)


def cell(results: list[Result]) -> str:
    if profiles := by_profile(results):
        return " |" + ",".join(f" {name} {failures(runs)}/{len(runs)}" for name, runs in profiles.items())

    marks = [{"invalid": f"{it.seconds:.1f}", "other": "x", "valid": "-", "unknown": "?"}[it.answer] for it in results]
    rate = sum(it.operations for it in results) / sum(it.total_seconds for it in results)
    return f"{' '.join(marks)} ({rate:.0f}/s)"


def show(name: str, cells: list[str]) -> None:
    print(name.ljust(WIDTH) + "".join(it.rjust(WIDTH) for it in cells), flush=True)


def show_profiles(arms: list[list[Result]]) -> None:
    def share(results: list[Result], name: str) -> str:
        runs = by_profile(results).get(name, [])
        fraction = sum(it.seconds for it in runs) / sum(it.total_seconds for it in results)
        return f"{failures(runs)}/{len(runs)}, {100 * fraction:.0f} % of CPU" if runs else "-"

    for name in by_profile([it for arm in arms for it in arm]):
        show(f"profile {name}", [share(arm, name) for arm in arms])


def interval(value: float, samples: list[float]) -> str:
    low, *_, high = statistics.quantiles(samples, n=40)
    return f"{value:.2f} ({min(low, value):.2f} to {high:.2f})"


def show_rates(arms: list[list[Result]], seeds: int) -> None:
    """Prints the failing runs per CPU-minute. Each line has `seeds` consecutive results in each arm."""

    def totals(arm: list[Result], lines: list[int]) -> tuple[int, float]:
        results = [it for line in lines for it in arm[line * seeds :][:seeds]]
        return sum(failures(it.runs) for it in results), sum(it.total_seconds for it in results) / 60

    lines = list(range(len(arms[0]) // seeds))
    rates = [count / minutes for count, minutes in (totals(arm, lines) for arm in arms)]

    # All arms get the same lines. A count is then drawn from its Jeffreys posterior, so that zero has an interval too.
    draw = random.Random(0)
    samples: list[list[float]] = [[] for _ in arms]
    for _ in range(RESAMPLES):
        chosen = draw.choices(lines, k=len(lines))
        for arm, sample in zip(arms, samples, strict=True):
            count, minutes = totals(arm, chosen)
            sample.append(draw.gammavariate(count + 0.5, 1) / minutes)

    show("failing runs per CPU-minute", list(map(interval, rates, samples)))
    if len(arms) > 1 and rates[0]:
        ratios = [[it / first for it, first in zip(sample, samples[0], strict=True)] for sample in samples[1:]]
        show("ratio to the first arm", ["", *map(interval, (it / rates[0] for it in rates[1:]), ratios)])


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("words", nargs="+", metavar="LIST.tsv|ARM")
    parser.add_argument("--seeds", nargs="+", type=int, default=[100_000], help="the first seed of each search")
    parser.add_argument("--only", default="", metavar="REGEX", help="the names of the lines to run")
    parser.add_argument("--seconds", type=float, help="the CPU time of each search, instead of that in the list")
    parser.add_argument("--count", action="store_true", help="count the failing runs of each profile and CPU-minute")
    parser.add_argument("--keep", type=Path, metavar="DIR", help="a folder in which the runs are kept")
    args = parser.parse_args()

    lists = [Path(it) for it in args.words if it.endswith(".tsv")]
    arms = [it for it in args.words if not it.endswith(".tsv")]
    lines = [(path, line.split("\t")) for path in lists for line in path.read_text().splitlines()]
    lines = [(path, line) for path, line in lines if re.match("[^#]", line[0]) and re.search(args.only, line[0])]
    if not arms or not lines or any(len(line) not in (3, 4) for _, line in lines):
        parser.error("expected an arm and at least one line, each with three or four fields that tabs separate")
    if len({line[0] for _, line in lines}) < len(lines):
        parser.error("two lines have the same name")

    show("", [arm[2 - WIDTH :] for arm in arms])
    totals: list[list[Result]] = [[] for _ in arms]
    for bug in (Bug(path.parent, *line) for path, line in lines):
        for seed in args.seeds:
            for index, arm in enumerate(arms):
                with tempfile.TemporaryDirectory() as scratch:
                    out = (args.keep or Path(scratch)).absolute() / f"{bug.name}-{seed}-{index}"
                    limit = args.seconds or float(bug.seconds)
                    totals[index].append(search(arm, bug, seed, limit, out, args.count))
        show(bug.name, [cell(results[-len(args.seeds) :]) for results in totals])

    show("found", [f"{sum(it.answer == 'invalid' for it in arm)} of {len(arm)}" for arm in totals])
    show("CPU-seconds", [f"{sum(it.seconds for it in arm):.0f}" for arm in totals])
    show("geometric mean", [f"{statistics.geometric_mean(it.seconds for it in arm):.1f}" for arm in totals])
    if args.count:
        show_profiles(totals)
        show_rates(totals, len(args.seeds))


if __name__ == "__main__":
    main()
