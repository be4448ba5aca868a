"""Shows without Tribunal that an OVSDB server cannot join through a leader that was replaced since their first contact.

Exits with 0 if the bug shows, and the controls pass. See docs/findings.md.
"""

import os
import signal
import subprocess
import sys
import tempfile
import time
from contextlib import ExitStack

sys.dont_write_bytecode = True

from interrupted_join import SCHEMA, start

WAIT_SECONDS = 40  # A server reconnects after at most eight.
MEMBER = "Status: cluster member"
LEFT = "unknown cluster"


def control(name: str, command: str) -> str:
    arguments = ["ovs-appctl", "--target", os.path.abspath(f"{name}.ctl"), f"cluster/{command}", "kv"]
    result = subprocess.run(arguments, capture_output=True, text=True, check=False)
    return result.stdout + result.stderr


def reaches(name: str, status: str) -> bool:
    deadline = time.monotonic() + WAIT_SECONDS

    while time.monotonic() < deadline:
        if status in control(name, "status"):
            return True
        time.sleep(0.5)
    return False


def expect(name: str, status: str) -> None:
    if not reaches(name, status):
        sys.exit(f"the status of {name} lacks {status!r}:\n{control(name, 'status')}")


def join(name: str, remote: str, cleanup: ExitStack) -> subprocess.Popen[str]:
    subprocess.run(["ovsdb-tool", "join-cluster", name, "kv", f"unix:{name}.raft", f"unix:{remote}.raft"], check=True)
    return start(name, cleanup)


def kill(server: subprocess.Popen[str]) -> None:
    server.kill()
    server.wait()


def leave(name: str) -> None:
    control(name, "leave")
    expect(name, LEFT)


def joins(is_peer_replaced: bool) -> bool:
    """Returns whether c joins without a restart, after b was replaced or only restarted."""
    with tempfile.TemporaryDirectory() as folder, ExitStack() as cleanup:
        os.chdir(folder)
        os.environ.update(OVS_RUNDIR=folder, PATH=os.environ["PATH"] + ":/usr/sbin")
        subprocess.run(["ovsdb-tool", "create-cluster", "a", SCHEMA, "unix:a.raft"], check=True)
        a, b = start("a", cleanup), join("b", "a", cleanup)
        expect("b", MEMBER)

        # While there is no leader, c learns the ID of b, and is then paused.
        kill(a)
        c = join("c", "b", cleanup)
        expect("c", "unix:a.raft")
        c.send_signal(signal.SIGSTOP)
        kill(b)
        a, b = start("a", cleanup), start("b", cleanup)
        expect("b", MEMBER)

        if is_peer_replaced:
            leave("b")
            kill(b)
            os.remove("b")
            join("b", "a", cleanup)
            expect("b", MEMBER)
        expect("a", MEMBER)
        leave("a")
        expect("b", "Role: leader")

        c.send_signal(signal.SIGCONT)
        has_joined = reaches("c", MEMBER)

        kill(c)
        print(*[line for line in c.communicate()[1].splitlines(keepends=True) if "server ID" in line][:1], end="")
        start("c", cleanup)
        expect("c", MEMBER)
        return has_joined


if __name__ == "__main__":
    restarted, replaced = joins(is_peer_replaced=False), joins(is_peer_replaced=True)
    print(f"joins after its peer was restarted: {restarted}; after it was replaced: {replaced}")
    if replaced or not restarted:
        sys.exit("not reproduced")
