"""Shows without Tribunal that NATS JetStream can reject a compare-and-set that takes effect (docs/findings.md).

Three unmodified servers listen on loopback, and are only paused. The client sends each request once, and takes the first
reply, as NATS's own clients do. Exits with 0 if the bug shows, and the control passes.
"""

import base64
import json
import os
import signal
import socket
import subprocess
import tempfile
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from typing import Any

HOST = "127.0.0.1"
STREAM = {"name": "KV", "subjects": ["kv.*"], "num_replicas": 3, "max_msgs_per_subject": 1}
WRONG_LAST_SEQUENCE = 10071, 10164


def free_port() -> int:
    with socket.create_server((HOST, 0)) as listener:
        return int(listener.getsockname()[1])


class Server:
    def __init__(self, name: str, route: int, routes: list[int], cleanup: ExitStack) -> None:
        self.port = free_port()
        command = ["nats-server", "--jetstream", "--name", name, "--store_dir", name, "--log", f"{name}.log"]
        command += ["--addr", HOST, "--port", str(self.port), "--cluster_name", "test"]
        command += ["--cluster", f"nats://{HOST}:{route}", "--routes", ",".join(f"nats://{HOST}:{it}" for it in routes)]
        self.process = cleanup.enter_context(subprocess.Popen(command))
        cleanup.callback(self.process.kill)

    def pause(self) -> None:
        self.process.send_signal(signal.SIGSTOP)
        os.waitpid(self.process.pid, os.WUNTRACED)

    def resume(self) -> None:
        self.process.send_signal(signal.SIGCONT)

    @contextmanager
    def send(self, subject: str, body: object, header: str = "", timeout: float = 5) -> Iterator[Iterator[Any]]:
        """Sends one request on a new connection, and yields its replies."""
        inbox, headers = f"_INBOX.{time.monotonic_ns()}", f"NATS/1.0\r\n{header}\r\n"
        message = headers + json.dumps(body)
        with socket.create_connection((HOST, self.port), timeout) as connection, connection.makefile("rb") as lines:
            hello = f'CONNECT {{"verbose":false,"headers":true}}\r\nSUB {inbox} 1\r\n'
            request = f"HPUB {subject} {inbox} {len(headers)} {len(message)}\r\n{message}\r\n"
            connection.sendall((hello + request).encode())
            yield (json.loads(line) for line in lines if line.startswith(b"{"))

    def ask(self, subject: str, body: object) -> Any:
        """Repeats a request until it succeeds."""
        while True:
            with suppress(OSError, StopIteration), self.send(subject, body, timeout=0.5) as replies:
                if "error" not in (reply := next(replies)):
                    return reply
            time.sleep(0.1)


def leader(servers: dict[str, Server], asked: Server) -> Server:
    """Waits until the stream has one of these servers as its leader."""
    while (name := asked.ask("$JS.API.STREAM.INFO.KV", {})["cluster"].get("leader")) not in servers:
        time.sleep(0.1)
    return servers[name]


def update(servers: dict[str, Server], resumes_early: bool) -> tuple[Any, bool]:
    """Makes one compare-and-set after a failover. Returns the error code of its reply, and whether it took effect."""
    time.sleep(2)
    old = leader(servers, servers["n1"])
    others = {name: server for name, server in servers.items() if server is not old}
    old.pause()
    new = leader(others, next(iter(others.values())))
    [follower] = (server for server in others.values() if server is not new)
    revision, value = new.ask("kv.x", "before")["seq"], time.monotonic_ns()
    if resumes_early:
        old.resume()
        time.sleep(2)

    # Without its follower, the new leader is slower to answer than the old one.
    follower.pause()
    with new.send("kv.x", value, f"Nats-Expected-Last-Subject-Sequence: {revision}\r\n") as replies:
        time.sleep(0.1)
        old.resume()
        reply = next(replies)
    follower.resume()

    time.sleep(1)
    stored = new.ask("$JS.API.STREAM.MSG.GET.KV", {"last_by_subj": "kv.x"})["message"]["data"]
    has_effect = json.loads(base64.b64decode(stored)) == value
    print(f"reply: {reply.get('error', 'stored')}; took effect: {has_effect}", flush=True)
    return reply.get("error", {}).get("err_code"), has_effect


signal.signal(signal.SIGALRM, signal.default_int_handler)
signal.alarm(300)
with tempfile.TemporaryDirectory() as folder, ExitStack() as stack:
    os.chdir(folder)
    ports = {name: free_port() for name in ("n1", "n2", "n3")}
    cluster = {name: Server(name, port, list(ports.values()), stack) for name, port in ports.items()}
    cluster["n1"].ask("$JS.API.STREAM.CREATE.KV", STREAM)

    assert update(cluster, resumes_early=True) == (None, True)
    attempts = (update(cluster, resumes_early=False) for _ in range(12))
    assert any(code in WRONG_LAST_SEQUENCE and has_effect for code, has_effect in attempts)
    print("a compare-and-set was rejected, and took effect")
