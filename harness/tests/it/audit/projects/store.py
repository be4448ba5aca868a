"""store.py INDEX [PORT...]: a store over HTTP whose nodes forward all requests to the first.

It listens at its entry in the `ports` of config.json, or else at the given ports.
"""

import _thread
import json
import socket
import sys

index = int(sys.argv[1])
values: dict[str, str] = {}
with open("config.json") as config:
    ports = json.load(config)["ports"]


def answer(request: bytes) -> bytes:
    with open("requests", "ab") as log:
        log.write(request)

    if index > 0:
        with socket.socket() as leader:
            leader.connect(("127.0.0.1", ports[0]))
            leader.sendall(request)
            return leader.recv(4096)

    key, _, value = request.decode().split()[1][1:].partition("/")
    if value:
        values[key] = value
    body = values.get(key, "")
    return f"HTTP/1.0 {200 if body else 404} -\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode()


def serve(client: socket.socket) -> None:
    with client:
        try:
            client.sendall(answer(client.recv(4096)))
        except (OSError, IndexError):
            return


listeners = [socket.create_server(("127.0.0.1", int(port))) for port in sys.argv[2:] or [ports[index]]]
while True:
    _thread.start_new_thread(serve, (listeners[0].accept()[0],))
