//! A built-in protocol or an actor as the target of a plan. Its work is counted in states.

use anyhow::Result;
use serde_json::{Map, Value};
use tribunal_checkers::Limits;
use tribunal_engine::conclude::Doubt;
use tribunal_engine::judge::{LINEARIZABILITY, takes_time};
use tribunal_engine::util::command::quoted;
use tribunal_engine::util::quantity::counted;
use tribunal_exploration::{Asked, Cut, Goal, SearchOptions};
use tribunal_protocols::any::Implementation;
use tribunal_protocols::cluster::SyncMode;
use tribunal_report::claim::Bound;

use super::deep::{DeepEnd, DeepSearch};
use super::plan::{Attempt, Failed, Sample, SampleEnd, Target, Timers};
use super::{ExploreRequest, Watcher, config_of, explore_protocol_with, reduce};
use crate::claim::{Subject, Witness};

/// The properties that a correct protocol violates if a lease may last for any time.
const NEED_CLOCKS: [&str; 5] = ["RI17", "RI18", "MP5", "MP9", LINEARIZABILITY];

const EARLY_FINAL_READ: &str =
    "a final read came before the nodes had converged; move it from --client to --finally";

/// Code whose nodes are values in this process.
pub struct InProcess {
    /// The code.
    pub protocol: &'static dyn Implementation,
    /// Whether it is built in.
    pub subject: Subject,
    /// The guided runs, if the plan has deep states.
    pub deep: Option<DeepSearch>,
    /// The goal of each condition of the plan.
    pub goals: Vec<(String, Goal)>,
    /// True if the user has chosen bounds of a built-in protocol, which may go beyond what a property assumes.
    pub checks_assumptions: bool,
    /// True if a node writes to its disk.
    pub stores: bool,
}

impl InProcess {
    /// Returns a target without deep states or conditions.
    pub fn new(protocol: &'static dyn Implementation, subject: Subject) -> Self {
        Self {
            protocol,
            subject,
            deep: None,
            goals: Vec::new(),
            checks_assumptions: false,
            stores: false,
        }
    }

    /// Returns the fields of the configuration that differ from their defaults.
    ///
    /// # Errors
    /// If the configuration is invalid.
    pub fn changed_fields(&self, request: &ExploreRequest) -> Result<Map<String, Value>> {
        let default = serde_json::to_value(self.protocol.config(request.nodes))?;
        let config = serde_json::to_value(config_of(self.protocol, request)?)?;

        let mut fields = config.as_object().cloned().unwrap_or_default();
        fields.retain(|name, value| default[name] != *value);
        Ok(fields)
    }

    /// Lists the disks, the changed fields and the limit of depth, as flags.
    fn settings(&self, request: &ExploreRequest) -> Result<Vec<Bound>> {
        let mut rows = Vec::new();
        if request.sync == SyncMode::Explicit {
            rows.push(Bound::new("writes reach the disk later", "--sync explicit"));
        }
        if request.budget.unordered_disks {
            rows.push(Bound::new("unordered disks", "--unordered-disks"));
        }

        for (name, value) in self.changed_fields(request)? {
            let value = value
                .as_str()
                .map_or_else(|| value.to_string(), str::to_owned);
            let flag = format!("--set {}", quoted(&format!("{name}={value}")));
            rows.push(Bound::new("a changed setting", flag));
        }
        let depth = request.limits.depth;
        rows.extend(
            depth.map(|it| Bound::new(format!("depth up to {it}"), format!("--max-depth {it}"))),
        );
        Ok(rows)
    }

    /// Returns an assumption of the violated property that the bounds of a search do not meet.
    fn unmet_assumption(&self, attempt: &Attempt) -> Option<&'static str> {
        let (request, budget) = (&attempt.request, attempt.budget());
        let has = |function| {
            budget
                .operations
                .iter()
                .flatten()
                .any(|it| it.starts_with(function))
        };
        let clients_move = budget.asked != Asked::Own
            && budget.actors.unwrap_or(request.nodes) > 1
            && (budget.resends > 0 || budget.operations.iter().any(|it| it.len() > 1));

