//! What a search has to know about gossip: names break ties.

use super::Gossip;
use crate::explored::{Explored, Names, SearchPreset};
use crate::macros::presets;

impl Explored for Gossip {
    const NAMES_MATTER: Names = Names::OfActors;

    const QUICK: &'static [SearchPreset] = presets! {
        "2-writers" "2 writes of one object"
            "--nodes 2 --grain exchanges --client 'write x 1' --client 'write x 2' --timeouts 3 --finally 'final-read x'";
        "deletes" "a write and a delete"
            "--nodes 2 --grain exchanges --asks own --client 'write x 1; delete x' --timeouts 4 --finally 'final-read x'";
        "counters" "additions at both nodes"
            "--nodes 2 --grain exchanges --client 'add +x 1' --client 'add +x 2' --timeouts 3 --finally 'final-read +x'";
        "restart" "a crash"
            "--nodes 2 --grain exchanges --client 'write x 1' --client 'write x 2' --timeouts 2 --crashes 1 --set rumours=off --finally 'final-read x'";
        "cut-short" "a crash between two writes to the disk"
            "--nodes 2 --grain exchanges --client 'write x 1' --timeouts 2 --crashes 1 --crash-within-steps --finally 'final-read x'";
        "clocks" "a write that follows a read"
            "--nodes 2 --grain exchanges --asks own --client 'write x 1; write x 2' --client 'read x; write x 3' --timeouts 2 --finally 'final-read x'";
        "asked-again" "a client that retries"
            "--nodes 2 --grain exchanges --resends 1 --asks own --client 'add +x 1' --timeouts 2 --finally 'final-read +x'";
        "reordered-disk" "a crash that loses the first of two additions"
            "--nodes 1 --sync explicit --unordered-disks --crashes 1 --resends 1 --timeouts 0 --client 'add +x 1' --client 'add +x 2' --finally 'final-read +x'";
        "deletion" "a record that is deleted, up to 5 actions"
            "--grain exchanges --client 'write x 1; delete x' --timeouts 4 --max-depth 5";
        "walks" "random walks on 3 nodes, with all faults"
            "--timeouts any --crashes 1 --asks own --client 'write x 1; delete x; add +y 1' --client 'write x 2; read x; write x 3' --client 'add +y 2; read +y' --strategy random --max-states 150000";
    };

    const GRID: &'static [SearchPreset] = presets! {
        "3-nodes" "2 writes of one object on 3 nodes, packet by packet"
            "--timeouts 2 --client 'write x 1' --client 'write x 2' --asks own --strategy dfs";
    };
}
