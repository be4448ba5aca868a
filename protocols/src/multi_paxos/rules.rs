//! The [step rules](crate::rules) of Multi-Paxos.

use tribunal_histories::Role;

use super::config::Config;
use super::message::Timer;
use super::stable::Stable;
use super::state::{Cx, MultiPaxos};
use crate::contract::Input;
use crate::rules::{Operation, Rules};
use crate::state_machine::{Action, Key, Output, Response};

pub(super) fn list(
    node: &MultiPaxos,
    input: &Input<MultiPaxos>,
    cx: &Cx<'_>,
    rules: &mut Rules<MultiPaxos>,
) {
    rules.keep_timers(node, input, cx, needed_timers);

    if let Input::Request {
        client,
        sequence,
        request,
    } = *input
        && request.action == Action::LocalRead
    {
        local_read((client, sequence), request.key, rules);
    }
}

pub(super) fn needed_timers(node: &MultiPaxos, _: &Stable, _: &Config) -> Vec<Timer> {
    let leads = node.role == Role::Leader;
    vec![if leads {
        Timer::Heartbeat
    } else {
        Timer::Election
    }]
}

fn local_read(operation: Operation, key: Key, rules: &mut Rules<MultiPaxos>) {
    rules.require(
        "a local read returns what the node has applied",
        move |after| {
            let value = Response::Answer(Output::Value(after.node.machine.read(key)));
            after
                .replies_to(operation)
                .all(|reply| *reply == value || matches!(reply, Response::NotLeader(_)))
        },
    );
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::rules::testing;

    const REQUESTS: &[&str] = &["write x 1", "local-read x"];

    #[test]
    fn a_forgotten_timer_breaks_a_rule() {
        testing::assert_timers_are_checked::<MultiPaxos>(REQUESTS);
    }

    #[test]
    fn a_local_read_of_another_state_breaks_a_rule() {
        testing::assert_breaks::<MultiPaxos>("a local read returns", REQUESTS, |node, _| {
            node.machine = Default::default();
        });
    }
}
