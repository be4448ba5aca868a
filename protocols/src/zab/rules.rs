//! The [step rules](crate::rules) of ZAB.

use tribunal_histories::Phase;

use super::config::Config;
use super::history::HardState;
use super::message::Timer;
use super::{Cx, ServerPhase, Zab};
use crate::contract::Input;
use crate::rules::{Operation, Rules};
use crate::state_machine::{Action, Key, Output, Response};

pub(super) fn list(node: &Zab, input: &Input<Zab>, cx: &Cx<'_>, rules: &mut Rules<Zab>) {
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

pub(super) fn needed_timers(node: &Zab, _: &HardState, _: &Config) -> Vec<Timer> {
    let broadcasts = node.phase() == Phase::Broadcast;
    let (always, also) = match &node.stage {
        ServerPhase::Looking(election) => (Timer::Retry, election.agreed.then_some(Timer::Decide)),
        ServerPhase::Following(_) => (Timer::Leader, (!broadcasts).then_some(Timer::Retry)),
        ServerPhase::Leading(_) => (Timer::Quorum, broadcasts.then_some(Timer::Ping)),
    };
    [always].into_iter().chain(also).collect()
}

fn local_read(operation: Operation, key: Key, rules: &mut Rules<Zab>) {
    rules.require(
        "a local read returns what the node has applied",
        move |after| {
            let value = Response::Answer(Output::Value(after.node.machine.read(key)));
            after
                .replies_to(operation)
                .all(|reply| *reply == value || matches!(reply, Response::NotLeader(_)))
        },
    );

    // Otherwise, a client could see an older state than before the crash.
    rules.require(
        "a restarted node serves local reads only once it has caught up",
        move |after| {
            let mut replies = after.replies_to(operation);
            after.node.applied >= after.node.recalled
                || !replies.any(|reply| matches!(reply, Response::Answer(_)))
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
        testing::assert_timers_are_checked::<Zab>(REQUESTS);
    }

    #[test]
    fn a_local_read_of_another_state_breaks_a_rule() {
        testing::assert_breaks::<Zab>("a local read returns", REQUESTS, |node, _| {
            node.machine = Default::default();
        });
    }

    #[test]
    fn a_local_read_before_catching_up_breaks_a_rule() {
        testing::assert_breaks::<Zab>("a restarted node", REQUESTS, |node, _| {
            node.recalled = node.applied + 1;
        });
    }
}
