"""Runs a command in an empty folder, and measures it together with the processes that it waits for."""

import os
import signal
import subprocess
import tempfile
import threading
import time
from dataclasses import dataclass
from pathlib import Path

# A command is repeated up to ROUNDS times, while all its runs have taken less than REPEAT_SECONDS.
ROUNDS, REPEAT_SECONDS = 3, 0.5
# The wall time that a command gets for each CPU-second of its cap.
PATIENCE = 3


@dataclass(frozen=True)
class Run:
    cpu: float
    wall: float
    megabytes: float
    # None if it was stopped at the cap.
    code: int | None
    output: str


def once(command: str, setup: str, cap: int) -> Run:
    with tempfile.TemporaryDirectory() as folder, tempfile.TemporaryFile("w+", errors="replace") as output:
        prepared = subprocess.run(setup, shell=True, cwd=folder, capture_output=True, text=True, check=False)
        if prepared.returncode:
            return Run(0, 0, 0, os.EX_UNAVAILABLE, prepared.stdout + prepared.stderr)

        # A process inherits the peak memory of its parent. So the parent is GNU time, which is small, and not Python.
        script = f"ulimit -t {cap}; exec time --quiet --format %M --output .peak {command}"
        began = time.monotonic()
        process = subprocess.Popen(
            ["sh", "-c", script],
            cwd=folder,
            stdin=subprocess.DEVNULL,
            stdout=output,
            stderr=output,
            start_new_session=True,
        )
        timer = threading.Timer(PATIENCE * cap, os.killpg, [process.pid, signal.SIGKILL])
        timer.start()
        try:
            _, status, usage = os.wait4(process.pid, 0)
        except KeyboardInterrupt:
            os.killpg(process.pid, signal.SIGKILL)
            raise
        finally:
            timer.cancel()

        wall, cpu = time.monotonic() - began, usage.ru_utime + usage.ru_stime
        process.returncode = code = os.waitstatus_to_exitcode(status)
        is_stopped = code in (-signal.SIGKILL, 128 + signal.SIGKILL)
        if code == -signal.SIGKILL:
            # Nobody has waited for the command, so its CPU time is lost.
            cpu = wall

        kilobytes = int(Path(folder, ".peak").read_text() or 0)
        output.seek(0)
        return Run(cpu, wall, kilobytes / 1024, None if is_stopped else code, output.read())


def best(command: str, setup: str, cap: int) -> Run:
    """Returns the run with the least CPU time, or one that ended differently from the first."""
    began, runs = time.monotonic(), [once(command, setup, cap)]
    while len(runs) < ROUNDS and time.monotonic() - began < REPEAT_SECONDS:
        runs.append(once(command, setup, cap))
        if runs[-1].code != runs[0].code:
            return max(runs, key=lambda run: run.code or 0)
    return min(runs, key=lambda run: run.cpu)
