//! `tribunal bugs`: hunts for the planted bugs, and prints the mutation score. Bugs that were missed come first.

use std::fmt::Write;

use serde_json::json;
use tribunal_exploration::Reductions;
use tribunal_protocols::bugs::{Bug, FoundBy};
use tribunal_protocols::registry::{PROTOCOLS, Protocol};
use tribunal_report::progress::Progress;
use tribunal_report::terminal::{print, show};

use super::{
    Exit, Failure, MessageFormat, OnOff, in_parallel, interrupt, interrupted, jobs,
    unless_interrupted,
};
use crate::mutation::{Attempt, WAYS, by_exploration, hunt};

/// Measure how many of the planted bugs are found by each method that should find them
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Examples:
  tribunal bugs                         every planted bug of every protocol
  tribunal bugs raft zab                those of two protocols
  tribunal bugs RF4 RD1                 two bugs
  tribunal bugs --by exploration        only by exhaustive search, each with its own bounds
  tribunal bugs --by searches           by the protocol's small searches, with nothing of the bug's own
  tribunal bugs --by scenario           only by the scenarios that show them
  tribunal bugs --message-format json   one line for each bug

A bug counts as found when a run violates what the registry says that it breaks (`tribunal list bugs`), within the
budget that is printed beside it. The exit code is 0 if every bug was found, 1 if one was missed.")]
pub(crate) struct Args {
    /// Protocols or bugs, by id or name [default: all]
    #[arg(value_name = "PROTOCOL|BUG")]
    which: Vec<String>,

    /// Use only these methods, separated by commas: simulation, exploration, history, liveness, …
    #[arg(long, visible_alias = "by", value_name = "METHODS")]
    #[arg(value_delimiter = ',')]
    method: Vec<String>,

    /// Use these reductions for exploration, instead of those chosen for each bug: as `tribunal explore --reduce`
    #[arg(long, value_name = "WHICH", value_parser = super::explore::reductions, allow_hyphen_values = true)]
    reduce: Option<Reductions>,

    /// Whether to shrink the failing traces, to show how many steps a bug needs
    #[arg(long, value_name = "WHETHER", default_value = "off")]
    shrink: OnOff,

    /// The number of parallel searches [default: one per core]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..))]
    jobs: Option<u16>,

    /// Text for people, or a line of JSON for each bug
    #[arg(long, value_name = "FORMAT", default_value = "human")]
    message_format: MessageFormat,

    /// Print only the score, and no progress
    #[arg(short, long)]
    quiet: bool,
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

pub(crate) fn run(args: &Args) -> anyhow::Result<Exit> {
    let chosen = chosen(&args.which)?;
    let ways = ways(&args.method)?;
    interrupt::listen()?;
    let hunted = hunt_all(args, &chosen, &ways)?;
    let exit = match hunted.iter().all(HuntedBug::is_found) {
        _ if hunted.is_empty() => Exit::NothingRan,
        true => Exit::Valid,
        false => Exit::Invalid,
    };

    if hunted.is_empty() {
        print("no bug is expected to be found in these ways");
    } else if args.message_format == MessageFormat::Human {
        let text = text_of(args, &hunted, chosen.len());
        show(&format!("{}  {text}", exit.word()));
    } else {
        for one in &hunted {
            let line = json!({
                "protocol": one.protocol.name,
                "bug": one.bug.id,
                "name": one.bug.name,
                "found": one.is_found(),
                "attempts": one.attempts,
            });
            print(&line.to_string());
        }
    }
    Ok(unless_interrupted(exit))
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
            protocol.name == name || bug.id.eq_ignore_ascii_case(name) || bug.name == name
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
            Failure::usage(format!("`{name}` is no method; there are: {names}"))
        })
    };
    methods.iter().map(way).collect()
}

/// Hunts for bugs. Leaves out bugs whose hunt was interrupted, and bugs that are not expected to be found in these
/// ways.
fn hunt_all(args: &Args, chosen: &[Planted], ways: &[FoundBy]) -> Result<Vec<HuntedBug>, Failure> {
    let quiet = args.quiet || args.message_format == MessageFormat::Json;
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

/// Returns the score: the missed bugs, how each bug was found, and the totals.
fn text_of(args: &Args, hunted: &[HuntedBug], planted: usize) -> String {
    let (found, missed): (Vec<_>, Vec<_>) = hunted.iter().partition(|one| one.is_found());
    let (hits, all) = (found.len(), hunted.len());
    let left = match planted - all {
        0 => String::new(),
        left => format!("; {left} were not hunted"),
    };
    let mut text = format!("{hits} of {all} planted bugs found{left}\n");
    if !missed.is_empty() {
        text += "\nmissed\n";
        missed.iter().for_each(|one| rows(&mut text, one));
    }

    if !args.quiet {
        text += "\nfound\n";
        found.iter().for_each(|one| rows(&mut text, one));
    }

    text += "\nscore by protocol\n";
    for protocol in PROTOCOLS {
        let is_of = |one: &&HuntedBug| one.protocol.name == protocol.name;
        let found = hunted.iter().filter(is_of).map(HuntedBug::is_found);
        score(&mut text, protocol.name, found);
    }

    text += "\nscore by method, of the bugs that it is expected to find\n";
    for way in WAYS {
        let attempts = hunted.iter().flat_map(|one| &one.attempts);
        let of = attempts.filter(|attempt| attempt.way == *way);
        let found = of.map(|attempt| attempt.found.is_some());
        score(&mut text, way.name(), found);
    }
    text.trim_end().to_owned()
}

/// Writes a row for each way in which a bug was hunted.
fn rows(text: &mut String, hunted: &HuntedBug) {
    let mut title = format!("{:<6} {}", hunted.bug.id, hunted.bug.name);
    for attempt in &hunted.attempts {
        let budget = &attempt.budget;
        let result = match (&attempt.found, &attempt.instead) {
            (None, None) => format!("not in {budget}"),
            (None, Some(other)) => format!("not in {budget}; but {other}"),
            (Some(find), _) => {
                let shrunk = find.shrunk.map(|to| format!(" → {to}")).unwrap_or_default();
                // Statistics are about many runs, and have no steps.
                let steps = match find.steps {
                    0 => String::new(),
                    steps => format!(", {steps}{shrunk} steps"),
                };
                let cost = find.search.map_or_else(String::new, |search| {
                    let seconds = search.cpu_ms as f64 / 1000.0;
                    format!(
                        "; {} actions tried, {seconds:.2} s of CPU",
                        search.generated
                    )
                });
                format!("{} of {budget}: {}{steps}{cost}", find.at, find.violated)
            }
        };
        let _ = writeln!(text, "  {title:<44} {:<11} {result}", attempt.way.name());
        title.clear();
    }
}

/// Writes a row for a protocol or a way, unless there were no bugs to find.
fn score(text: &mut String, name: &str, found: impl Iterator<Item = bool>) {
    let found: Vec<_> = found.collect();
    let (hits, all) = (found.iter().filter(|found| **found).count(), found.len());
    if let Some(percent) = (hits * 100).checked_div(all) {
        let _ = writeln!(text, "  {name:<18} {hits:>3} of {all:>3}  {percent:>3} %");
    }
}
