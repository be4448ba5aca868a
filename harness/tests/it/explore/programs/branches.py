"""A register that keeps its writes in memory and in files, and exits if they differ. Flags name what else it does."""

import fcntl
import json
import mmap
import os
import signal
import sys
import threading
import time

flags = sys.argv[1:]
os.chdir("/tmp" if "tmp" in flags else os.environ["TRIBUNAL_NODE_DIR"])
log = os.open("log", os.O_RDWR | os.O_CREAT)
writes: list[int] = []
shared = mmap.mmap(-1, 1) if "shared" in flags else bytearray(1)
if "lock" in flags:
    fcntl.flock(log, fcntl.LOCK_EX)
if "thread" in flags:
    threading.Thread(target=threading.Event().wait, daemon=True).start()


def write(value: int) -> None:
    global log
    if "rotate" in flags:
        os.remove("log")
        log = os.open("log", os.O_RDWR | os.O_CREAT)
        os.write(log, bytes(writes))
    if "child" in flags and os.fork() == 0:
        signal.pause()

    writes.append(value)
    shared[0] += 1
    os.write(log, bytes([value]))
    os.mkdir(f"folder-{len(writes)}")
    with open("new", "wb") as file:
        file.write(bytes(writes))
    os.replace("new", "state")


def check() -> None:
    for name in ["log", "state"][: 1 + bool(writes)]:
        with open(name, "rb") as file:
            assert file.read() == bytes(writes), name
    assert os.lseek(log, 0, os.SEEK_CUR) == shared[0] == len(writes)
    assert sum(name.startswith("folder-") for name in os.listdir()) == len(writes)


for line in sys.stdin:
    message = json.loads(line)
    body = message["body"]
    if body["type"] == "write":
        write(body["value"])
    check()

    value = writes[0 if "stale" in flags and writes[:1] == [2] else -1] if writes else None
    modified = os.stat("state").st_mtime_ns if writes else None
    seen = [time.time_ns(), os.urandom(4).hex(), os.getpid(), modified]
    reply = {"type": body["type"] + "_ok", "in_reply_to": body["msg_id"], "value": value, "seen": seen}
    print(json.dumps({"src": message["dest"], "dest": message["src"], "body": reply}), flush=True)
