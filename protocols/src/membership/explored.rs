//! What a search has to know about membership: names decide between equal epochs.

use super::Message;
use super::state::Membership;
use crate::explored::{Explored, Names, SearchPreset};
use crate::macros::presets;

impl Explored for Membership {
    const NAMES_MATTER: Names = Names::OfActors;

    const QUICK: &'static [SearchPreset] = presets! {
        "failures" "failure detection, in the style of Redis Cluster"
            "--actors 2 --grain exchanges --timeouts tick=6 --set timeout_ticks=1 --set ping_ticks=1 --finally read";
        "slots" "2 masters take slots over"
            "--nodes 2 --grain exchanges --client 'take s0' --client 'take s1' --client 'take s0' --timeouts 2";
        "bad-requests" "slots and nodes that do not exist"
            "--nodes 2 --grain exchanges --client 'take s2; take s3; join n3; take s0' --timeouts 0";
        "newcomers" "two nodes join the only founder, and one takes a slot"
            "--grain exchanges --client 'join n3; join n2; take s1' --timeouts tick=1 --crashes 1 --set founders=1";
        "removal" "a member is removed"
            "--grain exchanges --client 'remove n3' --timeouts tick=2 --set timeout_ticks=8 --set ping_ticks=1";
        "swim-suspicions" "suspicions, in the style of SWIM"
            "--grain exchanges --timeouts 3 --set style=swim --finally read";
        "swim-restart" "the same with a crash"
            "--grain exchanges --timeouts 4 --crashes 1 --set style=swim";
        "swim-2" "2 members, more time"
            "--nodes 2 --grain exchanges --timeouts 6 --set style=swim";
        "slots-taken" "whether a slot can still be taken"
            "--nodes 2 --grain exchanges --client 'take s0' --timeouts 1 --finally 'take s0'";
        "replicas" "replicas beside masters"
            "--grain exchanges --timeouts tick=6 --set timeout_ticks=1 --set ping_ticks=1 --set replicas=1";
        "old-reports" "old failure reports, up to 6 actions"
            "--grain exchanges --timeouts tick=8 --set timeout_ticks=1 --set ping_ticks=1 --max-depth 6";
        "last-member" "all members are removed"
            "--nodes 2 --grain exchanges --client 'remove n2; remove n1' --client 'join n2' --timeouts tick=2";
        "one-master" "more slots than masters"
            "--grain exchanges --client 'take s1' --timeouts 0 --set replicas=2";
        "rejoin" "a member that joins, is removed and joins again"
            "--grain exchanges --client 'join n3; remove n3; join n3' --client 'join n3' --timeouts tick=1 --set founders=2";
        "walks" "random walks on 3 nodes, with all faults"
            "--timeouts any --crashes 1 --client 'take s0; remove n3' --client 'take s0; join n3' --strategy random --max-states 150000";
    };

    const GRID: &'static [SearchPreset] = presets! {
        "4-ticks" "3 masters, 4 ticks, one link cut at any time"
            "--nodes 3 --grain exchanges --timeouts tick=4 --partitions 1 --set timeout_ticks=1 --set ping_ticks=1";
        "lost-link" "3 masters, one link cut at any time, in the style of Redis Cluster"
            "--nodes 3 --grain exchanges --timeouts tick=6 --partitions 1 --set timeout_ticks=1 --set ping_ticks=1 --strategy dfs";
        "swim" "3 members, one link cut at any time, in the style of SWIM"
            "--nodes 3 --grain exchanges --timeouts 6 --partitions 1 --set style=swim --strategy dfs";
    };

    fn is_of_election(message: &Message) -> bool {
        matches!(message, Message::VoteRequest { .. } | Message::Vote { .. })
    }
}
