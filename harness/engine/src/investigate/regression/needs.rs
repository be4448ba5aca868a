//! The kinds of faults that a failure needs, such as `delay, restart of worker`.
//!
//! Faults that can replace each other are one kind: a partition, a pause and a held thread are each a `delay`. A fault
//! may also include weaker kinds, as a `power-failure` includes a `restart`. If a subject has several groups, a kind
//! also names the group that the fault has hit.

use std::collections::BTreeSet;
use std::fmt;

use tribunal_histories::{History, NodeId, Process};

use super::rerun::Rerun;
use super::symptom::FailureKind;
use crate::judge::RunResult;
use crate::plan::nemesis::recorded::held_node;
use crate::plan::nemesis::{DELAY_CAUSE, Fault, NodeNames, RESTART, STOP, USER_PREFIX};
use crate::plan::script::{Layout, Script};
use crate::subject::{Repeat, Subject};

const NO_FAULT: &str = "no fault";

/// The word between a kind and its group.
const OF: &str = " of ";

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Needs(pub BTreeSet<String>);

/// Returns the kind of a fault, and then the kinds that it includes.
fn kinds(fault: &Fault) -> Vec<&'static str> {
    if fault.is_end() {
        return Vec::new();
    }

    // Without its traits, a fault would include no weaker one, and a known failure could be taken for a new one.
    assert!(fault.is_resolved());
    let kind = fault.kind();
    [&[kind.cause], kind.includes].concat()
}

/// Returns the fault that a held thread or connection counts as.
fn hold_at(node: NodeId) -> Fault {
    Fault::Pause {
        nodes: [node].into(),
    }
}

fn named(kind: &str, group: Option<&str>) -> String {
    group.map_or(kind.to_owned(), |group| format!("{kind}{OF}{group}"))
}

/// Splits a need into its kind and its group.
fn split(need: &str) -> (&str, Option<&str>) {
    need.split_once(OF)
        .map_or((need, None), |(kind, group)| (kind, Some(group)))
}

/// Returns whether a need is met by a kind of fault in a group. A fault of the network concerns all groups.
fn is_met(need: &str, kind: &str, group: Option<&str>) -> bool {
    let (needed, of) = split(need);
    needed == kind && (of.is_none() || group.is_none() || of == group)
}

/// The faults of a run: for each node that one has hit, its kinds and the node's group.
pub struct Injected<'a>(Vec<(Vec<&'static str>, Option<&'a str>)>);

impl<'a> Injected<'a> {
    fn new(faults: impl Iterator<Item = Fault>, layout: &'a Layout) -> Self {
        let mut hits = Vec::new();
        for mut fault in faults.filter(|it| !it.is_end()) {
            layout.faults.resolve(&mut fault);
            let kinds = kinds(&fault);
            match fault.nodes() {
                Some(nodes) if !nodes.is_empty() => {
                    hits.extend(nodes.iter().map(|it| (kinds.clone(), layout.group_of(*it))));
                }
                _ => hits.push((kinds, None)),
            }
        }
        Self(hits)
    }

    pub fn of_script(script: &Script, layout: &'a Layout) -> Self {
        let holds = script.holds.iter().filter(|it| it.strikes_us.is_none());
        let holds = holds.map(|it| hold_at(it.node));
        let faults = script.faults.iter().map(|it| it.1.clone());
        Self::new(faults.chain(holds), layout)
    }

    /// Reads the faults of a history. A run in real time has no script.
    pub fn of_history(history: &History, layout: &'a Layout) -> Self {
        let events = history
            .records()
            .filter(|it| it.process == Process::Nemesis);
        let faults = events.filter_map(|it| {
            Fault::of_event(&it, NodeNames::FromOne).or_else(|| held_node(&it).map(hold_at))
        });
        Self::new(faults, layout)
    }

    /// Returns the kinds of all these faults.
    pub fn kinds(&self) -> Needs {
        let kinds = self.0.iter().map(|(kinds, group)| named(kinds[0], *group));
        Needs(kinds.collect())
    }

    fn count(&self, need: &str) -> usize {
        let hits = self.0.iter();
        hits.filter(|(kinds, group)| kinds.iter().any(|kind| is_met(need, kind, *group)))
            .count()
    }

    /// Returns how often all needed faults have occurred. That is once if none is needed.
    pub fn times(&self, needs: &Needs) -> usize {
        needs.0.iter().map(|it| self.count(it)).min().unwrap_or(1)
    }

    pub(super) fn has_any(&self, needs: &Needs) -> bool {
        needs.0.iter().any(|it| self.count(it) > 0)
    }

    /// Returns the kinds of the faults that are not among the needed ones: those that include one, and all of them.
    pub(super) fn beyond(&self, needs: &Needs) -> (Needs, Needs) {
        let (mut stronger, mut all) = (Needs::default(), Needs::default());
        for (kinds, group) in self.0.iter().filter(|it| !needs.has(it.0[0], it.1)) {
            if kinds.iter().any(|kind| needs.has(kind, *group)) {
                stronger.0.insert(named(kinds[0], *group));
            }
            all.0.insert(named(kinds[0], *group));
        }
        (stronger, all)
    }
}

