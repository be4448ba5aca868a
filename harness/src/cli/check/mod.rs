//! `tribunal check`: judges recorded histories.
//!
//! Each file is loaded, judged and shown before the next one. If there is an error in one file, the others are still
//! judged. The worst result decides the exit code.

mod checked;
mod follow;
mod json;
mod meanings;
mod objects;
pub(crate) mod options;
mod outcome;
mod text;
mod texts;
pub(crate) mod timeline;

use std::fs::File;
use std::io::Write;
use std::path::Path;

use quick_junit::TestCase;
use tribunal_checkers::{Answer, CheckerEntry};
use tribunal_histories::EqualTimes;
use tribunal_report::directory::{kept, write_text};
use tribunal_report::junit;
use tribunal_report::pages::picture::cycle::Cycles;
use tribunal_report::pages::picture::{self, JudgedHistory};
use tribunal_report::progress::{note, now};
use tribunal_report::terminal::{columns, print};

use super::{Exit, Failure, MessageFormat, interrupt, interrupted};
use checked::{Checked, is_about_levels};
pub(crate) use meanings::out_of_order;
pub(crate) use options::Args;
use options::Initial;
use outcome::Outcome;

/// Judges every file. Returns the worst result.
pub(crate) fn run(args: &Args) -> anyhow::Result<Exit> {
    check_flags(args)?;
    interrupt::listen()?;
    let file = args.evidence.as_ref().filter(|path| !is_stdout(path));
    let evidence = file.map(|path| File::create(path).map_err(Failure::cannot("write", path)));
    let mut evidence = evidence.transpose()?;
    let (mut ended, mut cases) = (Vec::new(), Vec::new());
    for path in &args.files {
        let began = now();
        let outcome = match args.follow {
            _ if interrupted() => Err(Failure {
                exit: Exit::Interrupted,
                message: "interrupted".to_owned(),
            }),
            true => follow::judge(path, args),
            false => checked::judge(path, args).map(|checked| Outcome::Judged(Box::new(checked))),
        };
        show(path, &outcome, args, &mut evidence);
        if args.junit.is_some() {
            let mut case = case(path, &outcome, args);
            case.set_time(began.elapsed());
            cases.push(case);
        }
        let exit = outcome.map_or_else(|failure| failure.exit, |outcome| outcome.exit());
        ended.push((path.as_path(), exit));
    }

    let exits = ended.iter().map(|(_, exit)| *exit);
    let worst = exits.max_by_key(|exit| severity(*exit));
    let worst = worst.unwrap_or(Exit::NothingRan);
    match args.message_format {
        _ if args.follow => {}
        MessageFormat::Json => print(&json::summary(&ended, worst)),
        MessageFormat::Human if args.quiet || ended.len() == 1 => {}
        MessageFormat::Human => print(&text::summary(&ended)),
    }

    let suite = format!("check.{}", args.model);
    junit::write(args.junit.as_deref(), &suite, cases);
    Ok(worst)
}

/// Shows an answer on standard output, and writes it as evidence to a file. If the file cannot be written, it is
/// closed.
fn show(path: &Path, outcome: &Result<Outcome, Failure>, args: &Args, evidence: &mut Option<File>) {
    match (args.message_format, outcome) {
        // A file that was not judged any more appears only in the summary.
        (_, Err(failure)) if failure.exit == Exit::Interrupted => return,
        (MessageFormat::Json, _) => print(&json::file(path, outcome, args)),
        (_, Ok(outcome @ Outcome::Judged(_))) if args.quiet => {
            print(&text::headline(path, outcome));
        }
        (_, Ok(Outcome::Judged(checked))) if !args.verbose => {
            print(&text::brief(path, checked, args, columns()));
        }
        (_, Ok(outcome)) => print(&text::file(path, outcome, args)),
        (_, Err(failure)) => note(&format!("error: {}: {failure}", path.display())),
    }

    if args.evidence.as_deref().is_some_and(is_stdout) {
        print(&json::file(path, outcome, args));
    } else if let Some(file) = evidence {
        let written = writeln!(file, "{}", json::file(path, outcome, args));
        let written = written.map_err(|error| format!("cannot write the evidence: {error}"));
        if kept(written).is_none() {
            *evidence = None;
        }
    }

    if let Ok(Outcome::Judged(checked)) = outcome {
        kept(draw(args, path, checked));
    }
}

