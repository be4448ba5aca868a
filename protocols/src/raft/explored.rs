//! What a search has to know about Raft: names do not matter, except in votes.

use super::Message;
use super::state::Raft;
use crate::explored::{Explored, Names, SearchPreset};
use crate::macros::presets;

impl Explored for Raft {
    const NAMES_MATTER: Names = Names::Nobodys;

    const QUICK: &'static [SearchPreset] = presets! {
        "pre-votes" "elections with pre-votes, and votes that come late"
            "--terms 2 --timeouts 3 --grain exchanges --late 1 --set pre_vote=true";
        "election-crash" "every order and loss of packets: 2 candidates in one term, a write, a crash"
            "--terms 1 --timeouts election=2,0 --client 'write x 1' --crashes 1 --set pre_vote=false --max-states 60000";
        "failover-crash" "a leader, its rival and a crash, packet by packet"
            "--terms 2 --begin 'fire n1 election' --timeouts election=1,0 --client 'write x 1' --crashes 1 --set pre_vote=false --max-states 60000";
        "4-nodes" "an even number of nodes"
            "--nodes 4 --terms 1 --timeouts 2 --grain exchanges --set pre_vote=false";
        "late-appends" "entries and answers that come late, and twice"
            "--nodes 2 --terms 1 --timeouts election=1,heartbeat=1 --grain exchanges --late 1 --duplicates 1 --client 'write x 1; write x 2' --set pre_vote=false";
        "twice" "a message that comes twice, entry by entry"
            "--nodes 2 --terms 1 --timeouts election=1,heartbeat=1 --actors 1 --grain elections --duplicates 1 --client 'write x 1' --set pre_vote=false --set entries_per_message=1";
        "slow-disk" "writes that have yet to reach the disk"
            "--nodes 2 --terms 1 --timeouts 1 --grain exchanges --sync explicit --client 'write x 1' --set pre_vote=false";
        "slow-voter" "a vote while an acknowledgement waits for the disk"
            "--terms 2 --timeouts election=1,0 --begin 'fire n1 election' --grain exchanges --sync explicit --asks own --client 'write x 1' --set pre_vote=false";
        "leader-disk" "a leader alone whose disk is slow, and a crash"
            "--nodes 1 --terms 1 --timeouts 1 --crashes 1 --sync explicit --client 'write x 1; read x' --set pre_vote=false";
        "2-clients" "concurrent reads and writes, 3 leaders"
            "--terms 3 --timeouts election=3 --grain exchanges --client 'write x 1' --client 'read x' --set pre_vote=false";
        "2-reads" "a client that reads twice, each at a node of its own"
            "--terms 2 --timeouts election=2 --grain exchanges --asks own --client 'write x 1' --client 'read x; read x' --set pre_vote=false";
        "2-writers" "writes of two clients, 3 leaders"
            "--terms 3 --timeouts 3 --grain exchanges --client 'write x 1' --client 'write x 2' --set pre_vote=false";
        "small-messages" "one entry a message, and a leader that goes back in steps"
            "--terms 3 --timeouts election=3 --grain exchanges --client 'write x 1' --set pre_vote=false --set exact_back_up=false --set entries_per_message=1";
        "snapshots" "log compaction"
            "--terms 2 --timeouts election=2,heartbeat=2 --grain exchanges --client 'write x 1; write x 2' --set pre_vote=false --set snapshot_after=1 --set entries_kept=0";
        "no-snapshots" "a log that is never compacted"
            "--nodes 1 --terms 1 --timeouts 1 --client 'write x 1; read x' --set snapshot_after=0 --set entries_kept=0";
        "snapshots-slow-disk" "a snapshot for a node that is behind, on its way to the disk"
            "--terms 1 --timeouts election=1,heartbeat=2 --actors 1 --contacts 1 --grain exchanges --sync explicit --client 'append x 1; append x 2; append x 3' --set pre_vote=false --set snapshot_after=1 --set entries_kept=0";
        "snapshot-restart" "a restart from a snapshot"
            "--nodes 1 --terms 1 --timeouts 1 --crashes 1 --crash-within-steps --client 'write x 1; write x 2' --set pre_vote=false --set snapshot_after=1 --set entries_kept=0";
        "removals" "two nodes are removed"
            "--terms 2 --timeouts election=2 --grain exchanges --client 'remove-node n2' --client 'remove-node n3' --set pre_vote=false";
        "joint" "a change to one node, by joint consensus"
            "--terms 2 --timeouts election=2 --grain exchanges --client 'reconfigure n1' --set pre_vote=false --set 'membership_change=\"joint\"'";
        "addition" "a node is added"
            "--nodes 4 --terms 2 --timeouts election=1 --grain exchanges --client 'add-node n4' --set pre_vote=false --set members=3";
        "bad-changes" "changes that name an unknown node or leave no voter"
            "--nodes 2 --terms 1 --timeouts election=1 --grain exchanges --client 'add-node n3; transfer-leadership n3; remove-node n2; remove-node n1' --set pre_vote=false";
        "idle-addition" "liveness of an addition to a cluster without writes"
            "--nodes 2 --terms 1 --timeouts election=1,0 --grain exchanges --set members=1 --finally 'add-node n2'";
        "transfer" "the leadership is handed over"
            "--terms 2 --timeouts election=1 --grain exchanges --client 'transfer-leadership n3' --client 'write x 1' --client 'read x' --set pre_vote=false";
        "answers" "liveness after any faults"
            "--nodes 2 --terms 2 --timeouts election=2 --grain exchanges --client 'write x 1' --finally 'read x'";
        "answers-after-removals" "the same after changes of the nodes"
            "--terms 2 --timeouts election=2,heartbeat=1 --grain exchanges --client 'remove-node n1; remove-node n2' --set pre_vote=false --finally 'read x'";
        "quorum-check" "leaders that step down when no quorum answers"
            "--terms 2 --timeouts election=2,heartbeat=1 --grain exchanges --client 'write x 1' --set pre_vote=true --set check_quorum=true";
        "quorum-check-answers" "liveness after such a step-down"
            "--nodes 2 --terms 2 --timeouts election=1,check-quorum=2,0 --grain exchanges --client 'write x 1' --set check_quorum=true --finally 'read x'";
        "snapshots-late" "snapshots that come late, after others or twice"
            "--nodes 2 --terms 1 --timeouts election=1,heartbeat=1 --grain packets --duplicates 1 --client 'write x 1; write x 2' --set pre_vote=false --set snapshot_after=1 --set entries_kept=0";
        "asked-again" "a client that retries"
            "--terms 2 --timeouts election=2 --grain exchanges --resends 1 --client 'append x 1; append x 2' --set pre_vote=false";
        "late-leader" "what a new leader does before it hears of anything, up to 7 actions"
            "--terms 2 --timeouts election=2 --grain elections --client 'write x 1' --client 'read x' --set pre_vote=false --max-depth 7";
        "early-change" "voters that a new leader changes at once, up to 4 actions"
            "--terms 3 --timeouts election=3 --grain elections --client 'remove-node n2' --client 'remove-node n3' --set pre_vote=false --max-depth 4";
        "leases" "a leader with a lease, and a crash"
            "--terms 3 --timeouts election=2,heartbeat=1 --begin 'fire n1 election' --begin 'fire n2 election' --grain exchanges --crashes 1 --client 'write x 1' --client 'read x' --set pre_vote=false --set lease_reads=true";
        "pre-votes-answer" "liveness with pre-votes after a crash"
            "--terms 2 --timeouts election=2 --grain exchanges --crashes 1 --client 'write x 1' --finally 'read x'";
        "sent-again" "client retries"
            "--nodes 1 --terms 1 --timeouts 1 --resends 1 --client 'write x 1; write x 2' --client 'read x' --set pre_vote=false";
        "2-sessions" "the same with two clients"
            "--nodes 1 --terms 1 --timeouts 1 --resends 1 --client 'write x 1' --client 'write x 2; read x' --set pre_vote=false";
        "transactions" "transactions over two lists"
            "--nodes 1 --terms 1 --timeouts 1 --client 'txn append 1 1, append 2 1, append 1 3; txn r 1, r 2' --client 'txn append 2 2, append 1 2; txn r 2, r 1' --set pre_vote=false";
        "write-skew" "transactions that write what the other reads, before either is on the disk"
            "--nodes 1 --terms 1 --timeouts 1 --sync explicit --client 'txn r 2, append 1 1; txn r 1, r 2' --client 'txn r 1, append 2 2; txn r 2, r 1' --set pre_vote=false";
        "conflicts" "transactions that write the same, before either is on the disk"
            "--nodes 1 --terms 1 --timeouts 1 --sync explicit --client 'txn r 1, append 1 1, append 2 1' --client 'txn r 1, append 1 2, r 2' --client 'txn r 2, r 1' --set pre_vote=false";
        "lease-handed-over" "a leader with a lease that hands over"
            "--terms 3 --timeouts election=1,heartbeat=1 --begin 'fire n1 election' --begin 'fire n2 election' --grain exchanges --late 1 --client 'transfer-leadership n3' --client 'write x 1' --client 'read x' --set pre_vote=false --set lease_reads=true";
        "lease-2-heirs" "the same twice, and the first request comes late"
            "--terms 4 --timeouts election=1,transfer=1,0 --begin 'fire n1 election' --begin 'fire n2 election' --grain exchanges --late 1 --client 'transfer-leadership n3' --client 'transfer-leadership n2' --set pre_vote=false --set lease_reads=true";
        "local-reads" "reads of a node's own state, and a restart"
            "--nodes 2 --terms 2 --timeouts election=2,heartbeat=1 --grain exchanges --crashes 1 --client 'write y 1; local-read y; read y' --set pre_vote=false";
        "figure-8" "lost entries: two nodes that take turns to lead, up to 8 actions"
            "--terms 4 --timeouts election=4 --actors 2 --grain elections --set pre_vote=false --set entries_per_message=1 --properties RI5 --max-depth 8 --max-states 150000";
        "rival-removals" "lost entries: two leaders that remove each other"
            "--nodes 4 --terms 3 --timeouts election=2 --actors 2 --asks own --begin 'fire n1 election' --grain rounds --client 'remove-node n2' --client 'remove-node n1' --set pre_vote=false --properties RI5 --max-states 150000";
        "3-leaders" "3 leaders in 4 terms, each with a bare majority"
            "--timeouts 4 --grain turns --contacts 1 --client 'write x 1' --client 'write x 2' --set pre_vote=false";
        "walks" "random walks on 3 nodes, with all faults"
            "--terms 4 --timeouts election=4,heartbeat=4 --crashes 1 --duplicates 1 --client 'write x 1; write x 2; read x' --client 'write x 3; read x' --set pre_vote=false --strategy random --max-states 150000";
        "walks-snapshots" "the same with snapshots and slow disks"
            "--terms 3 --timeouts election=3,heartbeat=5 --crashes 1 --sync explicit --client 'write x 1; write x 2; write x 3' --client 'write x 4; read x' --set pre_vote=false --set snapshot_after=1 --set entries_kept=0 --strategy random --max-states 150000";
        "walks-members" "the same while the nodes change"
            "--terms 4 --timeouts election=4,heartbeat=4 --client 'write x 1; write x 2; read x' --client 'transfer-leadership n3; remove-node n2; add-node n2' --strategy random --max-states 150000";
    };

    const GRID: &'static [SearchPreset] = presets! {
        "every-order" "every order and loss of packets: 2 elections, a write, snapshots"
            "--terms 2 --timeouts election=2,0 --client 'write x 1' --set pre_vote=false --set snapshot_after=2 --set entries_kept=0";
        "every-order-crash" "every order and loss of packets: 2 elections, a write, a crash"
            "--terms 2 --timeouts election=2,0 --client 'write x 1' --crashes 1 --set pre_vote=false";
        "log-matching" "every property: 2 terms, concurrent writes, snapshots, late packets"
            "--terms 2 --timeouts election=2,0 --grain exchanges --late 1 --client 'write x 1' --client 'write x 2' --set pre_vote=false --set snapshot_after=2 --set entries_kept=0";
        "elections" "elections, and votes that come late"
            "--terms 2 --timeouts 3 --grain exchanges --late 1 --set pre_vote=false";
        "votes-kept" "votes packet by packet, and a crash"
            "--terms 1 --crashes 1 --timeouts 3 --grain packets --set pre_vote=false";
        "3-terms" "all but who voted for whom: 3 terms, 2 entries of a client"
            "--terms 3 --timeouts any --grain exchanges --set pre_vote=false --strategy dfs --client 'write x 1; write x 2' --properties=-RI2,-RI9,-RI14";
        "4-terms" "log matching and state machine safety: 4 terms, 2 entries of a client, 1 restart"
            "--terms 4 --timeouts any --grain exchanges --set pre_vote=false --strategy dfs --client 'write x 1; write x 2' --crashes 1 --properties RI1,RI4,RI5,RI6,RI8";
        "votes" "every property, 2 terms, a crash anywhere"
            "--terms 2 --timeouts any --grain exchanges --set pre_vote=false --strategy dfs --client 'write x 1' --crashes 1 --crash-within-steps";
        "reads" "linearizable reads during writes"
            "--terms 2 --timeouts any --grain exchanges --set pre_vote=false --strategy dfs --client 'write x 1' --client 'read x'";
        "packets" "one term, packet by packet, an answer lost or late"
            "--terms 1 --timeouts election=1,heartbeat=1,0 --set pre_vote=false --client 'write x 1' --strategy dfs --properties=-RI2,-RI9,-RI14";
        "torn-conflict" "a crash that loses any of the writes that resolve a conflict"
            "--terms 2 --timeouts election=1,0 --actors 2 --contacts 1 --begin 'fire n1 election' --grain exchanges --sync explicit --unordered-disks --crashes 1 --restarts 0 --asks own --client 'write x 1' --client 'write x 2' --set pre_vote=false";
    };

    fn is_of_election(message: &Message) -> bool {
        matches!(
            message,
            Message::RequestVote { .. } | Message::Vote { .. } | Message::TimeoutNow { .. }
        )
    }
}
