//! What a search has to know about Multi-Paxos: ballots belong to nodes.

use super::state::MultiPaxos;
use super::{Config, Message, config::Reads, stable::Stable};
use crate::explored::{Explored, Names, SearchPreset, rank};
use crate::macros::presets;

impl Explored for MultiPaxos {
    const NAMES_MATTER: Names = Names::OfActors;

    const QUICK: &'static [SearchPreset] = presets! {
        "2-slots" "2 leaders, 2 slots"
            "--terms 6 --timeouts election=2 --grain exchanges --client 'write x 1' --client 'write x 2'";
        "reads" "reads that ask a quorum"
            "--terms 5 --timeouts election=2 --grain exchanges --client 'write x 1' --client 'read x' --set reads=quorum";
        "asked-again" "a client that retries"
            "--terms 5 --timeouts election=2 --resends 1 --grain exchanges --client 'append x 1'";
        "restart" "a crash of any node"
            "--terms 6 --timeouts election=2 --crashes 1 --grain exchanges --client 'write x 1'";
        "answers" "liveness after any faults"
            "--terms 5 --timeouts election=2 --grain exchanges --client 'write x 1' --finally 'read x'";
        "old-votes" "writes with two leaders"
            "--terms 5 --timeouts election=2,heartbeat=1 --grain exchanges --client 'write x 1' --client 'write x 2'";
        "sent-again" "client retries and a restart"
            "--nodes 2 --terms 2 --timeouts election=2 --grain exchanges --crashes 1 --resends 1 --client 'append x 1'";
        "local-reads" "each kind of command, and a restart"
            "--nodes 1 --terms 2 --timeouts election=2 --crashes 1 --client 'write x 1; write y 2; local-read x; local-read y; cas x 2 3; read y'";
        "lost-disk" "a node that recovers from the loss of its disk"
            "--terms 6 --timeouts election=3 --grain exchanges --begin 'fire n1 election' --begin 'crash n2 losing the whole disk' --begin 'restart n2' --client 'write x 1'";
        "3-leaders" "3 leaders in turn, each with a bare majority"
            "--timeouts 3 --grain turns --contacts 1 --client 'write x 1' --client 'write x 2'";
        "walks" "random walks on 3 nodes, with all faults"
            "--terms 8 --timeouts election=4,heartbeat=4 --crashes 1 --client 'write x 1; write x 2' --client 'read x; read x' --set reads=quorum --strategy random --max-states 250000";
    };

    const GRID: &'static [SearchPreset] = presets! {
        "2-ballots" "2 slots, 2 nodes that lead, 2 ballots"
            "--ballots 2 --timeouts any --grain exchanges --actors 2 --asks own --client 'write x 1' --client 'write x 2'";
        "2-leaders" "2 slots, 2 nodes that lead, 3 ballots"
            "--ballots 4 --timeouts any --grain exchanges --actors 2 --asks own --client 'write x 1' --client 'write x 2' --strategy dfs";
        "crash" "the same with a crash, 2 ballots"
            "--ballots 2 --timeouts any --grain exchanges --actors 2 --asks own --client 'write x 1' --client 'write x 2' --crashes 1 --strategy dfs";
        "answers-lost" "votes whose replies are lost"
            "--ballots 2 --timeouts any --grain exchanges --actors 2 --asks own --client 'write x 1' --client 'write x 2' --drops 2 --strategy dfs";
    };

    fn is_of_election(message: &Message) -> bool {
        matches!(
            message,
            Message::Prepare { .. } | Message::Promise { .. } | Message::Nack { .. }
        )
    }

    /// Renumbers the rounds of heartbeats, which are only compared with each other and with 0 for a node that answered
    /// none. This is possible only if none is in flight, and no read or lease waits for one.
    fn settled(config: &Config, node: &Self, _disk: &Stable, quiet: bool) -> Option<Self> {
        if !quiet || config.reads != Reads::Quorum || !node.leadership.reads.is_empty() {
            return None;
        }
        let mut settled = node.clone();
        let answered = settled.leadership.answered_rounds.iter_mut();
        let mut rounds: Vec<_> = answered.chain([&mut settled.round]).collect();
        rank(&mut rounds).then_some(settled)
    }
}
