//! `tribunal replay`: replays the steps of a trace, or of a seed's run, one by one.

use std::fs::File;
use std::io::BufReader;
use std::path::{Path, PathBuf};

use tribunal_audit::live::cross_replay::{CrossError, ReplayBackend, cross_replay};
use tribunal_audit::{maelstrom, world};
use tribunal_checkers::{Answer, Limits, Verdict};
use tribunal_engine::judge::LIVENESS;
use tribunal_engine::quantity::grouped;
use tribunal_engine::story::StepReport;
use tribunal_engine::story::{Story, changes, heading, row};
use tribunal_engine::subject::Subject;
use tribunal_engine::verdict::word;
use tribunal_histories::{Trace, TraceError};
use tribunal_protocols::any::Implementation;
use tribunal_protocols::registry::Protocol;
use tribunal_protocols::scenario::Scenario;
use tribunal_report::brief::Brief;
use tribunal_report::directory::write_text;
use tribunal_report::explain::Glance;
use tribunal_report::pages::html;
use tribunal_report::progress::note;
use tribunal_report::terminal::{columns, print, show};
use tribunal_simulator::replay::{Replayed, replay};
use tribunal_simulator::runner::runner;
use tribunal_simulator::scenario;
use tribunal_simulator::steps::narrate;

use super::plan::{PlanArgs, Runtime};
use super::{Exit, Failure, Resolved, interrupt, interrupted, seed};

/// Repeat the steps of a trace, a scenario or a seed, one by one
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Examples:
  tribunal replay target/tribunal/latest/failures/9c1e27/trace.jsonl -v
  tribunal replay trace.jsonl -v --until 40
  tribunal replay trace.jsonl --html trace.html
  tribunal replay S-R6 -v                      a scenario: see `tribunal list scenarios`
  tribunal replay --seed 0x5f3a --workload kv -v
  tribunal replay trace.jsonl --runtime madsim the same steps by nodes under madsim, compared
  tribunal replay trace.jsonl --runtime live   the same steps by real processes, compared
  tribunal replay target/tribunal/latest/nodes/7      a run of an audit in virtual time, as a whole

A trace is replayed on a cluster that is one value. With --runtime, nodes that madsim runs, or real processes, take the
same steps beside it, and must show the same, send the same and answer clients the same; at the end the processes'
log files must hold what its disks hold. Real processes cannot lose writes out of order, tear one in the middle,
exchange a disk, or begin with disks that hold something: such traces are refused with exit code 64.")]
pub(crate) struct Args {
    /// A trace; a scenario, by id, name or file; or the directory of a run in virtual time
    #[arg(required_unless_present_any = ["seed", "guided_seed"], conflicts_with_all = ["seed", "guided_seed"])]
    trace: Option<PathBuf>,

    /// The seed of a simulated run, with the flags of `tribunal simulate`
    #[arg(long, value_name = "S", value_parser = seed)]
    seed: Option<u64>,

    /// Print every step, and what it changes
    #[arg(short, long)]
    verbose: bool,

    /// Print the steps only up to this one
    #[arg(long, value_name = "N", requires = "verbose")]
    until: Option<usize>,

    /// Write the steps to an HTML page: all messages, the states of the nodes, and what clients saw
    #[arg(long, value_name = "PAGE")]
    html: Option<PathBuf>,

    #[command(flatten)]
    plan: PlanArgs,
}

