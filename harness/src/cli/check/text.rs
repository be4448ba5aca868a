//! The answer of `tribunal check` for people, either in a few lines or, with `--verbose`, complete.
//!
//! The complete answer begins with a line that says what happened, and then says what the answer is based on. For an
//! invalid history, it also has the operations that show the error, and the sentence that begins with "Because".

use std::path::Path;

use anstyle::Style;
use tribunal_checkers::{Answer, Counterexample, Judgement, Verdict, Violation};
use tribunal_engine::quantity::{counted, grouped, size};
use tribunal_engine::verdict::word;
use tribunal_histories::Value;
use tribunal_report::brief::Brief;
use tribunal_report::explain::Glance;
use tribunal_report::pages::picture::outcomes;
use tribunal_report::terminal::style_of;

use super::checked::{CheckStopped, Checked};
use super::follow::Followed;
use super::options::Args;
use super::outcome::Outcome;
use super::timeline;
use crate::cli::{Exit, again, wrapped};

/// The longest line of a sentence.
const COLUMNS: usize = 100;

/// The most unused fields that are named.
const UNREAD_MAX: usize = 10;

/// The most parts without a search that are named.
const NOT_SEARCHED_MAX: usize = 10;

pub(super) fn headline(path: &Path, outcome: &Outcome) -> String {
    let word = word(outcome.answer());
    let style = style_of(word);
    let (sentence, truncation) = match outcome {
        Outcome::Judged(checked) => (checked.verdict.sentences.first(), checked.loaded.truncated),
        Outcome::Followed(followed) => match &followed.ended {
            Ok(verdict) => (verdict.sentences.first(), None),
            Err(violation) => (Some(&sentence(violation)), None),
        },
    };

    let sentence = sentence.map_or("", String::as_str);
    let mut line = format!("{style}{word:<7}{style:#}  {}: {sentence}", path.display());
    if let Some(truncation) = truncation {
        line += &format!(
            " {style}[cut off in line {}: only the {} events before it were judged]{style:#}",
            truncation.line, truncation.events
        );
    }
    line
}

/// Returns what happened, the important operations with their lines in the file, and what to do next.
pub(super) fn brief(path: &Path, checked: &Checked, args: &Args, columns: Option<usize>) -> String {
    let (loaded, verdict) = (&checked.loaded, &checked.verdict);
    let mut glance = Glance::of(None, &loaded.history, verdict);
    let invocations: Vec<_> = loaded.history.invocations().collect();
    for moment in &mut glance.moments {
        let line = invocations.get(moment.number - 1);
        let line = line.and_then(|at| loaded.lines.get(*at));
        moment.number = line.map_or(moment.number, |line| *line as usize);
    }

    let mut brief = Brief::new(columns);
    brief.verdict(word(verdict.answer()), &glance.headline.what);
    let mut about = vec![path.display().to_string()];
    about.extend(
        [&glance.headline.violated]
            .into_iter()
            .filter(|name| !name.is_empty())
            .cloned(),
    );
    about.push(counted(invocations.len() as u64, "operation"));
    about.extend(
        loaded
            .truncated
            .map(|cut| format!("cut off in line {}", cut.line)),
    );
    brief.paragraph(&about.join(" · "));
    for fact in facts(checked, args) {
        brief.paragraph(&fact);
    }
    if verdict.answer() == Answer::Invalid {
        brief.moments(&glance);
        // The user may not know what the model promises, so the reason is given too. The headline about a single operation
        // has said it.
        let because = verdict.sentences.iter();
        let mut because = because.filter(|sentence| sentence.starts_with("Because "));
        if let Some(because) = because.next().filter(|_| !is_alone(verdict)) {
            brief.gap();
            brief.paragraph(because);
        }
        brief.gap();
        brief.facts(&match &args.html {
            Some(page) => vec![("report", page.display().to_string())],
            None if args.files.len() > 1 => Vec::new(),
            None => vec![("next", again::with_seeds("--html report.html"))],
        });
    }
    brief.text()
}

/// Returns whether a single operation has no order. Then the headline says it all.
fn is_alone(verdict: &Verdict) -> bool {
    let Judgement::Invalid { counterexample } = &verdict.judgement else {
        return false;
    };
    matches!(counterexample, Counterexample::Core(core) if core.operations.len() == 1)
}

/// Returns the complete answer about a history.
pub(super) fn file(path: &Path, outcome: &Outcome, args: &Args) -> String {
    let facts = match outcome {
        Outcome::Judged(checked) => [vec![extent(checked)], facts(checked, args)].concat(),
        Outcome::Followed(followed) => facts_of_followed(followed),
    };
    let mut lines = vec![headline(path, outcome)];
    lines.extend(facts.iter().map(|fact| format!("         {fact}")));
    if let Outcome::Judged(checked) = outcome
        && let Judgement::Invalid { counterexample } = &checked.verdict.judgement
    {
        lines.extend(evidence(checked, counterexample));
    }
    lines.join("\n")
}

/// Returns the facts about a history that was followed. It is not available as a whole, so its operations cannot be
/// shown.
fn facts_of_followed(followed: &Followed) -> Vec<String> {
    let events = counted(followed.events, "event");
    let mut facts = vec![match &followed.ended {
        Ok(verdict) => {
            let operations = counted(verdict.statistics.operations, "operation");
            format!("{}: {events}, {operations}", verdict.checker)
        }
        Err(_) => {
            format!("{events} had come; judge the whole history for the operations that show why")
        }
    }];
    if followed.late > 0 {
        facts.push(format!(
            "{} earlier than one before: taken as they came; the check of the whole file puts them in order",
            counted(followed.late, "event")
        ));
    }

    if let Ok(verdict) = &followed.ended
        && let Judgement::Unknown { not_searched, .. } = &verdict.judgement
    {
        let parts = not_searched.iter().take(NOT_SEARCHED_MAX);
        facts.extend(parts.map(|part| format!("not judged: {part}")));
    }
    facts
}

