"""Shows without Tribunal that clustered OVSDB repeats a transaction, and that a leader's read can be stale.

The servers are unmodified, and use Unix sockets in a temporary folder. They are only paused, and no client reconnects
or sends a request twice. See docs/findings.md.
"""

import json
import os
import signal
import socket
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Any

SCHEMA = {"name": "db", "version": "1.0.0", "tables": {"counter": {"columns": {"n": {"type": "integer"}}}}}
READ = {"op": "select", "table": "counter", "where": []}
INCREMENT = {"op": "mutate", "table": "counter", "where": [], "mutations": [["n", "+=", 1]]}
STATUS = {"op": "select", "table": "Database", "where": [["name", "==", "db"]], "columns": ["leader", "connected"]}
LEADING = {"leader": True, "connected": True}


class Connection:
    def __init__(self, name: str, cleanup: ExitStack) -> None:
        self.socket = cleanup.enter_context(socket.socket(socket.AF_UNIX))
        self.received, self.requests = "", 0
        while self.socket.connect_ex(f"{name}.client"):
            time.sleep(0.1)
        # Otherwise, the server closes the connection when it has joined.
        self.send(True, method="set_db_change_aware")
        self.receive()
        while not self.row("_Server", STATUS)["connected"]:
            time.sleep(0.1)

    def send(self, *params: object, method: str = "transact") -> None:
        self.requests += 1
        self.socket.sendall(json.dumps({"id": self.requests, "method": method, "params": params}).encode())

    def receive(self) -> Any:
        while True:
            try:
                reply, end = json.JSONDecoder().raw_decode(self.received)
            except ValueError:
                more = self.socket.recv(65536)
                assert more, "the server closed the connection"
                self.received += more.decode()
            else:
                self.received = self.received[end:]
                assert not reply.get("error"), reply
                return reply["result"]

    def row(self, database: str, *steps: object) -> Any:
        """Returns the row that the last step selects."""
        self.send(database, *steps)
        return self.receive()[-1]["rows"][0]


class Server(Connection):
    """A member of the cluster, and two connections to it."""

    def __init__(self, name: str, cleanup: ExitStack) -> None:
        create = ["create-cluster", name, "schema", "unix:a.raft"]
        join = ["join-cluster", name, "db", f"unix:{name}.raft", "unix:a.raft"]
        subprocess.run(["ovsdb-tool", *(create if name == "a" else join)], check=True)
        command = ["ovsdb-server", os.path.abspath(name), f"--remote=punix:{name}.client", "-voff"]
        self.process = cleanup.enter_context(subprocess.Popen(command))
        cleanup.callback(self.process.kill)
        super().__init__(name, cleanup)
        self.second = Connection(name, cleanup)


@contextmanager
def paused(*servers: Server) -> Iterator[None]:
    for server in servers:
        server.process.send_signal(signal.SIGSTOP)
        os.waitpid(server.process.pid, os.WUNTRACED)
    yield
    for server in servers:
        server.process.send_signal(signal.SIGCONT)


def leader_first(servers: list[Server]) -> list[Server]:
    while True:
        time.sleep(0.5)
        for server in servers:
            if server.row("_Server", STATUS) == LEADING:
                return [server, *(other for other in servers if other is not server)]


def compare_and_set(old: int) -> object:
    return {"op": "update", "table": "counter", "where": [["n", "==", old]], "row": {"n": old + 1}}


def add_one(servers: list[Server], update: Callable[[int], object], pause: float) -> tuple[int, int]:
    """Sends one update while the followers are paused. Returns the rows that it reports, and the counter's growth."""
    leader, *followers = leader_first(servers)
    before = leader.row("db", INCREMENT, READ)["n"]
    with paused(*followers):
        leader.send("db", update(before))
        time.sleep(pause)
    [reply] = leader.receive()
    return reply["count"], leader.row("db", READ)["n"] - before


def leader_reads_old_value(servers: list[Server]) -> bool:
    leader, *followers = leader_first(servers)
    time.sleep(0.5)  # Pause it while it waits for input.
    with paused(leader):
        written = leader_first(followers)[0].row("db", INCREMENT, READ)["n"]
        leader.send("db", READ)
        leader.second.send("_Server", STATUS)
    read, status = (connection.receive()[0]["rows"][0] for connection in (leader, leader.second))
    return bool(read["n"] < written and status == LEADING)


signal.signal(signal.SIGALRM, signal.default_int_handler)
signal.alarm(120)
with tempfile.TemporaryDirectory() as folder, ExitStack() as stack:
    os.chdir(folder)
    os.environ.update(OVS_RUNDIR=folder, PATH=os.environ["PATH"] + ":/usr/sbin")
    Path("schema").write_text(json.dumps(SCHEMA))
    cluster = [Server(name, stack) for name in "abc"]
    cluster[0].row("db", {"op": "insert", "table": "counter", "row": {"n": 0}}, READ)

    # A command times out after two election timers, which is two seconds.
    assert add_one(cluster, lambda _: INCREMENT, pause=0.3) == (1, 1)
    assert any(add_one(cluster, lambda _: INCREMENT, pause=3) == (1, 2) for _ in range(3))
    print("one increment has added two")
    assert add_one(cluster, compare_and_set, pause=0.3) == (1, 1)
    assert any(add_one(cluster, compare_and_set, pause=3) == (0, 1) for _ in range(3))
    print("a compare-and-set has committed, and reported no match")
    assert any(leader_reads_old_value(cluster) for _ in range(3))
    print("a server that calls itself the leader has returned an old value")