        match attempt
            .violated()
            .filter(|_| self.checks_assumptions && request.bugs.is_empty())?
        {
            id if NEED_CLOCKS.contains(&id) && !self.allows(request) => Some(
                "a lease may have outlasted its time, because a search has no clock; test leases with `simulate`",
            ),
            "convergence" if has("final-read") => Some(EARLY_FINAL_READ),
            "membership" if has("read") => Some(EARLY_FINAL_READ),
            "convergence" if clients_move => Some(
                "a client that changes its node may miss or repeat its own updates; add `--asks own`",
            ),
            _ => None,
        }
    }
}

impl Target for InProcess {
    fn search(
        &mut self,
        request: &ExploreRequest,
        options: &SearchOptions,
        allowance: Option<usize>,
        watcher: &mut Watcher,
    ) -> Result<Attempt> {
        let mut limited = request.clone();
        limited.limits.states = allowance.into_iter().chain(request.limits.states).min();
        let explored =
            explore_protocol_with(self.protocol, &limited, options, &mut |it| watcher.look(it))?;

        let mut attempt = Attempt::new(self.subject, request.clone(), options.clone(), explored);
        if let Some(why) = self.unmet_assumption(&attempt) {
            attempt.excuse(why.to_owned());
        }

        // Without a step, a link would lose a packet or a lease would last longer, which the bounds may not allow.
        let may_reduce = !request.budget.in_order && self.allows(request);
        if may_reduce && attempt.violated().is_some_and(|it| !takes_time(it)) {
            reduce(
                self.protocol,
                &mut attempt.explored,
                Limits::default(),
                watcher,
            );
        }

        let explored = &mut attempt.explored;
        let has_ended = matches!(
            explored.cut,
            None | Some(Cut::Unanswered(_) | Cut::Unjudged)
        );
        if let Subject::Protocol(_) = self.subject {
            attempt.settings = self.settings(request)?;
        } else if has_ended && explored.counterexample.is_none() && !explored.unanswered.is_empty()
        {
            // In a test, each operation must succeed in some state. A refusal is not enough.
            explored.cut = Some(Cut::Unanswered(explored.unanswered.clone()));
        }
        Ok(attempt)
    }

    fn sample(
        &mut self,
        deep_states: usize,
        sample: &mut Sample,
        watcher: &mut Watcher,
    ) -> Result<Option<SampleEnd>> {
        let Some(deep) = &mut self.deep else {
            return Ok(None);
        };

        let last = sample.deep_states + deep_states;
        let end = deep.round(deep_states, &mut |so_far| {
            let runs = counted(so_far.runs, "guided run");
            watcher.check(&format!("{runs}, deep state {}/{last}", so_far.deep_states))
        })?;
        sample.clone_from(&deep.sample);

        Ok(end.map(|end| match end {
            DeepEnd::InRun(finding) => SampleEnd::Failed(Failed::Run(finding)),
            DeepEnd::InNeighbourhood(explored) => {
                let attempt = Attempt::new(
                    self.subject,
                    deep.request.clone(),
                    SearchOptions::default(),
                    *explored,
                );
                SampleEnd::Failed(Failed::Sample(Box::new(attempt)))
            }
            DeepEnd::Stopped(why) => SampleEnd::Stopped(why),
        }))
    }

    fn witness(
        &mut self,
        condition: &str,
        earlier: &Attempt,
        request: ExploreRequest,
        watcher: &mut Watcher,
    ) -> Result<Option<Result<Witness, Doubt>>> {
        let goal = self.goals.iter().find(|(name, _)| name == condition);
        let goal = match goal.map(|(_, goal)| goal) {
            Some(Goal::Probe(probe)) if !earlier.explored.probes.contains(probe) => {
                return Ok(None);
            }
            Some(goal) => (condition, goal.clone()),
            None => return Ok(None),
        };

        let mut options = earlier.options.clone();
        options.storage = None;
        Witness::find(self.protocol, request, options, goal, &mut |it| {
            watcher.look(it)
        })
    }

    fn timers(&self, latest: &Attempt) -> Timers {
        if latest.explored.used.timers.is_empty() {
            Timers::None
        } else {
            Timers::Visible
        }
    }

    fn stores(&self) -> bool {
        self.stores
    }

    /// No clock ends a lease in a search, so leases are safe only within hand-written bounds.
    fn allows(&self, request: &ExploreRequest) -> bool {
        config_of(self.protocol, request).is_ok_and(|config| !config.trusts_clocks())
    }
}
