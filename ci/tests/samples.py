#!/usr/bin/env python3
"""Runs the `console` blocks of the README and the manual, and compares each output with its sample.

usage: ci/tests/samples.py [--write] TRIBUNAL [PAGE...]

Each page gets an empty folder with a link to `harness/`. A block with a name after its language, such as
```toml subject.toml, is written to that file first. If the name is a path, the block must instead be a part of that
file: ./store.py is one that an earlier command of the page has written, and any other path is in the repository. A
command begins with `$ `, and its sample is its standard output, or its standard error if there is no other. In a
sample, `…` stands for any text, and alone on a line for any number of lines.

The details of an audit depend on the machine's programs. So a ```console varies block shows reports from one machine,
and only their verdicts are compared. To save time, its audits do not shrink, unless the page has a `tribunal.toml`.
`--write` shrinks, and replaces each such sample that differs by the whole report; cut that to fewer than ten events
again. It also replaces each other wrong sample that has no `…`.
"""

import os
import re
import subprocess
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
BLOCK = re.compile(r"^```(\w*) ?(\S*)\n(.*?)^```$", re.MULTILINE | re.DOTALL)
OUTPUT = re.compile(r"^(\$ |[✓✗?!] [A-Z]{5})", re.MULTILINE)
FOLDER_TIME = re.compile(r"(?<=target/tribunal/)\d{4}-\d\d-\d\dT\d\d-\d\d-\d\d")
VERDICT = re.compile(r"[✓✗?!] [A-Z]+")


def matches(sample: str, output: str) -> bool:
    pattern = ""
    for line in sample.splitlines():
        pattern += r"(.*\n)*" if line.strip() == "…" else ".*".join(map(re.escape, line.split("…"))) + "\n"
    return re.fullmatch(pattern, "".join(line.rstrip() + "\n" for line in output.splitlines())) is not None


def run(command: str, folder: str, shrinks: bool) -> str:
    if not shrinks and not Path(folder, "tribunal.toml").exists():
        command = f"export TRIBUNAL_SHRINK=off; {command}"

    ended = subprocess.run(["bash", "-c", command], cwd=folder, capture_output=True, encoding="utf-8", check=False)
    return ended.stdout or ended.stderr


def verdict(report: str) -> str:
    """Returns the verdict with which a report begins, or else the whole text."""
    found = VERDICT.match(report)
    return found[0] if found else report


def check_console(text: str, varies: bool, write: bool, folder: str) -> tuple[str, list[str]]:
    """Runs the commands of a block. Returns its refreshed text, and its errors."""
    refreshed, errors = "", []
    for part in re.split(r"^\$ ", text, flags=re.MULTILINE)[1:]:
        command, _, sample = part.partition("\n")
        output = run(command, folder, shrinks=write or not varies)
        is_right = verdict(sample) == verdict(output) if varies else matches(sample, output)

        # A changed verdict is never written, because the text around the sample depends on it.
        keeps_verdict = not VERDICT.match(sample) or verdict(sample) == verdict(output)
        if write and keeps_verdict and (varies or (not is_right and "…" not in sample)):
            portable = FOLDER_TIME.sub("TIME", output.replace(f"{folder}/", ""))
            if not matches(sample, portable):
                sample = "".join(line.rstrip() + "\n" for line in portable.splitlines())
        elif not is_right:
            errors.append(f"`{command}` printed\n{output}instead of\n{sample}")
        refreshed += f"$ {command}\n{sample}"
    return refreshed, errors


def check(page: Path, write: bool) -> tuple[int, list[str]]:
    """Returns the number of commands on a page, and its errors."""
    commands, errors = 0, []
    refreshed = original = page.read_text(encoding="utf-8")
    with tempfile.TemporaryDirectory() as folder:
        Path(folder, "harness").symlink_to(ROOT / "harness")
        for language, name, text in BLOCK.findall(original):
            if language == "console":
                block, wrong = check_console(text, name == "varies", write, folder)
                refreshed = refreshed.replace(f"\n{text}```", f"\n{block}```", 1)
                commands += len(re.findall(r"^\$ ", text, flags=re.MULTILINE))
                errors += wrong
            elif "/" in name:
                file = Path(folder if name.startswith("./") else ROOT, name)
                if not file.is_file() or text not in file.read_text(encoding="utf-8"):
                    errors.append(f"the block is not a part of {name}")
            elif name:
                Path(folder, name).write_text(text, encoding="utf-8")
            elif OUTPUT.search(text):
                errors.append(f"this sample is not tested, because it is not in a `console` block:\n{text}")

    if write and refreshed != original:
        page.write_text(refreshed, encoding="utf-8")
    return commands, [f"{page}: {error}" for error in errors]


def main() -> int:
    write = "--write" in sys.argv
    arguments = [it for it in sys.argv[1:] if it != "--write"]
    if not arguments:
        sys.exit(__doc__)
    os.environ["PATH"] = f"{Path(arguments[0]).resolve().parent}{os.pathsep}{os.environ['PATH']}"
    os.environ["NO_COLOR"] = "1"
    for variable in ("COLUMNS", "GITHUB_ACTIONS", "GITHUB_STEP_SUMMARY"):
        os.environ.pop(variable, None)

    pages = [Path(page) for page in arguments[1:]] or [ROOT / "README.md", *sorted(ROOT.glob("docs/**/*.md"))]
    with ThreadPoolExecutor(2) as pool:
        results = list(pool.map(lambda page: check(page, write), pages))
    errors = [error for _, errors in results for error in errors]
    print(*errors, f"{sum(commands for commands, _ in results)} commands, {len(errors)} errors", sep="\n")
    return 1 if errors else 0


if __name__ == "__main__":
    sys.exit(main())
