#!/usr/bin/env python3
"""Reproduces three findings about OpenBao without Tribunal, on three local nodes. Needs `bao` and `strace`.

usage: bugs.py lost [BYTES]   a follower drops a committed secret of this size; 500000 is the control
       bugs.py repeated       `bao write` is executed twice, although its retries are off
       bugs.py stale          after a pause, the former active node returns an overwritten secret

Exits with 0 if that happened.
"""

import http.client
import json
import math
import os
import signal
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing, suppress
from pathlib import Path
from threading import Thread
from typing import Any

HOST = "127.0.0.1"
CONFIG = """
api_addr = "http://{host}:{api}"
cluster_addr = "https://{host}:{proxy}"
disable_cache = true # its locks would reorder the writes
disable_standby_reads = {active_only}
listener "tcp" {{ address = "{host}:{api}", cluster_address = "{host}:{cluster}", tls_disable = true }}
seal "static" {{ current_key_id = "test", current_key = "{key}" }}
storage "raft" {{
  path = "{folder}", node_id = "{folder.name}"
  retry_join {{ leader_api_addr = "http://{host}:{first}" }}
}}
"""


def free_port() -> int:
    with socket.create_server((HOST, 0)) as listener:
        return int(listener.getsockname()[1])


def wait_until(what: str, condition: Callable[[], object]) -> None:
    deadline = time.monotonic() + 120
    while time.monotonic() < deadline:
        with suppress(OSError, KeyError):
            if condition():
                return
        time.sleep(0.3)
    sys.exit(f"timed out waiting until {what}")


class Proxy:
    """Carries the connections that other nodes open to a node. Each direction stalls after its allowance of bytes."""

    def __init__(self, target: int) -> None:
        self.listener = socket.create_server((HOST, 0))
        self.port = self.listener.getsockname()[1]
        self.allowance = {"in": math.inf, "out": math.inf}
        self.sockets: list[socket.socket] = []
        Thread(target=self.accept, args=(target,), daemon=True).start()

    def accept(self, target: int) -> None:
        while True:
            peer = self.listener.accept()[0]
            try:
                node = socket.create_connection((HOST, target))
            except OSError:
                peer.close()
                continue
            self.sockets += [peer, node]
            for args in (peer, node, "in"), (node, peer, "out"):
                Thread(target=self.copy, args=args, daemon=True).start()

    def copy(self, source: socket.socket, sink: socket.socket, direction: str) -> None:
        with suppress(OSError):
            while data := source.recv(16384):
                while self.allowance[direction] <= 0:
                    time.sleep(0.1)
                self.allowance[direction] -= len(data)
                sink.sendall(data)
        with suppress(OSError):
            sink.shutdown(socket.SHUT_RDWR)

    def reset(self) -> None:
        """Breaks all connections, and lets new ones pass."""
        for each in list(self.sockets):
            with suppress(OSError):
                each.shutdown(socket.SHUT_RDWR)
        self.allowance = {"in": math.inf, "out": math.inf}


class Node:
    token = ""

    def __init__(self, folder: Path, first: "Node | None") -> None:
        self.api: int = free_port()
        self.folder, cluster = folder, free_port()
        self.proxy = Proxy(cluster)
        ports = {"api": self.api, "cluster": cluster, "proxy": self.proxy.port, "first": (first or self).api}
        folder.mkdir()
        active_only = json.dumps(sys.argv[1] == "stale")
        config = CONFIG.format(host=HOST, folder=folder, key="7" * 64, active_only=active_only, **ports)
        (folder / "bao.hcl").write_text(config)
        self.environment = {"PATH": os.environ["PATH"], "HOME": str(folder), "BAO_ADDR": f"http://{HOST}:{self.api}"}
        self.start()

    def start(self) -> None:
        with (self.folder / "log").open("w") as log:
            command = ["bao", "server", "-config", "bao.hcl"]
            self.process = subprocess.Popen(command, cwd=self.folder, env=self.environment, stdout=log, stderr=log)

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()

    def ask(self, path: str, body: object = None) -> Any:
        """The reply, or None for status 404."""
        with closing(http.client.HTTPConnection(HOST, self.api, timeout=60)) as server:
            method, payload = ("GET", None) if body is None else ("POST", json.dumps(body))
            server.request(method, f"/v1/{path}", payload, {"X-Vault-Token": Node.token})
            reply = server.getresponse()
            if reply.status == 404:
                return None
            if reply.status >= 300:
                raise ConnectionError(f"{path}: {reply.status} {reply.read().decode()}")
            return json.loads(reply.read() or "{}")

    def applied(self) -> int:
        return int(self.ask("sys/leader")["raft_applied_index"])

    def active(self) -> bool:
        return bool(self.ask("sys/leader").get("is_self"))

    def voters(self) -> int:
        return sum(each["voter"] for each in self.ask("sys/storage/raft/configuration")["data"]["config"]["servers"])


