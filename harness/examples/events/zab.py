#!/usr/bin/env python3
"""ZAB for Maelstrom's lin-kv workload. Any node that misses heartbeats tries to become the primary."""

import json
import os
from typing import Any

from replica import Body, Replica


def emit(event: str, **fields: Any) -> None:
    os.write(2, json.dumps({"tribunal": "zab/1", "event": event, **fields}).encode() + b"\n")


class Zab(Replica):
    promised: int
    epoch: int
    history: list[Any]  # the epoch, counter and command of each transaction

    def recover(self) -> None:
        self.promised, self.epoch, self.history = self.load(0, 0, [])
        self.delivered = 0
        self.reports: dict[str, Any] = {}  # during discovery, the epoch and history of each node
        self.stored: dict[str, int] = {}  # from synchronization on, the length of each node's history
        emit("configuration", voters=self.nodes)
        emit("snapshot", epoch=0, counter=0)

    def persist(self) -> None:
        self.store(self.promised, self.epoch, self.history)

    def promise(self, epoch: int) -> None:
        self.promised, self.leader, self.reports, self.stored = epoch, None, {}, {}
        self.persist()
        self.postpone_election()

    def broadcast(self, **body: Any) -> None:
        for peer in self.peers():
            self.send(peer, epoch=self.promised, **body)

    def acknowledge(self, leader: str) -> None:
        if self.history:
            emit("ack", epoch=self.history[-1][0], counter=self.history[-1][1])
        self.send(leader, type="ack", epoch=self.epoch, length=len(self.history))

    def deliver_up_to(self, count: int) -> None:
        transactions = self.history[self.delivered : count]
        self.delivered += len(transactions)
        for epoch, counter, command in transactions:
            emit("deliver", epoch=epoch, counter=counter, value=command)
            self.execute(command)
            emit("apply", epoch=epoch, counter=counter, value=self.values)

    def on_timer(self) -> None:
        if self.leader == self.name:
            self.broadcast(type="commit", count=self.delivered, length=len(self.history))
        else:
            self.promise(self.promised + 1)
            self.reports = {self.name: [self.epoch, self.history]}
            self.broadcast(type="new_epoch")

    def submit(self, command: list[Any]) -> None:
        # The network may deliver a forwarded request twice.
        if all(command != known for _, _, known in self.history):
            counter = 1 + sum(epoch == self.epoch for epoch, _, _ in self.history)
            emit("propose", epoch=self.epoch, counter=counter, value=command)
            self.history.append([self.epoch, counter, command])
            self.persist()
            self.stored[self.name] = len(self.history)
            self.broadcast(type="propose", length=len(self.history), transaction=self.history[-1])

    def handle(self, sender: str, body: Body) -> None:
        is_new = body["epoch"] > self.promised
        if is_new:
            self.promise(body["epoch"])
        if body["type"] == "new_epoch" and is_new:
            self.send(sender, type="report", epoch=self.promised, report=[self.epoch, self.history])
        elif body["type"] != "new_epoch" and body["epoch"] == self.promised:
            getattr(self, "on_" + body["type"])(sender, body)

    def on_report(self, sender: str, body: Body) -> None:
        if self.reports:
            self.reports[sender] = body["report"]
        if self.is_majority(len(self.reports)):
            _, self.history = max(self.reports.values(), key=lambda report: (report[0], len(report[1])))
            self.epoch, self.reports, self.stored = self.promised, {}, {self.name: len(self.history)}
            self.persist()
            self.broadcast(type="new_leader", history=self.history)

    def on_new_leader(self, sender: str, body: Body) -> None:
        if self.epoch != self.promised or len(body["history"]) > len(self.history):
            self.epoch, self.history = self.promised, body["history"]
            self.persist()
            emit("epoch", epoch=self.epoch, role="follower")
        self.acknowledge(sender)

    def on_propose(self, sender: str, body: Body) -> None:
        if self.epoch == self.promised and body["length"] == len(self.history) + 1:
            self.history.append(body["transaction"])
            self.persist()
            self.acknowledge(sender)

    def on_ack(self, sender: str, body: Body) -> None:
        if self.stored:
            self.stored[sender] = max(self.stored.get(sender, 0), body["length"])
            counter = sum(epoch == self.epoch for epoch, _, _ in self.history[: self.stored[sender]])
            emit("progress", epoch=self.epoch, counter=counter, follower=sender)
        if self.is_majority(sum(length >= body["length"] for length in self.stored.values())):
            self.deliver_up_to(body["length"])
            self.establish()

    def establish(self) -> None:
        if self.leader != self.name:
            self.leader = self.name
            emit("epoch", epoch=self.epoch, role="leader")

    def on_commit(self, sender: str, body: Body) -> None:
        self.leader = sender
        self.postpone_election()
        if self.epoch == self.promised and len(self.history) >= body["length"]:
            self.deliver_up_to(body["count"])
        else:
            self.send(sender, type="synchronize", epoch=self.promised)

    def on_synchronize(self, sender: str, _: Body) -> None:
        if self.stored:
            self.send(sender, type="new_leader", epoch=self.epoch, history=self.history)


Zab().run()
