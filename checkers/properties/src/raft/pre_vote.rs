//! RI15: a pre-vote changes no state and disturbs no leader, neither the question nor the answer.

use tribunal_histories::{Cause, Claim, InputView, MessageKind, Role};

use crate::{Memoryless, PropertyInfo, StepContext, Violation};

/// Pre-votes are only questions. A node that leads, or that hears from a leader other than the asker, answers no. So does
/// one that would not give its vote, because it has a later term or a more up-to-date log.
///
/// Judged only if question and answer are sent in the step that creates them, because a message that waited for the
/// disk was created in an earlier state of the node.
pub static INFO: PropertyInfo = PropertyInfo {
    id: "RI15",
    name: "pre-vote",
    statement: "a pre-vote changes neither term nor vote, and a node that has a live leader grants none",
    source: "dissertation §9.6 and §4.2.3; daos-stack/raft#70",
    gated_by: &["MC11", "PV1", "PV4"],
    watch: || Box::new(Memoryless(observe)),
};

fn observe(context: &StepContext<'_>) -> Result<bool, Violation> {
    let (node, view) = (context.now.node, &context.now.view);
    if context.now.cause != Cause::Step {
        return Ok(false);
    }

    let before = context.before;
    if view.role == Role::PreCandidate && view.term != before.term {
        return Err(INFO.broken(format!(
            "{node} went from term {} to term {} when it requested pre-votes",
            before.term, view.term,
        )));
    }

    let mut tested = false;
    for sent in context.now.sent {
        let Some(Claim::WouldVote { term }) = sent.claims.first() else {
            continue;
        };
        tested = true;
        check_request(context)?;

        let follows = match (before.role, before.leader) {
            (Role::Leader, _) => "it was the leader".to_owned(),
            (_, Some(leader)) if leader != sent.to => format!("it heard from {leader}"),
            _ if (view.term, view.voted_for) != (before.term, before.voted_for) => {
                return Err(INFO.broken(format!(
                    "{node} changed its term or vote when it granted {} a pre-vote for term {term}",
                    sent.to,
                )));
            }
            _ => continue,
        };
        return Err(INFO.broken(format!(
            "{node} granted {} a pre-vote for term {term}, although {follows} in term {}",
            sent.to, before.term,
        )));
    }
    Ok(tested)
}

/// Checks that a request for a pre-vote, which was just granted, could also get a vote.
fn check_request(context: &StepContext<'_>) -> Result<(), Violation> {
    let Some(InputView::Message {
        from,
        term,
        kind: MessageKind::PreVoteRequest { last },
    }) = context.input()
    else {
        return Ok(());
    };

    let view = &context.now.view;
    let own = (view.log.last().term, view.log.last_index());
    let reason = if term <= view.term {
        format!("it is in term {}", view.term)
    } else if last < own {
        format!(
            "its own log, which ends at entry {} of term {}, is more up to date",
            own.1, own.0
        )
    } else {
        return Ok(());
    };
    Err(INFO.broken(format!(
        "{} granted {from} a pre-vote for term {term}, although {reason}",
        context.now.node
    )))
}

#[cfg(test)]
mod tests {
    use tribunal_histories::{Claim, Role};

    use crate::script::{N1, N2, Script, claim};

    #[test]
    fn nothing_changes() {
        let mut script = Script::raft(3);
        script.step(N1, |asker| {
            asker.role = Role::PreCandidate;
            asker.term = 1;
        });
        script.assert_breaks("RI15");
        let mut script = Script::raft(3);
        let granted = claim(N1, Claim::WouldVote { term: 1 });
        script.step_and_send(N2, |voter| voter.follow(1), &[granted]);
        script.assert_breaks("RI15");
    }
}
