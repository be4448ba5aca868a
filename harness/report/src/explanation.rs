//! Puts a failure into words.

use std::path::Path;

use tribunal_checkers::{Answer, CheckRequest, Verdict};
use tribunal_engine::investigate::finding::{Finding, Replay, Shrinking, SmallerRun};
use tribunal_engine::judge::LIVENESS;
use tribunal_engine::judge::anomaly::{Anomaly, decisive};
use tribunal_engine::judge::evidence::Evidence;
use tribunal_engine::judge::level::STALE_READ;
use tribunal_engine::plan::nemesis::ServerFaults;
use tribunal_engine::run::events::{Story, Timeline};
use tribunal_engine::subject::PlantedBug;
use tribunal_engine::util::command;
use tribunal_engine::util::quantity::{counted, grouped};
use tribunal_histories::{History, Process, Trace};

use crate::explain::{Difference, FailureSummary};
use crate::logs::NodeLogs;
use crate::report::Fact;
use crate::{sentences, table};

/// How many rows the table of a finding has at most. The last ones matter most.
const ROWS_MAX: usize = 60;

/// The most rows that a `#[test]` prints of a run that could not be shrunk completely.
const TEST_ROWS_MAX: usize = 20;

/// A failure in words, with the data from which pages draw it.
#[derive(Clone, Debug)]
pub struct Explanation<'a> {
    /// Identifies the failure within its report: the fingerprint of a finding.
    pub id: String,
    /// The violated property: `RI1`, `linearizability`.
    pub property: String,
    /// The headline, the steps that matter, and the picture.
    pub summary: FailureSummary,
    /// Short phrases below the headline: how often it fails, and what it violates.
    pub context: Vec<String>,
    /// Why this is a failure.
    pub reasons: Vec<String>,
    /// Further sentences, which a terminal shows only with `--verbose`.
    pub details: Vec<String>,
    /// Every step, as rows of text below a heading.
    pub table: Vec<String>,
    /// Paths and commands for this failure.
    pub links: Vec<Fact>,
    /// Further paths and commands, which a terminal shows only with `--verbose`.
    pub more_links: Vec<Fact>,
    /// The files of the failure, relative to the page of the report.
    pub files: Vec<String>,
    /// The number of operations in the stored history, if that is not the one that is explained.
    pub operations_before_shrinking: Option<usize>,
    /// True if shrinking has changed the history.
    pub is_shrunk: bool,
    /// For a failure of recovery, what a fresh copy of the system does.
    pub fresh_copies: Vec<String>,
    /// What clients saw.
    pub history: &'a History,
    /// False if the history is too large to be drawn unasked.
    pub is_history_drawn: bool,
    /// True if the failure is known to happen without faults.
    pub needs_no_fault: bool,
    /// The faults of servers that the history may name.
    pub server_faults: ServerFaults,
    /// The verdict on it.
    pub verdict: &'a Verdict,
    /// The steps, if they are known.
    pub story: Option<&'a Story>,
    /// The events of a run of real programs, and the indexes of those that tell the story.
    pub timeline: Option<(&'a Timeline, Vec<usize>)>,
    /// The difference between the values of the counterexample.
    pub difference: Option<Difference>,
    /// The nodes' logs, if protocol events show the failure, or if it is about the logs of a simulation.
    pub logs: Option<NodeLogs>,
    /// For each event of the history, its line in a file. Empty if there is no file.
    pub lines: &'a [u32],
    /// How the history was checked, if not with the defaults of its model.
    pub request: Option<&'a CheckRequest>,
}

impl<'a> Explanation<'a> {
    /// Explains an invalid verdict on a history and, if there are any, on its steps.
    pub fn of(history: &'a History, verdict: &'a Verdict, story: Option<&'a Story>) -> Self {
        Self::with_anomaly(
            history,
            verdict,
            story,
            Anomaly::of(history, verdict).as_ref(),
        )
    }

    /// Explains the replay of a trace, which usually ends at the violation.
    pub fn of_trace(history: &'a History, verdict: &'a Verdict, story: &'a Story) -> Self {
        let anomaly = Anomaly::of(history, verdict).map(Anomaly::without_later_reads);
        Self::with_anomaly(history, verdict, Some(story), anomaly.as_ref())
    }

