//! The protocols of this crate.

use super::Protocol;
use crate::any::{Implementation, implementation, varied};
use crate::contract::Node;
use crate::gossip::{self, Gossip};
use crate::membership::{self, Membership};
use crate::multi_paxos::{self, MultiPaxos};
use crate::paxos::{self, Paxos};
use crate::primary_backup::{self, PrimaryBackup};
use crate::raft::{self, Raft};
use crate::two_phase_commit::{self, TwoPhaseCommit};
use crate::variation::Variation;
use crate::zab::{self, Zab};

/// Defines the tables. Each row has a protocol's node type, its module, its legal variations, and a description.
macro_rules! protocols {
    ($($nodes:ident in $module:ident [$($variation:ident),*]: $about:literal;)*) => {
        /// The protocols of this crate.
        pub const PROTOCOLS: &[Protocol] = &[$(Protocol {
            name: $nodes::NAME,
            about: $about,
            bugs: $module::bugs::BUGS,
            probes: $module::PROBES,
        }),*];

        /// The implementations of these protocols. (As a static, their code would be compiled into each test of this
        /// crate.)
        pub(super) const IMPLEMENTATIONS: [&dyn Implementation; PROTOCOLS.len()] =
            [$(implementation::<$nodes>()),*];

        /// Returns the legal variations of these protocols, each with an implementation that has it on.
        pub fn variations() -> Vec<(Variation, &'static dyn Implementation)> {
            vec![$($((Variation::$variation, varied::<$nodes>(Variation::$variation)),)*)*]
        }
    };
}

protocols! {
    PrimaryBackup in primary_backup [SkipNumbers, Batch, PersistEarly]:
        "One primary orders the operations, and acknowledges each when all members of its view have it. A majority can \
         agree on another view. A node that was left out joins again, after its log was truncated by view. With \
         view_change=false, there is only one view, and a single backup that is down blocks it. (Alsberg and Day, \
         1976; Oki and Liskov, 1988; Kafka's KIP-101.)";
    Raft in raft [SkipNumbers, Batch, SendMore]:
        "A replicated log with one elected leader: elections with pre-vote, replication with fast backtracking, client \
         sessions, and linearizable reads by ReadIndex. (Ongaro and Ousterhout, ATC 2014; Ongaro's dissertation, \
         2014.)";
    Paxos in paxos [SkipNumbers, Retransmit, PersistEarly]:
        "Nodes agree on one value: each is a proposer, an acceptor and a learner, writes ballots to disk before it \
         uses them, and backs off at random. The quorums of the two phases may differ. Clients are told which value \
         was chosen, whoever proposed it. (Lamport, Paxos Made Simple, 2001; Howard, Malkhi and Spiegelman, Flexible \
         Paxos, OPODIS 2016.)";
    MultiPaxos in multi_paxos [SkipNumbers, Batch, PersistEarly]:
        "A replicated log in which each slot is an instance of Paxos, with phase 1 once for all open slots, phase 2 \
         for several at once, client sessions, recovery of a node whose disk was lost, and linearizable reads by a \
         quorum or, if clocks keep a bound, by a lease. (Lamport, Paxos Made Simple, 2001; Chandra and others, Paxos \
         Made Live, PODC 2007.)";
    Gossip in gossip [SkipNumbers, SendMore]:
        "Updates spread from node to node by anti-entropy (push, pull, push-pull) and rumour mongering, for \
         last-writer-wins registers and counters that lose nothing. The only promise is that nodes agree in the end. \
         `tribunal spread` measures how fast. (Demers et al., PODC 1987.)";
    TwoPhaseCommit in two_phase_commit [SkipNumbers, SendMore, Retransmit]:
        "A bank with accounts on several nodes: a transfer commits on all of them or on none, and a read sees all \
         accounts at the same time. It has locks, durable votes, durable decisions (logged, presumed abort, or by a \
         backup coordinator), and recovery. It blocks while the only node that can decide is down. (Gray, 1978; Gray \
         and Lamport, TODS 2006.)";
    Membership in membership [SkipNumbers, SendMore]:
        "Nodes find out by gossip who is a member and who has failed, in one of two styles: as in Redis Cluster (a \
         majority of masters agrees on who has failed; slots have configuration epochs) or as in SWIM (direct and \
         indirect pings, suspicion, refutation by incarnations). (cluster_legacy.c of Redis; Das, Gupta and Motivala, \
         DSN 2002.)";
    Zab in zab [SkipNumbers, Batch, Retransmit]:
        "Atomic broadcast by one primary after another: fast leader election, discovery of an epoch, synchronisation \
         of histories (DIFF, TRUNC, SNAP), broadcast, snapshots, weighted and hierarchical quorums, and ordered reads. \
         (Junqueira, Reed and Serafini, DSN 2011; ZooKeeper.)";
}
