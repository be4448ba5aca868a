//! Stores and prints the report of `tribunal explore`, with its traces.

use std::path::{Path, PathBuf};

use serde_json::{Value, json};
use tribunal_checkers::Answer;
use tribunal_engine::conclude::Decision;
use tribunal_engine::investigate::finding::Finding;
use tribunal_engine::util::command;
use tribunal_histories::Trace;
use tribunal_report::claim::Claim;
use tribunal_report::directory::{kept, write_json};
use tribunal_report::exit::{Exit, Failure, interrupted};
use tribunal_report::explanation::Explanation;
use tribunal_report::folder::write_trace;
use tribunal_report::{Fact, Report};
use tribunal_session::Invocation;
use tribunal_session::files::outputs;
use tribunal_session::interrupt::unless_interrupted;
use tribunal_session::invocation::CommandLine;
use tribunal_session::outcome::Summary;
use tribunal_session::publish::{Publisher, test_case};
use tribunal_simulator::claim::Witness;
use tribunal_simulator::explore::Conclusion;
use tribunal_simulator::explore::plan::{Failed, Results};

use crate::json::Json;
use crate::kept::KeptSearch;
use crate::long::SHARD_FILE;
use crate::options::Options;
use crate::traces::Replay;

/// The file in the run folder with the trace of the last counterexample, unless `--output` names another.
const TRACE_FILE: &str = "explore.jsonl";

pub(super) enum Violation<'a> {
    /// The counterexample of a search, and remarks on it.
    InSearch(Box<Replay<'a>>, Vec<String>),
    /// The failure of a guided run, and the number of such runs.
    InRun(&'a Finding, u64),
}

impl<'a> Violation<'a> {
    pub(super) fn of_trace(trace: &'a Trace, remarks: Vec<String>) -> Result<Self, Failure> {
        Ok(Self::InSearch(Box::new(Replay::of(trace)?), remarks))
    }

    /// Returns the violation that has ended a plan.
    pub(super) fn of(results: &'a Results) -> Result<Option<Self>, Failure> {
        match &results.failed {
            None => Ok(None),
            Some(Failed::Run(finding)) => Ok(Some(Self::InRun(finding, results.sample.runs))),
            Some(Failed::Search(it) | Failed::Sample(it)) => {
                let replay = |trace| Self::of_trace(trace, it.explored.because.clone());
                it.explored.counterexample.as_ref().map(replay).transpose()
            }
        }
    }

    fn trace(&self) -> Option<&Trace> {
        match self {
            Self::InSearch(replay, _) => Some(replay.trace),
            Self::InRun(finding, _) => finding.trace.as_ref(),
        }
    }

    /// Writes the trace to a file, with a page beside it. Returns the files that were written, and leaves errors to
    /// `handle`.
    fn copy_to(&self, output: &Path, handle: fn(Result<(), Failure>) -> Option<()>) -> Vec<Fact> {
        let mut files = Vec::new();
        if let Some(trace) = self.trace()
            && handle(write_trace(output, trace)).is_some()
        {
            files.push(Fact::new("trace", output.display()));
        }

        // A device such as /dev/null gets no page.
        let page = output.with_extension("html");
        if let Self::InSearch(replay, _) = self
            && output.extension().is_some_and(|name| name == "jsonl")
            && handle(replay.draw(&page)).is_some()
        {
            files.push(Fact::new("page", page.display()));
        }
        files
    }
}

pub(super) struct Reporter<'a> {
    pub(super) options: &'a Options,
    pub(super) publisher: Publisher<'a>,
    /// The search that a regression test repeats. One near a trace cannot be kept.
    pub(super) kept: Option<KeptSearch>,
    pub(super) command: CommandLine,
    /// The name of the report, and of its JUnit suite.
    title: String,
}

impl<'a> Reporter<'a> {
    /// Creates the run folder. `inputs` has the trace of `--near`.
    pub(super) fn begin(options: &'a Options, invocation: &Invocation, inputs: &[PathBuf]) -> Self {
        let name = if inputs.is_empty() {
            &options.protocol
        } else {
            "near"
        };
        Self {
            options,
            publisher: Publisher::begin(
                &options.report,
                &format!("explore-{name}"),
                invocation,
                inputs,
            ),
            kept: inputs
                .is_empty()
                .then(|| KeptSearch::new(options, invocation, None)),
            command: invocation.command.clone(),
            title: format!("explore.{name}"),
        }
    }

