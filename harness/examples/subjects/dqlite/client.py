"""Appends to lists and reads them, at the node that its own node takes for the leader.

usage: client.py HOST:PORT logged|local
"""

import sys
from typing import Any

from tribunal_client import DidNotHappen, serve  # type: ignore[import-not-found]
from wire import Connection, connect_to_leader

# "r" or "append", a key, and a value.
Step = list[Any]


def perform(connection: Connection, kind: str, key: object, value: object) -> Step:
    if kind == "append":
        connection.execute(f"INSERT INTO lists VALUES ('{key}', {value})")
        return [kind, key, value]
    return [kind, key, connection.query(f"SELECT element FROM lists WHERE key = '{key}' ORDER BY rowid") or None]


class Client:
    def __init__(self) -> None:
        self.connection: Connection | None = None

    def transact(self, steps: list[Step]) -> list[Step]:
        # After an error, the connection is dropped, and the server rolls back.
        connection, self.connection = self.connection, None
        try:
            connection = connection or connect_to_leader(sys.argv[1], timeout=1)
            if any(step[0] == "append" for step in steps):
                connection.execute("BEGIN IMMEDIATE")
            else:
                connection.execute("BEGIN; UPDATE reads SET count = count + 1" if sys.argv[2] == "logged" else "BEGIN")
            results = [perform(connection, *step) for step in steps]
        except OSError as error:
            raise DidNotHappen(str(error)) from error

        connection.execute("COMMIT")
        self.connection = connection
        return results

    def carry_out(self, f: str, key: str | None, value: Any) -> object:
        if f == "txn":
            return self.transact(value)
        result = self.transact([["r" if f == "read" else f, key, value]])[0][2]
        return result if f == "read" else None


serve(Client().carry_out)
