//! The kinds of faults that a failure needs.
//!
//! Faults that can replace each other are one kind: a partition, a pause and a held thread are each a `delay`. A fault
//! may also include weaker kinds, as a `power-failure` includes a `restart`.

use std::collections::BTreeSet;
use std::fmt;
use std::sync::atomic::{AtomicUsize, Ordering};

use super::excuse::anomalies;
use super::symptom::{Symptom, parts};
use crate::judge::Outcomes;
use crate::nemesis::{DiskLoss, Fault, OwnFault, STOP, UPGRADE};
use crate::script::{Attempt, Script};
use crate::subject::{Repeat, Subject};

const DELAY: &str = "delay";
const RESTART: &str = "restart";
const POWER_FAILURE: &str = "power-failure";
const NO_FAULT: &str = "no fault";

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Needs(pub BTreeSet<String>);

/// Returns the kind of a fault, and then the kinds that it includes.
fn kinds(fault: &Fault) -> Vec<&'static str> {
    match fault {
        Fault::Kill {
            loss: DiskLoss::Nothing,
            ..
        } => vec![RESTART],
        Fault::Kill {
            loss: DiskLoss::Disk,
            ..
        } => vec!["wipe", RESTART],
        Fault::Kill { .. } => vec![POWER_FAILURE, RESTART],
        Fault::DiskFull { .. } => vec!["full-disk", RESTART],
        Fault::ClockBump { .. } | Fault::ClockRate { .. } => vec!["clock"],
        Fault::Own { fault, .. } | Fault::OwnOver { fault } => match fault.name {
            STOP => vec![RESTART],
            UPGRADE => vec![UPGRADE, RESTART],
            name @ ("sync-error" | "corruption") => vec![name, POWER_FAILURE, RESTART],
            name => vec![name],
        },
        _ if fault.is_end() => Vec::new(),
        _ => vec![DELAY],
    }
}

impl Needs {
    /// Returns the kinds of all faults in a script.
    pub(crate) fn of(script: &Script) -> Self {
        let faults = script
            .faults
            .iter()
            .filter_map(|it| kinds(&it.1).first().copied());
        let holds = script
            .holds
            .iter()
            .filter(|it| it.strikes_us.is_none())
            .map(|_| DELAY);
        Self(faults.chain(holds).map(str::to_owned).collect())
    }

    /// Returns the kinds without which a failing script passes.
    pub(crate) fn find(mut script: Script, fails: impl Fn(&Script) -> bool) -> Self {
        let mut needed = Self::default();
        // A restart is tried last, because stronger faults turn into it.
        while let Some(kind) = Self::of(&script)
            .0
            .difference(&needed.0)
            .min_by_key(|it| *it == RESTART)
            .cloned()
        {
            let weaker = Self([kind.clone()].into()).removed_from(&script);
            if fails(&weaker) {
                script = weaker;
            } else {
                needed.0.insert(kind);
            }
        }

        let mut needs = Self::of(&script);
        for (_, fault) in &script.faults {
            for included in kinds(fault).iter().skip(1) {
                needs.0.remove(*included);
            }
        }
        needs
    }

    /// Returns a script without faults of these kinds. Where possible, a plain restart takes the place of a stronger fault.
    pub(super) fn removed_from(&self, script: &Script) -> Script {
        let mut script = script.clone();
        let keeps_restarts = !self.0.contains(RESTART);
        script.faults.retain_mut(|(_, fault)| {
            match fault {
                _ if !kinds(fault).iter().any(|kind| self.0.contains(*kind)) => {}
                Fault::Kill { loss, .. } if keeps_restarts => *loss = DiskLoss::Nothing,
                Fault::Own { fault, .. } | Fault::OwnOver { fault }
                    if keeps_restarts && fault.name == UPGRADE =>
                {
                    *fault = OwnFault::named(STOP);
                }
                _ => return false,
            }
            true
        });
        script
            .holds
            .retain(|hold| hold.strikes_us.is_some() || !self.0.contains(DELAY));
        script
    }

    /// Returns whether a run shows a symptom only because of such faults. Its script runs again without them to find out.
    pub fn explain(
        &self,
        symptom: &Symptom,
        subject: &dyn Subject,
        (run, script): (&Outcomes, Option<&Script>),
        stop: &dyn Fn() -> bool,
    ) -> bool {
        /// The next number that no attempt to shrink a run has.
        static NUMBER: AtomicUsize = AtomicUsize::new(1 << 30);

        if self.0.is_empty() {
            return true;
        }
        let Repeat::Script(scripted) = subject.repeat() else {
            return !run.faults.faults.is_empty();
        };
        let Some(script) = script.cloned().or_else(|| scripted.script(run)) else {
            return false;
        };
        let weaker = self.removed_from(&script);
        if weaker == script {
            return false;
        }

        let attempt = Attempt {
            number: NUMBER.fetch_add(1, Ordering::Relaxed),
            variation: 0,
            shared_us: 0,
        };
        let other = scripted.run_script(run, &weaker, attempt, stop);
        scripted.discard(run.seed, attempt);
        let Some(other) = other.map(|it| it.outcomes) else {
            return stop();
        };
        let all = parts(&other.verdict)
            .iter()
            .flat_map(|part| anomalies(subject, &other, part, stop));
        !all.filter_map(|verdict| Symptom::of(&other.history, &verdict))
            .any(|it| it.covers(symptom))
    }

    pub(super) fn parse(text: &str) -> Self {
        let kinds = text.split(',').map(str::trim).filter(|it| *it != NO_FAULT);
        Self(kinds.map(str::to_owned).collect())
    }
}

impl fmt::Display for Needs {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.0.is_empty() {
            return f.write_str(NO_FAULT);
        }
        f.write_str(&Vec::from_iter(self.0.iter().cloned()).join(", "))
    }
}
