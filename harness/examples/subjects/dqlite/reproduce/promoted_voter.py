"""Shows without Tribunal that a dqlite node that has missed its own promotion refuses to vote.

Exits with 0 if the bug shows, and the controls pass. See docs/findings.md.
"""

import contextlib
import sys
import time

sys.dont_write_bytecode = True

from bugs import COUNT, Node, cluster  # This also puts the subject's folder on the path.
from members import REMOVE, VOTER  # type: ignore[import-not-found]
from wire import ASSIGN  # type: ignore[import-not-found]

STANDBY = 1
REPLICATION_SECONDS = 2
RECOVERY_SECONDS = 30  # An election timeout is less than one.


def accepts_writes(nodes: list[Node]) -> bool:
    deadline = time.monotonic() + RECOVERY_SECONDS

    while time.monotonic() < deadline:
        for node in nodes:
            with contextlib.suppress(OSError):
                node.leader().execute(COUNT)
                return True
        time.sleep(1)
    return False


def recovers(misses_promotion: bool, fault: str) -> bool:
    """Promotes the third node. While that is down, the leader is killed, or is asked to remove the second node."""
    with cluster(3) as nodes:
        first, second, third = nodes
        first.lead()
        leader = first.leader()
        leader.ask(ASSIGN, third.index + 1, STANDBY)
        time.sleep(REPLICATION_SECONDS)

        if misses_promotion:
            third.kill()
        leader.ask(ASSIGN, third.index + 1, VOTER)
        time.sleep(REPLICATION_SECONDS)
        third.kill()

        if fault == "removal":
            with contextlib.suppress(OSError):  # The leader steps down, because it now needs the third node.
                leader.ask(REMOVE, second.index + 1)
        first.kill()  # This also discards the messages that it has queued for the third node.

        third.start()
        if fault == "removal":
            first.start()
        return accepts_writes(nodes)


def main() -> None:
    for fault, running in [("kill", "two of three nodes"), ("removal", "all nodes")]:
        control, missed = recovers(False, fault), recovers(True, fault)
        print(f"after a {fault}, with {running} up: recovers {control}; with a missed promotion, {missed}")

        if missed or not control:
            sys.exit("not reproduced")


if __name__ == "__main__":
    main()