/// Returns the test case for CI.
fn case(path: &Path, outcome: &Result<Outcome, Failure>, args: &Args) -> TestCase {
    let name = &path.display().to_string();
    let outcome = match outcome {
        Ok(outcome) => outcome,
        Err(failure) => return junit::judged(name, Answer::Unknown, &failure.message, ""),
    };
    let headline = match outcome.verdict() {
        Some(verdict) => verdict.sentences.first().map_or("", String::as_str),
        None => "not linearizable",
    };
    let text = match (outcome.answer(), outcome) {
        (Answer::Valid, _) => headline.to_owned(),
        (_, Outcome::Judged(checked)) => {
            let brief = text::brief(path, checked, args, None);
            format!("{brief}\n\n{}", text::file(path, outcome, args))
        }
        _ => text::file(path, outcome, args),
    };
    junit::judged(name, outcome.answer(), headline, &text)
}

/// Rejects combinations of flags that make no sense.
fn check_flags(args: &Args) -> Result<(), Failure> {
    let about_one = [
        ("--follow", args.follow),
        ("--html", args.html.is_some()),
        ("--cycle", args.cycle.is_some()),
    ];
    let about_one = about_one.iter().find(|(_, is_given)| *is_given);
    let why = if let Some((flag, _)) = about_one.filter(|_| args.files.len() > 1) {
        format!("{flag} is about one file; name only one")
    } else if args.follow && args.equal_times == EqualTimes::Concurrent {
        "--equal-times concurrent is about whole histories; leave --follow away".to_owned()
    } else if args.follow && args.initial == Some(Initial::FirstRead) {
        "--initial first-read is about whole histories; leave --follow away".to_owned()
    } else if is_about_levels(args)
        && !CheckerEntry::named(&args.model).is_some_and(CheckerEntry::has_levels)
    {
        let levels = "--level, and --order none, session or real-time";
        let model = &args.model;
        format!(
            "{model} has no isolation levels: {levels}, are for transactions, register, cas-register and kv"
        )
    } else {
        return Ok(());
    };
    Err(Failure::usage(why))
}

/// Ranks exit codes, with the worst last. A counterexample counts whatever happened to other files. A file that could
/// not be judged is worse than one whose verdict is unknown.
fn severity(exit: Exit) -> u8 {
    match exit {
        Exit::Valid => 0,
        Exit::Unknown => 1,
        Exit::Invalid => 3,
        Exit::Interrupted => 4,
        _ => 2,
    }
}

/// Writes the requested pictures: of the history, and of the cycle that violates an isolation level.
fn draw(args: &Args, path: &Path, checked: &Checked) -> Result<(), Failure> {
    let (history, verdict) = (&checked.loaded.history, &checked.verdict);
    if let Some(page) = &args.html {
        let picture = picture::page(&JudgedHistory {
            name: &path.display().to_string(),
            history,
            lines: &checked.loaded.lines,
            request: checked.request.clone(),
            verdict,
        });
        write_text(page, &picture)?;
    }

    let Some(file) = &args.cycle else {
        return Ok(());
    };
    let Some(cycles) = Cycles::of(history, verdict) else {
        note(&format!(
            "{} was not written: no cycle of transactions breaks this level",
            file.display()
        ));
        return Ok(());
    };
    let is_dot = file.extension().is_some_and(|name| name == "dot");
    let picture = match is_dot {
        true => cycles.dot(),
        false => cycles.svg().into_string(),
    };
    write_text(file, &picture)
}

fn is_stdout(path: &Path) -> bool {
    path.as_os_str() == "-"
}
