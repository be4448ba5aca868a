//! `tribunal check`: checks recorded histories.
//!
//! Each file is loaded, checked and reported before the next one. An error in one file does not stop the others. The
//! worst result decides the exit code.

mod events;
mod flags;
mod stored;

use std::path::Path;

use maud::html;
use tribunal_check::{Checked, Outcome, Span, coverage, json, report, worst};
use tribunal_checkers::Answer;
use tribunal_engine::conclude::verdict::Status;
use tribunal_histories::file::{self, Draft};
use tribunal_histories::protocol_events::Protocol;
use tribunal_report::directory::kept;
use tribunal_report::exit::{Exit, Failure};
use tribunal_report::pages::picture::cycle::Cycles;
use tribunal_report::pages::picture::{self, JudgedHistory};
use tribunal_report::pages::{self};
use tribunal_report::progress::{note, now};
use tribunal_report::terminal::print;
use tribunal_report::{Fact, Report, escape, junit};
use tribunal_session::files::outputs;
use tribunal_session::interrupt;
use tribunal_session::options::{MessageFormat, ReportOptions};
use tribunal_session::publish::{Publisher, show, test_case};

use crate::cli::Resolved;
use stored::StoredCheck;

pub(crate) use flags::Args;

/// The most events of a history that is drawn in the run folder. `--html` draws any.
const DRAWN_EVENTS_MAX: usize = 4_000;

/// The most failures that are drawn on the page of a check of several files.
const DRAWN_FAILURES_MAX: usize = 10;

/// Checks every file. Returns the worst result.
pub(crate) fn run(args: &Args, resolved: &Resolved) -> anyhow::Result<Exit> {
    let mut args = args.clone();
    let mut flags = StoredCheck::flags_in(resolved, &args);
    if args.model.parse::<Protocol>().is_ok() {
        flags.extend(events::deciding_flags(&args, resolved));
    } else if let Some(flag) = events::FLAGS.iter().find(|flag| resolved.is_typed(flag)) {
        let why = format!(
            "--{flag} applies to protocol events; remove it, or use --model raft, paxos or zab"
        );
        return Err(Failure::usage(why).into());
    }

    args.set_deciding_flags(flags);
    check_all(&args, resolved)
}

/// Repeats the check that is stored in a folder.
pub(crate) fn repeat(
    folder: &Path,
    report: &ReportOptions,
    resolved: &Resolved,
) -> anyhow::Result<Exit> {
    let mut args = StoredCheck::read(folder)?;
    args.report = report.clone();
    check_all(&args, resolved)
}

fn check_all(args: &Args, resolved: &Resolved) -> anyhow::Result<Exit> {
    // A long check must not end without the evidence that it was made for.
    if let Some(path) = args
        .evidence
        .as_deref()
        .filter(|it| *it != "-" && !file::is_stream(it))
    {
        Draft::new(path).map_err(Failure::cannot("write", path))?;
    }

    if let Ok(protocol) = args.model.parse() {
        return events::run(protocol, args, resolved);
    }

    args.check_pictures()?;
    args.validate()?;
    interrupt::listen()?;
    let mut publisher = Publisher::begin(
        &args.report,
        &format!("check-{}", args.model),
        resolved,
        &args.files,
    );
    (publisher.runs, publisher.json) = (args.files.len() as u64, Some(Vec::new()));
    let mut checker = Checker {
        args,
        publisher,
        evidence_lines: Vec::new(),
        failures: 0,
    };

    let (started, mut ended, mut spans) = (now(), Vec::new(), Vec::new());
    for path in &args.files {
        let began = now();
        let left = args
            .budget
            .map(|budget| budget.saturating_sub(started.elapsed()));
        let outcome = Outcome::of_file(path, args, left, args.report.quiet);

        let exit = outcome
            .as_ref()
            .map_or_else(|failure| failure.exit, Outcome::exit);
        ended.push((path.as_path(), exit));
        if let (Ok(Outcome::Judged(checked)), true) = (&outcome, args.files.len() > 1) {
            spans.extend(Span::of(&checked.loaded.history));
        }

        let mut report = checker.report(path, &outcome);
        report.elapsed = began.elapsed();
        checker.add_case(path, &report, outcome.is_ok());
        // The report of a single file is that of the whole command. An error has been printed already.
        if args.files.len() == 1 {
            let is_shown = outcome.is_ok() || matches!(exit, Exit::Interrupted | Exit::Unknown);
            return Ok(checker.finish(report, &ended, is_shown));
        }
        if outcome.is_ok() || exit == Exit::Unknown {
            if exit == Exit::Interrupted {
                report.mark_interrupted();
            }
            show(&args.report, &report);
        }
    }

    let mut report = report::of_files(&ended);
    if spans.windows(2).any(|pair| pair[0].may_share_run(&pair[1])) {
        report.add_fact("note", "each file was checked alone, but their times overlap; if they are the clients of one run, join them: `cat FILES | tribunal check -`");
    }
    Ok(checker.finish(report, &ended, !args.report.quiet))
}

/// Reports on the files of a check.
struct Checker<'a> {
    args: &'a Args,
    publisher: Publisher<'a>,
    /// The lines for `--evidence`, which follow the report.
    evidence_lines: Vec<String>,
    /// The number of invalid files so far.
    failures: usize,
}

