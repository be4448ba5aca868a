#!/usr/bin/env python3
"""Has the other members of etcd replace this one, which has lost everything, and prints the members for --initial-cluster.

usage: replace.py HOST:PORT,HOST:PORT,… --initial-advertise-peer-urls URL --initial-cluster NAME=URL,… …
"""

import sys
import time

from gateway import Etcd, encoded, first_value


def argument(name):
    return sys.argv[sys.argv.index(name) + 1]


URL = argument("--initial-advertise-peer-urls")
ETCD = Etcd(sys.argv[1], 0, timeout=2)
JOINING = encoded("joining")


def replaced():
    """The members with this one anew. One joins at a time, because it is refused if others came or went before it starts."""
    lease = ETCD.ask("lease/grant", {"TTL": 3})["ID"]
    free = {"key": JOINING, "target": "CREATE", "create_revision": 0}
    take = {"request_put": {"key": JOINING, "value": encoded(URL), "lease": lease}}
    ETCD.ask("kv/txn", {"compare": [free], "success": [take]})
    # An earlier attempt of this member may still hold the key.
    if first_value(ETCD.ask("kv/range", {"key": JOINING})) != URL:
        raise RuntimeError("another member is joining")
    try:
        for member in ETCD.ask("cluster/member/list", {})["members"]:
            if member["peerURLs"] == [URL]:
                ETCD.ask("cluster/member/remove", {"ID": member["ID"]})
        return ETCD.ask("cluster/member/add", {"peerURLs": [URL]})["members"]
    except Exception:
        ETCD.ask("lease/revoke", {"ID": lease})
        raise


while True:
    try:
        urls = [url for member in replaced() for url in member["peerURLs"]]
        break
    except Exception as error:  # there may be no quorum for a while
        print(error, file=sys.stderr, flush=True)
        time.sleep(0.2)
print(",".join(one for one in argument("--initial-cluster").split(",") if one.split("=")[1] in urls))
