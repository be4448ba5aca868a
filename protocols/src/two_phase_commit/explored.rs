//! What a search has to know about two-phase commit: a node's name decides which accounts it has.

use super::TwoPhaseCommit;
use crate::explored::{Explored, Names, SearchPreset};
use crate::macros::presets;

impl Explored for TwoPhaseCommit {
    const NAMES_MATTER: Names = Names::OfActors;

    const QUICK: &'static [SearchPreset] = presets! {
        "read" "a read of all accounts"
            "--client read --timeouts 1";
        "2-nodes" "a transfer during a read, packet by packet"
            "--nodes 2 --grain packets --client 'transfer a b 5' --client read --timeouts 1";
        "2-transfers" "2 conflicting transfers, packet by packet"
            "--nodes 2 --grain packets --client 'transfer a b 5' --client 'transfer b a 3' --timeouts 1";
        "doubt" "participants in doubt"
            "--nodes 2 --grain packets --client 'transfer a b 5' --timeouts 2";
        "restart" "a crash within a step"
            "--nodes 2 --grain exchanges --client 'transfer a b 5' --timeouts 1 --crashes 1 --crash-within-steps";
        "backup" "a coordinator with a backup"
            "--nodes 2 --grain packets --client 'transfer a b 5' --timeouts 2 --set scheme=backup";
        "backup-3" "the same among 3 nodes"
            "--grain packets --client 'transfer a b 5' --timeouts 2 --set scheme=backup";
        "presumed-abort" "presumed abort"
            "--grain packets --client 'transfer b c 5' --timeouts 2 --set scheme=presumed-abort";
        "old-request" "a request that arrives once more after the next one was refused"
            "--nodes 1 --grain packets --client 'read; transfer a b 500' --resends 1 --timeouts 0";
        "bad-transfers" "transfers of nothing, to the same account and to accounts that do not exist"
            "--nodes 2 --grain exchanges --timeouts 0 --client 'transfer a a 5; transfer a i 3; transfer i a 1; transfer a j 1; transfer a b 0; read'";
        "transactions" "two transactions that read and write lists"
            "--nodes 2 --grain packets --timeouts 0 --client 'txn r 1, r 2' --client 'txn append 1 1, append 2 2'";
        "backup-lost" "liveness after the question to the backup is lost"
            "--grain exchanges --client 'transfer a b 5' --timeouts 2 --set scheme=backup --finally read";
        "sessions" "a client that moves on, and sends a request again"
            "--nodes 2 --grain exchanges --client 'transfer a b 5; transfer a b 3' --resends 1 --late 1 --timeouts 1 --crashes 1";
        "overdrafts" "transfers of a whole balance, and of one more"
            "--nodes 2 --grain exchanges --timeouts 0 --client 'transfer a b 101; transfer a b 100; transfer a b 1; read'";
        "walks" "random walks on 3 nodes, with all faults"
            "--timeouts 6 --crashes 2 --client 'transfer a b 5; read' --client 'transfer b c 3; read' --strategy random --max-states 250000";
    };

    const GRID: &'static [SearchPreset] = presets! {
        "5-participants" "a read of all accounts on 5 nodes, a crash, timeouts"
            "--nodes 5 --grain exchanges --timeouts votes=1,doubt=2,resend=1 --asks own --client read --crashes 1 --strategy dfs";
        "transfer" "a transfer during a read, a crash"
            "--nodes 5 --grain exchanges --timeouts votes=1,doubt=2,resend=1 --asks own --client 'transfer a b 5' --client read --crashes 1 --strategy dfs";
        "packets" "a transfer between 2 of 3 nodes, packet by packet, a crash anywhere"
            "--timeouts votes=1,doubt=1,resend=1 --asks own --actors 1 --client 'transfer a b 5' --crashes 1 --crash-within-steps --strategy dfs";
    };
}
