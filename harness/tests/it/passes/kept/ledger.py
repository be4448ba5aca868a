"""A list of numbers over HTTP, and helpers that delete its newest ones whenever they restart.

usage: ledger.py serve PORT
       ledger.py help PORT COUNT
"""

import json
import os
import socket
import sys
import time


def serve(port: int) -> None:
    numbers: list[int] = []
    listener = socket.create_server(("127.0.0.1", port))
    while True:
        with listener.accept()[0] as client:
            match client.recv(4096).decode().split()[:2]:
                case ["PUT", path]:
                    numbers.append(int(path[1:]))
                case ["DELETE", path]:
                    del numbers[-int(path[1:]) :]
                case []:
                    continue
            body = json.dumps(numbers)
            client.sendall(f"HTTP/1.0 200 OK\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode())


def assist(port: int, count: int) -> None:
    if os.path.exists("started") and count > 0:
        with socket.create_connection(("127.0.0.1", port)) as ledger:
            ledger.sendall(f"DELETE /{count} HTTP/1.0\r\n\r\n".encode())
            ledger.recv(4096)
    os.makedirs("started", exist_ok=True)
    time.sleep(1e6)


if sys.argv[1] == "serve":
    serve(int(sys.argv[2]))
else:
    assist(int(sys.argv[2]), int(sys.argv[3]))
