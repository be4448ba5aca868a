"""Runs the `tribunal` binary."""

import json
import os
import shutil
import subprocess
import sys
import sysconfig
import warnings
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Literal, TypeAlias, cast

Verdict: TypeAlias = Literal["valid", "invalid", "unknown", "nondeterministic"]

Event: TypeAlias = Mapping[str, object]
"""A line of a history, such as `{"process": 0, "type": "invoke", "f": "write", "value": 1}`."""

_Path: TypeAlias = str | os.PathLike[str]

# Other exit codes are errors.
_VERDICT_CODES = range(4)


class TribunalError(Exception):
    """The command reached no verdict, for example because a flag is wrong or the server did not start."""


class RealTimeWarning(UserWarning):
    """An audit fell back to real time, where it cannot search, shrink or replay."""


@dataclass(frozen=True)
class Result:
    """The outcome of a command."""

    verdict: Verdict
    report: str
    """The short report, as the command line prints it."""
    page: Path
    """The report as a web page."""

    def assert_valid(self) -> None:
        """Raises `AssertionError` with the report, unless the verdict is valid. Unknown is not valid."""
        __tracebackhide__ = True
        self._expect("valid")

    def assert_invalid(self) -> None:
        """Raises `AssertionError` with the report, unless a violation was found."""
        __tracebackhide__ = True
        self._expect("invalid")

    def _expect(self, verdict: Verdict) -> None:
        __tracebackhide__ = True
        if self.verdict != verdict:
            raise AssertionError(f"expected {verdict}, got {self.verdict}\n{self.report}\n\nOpen {self.page.as_uri()}")


class Tribunal:
    """Runs commands, and keeps their run folders in `out_dir`. Commands that run at the same time need different folders.

    Keyword arguments become flags: `time_limit=10` is `--time-limit=10`, `real_time=True` is `--real-time`,
    `faults=["kill", "pause"]` is `--faults=kill,pause`, `seeds=range(5)` is `--seeds=0..5`, and `set={"a": 1}` is
    `--set=a=1`. `None` and `False` leave a flag out. `out_dir=` chooses another folder for one command.
    """

    def __init__(self, out_dir: _Path = "target/tribunal") -> None:
        self.out_dir = Path(out_dir)

    def audit(self, subject: _Path, **flags: object) -> Result:
        """Tests the server that a subject file describes, or a built-in one such as `"etcd"`."""
        __tracebackhide__ = True
        return self._run(["audit", "file"], flags, [os.fspath(subject)])

    def audit_maelstrom(self, command: Sequence[_Path], workload: str, **flags: object) -> Result:
        """Tests a program that speaks Maelstrom's protocol."""
        __tracebackhide__ = True
        words = [os.fspath(word) for word in command]
        return self._run(["audit", "maelstrom"], {"workload": workload, **flags}, words)

    def check(self, history: Iterable[Event] | _Path, model: str, **flags: object) -> Result:
        """Checks a list of events, or a file in any supported format, against a model such as `"register"`."""
        __tracebackhide__ = True
        flags = {"model": model, **flags}
        if isinstance(history, str | os.PathLike):
            return self._run(["check"], flags, [os.fspath(history)])
        return self._run(["check"], flags, ["-"], "".join(json.dumps(dict(event)) + "\n" for event in history))

    def _run(self, command: list[str], flags: Mapping[str, object], operands: list[str], stdin: str = "") -> Result:
        __tracebackhide__ = True
        out_dir = Path(cast("_Path", flags.get("out_dir") or self.out_dir))
        flags = {**flags, "out_dir": out_dir}
        words = [word for name, value in flags.items() for word in _flag(name, value)]
        # `python3` in a subject file is then this interpreter, even if its environment is not activated.
        path = os.pathsep.join([str(Path(sys.executable).parent), os.environ.get("PATH", os.defpath)])
        latest = out_dir / "latest"
        previous = latest.resolve()
        environment = {**os.environ, "PATH": path, "NO_COLOR": "1"}
        ended = _run_guarded([str(find_binary()), *command, *words, "--", *operands], stdin, environment)
        folder = latest.resolve()
        if ended.returncode not in _VERDICT_CODES or folder == previous:
            raise TribunalError(f"no result (exit code {ended.returncode})\n{ended.stdout}{ended.stderr}".rstrip())

        # The exit code is not enough, because `expect` and `fail-on` in a profile change its meaning.
        conclusion = json.loads((folder / "verdict.json").read_text(encoding="utf-8"))["conclusion"]
        for omission in conclusion.get("omissions", []):
            if omission["kind"] == "real-time":
                message = (
                    f"{omission['text']}; it has no search, shrinking or replay: "
                    "pass virtual_time=True to fail instead, or real_time=True to accept that"
                )
                warnings.warn(message, RealTimeWarning, stacklevel=3)

        is_nondeterministic = conclusion["nondeterministic"] and conclusion["answer"] != "invalid"
        verdict: Verdict = "nondeterministic" if is_nondeterministic else conclusion["answer"]
        return Result(verdict, ended.stdout.rstrip(), folder / "index.html")


def _run_guarded(command: list[str], stdin: str, environment: Mapping[str, str]) -> subprocess.CompletedProcess[str]:
    """Runs a command that cannot outlive this call, even if this process is killed."""
    pipe = subprocess.PIPE
    with subprocess.Popen(
        command, stdin=pipe, stdout=pipe, stderr=pipe, encoding="utf-8", errors="replace", env=environment
    ) as process:
        # The guard kills the command if its input is closed without a line. Ctrl-C must not reach it.
        script = f"read ended || kill -9 {process.pid}"
        with subprocess.Popen(
            ["/bin/sh", "-c", script], stdin=pipe, stderr=subprocess.DEVNULL, start_new_session=True
        ) as guard:
            try:
                stdout, stderr = process.communicate(stdin)
            finally:
                process.kill()
                guard.communicate(b"\n")
    return subprocess.CompletedProcess(command, process.returncode, stdout, stderr)


def _flag(name: str, value: object) -> list[str]:
    flag = "--" + name.replace("_", "-")
    if value is None or value is False:
        return []
    if value is True:
        return [flag]
    if isinstance(value, range):
        if value.step != 1:
            raise ValueError(f"{name}: a range must have step 1")
        return [f"{flag}={value.start}..{value.stop}"]
    if isinstance(value, Mapping):
        return [f"{flag}={key}={item}" for key, item in value.items()]
    if isinstance(value, list | tuple):
        # Without a comma, `--seeds` expects a range.
        end = "," if name == "seeds" and len(value) == 1 else ""
        return [f"{flag}={','.join(map(str, value))}{end}"]
    return [f"{flag}={value}"]


def find_binary() -> Path:
    """Returns the `tribunal` binary that was installed with this package, or else the one on the PATH."""
    schemes = [sysconfig.get_default_scheme(), sysconfig.get_preferred_scheme("user")]
    folders = [sysconfig.get_path("scripts", scheme) for scheme in schemes]
    found = shutil.which("tribunal", path=os.pathsep.join([*folders, os.environ.get("PATH", os.defpath)]))
    if found is None:
        raise TribunalError("the `tribunal` binary was not found; reinstall tribunal-harness")
    return Path(found)
