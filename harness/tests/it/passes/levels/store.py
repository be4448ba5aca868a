"""store.py INDEX ADDRESSES PORT BUG: the first node has a log, and the others serve reads from a copy that lags."""

import _thread
import contextlib
import os
import socket
import sys
import time

index, port, bug = int(sys.argv[1]), int(sys.argv[3]), sys.argv[4]
leader_host, leader_port = sys.argv[2].split(",")[0].split(":")
log: list[str] = []


def apply(entries: list[str]) -> None:
    for entry in entries:
        log.append(entry)
        print(f"apply {len(log)} {entry}", flush=True)


def ask_leader(path: str) -> str:
    with socket.socket() as leader:
        leader.connect((leader_host, int(leader_port)))
        leader.sendall(f"GET /{path} HTTP/1.0\r\n\r\n".encode())
        return leader.recv(65536).decode().split("\r\n\r\n")[1]


def follow() -> None:
    while not (bug == "stops" and log):
        time.sleep(0.7)
        try:
            # A follower learns that an entry is committed only with the next one.
            apply(ask_leader("").split()[len(log) : -1])
        except (OSError, IndexError):
            continue


def follow_until_idle() -> None:
    """It has every update of the workload, but takes none after a pause."""
    busy_at = time.monotonic()
    while time.monotonic() < busy_at + 0.8:
        time.sleep(0.05)
        with contextlib.suppress(OSError, IndexError):
            if entries := ask_leader("").split()[len(log) :]:
                apply(entries)
                busy_at = time.monotonic()


def answer(path: str) -> str:
    if bug == "hangs" and index == 1 and log:
        time.sleep(1e6)
    if not path:
        return " ".join(log)
    if "/" not in path:
        return dict(entry.split("/") for entry in log).get(path, "null")
    if bug == "refuses":
        raise ConnectionError
    if index:
        return ask_leader(path)

    with open("log", "a") as file:
        print(path, file=file)
    apply([path])
    return ""


if index:
    _thread.start_new_thread(follow_until_idle if bug == "idles" else follow, ())
elif os.path.exists("log") and bug != "forgets":
    with open("log") as stored:
        apply(stored.read().split())

listener = socket.create_server(("127.0.0.1", port))
while True:
    with listener.accept()[0] as client:
        try:
            body = answer(client.recv(4096).decode().split()[1][1:])
            client.sendall(f"HTTP/1.0 200 OK\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode())
        except (OSError, IndexError):
            continue
