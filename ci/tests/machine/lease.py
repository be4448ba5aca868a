"""A register whose followers serve reads under a lease. Before a write, the primary revokes or outwaits each lease.

With the bug `no-margin`, the primary assumes that all monotonic clocks have the same rate.

Usage: lease.py INDEX ADDRESS,... BUG      The first node is the primary.
"""

import contextlib
import socket
import sys
import threading
import time

from node import Message, Register, ask, serve

LEASE_SECONDS = 1.0
RETRY_SECONDS = 0.05

# The primary's clock may be 10 % fast while a follower's is 10 % slow, and 1.1 / 0.9 is 1.22.
MARGIN = 1.25


class Primary:
    def __init__(self, followers: list[str], bug: str) -> None:
        self.register, self.lock = Register(), threading.Lock()
        self.lease_seconds = LEASE_SECONDS * (1 if bug == "no-margin" else MARGIN)

        # Leases from before a restart may still be valid.
        self.expiries = dict.fromkeys(followers, time.monotonic() + self.lease_seconds)

    def answer(self, request: Message, _stream: socket.socket) -> Message:
        with self.lock:
            if request["f"] == "lease":
                self.expiries[request["holder"]] = time.monotonic() + self.lease_seconds
            if request["f"] in ("lease", "read"):
                return self.register.state

            while self.expiries:
                self.revoke(*self.expiries.popitem())
            return self.register.update(request)

    def revoke(self, holder: str, expiry: float) -> None:
        while (remaining := expiry - time.monotonic()) > 0:
            with contextlib.suppress(OSError):
                ask(holder, {"f": "revoke"}, remaining)
                return
            time.sleep(max(0, min(RETRY_SECONDS, expiry - time.monotonic())))


class Follower:
    def __init__(self, address: str, primary: str) -> None:
        self.address, self.primary, self.lock = address, primary, threading.Lock()
        self.state: Message = {}
        self.expiry, self.revocations = 0.0, 0

    def answer(self, request: Message, _stream: socket.socket) -> Message:
        if request["f"] == "read":
            return self.read()
        if request["f"] != "revoke":
            return {"error": "not the leader"}

        with self.lock:
            self.expiry, self.revocations = 0, self.revocations + 1
        return {}

    def read(self) -> Message:
        with self.lock:
            now, revocations = time.monotonic(), self.revocations
            if now < self.expiry:
                return self.state

        state = ask(self.primary, {"f": "lease", "holder": self.address})
        with self.lock:
            if revocations == self.revocations:
                self.state, self.expiry = state, now + LEASE_SECONDS
        return state


if __name__ == "__main__":
    index, addresses, bug = int(sys.argv[1]), sys.argv[2].split(","), sys.argv[3]
    node = Follower(addresses[index], addresses[0]) if index else Primary(addresses[1:], bug)
    serve(addresses[index], node.answer)
