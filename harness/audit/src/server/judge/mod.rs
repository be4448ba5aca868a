//! The verdict on a run. It depends on what clients saw, what nodes wrote to their logs, and how the run ended.
//!
//! A run in virtual time is judged outside its world, where a search has all the time and processors that it needs.

mod assumptions;
mod cleanup;
mod counts;
mod crash_dumps;
mod database;
pub(super) mod duplicates;
mod output;
mod programs;
mod recovery;
mod redelivery;
#[cfg(test)]
mod rules;
mod running;
mod stored;
mod success;
mod symptoms;
pub(super) mod unfinished;
mod values;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use tribunal_checkers::{Answer, CheckerEntry, Verdict};
use tribunal_engine::judge::evidence::{Effect, Evidence};
use tribunal_engine::judge::obligation::{EventSource, Obligation};
use tribunal_engine::judge::{Judged, RunResult, history_of, holds, level, violated_by};
use tribunal_engine::plan::model::ModelTraits;
use tribunal_engine::subject::Observed;
use tribunal_histories::{EventRecord, History, Process};
use tribunal_report::directory::kept;
use tribunal_report::exit::{Failure, interrupted};
use tribunal_report::summary;

use self::cleanup::tidy;
use self::output::JudgedOutput;
use self::programs::Programs;
pub(super) use self::programs::check_again;
pub(super) use self::running::{
    dump_running, history_so_far, is_violated_so_far, violations_so_far,
};
use self::stored::JudgedFiles;
use self::success::{Failures, succeeded};
use super::ablation::EvidenceSource;
use super::assertions::store;
use super::crash::Occasion;
use super::ended_run::EndedRun;
use super::keyed::Output;
use super::logs::errors::error_lines;
use super::logs::lines::Line;
use super::plan::Plan;
use super::retries;
use super::violations::{Phase, Violation, Violations, split_invalid};
use crate::config::tables::test_template::NO_CLIENTS;
use crate::ending::judge_availability;
use crate::omissions::{ERROR_EXCUSED, OUTPUT_INCONCLUSIVE, OUTPUT_OVERWRITTEN, option_unused};
use crate::world::copies;
use crate::{Time, events, timeline};

const INSTALLATION_HINT: &str = "This run tested the installation: a power failure undid unsynced changes from the first \
    start. To leave that out, run `sync` in [setup].";

const ISOLATION_HINT: &str = "The nodes exchanged no message during this run. If they should form a cluster, that is the \
    likely cause: check their peers' addresses and [setup], and see their logs. Nodes that join the first may need \
    `wait_for_first`.";

