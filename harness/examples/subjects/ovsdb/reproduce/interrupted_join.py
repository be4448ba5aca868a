"""Shows without Tribunal that an OVSDB server that is killed while it joins can never start again. Needs strace.

Exits with 0 if the bug shows, and the control passes. See docs/findings.md.
"""

import os
import signal
import subprocess
import sys
import tempfile
import time
from contextlib import ExitStack
from pathlib import Path

SCHEMA = str(Path(__file__).resolve().parents[1] / "kv.schema")
TIMEOUT_SECONDS = 60
JOINED = "joined"
# A server syncs its folder when it creates a file for the snapshot, and when it has renamed that over its database.
BEFORE_RENAME, AFTER_RENAME = 1, 2


def start(name: str, cleanup: ExitStack, *wrapper: str) -> subprocess.Popen[str]:
    command = [*wrapper, "ovsdb-server", os.path.abspath(name), f"--unixctl={name}.ctl", "-voff", "-vconsole:warn"]
    server = cleanup.enter_context(subprocess.Popen(command, stderr=subprocess.PIPE, text=True))
    cleanup.callback(server.kill)
    return server


def outcome(name: str, server: subprocess.Popen[str]) -> str:
    """Waits until the server is a member, or returns its error if it exits."""
    status = ["ovs-appctl", "--target", os.path.abspath(f"{name}.ctl"), "cluster/status", "kv"]

    while server.poll() is None:
        if b"Status: cluster member" in subprocess.run(status, capture_output=True, check=False).stdout:
            return JOINED
        time.sleep(0.2)
    return server.communicate()[1].strip()


def restart_after_kill(name: str, sync_number: int, cleanup: ExitStack) -> str:
    """Kills a joining server at that sync of its folder, and starts it again."""
    subprocess.run(["ovsdb-tool", "join-cluster", name, "kv", f"unix:{name}.raft", "unix:a.raft"], check=True)

    strace = ["strace", "-D", "-o", os.devnull, "-P", os.getcwd(), "-e", f"inject=fsync:signal=KILL:when={sync_number}"]
    if start(name, cleanup, *strace).wait() != -signal.SIGKILL:
        sys.exit("strace did not kill the server")

    return outcome(name, start(name, cleanup))


def main() -> None:
    signal.signal(signal.SIGALRM, signal.default_int_handler)
    signal.alarm(TIMEOUT_SECONDS)

    with tempfile.TemporaryDirectory() as folder, ExitStack() as cleanup:
        os.chdir(folder)
        os.environ.update(OVS_RUNDIR=folder, PATH=os.environ["PATH"] + ":/usr/sbin")
        subprocess.run(["ovsdb-tool", "create-cluster", "a", SCHEMA, "unix:a.raft"], check=True)
        outcome("a", start("a", cleanup))

        before = restart_after_kill("b", BEFORE_RENAME, cleanup)
        after = restart_after_kill("c", AFTER_RENAME, cleanup)

    print(f"killed before it installs the snapshot: {before}\nkilled after that: {after}")
    if before != JOINED or "server does not belong to cluster" not in after:
        sys.exit("not reproduced")


if __name__ == "__main__":
    main()
