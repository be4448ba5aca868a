#!/usr/bin/env python3
"""Raft for Maelstrom's lin-kv workload. `emit` and its calls are all that the protocol events need."""

import json
import os
from typing import Any

from replica import Body, Replica

BATCH = 4


def emit(event: str, **fields: Any) -> None:
    os.write(2, json.dumps({"tribunal": "raft/1", "event": event, **fields}).encode() + b"\n")


class Raft(Replica):
    term: int
    voted_for: str | None
    log: list[Any]  # pairs of a term and a command, after a placeholder at index 0

    def recover(self) -> None:
        self.term, self.voted_for, self.log = self.load(0, None, [[0, None]])
        self.role, self.commit = "follower", 0
        self.match: dict[str, int] = {}
        self.next: dict[str, int] = {}
        emit("configuration", voters=self.nodes)
        emit("snapshot", index=0)
        emit("term", term=self.term)
        emit("commit-index", term=self.term, index=self.commit)
        for index, (term, command) in enumerate(self.log[1:], 1):
            emit("append", index=index, term=term, value=command)

    def persist(self) -> None:
        self.store(self.term, self.voted_for, self.log)

    def become(self, role: str, leader: str | None) -> None:
        if role != self.role:
            emit("role", term=self.term, role=role)
        self.role, self.leader = role, leader

    def enter_term(self, term: int, role: str) -> None:
        self.term, self.voted_for = term, None
        emit("term", term=term)
        emit("commit-index", term=term, index=self.commit)
        self.become(role, None)
        self.persist()

    def vote(self, candidate: str) -> None:
        self.voted_for = candidate
        self.persist()
        emit("vote", term=self.term, candidate=candidate)
        self.postpone_election()

    def append(self, term: int, command: Any) -> None:
        self.log.append([term, command])
        emit("append", index=len(self.log) - 1, term=term, value=command)
        self.persist()

    def truncate(self, index: int) -> None:
        del self.log[index:]
        emit("truncate", index=index)

    def commit_up_to(self, last: int) -> None:
        indexes = range(self.commit + 1, last + 1)
        if indexes:
            self.commit = last
            emit("commit", index=last)
            emit("commit-index", term=self.term, index=last)
        for index in indexes:
            if command := self.log[index][1]:
                emit("apply", index=index, value=command)
                self.execute(command)

    def track(self, peer: str, match: int, next_index: int) -> None:
        self.match[peer], self.next[peer] = match, next_index
        emit("progress", term=self.term, follower=peer, match_index=match, next_index=next_index)

    def on_timer(self) -> None:
        if self.role != "leader":
            self.enter_term(self.term + 1, "candidate")
            self.vote(self.name)
            self.votes = {self.name}
        for peer in self.peers():
            if self.role == "leader":
                self.replicate(peer)
            else:
                self.send(peer, type="request_vote", term=self.term, last=[self.log[-1][0], len(self.log)])

    def submit(self, command: list[Any]) -> None:
        # The network may deliver a forwarded request twice.
        if not command or all(command != logged for _, logged in self.log):
            self.append(self.term, command)
            for peer in self.peers():
                self.replicate(peer)

    def replicate(self, peer: str) -> None:
        prev = self.next[peer] - 1
        entries, prev_term = self.log[prev + 1 :][:BATCH], self.log[prev][0]
        self.send(
            peer, type="append", term=self.term, prev=prev, prev_term=prev_term, entries=entries, commit=self.commit
        )

    def handle(self, sender: str, body: Body) -> None:
        if body["term"] > self.term:
            self.enter_term(body["term"], "follower")
        if body["term"] == self.term:
            getattr(self, "on_" + body["type"])(sender, body)

    def on_request_vote(self, sender: str, body: Body) -> None:
        is_up_to_date = body["last"] >= [self.log[-1][0], len(self.log)]
        if is_up_to_date and self.voted_for in (None, sender):
            self.vote(sender)
            self.send(sender, type="vote", term=self.term)

    def on_vote(self, sender: str, _: Body) -> None:
        if self.role == "candidate":
            self.votes.add(sender)
            if self.is_majority(len(self.votes)):
                self.become("leader", self.name)
                for peer in self.peers():
                    self.track(peer, 0, len(self.log))
                self.submit([])

    def on_append(self, sender: str, body: Body) -> None:
        self.become("follower", sender)
        self.postpone_election()
        prev = body["prev"]
        if prev >= len(self.log) or self.log[prev][0] != body["prev_term"]:
            self.send(sender, type="rejected", term=self.term, next=min(prev, len(self.log)))
            return

        for index, (term, command) in enumerate(body["entries"], prev + 1):
            if index < len(self.log) and self.log[index][0] != term:
                self.truncate(index)
            if index == len(self.log):
                self.append(term, command)
        match = prev + len(body["entries"])
        self.commit_up_to(min(body["commit"], match))
        self.send(sender, type="appended", term=self.term, match=match)

    def on_rejected(self, sender: str, body: Body) -> None:
        if self.role == "leader" and self.match[sender] < body["next"] < self.next[sender]:
            self.track(sender, self.match[sender], body["next"])
            self.replicate(sender)

    def on_appended(self, sender: str, body: Body) -> None:
        if self.role != "leader":
            return
        is_news = body["match"] > self.match[sender]
        match = max(self.match[sender], body["match"])
        self.track(sender, match, match + 1)

        copies = 1 + sum(other >= match for other in self.match.values())
        if self.is_majority(copies) and self.log[match][0] == self.term:
            self.commit_up_to(match)
        if is_news and match + 1 < len(self.log):
            self.replicate(sender)


Raft().run()
