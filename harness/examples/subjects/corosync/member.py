"""A member of a CPG group that serves Redis's protocol, and records its callbacks in the file `journal`.

usage: member.py PORT

SEND NUMBER multicasts a message, and returns the node's ID once it has been delivered here
READ        returns the lines of the journal
NODES       returns the node list that Corosync has loaded
HALT        shuts Corosync down
"""

import ctypes
import os
import re
import select
import signal
import socket
import struct
import sys
import time
from collections.abc import Callable
from ctypes import CFUNCTYPE, byref, c_int, c_size_t, c_uint32, c_uint64, c_void_p, string_at

CS_OK, CS_ERR_TRY_AGAIN, CS_ERR_NOT_EXIST = 1, 6, 12
MODEL_V1, DISPATCH_ALL, TYPE_AGREED = 1, 2, 2
GROUP = struct.pack("I128s", 4, b"test")
ADDRESS = struct.Struct("III")
POLL_SECONDS = 0.5

# Some messages share a packet, and others need several.
SIZES = (20, 20, 200, 20, 1_000, 20, 5_000, 20, 200, 20, 100_000)

Deliver = CFUNCTYPE(None, c_uint64, c_void_p, c_uint32, c_uint32, c_void_p, c_size_t)
View = CFUNCTYPE(None, c_uint64, c_void_p, *[c_void_p, c_size_t] * 3)
Ring = CFUNCTYPE(None, c_uint64, c_uint32, c_uint64, c_uint32, c_void_p)


class Model(ctypes.Structure):
    _fields_ = (("model", c_int), ("deliver", Deliver), ("view", View), ("ring", Ring), ("flags", c_int))


def payload(number: int) -> bytes:
    word = b"%d " % number
    return word * (1 + SIZES[number % len(SIZES)] // len(word))


def read_file(path: str) -> bytes:
    with open(path, "rb") as file:
        return file.read()


def retry(call: Callable[[], int]) -> None:
    while call() != CS_OK:
        time.sleep(POLL_SECONDS)


def reply(client: socket.socket, message: bytes | list[bytes]) -> None:
    if isinstance(message, list):
        message = b"\r\n+".join([b"*%d" % len(message), *message])

    try:
        client.sendall(message + b"\r\n")
    except OSError as error:
        print("a client has gone:", error, flush=True)


class Member:
    def __init__(self) -> None:
        self.daemon = os.getppid()
        self.journal = os.open("journal", os.O_WRONLY | os.O_APPEND | os.O_CREAT | os.O_DSYNC, 0o644)
        self.waiting: dict[int, socket.socket] = {}

        self.cpg, self.handle = ctypes.CDLL("libcpg.so.4"), c_uint64()
        self.model = Model(MODEL_V1, Deliver(self.on_message), View(self.on_view), Ring(self.on_ring))
        self.node, self.events = c_uint32(), c_int()
        retry(lambda: self.cpg.cpg_model_initialize(byref(self.handle), MODEL_V1, byref(self.model), None))
        retry(lambda: self.cpg.cpg_local_get(self.handle, byref(self.node)))
        retry(lambda: self.cpg.cpg_fd_get(self.handle, byref(self.events)))

        self.record("start", f"{self.node.value}.{os.getpid()}")
        retry(lambda: self.cpg.cpg_join(self.handle, GROUP))

        self.cmap, self.map = ctypes.CDLL("libcmap.so.4"), c_uint64()
        retry(lambda: self.cmap.cmap_initialize(byref(self.map)))

    def record(self, *words: object) -> None:
        os.write(self.journal, " ".join(map(str, words)).encode() + b"\n")

    def on_message(self, _handle: int, _group: int, node: int, pid: int, data: int, size: int) -> None:
        message = string_at(data, size)
        word = message.partition(b" ")[0]
        if not word.isdigit() or message != payload(int(word)):
            self.record("corrupt", f"{node}.{pid}", size, message[:20], message[-20:])
            return

        self.record("message", int(word), f"{node}.{pid}")
        if client := self.waiting.pop(int(word), None):
            reply(client, b":%d" % self.node.value)

    def on_view(self, _handle: int, _group: int, members: int, count: int, *_changes: int) -> None:
        addresses = ADDRESS.iter_unpack(string_at(members, count * ADDRESS.size))
        self.record("view", *sorted(f"{node}.{pid}" for node, pid, _ in addresses))

    def on_ring(self, _handle: int, representative: int, sequence: int, count: int, nodes: int) -> None:
        self.record("ring", f"{representative}.{sequence:x}", *(c_uint32 * count).from_address(nodes))

    def send(self, client: socket.socket, number: int) -> None:
        message = payload(number)
        vector = struct.pack("PN", ctypes.cast(ctypes.c_char_p(message), c_void_p).value, len(message))
        status = self.cpg.cpg_mcast_joined(self.handle, TYPE_AGREED, vector, 1)

        if status == CS_OK:
            self.waiting[number] = client
        else:
            reply(client, b"-TRYAGAIN" if status == CS_ERR_TRY_AGAIN else b"-ERR %d" % status)

    def nodes(self) -> bytes | list[bytes]:
        names: list[bytes] = []
        node = c_uint32()

        while True:
            status = self.cmap.cmap_get_uint32(self.map, b"nodelist.node.%d.nodeid" % len(names), byref(node))
            if status != CS_OK:
                return names if status == CS_ERR_NOT_EXIST else b"-ERR %d" % status
            names.append(b"n%d" % node.value)

    def answer(self, client: socket.socket) -> bool:
        """Handles one request. Returns false if the connection has ended."""
        try:
            with client.makefile("rb") as stream:
                lines = [stream.readline().strip() for _ in range(2 * int(stream.readline()[1:]))]
        except (OSError, ValueError):
            return False

        match lines[1::2]:
            case [b"SEND", number]:
                self.send(client, int(number))
            case [b"READ"]:
                reply(client, read_file("journal").splitlines())
            case [b"NODES"]:
                reply(client, self.nodes())
            case [b"HALT"]:
                os.kill(self.daemon, signal.SIGTERM)
        return True

    def reload_if_changed(self) -> None:
        """Compares the file with the loaded node list, because a failed reload also exits with 0."""
        if re.findall(rb"^name: (.+)", read_file("corosync.conf"), re.MULTILINE) != self.nodes():
            os.system("corosync-cfgtool -R")

    def serve(self, listener: socket.socket) -> None:
        clients: dict[int, socket.socket] = {}
        next_reload = 0.0

        while True:
            for ready in select.select([self.events.value, listener.fileno(), *clients], [], [], POLL_SECONDS)[0]:
                if ready == self.events.value:
                    if self.cpg.cpg_dispatch(self.handle, DISPATCH_ALL) != CS_OK:
                        return
                elif ready == listener.fileno():
                    client = listener.accept()[0]
                    clients[client.fileno()] = client
                elif not self.answer(clients[ready]):
                    clients.pop(ready).close()

            if time.monotonic() > next_reload:
                self.reload_if_changed()
                next_reload = time.monotonic() + POLL_SECONDS


if __name__ == "__main__":
    Member().serve(socket.create_server(("", int(sys.argv[1]))))
