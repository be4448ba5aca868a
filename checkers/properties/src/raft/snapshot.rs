//! RI16: a snapshot stands for committed entries, for the state that they led to, and for the configuration.

use crate::committed::configuration_of;
use crate::{Memoryless, PropertyInfo, StepContext, Violation};

/// Snapshots. The rules apply when a node takes a snapshot, receives one from its leader, or starts from one. It has
/// compacted only committed entries. While it runs, it never goes back to an older snapshot. It has the same state
/// there as other nodes, sessions included. And it acts by the configuration that was in force there, although the
/// entry with that configuration is compacted.
pub static INFO: PropertyInfo = PropertyInfo {
    id: "RI16",
    name: "snapshot-sound",
    statement: "a snapshot covers only committed entries, and holds their resulting state, sessions and configuration",
    source: "Raft §7 and figures 12, 13; dissertation §5.1 to §5.3 and §6.3",
    gated_by: &["RF28", "SN5", "SN7"],
    watch: || Box::new(Memoryless(observe)),
};

fn observe(context: &StepContext<'_>) -> Result<bool, Violation> {
    let (node, view) = (context.now.node, &context.now.view);
    let (start, before) = (view.log.start, context.before.log().start);
    if start < before && !context.restarted() {
        return Err(INFO.broken(format!(
            "{node}, in term {}, had compacted its log up to {before} and now only up to {start}",
            view.term,
        )));
    }

    // An uncommitted entry may still be dropped from a log, but cannot be taken out of a snapshot.
    if start > before && start > context.committed.last_index() {
        return Err(INFO.broken(format!(
            "{node}, in term {}, has compacted its log up to {start} when only the entries up to {} are committed",
            view.term,
            context.committed.last_index(),
        )));
    }

    if start > before || context.restarted() {
        holds_configuration(context)?;
    }
    if !context.loaded_snapshot() {
        return Ok(start > before);
    }

    if let Some((state, first)) = context.states.contradicts(view) {
        return Err(INFO.broken(format!(
            "{node}, in term {}, restored from a snapshot the state {} after entry {}, where {first} had the state \
             {state}",
            view.term, view.state, view.applied_index,
        )));
    }
    Ok(true)
}

/// Returns whether a node whose log begins after a snapshot knows the configuration that was in force there.
fn holds_configuration(context: &StepContext<'_>) -> Result<(), Violation> {
    let (node, view) = (context.now.node, &context.now.view);
    let (start, group) = (view.log.start, context.group());
    let (Some(group), Some(committed)) = (group, context.committed.configuration_at(start)) else {
        return Ok(());
    };
    let known = configuration_of(&group, start);
    if start == 0 || known == committed {
        return Ok(());
    }
    Err(INFO.broken(format!(
        "{node}, in term {}, restored from a snapshot the configuration {known} as of entry {start}, where \
         {committed} was committed",
        view.term,
    )))
}

#[cfg(test)]
mod tests {
    use tribunal_histories::Digest;

    use crate::script::{N1, N2, N3, Script};

    /// Returns a script in which n1 has applied two entries and compacted them. n3 lacks them.
    fn compacted() -> Script {
        let mut script = Script::raft(3);
        script.elect(N1, 1, &[N2]);
        script.step(N1, |leader| leader.append("ab"));
        script.replicate(N1, &[N2]);
        script.commit(N1, 2);
        script.step(N1, |leader| leader.apply(2, Digest(7)));
        script.step(N1, |leader| leader.log.compact(2));
        script
    }

    /// Gives n3 the log and the commit index of n1's snapshot, and this state.
    fn install(script: &mut Script, state: Digest) {
        let log = script.actor(N1).log.clone();
        script.step(N3, |follower| {
            follower.follow(1);
            follower.log = log;
            follower.commit_index = 2;
            follower.apply(2, state);
        });
    }

    #[test]
    fn a_restart_from_a_snapshot_is_judged_too() {
        let mut script = compacted();
        install(&mut script, Digest(7));
        script.sync(N3);
        script.restart(N3);
        script.assert_holds();
        script.restart_with(N3, |node| {
            node.commit_index = 2;
            node.apply(2, Digest(9));
        });
        script.assert_breaks("RI16");
    }

    #[test]
    fn an_older_snapshot_must_not_come_back() {
        let mut script = compacted();
        let old = script.actor(N1).log.clone();
        script.step(N1, |leader| leader.append("c"));
        script.replicate(N1, &[N2]);
        script.commit(N1, 3);
        let mut log = script.actor(N1).log.clone();
        script.step(N1, |leader| leader.log.compact(3));
        script.assert_holds();
        log.truncate(3);
        assert_eq!(old.view().start, 2);
        script.step(N1, |leader| leader.log = log);
        script.assert_breaks("RI16");
    }
}