    /// Explains a run that was shrunk, and so may lack the reads after the wrong one.
    pub fn of_shrunk(history: &'a History, verdict: &'a Verdict) -> Self {
        let anomaly = Anomaly::of(history, verdict).map(Anomaly::without_later_reads);
        Self {
            is_shrunk: true,
            ..Self::with_anomaly(history, verdict, None, anomaly.as_ref())
        }
    }

    fn with_anomaly(
        history: &'a History,
        verdict: &'a Verdict,
        story: Option<&'a Story>,
        anomaly: Option<&Anomaly>,
    ) -> Self {
        let story = story.filter(|story| !story.steps.is_empty());
        let summary = FailureSummary::of_anomaly(story, history, verdict, anomaly);
        let (reasons, details) = sentences::reasons_and_details(verdict, story.is_some());

        let violated =
            Some(summary.headline.violated.clone()).filter(|violated| !violated.is_empty());
        let property = tribunal_engine::judge::violated_by_verdict(decisive(verdict));
        let logs = verdict.log_diagram().cloned().map(NodeLogs::from);
        Self {
            id: "failure".to_owned(),
            property: property.to_owned(),
            context: Vec::from_iter(violated),
            summary,
            reasons,
            details,
            table: story.map(table::of_story).unwrap_or_default(),
            links: Vec::new(),
            more_links: Vec::new(),
            files: Vec::new(),
            operations_before_shrinking: None,
            is_shrunk: false,
            fresh_copies: Vec::new(),
            is_history_drawn: true,
            needs_no_fault: false,
            server_faults: ServerFaults::default(),
            history,
            verdict,
            story,
            timeline: None,
            difference: Difference::of(history, verdict),
            logs: logs.or_else(|| NodeLogs::of_story(story?, property)),
            lines: &[],
            request: None,
        }
    }

    /// Explains a finding of a sweep with this many runs.
    pub fn of_finding(finding: &'a Finding, runs: u64) -> Self {
        let story = finding.story.as_ref();
        let mut explanation = Self::with_anomaly(
            &finding.history,
            &finding.verdict,
            story,
            Some(&finding.anomaly),
        );
        explanation.id = finding.fingerprint();
        explanation.server_faults = finding.subject.server_faults;
        explanation.property.clone_from(&finding.run.violated);

        if finding.subject.weaker_level.is_some()
            && let Anomaly::Unconverged { is_lost, .. } = finding.anomaly
        {
            let violated = if is_lost {
                "not durable"
            } else {
                "not convergent"
            };
            explanation.summary.headline.violated = violated.to_owned();
            explanation.context = vec![violated.to_owned()];
        } else if explanation.context.is_empty() {
            explanation
                .context
                .push(format!("violates {}", finding.run.violated));
        }
        let first = [
            Some(frequency(finding, runs)),
            planted(&finding.subject.bugs),
        ];
        explanation
            .context
            .splice(0..0, first.into_iter().flatten());

        explanation.needs_no_fault = needs_no_fault(finding);
        explanation.reasons.extend(level_advice(finding));
        explanation.reasons.extend(replay_warning(finding));
        explanation
            .reasons
            .extend(finding.shrinking.as_ref().map(shrunk));
        explanation.details.extend(added_operations(finding));
        explanation.is_shrunk = finding.history.len() != finding.run.history.len();
        explanation
            .details
            .extend(finding.smaller.as_ref().map(smaller));
        explanation.table = table::last_rows(table::of_finding(finding), ROWS_MAX);
        if let Some(timeline) = &finding.timeline {
            let shrinking = finding.shrinking.as_ref().filter(|it| it.run.is_some());
            explanation.add_timeline(timeline, shrinking.map(|it| it.to));
        } else if finding.shrinking.is_some() && explanation.story.is_none() {
            let summary = &mut explanation.summary;
            summary.show_all_operations(&finding.history, &finding.verdict);
        }

        let logs = finding.artifacts.logs.iter();
        explanation
            .links
            .extend(logs.map(|folder| Fact::new("logs", folder.display())));
        let smaller = finding.smaller.iter().map(|smaller| &smaller.command);
        let scripted = finding
            .shrinking
            .iter()
            .filter_map(|shrinking| shrinking.run.as_ref());
        let commands = smaller
            .chain(scripted.map(|run| &run.command))
            .filter(|command| !command.is_empty());
        explanation
            .more_links
            .extend(commands.map(|command| Fact::new("shrunk", command)));
        explanation
    }