impl Checker<'_> {
    /// Writes everything about a file except the report for people, which it returns.
    fn report<'o>(&mut self, path: &Path, outcome: &'o Result<Outcome, Failure>) -> Report<'o> {
        let (args, name) = (self.args, path.display().to_string());
        if matches!(outcome, Err(failure) if failure.exit == Exit::Interrupted) {
            return Report::new(name, Status::Unknown, "the history was not read");
        }

        self.write_json(path, outcome);
        let outcome = match outcome {
            Ok(outcome) => outcome,
            Err(failure) if failure.exit == Exit::Unknown => {
                return Report::new(
                    &name,
                    Status::Unknown,
                    format!("{}: {failure}", escape::line(&name)),
                );
            }
            Err(failure) => {
                if args.report.message_format == MessageFormat::Human {
                    note(&format!("error: {}: {failure}", escape::line(&name)));
                }
                return Report::new(&name, Status::Error, format!("{name}: {failure}"));
            }
        };
        let Outcome::Judged(checked) = outcome else {
            return report::of_file(path, outcome, args, false);
        };

        let is_small = checked.loaded.history.len() <= DRAWN_EVENTS_MAX;
        let has_statistics = is_small || args.report.verbose || args.report.junit.is_some();
        let mut report = report::of_file(path, outcome, args, has_statistics);
        report.links.extend(draw(args, path, checked));
        self.store(path, &mut report, is_small);
        report
    }

    /// Prints the line of JSON about a file, and writes it as evidence, as the flags say.
    fn write_json(&mut self, path: &Path, outcome: &Result<Outcome, Failure>) {
        let args = self.args;
        let line = || json::file(path, outcome, args);
        if args.report.message_format == MessageFormat::Json {
            print(&line());
        }

        if args.evidence.is_some() {
            self.evidence_lines.push(line());
        }
    }

    /// Stores a checked file in the run folder.
    fn store(&mut self, path: &Path, report: &mut Report<'_>, is_small: bool) {
        let stored = StoredCheck::of(&[path.to_owned()], self.args);
        let is_single = self.args.files.len() == 1;
        let Some(failure) = report.failures.first_mut() else {
            if let (Some(stored), Some(folder), true) = (stored, self.publisher.path(), is_single) {
                kept(stored.write(folder));
            }
            return;
        };

        self.failures += 1;
        failure.id = self.failures.to_string();
        failure.is_history_drawn = is_small;
        failure.links.extend(
            stored
                .iter()
                .map(|stored| Fact::new("reproduce", stored.command())),
        );
        if let (Some(folder), Some(stored)) = (self.publisher.add_failure(failure), stored) {
            kept(stored.write(&folder));
        }
        if is_single || self.failures <= DRAWN_FAILURES_MAX {
            self.publisher.write_failure(failure, None, None);
        }
        if !is_single && self.failures <= DRAWN_FAILURES_MAX {
            self.publisher.extra = html! { (self.publisher.extra) (pages::html::failure(failure)) };
        }
    }

    fn add_case(&mut self, path: &Path, report: &Report<'_>, was_checked: bool) {
        let name = path.display().to_string();
        let case = if was_checked {
            test_case(&self.args.report, &name, report)
        } else {
            let mut case = junit::judged(&name, Answer::Unknown, &report.headline, "");
            case.set_time(report.elapsed);
            case
        };
        self.publisher.cases.get_or_insert_default().push(case);
    }

    /// Stores the report of the whole command, prints it if `is_shown`, and returns the exit code.
    fn finish(self, mut report: Report<'_>, ended: &[(&Path, Exit)], is_shown: bool) -> Exit {
        let args = self.args;
        let exit = args
            .report
            .exit_code(worst(ended.iter().map(|(_, exit)| *exit)));

        report.title = format!("check.{}", args.model);
        if report.status.answer() == Answer::Valid {
            report.facts.push(coverage::next());
        }
        self.publisher.store(&mut report, exit);
        if is_shown {
            show(&args.report, &report);
        }
        outputs::defer_error(write_evidence(args, &self.evidence_lines));
        if args.report.message_format == MessageFormat::Json && !args.follow {
            print(&json::summary(ended, exit));
        }
        exit
    }
}

/// Writes the requested pictures: of the history, and of the cycle that violates an isolation level. Returns links to
/// them.
fn draw(args: &Args, path: &Path, checked: &Checked) -> Vec<Fact> {
    let (history, verdict) = (&checked.loaded.history, &checked.verdict);
    let mut links = Vec::new();
    if let Some(page) = &args.html {
        let picture = picture::page(&JudgedHistory {
            server_faults: tribunal_audit::server::server_faults(),
            name: &path.display().to_string(),
            history,
            lines: &checked.loaded.lines,
            request: checked.request.clone(),
            verdict,
        });
        let written = outputs::write(page, outputs::PAGE, &escape::text(&picture));
        links.extend(outputs::defer_error(written).map(|()| Fact::new("page", page.display())));
    }

    let Some(file) = &args.cycle else {
        return links;
    };
    let Some(cycles) = Cycles::of(history, verdict) else {
        note(&format!(
            "note: {} was not written, because no cycle of transactions violates this level",
            file.display()
        ));
        return links;
    };
    let is_dot = file.extension().is_some_and(|name| name == "dot");
    let picture = if is_dot {
        cycles.dot()
    } else {
        cycles.svg().into_string()
    };
    let written = outputs::write(file, outputs::CYCLE, &escape::text(&picture));
    links.extend(outputs::defer_error(written).map(|()| Fact::new("cycle", file.display())));
    links
}

/// Writes the lines for `--evidence`.
fn write_evidence(args: &Args, lines: &[String]) -> Result<(), Failure> {
    match &args.evidence {
        Some(path) if path.as_os_str() == "-" => lines.iter().for_each(|line| print(line)),
        Some(path) => {
            let text = String::from_iter(lines.iter().map(|line| format!("{line}\n")));
            outputs::write(path, outputs::EVIDENCE, &text)?;
        }
        None => {}
    }
    Ok(())
}
