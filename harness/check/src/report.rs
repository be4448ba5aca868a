//! The reports of `tribunal check`: one for each file, and one for several files together.

use std::path::Path;

use tribunal_checkers::{Answer, Counterexample, Judgement, Verdict, Violation};
use tribunal_engine::conclude::Findings;
use tribunal_engine::conclude::verdict::Status;
use tribunal_engine::run::coverage::Operations;
use tribunal_engine::util::quantity::{counted, grouped, size};
use tribunal_histories::{History, Kind, Process, Value};
use tribunal_report::exit::Exit;
use tribunal_report::explanation::Explanation;
use tribunal_report::summary::outcomes_in_words;
use tribunal_report::{Fact, Report, UNTESTED, sentences};

use super::checked::{CheckStopped, Checked};
use super::coverage;
use super::follow::Followed;
use super::options::Options;
use super::outcome::Outcome;
use super::timeline;

/// The most items of a list that are named.
const LISTED_MAX: usize = 10;

/// Returns the report on a file. With `has_statistics`, it counts the operations, which takes time.
pub fn of_file<'a>(
    path: &Path,
    outcome: &'a Outcome,
    options: &Options,
    has_statistics: bool,
) -> Report<'a> {
    let name = path.display().to_string();
    let mut report = match outcome {
        Outcome::Judged(checked) => of_checked(&name, checked, options, has_statistics),
        Outcome::Followed(followed) => of_followed(&name, followed),
    };
    if options.files.len() > 1 {
        report.headline = format!("{name}: {}", report.headline);
    }
    report
}

fn of_checked<'a>(
    name: &str,
    checked: &'a Checked,
    options: &Options,
    has_statistics: bool,
) -> Report<'a> {
    let (loaded, verdict) = (&checked.loaded, &checked.verdict);
    let operations = counted(loaded.history.invocations().count() as u64, "operation");
    let mut report = if let Judgement::Invalid { counterexample } = &verdict.judgement {
        let mut failure = Explanation::of(&loaded.history, verdict, None).with_lines(&loaded.lines);
        failure.request = Some(&checked.request);
        failure.context.insert(0, name.to_owned());
        failure.context.push(operations);
        failure.details.extend(prefix(checked, counterexample));
        failure.table = timeline::table(loaded, &verdict.checker, counterexample);
        Report::of_failure(name, failure)
    } else {
        let headline = sentences::headline(verdict).to_owned();
        let mut report = Report::new(name, status_of(verdict), headline);
        report.notes.push(format!("{name} · {operations}"));
        if verdict.answer() == Answer::Valid {
            report.facts = coverage::facts(&loaded.history, &verdict.checker);
        }
        report
    };

    if let Some(option) = &checked.deciding_option {
        report.headline += &format!(
            "; {} with `--{} {}`",
            option.answer.name(),
            option.option,
            option.value
        );
    }
    if let Some(truncation) = loaded.truncated {
        let events = counted(truncation.events, "event");
        report.headline += &format!(
            " (truncated in line {}: checked the {events} before it)",
            truncation.line
        );
    }

    report
        .notes
        .extend(checked.text_for_number.as_ref().map(|text| text.sentence()));
    for note in notes(checked, options) {
        report.add_fact("note", note);
    }
    if !checked.mapping.0.is_empty() {
        report.add_fact("fields", checked.mapping.to_string());
    }

    if let Judgement::Unknown { not_searched, .. } = &verdict.judgement
        && !not_searched.is_empty()
    {
        report.facts.extend(listed(UNTESTED, not_searched, "\n"));
        report.add_fact("limits", limits(checked, options));
    }
    if has_statistics {
        report.statistics = statistics(checked);
    }
    report
}

