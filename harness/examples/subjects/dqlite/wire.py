"""The part of dqlite's wire protocol that this subject needs. Messages consist of little-endian words of 8 bytes."""

import socket
import struct

LEADER, OPEN, EXEC_SQL, QUERY_SQL, ADD, ASSIGN, TRANSFER = 0, 3, 8, 9, 12, 13, 17
FAILURE = 0
MORE_ROWS = b"\xee" * 8


def encode(field: int | str) -> bytes:
    if isinstance(field, int):
        return struct.pack("<Q", field)
    return field.encode() + bytes(8 - len(field) % 8)


def text(body: bytes) -> str:
    return body.partition(b"\0")[0].decode()


class Connection:
    def __init__(self, address: str, timeout: float) -> None:
        host, port = address.split(":")
        self.socket = socket.socket()
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.socket.settimeout(timeout)
        self.socket.connect((host, int(port)))
        self.socket.sendall(encode(1))  # The version of the protocol.
        self.input = self.socket.makefile("rb")

    def read(self, size: int) -> bytes:
        content = self.input.read(size)
        if len(content) < size:
            raise ConnectionError("the server closed the connection")
        return content

    def receive(self) -> bytes:
        words, kind = struct.unpack("<IB3x", self.read(8))
        body = self.read(8 * words)
        if kind == FAILURE:
            raise OSError(f"{text(body[8:])} (code {int.from_bytes(body[:8], 'little')})")
        return body

    def ask(self, kind: int, *fields: int | str) -> bytes:
        body = b"".join(map(encode, fields))
        self.socket.sendall(struct.pack("<IB3x", len(body) // 8, kind) + body)
        return self.receive()

    def leader(self) -> str:
        """Returns the address of the leader, which is empty if the node knows of none."""
        return text(self.ask(LEADER, 0)[8:])

    def execute(self, sql: str) -> None:
        self.ask(EXEC_SQL, 0, sql)

    def query(self, sql: str) -> list[int]:
        """Runs a query for one column of integers, whose name must fit into a word."""
        parts = [self.ask(QUERY_SQL, 0, sql)]
        while parts[-1].endswith(MORE_ROWS):
            parts.append(self.receive())
        return [value for part in parts for (value,) in struct.iter_unpack("<8xq", part[16:-8])]


def connect_to_leader(address: str, timeout: float) -> Connection:
    leader = Connection(address, timeout).leader()
    if not leader:
        raise ConnectionError("no leader is known")
    connection = Connection(leader, timeout)
    connection.ask(OPEN, "lists", 0, "")
    return connection
