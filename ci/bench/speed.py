#!/usr/bin/env python3
"""Times every model, format, command and interface at two sizes, and prints the rows that miss their aims most first.

A row's gap is its worst ratio divided by the aim for that ratio, so a gap up to 1 meets all aims. The aims are, in CPU
time: five times as fast as Porcupine, twice as fast as AWDIT and adya, without a peer at most three times the plain
input, and for ten times the input at most 15 times the time and memory. Rows without the expected verdict come first,
and make the exit code 1. It needs GNU time.
"""

import argparse
import json
import math
import os
import re
import secrets
import shlex
import shutil
import subprocess
import sys
import tempfile
from dataclasses import dataclass, field
from pathlib import Path
from string import Template

from breadth.measure import Run, best
from breadth.rows import INVALID, UNTIMED, Row, all_rows

BENCH = Path(__file__).resolve().parent
PLAIN_AIM, GROWTH_AIM = 3, 15
# The share of each peer's time that is the aim.
PEER_AIMS = {"porcupine": 1 / 5, "awdit": 1 / 2, "adya": 1 / 2}
PROGRAMS = {
    "porcupine": "the program built from porcupine.go",
    "awdit": "AWDIT's binary",
    "adya": "adya's binary",
    "recorded": "the result of `cargo build --release -p tribunal-checkers --example recorded`, for the rows of Rust",
}
# A check is stopped early once it has taken this many times as long as its peer.
HOPELESS = 20
ENDINGS = {None: "KILLED", 0: "WRONG: valid", 1: "WRONG: invalid", 2: "UNKNOWN"}
LINE = "{:>6}  {:<62} {:>8} {:>7} {:>7} {:>7} {:>5}  {:<24} {:>6} {:>6}  {}"


@dataclass
class Result:
    row: Row
    size: int
    command: str = ""
    # The smaller size comes first. The larger one does not run if that has failed.
    runs: list[Run] = field(default_factory=list)
    failure: str = ""
    # The name, the CPU-seconds and the aim of what the last run is compared with.
    baseline: tuple[str, float, float] | None = None

    def growth(self) -> list[float]:
        if len(self.runs) < 2 or not self.runs[-1].megabytes:
            return []
        small, large = self.runs
        return [large.cpu / small.cpu, large.megabytes / small.megabytes]

    def gap(self) -> float:
        gaps = [ratio / GROWTH_AIM for ratio in self.growth()]
        if self.baseline:
            gaps.append(self.runs[-1].cpu / self.baseline[1] / self.baseline[2])
        return max(gaps, default=0)

    def __str__(self) -> str:
        last, against = self.runs[-1], ""
        if self.baseline:
            against = f"{last.cpu / self.baseline[1]:.2f} x {self.baseline[0]}"

        gap = "FAILED" if self.failure else f"{self.gap():.2f}" if self.gap() else "-"
        small = f"{self.runs[0].cpu:.3f}" if len(self.runs) == 2 else ""
        figures = [self.size or "", small, f"{last.cpu:.3f}", f"{last.wall:.3f}", f"{last.megabytes:.0f}", against]
        growth = [f"{ratio:.1f}" for ratio in self.growth()] or ["", ""]
        return LINE.format(gap, self.row.name, *figures, *growth, f"{self.failure}  {self.command}".strip())


@dataclass
class Benchmark:
    rows: dict[str, Row]
    options: argparse.Namespace
    results: dict[str, Result] = field(default_factory=dict)

    def variables(self, row: Row, size: int) -> dict[str, str]:
        """Returns the variables of a row's commands. Writes its input, unless an earlier run has."""
        variables = {"N": size, "SEED": self.options.seed, "BENCH": BENCH}
        if row.input:
            variables["FILE"] = path = self.options.inputs / str(self.options.seed) / f"{size}-{row.input.name}"
            if not path.exists():
                path.parent.mkdir(parents=True, exist_ok=True)
                with tempfile.TemporaryDirectory(dir=path.parent) as drafts:
                    row.input.write(Path(drafts, path.name), size, self.options.seed)
                    Path(drafts, path.name).rename(path)
        return {name: shlex.quote(str(value)) for name, value in variables.items()}

    def result(self, name: str) -> Result:
        if name not in self.results:
            self.results[name] = self.measure(self.rows[name])
            print(self.results[name], file=sys.stderr)
        return self.results[name]

    def measure(self, row: Row) -> Result:
        large, peer = round(row.size * self.options.scale), row.peer.partition(" ")[0]
        result, cap, baseline = Result(row, large), self.options.cap, None
        if peer and getattr(self.options, peer):
            run = best(Template(row.peer).substitute(self.variables(row, large)), "", cap)
            # AWDIT exits with 0 for either verdict.
            if (INVALID if "Inconsistent." in run.output else run.code) not in (row.code, None):
                result.failure = f"{peer.upper()} DISAGREES"
            baseline = f"{peer} {'>' * (run.code is None)}{run.cpu:.3f}", run.cpu, PEER_AIMS[peer]
            cap = min(cap, math.ceil(HOPELESS * run.cpu))
        elif row.plain and not (plain := self.result(row.plain)).failure:
            baseline = f"plain {plain.runs[-1].cpu:.3f}", plain.runs[-1].cpu, PLAIN_AIM

        for result.size in [math.ceil(large / 10), large] if large else [0]:
            variables = self.variables(row, result.size)
            result.command, setup = (Template(text).substitute(variables) for text in (row.command, row.setup))
            result.runs.append(run := best(result.command, setup, cap))
            if run.code != row.code:
                result.failure = ENDINGS.get(run.code, f"EXIT CODE {run.code}")
                print(run.output[-1000:], file=sys.stderr)
                break

        # The baseline has the larger size, so the ratio of a row that was killed is a lower bound.
        result.baseline = baseline
        return result


