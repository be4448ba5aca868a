"""What stream.py and lease.py share: requests as lines of JSON, and a register on disk."""

import contextlib
import json
import os
import socket
import threading
from collections.abc import Callable
from typing import Any

Message = dict[str, Any]

TIMEOUT_SECONDS = 3.0


class Register:
    def __init__(self) -> None:
        self.state: Message = {"version": 0, "value": None}
        with contextlib.suppress(FileNotFoundError), open("register") as file:
            self.state = json.load(file)

        self.save(self.state)  # A killed process may have left its rename unsynced.

    def update(self, request: Message) -> Message:
        """Performs a write, or a compare-and-set if the request has `old`."""
        if request.get("old", self.state["value"]) != self.state["value"]:
            return {"ok": False}

        self.save({"version": self.state["version"] + 1, "value": request["value"]})
        return {"ok": True}

    def save(self, state: Message) -> None:
        with open("register.new", "w") as file:
            file.write(json.dumps(state))
            file.flush()
            os.fsync(file)

        os.rename("register.new", "register")
        folder = os.open(".", os.O_RDONLY)
        os.fsync(folder)
        os.close(folder)
        self.state = state


def connect(address: str, timeout: float = TIMEOUT_SECONDS) -> socket.socket:
    host, port = address.split(":")
    return socket.create_connection((host, int(port)), timeout)


def send(stream: socket.socket, message: Message) -> None:
    stream.sendall(json.dumps(message).encode() + b"\n")


def decode(line: bytes) -> Message:
    if not line.endswith(b"\n"):
        raise ConnectionError("the connection has ended")
    return dict(json.loads(line))


def ask(address: str, request: Message, timeout: float = TIMEOUT_SECONDS) -> Message:
    with connect(address, timeout) as stream:
        send(stream, request)
        return decode(stream.makefile("rb").readline())


def serve(address: str, answer: Callable[[Message, socket.socket], Message]) -> None:
    """Answers one request on each connection, in a thread of its own."""

    def handle(stream: socket.socket) -> None:
        with stream, contextlib.suppress(OSError):
            send(stream, answer(decode(stream.makefile("rb").readline()), stream))

    host, port = address.split(":")
    listener = socket.create_server((host, int(port)))
    while True:
        threading.Thread(target=handle, args=[listener.accept()[0]]).start()
