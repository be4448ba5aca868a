//! A search that has ended, with the time and memory that it used.

use std::time::Duration;

use serde_json::json;
use tribunal_checkers::Answer;
use tribunal_checkers::properties::{PropertyInfo, properties_for};
use tribunal_engine::conclude::{Decision, Doubt, Findings};
use tribunal_engine::judge::LINEARIZABILITY;
use tribunal_engine::judge::evidence::Limit;
use tribunal_engine::util::command::quoted;
use tribunal_exploration::{Asked, Cut, Exploration, SearchOptions, Strategy};
use tribunal_protocols::registry::Protocol;
use tribunal_protocols::world::SyncMode;
use tribunal_report::claim::{Bound, Bounds, Claim};
use tribunal_report::exit::Failure;
use tribunal_report::explain::labelled;
use tribunal_report::progress::now;
use tribunal_simulator::claim::reached::unread_write;
use tribunal_simulator::claim::{SearchSummary, Subject};
use tribunal_simulator::explore::{ExploreRequest, config_of, doubts, explore_protocol_with};
use tribunal_simulator::names::{protocol_named, shown_name};
use tribunal_simulator::runner::runner;

use super::options::Options;
use super::report::why_incomplete;
use super::scope::Scope;
use super::watch::Watcher;

/// The properties that a correct protocol violates if a lease may last for any time.
const NEED_CLOCKS: [&str; 5] = ["RI17", "RI18", "MP5", "MP9", LINEARIZABILITY];

const EARLY_FINAL_READ: &str =
    "a final read came before the nodes had converged; move it from --client to --finally";

pub(super) struct FinishedSearch {
    pub(super) protocol: &'static Protocol,
    pub(super) request: ExploreRequest,
    pub(super) options: SearchOptions,
    pub(super) explored: Exploration,
    pub(super) scope: Scope,
    pub(super) elapsed: Duration,
    /// The processor time of the whole process during the search.
    pub(super) cpu: Duration,
    pub(super) peak_bytes: usize,
}

impl FinishedSearch {
    /// Runs a search until it ends, or the watcher stops it.
    pub(super) fn run(
        args: &Options,
        protocol: &'static Protocol,
        options: SearchOptions,
        watcher: &mut Watcher,
    ) -> anyhow::Result<Self> {
        let request = args.request(protocol)?;
        let began = now();
        let cpu = cpu_time();
        let steps = runner(protocol).stepped().map_err(Failure::usage)?;
        let explored = explore_protocol_with(steps, &request, &options, &mut |progress| {
            watcher.look(progress)
        });
        let explored = explored.map_err(Failure::usage)?;
        Ok(Self {
            scope: Scope::of(steps, &request, &explored.tested)?,
            protocol,
            request,
            options,
            explored,
            elapsed: began.elapsed(),
            cpu: cpu_time().saturating_sub(cpu),
            peak_bytes: watcher.peak_bytes,
        })
    }

    /// Returns an assumption of the violated property that these bounds do not meet.
    fn unmet_assumption(&self) -> anyhow::Result<Option<&'static str>> {
        let config = config_of(runner(self.protocol).stepped()?, &self.request)?;
        let budget = &self.request.budget;
        let has = |function| {
            budget
                .operations
                .iter()
                .flatten()
                .any(|it| it.starts_with(function))
        };
        let clients_move = budget.asked != Asked::Own
            && budget.actors.unwrap_or(self.request.nodes) > 1
            && (budget.resends > 0 || budget.operations.iter().any(|it| it.len() > 1));

