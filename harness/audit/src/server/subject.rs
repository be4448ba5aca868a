//! A server as a subject of the engine.

use tribunal_checkers::{Answer, CheckerEntry, Verdict};
use tribunal_engine::investigate::regression::Regression;
use tribunal_engine::judge::level::Promise;
use tribunal_engine::judge::violated::Violated;
use tribunal_engine::judge::{RunResult, violated_by};
use tribunal_engine::plan::affinity::Affinity;
use tribunal_engine::plan::nemesis::{Family, Fault, Selection, Target};
use tribunal_engine::run::coverage::Demands;
use tribunal_engine::run::events::Timeline;
use tribunal_engine::subject::{
    Artifacts, Description, DisabledFaults, HistoryCheck, Observed, Repeat, Setup, Subject,
};
use tribunal_engine::util::deadline::delayed;
use tribunal_histories::{History, NodeId};

use super::IMPLICIT_PROPERTIES;
use super::cluster::Cluster;
use super::cluster::server_faults;
use super::ended_run::EndedRun;
use super::judge::{check_again, judge, unfinished};
use super::plan::Plan;
use super::plugins::model::UNNAMED;
use crate::ending::{CHECKING_GRACE, STOPPED, cut_short, logs_in};
use crate::interference::Interference;
use crate::world::RunInput;
use crate::world::{JudgedApart, Unfinished, ValueLimit};

const SUBJECT: &str = "file";

impl Plan {
    /// Gives the user's model its name in the entries that earlier releases have kept for this workload.
    pub fn name_model_in(&self, entries: &mut [Regression]) {
        let (tables, model) = (&self.settings.tables, self.workload.model);
        if !tables.model.contains_key(model) || tables.checker.contains_key(UNNAMED) {
            return;
        }

        let property = CheckerEntry::named(model).map_or(model, |_| violated_by(model));
        let setup = format!("--workload {} ", self.workload.name);
        for entry in entries {
            if entry.symptom.property == UNNAMED && entry.setup.starts_with(&setup) {
                property.clone_into(&mut entry.symptom.property);
            }
        }
    }

    /// Makes and judges a run, whose cluster may have been `started` already.
    pub(super) fn observe_with(
        &self,
        seed: u64,
        started: Option<Cluster>,
        stop: &dyn Fn() -> bool,
    ) -> Observed {
        let interference = Interference::watch();
        let ended = Cluster::run(self, seed, RunInput::default(), started, stop);
        let was_stopped = stop();
        let mut run = self.judge(seed, ended, &delayed(stop, CHECKING_GRACE));

        // Its operations may be complete, but its waits for late effects were not.
        if was_stopped && run.outcomes.verdict.answer() == Answer::Valid {
            run.outcomes.verdict = cut_short(STOPPED.to_owned());
        }
        interference.apply(run)
    }

    /// Returns the faults that nobody has asked for. Those that are unavailable are an omission instead.
    fn disabled_faults(&self) -> Option<DisabledFaults> {
        let possible = self.possible_faults();
        if matches!(self.nemesis, Selection::None | Selection::Families(_)) {
            return self.faults_besides(&possible);
        }

        let names = self
            .settings
            .faults
            .names_besides(&[&possible[..], &self.settings.survives, &self.added].concat());

        let (selected, first) = (self.selected_faults(), names.first()?);
        let remedy = format!("add them as in --faults {selected},{first}");
        DisabledFaults::of(&self.nemesis, &names, remedy)
    }

    /// Returns the faults that `--faults all` would add to a list or a schedule.
    fn faults_besides(&self, selected: &[&Family]) -> Option<DisabledFaults> {
        let usual = Selection::All.possible(&self.catalog, &self.capabilities());
        let claimed = self.settings.survives.iter();

        let mut names = Vec::new();
        for family in claimed.chain(&usual) {
            // Power failures include kills.
            let covers = |it: &&Family| it.kind == family.kind || it.strikes.contains(&family.name);
            let is_selected = selected.iter().any(covers);
            let can_hit = family
                .explain_no_target(self.settings.exposed_nodes())
                .is_none();
            if !is_selected && can_hit && !names.contains(&family.name) {
                names.push(family.name);
            }
        }
        (!names.is_empty()).then(|| DisabledFaults::new(&names, "test them with --faults all"))
    }
}

