//! Decides whether accepted failures explain a symptom of a run, and how much damage they allow.
//!
//! For example, one lost job is accepted, and needs `restart of worker`. A run that kills the worker three times may
//! then lose three jobs, provided that it loses none if it is repeated without these kills.

use super::Regression;
use super::needs::{Injected, Needs};
use super::rerun::Rerun;
use crate::judge::level::{INCONSISTENT, STALE_READ};
use crate::plan::script::{Layout, Script};
use crate::subject::Repeat;

/// The accepted failures that explain a symptom.
pub(super) struct Acceptance<'a> {
    pub(super) ids: Vec<&'a String>,
    /// The most elements or updates that the symptom may affect.
    pub(super) damage_max: usize,
}

impl Regression {
    /// Returns whether it accepts stale reads but not lost data, so that runs must tell the two apart.
    pub fn accepts_stale_reads(&self) -> bool {
        self.accepted.is_some()
            && [STALE_READ, INCONSISTENT].contains(&&*self.symptom.detail)
            && !self.is_unnamed_loss()
    }

    /// Returns whether it is a loss of data under the unspecific symptom that earlier releases gave it.
    fn is_unnamed_loss(&self) -> bool {
        self.symptom.detail == INCONSISTENT
            && self
                .needs
                .iter()
                .chain(&self.faults)
                .any(Needs::can_destroy_data)
    }

    /// Returns the kinds of faults that may cause this failure: those that it needs, or else all that its run had.
    /// `layout` stands in for the groups that the entry does not name.
    fn causes(&self, layout: &Layout) -> Needs {
        let mut layout = layout.clone();
        if !self.groups.is_empty() {
            layout.groups.clone_from(&self.groups);
        }

        let script = self.script.as_ref();
        let script = script.map(|it| Injected::of_script(it, &layout));
        match (&self.needs, script) {
            (Some(needs), Some(script)) => needs.narrowed(&script),
            (Some(needs), None) => needs.clone(),
            (None, Some(script)) => script.kinds(),
            (None, None) => self.faults.clone().unwrap_or_default(),
        }
    }
}

impl<'a> Acceptance<'a> {
    /// Finds the accepted failures that explain a run's symptom together. `script` is the one that the run was given.
    pub(super) fn find(
        accepted: &'a [Regression],
        layout: &Layout,
        rerun: &Rerun<'_>,
        script: Option<&Script>,
    ) -> Option<Self> {
        let injected = Injected::of_history(&rerun.run.history, layout);
        let mut found = Self {
            ids: Vec::new(),
            damage_max: 0,
        };
        let (mut all_causes, mut needs_faults, mut is_shrunk) = (Needs::default(), true, true);
        for entry in accepted.iter().filter(|it| {
            it.symptom.covers(rerun.symptom)
                || it.is_unnamed_loss() && it.symptom.matches(rerun.symptom)
        }) {
            let causes = entry.causes(layout);
            let times = if entry.needs.is_some() || causes.0.is_empty() {
                injected.times(&causes)
            } else {
                // It is unknown which of its faults did the damage, so more of them allow no more.
                usize::from(injected.has_any(&causes))
            };
            if times == 0 {
                continue;
            }

            let damage = entry.damage.unwrap_or(usize::MAX).saturating_mul(times);
            found.damage_max = found.damage_max.saturating_add(damage);
            found.ids.push(&entry.id);
            needs_faults &= !causes.0.is_empty();
            is_shrunk &= entry.needs.is_some();
            all_causes.0.extend(causes.0);
        }

        if found.ids.is_empty() {
            return None;
        }
        let scripted = match rerun.subject.repeat() {
            Repeat::Script(scripted) if needs_faults => scripted,
            _ => return Some(found),
        };

        let script = script.cloned().or_else(|| scripted.script(rerun.run))?;
        let (stronger, others) = Injected::of_script(&script, layout).beyond(&all_causes);
        let vanishes = || rerun.shows(&all_causes.removed_from(&script, layout)) == Some(false);
        let symptom = &rerun.symptom.group();
        let persists_without = |faults: &Needs| {
            let weaker = faults.removed_from(&script, layout);
            weaker == script || Rerun { symptom, ..*rerun }.shows(&weaker) == Some(true)
        };

        // A failure that was not shrunk may need none of its faults.
        let is_explained = if is_shrunk {
            vanishes() && persists_without(&stronger)
        } else {
            persists_without(&others) || vanishes() && persists_without(&stronger)
        };
        // An interrupted run is no evidence of a new failure.
        (is_explained || (rerun.stop)()).then_some(found)
    }
}
