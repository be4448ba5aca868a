//! Negative controls: plants bugs in an unmodified system, to see whether its client, workload and checker notice them.
//!
//! For example, the disks ignore all syncs, and then all nodes lose power. Seed 0 is invalid. The same seed is valid
//! with the power failure alone, so the ignored syncs were caught. If it were invalid too, the system would not be
//! durable anyway, and the control would not apply.

use std::ops::Range;

use serde::Serialize;
use tribunal_checkers::transactions::level::Precedence;
use tribunal_checkers::{Answer, CheckerEntry};
use tribunal_engine::evidence::{Effect, Omission};
use tribunal_engine::nemesis::Capability;
use tribunal_engine::sweep::Sweep;

pub use super::controls::{Control, Trial};
use super::plan::Plan;
use crate::Time;

/// The result of a control.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(tag = "result", rename_all = "kebab-case")]
pub enum Outcome {
    /// `violated` is the property that has failed, unless the operations themselves did.
    Caught {
        seed: u64,
        violated: Option<String>,
    },
    Missed {
        reason: Reason,
    },
    Inconclusive {
        reason: Reason,
    },
    NotApplicable {
        reason: Reason,
    },
}

/// Why a control was not caught.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Reason {
    NoClients,
    /// The audit may not kill the nodes.
    NoKills,
    NoSuitableOperation,
    /// The workload's promise allows this behaviour.
    Allowed,
    /// The system fails a crash of all nodes, and does not claim to survive one.
    NotDurable,
    /// The nodes write no files at all.
    NoFiles,
    /// The nodes wrote nothing that the control could undo.
    NothingLost,
    /// The disk model has left something out.
    Omitted(Omission),
    /// Reads succeed without any node.
    ClientAnswers,
    /// The user's own model or checkers have accepted the runs.
    OwnChecker,
    /// A built-in checker has accepted the runs.
    NotObserved,
    /// The run is invalid even without the planted bug, with this sentence.
    FailsAnyway(String),
    /// A run has no verdict, for this reason.
    Undecided(String),
}

/// Runs the seeds of a trial until one is invalid.
pub type RunTrial<'a> = dyn FnMut(Trial, Range<u64>) -> Sweep + 'a;

/// Returns why some runs are not valid, if they are not.
fn trouble(sweep: &Sweep) -> Option<Reason> {
    if let Some((violated, (_, run))) = sweep.failures.iter().next() {
        return Some(Reason::FailsAnyway(
            run.verdict.sentences.first().unwrap_or(violated).clone(),
        ));
    }
    let totals = &sweep.totals;
    let why = totals.undecided.keys().chain(totals.panics.keys()).next();
    let why = why.map_or("no run finished", String::as_str);
    (totals.answer() != Answer::Valid).then(|| Reason::Undecided(why.to_owned()))
}

impl Plan {
    /// Returns a plan for each trial of a self-test, the plain one first.
    pub fn trials(&self) -> Vec<Self> {
        let planted = Control::ALL
            .into_iter()
            .filter(|it| *it != Control::NodesDown);
        let trials = [Trial::Plain, Trial::PowerFailure, Trial::Restart]
            .into_iter()
            .chain(planted.map(Trial::Planted));
        trials
            .map(|trial| Self {
                trial: Some(trial),
                ..self.clone()
            })
            .collect()
    }

    /// Returns the outcome of a control that cannot be run.
    pub(super) fn obstacle(&self, control: Control) -> Option<Outcome> {
        let can_kill =
            self.capabilities().contains(&Capability::Kill) && self.settings.exposed_nodes() > 0;
        if !control.is_about_disks() && !self.has_clients() {
            return Some(Outcome::NotApplicable {
                reason: Reason::NoClients,
            });
        }
        if !can_kill && (control.is_about_disks() || control == Control::NodesDown) {
            return Some(Outcome::NotApplicable {
                reason: Reason::NoKills,
            });
        }

        let no_disks = self
            .omissions
            .iter()
            .find(|it| matches!(it, Omission::FaultsUnavailable { .. }));
        let reason = Reason::Omitted(no_disks.filter(|_| control.is_about_disks())?.clone());
        Some(Outcome::Inconclusive { reason })
    }

