#!/usr/bin/env python3
"""Writes, leases, compacts and watches a few keys. Each result has the revisions that guarantees.py checks.

usage: watcher.py HOST:PORT,HOST:PORT,… FIRST with-progress|plain|none      FIRST counts from 0
"""

import http.client
import json
import random
import sys
from typing import Any

from gateway import Etcd, decoded, encoded
from tribunal_client import DidNotHappen, serve

Json = dict[str, Any]

ETCD = Etcd(sys.argv[1], int(sys.argv[2]), timeout=2)
WATCHES = sys.argv[3]
KEYS = ["a", "b", "c"]
ALL_KEYS = {"key": encoded("a"), "range_end": encoded("z")}
# A watch ends when no response has come for this many seconds, or after this many responses.
SILENCE, RESPONSES_MAX = 0.15, 8


def revision(answer: Json) -> int:
    return int(answer["header"].get("revision", 0))


def current_revision() -> int:
    try:
        return revision(ETCD.ask("kv/range", {"key": encoded("a")}))
    except (OSError, http.client.HTTPException) as error:
        raise DidNotHappen(str(error)) from error


def recent(current: int) -> int:
    """Returns the current revision or an earlier one. Small distances are the most likely."""
    return max(2, current - random.randrange(1 << random.randrange(5)))


def put(key: str, lease: str = "0") -> Json:
    return {"key": encoded(key), "value": encoded(random.getrandbits(32)), "lease": lease}


def watch() -> Json:
    """Returns the first revision of a watch, and its responses: events, or a revision as progress."""
    start = recent(current_revision() + 2)
    requests: list[Json] = [{"create_request": {**ALL_KEYS, "start_revision": start}}]
    if WATCHES == "with-progress" and random.randrange(2):
        requests.append({"progress_request": {}})

    responses: list[Json] = []
    connection = ETCD.connected()
    try:
        connection.request("POST", "/v3/watch", "\n".join(map(json.dumps, requests)))
        stream = connection.getresponse()
        connection.sock.settimeout(SILENCE)
        while len(responses) < RESPONSES_MAX:
            result = json.loads(stream.readline()).get("result", {"canceled": True})
            if result.get("canceled") or result.get("compact_revision"):
                break
            if "events" in result:
                events = [(event["kv"], event.get("type", "PUT").lower()) for event in result["events"]]
                responses.append({"events": [[int(kv["mod_revision"]), kind, decoded(kv["key"])] for kv, kind in events]})
            elif not result.get("created"):
                responses.append({"progress": revision(result)})
    except (OSError, http.client.HTTPException, ValueError):
        pass  # A watch has no end of its own, and what has arrived counts.
    finally:
        connection.close()
    return {"start": start, "responses": responses}


def carry_out(f: str, _key: None, _value: None) -> Json:
    one, other = random.sample(KEYS, 2)
    if f == "watch" and WATCHES != "none":
        return watch()
    if f in ("read", "watch"):
        return {"revision": current_revision(), "changes": []}
    if f == "defragment":
        ETCD.ask("maintenance/defragment", {})
        return {}
    if f == "compact":
        compacted = recent(current_revision())
        try:
            ETCD.ask("kv/compaction", {"revision": compacted, "physical": bool(random.randrange(2))})
        except ConnectionError as error:
            if "revision" in str(error):  # It was compacted already, or does not exist yet.
                raise DidNotHappen(str(error)) from error
            raise
        return {"compacted": compacted}
    if f == "delete":
        answer = ETCD.ask("kv/deleterange", {"key": encoded(one)})
        return {"revision": revision(answer), "changes": [["delete", one]] if answer.get("deleted") else []}
    if f == "txn":
        requests = [{"requestPut": put(one)}, {"requestDeleteRange": {"key": encoded(other)}}]
        answer = ETCD.ask("kv/txn", {"success": requests})
        deleted = answer["responses"][1]["response_delete_range"].get("deleted")
        return {"revision": revision(answer), "changes": [["put", one]] + ([["delete", other]] if deleted else [])}

    lease = ETCD.ask("lease/grant", {"TTL": 1})["ID"] if f == "lease" else "0"
    return {"revision": revision(ETCD.ask("kv/put", put(one, lease))), "changes": [["put", one]]}


serve(carry_out)
