"""Hands out unique tickets such as `n1-2-7`: the node, its start, and a number that the next node has approved.

usage: maelstrom.py MISTAKE

A mistake is named after the fault that exposes it. With `none`, the program is correct. It has no timers.
"""

import json
import os
import sys

MISTAKE = sys.argv[1]
WINDOW = 6


def count_start() -> int:
    # Mistake: stores nothing.
    if MISTAKE == "kill":
        return 1
    with open(os.path.join(os.environ["TRIBUNAL_NODE_DIR"], "starts"), "ab") as starts:
        starts.write(b".")
        return starts.tell()


class Node:
    def __init__(self) -> None:
        self.name = self.approver = ""
        self.start = count_start()
        self.asked = self.approved = 0
        self.stock: list[str] = []

    def send(self, to: str, **body: object) -> None:
        print(json.dumps({"src": self.name, "dest": to, "body": body}), flush=True)

    def generate(self, client: str, request: int) -> None:
        self.asked += 1
        self.send(self.approver, type="ask", start=self.start, number=self.asked)
        # Mistake: takes a silent approver for dead, and uses its numbers.
        if MISTAKE == "partition" and self.asked > self.approved + WINDOW:
            self.stock.append(f"{self.approver}-{self.start}-{self.asked - WINDOW}")

        if self.stock:
            self.send(client, type="generate_ok", in_reply_to=request, id=self.stock.pop(0))
        else:
            self.send(client, type="error", in_reply_to=request, code=11)

    def accept(self, number: int) -> None:
        # Mistake: expects no duplicates.
        if number <= self.approved and MISTAKE != "packet":
            return
        self.approved = number

        # Mistake: takes a very late approval for that of the oldest request in its window.
        if MISTAKE == "pause":
            number = max(number, self.asked - WINDOW)
        self.stock.append(f"{self.name}-{self.start}-{number}")

    def run(self) -> None:
        for message in map(json.loads, sys.stdin):
            sender, body = message["src"], message["body"]
            match body["type"]:
                case "init":
                    self.name, nodes = body["node_id"], body["node_ids"]
                    self.approver = nodes[(nodes.index(self.name) + 1) % len(nodes)]
                    self.send(sender, type="init_ok", in_reply_to=body["msg_id"])
                case "generate":
                    self.generate(sender, body["msg_id"])
                case "ask" if self.name:
                    self.send(sender, type="approve", start=body["start"], number=body["number"])
                case "approve" if body["start"] == self.start:
                    self.accept(body["number"])


Node().run()
