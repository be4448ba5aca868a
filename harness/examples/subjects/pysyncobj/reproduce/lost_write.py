"""Shows without Tribunal or events that PySyncObj 0.3.17 can lose acknowledged writes, or hang (docs/findings.md).

The library is unmodified, and runs on a scripted transport. As on TCP, messages are neither reordered nor duplicated.
"""

# The library has no type annotations.
# mypy: disable-error-code="import-not-found", allow-subclassing-any

import tempfile
import time
from collections import defaultdict
from typing import Any

from pysyncobj import FAIL_REASON, SyncObj, SyncObjConf
from pysyncobj.batteries import ReplList
from pysyncobj.node import Node
from pysyncobj.transport import Transport


class Member(Transport):
    """A node whose messages wait until the test delivers them."""

    def __init__(self, name: str, **options: object) -> None:
        super().__init__(None, None, None)
        self.node, self.values = Node(name), ReplList()
        self.sent: dict[Node, list[dict[str, Any]]] = defaultdict(list)
        peers = [Node(other) for other in "abc" if other != name]
        conf = SyncObjConf(autoTick=False, raftMaxTimeout=0.5, **options)
        self.raft = SyncObj(self.node, peers, conf, [self.values], transport=self)
        for peer in peers:
            self._onNodeConnected(peer)

    def send(self, node: Node, message: dict[str, Any]) -> bool:
        self.sent[node].append(message)
        return True

    def tick(self) -> None:
        time.sleep(0.11)  # A heartbeat is due.
        self.raft.doTick()

    def deliver(self, to: "Member", count: int | None = None) -> None:
        for message in self.sent[to.node][:count]:
            to._onMessageReceived(self.node, message)
        del self.sent[to.node][:count]


def run(leader: Member, follower: Member) -> None:
    for _ in range(12):
        leader.tick()
        leader.deliver(follower)
        follower.deliver(leader)


def late_answer(compacts: bool, delivers_second: bool) -> Any:
    """The old entries arrive twice, as a snapshot or as one full batch. Returns the values after them."""
    a, b, c = map(Member, "abc")
    for _ in range(2):
        a.values.append("old" * 12_000)
    run(a, c)
    if compacts:
        a.raft.forceLogCompaction()
        run(a, c)

    # b has missed everything so far, and rejects two messages. From here on, c does not hear from a.
    a.sent[b.node].clear()
    outcomes = []
    a.values.append("new", callback=lambda _, outcome: outcomes.append(outcome))
    a.tick()
    a.tick()
    a.deliver(b)

    # a answers each rejection with the old entries and then the new one. b receives the first answer, and a commits.
    b.deliver(a, 1)
    a.tick()
    answer = len(a.sent[b.node])
    b.deliver(a, 1)
    a.tick()
    a.deliver(b, answer)
    b.deliver(a)
    a.tick()
    assert outcomes == [FAIL_REASON.SUCCESS]

    if delivers_second:
        a.deliver(b, answer - 1)

    # a fails, and b takes over.
    run(b, c)
    b.values.append("later")
    run(b, c)
    return b.values.rawData()[2:]


def partial_snapshot(ticks_between_chunks: bool) -> bool:
    """Returns whether a write is acknowledged that only a deposed leader ever had."""
    a, b, c = map(Member, "abc")
    run(a, b)
    outcomes = []
    a.values.append("lost", callback=lambda _, outcome: outcomes.append(outcome))
    a.tick()

    # b takes over while a is cut off, and compacts its log.
    run(b, c)
    b.values.append("one")
    b.values.append("two")
    run(b, c)
    b.raft.forceLogCompaction()
    run(b, c)
    a.sent.clear()
    b.sent[a.node].clear()

    # a rejects a heartbeat, and gets the snapshot in two messages.
    b.tick()
    b.deliver(a)
    a.deliver(b)
    b.tick()
    b.deliver(a, 1)
    if ticks_between_chunks:
        a.raft.doTick()
    b.deliver(a)
    a.raft.doTick()
    assert a.values.rawData() == b.values.rawData() == ["one", "two"]
    return outcomes == [FAIL_REASON.SUCCESS]


def restart_after_snapshot(compacts_journal_first: bool) -> Any:
    with tempfile.TemporaryDirectory() as folder:
        files = {"journalFile": f"{folder}/journal", "fullDumpFile": f"{folder}/snapshot", "useFork": False}
        a, b, c = Member("a"), Member("b", **files), Member("c")
        a.values.append("old")
        run(a, b)

        # a commits an entry that only b has too.
        outcomes = []
        a.values.append("new", callback=lambda _, outcome: outcomes.append(outcome))
        a.tick()
        a.tick()
        a.deliver(b)
        b.deliver(a)

        # One tick writes b's snapshot, and the next removes its entries from the journal.
        b.raft.forceLogCompaction()
        b.raft.doTick()
        if compacts_journal_first:
            b.raft.doTick()
        a.tick()
        assert outcomes == [FAIL_REASON.SUCCESS]

        # b restarts cleanly. Then a fails, and b takes over.
        b.raft.destroy()
        b = Member("b", **files)
        b.values.append("later")
        run(b, c)
        return b.values.rawData()


def deposed_leader_catches_up(value_bytes: int) -> bool:
    a, b, c = map(Member, "abc")
    run(a, b)
    a.values.append("uncommitted")
    a.tick()

    run(b, c)
    for _ in range(6):
        b.values.append("v" * value_bytes)
    run(b, c)
    a.sent.clear()
    b.sent[a.node].clear()

    # a rejects each batch, and its last rejection makes b start at the same index again.
    for _ in range(3):
        run(b, a)
    return bool(a.raft.raftCommitIndex == b.raft.raftCommitIndex)


for with_snapshot in (True, False):
    assert late_answer(with_snapshot, delivers_second=False) == ["new", "later"]
    assert late_answer(with_snapshot, delivers_second=True) == ["later"]
assert not partial_snapshot(ticks_between_chunks=False)
assert partial_snapshot(ticks_between_chunks=True)
assert restart_after_snapshot(compacts_journal_first=True) == ["old", "new", "later"]
assert restart_after_snapshot(compacts_journal_first=False) == ["old", "later"]
print("a late snapshot, a late batch, a partial snapshot and a restart have each lost an acknowledged write")
assert deposed_leader_catches_up(value_bytes=10)
assert not deposed_leader_catches_up(value_bytes=40_000)
print("a follower with a conflicting entry and a backlog of several batches has not caught up")
