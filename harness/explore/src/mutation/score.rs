//! Searches for the planted bugs, and reports the mutation score.

use serde_json::json;
use tribunal_engine::conclude::Findings;
use tribunal_engine::conclude::verdict::Status;
use tribunal_engine::util::quantity::{counted, grouped};
use tribunal_exploration::Reductions;
use tribunal_protocols::bugs::{Bug, FoundBy};
use tribunal_protocols::registry::{PROTOCOLS, Protocol};
use tribunal_report::Report;
use tribunal_report::exit::{Exit, Failure, interrupted};
use tribunal_report::explain::labelled;
use tribunal_report::progress::Progress;
use tribunal_session::Invocation;
use tribunal_session::interrupt::{self, unless_interrupted};
use tribunal_session::options::values::{OnOff, job_count};
use tribunal_session::options::{MessageFormat, ReportOptions};
use tribunal_session::parallel::{in_parallel, jobs};
use tribunal_session::publish::{Publisher, test_case};
use tribunal_simulator::names::shown_name;

use super::{Attempt, WAYS, by_exploration, hunt};
use crate::traces::property_label;

// Which bugs to search for. A doc comment would replace the command's description.
#[derive(Debug, clap::Args)]
pub struct Options {
    /// Protocols or bugs, by name or code [default: all]
    #[arg(value_name = "PROTOCOL|BUG")]
    which: Vec<String>,

    /// Use only these methods, comma-separated: simulation, exploration, searches, history, liveness, statistics,
    /// scenario
    #[arg(long, value_name = "METHODS", value_delimiter = ',')]
    method: Vec<String>,

    /// Explore with these reductions instead of each bug's own (see `tribunal explore --help`)
    #[arg(long, value_name = "NAMES", value_parser = crate::bounds::reductions, allow_hyphen_values = true)]
    reduce: Option<Reductions>,

    /// Shrink the failing traces, to show how many steps each bug needs
    #[arg(long, value_name = "MODE", default_value = "off")]
    shrink: OnOff,

    /// Number of parallel searches [default: one per core]
    #[arg(short, long, value_name = "N", value_parser = job_count())]
    jobs: Option<u16>,

    #[command(flatten)]
    report: ReportOptions,
}

struct HuntedBug {
    protocol: &'static Protocol,
    bug: &'static Bug,
    attempts: Vec<Attempt>,
}

impl HuntedBug {
    fn is_found(&self) -> bool {
        self.attempts.iter().any(|attempt| attempt.found.is_some())
    }
}

pub fn run(args: &Options, invocation: &Invocation) -> anyhow::Result<Exit> {
    let chosen = chosen(&args.which)?;
    let ways = ways(&args.method)?;
    interrupt::listen()?;
    let mut publisher = Publisher::begin(&args.report, "bugs", invocation, &[]);
    let hunted = hunt_all(args, &chosen, &ways)?;

    let json = |one: &HuntedBug| {
        json!({
            "protocol": one.protocol.name,
            "bug": one.bug.id,
            "name": one.bug.name,
            "found": one.is_found(),
            "attempts": one.attempts,
        })
    };
    let case = |one: &HuntedBug| {
        let report = Report::new("", status(std::slice::from_ref(one)), rows(one).join("; "));
        test_case(&args.report, &labelled(one.bug.name, one.bug.id), &report)
    };
    publisher.runs = hunted.len() as u64;
    publisher.json = Some(hunted.iter().map(|one| json(one).to_string()).collect());
    publisher.cases = (!hunted.is_empty()).then(|| hunted.iter().map(case).collect());

    let report = report(&hunted, chosen.len());
    let exit = if hunted.is_empty() {
        Exit::NothingRan
    } else {
        report.status.answer().into()
    };
    Ok(publisher.finish(report, unless_interrupted(exit)))
}

/// Returns the verdict on a hunt, which passes if it has found its bugs.
fn status(hunted: &[HuntedBug]) -> Status {
    let findings = if hunted.iter().all(HuntedBug::is_found) {
        Findings::of_checks(hunted.len())
    } else {
        Findings::of_violation()
    };
    findings.decide(&[]).status
}

type Planted = (&'static Protocol, &'static Bug);

fn chosen(which: &[String]) -> Result<Vec<Planted>, Failure> {
    let of = |protocol: &'static Protocol| protocol.bugs.iter().map(move |bug| (protocol, bug));
    let all: Vec<Planted> = PROTOCOLS.iter().flat_map(of).collect();
    if which.is_empty() {
        return Ok(all);
    }

    let mut chosen = Vec::new();
    for name in which {
        let named = |(protocol, bug): &&Planted| {
            shown_name(protocol.name) == shown_name(name)
                || bug.id.eq_ignore_ascii_case(name)
                || bug.name == name
        };
        let before = chosen.len();
        chosen.extend(all.iter().filter(named).copied());
        if chosen.len() == before {
            return Err(Failure::usage(format!(
                "`{name}` is neither a protocol nor a planted bug; see `tribunal list protocols` and `tribunal list bugs`"
            )));
        }
    }
    Ok(chosen)
}

fn ways(methods: &[String]) -> Result<Vec<FoundBy>, Failure> {
    if methods.is_empty() {
        // What the searches of a protocol find says more about the searches than about the bugs.
        let of_bugs = WAYS.iter().filter(|way| **way != FoundBy::Searches);
        return Ok(of_bugs.copied().collect());
    }
    let way = |name: &String| {
        let way = WAYS.iter().find(|way| way.name() == name.trim());
        way.copied().ok_or_else(|| {
            let names: Vec<_> = WAYS.iter().map(|way| way.name()).collect();
            let names = names.join(", ");
            Failure::usage(format!("unknown method `{name}`; expected one of: {names}"))
        })
    };
    methods.iter().map(way).collect()
}

