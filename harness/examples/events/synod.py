#!/usr/bin/env python3
"""Single-decree Paxos on asyncio, for Maelstrom's lin-kv: one register that can be written once."""

import asyncio
import json
import os
import random
import sys
from typing import Any

Body = dict[str, Any]
NOT_SUPPORTED, ABORTED, NO_SUCH_KEY = 10, 14, 20


def emit(event: str, **fields: Any) -> None:
    print(json.dumps({"tribunal": "paxos/1", "event": event, **fields}), file=sys.stderr)


class Synod:
    def __init__(self, name: str, nodes: list[str]) -> None:
        self.name, self.nodes = name, nodes
        self.promised = [0, 0]
        self.accepted: list[Any] = [[0, 0], None]  # a ballot and its value
        self.proposal: Body = {}
        self.retry: asyncio.TimerHandle | None = None
        emit("configuration", voters=nodes)

    def send(self, to: str, /, **body: Any) -> None:
        if to == self.name:
            self.receive(to, body)
        else:
            print(json.dumps({"src": self.name, "dest": to, "body": body}), flush=True)

    def broadcast(self, **body: Any) -> None:
        for node in self.nodes:
            self.send(node, **body)

    def print_state(self) -> None:
        print("tribunal-state:", json.dumps([self.promised, self.accepted, self.proposal]), file=sys.stderr)

    def prepare(self, client: str, request: Body) -> None:
        ballot = [self.promised[0] + 1, self.nodes.index(self.name)]
        self.proposal = {"client": client, "request": request, "ballot": ballot}
        self.proposal |= {"awaits": "promise", "voters": [], "best": [[0, 0], request.get("value")]}
        self.retry = asyncio.get_running_loop().call_later(random.uniform(0.2, 0.4), self.prepare, client, request)
        self.broadcast(type="prepare", ballot=ballot)
        self.print_state()

    def finish(self, value: int | None) -> None:
        request = self.proposal["request"]
        reply: Body
        if request["type"] == "write":
            reply = {"type": "write_ok"} if value == request["value"] else {"type": "error", "code": ABORTED}
        else:
            reply = {"type": "error", "code": NO_SUCH_KEY} if value is None else {"type": "read_ok", "value": value}
        self.send(self.proposal["client"], in_reply_to=request["msg_id"], **reply)

        self.proposal = {}
        if self.retry:
            self.retry.cancel()

    def count(self, voter: str, body: Body) -> None:
        proposal = self.proposal
        proposal["voters"] = sorted({*proposal["voters"], voter})
        if body["type"] == "promise" and body["accepted"][0] > proposal["best"][0]:
            proposal["best"] = body["accepted"]
        if 2 * len(proposal["voters"]) <= len(self.nodes):
            return

        value = proposal["best"][1]
        if body["type"] == "accepted":
            emit("learn", slot=0, value=value)
        if body["type"] == "accepted" or value is None:
            self.finish(value)
        else:
            proposal |= {"awaits": "accepted", "voters": []}
            self.broadcast(type="accept", ballot=proposal["ballot"], value=value)

    def receive(self, sender: str, body: Body) -> None:
        kind, ballot = body["type"], body.get("ballot", [])
        if kind == "cas" or body.get("key", 0) != 0:
            self.send(sender, type="error", code=NOT_SUPPORTED, in_reply_to=body["msg_id"])
        elif kind in ("read", "write") and self.proposal:
            self.send(sender, type="error", code=ABORTED, in_reply_to=body["msg_id"])
        elif kind in ("read", "write"):
            self.prepare(sender, body)
        elif kind == "prepare" and ballot > self.promised:
            self.promised = ballot
            emit("promise", ballot=ballot)
            self.send(sender, type="promise", ballot=ballot, accepted=self.accepted)
        elif kind == "accept" and ballot >= self.promised:
            self.promised, self.accepted = ballot, [ballot, body["value"]]
            emit("accept", slot=0, ballot=ballot, value=body["value"])
            self.send(sender, type="accepted", ballot=ballot)
        elif kind == self.proposal.get("awaits") and ballot == self.proposal["ballot"]:
            self.count(sender, body)


async def main() -> None:
    lines = asyncio.StreamReader()
    await asyncio.get_running_loop().connect_read_pipe(lambda: asyncio.StreamReaderProtocol(lines), os.fdopen(0))

    init = json.loads(await lines.readline())
    synod = Synod(init["body"]["node_id"], init["body"]["node_ids"])
    synod.send(init["src"], type="init_ok", in_reply_to=init["body"]["msg_id"])
    synod.print_state()
    async for line in lines:
        message = json.loads(line)
        synod.receive(message["src"], message["body"])
        synod.print_state()


asyncio.run(main())
