"""A set with a secret of BYTES for each element. It is written amid enough small writes to fill Raft's queue.

usage: burst.py HOST:PORT BYTES
"""

import json
import socket
import sys
import time

from tribunal_client import serve  # type: ignore[import-not-found]

HOST, PORT = sys.argv[1].split(":")


def begin(method: str, path: str, size: int = 1) -> socket.socket:
    """Sends a request without its last byte."""
    body = json.dumps({"v": "x" * size})
    headers = f"X-Vault-Token: test-token\r\nContent-Length: {len(body)}"
    server = socket.create_connection((HOST, int(PORT)))
    server.sendall(f"{method} /v1/kv/{path} HTTP/1.0\r\n{headers}\r\n\r\n{body[:-1]}".encode())
    return server


def finish(server: socket.socket) -> socket.socket:
    server.sendall(b"}")
    return server


def receive(server: socket.socket, *expected: int) -> bytes:
    with server, server.makefile("rb") as reply:
        status, body = int(reply.readline().split()[1]), reply.read().partition(b"\r\n\r\n")[2]
    if status not in expected:
        raise ConnectionError(f"{status} {body.decode()}")
    return body


def carry_out(f: str, _key: None, value: int) -> list[int] | None:
    if f == "read":
        reply = json.loads(receive(finish(begin("LIST", "set/")), 200, 404))
        return [] if reply.get("errors") == [] else [int(name) for name in reply["data"]["keys"]]
    # The leader syncs the first write, the next ones fill its queue, and the others wait for room.
    small = [begin("POST", f"small/{number}") for number in range(170)]
    large = begin("POST", f"set/{value}", int(sys.argv[2]))
    time.sleep(0.1)
    for group in small[:1], small[1:67], [large], small[67:]:
        for write in group:
            finish(write)
        time.sleep(0.025)
    for write in [*small, large]:
        receive(write, 204)
    return None


serve(carry_out)
