//! What a search has to know about Paxos: ballots belong to nodes.

use super::state::Paxos;
use super::{Config, HardState, Message};
use crate::explored::{Explored, Names, SearchPreset};
use crate::macros::presets;

impl Explored for Paxos {
    const NAMES_MATTER: Names = Names::OfActors;

    const QUICK: &'static [SearchPreset] = presets! {
        "any-proposer" "clients that contact any node"
            "--nodes 2 --actors 2 --client 'propose 1' --client 'propose 2' --timeouts 1 --set refusals=false --set votes_to_all=false";
        "reads" "reads during proposals, and votes that go to all learners"
            "--nodes 2 --grain packets --client 'propose 1' --client 'read; read' --timeouts 0 --set votes_to_all=true";
        "late-promises" "reads that end with promises from before them"
            "--nodes 2 --client 'read' --client 'propose 1; read' --timeouts 0 --set votes_to_all=true";
        "reads-of-nothing" "liveness after reads that found no value"
            "--nodes 2 --client 'read; read' --timeouts 0 --set refusals=false --finally 'propose 1'";
        "refused" "acceptors that send rejections"
            "--nodes 2 --actors 2 --asks own --client 'propose 1' --client 'propose 2' --timeouts 1 --set votes_to_all=false";
        "restart" "a crash of any node"
            "--actors 1 --client 'propose 1' --client 'propose 2' --timeouts 0 --crashes 1 --set refusals=false --set votes_to_all=false";
        "answers" "liveness after any faults"
            "--nodes 2 --actors 2 --asks own --client 'propose 1' --timeouts 1 --set refusals=false --finally 'read'";
        "2-proposers-restart" "every order and loss of packets: 2 proposers, a crash"
            "--actors 2 --asks own --client 'propose 1' --client 'propose 2' --timeouts 0 --crashes 1 --set refusals=false --set votes_to_all=false --max-states 400000";
        "progress" "whether anything is ever chosen"
            "--nodes 2 --actors 1 --client 'propose 1' --timeouts 0 --finally 'propose 2'";
        "walks" "random walks on 3 nodes, with all faults"
            "--ballots 6 --timeouts any --crashes 1 --client 'propose 1; read' --client 'propose 2; read' --strategy random --max-states 250000";
    };

    const GRID: &'static [SearchPreset] = presets! {
        "every-order" "every order and loss of packets: 3 acceptors, 2 proposers, 3 ballots"
            "--ballots 4 --asks own --actors 2 --client 'propose 1' --client 'propose 2' --timeouts round=any,0 --set refusals=false --set votes_to_all=false";
        "safety" "every step of the proof: 3 acceptors, 2 proposers, 3 ballots, late and lost packets"
            "--ballots 4 --asks own --actors 2 --client 'propose 1' --client 'propose 2' --timeouts round=any,0 --grain exchanges --contacts 1 --late 2 --drops 1 --set refusals=false --set votes_to_all=false";
        "2-ballots" "every step of the proof, 3 acceptors, 2 proposers, 2 ballots"
            "--ballots 2 --asks own --actors 2 --client 'propose 1' --client 'propose 2' --timeouts round=any,0 --set refusals=false --set votes_to_all=false";
        "3-ballots" "every step of the proof, 3 acceptors, 2 proposers"
            "--ballots 4 --asks own --actors 2 --client 'propose 1' --client 'propose 2' --timeouts round=any,0 --set refusals=false --set votes_to_all=false --strategy dfs --properties=-FPX";
        "4-ballots" "agreement, 3 acceptors, 2 proposers, each ballot at once; what some wrong rules need to show"
            "--ballots 5 --grain rounds --asks own --actors 2 --client 'propose 1' --client 'propose 2' --timeouts round=any,0 --set refusals=false --set votes_to_all=false --strategy dfs --properties PX1,PX2,PX6,PX7,PX8";
        "5-acceptors" "agreement, 5 acceptors, 2 proposers, 3 ballots"
            "--nodes 5 --ballots 6 --grain rounds --contacts 2 --asks own --actors 2 --client 'propose 1' --client 'propose 2' --timeouts round=any,0 --set refusals=false --set votes_to_all=false --strategy dfs --properties PX1,PX7";
        "crash" "a crash anywhere, also between two effects of a step"
            "--ballots 2 --asks own --actors 2 --client 'propose 1' --client 'propose 2' --timeouts round=any,0 --set refusals=false --set votes_to_all=false --strategy dfs --crashes 1 --crash-within-steps --properties=-FPX";
        "refusals" "acceptors that send rejections, and votes that go to all learners"
            "--ballots 2 --asks own --actors 2 --client 'propose 1' --client 'propose 2' --timeouts round=1,0 --strategy dfs --properties PX1,PX3,PX7";
        "later-ballots" "2 proposers, one of which tries again"
            "--actors 2 --asks own --client 'propose 1' --client 'propose 2' --ballots 4 --timeouts round=1 --set refusals=false --set votes_to_all=false";
        "2-acceptors" "2 proposers, every order of packets"
            "--nodes 2 --actors 2 --asks own --client 'propose 1' --client 'propose 2' --timeouts 1 --set refusals=false --set votes_to_all=false";
        "3-acceptors" "2 proposers, 3 acceptors"
            "--actors 2 --asks own --client 'propose 1' --client 'propose 2' --timeouts 0 --set refusals=false --set votes_to_all=false";
    };

    /// Returns whether a message belongs to phase 1.
    fn is_of_election(message: &Message) -> bool {
        matches!(
            message,
            Message::Prepare { .. } | Message::Promise { .. } | Message::Refused { .. }
        )
    }

    /// Resets the proposer's back-off. It only decides how long the proposer waits, and a search has no time.
    fn settled(_config: &Config, node: &Self, _disk: &HardState, _quiet: bool) -> Option<Self> {
        let mut settled = node.clone();
        settled.proposer.forget_patience().then_some(settled)
    }
}