/// Hunts for bugs. Leaves out bugs whose hunt was interrupted, and bugs that are not expected to be found in these
/// ways.
fn hunt_all(
    args: &Options,
    chosen: &[Planted],
    ways: &[FoundBy],
) -> Result<Vec<HuntedBug>, Failure> {
    let quiet = args.report.quiet || args.report.message_format == MessageFormat::Json;
    let mut progress = Progress::towards(chosen.len() as u64, quiet);
    let (mut done, mut missed) = (0, 0);
    let hunt_one = |&(protocol, bug): &Planted| {
        let mut attempts = Vec::new();
        for way in ways {
            let attempt = match (way, args.reduce) {
                (FoundBy::Exploration, Some(_)) => {
                    by_exploration(protocol, bug, args.reduce, &interrupted)
                }
                _ => hunt(protocol, bug, *way, args.shrink == OnOff::On, &interrupted),
            };
            attempts.extend(attempt.map_err(Failure::usage)?);
        }
        let hunted = HuntedBug {
            protocol,
            bug,
            attempts,
        };
        // An interrupted hunt has not missed the bug.
        Ok((!interrupted() && !hunted.attempts.is_empty()).then_some(hunted))
    };

    let hunted = in_parallel(jobs(args.jobs), chosen, hunt_one, |hunted| {
        done += 1;
        missed += u64::from(matches!(hunted, Ok(Some(hunted)) if !hunted.is_found()));
        progress.at(done, missed);
    });

    progress.finish();
    hunted.into_iter().filter_map(Result::transpose).collect()
}

/// Returns the score: the missed bugs, how the others were found, and the totals.
fn report<'a>(hunted: &[HuntedBug], planted: usize) -> Report<'a> {
    if hunted.is_empty() {
        let why = if interrupted() {
            "no search has finished"
        } else {
            "these methods are not expected to find any of the bugs"
        };
        return Report::new("bugs", Status::Unknown, why);
    }
    let (found, missed): (Vec<_>, Vec<_>) = hunted.iter().partition(|one| one.is_found());
    let all = counted(hunted.len() as u64, "planted bug");
    let status = status(hunted);
    let mut report = Report::new("bugs", status, format!("{} of {all} found", found.len()));
    if planted > hunted.len() {
        report.headline += &format!("; {} skipped", planted - hunted.len());
    }

    for (heading, bugs) in [("missed", missed), ("found", found)] {
        report
            .table
            .extend((!bugs.is_empty()).then(|| heading.to_owned()));
        for one in bugs {
            report
                .table
                .push(format!("  {}", labelled(one.bug.name, one.bug.id)));
            report
                .table
                .extend(rows(one).iter().map(|row| format!("    {row}")));
        }
    }

    let by_protocol = PROTOCOLS.iter().filter_map(|protocol| {
        let of_protocol = hunted
            .iter()
            .filter(|one| one.protocol.name == protocol.name);
        score(
            &shown_name(protocol.name),
            of_protocol.map(HuntedBug::is_found),
        )
    });
    let by_method = WAYS.iter().filter_map(|way| {
        let attempts = hunted
            .iter()
            .flat_map(|one| &one.attempts)
            .filter(|attempt| attempt.way == *way);
        score(way.name(), attempts.map(|attempt| attempt.found.is_some()))
    });
    report.add_fact("by protocol", by_protocol.collect::<Vec<_>>().join("\n"));
    report.add_fact("by method", by_method.collect::<Vec<_>>().join("\n"));
    report
}

/// Describes each attempt to find a bug.
fn rows(hunted: &HuntedBug) -> Vec<String> {
    let row = |attempt: &Attempt| {
        let (method, budget) = (attempt.way.name(), &attempt.budget);
        let Some(found) = &attempt.found else {
            let instead = attempt
                .instead
                .as_ref()
                .map(|other| format!("; found {other} instead"));
            return format!(
                "{method}: not found in {budget}{}",
                instead.unwrap_or_default()
            );
        };

        let property = property_label(hunted.protocol.name, &found.violated);
        let mut row = format!("{method}: {} of {budget} violates {property}", found.at);
        // Statistics are about many runs, and have no steps.
        if found.steps > 0 {
            row += &format!(" in {}", counted(found.steps as u64, "step"));
        }
        if let Some(shrunk) = found.shrunk {
            row += &format!(", shrunk to {}", grouped(shrunk as u64));
        }
        if let Some(search) = found.search {
            let seconds = search.cpu_ms as f64 / 1000.0;
            row += &format!(
                "; {} tried in {seconds:.2} s of CPU time",
                counted(search.generated as u64, "action")
            );
        }
        row
    };
    hunted.attempts.iter().map(row).collect()
}

/// Returns the score of a protocol or a method, unless it had no bugs to find.
fn score(name: &str, found: impl Iterator<Item = bool>) -> Option<String> {
    let found: Vec<_> = found.collect();
    let (hits, all) = (found.iter().filter(|found| **found).count(), found.len());
    let percent = (hits * 100).checked_div(all)?;
    Some(format!("{name:<18} {hits:>3} of {all:>3}  {percent:>3}%"))
}
