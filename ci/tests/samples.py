#!/usr/bin/env python3
"""Runs the `console` blocks of the README and the manual, and compares each output with its sample.

usage: ci/tests/samples.py TRIBUNAL [PAGE...]

Each page gets an empty folder with a link to `harness/`. A block with a name after its language, such as
```toml subject.toml, is written to that file first. If the name is a path in the repository, the block must instead be
a part of that file. A command begins with `$ `, and its sample is its standard output, or its standard error if there
is no other. In a sample, `…` stands for any text, and alone on a line for any number of lines.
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


def matches(sample: str, output: str) -> bool:
    pattern = ""
    for line in sample.splitlines():
        pattern += r"(.*\n)*" if line.strip() == "…" else ".*".join(map(re.escape, line.split("…"))) + "\n"
    return re.fullmatch(pattern, "".join(line.rstrip() + "\n" for line in output.splitlines())) is not None


def run(command: str, folder: str) -> str:
    ended = subprocess.run(["bash", "-c", command], cwd=folder, capture_output=True, encoding="utf-8", check=False)
    return ended.stdout or ended.stderr


def check(page: Path) -> tuple[int, list[str]]:
    """Returns the number of commands on a page, and its errors."""
    commands, errors = 0, []
    with tempfile.TemporaryDirectory() as folder:
        Path(folder, "harness").symlink_to(ROOT / "harness")
        for language, name, text in BLOCK.findall(page.read_text(encoding="utf-8")):
            if "/" in name:
                if text not in (ROOT / name).read_text(encoding="utf-8"):
                    errors.append(f"{page}: the block is not a part of {name}")
            elif name:
                Path(folder, name).write_text(text, encoding="utf-8")
            elif language == "console":
                for part in re.split(r"^\$ ", text, flags=re.MULTILINE)[1:]:
                    command, _, sample = part.partition("\n")
                    output = run(command, folder)
                    commands += 1
                    if not matches(sample, output):
                        errors.append(f"{page}: `{command}` printed\n{output}instead of\n{sample}")
            elif OUTPUT.search(text):
                errors.append(f"{page}: this sample is not tested, because it is not in a `console` block:\n{text}")
    return commands, errors


def main() -> int:
    if len(sys.argv) < 2:
        sys.exit(__doc__)
    os.environ["PATH"] = f"{Path(sys.argv[1]).resolve().parent}{os.pathsep}{os.environ['PATH']}"
    os.environ["NO_COLOR"] = "1"
    for variable in ("COLUMNS", "GITHUB_ACTIONS", "GITHUB_STEP_SUMMARY"):
        os.environ.pop(variable, None)

    pages = [Path(page) for page in sys.argv[2:]] or [ROOT / "README.md", *sorted(ROOT.glob("docs/**/*.md"))]
    with ThreadPoolExecutor(2) as pool:
        results = list(pool.map(check, pages))
    errors = [error for _, errors in results for error in errors]
    print(*errors, f"{sum(commands for commands, _ in results)} commands, {len(errors)} errors", sep="\n")
    return 1 if errors else 0


if __name__ == "__main__":
    sys.exit(main())
