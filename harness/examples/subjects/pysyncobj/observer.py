"""Reports the state of a SyncObj as Raft events, without changing it.

The library rewrites entries that it already has, both when it compacts and when a message repeats them. So events are
the differences between two states, and not the calls to the journal.
"""

from typing import Any

from tribunal_events import digest, emit  # type: ignore[import-not-found]

# The command, index and term.
Entry = tuple[bytes, int, int]
ROLES = ("follower", "candidate", "leader")


def snapshot_of(log: list[Entry]) -> tuple[int, int]:
    """Returns an index and a term. A compacted log begins with the last two entries of its snapshot."""
    return log[1][1:] if len(log) > 1 and log[0][1] > 1 else (0, 0)


def report_log(old: list[Entry], new: list[Entry]) -> None:
    if old and new and new[-1][1] < old[-1][1]:
        emit("raft", "truncate", index=new[-1][1] + 1)

    if not old or snapshot_of(old) != snapshot_of(new):
        index, term = snapshot_of(new)
        emit("raft", "snapshot", index=index, term=term)

    known = set(old)
    first_change = next((place for place, entry in enumerate(new) if entry not in known), len(new))
    for command, index, term in new[first_change:]:
        emit("raft", "append", index=index, term=term, value=digest(command))


class Observer:
    def __init__(self, addresses: dict[str, str]) -> None:
        self.names = {address: name for name, address in addresses.items()}
        self.log: list[Entry] = []
        self.reported: dict[str, object] = {}
        emit("raft", "configuration", voters=list(addresses))

    def report_change(self, event: str, **fields: object) -> None:
        if self.reported.get(event) != fields:
            self.reported[event] = fields
            emit("raft", event, **fields)

    def report(self, raft: Any) -> None:
        term = raft.raftCurrentTerm
        self.report_change("term", term=term)
        if candidate := raft._SyncObj__votedForNodeId:
            self.report_change("vote", term=term, candidate=self.names[candidate])
        self.report_change("role", term=term, role=ROLES[raft._SyncObj__raftState])

        log = raft._SyncObj__raftLog[:]
        if log != self.log:
            report_log(self.log, log)
            self.log = log
        if log:
            # When the log gets shorter, the library lowers its commit index only afterwards.
            self.report_change("commit", index=min(raft.raftCommitIndex, log[-1][1]))
