"""A client of Valkey Cluster for the workload `append`. usage: client.py HOST:PORT"""

import json
import socket
import sys
from io import BufferedRWPair

TIMEOUT_SECONDS = 2
MAX_REDIRECTS = 4
DEFINITE_ERRORS = ("CLUSTERDOWN", "LOADING")

# The source of a migration pauses writes and scripts, but keeps answering plain reads, which can be stale.
READ_SCRIPT = "return server.call('LRANGE', KEYS[1], 0, -1)"


class ServerError(Exception):
    """An error reply."""


def read_reply(stream: BufferedRWPair) -> object:
    line = stream.readline().decode()
    if not line.endswith("\r\n"):
        raise ConnectionError("the connection was closed")

    kind, rest = line[0], line[1:-2]
    if kind == "-":
        raise ServerError(rest)
    if kind == "*":
        return [read_reply(stream) for _ in range(int(rest))]
    if kind == "$":
        return json.loads(stream.read(int(rest) + 2))
    return None


def perform(streams: dict[str, BufferedRWPair], address: str, words: list[str]) -> dict[str, object]:
    request = f"*{len(words)}\r\n" + "".join(f"${len(word)}\r\n{word}\r\n" for word in words)

    for _ in range(MAX_REDIRECTS):
        outcome = "fail"
        try:
            if address not in streams:
                host, port = address.split(":")
                streams[address] = socket.create_connection((host, int(port)), TIMEOUT_SECONDS).makefile("rwb")

            outcome = "info" if words[0] == "RPUSH" else "fail"
            streams[address].write(request.encode())
            streams[address].flush()
            return {"type": "ok", "value": read_reply(streams[address]) or None}
        except ServerError as error:
            code, *details = str(error).split()
            if code != "MOVED":
                return {"type": "fail" if code in DEFINITE_ERRORS else outcome, "error": str(error)}
            address = details[-1]
        except (OSError, ValueError) as error:
            streams.pop(address, None)
            return {"type": outcome, "error": str(error), "reusable": True}

    return {"type": "fail", "error": "too many redirects"}


def main() -> None:
    streams: dict[str, BufferedRWPair] = {}

    for line in sys.stdin:
        operation = json.loads(line)
        key = str(operation["key"])
        is_read = operation["f"] == "read"

        words = ["EVAL", READ_SCRIPT, "1", key] if is_read else ["RPUSH", key, json.dumps(operation["value"])]
        print(json.dumps(perform(streams, sys.argv[1], words)), flush=True)


if __name__ == "__main__":
    main()
