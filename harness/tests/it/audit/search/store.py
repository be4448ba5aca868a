"""A durable key-value store that speaks Redis's protocol. usage: store.py PORT BUG [v2]

Tests start it hundreds of times, so it avoids pathlib and typing, which are slow to import.
"""

import io
import os
import select
import signal
import socket
import sys
import time

port, bug, is_new = int(sys.argv[1]), sys.argv[2], "v2" in sys.argv
started = time.time()
has_restarted = os.path.exists("log")
with open("heartbeat", "a+") as heartbeat:
    heartbeat.seek(0)
    last_heartbeat = heartbeat.read()
file = io.FileIO("log", "a")

with open("log", "rb") as log:
    lines = log.read().splitlines()
if bug == "long-line":
    lines = [line for line in lines if len(line) < 65_536]
if bug == "long-log":
    lines = lines[:1_000]
if bug == "new-format" and is_new:
    lines = []
if bug.startswith("lease-") and time.time() - float(last_heartbeat or "inf") > int(bug[6:]):
    file.truncate(0)
    lines = []
values = {line.split()[0]: line.split()[1] for line in lines}


def stop(*_: object) -> None:
    if bug == "shutdown":
        file.truncate(0)
    os._exit(0)


def reply(command: bytes, key: bytes, value: bytes = b"") -> bytes:
    if bug == "expiry" and abs(time.time() - started) > 600:
        values.clear()
    if bug.startswith("lease-"):
        with open("next", "w") as heartbeat:
            heartbeat.write(str(time.time()))
        os.rename("next", "heartbeat")
    if command == b"GET":
        return b"$%d\r\n%s\r\n" % (len(values[key]), values[key]) if key in values else b"$-1\r\n"

    if bug == "numbers-only":
        int(value)
    file.write(b"%s %s\n" % (key, value))
    values[key] = value
    return b"+OK\r\n"


signal.signal(signal.SIGTERM, stop)
if has_restarted and bug == "slow-start":
    time.sleep(90)
listener = socket.create_server(("127.0.0.1", port))
if has_restarted and bug == "hang":
    os.read(os.pipe()[0], 1)

connections: dict[socket.socket, io.BufferedReader] = {}
while True:
    for ready in select.select([listener, *connections], [], [], 100 if bug == "lease-100" else None)[0]:
        if ready is listener:
            connection = listener.accept()[0]
            connections[connection] = connection.makefile("rb")
            continue
        try:
            head = connections[ready].readline()
            words = [connections[ready].readline().strip() for _ in range(2 * int(head[1:] or 0))][1::2]
            if not words or not all(words):
                raise EOFError
            ready.sendall(reply(*words))
        except (OSError, EOFError):
            del connections[ready]
