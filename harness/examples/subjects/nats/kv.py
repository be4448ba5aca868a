"""A key-value bucket of NATS JetStream: a stream that keeps the last message of each subject.

NATS promises only that writes are linearizable. So a read writes its value back, if the revision is still the same.

usage: kv.py HOST:PORT          performs one operation per line
       kv.py HOST:PORT COPIES   creates the bucket
"""

import json
import os
import socket
import sys
import time
from binascii import a2b_base64
from functools import cache
from io import BufferedRWPair
from typing import Any

from tribunal_client import DidNotHappen, serve  # type: ignore[import-not-found]

HOST, PORT = sys.argv[1].split(":")
INBOX = f"_INBOX.{os.urandom(8).hex()}"
NO_MESSAGE, WRONG_REVISION = 10037, (10071, 10164)


@cache
def connection() -> BufferedRWPair:
    try:
        server = socket.create_connection((HOST, int(PORT)), timeout=3).makefile("rwb")
    except OSError as error:
        raise DidNotHappen(str(error)) from error
    server.write(b'CONNECT {"verbose":false,"headers":true,"no_responders":true}\r\nSUB %s.* 1\r\n' % INBOX.encode())
    return server


def ask(subject: str, body: object, header: str = "") -> Any:
    server, inbox = connection(), f"{INBOX}.{time.monotonic_ns()}"
    headers = f"NATS/1.0\r\n{header}\r\n"
    message = headers + json.dumps(body)
    try:
        server.write(f"HPUB {subject} {inbox} {len(headers)} {len(message)}\r\n{message}\r\n".encode())
        server.flush()
        while (line := server.readline()).endswith(b"\n"):
            kind, *words = line.decode().split()
            if kind == "PING":
                server.write(b"PONG\r\n")
                server.flush()
            elif kind in ("MSG", "HMSG"):
                reply = server.read(int(words[-1]) + 2)
                if words[0] == inbox:
                    return decode(reply)
        raise ConnectionError("the connection ended")
    except OSError:
        connection.cache_clear()
        raise


def decode(reply: bytes) -> Any:
    if reply.startswith(b"NATS/1.0 503"):
        raise DidNotHappen("no responders")
    result = json.loads(reply)
    if error := result.get("error"):
        if error.get("err_code") == NO_MESSAGE:
            return None
        raise (DidNotHappen if error.get("err_code") in WRONG_REVISION else RuntimeError)(error["description"])
    return result


def get(subject: str) -> tuple[int, Any]:
    """A revision and its value, which may be old."""
    try:
        found = ask("$JS.API.STREAM.MSG.GET.KV", {"last_by_subj": subject})
    except (OSError, RuntimeError) as error:
        raise DidNotHappen(str(error)) from error
    return (found["message"]["seq"], json.loads(a2b_base64(found["message"]["data"]))) if found else (0, None)


def carry_out(f: str, key: str | None, value: Any) -> Any:
    subject = f"kv.{key}"
    if f in ("write", "delete"):
        ask(subject, value)
        return None
    revision, current = get(subject)
    if f == "cas" and current != value[0]:
        raise DidNotHappen("the value differs")
    ask(subject, value[1] if f == "cas" else current, f"Nats-Expected-Last-Subject-Sequence: {revision}\r\n")
    return current if f == "read" else None


def create(copies: int) -> None:
    stream = {"name": "KV", "subjects": ["kv.*"], "num_replicas": copies, "max_msgs_per_subject": 1}
    while True:
        try:
            ask("$JS.API.STREAM.CREATE.KV", stream)
            return
        except (OSError, RuntimeError, DidNotHappen) as error:
            print(error, flush=True)
            time.sleep(0.3)


if sys.argv[2:]:
    create(int(sys.argv[2]))
else:
    serve(carry_out)