def tribunal(*arguments: str) -> str:
    return subprocess.run(["tribunal", *arguments], capture_output=True, text=True, check=True).stdout


def listed(kind: str) -> list[str]:
    return [json.loads(line)["name"] for line in tribunal("list", kind, "--message-format", "json").splitlines()]


def require_breadth(rows: dict[str, Row]) -> None:
    commands = re.findall(r"^  ([a-z]+)  ", tribunal("--help"), re.MULTILINE)
    kinds = {"model": listed("models"), "format": listed("formats"), "command": commands}
    covered = {name.partition(",")[0] for name in [*rows, *UNTIMED, "command help"]}
    missing = {f"{kind} {name}" for kind, names in kinds.items() for name in names or ["(none found)"]} - covered
    if missing:
        sys.exit(f"ci/bench/breadth/rows.py has no row for: {', '.join(sorted(missing))}")


def untimed(options: argparse.Namespace) -> dict[str, str]:
    """Returns the beginnings of the names of the rows that cannot run, each with the reason."""
    reasons = dict(UNTIMED)
    if not options.recorded:
        reasons["rust"] = "--recorded is not given"
    if subprocess.run(["tribunal", "generate", "--to", "parquet"], capture_output=True, check=False).returncode:
        reasons["format parquet"] = "the binary lacks the feature `columnar`"
    return reasons


def install(options: argparse.Namespace, folder: Path) -> None:
    """Puts the programs on the PATH, under the names that the rows use."""
    for name in ["tribunal", *PROGRAMS]:
        if path := getattr(options, name):
            (folder / name).symlink_to(path.resolve(strict=True))

    os.environ["PATH"] = os.pathsep.join([str(folder), str(Path(sys.executable).parent), os.environ["PATH"]])
    os.environ |= {"BENCH": str(BENCH), "PYTHONPATH": str(BENCH.parents[1] / "python")}
    if not shutil.which("time"):
        sys.exit("GNU time is not installed")


def parse() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("tribunal", type=Path)
    parser.add_argument("--seed", type=int, default=secrets.randbelow(10**6), help="default: a new one")
    parser.add_argument("--only", default="", metavar="REGEX", help="only these rows, and their plain ones")
    parser.add_argument("--inputs", type=Path, metavar="FOLDER", help="keep the inputs here, for later runs")
    parser.add_argument("--scale", type=float, default=1, help="multiply all sizes by this")
    parser.add_argument("--cap", type=int, default=5, help="the CPU-seconds of one process (default: 5)")
    for name, about in PROGRAMS.items():
        parser.add_argument(f"--{name}", type=Path, metavar="PATH", help=about)
    return parser.parse_args()


def main() -> None:
    options = parse()
    with tempfile.TemporaryDirectory() as folder:
        install(options, Path(folder))
        options.inputs = (options.inputs or Path(folder)).resolve()
        benchmark, reasons = Benchmark(all_rows(listed("protocols")), options), untimed(options)
        require_breadth(benchmark.rows)

        print(f"Seed {options.seed}. Times are in seconds; `tenth` is the CPU time at a tenth of the size.", flush=True)
        for name in benchmark.rows:
            if re.search(options.only, name) and not name.startswith(tuple(reasons)):
                benchmark.result(name)

    results = sorted(benchmark.results.values(), key=lambda it: (bool(it.failure), it.gap()), reverse=True)
    print(LINE.format("gap", "row", "size", "tenth", "CPU", "wall", "MB", "against", "x time", "x MB", "command"))
    print(*results, *(f"Not timed: {name}, because {why}." for name, why in reasons.items()), sep="\n")
    sys.exit(not results or any(result.failure for result in results))


if __name__ == "__main__":
    main()