/// Returns the report on a history that was followed. It was not kept, so its operations cannot be shown.
fn of_followed<'a>(name: &str, followed: &Followed) -> Report<'a> {
    let mut about = format!("{name} · {}", counted(followed.events, "event"));
    let mut report = match &followed.ended {
        Ok(verdict) => {
            about += &format!(", {}", counted(verdict.statistics.operations, "operation"));
            let headline = sentences::headline(verdict).to_owned();
            let mut report = Report::new(name, status_of(verdict), headline);
            if let Judgement::Unknown { not_searched, .. } = &verdict.judgement {
                report.facts.extend(listed(UNTESTED, not_searched, "\n"));
            }
            report
        }
        Err(violation) => {
            let mut report = Report::new(name, Status::Invalid, headline_of(violation));
            report.add_fact("note", "for a counterexample, check the history as a file");
            report
        }
    };

    report.notes.push(about);
    if followed.late > 0 {
        let late = counted(followed.late, "event");
        let note =
            format!("{late} arrived out of time order; only a check without --follow sorts events");
        report.add_fact("note", note);
    }
    report
}

/// Describes a violation of which only one operation is known.
fn headline_of(violation: &Violation) -> String {
    let unless_nil = |before: &str, value: &Value, after: &str| {
        if value.is_nil() {
            String::new()
        } else {
            format!("{before}{value}{after}")
        }
    };
    format!(
        "not linearizable{}: no linearization includes client {}'s {}{}{}, which returned in line {}",
        unless_nil(" (key ", &violation.key, ")"),
        violation.process,
        violation.function,
        unless_nil(" ", &violation.input, ""),
        unless_nil(" → ", &violation.output, ""),
        violation.line,
    )
}

fn statistics(checked: &Checked) -> Vec<Fact> {
    let (history, verdict) = (checked.loaded.history.statistics(), &checked.verdict);
    let operations = counted(history.operations.total(), "operation");
    let objects = match history.keys as u64 {
        0 => counted(1, "object"),
        keys => counted(keys, "key"),
    };
    let outcomes = outcomes_in_words(Operations::of(&checked.loaded.history));
    let concurrency = history.concurrency_max;
    let mut facts = vec![
        Fact::new("model", &verdict.checker),
        Fact::new(
            "history",
            format!("{operations} ({outcomes}), {objects}, concurrency {concurrency}"),
        ),
    ];

    let methods: Vec<_> = verdict.methods.iter().map(|method| &*method.name).collect();
    if !methods.is_empty() {
        facts.push(Fact::new("decided by", methods.join(" and ")));
    }
    if verdict.statistics.states > 0 {
        facts.push(Fact::new(
            "searched",
            counted(verdict.statistics.states, "state"),
        ));
    }
    facts
}

/// Returns the assumptions behind a verdict.
fn notes(checked: &Checked, options: &Options) -> Vec<String> {
    let mut notes: Vec<_> = checked
        .meanings
        .iter()
        .map(|meaning| meaning.line())
        .collect();
    let unread = listed("", &checked.unread_fields(options), ", ");
    notes.extend(unread.map(|unread| format!("this model ignores these fields: {}", unread.text)));

    notes.extend(unknown_outcomes(&checked.loaded.history));
    if checked.verdict.answer() == Answer::Valid {
        notes.extend(checked.unread.clone());
        notes.extend(coarse_times(&checked.loaded.history));
    }
    notes
}

/// Says how many operations the times of a file are too coarse to order, if there are any.
fn coarse_times(history: &History) -> Option<String> {
    // The reader names the overlapping operations of client 3 `3+1`, `3+2` and so on.
    let overlaps = |process: Process| process.name().is_some_and(|name| name.contains('+'));
    let tied = history.events().array_windows().filter(|[before, event]| {
        event.kind == Kind::Invoke
            && event.time_ns().is_some()
            && event.time_ns() == before.time_ns()
            && overlaps(event.process())
    });

    let count = tied.count() as u64;
    (count > 0).then(|| {
        format!(
            "the times are too coarse to order {} after the same client's previous one, so a stale read may go \
             unnoticed; record finer times",
            counted(count, "operation")
        )
    })
}