    /// Returns a report with the verdict. Each violation is stored in the run folder, and the last one also in `--output`.
    pub(super) fn report<'r>(
        &mut self,
        violations: &'r [Violation<'_>],
        decision: &Decision,
    ) -> Report<'r> {
        if let Some(last) = violations.last() {
            let mut failures: Vec<_> = violations.iter().map(|it| self.store(it)).collect();
            let files = self.copy(last);
            failures[violations.len() - 1].more_links.extend(files);

            let mut report = Report::of_failure(&self.title, failures.remove(0));
            report.failures.extend(failures);
            return report;
        }

        self.publisher.conclusion = tribunal_report::json::limits(decision);
        self.publisher.summary = Summary::of_decision(decision);

        let mut report = Report::of_exploration(&self.title, decision);
        report.offer_to_accept(decision);
        if interrupted() {
            "no violation found so far".clone_into(&mut report.headline);
        }
        report
    }

    /// Writes a counterexample that proves no bug to `--output`. Returns the files that were written.
    pub(super) fn store_doubtful(&self, trace: &Trace) -> Result<Vec<Fact>, Failure> {
        let mut trace = trace.clone();
        trace.end.verdict = Answer::Unknown.name().into();
        Ok(self.copy(&Violation::of_trace(&trace, Vec::new())?))
    }

    /// Writes a violation to `--output`, or to the run folder. Returns the files that were written.
    fn copy(&self, violation: &Violation<'_>) -> Vec<Fact> {
        match (&self.options.output, self.publisher.path()) {
            (Some(output), _) => violation.copy_to(output, outputs::defer_error),
            (None, Some(folder)) => violation.copy_to(&folder.join(TRACE_FILE), kept),
            (None, None) => Vec::new(),
        }
    }

    /// Explains a violation, and stores it in the run folder.
    fn store<'r>(&mut self, violation: &'r Violation<'_>) -> Explanation<'r> {
        let (mut failure, history, command) = match violation {
            Violation::InSearch(replay, remarks) => {
                let mut failure = replay.explain();
                failure.add_remarks(remarks);
                (failure, &replay.run.history, None)
            }
            Violation::InRun(finding, runs) => {
                let failure = Explanation::of_finding(finding, *runs);
                (failure, &finding.history, Some(finding.command.clone()))
            }
        };

        let folder = self.publisher.add_failure(&failure);
        if let Some((search, folder)) = self.kept.as_ref().zip(folder.as_ref()) {
            search.write(&failure, folder);
        }
        if let Some(command) = command.or(folder.map(|folder| command::of_trace(&folder))) {
            failure.links.push(Fact::new("reproduce", command));
        }
        self.publisher
            .write_failure(&mut failure, Some(history), violation.trace());
        failure
    }

    /// Stores the trace to a condition in the run folder, and links it. Returns its JSON.
    fn store_witness(
        &self,
        number: usize,
        (witness, flags): &(Witness, String),
        report: &mut Report<'_>,
    ) -> Value {
        let Witness { name, trace, .. } = witness;
        let file = self
            .publisher
            .path()
            .map(|it| it.join(format!("sometimes-{number}.jsonl")));
        let file = file.filter(|file| kept(write_trace(file, trace)).is_some());
        if let Some(file) = &file {
            report.add_link("replay", command::of_trace(file) + " -v");
        }

        let file = file.as_ref().map(|it| it.to_string_lossy());
        json!({"name": name, "steps": trace.end.steps, "bounds": flags, "trace": file})
    }

    /// Stores what a campaign needs of a plan, and its traces to conditions. Then [finishes](Self::finish).
    pub(super) fn finish_plan(
        mut self,
        mut report: Report<'_>,
        conclusion: &Conclusion<'_>,
        mut json: Json<'_>,
    ) -> anyhow::Result<Exit> {
        let Conclusion { plan, results, .. } = conclusion;
        if !plan.conditions.is_empty() {
            let witnesses = (1..).zip(&results.witnesses);
            json.sometimes =
                Some(Vec::from_iter(witnesses.map(|(number, it)| {
                    self.store_witness(number, it, &mut report)
                })));
        }

        // A campaign repeats a shard that leaves no summary.
        let mut shards = results.searches.iter().chain(results.main());
        if let (Some(folder), Some(shard)) = (
            self.publisher.path(),
            shards.find_map(|it| it.explored.shard.as_ref()),
        ) {
            write_json(&folder.join(SHARD_FILE), shard)?;
        }

        let (stored, summary) = (&mut self.publisher.conclusion, &mut self.publisher.summary);
        let claim = Some(report.claim.clone()).filter(|it| *it != Claim::default());
        if claim.is_some() && self.options.long.shard.is_some() {
            // The claim of a shard holds only together with those of the others.
            (stored["shard_claim"], summary.shard_claim) = (json!(claim), claim);
            report.claim.mark_incomplete();
        } else if claim.is_some() {
            (stored["claim"], summary.claim) = (json!(claim), claim);
            if let Some(main) = results
                .main()
                .filter(|_| report.status.answer() == Answer::Valid)
            {
                (stored["states"], summary.states) =
                    (main.states().into(), Some(main.states() as u64));
            }
        }

        if plan.growth.is_some() && !results.sides.is_empty() && results.failed.is_none() {
            self.publisher.runs = results.all().count() as u64;
            self.publisher.cases = Some(vec![test_case(
                &self.options.report,
                &self.options.protocol,
                &report,
            )]);
        }
        let json = json.with(&report);
        Ok(self.finish(report, &json))
    }

    /// Stores the report, and prints it or its JSON.
    pub(super) fn finish(mut self, report: Report<'_>, json: &Value) -> Exit {
        self.publisher.json = Some(vec![json.to_string()]);
        let exit = unless_interrupted(report.status);
        self.publisher.finish(report, exit)
    }
}