    /// Leaves out the rows of a long run that was not shrunk completely. They would bury the operations that conflict.
    pub fn drop_long_table(&mut self, finding: &Finding) {
        let is_minimal = finding.shrinking.as_ref().is_some_and(|done| done.minimal);
        let has_summary = !self.summary.moments.is_empty();
        if !is_minimal && has_summary && self.table.len() > TEST_ROWS_MAX {
            self.table.clear();
        }
    }

    /// Adds those sentences of a search to the reasons that the verdict on its replay lacks.
    pub fn add_remarks(&mut self, sentences: &[String]) {
        let is_new = |sentence: &&String| !self.verdict.sentences.contains(sentence);
        self.reasons
            .extend(sentences.iter().filter(is_new).cloned());
    }

    /// Tells the failure by the events of its run. `shrunk_to` is the number of operations that shrinking has left.
    pub fn add_timeline(&mut self, timeline: &'a Timeline, shrunk_to: Option<usize>) {
        let difference = self.difference.as_ref();
        let key =
            self.summary
                .show_timeline(timeline, self.history, self.verdict, difference, shrunk_to);
        self.timeline = Some((timeline, key));
    }

    /// Numbers the operations by their lines in a file. `lines` has the line of each event.
    #[must_use]
    pub fn with_lines(mut self, lines: &'a [u32]) -> Self {
        let invocations: Vec<_> = self.history.invocations().collect();
        for moment in &mut self.summary.moments {
            let line = invocations
                .get(moment.number - 1)
                .and_then(|event| lines.get(*event));
            moment.number = line.map_or(moment.number, |line| *line as usize);
        }
        self.lines = lines;
        self
    }

    /// Returns what happened, in a sentence.
    pub fn headline(&self) -> &str {
        &self.summary.headline.what
    }

    /// Returns the timeline and its key events, if there are any.
    pub fn key_events(&self) -> Option<(&'a Timeline, &[usize])> {
        let (timeline, key) = self.timeline.as_ref()?;
        (!key.is_empty()).then_some((*timeline, key))
    }

    /// Returns the SQL of the counterexample, with one statement on each line.
    pub fn sql(&self) -> Vec<String> {
        let statements = self.timeline.iter().flat_map(|it| &it.0.statements);
        statements.map(ToString::to_string).collect()
    }

    /// Returns whether the system has stopped making progress.
    pub fn is_stall(&self) -> bool {
        decisive(self.verdict).checker == LIVENESS
    }

    /// Tells a failure of recovery what a fresh copy does.
    pub fn compare_with(&mut self, evidence: &Evidence) {
        let copies = evidence.fresh_copies.iter().filter(|_| self.is_stall());
        self.fresh_copies = copies.map(|it| it.text.clone()).collect();
    }

    /// Returns the context on one line.
    pub fn context_line(&self) -> String {
        self.context.join(" · ")
    }
}

/// Returns the command that shows a finding again from its files in `folder`, if there is one.
pub fn replay_command(finding: &Finding, folder: &Path) -> Option<String> {
    let artifacts = &finding.artifacts;
    if finding.replay == Replay::Identical {
        Some(command::of_trace(&folder.join("trace.jsonl")))
    } else if let Some(recording) = &artifacts.recording {
        Some(command::of_trace(recording))
    } else {
        let check = artifacts.check.as_ref()?;
        Some(command::of_history(
            &folder.join("history.jsonl"),
            check.model,
            check.levels.as_ref(),
        ))
    }
}

/// Describes planted bugs by name, with their codes.
pub(crate) fn planted(bugs: &[PlantedBug]) -> Option<String> {
    let names: Vec<_> = bugs
        .iter()
        .map(|bug| crate::explain::labelled(bug.name, bug.id))
        .collect();
    let plural = if bugs.len() == 1 { "" } else { "s" };
    (!bugs.is_empty()).then(|| format!("planted bug{plural} {}", names.join(", ")))
}

fn needs_no_fault(finding: &Finding) -> bool {
    let wrong = finding
        .anomaly
        .wrong_operation()
        .and_then(|it| finding.history.pair(it));
    let mut earlier = finding
        .history
        .events()
        .iter()
        .take(wrong.unwrap_or(usize::MAX));
    finding.needs.as_ref().map_or_else(
        || earlier.all(|it| it.process() != Process::Nemesis),
        |it| it.0.is_empty(),
    )
}

