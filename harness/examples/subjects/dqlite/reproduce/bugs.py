"""Reproduces three bugs of dqlite 1.18.7 without Tribunal (docs/findings.md). Needs strace.

Exits with 0 if each bug shows, and its control passes.

usage: bugs.py [lost-write] [killed-truncation] [stop]
"""

import contextlib
import os
import signal
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from pathlib import Path

SUBJECT = Path(__file__).resolve().parents[1]
sys.path.insert(0, str(SUBJECT))
sys.dont_write_bytecode = True

from wire import TRANSFER, Connection, connect_to_leader  # type: ignore[import-not-found]

FIRST_SEGMENT = "0000000000000001-0000000000000001"
COUNT = "UPDATE reads SET count = count + 1"


def wait_until(condition: Callable[[], object]) -> None:
    deadline = time.monotonic() + 60
    while time.monotonic() < deadline:
        with contextlib.suppress(OSError):
            if condition():
                return
        time.sleep(0.1)
    raise RuntimeError("the cluster did not reach the expected state in a minute")


class Node:
    def __init__(self, index: int, folder: Path) -> None:
        with socket.create_server(("127.0.0.1", 0)) as free:
            self.address = f"127.0.0.1:{free.getsockname()[1]}"
        self.index, self.folder = index, folder

    def start(self, segment: str = "", injection: str = "") -> bool:
        """Returns whether the node runs. strace applies `injection` when the node removes `segment`."""
        command = ["python3", str(SUBJECT / "server.py"), str(self.index), self.address, self.address, "32"]
        if injection:
            path = str(self.folder / segment)
            command = ["strace", "-Df", "-o", os.devnull, "-P", path, "-e", f"inject=/^unlink:{injection}", *command]
        with (self.folder / "log").open("w") as log:
            self.process = subprocess.Popen(command, cwd=self.folder, stderr=log)
        wait_until(lambda: self.process.poll() is not None or Connection(self.address, 1).leader() is not None)
        return self.process.poll() is None

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()

    def leader(self) -> Connection:
        return connect_to_leader(self.address, timeout=5)

    def lead(self) -> None:
        def leads() -> bool:
            if Connection(self.address, 1).leader() == self.address:
                return True
            self.leader().ask(TRANSFER, self.index + 1)
            return False

        wait_until(leads)

    def last_line(self) -> str:
        return (self.folder / "log").read_text(errors="replace").strip().rpartition("\n")[2]


@contextlib.contextmanager
def cluster(size: int, injection: str = "") -> Iterator[list[Node]]:
    with contextlib.ExitStack() as stack:
        nodes = [Node(index, Path(stack.enter_context(tempfile.TemporaryDirectory())).resolve()) for index in range(size)]
        for node in nodes:
            stack.callback(node.kill)
            node.start(FIRST_SEGMENT, injection if node.index == 0 else "")
        addresses = ",".join(node.address for node in nodes)
        subprocess.run(["python3", "-B", str(SUBJECT / "admin.py"), addresses, "setup"], check=True)
        yield nodes


def append_alone(first: Node, others: list[Node]) -> None:
    """Gives the leader an entry that no other node gets, and leaves those down."""
    first.lead()
    leader = first.leader()
    leader.execute(COUNT)
    for node in others:
        node.process.kill()
    with contextlib.suppress(OSError):
        leader.execute("INSERT INTO lists VALUES ('x', 1)")
    for node in others:
        node.process.wait()


def elect(nodes: list[Node]) -> None:
    for node in nodes:
        node.start()
    wait_until(lambda: nodes[0].leader().execute(COUNT) is None)


def read_after_truncation(injection: str) -> list[list[int]]:
    """Returns the table under two successive leaders. Only the row 2 is ever committed."""
    with cluster(3, injection) as (first, *others):
        # The second snapshot ends by removing the first segment.
        while len(list(first.folder.glob("snapshot-*.meta"))) < 2:
            wait_until(lambda: first.leader().execute(COUNT) is None)
            time.sleep(0.05)
        append_alone(first, others)
        first.process.send_signal(signal.SIGSTOP)
        elect(others)
        first.process.send_signal(signal.SIGCONT)
        wait_until(lambda: not (first.folder / FIRST_SEGMENT).exists())
        time.sleep(3)  # The node writes the new leader's entries.

        first.kill()
        others[0].leader().execute("INSERT INTO lists VALUES ('x', 2)")
        before = others[0].leader().query("SELECT element FROM lists")
        first.start()
        first.lead()
        return [before, first.leader().query("SELECT element FROM lists")]


def lost_write() -> bool:
    fast, slow = read_after_truncation(""), read_after_truncation("delay_enter=15s")
    print(f"reads if the log is truncated after a snapshot: {fast}, and during one: {slow}")
    return fast == [[2], [2]] and slow == [[2], [1]]


def killed_truncation() -> bool:
    with cluster(3) as (first, *others):
        append_alone(first, others)
        first.kill()
        first.start()  # This closes the segment, which gives it its final name.
        first.kill()
        old = max(first.folder.glob("0*-0*"))
        elect(others)
        first.start(old.name, "signal=KILL")
        first.process.wait(timeout=60)

        if first.start():
            return False
        print(f"after a kill during a truncation: {first.last_line()}")
        old.unlink()
        return first.start()


def stop_during(requests: list[str]) -> tuple[int, str]:
    slow = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i FROM n LIMIT 1e7) INSERT INTO reads SELECT sum(i) FROM n"
    with cluster(1) as (node,):
        writer, waiter = node.leader(), node.leader()
        for connection, sql in [(writer, slow), *((waiter, sql) for sql in requests)]:
            connection.socket.settimeout(5 if sql == "BEGIN" else 0.2)
            with contextlib.suppress(TimeoutError):
                connection.execute(sql)
        node.process.terminate()
        return node.process.wait(timeout=60), node.last_line()


def stop() -> bool:
    separate, together = stop_during(["BEGIN", COUNT]), stop_during([f"BEGIN; {COUNT}"])
    print(f"a stop with two statements in two requests: {separate}, and in one: {together}")
    return separate[0] == 0 and "!uv->closing" in together[1]


BUGS = {"lost-write": lost_write, "killed-truncation": killed_truncation, "stop": stop}
if __name__ == "__main__" and (missing := [name for name in sys.argv[1:] or BUGS if not BUGS[name]()]):
    sys.exit(f"not reproduced: {', '.join(missing)}")
