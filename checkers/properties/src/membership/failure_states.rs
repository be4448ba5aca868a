//! GM-I7: in the style of Redis Cluster, a member's status changes only as the specification says.
//!
//! For example, with a timeout of 8 ticks and a window of 16:
//!
//! | from | to | when |
//! |---|---|---|
//! | alive | suspect | nothing has arrived from the member for more than 8 ticks |
//! | suspect | alive | it answers a ping |
//! | dead | alive | it answers a ping, and is a replica or was marked more than 16 ticks ago |
//! | dead | suspect | never |
//!
//! GM-I1 judges the step to dead.

use tribunal_histories::{
    InputView, MemberStatus, MemberView, MembersView, MessageKind, NodeId, Report, Retraction,
};

use super::beliefs::{Beliefs, find, is_removed, members};
use crate::{Property, PropertyInfo, StepContext, Violation};

/// The transitions between alive, PFAIL and FAIL.
pub static INFO: PropertyInfo = PropertyInfo {
    id: "GM-I7",
    name: "failure-states",
    statement: "a member is suspected only after a timeout and cleared only by its answer, and reports about it are \
                received ones that end with its life",
    source: "Redis Cluster specification, Failure detection; cluster_legacy.c, clusterCron, clearNodeFailureIfNeeded, \
             clusterDelNode",
    gated_by: &[],
    watch: || Box::new(FailureStates::default()),
};

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct FailureStates {
    beliefs: Beliefs,
    /// By node and member.
    times: Vec<Vec<Times>>,
    /// For each node, the reports that it showed last.
    reports: Vec<Vec<Report>>,
}

/// The ticks at which a node last heard from a member and marked it as failed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
struct Times {
    heard_at: u64,
    failed_at: u64,
}

impl Property for FailureStates {
    fn concerns(&self, context: &StepContext<'_>) -> bool {
        members(context.now).is_some_and(|view| view.retraction == Retraction::Contact)
    }

    fn observe(&mut self, context: &StepContext<'_>) -> Result<bool, Violation> {
        let Some(view) = members(context.now) else {
            return Ok(false);
        };
        let node = context.now.node;
        let times = context.own(&mut self.times);
        if context.restarted() {
            *times = vec![Times::default(); context.nodes()];
        }
        let input = context.input();
        if let Some(InputView::Message { from, .. }) = input {
            times[from.index()].heard_at = view.now;
        }

        let reports = context.own(&mut self.reports);
        if reports != view.reports {
            let mut new = view
                .reports
                .iter()
                .filter(|report| !reports.contains(report));
            new.try_for_each(|report| check_source(node, report, input))?;
            view.reports.clone_into(reports);
        }

        let before = self.beliefs.before(context);
        if before == view.members {
            return Ok(false);
        }

        // A node that joins again starts its failure detector anew.
        if find(before, node).map(life) != find(view.members, node).map(life) {
            times.iter_mut().for_each(|times| times.failed_at = 0);
        }

        let mut tested = false;
        for belief in view.members {
            let times = &mut times[belief.member.index()];
            let known = find(before, belief.member);
            let Some(known) = known.filter(|known| life(known) == life(belief)) else {
                *times = Times {
                    heard_at: view.now,
                    failed_at: 0,
                };
                check_reports(node, &view, belief.member)?;
                continue;
            };
            if known.status == belief.status {
                continue;
            }

            if let Some(input) = input {
                check_change(node, &view, (known.status, belief), input, *times)?;
                tested = true;
            }
            if belief.status == MemberStatus::Dead {
                times.failed_at = view.now;
            }
        }

        self.beliefs.remember(node, view.members);
        Ok(tested)
    }
}

fn life(belief: &MemberView) -> (u64, bool) {
    (belief.generation, belief.status == MemberStatus::Removed)
}

/// Checks that a report that is new or was renewed has just arrived.
fn check_source(node: NodeId, report: &Report, input: Option<InputView>) -> Result<(), Violation> {
    match input {
        None => Ok(()),
        Some(InputView::Message {
            from,
            kind: MessageKind::Gossip { suspects, .. },
            ..
        }) if from == report.by && suspects.contains(report.about) => Ok(()),
        Some(_) => Err(INFO.broken(format!(
            "{node} recorded that {} suspects {}, but received no such report",
            report.by, report.about
        ))),
    }
}

/// Checks that no earlier report concerns a member whose life has just begun or ended.
fn check_reports(node: NodeId, view: &MembersView<'_>, member: NodeId) -> Result<(), Violation> {
    let mut reports = view.reports.iter();
    match reports.find(|report| report.at < view.now && [report.about, report.by].contains(&member))
    {
        Some(report) => Err(INFO.broken(format!(
            "{node} kept the report of {} about {} after {member} had joined or was removed",
            report.by, report.about
        ))),
        None => Ok(()),
    }
}

fn check_change(
    node: NodeId,
    view: &MembersView<'_>,
    (was, belief): (MemberStatus, &MemberView),
    input: InputView,
    times: Times,
) -> Result<(), Violation> {
    let member = belief.member;
    let is_pong = matches!(input, InputView::Message { from, kind: MessageKind::Gossip { is_pong: true, .. }, .. } if from == member);
    let (silent_for, failed_for) = (view.now - times.heard_at, view.now - times.failed_at);

    let reason = match (was, belief.status) {
        _ if member == node => "although a node never suspects itself".to_owned(),
        (MemberStatus::Dead, MemberStatus::Suspect) => "although FAIL overrides PFAIL".to_owned(),
        (_, MemberStatus::Suspect) if is_removed(view.members, node) => {
            "although it is no member itself".to_owned()
        }
        (_, MemberStatus::Suspect) if silent_for <= view.window / 2 => {
            format!("after only {silent_for} ticks of silence")
        }
        (_, MemberStatus::Alive) if !is_pong => "without an answer from it".to_owned(),
        (MemberStatus::Dead, _) if belief.votes && failed_for <= view.window => {
            format!("after only {failed_for} ticks")
        }
        _ => return Ok(()),
    };

    Err(INFO.broken(format!(
        "{node} changed {member} from {} to {} {reason}",
        was.name(),
        belief.status.name()
    )))
}