pub(crate) fn run(args: &Args, resolved: &Resolved) -> anyhow::Result<Exit> {
    if let Some(folder) = args.trace.as_deref().filter(|path| path.is_dir()) {
        return world(folder);
    }
    let (trace, recorded) = match (&args.trace, args.seed.or(args.plan.guided_seed)) {
        (Some(path), _) => (read_trace(path)?, None),
        (None, Some(seed)) => {
            let (trace, verdict) = recorded(&args.plan, seed)?;
            (trace, Some(verdict))
        }
        (None, None) => return Err(Failure::usage("name a trace, or a --seed").into()),
    };
    if trace.header.protocol == maelstrom::SUBJECT {
        return audit(args, &trace);
    }

    let protocol = protocol_of(&trace)?;
    let mut watch = |report: &StepReport<'_>| {
        if args.verbose && args.until.is_none_or(|until| report.step <= until) {
            let heading = (report.step == 1).then(|| heading(report.after.len()));
            for line in heading.into_iter().chain([row(report, &changes(report))]) {
                print(&line);
            }
        }
    };
    let limits = Limits::default();
    let replayed = match args.verbose {
        true => replay(protocol, &trace, limits, &mut watch).map(|replayed| (replayed, None)),
        false => {
            narrate(protocol, &trace, limits).map(|(replayed, _, story)| (replayed, Some(story)))
        }
    };
    let (replayed, story) = replayed.map_err(Failure::usage)?;

    // Steps have no times, so only the run of the seed itself can show a violation of liveness.
    let timed = recorded.filter(|_| trace.end.violated == LIVENESS);
    if let Some(page) = &args.html {
        draw(page, protocol, &trace)?;
    }

    let verdict = timed.as_ref().unwrap_or(&replayed.verdict);
    let exit = conclude(&trace, &replayed, verdict, story.as_ref());
    match performer(args, resolved).filter(|_| args.trace.is_some()) {
        Some((name, performer)) if !compare(protocol, &trace, name, &performer)? => {
            Ok(Exit::Nondeterministic)
        }
        _ => Ok(exit),
    }
}

pub(crate) fn draw(
    page: &Path,
    protocol: &'static dyn Implementation,
    trace: &Trace,
) -> Result<(), Failure> {
    let narrated = narrate(protocol, trace, Limits::default());
    let (replayed, _, story) = narrated.map_err(Failure::usage)?;
    let text = html::steps(trace, &story, &replayed.history, &replayed.verdict);
    write_text(page, &text)
}

/// If the steps should also be taken outside `Cluster`, returns the backend for that. Only a flag on the command line
/// can ask for it, because the environment and profiles choose runtimes for runs of seeds.
fn performer(args: &Args, resolved: &Resolved) -> Option<(&'static str, ReplayBackend)> {
    if !resolved.is_typed("runtime") {
        return None;
    }
    match args.plan.runtime {
        Runtime::Plain => None,
        Runtime::Madsim => Some(("madsim", ReplayBackend::Madsim)),
        Runtime::Live => {
            let own = format!("target/tribunal/replay-{}", std::process::id());
            Some(("real processes", ReplayBackend::Live(own.into())))
        }
    }
}

/// Takes the steps with another backend too, and reports whether the result was the same.
fn compare(
    protocol: &'static dyn Implementation,
    trace: &Trace,
    name: &str,
    performer: &ReplayBackend,
) -> anyhow::Result<bool> {
    let agreed = cross_replay(protocol, trace, performer).map_err(|error| match error {
        CrossError::Replay(_) | CrossError::Impossible { .. } => Failure::usage(error),
        _ => Failure::unavailable(error),
    })?;
    if let Some(parting) = &agreed.parting {
        show(&format!(
            " NONDETERMINISTIC  {name} parted from the replay\n  {parting}"
        ));
        return Ok(false);
    }

    if let ReplayBackend::Live(directory) = performer {
        // The files of the processes are evidence only if there was a difference.
        std::fs::remove_dir_all(directory).map_err(Failure::cannot("remove", directory))?;
    }

    let disks = agreed.disks.map(|disks| format!(", {disks} log files"));
    let disks = disks.unwrap_or_default();
    print(&format!(
        "  {name}: the same {} steps, {} views, {} events of clients{disks}",
        agreed.steps, agreed.views, agreed.events,
    ));
    Ok(true)
}

