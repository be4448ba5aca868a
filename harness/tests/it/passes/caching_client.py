"""A broken client of store.c: it sends its writes to the server, but answers reads from its own memory."""

import json
import socket
import sys

values = {}
for line in sys.stdin:
    call = json.loads(line)
    try:
        if call["f"] == "write":
            with socket.create_connection(("127.0.0.1", int(sys.argv[1]))) as server:
                server.sendall(f"PUT /{call['key']}/{call['value']}".encode())
                server.recv(100)
            values[call["key"]] = call["value"]
        kind = "ok" if call["f"] in ("read", "write") else "fail"
    except ConnectionError:
        kind = "fail"
    print(json.dumps({"type": kind, "value": values.get(call["key"])}), flush=True)