/// Returns advice for a system that may promise less than was checked.
fn level_advice(finding: &Finding) -> Vec<String> {
    let mut advice = Vec::new();
    let may_be_lag = decisive(&finding.verdict).signature.as_deref() == Some(STALE_READ);
    if may_be_lag && finding.subject.weaker_level.is_none() && needs_no_fault(finding) {
        let format = finding.subject.file_format;
        let in_file =
            format.map_or_default(|it| format!(", or {}", it.advise(&["level"], "stale-reads")));
        advice.push(format!(
            "This needs no fault. If reads may be stale, use `--level stale-reads`{in_file}. That still finds lost writes and diverging replicas."
        ));
    }

    if let (Anomaly::Isolation { .. }, Some(_)) = (&finding.anomaly, &finding.artifacts.check) {
        let weaker = match finding.subject.weaker_level {
            Some(_) => "If a read may return any earlier value, use `--level stale-reads`.",
            None => "If the system promises a weaker isolation level, select it with `--level`.",
        };
        advice.push(weaker.to_owned());
        if !finding.faults().is_empty() {
            advice.push("Commits that a fault has undone also look like this. Try `--faults none` before you lower the level.".to_owned());
        }
    }
    advice
}

fn frequency(finding: &Finding, runs: u64) -> String {
    let (seed, failing) = (finding.run.seed, finding.seeds.len() as u64);
    match (failing, runs) {
        (_, 0 | 1) => format!("seed {seed}"),
        (1, _) => format!("1 of {} runs fails this way (seed {seed})", grouped(runs)),
        _ => format!(
            "{} of {} runs fail this way (first: seed {seed})",
            grouped(failing),
            grouped(runs)
        ),
    }
}

fn replay_warning(finding: &Finding) -> Option<String> {
    let advice = finding.subject.determinism_advice;
    match &finding.replay {
        Replay::Identical | Replay::NotTried => None,
        Replay::Different(None) => Some(format!("The replay differed from the run: {advice}.")),
        Replay::Different(Some(step)) => Some(format!(
            "The replay differed from the run in {step}: {advice}."
        )),
        Replay::Impossible => Some(
            "This run used real time, so the same seed may give a different result.".to_owned(),
        ),
    }
}

fn shrunk(shrinking: &Shrinking) -> String {
    let operations = (shrinking.from, shrinking.to);
    let sizes = match &shrinking.run {
        None => vec![(operations, "step")],
        Some(run) if run.faults.0 == run.faults.1 => vec![(operations, "operation")],
        Some(run) if shrinking.from == shrinking.to => vec![(run.faults, "fault")],
        Some(run) => vec![(operations, "operation"), (run.faults, "fault")],
    };
    let describe = |((from, to), noun): ((usize, usize), &str)| {
        format!("{} to {}", grouped(from as u64), counted(to as u64, noun))
    };
    let size = Vec::from_iter(sizes.into_iter().map(describe)).join(" and from ");

    let end = if shrinking.minimal {
        "nothing more can be removed"
    } else {
        "shrinking stopped early"
    };
    format!("Shrunk from {size}; {end}.")
}

/// Says why a shrunk run has more operations than shrinking has left.
fn added_operations(finding: &Finding) -> Option<String> {
    let left = finding.shrinking.as_ref().filter(|it| it.run.is_some())?.to;
    let all = finding.history.invocations().count();
    (all > left).then(|| {
        format!(
            "The shrunk run has {}, because the test adds {} of its own, such as final reads.",
            counted(all as u64, "operation"),
            grouped((all - left) as u64)
        )
    })
}

fn smaller(run: &SmallerRun) -> String {
    let (from, to, size, seed) = (
        grouped(run.from as u64),
        counted(run.to as u64, "step"),
        &run.size,
        run.seed,
    );
    let end = if run.minimal {
        "no smaller one failed"
    } else {
        "the search stopped early"
    };
    format!(
        "This is a smaller run that fails the same way: {to} instead of {from} ({size}, seed {seed}). After {}, {end}.",
        counted(run.tried as u64, "attempt")
    )
}

/// Returns whether a trace is a counterexample that proves no bug, such as one that needs clocks to drift.
pub fn is_doubtful(trace: &Trace) -> bool {
    trace.end.verdict == Answer::Unknown.name() && !trace.end.violated.is_empty()
}