/// Repeats the whole run of an audit in virtual time.
fn world(folder: &Path) -> anyhow::Result<Exit> {
    interrupt::listen()?;
    let again = world::replay(folder, &interrupted)?;
    for change in &again.changes {
        note(&format!("not as it was: {change}"));
    }

    let verdict = &again.outcomes.verdict;
    show(&format!(
        "{:>8}  {}",
        word(verdict.answer()),
        verdict.sentences.first().map_or("", String::as_str)
    ));
    if verdict.answer() != Answer::Valid {
        verdict
            .sentences
            .iter()
            .skip(1)
            .for_each(|sentence| print(&format!("  {sentence}")));
    }

    let calls = grouped(again.calls);
    match again.is_identical {
        Some(false) => {
            show(&format!(
                " NONDETERMINISTIC  {calls} system calls: not the run that was recorded"
            ));
            return Ok(Exit::Nondeterministic);
        }
        Some(true) => print(&format!("  identical: {calls} system calls")),
        None => print(&format!(
            "  {calls} system calls; the run that was recorded had been stopped before its end"
        )),
    }
    Ok(verdict.answer().into())
}

/// Replays the steps of an audit's trace: the same program gets the same messages in the same order.
fn audit(args: &Args, trace: &Trace) -> anyhow::Result<Exit> {
    if args.verbose {
        let story = maelstrom::table(trace).map_err(unfit)?;
        let rows = args.until.map_or(usize::MAX, |last| last.saturating_add(1));
        story.iter().take(rows).for_each(|line| print(line));
    }

    let replayed = in_scratch_folder(|folder| maelstrom::replay(trace, folder))?;

    // An answer of the program differs from the trace, so all later steps mean something else.
    if let Some(difference) = replayed.first_difference {
        show(&format!(
            " NONDETERMINISTIC  with the same messages in the same order the program did something else\n  {difference}"
        ));
        return Ok(Exit::Nondeterministic);
    }

    let run = replayed.run;
    if let Some(page) = &args.html {
        let text = html::steps(trace, &replayed.story, &run.history, &run.verdict);
        write_text(page, &text)?;
    }
    let story = (!args.verbose).then_some(&replayed.story);
    Ok(conclude(trace, &run, &run.verdict, story))
}

/// Replays the steps of an audit. The programs have their files in a temporary folder.
pub(crate) fn in_scratch_folder<T>(
    take: impl FnOnce(PathBuf) -> Result<T, maelstrom::ScriptError>,
) -> Result<T, Failure> {
    let name = format!("tribunal-replay-{}", std::process::id());
    let folder = std::env::temp_dir().join(name);
    let taken = take(folder.clone());
    // If the folder cannot be removed, that does no harm.
    let _ = std::fs::remove_dir_all(folder);
    taken.map_err(unfit)
}

/// Returns the failure for an audit whose steps cannot be replayed.
fn unfit(error: maelstrom::ScriptError) -> Failure {
    match error {
        maelstrom::ScriptError::Start(_) => Failure::unavailable(error),
        _ => Failure::usage(error),
    }
}