/// Describes a violation of which only one operation is known.
fn sentence(violation: &Violation) -> String {
    let some = |before: &str, value: &Value, after: &str| match value.is_nil() {
        true => String::new(),
        false => format!("{before}{value}{after}"),
    };
    format!(
        "not linearizable{}: when {}{}{} (process {}) returned in line {}, no order was left",
        some(" (key ", &violation.key, ")"),
        violation.function,
        some(" ", &violation.input, ""),
        some(" → ", &violation.output, ""),
        violation.process,
        violation.line,
    )
}

/// Returns a line about the size of the history and of the search.
fn extent(checked: &Checked) -> String {
    let history = checked.loaded.history.statistics();
    let verdict = &checked.verdict;
    let objects = match history.keys as u64 {
        0 => "1 object".to_owned(),
        keys => counted(keys, "key"),
    };
    let states = match verdict.statistics.states {
        0 => String::new(),
        states => format!(", {}", counted(states, "state")),
    };
    let methods: Vec<_> = { verdict.methods.iter() }
        .map(|method| &*method.name)
        .collect();
    let methods = match &methods[..] {
        [] => String::new(),
        methods => format!(", decided by {}", methods.join(" and ")),
    };

    format!(
        "{}: {} ({}), {objects}, concurrency {}{states}{methods}",
        verdict.checker,
        counted(history.operations.total(), "operation"),
        outcomes(history.operations),
        history.concurrency_max,
    )
}

/// Returns the facts that the answer is based on, and the limits of the search.
fn facts(checked: &Checked, args: &Args) -> Vec<String> {
    let mut facts = Vec::new();
    facts.extend(checked.text_for_number.as_ref().map(|text| text.sentence()));
    facts.extend(checked.meanings.iter().map(|meaning| meaning.line()));
    let unread = checked.unread_fields(args);
    if !unread.is_empty() {
        let names = unread.iter().take(UNREAD_MAX).map(String::as_str);
        let names = names.collect::<Vec<_>>().join(", ");
        let more = match unread.len().saturating_sub(UNREAD_MAX) {
            0 => String::new(),
            more => format!(" and {more} more"),
        };
        facts.push(format!(
            "fields that say nothing to this model: {names}{more}"
        ));
    }

    let mut operations = checked.loaded.history.operations();
    if !operations.any(|operation| operation.outcome == tribunal_histories::Outcome::Ok) {
        let nothing = "no operation is known to have happened: such a history can hardly be wrong";
        facts.push(nothing.to_owned());
    }

    if let Judgement::Unknown { not_searched, .. } = &checked.verdict.judgement {
        let parts = not_searched.iter().take(NOT_SEARCHED_MAX);
        facts.extend(parts.map(|part| format!("not searched: {part}")));
        let more = not_searched.len().saturating_sub(NOT_SEARCHED_MAX);
        if more > 0 {
            facts.push(format!("not searched: {more} more parts"));
        }
        facts.push(bounds(checked, args));
    }
    facts
}

fn bounds(checked: &Checked, args: &Args) -> String {
    let reached = match checked.stopped {
        Some(CheckStopped::Interrupt) => return "interrupted by Ctrl-C".to_owned(),
        Some(CheckStopped::TimeLimit) => "--time-limit was reached\n         ",
        Some(CheckStopped::MemoryMax) => "--memory-max was reached\n         ",
        None => "",
    };
    let limits = checked.request.limits;
    format!(
        "{reached}limits: --states-max {}, --memory-max {}, {}",
        grouped(limits.states_max),
        size(limits.memory_bytes_max as u64),
        match args.time_limit {
            Some(limit) => format!("--time-limit {limit:?}"),
            None => "no --time-limit".to_owned(),
        }
    )
}

fn evidence(checked: &Checked, counterexample: &Counterexample) -> Vec<String> {
    let mut lines = vec![String::new()];
    lines.extend(timeline::table(
        &checked.loaded,
        &checked.verdict.checker,
        counterexample,
    ));
    lines.push(String::new());
    for sentence in checked.verdict.sentences.iter().skip(1) {
        let wrapped = wrapped(sentence, COLUMNS).into_iter();
        lines.extend(wrapped.map(|line| format!("  {line}")));
    }

    if let Counterexample::Core(core) = counterexample {
        let last = core.prefix.checked_sub(1);
        let line = last.and_then(|last| checked.loaded.lines.get(last));
        let line = line.map_or_else(String::new, |line| format!(", up to line {line}"));
        let [first, all] =
            [core.prefix, checked.loaded.history.len()].map(|count| grouped(count as u64));
        let events = format!("the first {first} of the {all} events{line}");
        lines.push(match core.earliest {
            true => format!("  The earliest prefix that fails is {events}."),
            false => format!("  A prefix that fails is {events}; a shorter one may fail as well."),
        });
        if core.confirmed {
            let tried = "  Trying every order of these operations, one by one, confirmed it.";
            lines.push(tried.to_owned());
        }
    }

    lines.push(String::new());
    lines
}

pub(super) fn summary(ended: &[(&Path, Exit)]) -> String {
    let bold = Style::new().bold();
    let mut lines = vec![format!("{bold}{} files{bold:#}", ended.len())];
    for (path, exit) in ended {
        let word = exit.word();
        let style = style_of(word);
        lines.push(format!("  {style}{word:<7}{style:#}  {}", path.display()));
    }
    lines.join("\n")
}
