"""A client of the monitors' `config-key` commands, by librados (Debian's python3-rados).

usage: client.py CONFIGURATION HOST:PORT
"""

import errno
import json
import sys

import rados  # type: ignore[import-not-found]
from tribunal_client import DidNotHappen, serve  # type: ignore[import-not-found]

CONFIGURATION, ADDRESS = sys.argv[1:]
COMMANDS = {"read": "get", "write": "set", "delete": "rm"}


def carry_out(f: str, key: object, value: object) -> int | None:
    if f not in COMMANDS:
        raise DidNotHappen("unsupported")
    if cluster.state != "connected":
        cluster.connect()

    command = json.dumps({"prefix": f"config-key {COMMANDS[f]}", "key": str(key)})
    code, output, reason = cluster.mon_command(command, str(value).encode() if f == "write" else b"")
    if code != 0 and (f, -code) != ("read", errno.ENOENT):
        raise OSError(-code, reason)
    return int(output) if output else None


# With mon_host, librados would only learn the members there, and then choose any of them.
cluster = rados.Rados(conffile=CONFIGURATION, conf={"mon_host_override": f"[v2:{ADDRESS}]"})
serve(carry_out)
