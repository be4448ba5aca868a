"""Shows without Tribunal that a dqlite follower cannot catch up if it has installed a newer snapshot than its leader's.

Exits with 0 if the bug shows, and the control passes. See docs/findings.md.
"""

import sys
import time

sys.dont_write_bytecode = True

from bugs import COUNT, Node, cluster, wait_until
from promoted_voter import REPLICATION_SECONDS, accepts_writes

SNAPSHOT_ENTRIES = 32  # As in Node.start.


def snapshot(node: Node) -> int:
    """Returns the last index of the node's newest snapshot."""
    return max((int(path.name.split("-")[2]) for path in node.folder.glob("snapshot-*.meta")), default=0)


def write(node: Node) -> None:
    wait_until(lambda: node.leader().execute(COUNT) is None)
    time.sleep(0.1)


def write_until_snapshot(node: Node, index: int) -> None:
    while snapshot(node) < index:
        write(node)


def recovers(is_leader_behind: bool) -> bool:
    """Returns whether the second and third node accept writes without the first."""
    with cluster(3) as (first, second, third):
        # A node that catches up takes its snapshots at other indexes from then on.
        first.lead()
        second.kill()
        write_until_snapshot(first, SNAPSHOT_ENTRIES)
        for _ in range(SNAPSHOT_ENTRIES // 2):
            write(first)
        second.start()
        wait_until(lambda: snapshot(second))

        # The third node installs a snapshot, which replaces its whole log.
        third.kill()
        write_until_snapshot(first, 3 * SNAPSHOT_ENTRIES)
        third.start()
        wait_until(lambda: snapshot(third) == snapshot(first))
        time.sleep(REPLICATION_SECONDS)
        if not is_leader_behind:
            write_until_snapshot(second, snapshot(third))

        # A new leader that fails to reach it starts over with its own snapshot.
        third.kill()
        second.lead()
        time.sleep(REPLICATION_SECONDS)
        third.start()
        time.sleep(REPLICATION_SECONDS)

        first.kill()
        result = accepts_writes([second, third])
        print(f"snapshots at {snapshot(second)} (leader) and {snapshot(third)} (follower): writes succeed: {result}")
        return result


if __name__ == "__main__" and (not recovers(is_leader_behind=False) or recovers(is_leader_behind=True)):
    sys.exit("not reproduced")
