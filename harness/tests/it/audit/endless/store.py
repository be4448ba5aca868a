"""A register that changes its habits after a while. usage: store.py PORT HABITS"""

import os
import socket
import sys
import threading
import time

port, habits = sys.argv[1:]
started = time.monotonic()


def flood() -> None:
    time.sleep(4)
    if "complains" in habits:
        print("checksum mismatch", flush=True)
    reader, writer = os.pipe()
    while True:
        os.write(writer, b"x")
        os.read(reader, 1)


def serve(peer: socket.socket) -> None:
    global value
    for line in peer.makefile("rb"):
        match line.split():
            case [b"write", new]:
                if "forgets" not in habits or time.monotonic() - started < 1:
                    value = new
                peer.sendall(b"OK\n")
            case _:
                peer.sendall(value + b"\n")


value = b"null"
if "floods" in habits:
    threading.Thread(target=flood).start()
listener = socket.create_server(("127.0.0.1", int(port)))
while True:
    threading.Thread(target=serve, args=[listener.accept()[0]]).start()