def write_during_slow_sync(leader: Node, size: int) -> None:
    """Fills Raft's queue of 64 entries, so that 30 small writes get between the two chunks of a large one."""
    delay = ["strace", "-f", "-o", os.devnull, "-e", "trace=fdatasync", "-e", "inject=fdatasync:delay_enter=60s"]
    with (
        ThreadPoolExecutor(100) as pool,
        subprocess.Popen([*delay, "-p", str(leader.process.pid)], stderr=subprocess.PIPE) as strace,
    ):
        assert strace.stderr and b"attached" in strace.stderr.readline(), "strace cannot attach to the leader"
        writes = []
        for name, count, length in ("small", 1, 1), ("small", 66, 1), ("large", 1, size), ("small", 30, 1):
            writes += [pool.submit(leader.ask, f"kv/{name}", {"v": "x" * length}) for _ in range(count)]
            time.sleep(3)
        strace.terminate()
    for write in writes:
        write.result()
    print("all writes were acknowledged")


def lost(nodes: list[Node], size: int) -> bool:
    leader, _, follower = nodes
    leader.ask("sys/mounts/kv", {"type": "kv"})
    wait_until("the follower is up to date", lambda: follower.applied() == leader.applied())
    follower.kill()

    # The follower will get 64 entries per message, so the second message ends between the two chunks.
    boundary = leader.applied() + 128
    for _ in range(45):
        leader.ask("kv/before", {"v": 1})
    write_during_slow_sync(leader, size)
    leader.ask("kv/after", {"v": "x" * 400_000})
    time.sleep(12)  # The leader chooses the end of a message before it backs off, for up to ten seconds.

    follower.proxy.allowance["in"] = 750_000
    follower.start()
    wait_until("the follower has applied two messages", lambda: follower.applied() >= boundary - 1)
    follower.kill()
    follower.proxy.reset()
    follower.start()
    wait_until("the follower has caught up", lambda: follower.ask("kv/after") and follower.applied() > boundary)
    for node in nodes:
        print(f"{node.folder.name} at index {node.applied()} has the secret: {bool(node.ask('kv/large'))}")

    # Only the follower gets the next write, so it wins the election.
    nodes[1].kill()
    leader.ask("kv/last", {"v": 1})
    leader.kill()
    nodes[1].start()
    wait_until("the follower is active", lambda: follower.active() and follower.ask("kv/last"))
    found = bool(follower.ask("kv/large"))
    print(f"after a failover, the active node has the secret: {found}")
    return not found


def repeated(leader: Node, standby: Node) -> bool:
    leader.ask("sys/mounts/kv", {"type": "kv-v2"})
    wait_until("the standby forwards", lambda: standby.ask("kv/data/first", {"data": {"v": 0}}))
    leader.proxy.allowance["out"] = 0
    environment = standby.environment | {"BAO_TOKEN": Node.token, "BAO_MAX_RETRIES": "0"}
    request = standby.folder / "request.json"
    request.write_text('{"data": {"v": "old"}}')
    with subprocess.Popen(["bao", "write", "kv/data/x", f"@{request}"], env=environment):
        wait_until("the write is visible", lambda: leader.ask("kv/data/x"))
        leader.ask("kv/data/x", {"data": {"v": "new"}})
        leader.proxy.reset()
    versions = leader.ask("kv/metadata/x")["data"]["versions"]
    values = [leader.ask(f"kv/data/x?version={version}")["data"]["data"]["v"] for version in versions]
    print(f"versions after two writes: {values}")
    return values == ["old", "new", "old"]


def stale(nodes: list[Node]) -> bool:
    """The reads race with the node's timers, so this takes several attempts."""
    nodes[0].ask("sys/mounts/kv", {"type": "kv"})
    return any(read_after_pause(nodes) for _ in range(5))


def write_at_active(nodes: list[Node], value: str) -> None:
    wait_until("a write succeeds", lambda: [node.ask("kv/x", {"v": value}) for node in nodes if node.active()])


def read_after_pause(nodes: list[Node]) -> bool:
    write_at_active(nodes, "old")
    leader = next(node for node in nodes if node.active())
    readers = [http.client.HTTPConnection(HOST, leader.api, timeout=60) for _ in range(20)]
    for reader in readers:
        reader.request("GET", "/v1/sys/leader")  # A connection that was never used would time out.
        reader.getresponse().read()
    time.sleep(1)
    leader.process.send_signal(signal.SIGSTOP)
    write_at_active([node for node in nodes if node is not leader], "new")
    for reader in readers:
        reader.request("GET", "/v1/kv/x", headers={"X-Vault-Token": Node.token})
    leader.process.send_signal(signal.SIGCONT)
    count = sum(b'"old"' in reader.getresponse().read() for reader in readers)
    print(f"{count} of {len(readers)} reads returned the old value after the new one was acknowledged")
    return count > 0


def main() -> bool:
    if sys.argv[1:2] not in (["lost"], ["repeated"], ["stale"]):
        sys.exit(__doc__)
    with tempfile.TemporaryDirectory() as folder, ExitStack() as cleanup:
        nodes: list[Node] = []
        for name in "n1", "n2", "n3":
            nodes.append(Node(Path(folder, name), nodes[0] if nodes else None))
            cleanup.callback(nodes[-1].kill)
        leader = nodes[0]
        wait_until("n1 listens", lambda: leader.ask("sys/init"))
        Node.token = leader.ask("sys/init", {"recovery_shares": 1, "recovery_threshold": 1})["root_token"]
        wait_until("all nodes vote", lambda: leader.voters() == len(nodes))
        if sys.argv[1] == "repeated":
            return repeated(leader, nodes[1])
        if sys.argv[1] == "stale":
            return stale(nodes)
        return lost(nodes, int(sys.argv[2]) if sys.argv[2:] else 900_000)


sys.exit(0 if main() else 1)
