//! Sorts the failing runs of real programs into distinct failures.
//!
//! For example, seeds 2, 5 and 9 lose a write. Seed 2 is shrunk, and needs a power failure. Seed 5 passes without its
//! power failures, so it is the same failure. Seed 9 still fails without them, so it is shrunk and reported too.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::Result;

use super::{Driver, Found};
use crate::investigate::regression::FailureKind;
use crate::judge::RunResult;
use crate::search::sweep::Run;

/// The most runs with one symptom whose faults are compared. Further ones count towards its first failure.
const COMPARED_MAX: usize = 8;

/// The most symptoms of one property that are kept apart. A checker may word each of its failures differently.
const SYMPTOMS_MAX: usize = 6;

#[derive(Default)]
pub(super) struct Groups(BTreeMap<FailureKind, Group>);

#[derive(Default)]
struct Group {
    runs: BTreeSet<Run>,
    /// The first of them.
    compared: BTreeMap<Run, RunResult>,
}

impl Groups {
    pub(super) fn add(&mut self, run: Run, outcomes: &RunResult) {
        let Some(symptom) = FailureKind::of_run(outcomes) else {
            return;
        };
        let group = self.0.entry(symptom).or_default();
        group.runs.insert(run);
        group.compared.insert(run, outcomes.clone());
        if group.compared.len() > COMPARED_MAX {
            group.compared.pop_last();
        }
    }
}

impl Driver<'_> {
    /// Adds the distinct failures, the one with the lowest seed first. Returns the number of symptoms that were left out.
    pub(super) fn investigate_groups(&mut self) -> Result<usize> {
        let mut groups = Vec::from_iter(std::mem::take(&mut self.groups.0));
        groups.sort_by_key(|(_, group)| group.runs.first().copied());
        // A worse symptom may explain the milder ones of its kind, so it goes before them.
        let kinds = Vec::from_iter(groups.iter().map(|it| it.0.group()));
        groups.sort_by_cached_key(|(it, _)| {
            (
                kinds.iter().position(|kind| *kind == it.group()),
                !it.is_lasting(),
                *it == it.group(),
            )
        });

        let mut left_out = 0;
        for (symptom, mut group) in groups {
            let symptoms = self.found.iter().map(|it| &it.finding.symptom);
            if symptoms
                .filter(|it| it.property == symptom.property)
                .count()
                >= SYMPTOMS_MAX
            {
                left_out += 1;
                continue;
            }

            let mut first = None;
            for (run, outcomes) in group.compared {
                let index = self.assign(run.plan, outcomes)?;
                self.found[index].finding.seeds.push(run.seed);
                group.runs.remove(&run);
                first.get_or_insert(index);
            }
            if let Some(index) = first {
                self.found[index]
                    .finding
                    .seeds
                    .extend(group.runs.iter().map(|run| run.seed));
            }
        }

        for found in &mut self.found {
            found.finding.seeds.sort_unstable();
        }
        Ok(left_out)
    }

    /// Returns the index of the failure that explains a run. If none does, the run is investigated as a new one.
    fn assign(&mut self, plan: usize, run: RunResult) -> Result<usize> {
        let symptom = FailureKind::of_run(&run).unwrap_or_default();
        let stop = || self.test.is_interrupted();
        let explains = |Found { finding, .. }: &Found| {
            let mut needs = finding.needs.iter();
            // Only the faults that it needs can show that a loss is behind a stale read.
            finding.symptom.covers(&symptom)
                && (finding.needs.is_some()
                    || !finding.symptom.is_lasting()
                    || finding.symptom.matches(&symptom))
                && needs.all(|it| it.explain(&symptom, self.subjects[plan], (&run, None), &stop))
        };
        if let Some(index) = self.found.iter().position(explains) {
            return Ok(index);
        }

        let finding = self.investigate(plan, run)?;
        Ok(self.add(finding, plan, None))
    }
}
