"""A client for the store of `tribunal init python`. It connects for each request, unless it is told to `keep`."""

import json
import socket
import sys
from typing import TextIO

from tribunal_harness import DidNotHappen, serve


class Client:
    def __init__(self, port: str, keeps: bool) -> None:
        self._address, self._keeps = ("127.0.0.1", int(port)), keeps
        self._connection: TextIO | None = None

    def read(self, key: str) -> object:
        return self._send("read", key)

    def write(self, key: str, value: int) -> None:
        self._send("write", key, value)

    def cas(self, key: str, old: int | None, new: int) -> None:
        self._send("cas", key, old, new)

    def delete(self, key: str) -> None:
        self._send("delete", key)

    def _send(self, function: str, key: str, *values: int | None) -> object:
        connection = self._connection or socket.create_connection(self._address).makefile("rw")
        connection.write(" ".join([function, str(key), *map(json.dumps, values)]) + "\n")
        connection.flush()
        status, _, value = connection.readline().strip().partition(" ")
        self._connection = connection if self._keeps else None

        if status == "fail":
            raise DidNotHappen("refused")
        return json.loads(value)


if __name__ == "__main__":
    serve(Client(sys.argv[1], keeps="keep" in sys.argv[2:]))
