"""Kills a ZooKeeper follower while it logs the transactions that it missed, without Tribunal (docs/findings.md).

usage: interrupted_sync.py openat|fdatasync [FOLDER_OF_JARS]

The follower is killed at that call on its new log file. With `openat`, 3.8.0 loses an acknowledged write. With
`fdatasync`, 3.9.6 cannot restart. This needs strace and Debian's python3-kazoo.
"""

import logging
import os
import signal
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Any

from kazoo.client import KazooClient  # type: ignore[import-not-found]

NODE = Path(__file__).resolve().parents[1] / "node.sh"
HOST = "127.0.0.1"
TIMEOUT = 120


def free_ports(count: int) -> list[int]:
    with ExitStack() as stack:
        return [stack.enter_context(socket.create_server((HOST, 0))).getsockname()[1] for _ in range(count)]


PORTS = free_ports(9)
CLIENTS, PEERS, ELECTIONS = PORTS[:3], PORTS[3:6], PORTS[6:]


@contextmanager
def server(index: int, *wrapper: str) -> Iterator[subprocess.Popen[bytes]]:
    Path(str(index)).mkdir(exist_ok=True)
    members = [",".join(f"{HOST}:{port}" for port in ports) for ports in (PEERS, ELECTIONS)]
    command = [*wrapper, *map(str, (NODE, index, HOST, *PORTS[index::3])), *members]
    with Path(f"{index}.log").open("w") as log:
        process = subprocess.Popen(command, cwd=str(index), stdout=log, stderr=log, start_new_session=True)
    try:
        yield process
    finally:
        if process.poll() is None:
            os.killpg(process.pid, signal.SIGKILL)
        process.wait()


@contextmanager
def client(index: int) -> Iterator[Any]:
    session = KazooClient(f"{HOST}:{CLIENTS[index]}", connection_retry={"max_tries": -1, "max_delay": 1})
    session.start(TIMEOUT)
    try:
        yield session
    finally:
        session.stop()


def joins_election(index: int, process: subprocess.Popen[bytes]) -> bool:
    while process.poll() is None:
        with socket.socket() as probe:
            if probe.connect_ex((HOST, ELECTIONS[index])) == 0:
                return True
        time.sleep(0.5)
    return False


def main(call: str, jars: str = "/usr/share/java") -> str:
    os.environ.update(JARS=str(Path(jars).resolve()), OPTIONS="")
    with tempfile.TemporaryDirectory() as folder:
        os.chdir(folder)
        with server(1):
            with server(0), client(0) as session:
                session.create("/first")
            with server(2), client(2) as session:
                session.create("/second")
                epoch = session.exists("/second").czxid >> 32
            log = f"{folder}/0/data/version-2/log.{epoch:x}00000001"
            with server(0, "strace", "-f", "-P", log, "-e", f"inject={call}:signal=KILL") as follower:
                assert follower.wait(TIMEOUT) == -signal.SIGKILL, Path("0.log").read_text()

        with server(0) as follower:
            if not joins_election(0, follower):
                return f"the follower cannot restart:\n{Path('0.log').read_text()}"
            with server(2), client(2) as session:
                return "the write survived" if session.exists("/second") else "the acknowledged write is lost"


logging.disable()  # kazoo reports each attempt to connect.
print(main(*sys.argv[1:]))
