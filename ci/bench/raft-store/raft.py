"""Raft for three nodes, so a node and any one peer are a majority. Each node answers its own clients."""

import os
from collections.abc import Callable
from typing import Any

from storage import Entry, Storage

HEARTBEAT_SECONDS = 0.1
ELECTION_SECONDS = 0.4  # The timeout is random, between this and twice this.
SNAPSHOT_RETRY_SECONDS = 0.5
REQUEST_SECONDS = 2.0
BATCH_ENTRIES = 8
SNAPSHOT_ENTRIES = 32

Result = str | int | Exception | None


class Request:
    def __init__(self, command: list[str], reply: Callable[[Result], None], deadline: float) -> None:
        self.command, self.reply, self.deadline = command, reply, deadline
        self.forwarded = False
        self.read_index: int | None = None


class Progress:
    """What the leader knows about a follower."""

    def __init__(self, next_index: int) -> None:
        self.next, self.match = next_index, 0
        self.probing = False
        self.snapshot_due = 0.0


class Raft:
    def __init__(self, name: str, peers: list[str], disk: Storage, bug: str, now: float) -> None:
        self.name, self.peers, self.disk, self.bug, self.now = name, peers, disk, bug, now
        self.values: dict[str, str] = dict(disk.snapshot)
        self.commit = disk.base  # Entries are applied as soon as they are committed.
        self.requests: dict[str, Request] = {}
        self.outbox: list[tuple[str, list[Any]]] = []

        self.leader: str | None = None
        self.candidate = False
        self.progress: dict[str, Progress] = {}
        self.term_start = self.read_round = 0
        self.reads: list[tuple[int, str, str, int]] = []  # The round, the node, the request's id, and the index.
        self.reset_timer()

    def send(self, node: str, kind: str, *fields: object) -> None:
        if node == self.name:
            self.receive(node, self.disk.term, kind, *fields)
        else:
            self.outbox.append((node, [self.name, self.disk.term, kind, *fields]))

    def receive(self, sender: str, term: int, kind: str, *fields: object) -> None:
        if term > self.disk.term:
            if self.leader == self.name:
                self.reset_timer()
            self.disk.save_vote(term, None)
            self.leader, self.candidate = None, False

        if term == self.disk.term:
            getattr(self, f"on_{kind}")(sender, *fields)

    def tick(self) -> None:
        if self.now >= self.timer:
            if self.leader == self.name:
                self.broadcast()
            else:
                self.campaign()

        for ident, request in list(self.requests.items()):
            if request.read_index is not None and request.read_index <= self.commit:
                self.answer(ident, self.values.get(request.command[1]))
            elif self.now >= request.deadline:
                self.answer(ident, Exception("TIMEOUT" if request.forwarded else "REJECTED"))
            elif self.leader and not request.forwarded:
                request.forwarded = True
                self.send(self.leader, "request", ident, request.command)

    # Elections

    def reset_timer(self) -> None:
        self.timer = self.now + ELECTION_SECONDS * (1 + os.urandom(1)[0] / 256)

    def follow(self, leader: str) -> None:
        self.leader, self.candidate = leader, False
        self.reset_timer()

    def campaign(self) -> None:
        self.disk.save_vote(self.disk.term + 1, self.name)
        self.leader, self.candidate = None, True
        self.reset_timer()

        for peer in self.peers:
            self.send(peer, "campaign", self.disk.term_at(self.disk.last), self.disk.last)

    def on_campaign(self, sender: str, last_term: int, last: int) -> None:
        own_term = self.disk.term_at(self.disk.last)
        if self.bug == "empty-log-vote" and not self.disk.entries:
            own_term = 0

        if self.disk.vote in (None, sender) and (last_term, last) >= (own_term, self.disk.last):
            self.disk.save_vote(self.disk.term, sender)
            self.reset_timer()
            self.send(sender, "vote")

    def on_vote(self, _sender: str) -> None:
        if self.candidate:
            self.leader, self.candidate, self.reads = self.name, False, []
            self.term_start = self.disk.last + 1
            self.progress = {peer: Progress(self.term_start) for peer in self.peers}
            self.on_request(self.name, "", ["NOOP"])

    # The leader

    def on_request(self, sender: str, ident: str, command: list[str]) -> None:
        if self.leader != self.name:
            return

        if command[0] == "GET":
            index = self.commit if self.bug == "early-read" else max(self.commit, self.term_start)
            self.read_round += 1
            self.reads.append((self.read_round, sender, ident, index))
        else:
            self.disk.append(self.disk.last + 1, [(self.disk.term, ident, command)])
        self.broadcast()

    def broadcast(self) -> None:
        self.timer = self.now + HEARTBEAT_SECONDS
        for peer in self.peers:
            if not self.replicate(peer):
                self.send(peer, "append", 0, 0, [], 0, self.read_round)

    def replicate(self, peer: str) -> bool:
        """Sends what the peer needs next. Returns false if a snapshot is still on its way."""
        disk, progress = self.disk, self.progress[peer]
        previous = progress.next - 1

        if previous >= disk.base:
            entries = [] if progress.probing else disk.entries[previous - disk.base :][:BATCH_ENTRIES]
            self.send(peer, "append", previous, disk.term_at(previous), entries, self.commit, self.read_round)
            progress.next += len(entries)
            progress.snapshot_due = 0
            return True

        if self.now < progress.snapshot_due:
            return False

        self.send(peer, "snapshot", disk.base, disk.base_term, disk.snapshot, self.read_round)
        progress.snapshot_due = float("inf") if self.bug == "snapshot-stall" else self.now + SNAPSHOT_RETRY_SECONDS
        return True

    def on_ack(self, sender: str, accepted: bool, index: int, read_round: int) -> None:
        if self.leader != self.name:
            return

        while self.reads and (self.reads[0][0] <= read_round or self.bug == "stale-heartbeat"):
            _, node, ident, read_index = self.reads.pop(0)
            self.send(node, "read_index", ident, read_index)

        progress = self.progress[sender]
        index = min(index, self.disk.last)
        progress.probing = not accepted
        if accepted:
            progress.match = max(progress.match, index)
        if not accepted or index >= progress.next:
            progress.next = max(progress.match, index) + 1

        if progress.match > self.commit and (progress.match >= self.term_start or self.bug == "old-term-commit"):
            self.apply(progress.match)
            self.broadcast()
        elif progress.next <= self.disk.last:
            self.replicate(sender)

    # Followers

    def on_append(self, sender: str, index: int, term: int, entries: list[Entry], commit: int, read_round: int) -> None:
        self.follow(sender)
        if not self.disk.matches(index, term):
            self.send(sender, "ack", False, min(self.commit, index - 1), read_round)
            return

        for offset, entry in enumerate(entries):
            if not self.disk.matches(index + 1 + offset, entry[0]):
                self.disk.append(index + 1 + offset, entries[offset:])
                break

        matched = index + len(entries)
        self.apply(min(commit, self.disk.last if self.bug == "commit-past-match" else matched))
        self.send(sender, "ack", True, matched, read_round)

    def on_snapshot(self, sender: str, index: int, term: int, values: dict[str, str], read_round: int) -> None:
        self.follow(sender)
        if index > self.commit:
            for _, ident, _ in self.disk.entries[: index - self.disk.base]:
                self.answer(ident, Exception("REJECTED" if self.bug == "false-rejection" else "UNKNOWN"))

            self.disk.save_snapshot(index, term, values)
            self.values = self.values | values if self.bug == "merged-snapshot" else dict(values)
            self.commit = index

        self.send(sender, "ack", True, index, read_round)

    # Clients and the state machine

    def submit(self, command: list[str], reply: Callable[[Result], None]) -> None:
        self.requests[self.name + os.urandom(8).hex()] = Request(command, reply, self.now + REQUEST_SECONDS)

    def on_read_index(self, _sender: str, ident: str, index: int) -> None:
        if ident in self.requests:
            self.requests[ident].read_index = index

    def answer(self, ident: str, result: Result) -> None:
        if ident in self.requests:
            self.requests.pop(ident).reply(result)

    def apply(self, commit: int) -> None:
        while self.commit < commit:
            self.commit += 1
            _, ident, command = self.disk.entry(self.commit)
            self.answer(ident, self.execute(command))

        if self.commit - self.disk.base >= SNAPSHOT_ENTRIES:
            self.disk.save_snapshot(self.commit, self.disk.term_at(self.commit), self.values)

    def execute(self, command: list[str]) -> int:
        match command:
            case ["SET", key, value]:
                self.values[key] = value
            case ["CAS", key, old, new] if self.values.get(key) == old:
                self.values[key] = new
            case ["DEL", key]:
                self.values.pop(key, None)
            case _:
                return 0
        return 1
