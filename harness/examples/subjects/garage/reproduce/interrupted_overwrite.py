"""A client that disconnects before the reply to an overwrite can destroy the object.

It has to disconnect during the last round trip between the nodes. To imitate a slow network, the first node and its
peers take turns to run. The control has a smaller body, which Garage stores in a single step.
"""

import signal
import time

from cluster import Node, cluster

ROUND_TRIPS = range(7)
TURN_SECONDS = 0.3
SIZES = {"control": 3000, "test": 4000}


def take_turn(running: list[Node], paused: list[Node]) -> None:
    for node in paused:
        node.process.send_signal(signal.SIGSTOP)
    for node in running:
        node.process.send_signal(signal.SIGCONT)
    time.sleep(TURN_SECONDS)


def interrupt_overwrite(nodes: list[Node], size: int, round_trips: int) -> None:
    first, *peers = nodes
    key = f"{size}-{round_trips}"
    first.request("PUT", key, b"old".ljust(size))

    take_turn([first], peers)
    connection = first.send("PUT", key, b"new".ljust(size))
    time.sleep(TURN_SECONDS)
    for _ in range(round_trips):
        take_turn(peers, [first])
        take_turn([first], peers)

    # The peers perform the pending step, and their replies arrive after the client has gone.
    take_turn([], nodes)
    connection.close()
    take_turn(peers, [first])
    take_turn(nodes, [])


def main() -> None:
    with cluster() as nodes:
        for name, size in SIZES.items():
            for count in ROUND_TRIPS:
                interrupt_overwrite(nodes, size, count)
            time.sleep(3)

            for count in ROUND_TRIPS:
                bodies = [node.request("GET", f"{size}-{count}") or b"NoSuchKey" for node in nodes]
                print(f"{name}, disconnected after {count} round trips:", *(it.decode().strip() for it in bodies))


if __name__ == "__main__":
    main()