/// Judges the run of a seed, and cleans up its folder.
pub(super) fn judge(
    plan: &Plan,
    seed: u64,
    run: Result<EndedRun, Box<Verdict>>,
    stop: &dyn Fn() -> bool,
) -> Observed {
    let mut run = match run.and_then(unless_cancelled) {
        Ok(run) => run,
        Err(verdict) => {
            let outcomes = unjudged(plan, seed, *verdict, History::default());
            return Observed::new(outcomes, Evidence::default());
        }
    };
    let folder = plan.directory.join(seed.to_string());
    prepare(plan, &mut run, &folder);
    if plan.has_own_workload() {
        plan.declarations().annotate(&mut run.events);
    }
    let history = history_of(std::mem::take(&mut run.events));

    let (lines, shutdown) = run.log_lengths.lines();
    let judge = Judge {
        plan,
        seed,
        // Programs that judge have another working directory.
        folder: folder.canonicalize().unwrap_or(folder),
        run: &run,
        lines: &lines,
    };
    let output = judge.output(&history, &lines, &shutdown);
    let mut violations = run.violations.clone();
    for (phase, violation) in output.violations {
        violations.add(phase, violation);
    }

    let files = judge.files();
    let (verdict, mut exercised) =
        judge.verdict(&history, &files, output.doubts, &mut violations, stop);
    let mut evidence = judge.evidence(&files, output.excused);
    evidence.omit_all(output.omissions);
    Failures::of(plan, &run, &history).add_omissions(&mut evidence, stop);
    judge.add_counts(&history, &verdict, &mut evidence);
    judge.count_jobs(&lines, &mut evidence);
    database::add_evidence(&judge.programs(), &run, &history, &mut evidence, stop);
    judge.add_symptoms(&history, &verdict, &mut evidence, stop);
    let label = |node| plan.settings.label(node);
    evidence.error_lines = error_lines(&plan.settings.output, &lines, &history, seed, label);
    exercised.extend(events::exercised(&evidence).chain(output.exercised));
    judge.write_feedback(output.goals);

    evidence.declare_harmless(&plan.settings.tables.harmless);
    let is_suspect = verdict.answer() != Answer::Valid || evidence.symptoms().next().is_some();
    tidy(&judge.folder, is_suspect);
    kept(
        store(&judge.folder, &run.received.assertions)
            .map_err(Failure::cannot("write to", &judge.folder)),
    );
    let mut outcomes = unjudged(plan, seed, verdict, history);
    outcomes.probes.extend(output.probes);
    database::reproduce(&judge.programs(), &run, &outcomes);
    let folder = judge.folder;
    let outcomes = RunResult {
        violated: violations.first().map(Violation::name).unwrap_or_default(),
        exercised: exercised.into_iter().collect(),
        stats: run.traffic,
        coverage: run.coverage,
        simulated_us: run.took_us,
        ..outcomes
    };

    let mut observed = Observed::new(outcomes, evidence);
    if plan.time != Time::Virtual && folder.exists() {
        let lines = lines.iter().chain(&shutdown);
        let journal: Vec<_> = lines.map(|line| line.entry()).collect();
        // Without the file, the report only lacks its timeline.
        let _ = timeline::write(&folder, plan, &observed, &journal, false);
    }
    let evidence = &mut observed.evidence;
    // The plan of a world has no lists, so its parameters are added outside.
    evidence.add_parameters(&plan.settings.drawn_parameters(seed));
    observed
}

/// Discards a run whose processes have ended while the audit was interrupted. A scheduler signals all of them.
fn unless_cancelled(run: EndedRun) -> Result<EndedRun, Box<Verdict>> {
    if interrupted() && run.violations.crashes().next().is_some() {
        return Err(Verdict::unknown("run", "the run was interrupted", Vec::new()).into());
    }
    Ok(run)
}

/// Brings a run into the form that the checkers expect.
fn prepare(plan: &Plan, run: &mut EndedRun, folder: &Path) {
    run.stalls
        .resolve(copies::take(&folder.join(copies::WORN)), &mut run.evidence);
    if let Some(source) = plan.without_evidence {
        run.discard(source);
    }

    if plan.retries() {
        retries::find_mismatches(plan.declarations(), &run.events, &mut run.retries);
        let healed = run.healed_after.unwrap_or(run.events.len());
        let mut marks = [healed, healed + run.probe_events];
        retries::merge(&mut run.events, &mut run.retries, &mut marks);
        run.healed_after = run.healed_after.and(Some(marks[0]));
        run.probe_events = marks[1] - marks[0];

        let answered = run.retries.iter().filter(|it| it.is_answered()).count();
        run.evidence.counts.add(Obligation::Retry, answered as u64);
    }

    if let Some(test) = plan.test {
        (test.restore)(&mut run.events);
    }
    if plan.has_clients() {
        drop_commands(plan, run);
    }
    if plan.declarations().any(|it| it.is_local) {
        let before_final_reads = run
            .healed_after
            .map_or(usize::MAX, |it| it + run.probe_events)
            .min(run.events.len());
        redelivery::excuse(&mut run.events[..before_final_reads], plan.declarations());
    }
}

/// Returns the verdicts that a function adds to none.
fn collected(add: impl FnOnce(&mut Judged)) -> Judged {
    let mut judged = Judged::of_cluster(None);
    add(&mut judged);
    judged
}

fn is_command(plan: &Plan, event: &EventRecord) -> bool {
    let may_have_commands = !plan.has_clients() || !plan.settings.templates.is_empty();
    may_have_commands
        && matches!(event.process, Process::Client(it) if plan.runs_commands(it as usize % plan.threads()))
}

/// Removes the test commands from the events of a run, because the checker of the clients does not know them.
fn drop_commands(plan: &Plan, run: &mut EndedRun) {
    let is_kept = |event: &EventRecord| !is_command(plan, event);
    run.healed_after = run
        .healed_after
        .map(|count| run.events[..count].iter().filter(|it| is_kept(it)).count());
    run.events.retain(is_kept);
}