/// Reports the result of the steps, either briefly or with all details.
fn conclude(trace: &Trace, replayed: &Replayed, verdict: &Verdict, story: Option<&Story>) -> Exit {
    let answer = verdict.answer();
    if let Some(story) = story.filter(|_| answer == Answer::Invalid) {
        let glance = Glance::of(Some(story), &replayed.history, verdict);
        let mut brief = Brief::new(columns());
        brief.verdict(word(answer), &glance.headline.what);
        let violated = [&*glance.headline.violated, &*replayed.violated];
        let violated = violated.into_iter().find(|violated| !violated.is_empty());
        brief.paragraph(violated.unwrap_or_default());
        brief.moments(&glance);
        brief.gap();
        print(&brief.text());
        return compared(trace, replayed, answer);
    }

    let mut sentences = verdict.sentences.iter();
    let headline = match answer == Answer::Valid && trace.header.protocol != maelstrom::SUBJECT {
        true => "the history is linearizable and every cluster property holds",
        false => sentences.next().map_or("", String::as_str),
    };
    match story {
        Some(story) => {
            let mut brief = Brief::new(columns());
            brief.verdict(word(answer), headline);
            // Only the run can show how long the cluster did not answer. The steps show what the cluster did in that
            // time.
            if trace.end.violated == LIVENESS {
                let glance = Glance::of(Some(story), &replayed.history, verdict);
                brief.paragraph(&format!("the steps end so: {}", glance.headline.what));
                brief.moments(&glance);
                brief.gap();
            }
            print(&brief.text());
        }
        None => show(&format!("{:>8}  {headline}", word(answer))),
    }
    if answer != Answer::Valid {
        sentences.for_each(|sentence| print(&format!("  {sentence}")));
    }

    if !replayed.violated.is_empty() {
        print(&format!("  Property: {}.", replayed.violated));
    }
    compared(trace, replayed, answer)
}

/// Reports whether the steps led to the recorded run.
fn compared(trace: &Trace, replayed: &Replayed, answer: Answer) -> Exit {
    let (steps, digest) = (trace.end.steps, &replayed.digest);
    if !replayed.faithful {
        show(&format!(
            " NONDETERMINISTIC  {steps} steps with digest {digest}, the trace says {}: taken again, they gave another run",
            trace.end.digest
        ));
        return Exit::Nondeterministic;
    }

    print(&format!(
        "  {steps} steps, digest {digest}: the same run as recorded"
    ));
    answer.into()
}

/// Returns the trace of a seed's run, and the run's verdict.
fn recorded(plan: &PlanArgs, seed: u64) -> anyhow::Result<(Trace, Verdict)> {
    let plans = plan.plans()?;
    let [plan] = &*plans else {
        return Err(Failure::usage("a seed is replayed with one workload").into());
    };
    let outcomes = plan.run(seed, true, &|| false);
    let trace = outcomes
        .trace
        .ok_or_else(|| anyhow::anyhow!("a run that was recorded has no trace"))?;
    Ok((trace, outcomes.verdict))
}

/// Reads a trace from a file, or plays a scenario: one that comes with the tool, or the text in a `.txt` file.
pub(crate) fn read_trace(path: &Path) -> Result<Trace, Failure> {
    let which = path.to_string_lossy();
    let is_text = path.extension().is_some_and(|extension| extension == "txt");
    if is_text || (Scenario::named(&which).is_some() && !path.exists()) {
        return scenario_trace(&which);
    }
    let failed = |error: &dyn std::fmt::Display| format!("{}: {error}", path.display());
    let file = File::open(path).map_err(|error| Failure::io(failed(&error)))?;
    Trace::read(BufReader::new(file)).map_err(|error| match error {
        // Bytes that are not text are an error in the content, and not in reading the file.
        TraceError::Io(io) if io.kind() == std::io::ErrorKind::InvalidData => {
            Failure::usage(failed(&TraceError::NotATrace))
        }
        TraceError::Io(io) => Failure::io(failed(&io)),
        error => Failure::usage(failed(&error)),
    })
}

fn scenario_trace(which: &str) -> Result<Trace, Failure> {
    let text = scenario::text_of(which).map_err(Failure::io)?;
    let failed = |error: anyhow::Error| Failure::usage(format!("{which}: {error}"));
    let scenario = Scenario::parse(&text).map_err(|error| failed(error.into()))?;
    scenario::trace_of(&scenario, Limits::default()).map_err(failed)
}

pub(crate) fn protocol_of(trace: &Trace) -> Result<&'static dyn Implementation, Failure> {
    let name = &trace.header.protocol;
    let missing = || format!("the trace is of protocol `{name}`, which this build does not have");
    let protocol = Protocol::named(name).ok_or_else(|| Failure::usage(missing()))?;
    runner(protocol).stepped().map_err(Failure::usage)
}
