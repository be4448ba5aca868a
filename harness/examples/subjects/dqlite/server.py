"""Runs a node of libdqlite in the current folder. Node 1 starts the cluster, and admin.py adds the others.

usage: server.py INDEX LISTEN ADDRESS SNAPSHOT_ENTRIES      INDEX counts from 0
"""

import ctypes
import os
import signal
import sys

LIBRARY = ctypes.CDLL("libdqlite.so.0")
LIBRARY.dqlite_node_errmsg.restype = ctypes.c_char_p
NODE = ctypes.c_void_p()


def call(name: str, *arguments: object) -> None:
    if code := LIBRARY[f"dqlite_node_{name}"](*arguments):
        print(f"dqlite_node_{name} failed with {code}: {LIBRARY.dqlite_node_errmsg(NODE).decode()}", file=sys.stderr, flush=True)
        os._exit(1)


index, listen, address, entries = sys.argv[1:]
signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])

call("create", ctypes.c_uint64(int(index) + 1), address.encode(), os.getcwdb(), ctypes.byref(NODE))
call("set_bind_address", NODE, listen.encode())
call("set_network_latency_ms", NODE, 30)  # The election timeout is 15 times as long.
call("set_snapshot_params", NODE, int(entries), int(entries))
call("set_busy_timeout", NODE, 500)
call("start", NODE)

signal.sigwait([signal.SIGTERM])
call("stop", NODE)
