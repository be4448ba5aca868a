"""A client of OVSDB's JSON-RPC protocol (RFC 7047).

usage: client.py HOST:PORT logged|local
       client.py HOST:PORT,... setup       waits until every server has joined
"""

import json
import socket
import sys
import time
from typing import Any

from tribunal_client import DidNotHappen, serve  # type: ignore[import-not-found]

ADDRESSES, MODE = sys.argv[1:]
# Only a transaction that changes something goes through the log.
TICK = {"op": "mutate", "table": "clock", "where": [], "mutations": [["n", "+=", 1]]}


class Client:
    def __init__(self, address: str) -> None:
        host, port = address.split(":")
        self.address = host, int(port)
        self.server: socket.socket | None = None
        self.received = ""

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

    def transact(self, *steps: object) -> Any:
        """Returns the result of the first step."""
        try:
            server = self.server = self.server or socket.create_connection(self.address)
        except OSError as error:
            raise DidNotHappen(error) from error

        try:
            server.sendall(json.dumps({"id": 1, "method": "transact", "params": ["kv", *steps]}).encode())
            while (reply := self.receive(server)).get("method") == "echo":
                server.sendall(json.dumps({"id": reply["id"], "result": reply["params"], "error": None}).encode())
        except OSError:
            server.close()
            self.server, self.received = None, ""
            raise

        if reply.get("error") or any(result and "error" in result for result in reply["result"]):
            raise OSError(json.dumps(reply))
        return reply["result"][0]

    def carry_out(self, f: str, key: object, value: Any) -> object:
        has_key = ["k", "==", str(key)]
        row = {"table": "kv", "where": [has_key]}
        if f == "read":
            rows = self.transact({"op": "select", **row}, *([TICK] if MODE == "logged" else []))["rows"]
            return rows[0]["v"] if rows else None

        if f == "delete":
            self.transact({"op": "delete", **row}, TICK)
        elif f == "write":
            insert = {"op": "insert", "table": "kv", "row": {"k": str(key), "v": value}}
            self.transact({"op": "delete", **row}, insert, TICK)
        else:
            old, new = value
            update = {"op": "update", "table": "kv", "where": [has_key, ["v", "==", old]], "row": {"v": new}}
            if not self.transact(update, TICK)["count"]:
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