        Ok(match self.violated() {
            Some(id) if NEED_CLOCKS.contains(&id) && config.trusts_clocks() => Some(
                "a lease may have outlasted its time, because a search has no clock; test leases with `simulate`",
            ),
            Some("convergence") if has("final-read") => Some(EARLY_FINAL_READ),
            Some("membership") if has("read") => Some(EARLY_FINAL_READ),
            Some("convergence") if clients_move => Some(
                "a client that changes its node may miss or repeat its own updates; add `--asks own`",
            ),
            _ => None,
        })
    }

    /// Turns a violation into a doubt if a correct protocol can have it within these bounds.
    pub(super) fn check_assumptions(&mut self) -> anyhow::Result<()> {
        if let Some(why) = self.unmet_assumption()?
            && self.request.bugs.is_empty()
        {
            self.explored = Exploration {
                cut: Some(Cut::Stopped(why.to_owned())),
                violated: None,
                because: Vec::new(),
                actions: None,
                path: None,
                counterexample: None,
                ..std::mem::take(&mut self.explored)
            };
        }
        Ok(())
    }

    pub(super) fn answer(&self) -> Answer {
        match (&self.explored.counterexample, &self.explored.cut) {
            (Some(_), _) => Answer::Invalid,
            (None, Some(_)) => Answer::Unknown,
            (None, None) => Answer::Valid,
        }
    }

    /// Lists why the search may have missed a violation.
    pub(super) fn doubts(&self) -> Vec<Doubt> {
        let mut doubts = doubts(&self.explored, why_incomplete);
        if self.answer() == Answer::Valid && self.options.shard.is_none() {
            doubts.extend(unread_write(&self.request.budget, self.explored.reached));
        }
        doubts
    }

    /// Decides the verdict of this search by itself.
    pub(super) fn decision(&self, args: &Options) -> Decision {
        match self.violated() {
            Some(_) => Findings::of_violation().decide(&[]),
            None => Findings::of_checks(self.checks())
                .doubting(self.doubts())
                .decide(&args.accept_untested),
        }
    }

    pub(super) fn summary(&self) -> SearchSummary<'_> {
        let subject = Subject::Protocol(self.protocol.name);
        SearchSummary::of(subject, &self.request, &self.explored)
    }

    /// Returns the bounds, with the disks and the settings.
    pub(super) fn bounds(&self) -> Bounds {
        let mut bounds = self.summary().bounds();
        bounds.heading = format!("bounds of {}", shown_name(self.protocol.name));
        bounds.exhausted = bounds.exhausted.filter(|_| self.options.shard.is_none());

        let mut add = |text: &str, flag: &str| bounds.rows.push(Bound::new(text, flag));
        if self.request.sync == SyncMode::Explicit {
            add("writes reach the disk later", "--sync explicit");
        }
        if self.request.budget.unordered_disks {
            add("unordered disks", "--unordered-disks");
        }
        for setting in self.scope.settings() {
            add("a changed setting", &format!("--set {}", quoted(&setting)));
        }
        if let Some(depth) = self.request.limits.depth {
            add(
                &format!("depth up to {depth}"),
                &format!("--max-depth {depth}"),
            );
        }
        bounds
    }

    pub(super) fn is_random(&self) -> bool {
        matches!(self.request.strategy, Strategy::RandomWalks { .. })
    }

    pub(super) fn states(&self) -> usize {
        self.explored.progress.distinct
    }

    /// Returns its evidence for a pass. One shard of a small search may own no state, but is needed all the same.
    pub(super) fn checks(&self) -> usize {
        self.states().max(self.options.shard.is_some().into())
    }

    pub(super) fn properties(&self) -> &'static [&'static PropertyInfo] {
        properties_for(self.protocol.name).unwrap_or_default()
    }

    pub(super) fn violated(&self) -> Option<&str> {
        let counterexample = self.explored.counterexample.as_ref();
        counterexample.map(|trace| &*trace.end.violated)
    }

    pub(super) fn json(&self) -> serde_json::Value {
        let counterexample = self.explored.counterexample.as_ref();
        json!({
            "protocol": self.protocol.name,
            "exploration": self.explored,
            "violated": self.violated(),
            "steps": counterexample.map(|trace| trace.end.steps),
            "budget": self.request.budget,
            "scope": self.scope.json(),
            "reductions": self.request.reductions,
            "engine": self.explored.engine,
            "reached": self.explored.reached,
            "workers": self.explored.workers,
            "fairness": self.options.fairness,
            "resumed_from": self.explored.resumed_from,
            "elapsed_ms": u64::try_from(self.elapsed.as_millis()).unwrap_or(u64::MAX),
            "cpu_ms": u64::try_from(self.cpu.as_millis()).unwrap_or(u64::MAX),
            "peak_bytes": self.peak_bytes,
        })
    }
}

impl Options {
    /// Returns the doubts for faults and timers that the user asked for, and that never occurred.
    pub fn unused_bounds(&self, claim: &Claim) -> Vec<Doubt> {
        if self.all_searches || self.has_no_bounds() {
            return Vec::new();
        }
        claim.unused_bounds()
    }

    /// Returns the doubt if `--properties` names some that are not among these.
    pub fn unexercised(&self, tested: &[impl AsRef<str>]) -> Option<Doubt> {
        let is_missing = |info: &&&PropertyInfo| {
            let mut names = self.properties.iter().map(|name| name.trim());
            names.any(|name| info.id.eq_ignore_ascii_case(name) || info.name == name)
                && tested.iter().all(|id| id.as_ref() != info.id)
        };

        let all = properties_for(protocol_named(&self.protocol).ok()?.name)?;
        let properties: Vec<_> = all
            .iter()
            .filter(is_missing)
            .map(|info| labelled(info.name, info.id))
            .collect();
        (!properties.is_empty())
            .then_some(Doubt::from(Limit::PropertiesNotExercised { properties }))
    }
}

fn cpu_time() -> Duration {
    let time = rustix::time::clock_gettime(rustix::time::ClockId::ProcessCPUTime);
    Duration::try_from(time).unwrap_or_default()
}
