"""Prints a clustered database file as Raft events. ovsdb(5) describes the format.

The file is only appended to, so it has all that the server did since its last snapshot, even replaced entries.
The copies from compact.sh have what came before.

usage: dump.py FOLDER
"""

import glob
import hashlib
import json
import sys
from collections.abc import Iterator
from typing import Any

from tribunal_events import digest, emit  # type: ignore[import-not-found]


def read_records(path: str) -> Iterator[dict[str, Any]]:
    """Stops at a record that a crash has torn, as the server does."""
    with open(path, "rb") as file:
        for header in file:
            body = file.readline()
            if header != f"OVSDB CLUSTER {len(body)} {hashlib.sha1(body).hexdigest()}\n".encode():
                return
            yield json.loads(body)


def dump(path: str, is_copy: bool) -> None:
    records = read_records(path)
    first = next(records, None)
    if first is None and not is_copy:
        sys.exit(f"{path} is not a clustered database")
    if first is None or "prev_index" not in first:
        return  # The server has not joined yet.

    emit("raft", "start")
    emit("raft", "snapshot", index=first["prev_index"], term=first["prev_term"])

    for record in records:
        term = record.get("term")
        if "index" in record:
            content = [record.get(field) for field in ("eid", "data", "servers", "election_timer")]
            value = digest(json.dumps(content, sort_keys=True).encode())
            emit("raft", "append", index=record["index"], term=term, value=value)
        elif "commit_index" in record:
            emit("raft", "commit", index=record["commit_index"])
        elif "leader" in record:
            emit("raft", "role", term=term, role="leader" if record["leader"] == first["server_id"] else "follower")
        # Copies are in no order, and may have a vote that never became durable.
        elif term is not None and not is_copy:
            emit("raft", "term", term=term)
            if "vote" in record:
                emit("raft", "vote", term=term, candidate=record["vote"])


for copy in sorted(glob.glob(f"{glob.escape(sys.argv[1])}.old.*")):
    dump(copy, is_copy=True)
dump(f"{sys.argv[1]}/kv.db", is_copy=False)
