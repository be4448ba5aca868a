//! Gossip's planted bugs. Each was a bug of a real system, or is a common misunderstanding of gossip.

use crate::bugs::{FoundBy, Hunt, planted_bugs};
use FoundBy::{Exploration, History, Scenario, Simulation, Statistics};

planted_bugs! {
    /// A planted bug of gossip; see [`BUGS`] for what each does.
    GossipBug:
    TiesNotBroken "GD1" "ties-not-broken"
        "Equal timestamps have no tie-breaker, so each node keeps its own record."
        breaks ["convergence"], minimum "2 nodes, 2 concurrent writes",
        source "derived: `if P.time > Q.time`, and nothing for equal times", found by [History, Scenario, Exploration],
        hunt Hunt { nodes: 3, nemesis: "none", seeds: 40, ..Hunt::USUAL },
        explore "--nodes 2 --grain exchanges --client 'write x 1' --client 'write x 2' --timeouts 3 --finally 'final-read x'";
    ElseBranchCopies "GD2" "else-branch-copies"
        "A peer's reply is copied without comparing timestamps, so concurrent exchanges swap values, and an old \
         value overwrites a new one."
        breaks ["GI2", "GI5", "convergence"], minimum "2 nodes, 2 exchanges at once",
        source "derived: `else P.value = Q.value`", found by [Simulation, Scenario, Exploration],
        hunt Hunt { nodes: 3, nemesis: "none", seeds: 20, ..Hunt::USUAL },
        explore "--nodes 2 --grain exchanges --client 'write x 1' --client 'write x 2' --timeouts 3";
    NoAntiEntropy "GD3" "no-anti-entropy"
        "Each node forwards an update only once, so a node that misses it never gets it."
        breaks ["convergence", "GI3"], minimum "5 nodes, fan-out 2",
        source "derived: \"in theory all nodes receive it\"; Demers et al. §1.4", found by [History, Statistics, Exploration],
        hunt Hunt { seeds: 20, ..Hunt::USUAL },
        explore "--nodes 2 --grain exchanges --client 'write x 1' --client 'write x 2' --timeouts 3 --finally 'final-read x'";
    SamePeerAlways "GD4" "same-peer-always"
        "The peer is the same in every round, as with a seed that is a constant: the nodes form a ring, and an update \
         takes as many rounds as there are nodes."
        breaks ["GI3"], minimum "64 nodes",
        source "derived", found by [Statistics];
    WrongPeerExcluded "GD5" "wrong-peer-excluded"
        "An off-by-one error skips the node after a rumour's sender, and may choose the sender or the node itself."
        breaks ["GI6"], minimum "10 nodes, fan-out 3",
        source "derived", found by [Statistics];
    SeenBeforeApplied "GD6" "seen-before-applied"
        "A record is marked as seen before it is written, so after a crash in between the node never accepts it again."
        breaks ["convergence", "GI2"], minimum "2 nodes, a crash between two writes",
        source "derived", found by [History, Scenario, Exploration],
        hunt Hunt { nodes: 3, seeds: 100, ..Hunt::USUAL },
        explore "--nodes 2 --grain exchanges --client 'write x 1' --timeouts 2 --crashes 1 --crash-within-steps --finally 'final-read x'";
    NoTombstone "GD7" "no-tombstone"
        "A delete leaves no tombstone, so the next exchange brings the record back."
        breaks ["GI5", "convergence"], minimum "2 nodes, a write, a delete",
        source "zalando/bifrost#1867 (review), quickwit-oss/chitchat#122",
        found by [Simulation, Scenario, Exploration],
        hunt Hunt { nodes: 3, nemesis: "none", seeds: 20, ..Hunt::USUAL },
        explore "--nodes 2 --grain exchanges --client 'write x 1; delete x' --timeouts 4";
    CollectsEarly "GD8" "collects-early"
        "A tombstone is discarded once one other node has it, instead of all of them."
        breaks ["GI5", "convergence"], minimum "3 nodes, one of them cut off",
        source "scylladb#3560, scylladb#8970, akka.net#8484", found by [Simulation, Scenario, Exploration],
        hunt Hunt { nodes: 3, seeds: 100, ..Hunt::USUAL },
        explore "--grain exchanges --client 'write x 1; delete x' --timeouts 4";
    ClockHearsNothing "GD9" "clock-hears-nothing"
        "Timestamps come from the local clock alone, so a write on a node with a slow clock loses to the value that \
         it has just read."
        breaks ["convergence", "GI5"], minimum "2 nodes, clocks that differ",
        source "ekv#7: times are compared as if there were one clock",
        found by [Simulation, History, Scenario, Exploration],
        hunt Hunt { nodes: 3, nemesis: "kill,clock", seeds: 40, ..Hunt::USUAL },
        explore "--nodes 2 --grain exchanges --asks own --client 'write x 1; write x 2' --client 'read x; write x 3' --timeouts 2 --finally 'final-read x'";
    SharesAdded "GD10" "shares-added"
        "A node's share of a counter is added instead of replaced, so a duplicate counts twice."
        breaks ["GI1", "GI4", "convergence"], minimum "2 nodes, 2 increments",
        source "derived: a merge that is not idempotent", found by [Simulation, Exploration],
        hunt Hunt { nodes: 3, nemesis: "none", seeds: 20, ..Hunt::USUAL },
        explore "--nodes 2 --grain exchanges --client 'add +x 1' --client 'add +x 2' --timeouts 3";
    ValueWithoutItsTime "GD11" "value-without-its-time"
        "A newer value is copied without its timestamp, so it looks as old as the value that it replaced."
        breaks ["GI4", "GI1"], minimum "2 nodes, 2 writes",
        source "derived: `Q.value = P.value`", found by [Simulation, Exploration],
        hunt Hunt { nodes: 3, nemesis: "none", seeds: 20, ..Hunt::USUAL },
        explore "--nodes 2 --grain exchanges --client 'write x 1' --client 'write x 2' --timeouts 3";
    OwnWritesNotDurable "GD12" "own-writes-not-durable"
        "Writes are kept only in memory, so a crash loses them and their timestamps are reused."
        breaks ["GI4", "GI5", "convergence"], minimum "2 nodes, 1 restart",
        source "derived; basho/riak_kv#679 is such a reuse of an actor's counter", found by [Simulation, History, Exploration],
        hunt Hunt { nodes: 3, nemesis: "kill", seeds: 20, ..Hunt::USUAL },
        explore "--nodes 2 --grain exchanges --client 'write x 1' --client 'write x 2' --timeouts 2 --crashes 1 --set rumours=off";
    RetriesMadeAgain "GD13" "retries-made-again"
        "A retried request is applied again, so an increment counts twice."
        breaks ["convergence"], minimum "1 node, a lost answer",
        source "derived; Ongaro's dissertation §6.3 for logs", found by [History, Exploration],
        hunt Hunt { nodes: 3, nemesis: "packet", seeds: 20, ..Hunt::USUAL },
        explore "--nodes 2 --grain exchanges --resends 1 --asks own --client 'add +x 1' --timeouts 2 --finally 'final-read +x'";
}
