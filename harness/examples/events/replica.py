"""What raft.py and zab.py share: Maelstrom's messages, timers, a disk and a key-value store."""

import json
import os
import random
import select
import time
from pathlib import Path
from typing import Any

Body = dict[str, Any]
HEARTBEAT_S = 0.1


class Replica:
    def __init__(self) -> None:
        self.name = ""
        self.nodes: list[str] = []
        self.leader: str | None = None
        self.values: dict[int, int] = {}
        self.file = Path(os.environ["TRIBUNAL_NODE_DIR"], "state.json")
        self.postpone_election()

    def postpone_election(self) -> None:
        self.election_at = time.monotonic() + random.uniform(3, 6) * HEARTBEAT_S

    def is_majority(self, count: int) -> bool:
        return 2 * count > len(self.nodes)

    def peers(self) -> list[str]:
        return [node for node in self.nodes if node != self.name]

    def send(self, to: str, /, **body: Any) -> None:
        print(json.dumps({"src": self.name, "dest": to, "body": body}), flush=True)

    def store(self, *state: Any) -> None:
        """Survives a kill. Maelstrom programs have no power failures, so there is no fsync."""
        self.file.with_suffix(".new").write_text(json.dumps(state))
        self.file.with_suffix(".new").replace(self.file)

    def load(self, *default: Any) -> Any:
        return json.loads(self.file.read_text()) if self.file.exists() else default

    def execute(self, command: list[Any]) -> None:
        kind, key, old, new, client, request = command
        reply: Body = {"type": f"{kind}_ok"}
        if kind == "read":
            reply["value"] = self.values.get(key)
        elif kind == "cas" and key not in self.values:
            reply = {"type": "error", "code": 20}
        elif kind == "cas" and self.values[key] != old:
            reply = {"type": "error", "code": 22}
        else:
            self.values[key] = new
        if self.leader == self.name:
            self.send(client, in_reply_to=request, **reply)

    def receive(self, sender: str, body: Body) -> None:
        kind = body["type"]
        if kind == "init":
            self.name, self.nodes = body["node_id"], body["node_ids"]
            self.recover()
            self.send(sender, type="init_ok", in_reply_to=body["msg_id"])
        elif kind not in ("read", "write", "cas"):
            self.handle(sender, body)
        elif self.leader == self.name:
            new, client = body.get("to", body.get("value")), body.get("client", sender)
            self.submit([kind, body["key"], body.get("from"), new, client, body["msg_id"]])
        elif self.leader and "client" not in body:
            self.send(self.leader, client=sender, **body)
        elif "client" not in body:
            self.send(sender, type="error", code=11, in_reply_to=body["msg_id"])

    def run(self) -> None:
        unread, heartbeat_at = b"", 0.0
        while True:
            due = heartbeat_at if self.leader == self.name else self.election_at
            if select.select([0], [], [], max(0, due - time.monotonic()) if self.name else None)[0]:
                data = os.read(0, 1 << 16)
                if not data:
                    return
                *lines, unread = (unread + data).split(b"\n")
                for message in map(json.loads, lines):
                    self.receive(message["src"], message["body"])
            else:
                self.postpone_election()
                heartbeat_at = time.monotonic() + HEARTBEAT_S
                self.on_timer()
            self.print_state()

    def print_state(self) -> None:
        """Lets `tribunal explore` merge equal states. Deadlines are left out, because a timeout may come at any time."""
        if "TRIBUNAL_PRINT_STATE" in os.environ:
            state = {name: value for name, value in vars(self).items() if name not in ("election_at", "file")}
            os.write(2, f"tribunal-state: {json.dumps(state, sort_keys=True, default=sorted)}\n".encode())

    def recover(self) -> None:
        raise NotImplementedError

    def submit(self, command: list[Any]) -> None:
        raise NotImplementedError

    def handle(self, sender: str, body: Body) -> None:
        raise NotImplementedError

    def on_timer(self) -> None:
        raise NotImplementedError