/// Returns the outcomes of a run, as far as they follow from its history.
fn unjudged(plan: &Plan, seed: u64, verdict: Verdict, history: History) -> RunResult {
    let probes = plan.workload.probes.iter();
    let probes = probes.map(|probe| (probe.name, u64::from(probe.seen_in(&history))));
    RunResult {
        probes: probes.collect(),
        ..RunResult::new(seed, history, verdict)
    }
}

/// A run, and the files that it left.
struct Judge<'a> {
    plan: &'a Plan,
    seed: u64,
    folder: PathBuf,
    run: &'a EndedRun,
    lines: &'a [Line],
}

/// How often each property was tested.
type Exercised = BTreeMap<&'static str, u64>;

impl Judge<'_> {
    /// Leaves what a search can learn from this run, with the goals that its output has reached.
    fn write_feedback(&self, goals: BTreeMap<u64, u64>) {
        if let Some(mut feedback) = self.run.feedback.clone() {
            feedback
                .goals
                .extend(goals.into_iter().chain(self.run.received.goals.clone()));
            // Without the file, the search learns less from this run.
            let _ = crate::world::feedback::write(&feedback, &self.folder);
        }
    }

    /// Judges the lines of the run, and those of its shutdown.
    fn output(&self, history: &History, lines: &[Line], shutdown: &[Line]) -> JudgedOutput {
        let (run, properties) = (self.run, &self.plan.settings.output);
        let is_complete = run.ending.answer() == Answer::Valid
            && !run.stalls.affect_clients()
            && !self.needs_operator()
            && !run.log_lengths.has_shrunk();

        let mut judged = output::judge(properties, lines, shutdown, run.had_disk_errors);
        judged.add_keyed(
            properties,
            &Output::new(properties, lines, shutdown),
            history,
            run.output_waited_us.filter(|_| is_complete),
        );
        judged
    }

    /// Completes the violations of the run. Returns its verdict, which has an invalid part for each of them, and how often
    /// each property was tested.
    fn verdict(
        &self,
        history: &History,
        files: &JudgedFiles,
        doubts: Vec<Verdict>,
        violations: &mut Violations,
        stop: &dyn Fn() -> bool,
    ) -> (Verdict, Exercised) {
        let run = self.run;
        let (mut judged, exercised, mut remarks) = self.judged(history, files, stop);
        let is_cut_short = run.ending.answer() != Answer::Valid || run.stalls.lack_final_reads();
        if is_cut_short && ModelTraits::of(&judged.violated).needs_final_reads {
            judged.parts.retain(|part| part.answer() != Answer::Invalid);
        }

        // Protocol events explain what clients saw. Printed ones also show when it happened, unlike a dump.
        let mut parts = violations.take_from(collected(|it| run.printed.add_verdicts(it)));
        let dumped = violations.take_from(collected(|it| files.events.add_verdicts(it)));
        if !run.printed.is_violated() {
            parts.extend(dumped);
        }
        parts.extend(violations.take_from(judged));
        if let Some(verdict) = duplicates::violation(self.plan, history) {
            let property = duplicates::EXACTLY_ONCE.to_owned();
            violations.add(Phase::Run, Violation::Checker { property, verdict });
        }
        parts.extend(self.check_assertions());

        self.add_progress(history, &mut parts, &mut remarks);
        parts.extend(doubts);
        let ended_early = is_cut_short || run.was_shortened;
        if violations.is_empty() || !ended_early {
            let wanted = self.plan.availability;
            parts.extend(collected(|it| judge_availability(wanted, history, it)).parts);
        }
        let (stuck, mut parts) = split_invalid(parts);
        for verdict in stuck {
            violations.add(Phase::Run, Violation::Progress(verdict));
        }

        // If a violation is accepted, this part says that the rest of the run was checked. The checkers of protocol events
        // stop at their first violation.
        let has_stopped = ended_early || run.printed.is_violated() || files.events.is_violated();
        if run.ending.answer() == Answer::Valid && (violations.is_empty() || !has_stopped) {
            parts.push(run.ending.clone());
        }

        parts.splice(0..0, violations.iter().map(Violation::verdict));
        let mut verdict = Verdict::merge("run", parts);
        if verdict.answer() == Answer::Valid {
            verdict.sentences.append(&mut remarks);
        }
        let reply = assumptions::decisive_reply(run, history, &verdict);
        verdict.sentences.extend(reply);
        self.add_context(&mut verdict, violations);
        (verdict, exercised)
    }

    /// Adds the verdicts on whether the run got to its end, and the system worked before and after the faults. A part that
    /// explains why the others know nothing goes first.
    fn add_progress(&self, history: &History, parts: &mut Vec<Verdict>, remarks: &mut Vec<String>) {
        let run = self.run;
        let mut crashes = run.violations.crashes();
        if !crashes.any(|it| matches!(it.occasion, Occasion::Running(_))) {
            parts.splice(
                0..0,
                run.stalls
                    .judge(&self.plan.settings, &self.folder, self.lines),
            );
        }

        match run.ending.answer() {
            Answer::Valid => {}
            Answer::Unknown => return parts.insert(0, run.ending.clone()),
            // The assertion that has ended the run is among its violations.
            Answer::Invalid => return,
        }

        if self.plan.has_clients() {
            let (success, warnings) = succeeded(history, &run.error_details, || {
                Failures::of(self.plan, run, history).example()
            });
            if success.answer() == Answer::Valid {
                remarks.extend(warnings);
                parts.extend((!run.stalls.affect_clients()).then(|| self.check_recovery(history)));
                parts.push(success);
            } else {
                parts.insert(0, success);
            }
        }
        parts.extend(run.bypass.clone());
    }

    /// Completes the evidence of the run. `excused` is a line of its output that reports a defect.
    fn evidence(&self, files: &JudgedFiles, excused: Option<String>) -> Evidence {
        let (run, output) = (self.run, &self.plan.settings.output);
        let mut evidence = Evidence {
            assertions: run.received.assertions.clone(),
            ..run.evidence.clone()
        };
        evidence.omit_all(excused.map(|line| {
            ERROR_EXCUSED.case(
                "defect-excused",
                format!("a run had disk errors, so this report was ignored: {line}"),
            )
        }));

        let replica_sets = self.plan.replica_sets(run.unused);
        run.printed
            .add_evidence(EventSource::Output, &replica_sets, &mut evidence);
        files
            .events
            .add_evidence(EventSource::Dump, &replica_sets, &mut evidence);
        // The run has waited for each member, and has a stall for any that is behind.
        evidence.counts.retain(|it| match it {
            Obligation::NodeEntries { node, source, .. } => {
                *source != EventSource::Latest && !run.stalls.include(node)
            }
            _ => true,
        });

        evidence.effects.extend(files.crashes.effects.clone());
        evidence.omit_all(files.crashes.omissions.clone());
        if !output.exclusive.is_empty() && self.plan.time != Time::Virtual {
            evidence.omit(OUTPUT_INCONCLUSIVE.case(
                "lines-roughly-ordered",
                "in real time, `exclusive` may miss overlaps of less than 0.1 s between nodes: use virtual time",
            ));
        }
        if self.plan.settings.tables.faults.drift.is_some() && self.plan.time != Time::Virtual {
            evidence.omit(option_unused(
                "drift_percent",
                "clocks drift only in virtual time",
            ));
        }
        if run.log_lengths.has_shrunk() {
            let has_properties = self.plan.settings.tables.output.has_properties();
            evidence.omit(
                OUTPUT_OVERWRITTEN
                    .case(
                        "log-truncated",
                        "a node emptied its log, so some lines were not checked: append to /dev/stderr with `>>`",
                    )
                    .minor_unless(has_properties),
            );
        }
        evidence
    }

    /// Judges whether the assertions could be read, and whether anything checks a run without clients.
    fn check_assertions(&self) -> Option<Verdict> {
        let (received, settings) = (&self.run.received, &self.plan.settings);
        let is_checked = !received.assertions.is_empty()
            || settings.tables.events.is_some()
            || settings.tables.output.has_properties();
        let why = match &received.unreadable {
            Some(line) => format!("cannot read this assertion: {line}"),
            None if self.plan.has_clients() || self.run.ending.answer() != Answer::Valid => {
                return None;
            }
            None if is_checked => return Some(holds(NO_CLIENTS.model, "no assertion failed", 1)),
            None => {
                "nothing checks the system; add assertions, a test template or a client".to_owned()
            }
        };
        Some(Verdict::unknown(
            NO_CLIENTS.model,
            why,
            vec!["the assertions".to_owned()],
        ))
    }

    /// Appends a crash, the names of the nodes and any power failures to an invalid verdict.
    fn add_context(&self, verdict: &mut Verdict, violations: &Violations) {
        let Some(first) = violations.first() else {
            return;
        };
        if !matches!(first, Violation::Crash(_))
            && let Some(crash) = violations.crashes().next()
        {
            verdict.sentences.extend(crash.aside());
        }
        if self.plan.settings.has_names() {
            verdict.sentences.push(format!(
                "The nodes are {}.",
                self.plan.settings.describe_nodes()
            ));
        }

        verdict
            .sentences
            .extend(self.plan.describe_drift(self.seed));
        if self.run.were_isolated && !matches!(first, Violation::Crash(_)) {
            verdict.sentences.push(ISOLATION_HINT.to_owned());
        }

        if self.run.evidence.effect(Effect::InstallationsDamaged) > Some(0) {
            verdict.sentences.push(INSTALLATION_HINT.to_owned());
        }

        // A server that does not start again may have lost more than can be seen.
        if matches!(
            first,
            Violation::Assertion { .. } | Violation::Crash(_) | Violation::Report { .. }
        ) && self.run.evidence.effect(Effect::PowerFailures) > Some(0)
            && let Some(effects) = summary::effects(&self.run.evidence, false)
        {
            verdict
                .sentences
                .push(format!("Earlier in the run: {}.", effects.text));
        }
    }

    /// Judges what clients saw, and the nodes' logs if these can be read. Also returns how often each property was
    /// tested, and any further remarks.
    fn judged(
        &self,
        history: &History,
        files: &JudgedFiles,
        stop: &dyn Fn() -> bool,
    ) -> (Judged, Exercised, Vec<String>) {
        if self.plan.without_evidence == Some(EvidenceSource::Checkers) {
            return (Judged::of_cluster(None), BTreeMap::new(), Vec::new());
        }

        let monitor = files.tables.as_ref().map(|tables| &tables.monitor);
        let model = self.plan.workload.model;
        let request = programs::request(self.plan);
        let mut judged = match CheckerEntry::named(model) {
            Some(_) => Judged::with_verdict(
                monitor,
                model,
                level::check(history, &request, self.plan.level.as_ref(), stop),
            ),
            // The user's own model or checkers judge the history.
            None => Judged::of_cluster(monitor),
        };
        if judged.violated == violated_by(model)
            && let Some(part) = judged
                .parts
                .iter_mut()
                .find(|it| it.answer() == Answer::Invalid)
        {
            part.sentences
                .extend(values::explain(self.plan, self.run, history, part));
            part.sentences.extend(assumptions::decisive_setting(
                self.plan, self.run, history, stop,
            ));
        }
        database::check(self.plan, self.run, history, &mut judged, stop);
        self.run_plugins(history, &mut judged, stop);

        let unread = files
            .failure
            .as_ref()
            .map(|why| Verdict::unknown("logs", why, vec!["the nodes' logs".into()]));
        judged.parts.extend(unread);
        let Some(logs) = &files.tables else {
            return (judged, BTreeMap::new(), Vec::new());
        };
        judged.parts.extend(logs.open.clone());
        if judged.violated.is_empty() {
            // What clients saw comes first.
            judged.parts.rotate_left(1);
        }

        let exercised = logs.monitor.exercised();
        let exercised = exercised.map(|exercise| (exercise.property, exercise.count));
        (judged, exercised.collect(), vec![logs.text.clone()])
    }

    /// Adds the verdicts of the user's own model and checkers.
    fn run_plugins(&self, history: &History, judged: &mut Judged, stop: &dyn Fn() -> bool) {
        for (name, verdict) in self.programs().check(history, &|_| true, stop) {
            if verdict.answer() == Answer::Invalid && judged.violated.is_empty() {
                judged.violated = name;
            }
            judged.parts.push(verdict);
        }
    }

    fn programs(&self) -> Programs<'_> {
        Programs {
            plan: self.plan,
            seed: self.seed,
            folder: self.folder.clone(),
            addresses: &self.run.addresses,
            waits: Some(&self.run.waits),
        }
    }
}
