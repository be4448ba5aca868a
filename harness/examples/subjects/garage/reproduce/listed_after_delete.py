"""A listing shows a deleted object if it asks a replica that missed the deletion.

The control is a GET from the same node, of another object that was deleted at the same time.
"""

import time

from cluster import cluster

KEYS = ["control", "listed"]

if __name__ == "__main__":
    with cluster() as (first, _, third):
        for key in KEYS:
            first.request("PUT", key, b"data")
        time.sleep(1)

        third.kill()
        for key in KEYS:
            first.request("DELETE", key)
        third.start()

        print("control: GET finds a deleted object:", third.request("GET", "control") is not None)
        print("test: the listing has a deleted object:", b"<Key>listed<" in (third.request("GET", "") or b""))
