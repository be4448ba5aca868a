//! What a search has to know about ZAB: votes compare names.

use super::{Message, Zab};
use crate::explored::{Explored, Names, SearchPreset};
use crate::macros::presets;

impl Explored for Zab {
    const NAMES_MATTER: Names = Names::OfAll;

    const QUICK: &'static [SearchPreset] = presets! {
        "1-epoch" "an election, and a write"
            "--epochs 1 --timeouts decide=2 --grain exchanges --client 'write x 1' --finally 'read x'";
        "synchronised" "a server that joins late"
            "--epochs 1 --timeouts retry=2,decide=3 --grain exchanges --silent-start --asks own --client '' --client '' --client 'write x 1'";
        "restart" "a crash during an election"
            "--epochs 1 --timeouts retry=1,decide=3 --crashes 1 --grain exchanges --silent-start";
        "2-epochs" "2 leaders, and writes at each"
            "--epochs 2 --timeouts retry=1,decide=4,leader=1,quorum=2 --grain exchanges --silent-start --asks own --client '' --client 'write x 2' --client 'write x 1'";
        "2-epochs-restart" "2 leaders, and a crash within a step"
            "--epochs 2 --timeouts retry=1,decide=4,leader=1 --crashes 1 --crash-within-steps --grain exchanges --silent-start --asks own --client '' --client '' --client 'write x 1'";
        "3-writers" "writes at every server"
            "--epochs 2 --timeouts retry=2,decide=4,leader=1 --grain exchanges --silent-start --asks own --client 'write x 1' --client 'write x 2' --client 'write x 3'";
        "reads" "a read during a write"
            "--epochs 2 --timeouts retry=2,decide=4,leader=1 --grain exchanges --silent-start --asks own --client '' --client 'write x 1' --client 'read x'";
        "window" "histories that are sent in parts"
            "--epochs 2 --timeouts retry=2,decide=3 --grain exchanges --silent-start --asks own --client '' --client '' --client 'write x 1; write x 2; write x 3' --set window=1";
        "roll-over" "a counter that rolls over"
            "--nodes 2 --epochs 2 --timeouts retry=2,decide=4,leader=1,quorum=2 --grain exchanges --silent-start --asks own --client '' --client 'write x 1; write x 2' --set counter_max=1";
        "4-servers" "an even number of servers"
            "--nodes 4 --epochs 1 --timeouts retry=2,decide=4 --grain exchanges --silent-start";
        "asked-again" "a client that retries"
            "--epochs 2 --timeouts retry=1,decide=4,leader=1 --grain exchanges --silent-start --resends 1 --client 'append x 1; read x'";
        "late-history" "a history that comes late, up to 9 actions"
            "--epochs 1 --timeouts decide=2 --grain elections --client 'write x 1; write x 2' --max-depth 9";
        "2-leaders" "a leader that does not know that it was replaced"
            "--epochs 2 --timeouts leader=2,decide=2,retry=1,0 --contacts 1 --grain elections --asks own --begin 'fire n3 decide' --begin 'fire n2 decide' --begin 'fire n1 decide' --client '' --client 'write y 1' --client 'write x 2' --properties ZI7";
        "newest-history" "whose history is the newest, up to 14 actions"
            "--epochs 3 --timeouts retry=2,decide=6,leader=2,quorum=2 --contacts 1 --grain exchanges --silent-start --asks own --client '' --client 'write x 2' --client 'write x 1' --properties ZI7 --max-depth 14";
        "failed-elections" "the same with failed elections, up to 16 actions"
            "--epochs 4 --timeouts retry=1,decide=8,leader=3,quorum=2 --contacts 1 --grain exchanges --silent-start --asks own --client '' --client 'write x 2' --client 'write x 1' --properties ZI7 --max-depth 16";
        "votes" "an election and its discovery, packet by packet, up to 9 actions"
            "--epochs 2 --timeouts retry=1,decide=3,0 --silent-start --max-depth 9";
        "local-reads" "reads of a server's own state, and a restart"
            "--nodes 2 --epochs 2 --timeouts retry=2,decide=4,leader=1,quorum=1 --grain exchanges --crashes 1 --client 'write y 1; local-read y'";
        "delivery-order" "every property: 2 epochs, 3 writes through 2 servers, a lost packet"
            "--epochs 2 --timeouts retry=1,decide=4,leader=1,0 --grain exchanges --drops 1 --silent-start --asks own --client '' --client 'write x 1' --client 'write x 2; write x 3'";
        "failover-crash" "every order and loss of packets: an established leader, its rival, a write, a crash"
            "--epochs 2 --begin 'fire n3 decide' --begin 'fire n1 decide' --timeouts leader=1,decide=2,0 --asks own --client 'write x 1' --crashes 1 --max-states 2500000";
        "3-leaders" "3 leaders in turn, each with a bare majority"
            "--epochs 3 --timeouts retry=2,decide=6,leader=2,quorum=2 --contacts 1 --grain exchanges --silent-start --asks own --client '' --client '' --client 'write x 1' --max-states 400000";
        "walks" "random walks on 3 nodes, with all faults"
            "--epochs 3 --timeouts any --crashes 2 --resends 1 --client 'append x 1; append x 2' --client 'append x 3; read x' --set window=1 --strategy random --max-states 250000";
    };

    const GRID: &'static [SearchPreset] = presets! {
        "every-order" "every order and loss of packets: an established leader, its rival, 2 writes"
            "--epochs 2 --begin 'fire n3 decide' --begin 'fire n1 decide' --timeouts leader=1,decide=2,0 --client 'write x 1; write x 2'";
        "total-order" "2 epochs, writes through 2 servers, a leader that is given up"
            "--epochs 2 --timeouts retry=2,decide=4,leader=1,0 --grain exchanges --silent-start --asks own --client '' --client 'write x 1' --client 'write x 2'";
        "3-epochs" "3 epochs, a crash, a leader that gives up"
            "--epochs 3 --timeouts retry=any,decide=any,leader=1,ping=any,0 --grain exchanges --silent-start --asks own --client 'write x 1' --crashes 1 --strategy dfs --properties=-ZI14,-ZI15";
        "2-writes" "2 writes through different servers, leaders that give up twice"
            "--epochs 3 --timeouts retry=any,decide=any,leader=2,ping=any,0 --grain exchanges --silent-start --asks own --client 'write x 1' --client 'write x 2' --strategy dfs --properties=-ZI14,-ZI15";
        "5-servers" "5 servers, 3 of which act, 2 epochs"
            "--nodes 5 --epochs 2 --timeouts retry=4,decide=any,leader=1,ping=1,0 --actors 3 --grain exchanges --contacts 2 --silent-start --asks own --client '' --client '' --client 'write x 1' --strategy dfs --properties=-ZI14,-ZI15";
        "in-order" "2 writes of one client"
            "--epochs 1 --timeouts retry=1,decide=2 --grain elections --silent-start --asks own --client '' --client '' --client 'write x 1; write x 2'";
    };

    fn is_of_election(message: &Message) -> bool {
        matches!(
            message,
            Message::Notification { .. }
                | Message::FollowerInfo { .. }
                | Message::NewEpoch { .. }
                | Message::AckEpoch { .. }
        )
    }
}
