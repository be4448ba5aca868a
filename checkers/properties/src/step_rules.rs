//! SR1: every step keeps the rules that its protocol states for it.

use tribunal_histories::{Cause, RuleCheck};

use crate::{Memoryless, PropertyInfo, StepContext, Violation};

/// The rules need a node's private state, so they are in the `rules` module of each protocol, and its host checks them.
///
/// For example, a leader steps down without arming its election timer. That breaks a rule at once, even if another
/// node's timer would hide the mistake.
pub static INFO: PropertyInfo = PropertyInfo {
    id: "SR1",
    name: "step-rules",
    statement: "every step obeys its protocol's rules, such as those for timers, waiting clients and local reads",
    source: "the `rules` module of each protocol",
    gated_by: &[],
    watch: || Box::new(Memoryless(observe)),
};

fn observe(context: &StepContext<'_>) -> Result<bool, Violation> {
    let now = context.now;
    if now.cause == Cause::Crash {
        return Ok(false);
    }

    match now.logs.rule_check(now.node) {
        None => Ok(false),
        Some(RuleCheck::Kept) => Ok(true),
        Some(RuleCheck::Broken(rule)) => {
            Err(INFO.broken(format!("{} broke the rule that {rule}", now.node)))
        }
    }
}

#[cfg(test)]
mod tests {
    use tribunal_histories::{LogView, Logs, NodeId, Observation, View};

    use super::*;
    use crate::Monitor;

    struct Checked(Option<RuleCheck>);

    impl Logs for Checked {
        fn nodes(&self) -> usize {
            1
        }

        fn log(&self, _node: NodeId) -> LogView<'_> {
            LogView::default()
        }

        fn durable_log(&self, _node: NodeId) -> LogView<'_> {
            LogView::default()
        }

        fn rule_check(&self, _node: NodeId) -> Option<RuleCheck> {
            self.0
        }
    }

    fn after(check: Option<RuleCheck>) -> Monitor {
        let mut monitor = Monitor::new(&[&INFO]);
        monitor.observe(&Observation {
            node: NodeId(0),
            cause: Cause::Step,
            view: View::default(),
            sent: &[],
            logs: &Checked(check),
        });
        monitor
    }

    #[test]
    fn only_a_step_with_rules_is_a_test() {
        after(None).assert_tested("SR1", 0);
        after(Some(RuleCheck::Kept)).assert_tested("SR1", 1);
    }

    #[test]
    fn a_broken_rule_is_named() {
        let monitor = after(Some(RuleCheck::Broken("a node votes once")));
        let sentence = &monitor.assert_breaks("SR1").sentence;
        assert_eq!(sentence, "n1 broke the rule that a node votes once");
    }
}
