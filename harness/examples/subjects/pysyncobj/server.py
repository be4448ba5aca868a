"""A key-value store on PySyncObj that answers HTTP requests and prints Raft events.

usage: server.py NAME HOST PORT NAME=RAFT_ADDRESS,... ENTRIES_BETWEEN_SNAPSHOTS BATCH_BYTES
"""

# The library has no type annotations.
# mypy: disable-error-code="import-not-found, attr-defined", allow-subclassing-any, allow-untyped-decorators

import json
import socketserver
import sys
import threading
import time
from http.server import BaseHTTPRequestHandler
from typing import Any

from observer import Observer
from tribunal_events import emit

try:
    from pysyncobj import SyncObj, SyncObjConf, SyncObjException, replicated
    from pysyncobj.transport import TCPTransport
except ImportError:
    sys.exit("PySyncObj is missing; install it with `pip install pysyncobj==0.3.17`")

NAME, HOST, PORT, MEMBERS, COMPACT, BATCH = sys.argv[1:]
ADDRESSES = dict(member.split("=") for member in MEMBERS.split(","))


class ObservedTransport(TCPTransport):
    """Reports each change before another node can hear of it, and keeps the effects of two messages apart."""

    def send(self, node: object, message: dict[str, object]) -> Any:
        observer.report(store)
        if message.get("serialized", ...) is None:
            # While it writes a snapshot, a leader repeats this message for 100 ms. Such a loop is slow in virtual time.
            time.sleep(0.01)
        return super().send(node, message)

    def _onMessageReceived(self, node: object, message: object) -> None:
        observer.report(store)
        super()._onMessageReceived(node, message)


class Store(SyncObj):
    def __init__(self) -> None:
        conf = SyncObjConf(
            journalFile="journal",
            fullDumpFile="snapshot",
            logCompactionMinEntries=int(COMPACT),
            appendEntriesBatchSizeBytes=int(BATCH),
            autoTick=False,
        )
        peers = [address for name, address in ADDRESSES.items() if name != NAME]
        super().__init__(ADDRESSES[NAME], peers, conf, transportClass=ObservedTransport)
        self.values: dict[str, object] = {}

    @replicated
    def apply(self, operation: dict[str, Any]) -> object:
        key = operation["key"]
        old = self.values.get(key)
        observer.report(self)
        # The old value also shows whether the states have diverged.
        emit("raft", "apply", index=self.raftLastApplied + 1, value=[operation, old])

        if operation["f"] == "read":
            return old
        if operation["f"] == "cas" and old != operation["old"]:
            return False
        self.values[key] = operation.get("value")
        return True


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    wbufsize = -1

    def log_message(self, format: str, *args: object) -> None:
        pass

    def do_POST(self) -> None:
        operation = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        try:
            # Clients give up first. An error would make a node that hangs look like a standby.
            status, reply = 200, store.apply(operation, sync=True, timeout=4)
        except SyncObjException as error:
            status, reply = 503, str(error.errorCode)

        body = json.dumps(reply).encode()
        self.send_response(status)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


class Server(socketserver.ThreadingTCPServer):
    allow_reuse_address = True
    daemon_threads = True


observer = Observer(ADDRESSES)
store = Store()
threading.Thread(target=Server((HOST, int(PORT)), Handler).serve_forever, daemon=True).start()
# Only this thread changes Raft's state.
while True:
    observer.report(store)
    store.doTick(0.05)
