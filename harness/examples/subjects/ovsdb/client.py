"""A client of OVSDB's JSON-RPC protocol (RFC 7047).

usage: client.py HOST:PORT logged|local|leader [guarded] [counter]
       client.py HOST:PORT,... setup       waits until every server has joined
"""

import json
import os
import socket
import sys
import time
from typing import Any

from tribunal_client import DidNotHappen, serve  # type: ignore[import-not-found]

ADDRESSES, MODE, *OPTIONS = sys.argv[1:]
# Only a transaction that changes something goes through the log.
TICK = {"op": "mutate", "table": "clock", "where": [], "mutations": [["n", "+=", 1]]}
# A server that has left, or has not joined yet, rejects a transaction before it executes anything.
NOT_A_MEMBER = ("unknown database", "database not available")


class Client:
    def __init__(self, address: str) -> None:
        host, port = address.split(":")
        self.address = host, int(port)
        self.server: socket.socket | None = None
        self.received = ""
        self.name, self.updates = os.urandom(8).hex(), 0

    def receive(self, server: socket.socket) -> Any:
        """Returns the next message. Messages have no delimiter."""
        while True:
            try:
                message, end = json.JSONDecoder().raw_decode(self.received)
            except ValueError:
                more = server.recv(65536)
                if not more:
                    raise ConnectionError("closed") from None
                self.received += more.decode()
            else:
                self.received = self.received[end:]
                return message

    def transact(self, *steps: object, database: str = "kv") -> Any:
        """Returns the result of the first step."""
        try:
            server = self.server = self.server or socket.create_connection(self.address)
        except OSError as error:
            raise DidNotHappen(error) from error

        try:
            server.sendall(json.dumps({"id": 1, "method": "transact", "params": [database, *steps]}).encode())
            while (reply := self.receive(server)).get("method") == "echo":
                server.sendall(json.dumps({"id": reply["id"], "result": reply["params"], "error": None}).encode())
        except OSError:
            server.close()
            self.server, self.received = None, ""
            raise

        if isinstance(reply.get("error"), dict) and reply["error"]["error"] in NOT_A_MEMBER:
            raise DidNotHappen(reply["error"]["error"])
        if reply.get("error") or any(result and "error" in result for result in reply["result"]):
            raise OSError(json.dumps(reply))
        return reply["result"][0]

    def update(self, *steps: object) -> Any:
        """With the guard, a transaction that the server repeats ends in an error, and its outcome is unknown."""
        if "guarded" not in OPTIONS:
            return self.transact(*steps, TICK)

        self.updates += 1
        mine = ["k", "==", self.name]
        marker = {"table": "kv", "where": [mine, ["v", "==", self.updates]]}
        return self.transact(
            *steps,
            {"op": "wait", **marker, "columns": ["v"], "until": "==", "rows": [], "timeout": 0},
            {"op": "delete", "table": "kv", "where": [mine]},
            {"op": "insert", "table": "kv", "row": {"k": self.name, "v": self.updates}},
        )

    def leads(self) -> bool:
        where = [["name", "==", "kv"], ["leader", "==", True], ["connected", "==", True]]
        select = {"op": "select", "table": "Database", "where": where, "columns": ["name"]}
        return bool(self.transact(select, database="_Server")["rows"])

    def read(self, row: dict[str, Any]) -> object:
        select = {"op": "select", **row}
        at_leader = MODE == "leader" and self.leads()
        rows = self.transact(select, *([] if at_leader or MODE == "local" else [TICK]))["rows"]
        if at_leader and not self.leads():
            raise DidNotHappen("no longer the leader")
        return rows[0]["v"] if rows else None

    def carry_out(self, f: str, key: object, value: Any) -> object:
        has_key = ["k", "==", str(key)]
        row = {"table": "clock", "where": []} if "counter" in OPTIONS else {"table": "kv", "where": [has_key]}
        if f == "read":
            return self.read(row)

        if f == "add":
            self.update({"op": "mutate", **row, "mutations": [["v", "+=", value]]})
        elif f == "delete":
            self.update({"op": "delete", **row})
        elif f == "write":
            insert = {"op": "insert", "table": "kv", "row": {"k": str(key), "v": value}}
            self.update({"op": "delete", **row}, insert)
        else:
            old, new = value
            update = {"op": "update", "table": "kv", "where": [has_key, ["v", "==", old]], "row": {"v": new}}
            if not self.update(update)["count"]:
                raise DidNotHappen("another value")
        return None

    def insert_clock(self) -> None:
        while True:
            try:
                self.transact({"op": "insert", "table": "clock", "row": {"n": 0}})
                return
            except (OSError, DidNotHappen):
                time.sleep(0.3)


if MODE == "setup":
    for address in ADDRESSES.split(","):
        Client(address).insert_clock()
else:
    serve(Client(ADDRESSES).carry_out)