impl Subject for Plan {
    fn describe(&self) -> Description {
        let is_for_leaders = self.nemesis.is_for_leaders()
            || self.schedule.iter().any(|it| it.target == Target::Leaders);
        let known_leaders = match (self.settings.watches_leader(), is_for_leaders) {
            (true, _) => Some("see leader.log for the output of the [leader] command"),
            (false, true) => {
                Some("add a [leader] command to the subject file, or report `role` events")
            }
            (false, false) => None,
        };
        let demands = Demands {
            families: self.nemesis.families(),
            catalog: self.catalog.clone(),
            clients_stay: true,
            may_refuse: true,
            faults_min: 1,
            longer_faults: "raise --time-limit, or last_ms in [faults]",
            known_leaders,
            ..Demands::of_simulation(self.workload)
        };

        let is_in_turn = self.clients() + self.spare_clients() == self.threads()
            && !self.settings.has_names()
            && !self.has_replica()
            && !self.settings.tables.is_running_database
            && self.settings.tables.membership.is_none();
        let claim = if self.settings.tables.output.has_properties() {
            "no violation of [output]"
        } else {
            "all assertions hold"
        };
        Description {
            claim: (!self.has_clients()).then_some(claim),
            has_faults: !matches!(self.nemesis, Selection::None),
            server_faults: server_faults(),
            disabled_faults: self.disabled_faults(),
            exposed_nodes: Some(self.settings.exposed_nodes()),
            file_format: self.test.is_none().then(|| self.settings.format()),
            harmless: self.settings.tables.harmless.clone(),
            drawn_faults: self.drawn_faults(),
            omissions: [
                self.omissions.clone(),
                self.level_omissions(),
                Vec::from_iter(self.untested_promise()),
            ]
            .concat(),
            weaker_level: self.level.clone().filter(|_| self.allows_stale_reads()),
            could_report_events: self.could_report_events(),
            obligations: self.obligations(),
            declarations: self.declarations(),
            affinity: is_in_turn.then_some(Affinity {
                clients: self.threads(),
                nodes: self.nodes,
            }),
            setup: Some(Setup {
                workload: self.workload.name.to_owned(),
                nodes: self.nodes,
                threads: self.threads() - self.spare_clients(),
            }),
            spare_clients: self.spare_clients(),
            system: self.settings.name.clone(),
            can_warm_up: self.allows_warm_up(),
            ..Description::new(SUBJECT, demands)
        }
    }

    fn repeat(&self) -> Repeat<'_> {
        Repeat::Never
    }

    fn run(&self, seed: u64, _record: bool, stop: &dyn Fn() -> bool) -> RunResult {
        self.observe(seed, stop).outcomes
    }

    fn observe(&self, seed: u64, stop: &dyn Fn() -> bool) -> Observed {
        self.observe_with(seed, None, stop)
    }

    fn drawn_parameters(&self, seed: u64) -> Vec<(String, String)> {
        self.settings.drawn_parameters(seed)
    }

    fn command(&self, seed: u64) -> String {
        self.command_line(seed)
    }

    fn describe_node(&self, seed: u64, node: NodeId) -> (String, String) {
        let logs = self.logs_of(seed, node);
        let folder = self.directory.join(seed.to_string());
        (self.settings.label(node), logs_in(&folder, &logs))
    }

    fn can_inject(&self, fault: &Fault) -> bool {
        if fault.member_change().is_some() && self.settings.tables.membership.is_none() {
            return false;
        }

        let needed = fault.kind().claim.filter(|_| !fault.is_end());
        self.describe().has_faults && needed.is_none_or(|it| self.claimed.contains(&it))
    }

    fn check_again(
        &self,
        run: &RunResult,
        checker: &str,
        history: &History,
        stop: &dyn Fn() -> bool,
    ) -> Option<Verdict> {
        check_again(self, run.seed, checker, history, stop)
    }

    fn artifacts(&self, run: &RunResult) -> Artifacts {
        let model = self.workload.model;
        let is_built_in = CheckerEntry::named(model).is_some()
            && Promise::is_shown_by_check(self.level.as_ref(), &run.verdict)
            && !self.settings.tables.checker.contains_key(&run.violated)
            && matches!(Violated::named(&run.violated), Violated::Checker(_))
            && !IMPLICIT_PROPERTIES.contains(&&*run.violated)
            && self
                .settings
                .tables
                .output
                .names()
                .all(|it| it != run.violated);
        let check = HistoryCheck {
            model,
            levels: self.level.as_ref().and_then(Promise::levels),
        };

        Artifacts {
            logs: Some(self.directory.join(run.seed.to_string())).filter(|logs| logs.exists()),
            recording: None,
            check: is_built_in.then_some(check),
        }
    }

    fn timeline(&self, run: &RunResult, _: &dyn Fn() -> bool) -> Option<Timeline> {
        let folder = self.directory.join(run.seed.to_string());
        let stored = crate::timeline::read(&folder).ok()?;
        Some(crate::timeline::without_known(stored, run, &folder))
    }
}

/// The nodes' budget of system calls for each second of `--run-timeout`.
const CALL_BUDGET_PER_S: f64 = 3_000.0;

impl JudgedApart for Plan {
    type Ended = Result<EndedRun, Box<Verdict>>;

    fn make(&self, seed: u64, input: RunInput, stop: &dyn Fn() -> bool) -> Self::Ended {
        Cluster::run(self, seed, input, None, stop)
    }

    fn judge(&self, seed: u64, run: Self::Ended, stop: &dyn Fn() -> bool) -> Observed {
        judge(self, seed, run, stop)
    }

    fn judge_unfinished(&self, seed: u64, run: Unfinished) -> RunResult {
        unfinished::judge(self, seed, run)
    }

    fn leading_arguments(&self) -> &[String] {
        self.test.map_or(&[], |it| &it.arguments)
    }

    fn has_copies(&self) -> bool {
        self.trial.is_none() && (self.has_probes() || !self.settings.output.exclusive.is_empty())
    }

    fn call_budget(&self) -> Option<u64> {
        Some((self.run_timeout.as_secs_f64() * CALL_BUDGET_PER_S) as u64)
    }

    fn value_limit(&self) -> ValueLimit {
        self.limit_of_values()
    }
}