    /// Runs a control. `plain` is the plain trial of the first of these seeds.
    pub fn try_control(
        &self,
        control: Control,
        seeds: Range<u64>,
        plain: &Sweep,
        run: &mut RunTrial<'_>,
    ) -> Outcome {
        if let Some(outcome) = self.obstacle(control) {
            return outcome;
        }
        let answered = plain.totals.evidence.effect(Effect::ReadsWithoutNodes);
        match (control, answered, trouble(plain)) {
            (Control::NodesDown, Some(0), _) => {
                return Outcome::Caught {
                    seed: seeds.start,
                    violated: None,
                };
            }
            (Control::NodesDown, Some(_), _) => {
                return Outcome::Missed {
                    reason: Reason::ClientAnswers,
                };
            }
            (_, _, Some(reason)) => return Outcome::Inconclusive { reason },
            (Control::NodesDown, None, _) => {
                return Outcome::NotApplicable {
                    reason: Reason::NoSuitableOperation,
                };
            }
            _ => {}
        }

        let planted = run(Trial::Planted(control), seeds.clone());
        let Some((_, failing)) = planted.failures.values().min_by_key(|(run, _)| *run) else {
            return self.explain_miss(control, &planted, answered > Some(0));
        };

        let (seed, twin) = (failing.seed, control.twin());
        let is_known = (twin, seed) == (Trial::Plain, seeds.start);
        let claims_durability = self
            .settings
            .survives
            .iter()
            .any(|family| family.name == "disk");
        match (!is_known)
            .then(|| trouble(&run(twin, seed..seed + 1)))
            .flatten()
        {
            None => Outcome::Caught {
                seed,
                violated: Some(failing.violated.clone()),
            },
            Some(Reason::FailsAnyway(_)) if control.is_about_disks() && !claims_durability => {
                Outcome::NotApplicable {
                    reason: Reason::NotDurable,
                }
            }
            Some(reason) => Outcome::Inconclusive { reason },
        }
    }

    /// Returns the outcome of a control that has made no run invalid.
    fn explain_miss(&self, control: Control, planted: &Sweep, client_answers: bool) -> Outcome {
        if let Some(reason) = trouble(planted).filter(|_| planted.totals.valid == 0) {
            return Outcome::Inconclusive { reason };
        }

        let evidence = &planted.totals.evidence;
        let is_absent = |effect| evidence.effect(effect).unwrap_or(0) == 0;
        let is_own = CheckerEntry::named(self.workload.model).is_none();
        let unreached = evidence.omissions.iter().find(|omission| match omission {
            Omission::FileOutsideDisk { .. } => is_absent(Effect::ChangesLost),
            Omission::DataOutsideDisk { .. }
            | Omission::ChangeNotTracked { .. }
            | Omission::SharedMapping => true,
            _ => false,
        });
        // Only a world sees all files. And data that a built-in checker finds again was stored somewhere.
        let has_no_files = is_absent(Effect::ChangesSeen) && self.time == Time::Virtual && is_own;

        let reason = match (control.is_about_disks(), unreached) {
            (true, Some(omission)) => Reason::Omitted(omission.clone()),
            (true, _) if client_answers => Reason::ClientAnswers,
            (true, _) if has_no_files => Reason::NoFiles,
            (true, _) if is_absent(Effect::ChangesLost) => Reason::NothingLost,
            _ if self.allows(control) => Reason::Allowed,
            (false, _) if is_absent(Effect::OperationsSabotaged) => Reason::NoSuitableOperation,
            _ if is_own => Reason::OwnChecker,
            _ => Reason::NotObserved,
        };
        match reason {
            Reason::NoFiles | Reason::NoSuitableOperation | Reason::Allowed => {
                Outcome::NotApplicable { reason }
            }
            _ => Outcome::Missed { reason },
        }
    }

    /// Returns whether a correct system may behave as under a control, as far as the workload's clients can tell.
    fn allows(&self, control: Control) -> bool {
        let name = self.workload.name;
        match control {
            Control::RepeatedWrite => ["set", "long-fork", "unique-ids"].contains(&name),
            Control::StaleRead => {
                let levels = self.isolation.as_ref().map(|levels| levels.all());
                name == "kafka"
                    || levels
                        .is_some_and(|all| all.iter().all(|it| it.precedence == Precedence::None))
            }
            _ => false,
        }
    }
}
