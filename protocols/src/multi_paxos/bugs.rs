//! Multi-Paxos's planted bugs. Each was a bug of a deployed system, or leaves out a rule of the papers.

use crate::bugs::{FoundBy, Hunt, planted_bugs};
use FoundBy::{Exploration, History, Scenario, Simulation};

planted_bugs! {
    /// A planted bug of Multi-Paxos; see [`BUGS`] for what each does.
    MultiPaxosBug:
    PreparesOneSlot "MP1" "prepares-one-slot"
        "A new leader runs phase 1 for the first open slot only, and proposes in all that follow."
        breaks ["MP3"], minimum "3 nodes, a change of leader, 1 slot in flight",
        source "Paxos Made Simple §3, \"phase 1 for all instances\" left out", found by [Simulation, Exploration],
        hunt Hunt { seeds: 20, ..Hunt::USUAL },
        explore "--terms 6 --timeouts election=2 --grain exchanges --client 'write x 1' --client 'write x 2'";
    FillsWithoutAdopting "MP2" "fills-without-adopting"
        "A new leader fills every open slot with a no-op, ignoring the votes in the promises."
        breaks ["PX5"], minimum "3 nodes, a change of leader",
        source "Paxos Made Simple §3", found by [Simulation, Exploration],
        hunt Hunt { seeds: 20, ..Hunt::USUAL },
        explore "--terms 6 --timeouts election=2 --grain exchanges --client 'write x 1' --client 'write x 2'";
    BallotNotChecked "MP3" "ballot-not-checked"
        "A deposed leader keeps proposing, and acceptors vote without checking the ballot."
        breaks ["PX3"], minimum "3 nodes, a partition",
        source "the common belief that a leader needs no check", found by [Simulation, Exploration],
        hunt Hunt { seeds: 20, ..Hunt::USUAL },
        explore "--terms 6 --timeouts election=2 --grain exchanges --client 'write x 1' --client 'write x 2'";
    OldVotesTakenForChosen "MP5" "old-votes-taken-for-chosen"
        "When a node learns that a prefix of slots is chosen, it treats its own votes from any ballot as the chosen \
         values."
        breaks ["MP2"], minimum "3 nodes, 2 leaders, a lost proposal",
        source "derived, as Raft's RF11; atomix/copycat#265", found by [Simulation, Exploration],
        hunt Hunt { seeds: 100, ..Hunt::USUAL },
        explore "--terms 5 --timeouts election=2,heartbeat=1 --grain exchanges --client 'write x 1' --client 'write x 2'";
    AppliesPastAHole "MP6" "applies-past-a-hole"
        "A node applies chosen commands in the order in which it learns them, skipping open slots."
        breaks ["MP2"], minimum "3 nodes, reordered messages",
        source "apache/iggy#4073, oxia-db/oxia#1239", found by [Simulation, Exploration],
        hunt Hunt { seeds: 20, ..Hunt::USUAL },
        explore "--terms 6 --timeouts election=2 --grain exchanges --client 'write x 1' --client 'write x 2'";
    MergedByPlace "MP7" "merged-by-place"
        "A new leader merges promised votes by list position instead of by slot, so all votes after a gap shift."
        breaks ["PX5", "PX4"], minimum "3 nodes, a hole in one acceptor's votes",
        source "Cjen1/OCons#21", found by [Simulation, Exploration],
        hunt Hunt { seeds: 20, ..Hunt::USUAL },
        explore "--terms 6 --timeouts election=2 --grain exchanges --client 'write x 1' --client 'write x 2'";
    LeaderReadsAlone "MP9" "leader-reads-alone"
        "A leader serves reads from its local state, without a lease or a quorum."
        breaks ["linearizability", "MP9"], minimum "3 nodes, a partition",
        source "Paxos Made Live §5.2; Burrows, Chubby (OSDI 2006)", found by [History, Exploration],
        hunt Hunt { nodes: 3, nemesis: "partition", set: &[("reads", "quorum")], seeds: 20, ..Hunt::USUAL },
        explore "--terms 5 --timeouts election=2 --grain exchanges --client 'write x 1' --client 'read x' --set reads=quorum";
    FollowerServesReads "MP10" "follower-serves-reads"
        "A follower serves reads from its local state, which may be stale."
        breaks ["linearizability", "MP9"], minimum "3 nodes, a delayed message",
        source "Ceph's monitors: a peon served state before the leader had invalidated it (commit fa1d957)",
        found by [History, Exploration],
        hunt Hunt { seeds: 20, ..Hunt::USUAL },
        explore "--terms 5 --timeouts election=2 --grain exchanges --client 'write x 1' --client 'read x' --set reads=quorum";
    WipedRejoinsAtOnce "MP11" "wiped-rejoins-at-once"
        "A node whose disk was lost takes part as an acceptor at once, with all its promises and votes forgotten."
        breaks ["PX3", "PX4", "PX1"], minimum "3 nodes, a lost disk",
        source "Paxos Made Live §5.1; palantir/atlasdb#1504, #1508", found by [Simulation],
        hunt Hunt { nodes: 3, nemesis: "wipe", seeds: 40, ..Hunt::USUAL };
    NoSessions "MP13" "no-sessions"
        "A command that was chosen in two slots, sent twice or proposed again by a new leader, is executed twice."
        breaks ["MP4", "linearizability"], minimum "3 nodes, a lost answer",
        source "Ongaro's dissertation §6.3; derived", found by [Simulation, History, Exploration],
        hunt Hunt { seeds: 60, ..Hunt::USUAL },
        explore "--terms 5 --timeouts election=2 --resends 1 --grain exchanges --client 'append x 1'";
    ReplyBeforeChosen "MP14" "reply-before-chosen"
        "A leader answers a command as soon as it has proposed it."
        breaks ["linearizability"], minimum "3 nodes, a crash or partition of the leader",
        source "derived from Paxos Made Simple §3", found by [History, Exploration],
        hunt Hunt { seeds: 20, ..Hunt::USUAL },
        explore "--terms 5 --timeouts election=2 --grain exchanges --client 'write x 1' --client 'read x' --set reads=quorum";
    PromiseNotDurable "MP15" "promise-not-durable"
        "A promise is remembered in memory only: after a restart the acceptor votes in lower ballots."
        breaks ["PX3"], minimum "3 nodes, 1 restart",
        source "Paxos Made Live §5.1", found by [Simulation, Exploration],
        hunt Hunt { nodes: 3, nemesis: "disk,partition", seeds: 40, ..Hunt::USUAL },
        explore "--terms 6 --timeouts election=2 --crashes 1 --grain exchanges --client 'write x 1'";
    ReadsBeforeInherited "MP16" "reads-before-inherited"
        "A new leader serves reads before what it inherited from its predecessors is chosen and applied."
        breaks ["linearizability"], minimum "3 nodes, a change of leader",
        source "derived, as Raft's RD2", found by [History],
        hunt Hunt { nodes: 3, nemesis: "kill,partition", set: &[("reads", "quorum")], seeds: 40, ..Hunt::USUAL };
    LeaseTooLong "MP17" "lease-too-long"
        "A lease lasts for the longest election timeout, although a follower may wait only for the shortest."
        breaks ["MP5"], minimum "3 nodes, a partition",
        source "derived from Paxos Made Live §5.2", found by [Simulation],
        hunt Hunt { nodes: 3, nemesis: "partition", set: &[("reads", "lease")], seeds: 20, ..Hunt::USUAL };
    SessionsForgotten "MP18" "sessions-forgotten"
        "A node that restarts has its objects again but not its clients' sessions, and executes repeated commands."
        breaks ["MP4", "MP6"], minimum "3 nodes, a restart, a lost answer",
        source "derived; Ongaro's dissertation §6.3: sessions are part of the replicated state", found by [Simulation],
        hunt Hunt { nodes: 3, nemesis: "kill,packet", seeds: 40, ..Hunt::USUAL };
    OldDiskCounts "MP19" "old-disk-counts"
        "A candidate counts a promise that was made on a disk that is lost, as the published recoveries do."
        breaks ["PX1"], minimum "3 nodes, a lost disk, a delayed promise",
        source "Michael, Ports, Sharma and Szekeres, DISC 2017, of Viewstamped Replication Revisited and others",
        found by [Scenario];
}
