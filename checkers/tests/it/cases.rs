//! Tests small histories with their expected answers, which are in `checkers/tests/histories`.
//!
//! ```text
//! ## What goes into a queue comes out
//!
//! begin: enqueue 1; enqueue 2
//!
//! valid total-queue: drain -> [2,1]
//! invalid total-queue: drain -> [1]
//!   because lost 2
//! ```
//!
//! The second case says: for `enqueue 1; enqueue 2; drain -> [1]`, the checker `total-queue` answers "invalid", and its
//! explanation contains "lost 2". The name of the checker may be followed by an initial value (`register 0`). A long
//! history continues on indented lines; see [`script`](crate::script) for its syntax. `begin` applies to all cases up
//! to the next heading. `refused` means that the history does not fit the checker, and `but` names an option that would
//! change the answer.
//!
//! The expected answers come from the documentation of the objects, or of the tools that have the same checks. If a
//! case fails, the checker is wrong. Change an expected answer only if you can name a source for it.

use std::fs;
use std::path::Path;

use tribunal_checkers::{CheckError, CheckRequest, check_history, deciding_option};
use tribunal_histories::{Format, History};

use crate::script::{history, json};

#[derive(Debug, Default)]
struct Case<'a> {
    line: usize,
    answer: &'a str,
    checker: &'a str,
    initial: &'a str,
    script: String,
    /// Text that the explanation must contain.
    because: &'a str,
    /// The option that would change the answer.
    but: Option<&'a str>,
}

#[test]
fn every_case_has_its_answer() {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/histories");
    let mut tried = 0;
    let mut wrong = Vec::new();
    for file in fs::read_dir(folder).unwrap() {
        let path = file.unwrap().path();
        let text = fs::read_to_string(&path).unwrap();
        for case in cases(&text) {
            tried += 1;
            if let Err(found) = case.check() {
                wrong.push(format!("{}:{}: {found}", path.display(), case.line));
            }
        }
    }

    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
    assert!(tried > 300, "{tried}");
}

/// Parses the cases of a file.
fn cases(text: &str) -> Vec<Case<'_>> {
    let mut cases: Vec<Case<'_>> = Vec::new();
    let mut beginning = "";
    for (number, line) in (1..).zip(text.lines()) {
        if line.starts_with("##") {
            beginning = "";
        } else if let Some(events) = line.strip_prefix("begin: ") {
            beginning = events;
        } else if let Some(more) = line.strip_prefix("  ") {
            cases.last_mut().expect("a case goes on").go_on(more);
        } else if !line.is_empty() && !line.starts_with('#') {
            cases.push(Case::new(number, line, beginning));
        }
    }
    cases
}

impl<'a> Case<'a> {
    /// Parses the first line: `invalid register 0: write 1; read -> 0`.
    fn new(number: usize, line: &'a str, beginning: &str) -> Self {
        let without_script = (line.trim_end_matches(':'), "");
        let (question, events) = line.split_once(": ").unwrap_or(without_script);
        let (answer, question) = question.split_once(' ').expect("an answer and a checker");
        let (checker, initial) = question.split_once(' ').unwrap_or((question, ""));
        Self {
            line: number,
            answer,
            checker,
            initial,
            script: format!("{beginning}\n{events}"),
            ..Self::default()
        }
    }

    /// Parses an indented line: a reason, an option, or more events.
    fn go_on(&mut self, line: &'a str) {
        if let Some(words) = line.strip_prefix("because ") {
            self.because = words;
        } else if let Some(turn) = line.strip_prefix("but ") {
            self.but = Some(turn);
        } else {
            self.script += "\n";
            self.script += line;
        }
    }

    /// Runs the checker. Fails with its answer if that is not the expected one.
    fn check(&self) -> Result<(), String> {
        let history = history(&self.script);
        let mut request = CheckRequest::new(self.checker).with_initial(json(self.initial));
        if self.but.is_some() {
            request = request.of_format(Format::Jsonl);
        }

        let (answer, reasons) = match check_history(&history, &request, &|| false) {
            Ok(verdict) => (verdict.answer().name(), verdict.sentences.join("\n")),
            Err(error @ CheckError::Misfit { .. }) => ("refused", error.to_string()),
            Err(error) => return Err(error.to_string()),
        };
        if answer != self.answer || !reasons.contains(self.because) {
            return Err(format!("{answer}: {reasons}"));
        }

        match self.but {
            Some(but) => self.check_turn(but, &history, &request),
            None => Ok(()),
        }
    }

    /// Checks the option that would change the verdict.
    fn check_turn(
        &self,
        but: &str,
        history: &History,
        request: &CheckRequest,
    ) -> Result<(), String> {
        let verdict = check_history(history, request, &|| false).unwrap();
        let turn = deciding_option(history, request, &verdict, &|| false);
        let turn = turn.map_or("nothing".to_owned(), |turn| {
            format!(
                "{} with `--{} {}`",
                turn.answer.name(),
                turn.option,
                turn.value
            )
        });

        if turn == but {
            Ok(())
        } else {
            Err(format!("it turns with {turn}"))
        }
    }
}
