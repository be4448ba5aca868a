//! Runs the simulator as a plain loop, without an async runtime, for many seeds and for shrinking.

use tribunal_histories::Cause;
use tribunal_protocols::any::Action;

use super::driver::{DriverAction, Scheduler};
use super::ending::End;
use super::simulation::Simulation;

/// Runs a cluster to its end. The run also ends when `stop` returns true, which is called now and then.
pub fn run(cluster: &mut Simulation, stop: &dyn Fn() -> bool) -> End {
    let mut actions = Vec::new();
    loop {
        match cluster.next_action() {
            DriverAction::MayStop if stop() => cluster.stop(),
            action => {
                if let Some(end) = carry_out(cluster, action, &mut actions) {
                    return end;
                }
            }
        }
    }
}

/// Carries out an action. Returns why the run has ended, if it has.
pub(super) fn carry_out(
    cluster: &mut Simulation,
    action: DriverAction,
    actions: &mut Vec<Action>,
) -> Option<End> {
    match action {
        DriverAction::Boot(node) => {
            cluster.node(node).boot(actions);
            cluster.perform(node, Cause::Boot, actions);
        }
        DriverAction::HostTurn(node, turn) => {
            let cause = turn.take(cluster.node(node), actions);
            cluster.perform(node, cause, actions);
        }
        DriverAction::Kill(_) | DriverAction::MayStop => {}
        DriverAction::Done(end) => return Some(end),
    }
    None
}
