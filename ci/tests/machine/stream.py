"""A register whose followers read a stream of changes from the primary, and send nothing on it.

With the bug `half-open`, a follower has no keepalives. It then never notices a power failure of the primary.

Usage: stream.py INDEX ADDRESS,... BUG      The first node is the primary.
"""

import contextlib
import socket
import sys
import threading
import time

from node import TIMEOUT_SECONDS, Message, Register, ask, connect, decode, send, serve

RETRY_SECONDS = 0.3


class Primary:
    def __init__(self) -> None:
        self.register, self.changed = Register(), threading.Condition()

    def answer(self, request: Message, stream: socket.socket) -> Message:
        if request["f"] == "follow":
            self.feed(stream)

        with self.changed:
            if request["f"] == "read":
                return self.register.state
            self.changed.notify_all()
            return self.register.update(request)

    def feed(self, stream: socket.socket) -> None:
        sent = None
        while True:
            with self.changed:
                while sent is self.register.state:
                    self.changed.wait()
                sent = self.register.state
            send(stream, sent)


class Follower:
    def __init__(self, primary: str, bug: str) -> None:
        self.primary, self.bug, self.changed = primary, bug, threading.Condition()
        self.state: Message = {"version": -1}
        threading.Thread(target=self.follow).start()

    def answer(self, request: Message, _stream: socket.socket) -> Message:
        if request["f"] != "read":
            return {"error": "not the leader"}

        version = ask(self.primary, request)["version"]
        with self.changed:
            is_current = self.changed.wait_for(lambda: self.state["version"] >= version, TIMEOUT_SECONDS)
            return self.state if is_current else {"error": "the follower is behind"}

    def follow(self) -> None:
        while True:
            with contextlib.suppress(OSError), connect(self.primary) as stream:
                self.read_changes(stream)
            time.sleep(RETRY_SECONDS)

    def read_changes(self, stream: socket.socket) -> None:
        stream.settimeout(None)
        if self.bug != "half-open":
            stream.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
            stream.setsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPIDLE, 1)
            stream.setsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPINTVL, 1)
            stream.setsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPCNT, 3)

        send(stream, {"f": "follow"})
        for line in stream.makefile("rb"):
            with self.changed:
                self.state = decode(line)
                self.changed.notify_all()


if __name__ == "__main__":
    index, addresses, bug = int(sys.argv[1]), sys.argv[2].split(","), sys.argv[3]
    serve(addresses[index], Follower(addresses[0], bug).answer if index else Primary().answer)
