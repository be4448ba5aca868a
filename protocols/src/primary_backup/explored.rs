//! What a search has to know about primary-backup: views belong to nodes.

use super::{Message, PrimaryBackup};
use crate::explored::{Explored, Names, SearchPreset};
use crate::macros::presets;

impl Explored for PrimaryBackup {
    const NAMES_MATTER: Names = Names::OfActors;

    const QUICK: &'static [SearchPreset] = presets! {
        "2-nodes" "a primary and its backup"
            "--nodes 2 --grain exchanges --client 'write x 1' --client 'read x' --timeouts view=1,heartbeat=1";
        "view-changes" "2 changes of the primary"
            "--grain exchanges --client 'write x 1' --timeouts view=2";
        "restart" "the same with 2 crashes"
            "--grain exchanges --client 'write x 1' --timeouts view=2 --crashes 2";
        "late" "a message that comes late"
            "--grain exchanges --client 'write x 1' --timeouts view=2 --late 1";
        "silence" "backups that are given up"
            "--grain exchanges --client 'write x 1' --timeouts view=1,heartbeat=3 --set silent_heartbeats_max=1";
        "reads" "reads beside writes"
            "--grain exchanges --client 'write x 1' --client 'read x' --timeouts view=2,heartbeat=1";
        "returns" "a primary that comes back"
            "--grain exchanges --timeouts view=3,heartbeat=1";
        "twice" "packets in any order, one of them twice"
            "--nodes 2 --grain packets --client 'write x 1; write x 2' --timeouts view=1,heartbeat=1 --duplicates 1";
        "5-nodes" "the quorum of a read among 5 nodes"
            "--nodes 5 --actors 1 --grain exchanges --client 'read x; read x' --timeouts view=1,heartbeat=1";
        "local-reads" "each kind of command, and a restart"
            "--nodes 1 --timeouts view=2,heartbeat=1 --crashes 1 --client 'write x 1; write y 2; local-read x; local-read y; cas x 2 3; read y'";
        "fixed-primary" "a primary that is never replaced, and a crash"
            "--nodes 2 --grain exchanges --timeouts heartbeat=2 --crashes 1 --client 'write x 1; read x' --set view_change=false";
        "3-leaders" "3 primaries in turn, each with a bare majority"
            "--timeouts 3 --grain turns --contacts 1 --client 'write x 1' --client 'write x 2'";
        "walks" "random walks on 3 nodes, with all faults"
            "--terms 4 --timeouts any --crashes 1 --client 'write x 1; write x 3' --client 'write x 2; read x' --strategy random --max-states 250000";
    };

    const GRID: &'static [SearchPreset] = presets! {
        "2-views" "2 views, a write, backups that are given up"
            "--terms 2 --timeouts any --grain exchanges --client 'write x 1' --set silent_heartbeats_max=1";
        "2-crashes" "2 views, 2 crashes"
            "--terms 2 --timeouts any --grain exchanges --client 'write x 1' --set silent_heartbeats_max=1 --crashes 2 --strategy dfs";
        "views" "3 views, 2 writes"
            "--terms 3 --timeouts any --grain exchanges --client 'write x 1; write x 2' --asks own --set silent_heartbeats_max=1 --strategy dfs";
        "torn-view" "a crash that loses any of the writes of a view change"
            "--terms 2 --timeouts view=1,0 --actors 2 --contacts 1 --begin 'fire n1 view' --grain exchanges --sync explicit --unordered-disks --crashes 1 --restarts 0 --asks own --client 'write x 1' --client 'write x 2'";
    };

    fn is_of_election(message: &Message) -> bool {
        matches!(
            message,
            Message::RequestView { .. } | Message::Granted { .. }
        )
    }
}