/// Says how many operations have no known outcome, if there are any.
fn unknown_outcomes(history: &History) -> Option<String> {
    let unknown = history.indeterminate_operations();
    let all = unknown.len() as u64;
    let reads = unknown.iter().filter(|it| history.is_read(it)).count() as u64;

    let note = format!("{} with an unknown outcome", counted(all, "operation"));
    match (all, reads) {
        (0, _) => None,
        (_, 0) => Some(note),
        _ => Some(format!("{note}, including {}", counted(reads, "read"))),
    }
}

/// Lists the first items, and counts the others. Returns `None` if there are no items.
fn listed(label: &'static str, items: &[impl ToString], separator: &str) -> Option<Fact> {
    let mut shown: Vec<_> = items
        .iter()
        .take(LISTED_MAX)
        .map(ToString::to_string)
        .collect();
    if items.len() > LISTED_MAX {
        shown.push(format!("and {} more", items.len() - LISTED_MAX));
    }
    (!shown.is_empty()).then(|| Fact::new(label, shown.join(separator)))
}

fn limits(checked: &Checked, options: &Options) -> String {
    let limits = checked.request.limits;
    let reached = |stopped| {
        if checked.stopped == Some(stopped) {
            " (reached)"
        } else {
            ""
        }
    };
    let time = match options.budget {
        Some(budget) => format!("--budget {budget:?}"),
        None => "no --budget".to_owned(),
    };
    format!(
        "--max-states {}, --max-memory {}{}, {time}{}",
        grouped(limits.states_max),
        size(limits.memory_bytes_max as u64),
        reached(CheckStopped::MemoryMax),
        reached(CheckStopped::TimeLimit),
    )
}

/// Says how much of the history is needed for it to fail.
fn prefix(checked: &Checked, counterexample: &Counterexample) -> Vec<String> {
    let Counterexample::Core(core) = counterexample else {
        return Vec::new();
    };
    let line = core
        .prefix
        .checked_sub(1)
        .and_then(|last| checked.loaded.lines.get(last));
    let line = line.map_or_else(String::new, |line| format!(" (up to line {line})"));
    let all = counted(checked.loaded.history.len() as u64, "event");
    let events = format!("{} of {all}{line}", grouped(core.prefix as u64));

    let mut sentences = vec![if core.earliest {
        format!("The shortest prefix that fails has {events}.")
    } else {
        format!("A prefix with {events} fails; a shorter one may fail too.")
    }];
    if core.confirmed {
        sentences
            .push("A brute-force search over these operations confirmed the result.".to_owned());
    }
    sentences
}

/// Returns the verdict on a recorded history. No run was made, so only the checker can have doubts.
fn status_of(verdict: &Verdict) -> Status {
    Findings::of_verdict(verdict).decide(&[]).status
}

/// Returns the report on several files, given the exit code of each and the worst of them.
pub fn of_files<'a>(ended: &[(&Path, Exit)]) -> Report<'a> {
    let label = |exit: Exit| match exit {
        Exit::Valid | Exit::Invalid | Exit::Unknown => exit.answer().name(),
        _ => "not checked",
    };
    let findings = Findings::of_parts(ended.iter().map(|(_, exit)| exit.answer()));
    let mut report = Report::new("", findings.decide(&[]).status, "");

    let mut counts = Vec::new();
    for exit in [Exit::Invalid, Exit::Usage, Exit::Unknown, Exit::Valid] {
        let files = ended
            .iter()
            .filter(|(_, other)| label(*other) == label(exit));
        let files: Vec<_> = files
            .map(|(path, _)| tribunal_report::escape::line(&path.to_string_lossy()).into_owned())
            .collect();
        if files.is_empty() {
            continue;
        }
        counts.push(format!("{} {}", grouped(files.len() as u64), label(exit)));
        let list = if exit == Exit::Valid {
            &mut report.statistics
        } else {
            &mut report.facts
        };
        list.push(Fact::new(label(exit), files.join("\n")));
    }
    report.headline = format!(
        "{}: {}",
        counted(ended.len() as u64, "file"),
        counts.join(", ")
    );
    report
}
