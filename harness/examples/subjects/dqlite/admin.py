"""Forms the cluster, prints each new leader, or makes a node the leader.

usage: admin.py HOST:PORT,HOST:PORT,… setup | leader | transfer INDEX      INDEX counts from 0
"""

import contextlib
import sys
import time

from wire import ADD, ASSIGN, TRANSFER, Connection, connect_to_leader

NODES = sys.argv[1].split(",")
VOTER = 0


def setup() -> None:
    leader = connect_to_leader(NODES[0], timeout=20)
    for number, address in enumerate(NODES[1:], 2):
        leader.ask(ADD, number, address)
        leader.ask(ASSIGN, number, VOTER)
    leader.execute("CREATE TABLE lists (key TEXT, element INTEGER); CREATE INDEX by_key ON lists (key)")
    leader.execute("CREATE TABLE reads AS SELECT 0 AS count")


def print_leaders() -> None:
    last = 0
    print("n1", flush=True)
    while True:
        time.sleep(0.2)
        for index in sorted(range(len(NODES)), key=lambda index: index != last):
            with contextlib.suppress(OSError):
                if Connection(NODES[index], timeout=0.1).leader() == NODES[index]:
                    if index != last:
                        print(f"n{index + 1}", flush=True)
                    last = index
                    break


def transfer() -> None:
    index = int(sys.argv[3])
    try:
        connect_to_leader(NODES[index], timeout=1).ask(TRANSFER, index + 1)
    except OSError as error:  # The node leads already, or another fault is in the way.
        print(f"no transfer: {error}", file=sys.stderr)


{"setup": setup, "leader": print_leaders, "transfer": transfer}[sys.argv[2]]()
