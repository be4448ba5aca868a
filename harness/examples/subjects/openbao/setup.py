"""Initializes the cluster, mounts a key-value store, and waits until all nodes vote.

usage: setup.py HOST:PORT,HOST:PORT,…
"""

import http.client
import json
import sys
import time
from typing import Any

NODES = sys.argv[1].split(",")


def ask(token: str, path: str, body: object = None) -> Any:
    """Repeats a request to the first node until it succeeds."""
    while True:
        server = http.client.HTTPConnection(NODES[0])
        method, payload = ("POST", json.dumps(body)) if body else ("GET", None)
        server.request(method, f"/v1/{path}", payload, {"X-Vault-Token": token})
        reply = server.getresponse()
        text = reply.read()
        if reply.status < 300:
            return json.loads(text or "null")
        print(path, reply.status, text, flush=True)
        time.sleep(0.5)


def voters(token: str) -> int:
    servers = ask(token, "sys/storage/raft/configuration")["data"]["config"]["servers"]
    return sum(server["voter"] for server in servers)


root = ask("", "sys/init", {"recovery_shares": 1, "recovery_threshold": 1})["root_token"]
ask(root, "sys/storage/raft/autopilot/configuration", {"server_stabilization_time": "1s"})
ask(root, "auth/token/create", {"id": "test-token"})
ask(root, "sys/mounts/kv", {"type": "kv"})
while voters(root) < len(NODES):
    time.sleep(0.5)
