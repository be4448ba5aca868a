"""A set with a log and snapshots, and its client.

usage: store.py server PORT BUG
       store.py client PORT

early-ack        replies before the element is in the log
log-first        empties the log before the snapshot is in place
unsynced-folder  does not sync the folder after a rename
retries-sync     takes a sync that succeeds at the second attempt for a success
no-checksum      does not notice a corrupted snapshot
"""

import json
import os
import select
import socket
import sys
import zlib
from collections.abc import Iterable
from typing import IO

SNAPSHOT_EVERY = 40


def encoded(elements: Iterable[int]) -> bytes:
    text = b" ".join(b"%d" % element for element in elements)
    return b"%08x %s\n" % (zlib.crc32(text), text)


class Store:
    def __init__(self, bug: str) -> None:
        self.bug = bug
        self.elements = {element for name in ("snapshot", "log") for element in self.read(name)}
        self.log, self.logged = -1, 0
        self.compact()

    def read(self, name: str) -> list[int]:
        if not os.path.exists(name):
            return []
        with open(name, "rb") as file:
            *lines, rest = file.read().split(b"\n")
        # A power failure can only cut off or zero the last line of the log.
        is_torn = name == "log" and all(byte < 128 for byte in rest)
        elements: list[int] = []
        for line in lines if is_torn or not rest else [*lines, rest]:
            if line[:8] == b"%08x" % zlib.crc32(line[9:]):
                elements.extend(map(int, line[9:].split()))
            elif self.bug != "no-checksum" and not line.startswith(b"\0"):
                sys.exit(f"{name} is corrupted")
        return elements

    def replace(self, name: str, content: bytes) -> int:
        file = os.open("new", os.O_WRONLY | os.O_CREAT | os.O_TRUNC)
        os.write(file, content)
        os.fsync(file)
        os.rename("new", name)
        if self.bug != "unsynced-folder":
            folder = os.open(".", os.O_RDONLY)
            os.fsync(folder)
            os.close(folder)
        return file

    def compact(self) -> None:
        if self.log >= 0:
            os.close(self.log)
        if self.bug == "log-first":
            self.log = self.replace("log", b"")
        os.close(self.replace("snapshot", encoded(sorted(self.elements))))
        if self.bug != "log-first":
            self.log = self.replace("log", b"")
        self.logged = 0

    def add(self, element: int) -> None:
        self.elements.add(element)
        os.write(self.log, encoded([element]))
        try:
            os.fsync(self.log)
        except OSError:
            if self.bug != "retries-sync":
                raise
            os.fsync(self.log)

        self.logged += 1
        if self.logged == SNAPSHOT_EVERY:
            print(f"snapshot of {len(self.elements)} elements", flush=True)
            self.compact()

    def serve(self, client: socket.socket) -> bool:
        """Answers a request. Returns False if the client is gone."""
        try:
            request = client.recv(64)
        except OSError:
            return False
        element = json.loads(request) if request else None
        if element is not None and self.bug != "early-ack":
            self.add(element)
        try:
            client.sendall(json.dumps(sorted(self.elements) if element is None else None).encode() + b"\n")
        except OSError:
            return False
        if element is not None and self.bug == "early-ack":
            self.add(element)
        return bool(request)


def server(port: int, bug: str) -> None:
    store = Store(bug)
    listener = socket.create_server(("127.0.0.1", port))
    sockets = [listener]
    while True:
        for ready in select.select(sockets, [], [])[0]:
            if ready is listener:
                sockets.append(listener.accept()[0])
            elif not store.serve(ready):
                sockets.remove(ready)


def client(port: int) -> None:
    connection: IO[str] | None = None
    for line in sys.stdin:
        operation, outcome = json.loads(line), "fail"
        try:
            connection = connection or socket.create_connection(("127.0.0.1", port)).makefile("rw")
            if operation["f"] == "add":
                outcome = "info"
            print(json.dumps(operation.get("value")), file=connection, flush=True)
            print(json.dumps({"type": "ok", "value": json.loads(connection.readline())}), flush=True)
        except (OSError, ValueError):
            connection = None
            print(json.dumps({"type": outcome}), flush=True)


if sys.argv[1] == "server":
    server(int(sys.argv[2]), sys.argv[3])
else:
    client(int(sys.argv[2]))
