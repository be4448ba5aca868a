//! The rules of a verdict, each as a row: a subject file, what happened in one run, and the verdict of an audit with only
//! that run. No process is started. [`run`] describes how to write what happened.

mod events;
mod history;
mod output;
mod run;

use tribunal_checkers::Answer;
use tribunal_report::summary::reason;

use super::judge;
use crate::clock::Clock;
use crate::server::audit::tests::audit;
use crate::server::ended_run::EndedRun;
use crate::server::{Machine, Options};
use crate::world::JudgedRun;

struct Row {
    rule: &'static str,
    /// Keys for `[client]`, and then further tables. There are three nodes.
    subject: &'static str,
    /// Changes the options, which ask for no faults.
    options: fn(&mut Options),
    events: &'static str,
    /// Whatever else has happened.
    run: fn(&mut EndedRun),
    answer: Answer,
    /// A part of the verdict's text, or of what it lists as untested.
    text: &'static str,
}

const PLAIN: Row = Row {
    rule: "a linearizable history is valid",
    subject: "",
    options: |_| {},
    events: "write x 1 ok\n heal\n write x 2 ok\n read x 2 ok",
    run: |_| {},
    answer: Answer::Valid,
    text: "",
};

impl Row {
    /// Returns the verdict, and all its text.
    fn verdict(&self) -> (Answer, String) {
        let mut accepted = Vec::new();
        let audit = audit(self.subject, |options| {
            "none".clone_into(&mut options.faults);
            (self.options)(options);
            accepted.clone_from(&options.verdict.accept_untested);
        });

        let folder = tempfile::tempdir().unwrap();
        let plans = audit
            .unwrap()
            .plans(&Clock::Virtual, &Machine::default(), folder.path());
        let plan = &plans.unwrap()[0];

        let mut run = run::parse(plan, folder.path(), self.events);
        (self.run)(&mut run);
        let judged = JudgedRun::new(plan, judge(plan, 0, Ok(run), &|| false), &accepted);

        let decision = judged.decide(&[]);
        let mut lines = Vec::from_iter(decision.all_doubts().iter().map(reason));
        lines.extend_from_slice(&judged.run.outcomes.verdict.sentences);
        (decision.status.answer(), lines.join("\n"))
    }
}

#[test]
fn each_rule_holds() {
    let rows = [history::ROWS, output::ROWS, events::ROWS]
        .into_iter()
        .flatten();
    let broken = Vec::from_iter(rows.filter_map(|row| {
        let (answer, text) = row.verdict();
        let holds = answer == row.answer && text.contains(row.text);
        (!holds).then(|| format!("`{}` is {}:\n{text}", row.rule, answer.name()))
    }));
    assert!(broken.is_empty(), "{}", broken.join("\n\n"));
}
