//! The report of `tribunal explore`.
//!
//! Every kind of search ends in the same three steps. [`Reporter::conclude`] turns its violations and doubts into a
//! verdict, the caller adds facts on what was searched, and [`Reporter::finish`] stores and prints the report.

use std::path::{Path, PathBuf};

use serde_json::Value;
use tribunal_checkers::Answer;
use tribunal_engine::conclude::{Doubt, Findings};
use tribunal_engine::investigate::finding::Finding;
use tribunal_engine::util::command;
use tribunal_exploration::{Cut, Exploration};
use tribunal_histories::Trace;
use tribunal_report::claim::Claim;
use tribunal_report::directory::kept;
use tribunal_report::exit::{Exit, Failure, interrupted};
use tribunal_report::explanation::Explanation;
use tribunal_report::folder::write_trace;
use tribunal_report::{Fact, Report, json};
use tribunal_session::Invocation;
use tribunal_session::interrupt::unless_interrupted;
use tribunal_session::invocation::CommandLine;
use tribunal_session::outcome::Summary;
use tribunal_session::publish::Publisher;
use tribunal_simulator::explore::why_cut;

use super::kept::KeptSearch;
use super::options::Options;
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

    pub(super) fn of_search(explored: &'a Exploration) -> Result<Option<Self>, Failure> {
        let replay = |trace| Self::of_trace(trace, explored.because.clone());
        explored.counterexample.as_ref().map(replay).transpose()
    }

    fn trace(&self) -> Option<&Trace> {
        match self {
            Self::InSearch(replay, _) => Some(replay.trace),
            Self::InRun(finding, _) => finding.trace.as_ref(),
        }
    }

    /// Writes the trace to a file, with a page beside it. Returns the files that were written.
    fn copy_to(&self, output: &Path) -> Vec<Fact> {
        let mut files = Vec::new();
        if let Some(trace) = self.trace()
            && kept(write_trace(output, trace)).is_some()
        {
            files.push(Fact::new("trace", output.display()));
        }

        // A device such as /dev/null gets no page.
        let page = output.with_extension("html");
        if let Self::InSearch(replay, _) = self
            && output.extension().is_some_and(|name| name == "jsonl")
            && kept(replay.draw(&page)).is_some()
        {
            files.push(Fact::new("page", page.display()));
        }
        files
    }
}

pub(super) struct Reporter<'a> {
    pub(super) args: &'a Options,
    pub(super) publisher: Publisher<'a>,
    /// The search that a regression test repeats. One near a trace cannot be kept.
    pub(super) kept: Option<KeptSearch>,
    pub(super) command: CommandLine,
    /// The name of the report, and of its JUnit suite.
    title: String,
}

impl<'a> Reporter<'a> {
    /// Creates the run folder. `inputs` has the trace of `--near`.
    pub(super) fn begin(args: &'a Options, invocation: &Invocation, inputs: &[PathBuf]) -> Self {
        let name = if inputs.is_empty() {
            &args.protocol
        } else {
            "near"
        };
        Self {
            args,
            publisher: Publisher::begin(
                &args.report,
                &format!("explore-{name}"),
                invocation,
                inputs,
            ),
            kept: inputs
                .is_empty()
                .then(|| KeptSearch::new(args, invocation, None)),
            command: invocation.command.clone(),
            title: format!("explore.{name}"),
        }
    }

    /// Returns a report with the verdict. Doubts count only if there is no violation. Each violation is stored in the
    /// run folder, and the last one also in `--output`.
    pub(super) fn conclude<'r>(
        &mut self,
        violations: &'r [Violation<'_>],
        states: usize,
        mut doubts: Vec<Doubt>,
    ) -> Report<'r> {
        if let Some(last) = violations.last() {
            let mut failures: Vec<_> = violations.iter().map(|it| self.store(it)).collect();
            let files = self.copy(last);
            failures[violations.len() - 1].more_links.extend(files);

            let mut report = Report::of_failure(&self.title, failures.remove(0));
            report.failures.extend(failures);
            return report;
        }

        if interrupted() && !doubts.iter().any(|it| matches!(it, Doubt::Incomplete(_))) {
            doubts.push(Doubt::Incomplete("the search was interrupted".to_owned()));
        }
        let decision = Findings::of_checks(states)
            .doubting(doubts)
            .decide(&self.args.accept_untested);
        self.publisher.conclusion = json::limits(&decision);
        self.publisher.summary = Summary::of_decision(&decision);

        let mut report = Report::of_exploration(&self.title, &decision);
        report.offer_to_accept(&decision);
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
        let default = || Some(self.publisher.path()?.join(TRACE_FILE));
        let output = self.args.output.clone().or_else(default);
        output.map_or_else(Vec::new, |it| violation.copy_to(&it))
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

    /// Stores the report, and prints it or its JSON.
    pub(super) fn finish(mut self, mut report: Report<'_>, json: &Value) -> Exit {
        let mut json = json.clone();
        if json["answer"].is_null() {
            json["answer"] = serde_json::json!(report.status.answer());
        }
        json["headline"] = report.headline.clone().into();

        if report.claim != Claim::default() {
            // The claim of a shard holds only together with those of the others.
            if self.args.long.shard.is_some() {
                self.publisher.conclusion["shard_claim"] = serde_json::json!(report.claim);
                self.publisher.summary.shard_claim = Some(report.claim.clone());
                report.claim.mark_incomplete();
            } else {
                self.publisher.conclusion["claim"] = serde_json::json!(report.claim);
                self.publisher.summary.claim = Some(report.claim.clone());
            }
            json["claim"] = serde_json::json!(report.claim);
        }

        self.publisher.json = Some(vec![json.to_string()]);
        let exit = unless_interrupted(report.status);
        self.publisher.finish(report, exit)
    }
}

/// Says why a search was not complete, and what to do about it.
pub(super) fn why_incomplete(cut: &Cut) -> String {
    let advice = match cut {
        Cut::Stopped(why) => return why.clone(),
        Cut::Unjudged => {
            "; add a client that writes and reads (--client) or timers (--timeouts), and keep properties on"
        }
        Cut::Unanswered(_) => "; allow more timeouts (--timeouts) or retries (--resends)",
        Cut::States => " (--max-states)",
        Cut::Depth(_) => " (--max-depth)",
        _ => "",
    };
    why_cut(cut) + advice
}
