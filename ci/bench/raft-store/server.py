"""One node. Clients speak Redis's protocol, one request at a time, and peers exchange lines of JSON.

Usage: server.py NAME CLIENT_PORT PEER_PORT NAME=HOST:PORT,... BUG
"""

import json
import select
import socket
import sys
import time

from raft import Raft, Result
from storage import Storage

RECEIVE_BYTES = 1 << 16


class Connection:
    def __init__(self, stream: socket.socket, client: bool) -> None:
        stream.setblocking(False)
        stream.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.stream, self.client = stream, client
        self.input, self.output = bytearray(), bytearray()

    def read(self, raft: Raft) -> None:
        try:
            data = self.stream.recv(RECEIVE_BYTES)
        except BlockingIOError:
            return
        except OSError:
            data = b""

        self.input += data
        if not data:
            self.stream.close()
        elif self.client:
            self.read_command(raft)
        elif b"\n" in data:
            *lines, self.input = self.input.split(b"\n")
            for line in lines:
                raft.receive(*json.loads(line))

    def read_command(self, raft: Raft) -> None:
        """Takes a command once it is complete. Its arguments must not contain CRLF."""
        lines = self.input.decode("latin-1").split("\r\n")[:-1]
        if not lines or len(lines) <= 2 * int(lines[0][1:]):
            return

        self.input.clear()
        if lines[2] == "LEADS":
            self.reply(raft.leader == raft.name)
        else:
            raft.submit(lines[2::2], self.reply)

    def reply(self, result: Result) -> None:
        if isinstance(result, str):
            self.output += f"${len(result)}\r\n{result}\r\n".encode("latin-1")
        elif isinstance(result, Exception):
            self.output += f"-{result}\r\n".encode()
        else:
            self.output += b"$-1\r\n" if result is None else b":%d\r\n" % result

    def flush(self) -> None:
        try:
            if self.output:
                del self.output[: self.stream.send(self.output)]
        except BlockingIOError:
            pass
        except OSError:
            self.stream.close()


def connect(address: str) -> Connection:
    host, port = address.split(":")
    connection = Connection(socket.socket(), client=False)
    connection.stream.connect_ex((host, int(port)))
    return connection


def main(name: str, client_port: str, peer_port: str, peers: str, bug: str) -> None:
    addresses = dict(peer.split("=") for peer in peers.split(","))
    raft = Raft(name, list(addresses), Storage(".", bug), bug, time.monotonic())
    listeners = [socket.create_server(("127.0.0.1", int(port))) for port in (client_port, peer_port)]
    connections: dict[socket.socket, Connection] = {}
    links: dict[str, Connection] = {}

    while True:
        blocked = [stream for stream, connection in connections.items() if connection.output]
        due = min([raft.timer, *(request.deadline for request in raft.requests.values())])
        readable, _, _ = select.select([*listeners, *connections], blocked, [], max(0, due - time.monotonic()))

        raft.now = time.monotonic()
        for stream in readable:
            if stream in listeners:
                accepted, _ = stream.accept()
                connections[accepted] = Connection(accepted, client=stream is listeners[0])
            else:
                connections[stream].read(raft)
        raft.tick()

        for peer, message in raft.outbox:
            if peer not in links or links[peer].stream.fileno() < 0:
                links[peer] = connect(addresses[peer])
                connections[links[peer].stream] = links[peer]
            links[peer].output += json.dumps(message).encode() + b"\n"
        raft.outbox.clear()

        for stream, connection in list(connections.items()):
            connection.flush()
            if stream.fileno() < 0:
                del connections[stream]


if __name__ == "__main__":
    main(*sys.argv[1:])
