#!/usr/bin/env python3
"""A client of server.py.   usage: client.py HOST PORT"""

import json
import socket
import sys
from typing import IO

from tribunal_client import DidNotHappen, serve


class Client:
    def __init__(self) -> None:
        self.server: IO[str] | None = None

    def carry_out(self, f: str, _key: None, value: int | None) -> object:
        server, self.server = self.server, None
        try:
            server = server or socket.create_connection((sys.argv[1], int(sys.argv[2]))).makefile("rw")
        except OSError as error:
            raise DidNotHappen(str(error)) from error

        try:
            print(json.dumps(value if f == "add" else None), file=server, flush=True)
            answer = json.loads(server.readline())
        except (OSError, ValueError) as error:
            if f != "add":
                raise DidNotHappen(str(error)) from error
            raise
        self.server = server
        if "busy" in answer:
            raise DidNotHappen("the database is locked")
        return answer.get("value")


serve(Client().carry_out)