impl Needs {
    /// Returns whether any of these faults does more than delay messages or nodes.
    pub(super) fn can_destroy_data(&self) -> bool {
        self.0
            .iter()
            .any(|it| ![DELAY_CAUSE, "clock"].contains(&split(it).0))
    }

    fn has(&self, kind: &str, group: Option<&str>) -> bool {
        self.0.iter().any(|need| is_met(need, kind, group))
    }

    /// Returns the kinds without which a failing script passes.
    pub fn find(
        mut script: Script,
        layout: &Layout,
        mut fails: impl FnMut(&Script) -> bool,
    ) -> Self {
        let mut needed = Self::default();
        // Restarts and stops are tried last, because stronger faults turn into them.
        while let Some(kind) = Injected::of_script(&script, layout)
            .kinds()
            .0
            .difference(&needed.0)
            .min_by_key(|it| [RESTART, STOP].contains(&split(it).0))
            .cloned()
        {
            let weaker = Self([kind.clone()].into()).removed_from(&script, layout);
            if weaker != script && fails(&weaker) {
                script = weaker;
            } else {
                needed.0.insert(kind);
            }
        }

        let injected = Injected::of_script(&script, layout);
        let mut needs = injected.kinds();
        for (kinds, group) in &injected.0 {
            for included in &kinds[1..] {
                needs.0.remove(&named(included, *group));
            }
        }
        needs
    }

    /// Adds the groups that a script hits. Files of version 2 have none, and call a stop a restart.
    pub(super) fn narrowed(&self, script: &Injected<'_>) -> Self {
        let mut narrowed = Self::default();
        for need in &self.0 {
            let is_stop = need == RESTART && script.count(RESTART) == 0 && script.count(STOP) > 0;
            // Earlier releases did not tell a user's fault `delay` from the built-in delays.
            let qualified = format!("{USER_PREFIX}{need}");
            let is_user_defined = script.count(need) == 0 && script.count(&qualified) > 0;
            let need: &str = if is_stop {
                STOP
            } else if is_user_defined {
                &qualified
            } else {
                need
            };

            let hits = script.0.iter().filter(|it| it.0.contains(&need));
            let groups: BTreeSet<_> = hits.map(|it| it.1).collect();
            let group = match Vec::from_iter(groups)[..] {
                [only] => only,
                _ => None,
            };
            narrowed.0.insert(named(need, group));
        }
        narrowed
    }

    /// Returns a script without faults of these kinds. Where possible, the weaker form of a fault takes its place.
    pub(super) fn removed_from(&self, script: &Script, layout: &Layout) -> Script {
        let mut faults = Vec::new();
        let mut new_ends = BTreeSet::new();
        for (at_us, fault) in &script.faults {
            let kinds = kinds(fault);
            let is_hit = |group| kinds.iter().any(|kind| self.has(kind, group));
            let mut rest = fault.clone();
            let (false, Some(nodes)) = (fault.is_end(), rest.nodes_mut()) else {
                if !is_hit(None) {
                    faults.push((*at_us, fault.clone()));
                }
                let end = fault.weaker().filter(|it| new_ends.contains(it));
                faults.extend(end.map(|it| (*at_us, it)));
                continue;
            };

            let (mut hit, spared): (BTreeSet<_>, _) =
                nodes.iter().partition(|it| is_hit(layout.group_of(**it)));
            *nodes = spared;
            if !nodes.is_empty() {
                faults.push((*at_us, rest));
            }

            hit.retain(|it| !self.has(kinds[kinds.len() - 1], layout.group_of(*it)));
            if let Some(mut weaker) = fault.weaker().filter(|_| !hit.is_empty())
                && let Some(nodes) = weaker.nodes_mut()
            {
                *nodes = hit;
                new_ends.extend(weaker.remedy());
                faults.push((*at_us, weaker));
            }
        }

        let mut script = Script {
            faults,
            ..script.clone()
        };
        script.holds.retain(|it| {
            it.strikes_us.is_some() || !self.has(DELAY_CAUSE, layout.group_of(it.node))
        });
        script
    }

    /// Returns whether a run shows a symptom only because of such faults, so that a report can list it with the same
    /// failure. Here, a stop and a kill may replace each other.
    pub fn explain(
        &self,
        symptom: &FailureKind,
        subject: &dyn Subject,
        (run, script): (&RunResult, Option<&Script>),
        stop: &dyn Fn() -> bool,
    ) -> bool {
        if self.0.is_empty() {
            return true;
        }
        let Repeat::Script(scripted) = subject.repeat() else {
            let layout = Layout {
                faults: subject.describe().server_faults,
                ..Layout::default()
            };
            return Injected::of_history(&run.history, &layout).times(self) > 0;
        };
        let Some(script) = script.cloned().or_else(|| scripted.script(run)) else {
            return false;
        };

        let mut alike = self.clone();
        for (kind, group) in self.0.iter().map(|it| split(it)) {
            if [RESTART, STOP].contains(&kind) {
                alike.0.extend([RESTART, STOP].map(|it| named(it, group)));
            }
        }
        let weaker = alike.removed_from(&script, &scripted.layout());
        let rerun = Rerun {
            subject,
            run,
            symptom,
            stop,
        };
        weaker != script && rerun.shows(&weaker).map_or_else(stop, |shows| !shows)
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
