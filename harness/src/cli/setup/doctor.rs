//! `tribunal doctor`: tests this tool on this machine, within a few seconds.
//!
//! A tool that finds nothing must show that it can find something. So the doctor plants bugs and looks for them, judges
//! a valid and an invalid history with known verdicts, and runs seeds twice.

use std::net::{Ipv4Addr, TcpListener, TcpStream};
use std::path::PathBuf;
use std::{fs, io, thread};

use anstyle::AnsiColor;
use anyhow::{Context, bail, ensure};
use tribunal_audit::platform::sandbox::Confinement;
use tribunal_audit::server::{NetworkKind, has_clocks, has_disks, has_namespaces};
use tribunal_audit::world::can_run_worlds;
use tribunal_checkers::{
    Answer, CheckRequest, Counterexample, Evidence, Judgement, Limits, check_history,
};
use tribunal_engine::subject::Subject;
use tribunal_engine::util::machine::Cgroup;
use tribunal_engine::util::quantity::{counted, size};
use tribunal_histories::{BuildOptions, Format, format};
use tribunal_protocols::registry::{PROTOCOLS, Protocol};
use tribunal_report::exit::{Exit, Failure};
use tribunal_report::explain::violation_label;
use tribunal_report::terminal::print_styled;
use tribunal_session::options::OUT_DIR;
use tribunal_simulator::names::protocol_named;
use tribunal_simulator::plan::{Driver, Plan};
use tribunal_simulator::replay::replay;
use tribunal_simulator::runner::runner;
use tribunal_virtual_time::machine::{Forbidden, Lack};
use tribunal_virtual_time::machine_lacks;

use crate::cli::plan::help::{Help, WithHelp};

const HELP: Help = Help {
    examples: &[("tribunal doctor", "takes a few seconds")],
    common: &["out-dir"],
    notes: "\
Exit codes:
  0   all checks passed, apart from optional features marked with !
  69  this machine lacks something
  70  a bug in Tribunal; please report it
  74  the output directory is not writable",
};

/// Check that Tribunal works on this machine
#[derive(Debug, clap::Args)]
#[command(with_help = HELP)]
pub(crate) struct Args {
    /// The directory in which runs are stored
    #[arg(long = "out-dir", value_name = "DIR", default_value = OUT_DIR)]
    out: PathBuf,
}

/// A test: its name, and a function that returns what it showed. A [`Failure`] is a problem of this machine,
/// [`Missing`] is a warning, and any other error is one of the tool.
type Test = (&'static str, fn(&Args) -> anyhow::Result<String>);

/// A feature that this machine or build lacks. Tribunal works without it, but tests less.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
struct Missing(String);

const TESTS: [Test; 12] = [
    ("simulator", simulator),
    ("determinism", determinism),
    ("planted bugs", planted_bugs),
    ("protocols", sound_protocols),
    ("verdicts", verdicts),
    ("loopback", loopback),
    ("namespaces", namespaces),
    ("sandbox", sandbox),
    ("faults", faults),
    ("virtual time", virtual_time),
    ("run directory", run_directory),
    ("machine", |_| Ok(machine())),
];

/// Runs all tests, and prints a line for each. A bug in the tool is the worst result.
pub(crate) fn run(args: &Args) -> anyhow::Result<Exit> {
    let mut exit = Exit::Valid;
    for (name, test) in TESTS {
        let (mark, color, text) = match test(args) {
            Ok(text) => ("✓", AnsiColor::Green, text),
            Err(error) if error.is::<Missing>() => ("!", AnsiColor::Yellow, error.to_string()),
            Err(error) => {
                let remedy = "do not trust the verdicts of this build; please report this with the output of \
                              `tribunal --version`";
                // An error with a remedy is a problem of this machine. Any other is a bug in the tool.
                let of_tool = |error| failure(Exit::Internal, format!("{error:#}"), remedy);
                let failure = error.downcast().unwrap_or_else(of_tool);
                if exit != Exit::Internal {
                    exit = failure.exit;
                }
                ("✗", AnsiColor::Red, failure.message)
            }
        };
        let style = color.on_default().bold();
        print_styled(&format!("{style}{mark}{style:#} {name:<15}  {text}"));
    }
    Ok(exit)
}

fn failure(exit: Exit, what: String, remedy: &str) -> Failure {
    let message = format!("{what}\n{:19}what to do: {remedy}", "");
    Failure { exit, message }
}

fn simulator(_: &Args) -> anyhow::Result<String> {
    if cfg!(madsim) {
        return Ok("this build has the madsim runtime".to_owned());
    }
    bail!(Missing(
        "this build lacks the madsim runtime, which only cross-checks simulations; to add it, build in a clone, or \
         with RUSTFLAGS=\"--cfg madsim\""
            .to_owned()
    ))
}

/// Returns a short run of five nodes with all kinds of faults.
fn plan(protocol: &Protocol) -> Plan {
    Plan::named(protocol.name, runner(protocol).workloads[0])
}

const SEEDS_COMPARED: u64 = 5;

/// Checks that a seed gives the same run on both drivers, and twice on the first.
fn determinism(_: &Args) -> anyhow::Result<String> {
    for protocol in PROTOCOLS {
        for seed in 0..SEEDS_COMPARED {
            let digests = [Driver::Madsim, Driver::Plain, Driver::Plain].map(|driver| {
                let plan = plan(protocol);
                Plan { driver, ..plan }.run(seed, false, &|| false).digest
            });
            ensure!(
                digests.iter().all(|digest| *digest == digests[0]),
                "seed {seed} of {} gave different runs: {digests:?}",
                protocol.name
            );
        }
    }

    let seeds = counted(SEEDS_COMPARED, "seed");
    let runtimes = if cfg!(madsim) {
        ", and on both runtimes"
    } else {
        ""
    };
    Ok(format!(
        "{seeds} gave identical runs when repeated{runtimes}"
    ))
}

/// The planted bugs of Raft that the doctor looks for: one that is visible in a lost write, and one that only a certain
/// order of elections triggers.
const PLANTED: [&str; 2] = ["RD1", "RF4"];

const SEEDS_PLANTED: u64 = 200;

/// Checks that each of the [`PLANTED`] bugs is found, and that its trace can be replayed.
fn planted_bugs(_: &Args) -> anyhow::Result<String> {
    let raft = protocol_named("raft")?;
    let mut found = Vec::new();
    for id in PLANTED {
        let bugs = raft.bugs_named([id])?;
        let plan = Plan { bugs, ..plan(raft) };
        let run = |seed, record| plan.run(seed, record, &|| false);
        let seed = (0..SEEDS_PLANTED).find(|seed| !run(*seed, false).violated.is_empty());
        let seed = seed
            .with_context(|| format!("planted bug {id} was not found in {SEEDS_PLANTED} seeds"))?;
        let run = run(seed, true);
        let trace = run.trace.context("a recorded run has no trace")?;
        let steps = runner(raft).stepped()?;
        let replayed = replay(steps, &trace, plan.limits, &mut |_| {})
            .with_context(|| format!("{id}, seed {seed} does not replay"))?;
        let violated = violation_label(&run.violated);
        ensure!(
            replayed.faithful && replayed.violated == run.violated,
            "{id}, seed {seed} violated {violated}, but its replay differs"
        );
        found.push(format!("{id} violates {violated} at seed {seed}"));
    }
    Ok(format!("found and replayed: {}", found.join(", ")))
}

const SEEDS_SOUND: u64 = 20;

/// Checks that no errors are found in correct protocols.
fn sound_protocols(_: &Args) -> anyhow::Result<String> {
    let mut operations = 0;
    for protocol in PROTOCOLS {
        let plan = plan(protocol);
        for seed in 0..SEEDS_SOUND {
            let run = plan.run(seed, false, &|| false);
            ensure!(
                run.verdict.answer() == Answer::Valid,
                "{} without planted bugs, seed {seed}, is {}: {}",
                protocol.name,
                run.verdict.answer().name(),
                run.verdict.sentences.join(" ")
            );
            operations += run.operations.total();
        }
    }

    let names: Vec<_> = PROTOCOLS.iter().map(|protocol| protocol.name).collect();
    Ok(format!(
        "{} of {}, {}: all valid",
        counted(SEEDS_SOUND, "seed"),
        names.join(", "),
        counted(operations, "operation")
    ))
}

/// A write of 2 overlaps two reads. The first read returns 2, so the second must return 2 as well. The value of the
/// second is left out here.
const HISTORY: &str = r#"
{"process":0,"type":"invoke","f":"write","value":1}
{"process":0,"type":"ok","f":"write","value":1}
{"process":0,"type":"invoke","f":"write","value":2}
{"process":1,"type":"invoke","f":"read"}
{"process":1,"type":"ok","f":"read","value":2}
{"process":0,"type":"info","f":"write","value":2}
{"process":1,"type":"invoke","f":"read"}
{"process":1,"type":"ok","f":"read","value":"#;

/// Checks that a valid and an invalid history are told apart, with the only possible evidence for each.
fn verdicts(_: &Args) -> anyhow::Result<String> {
    match judged(2)? {
        Judgement::Valid {
            evidence: Evidence::Linearization { orders },
        } => ensure!(
            orders.len() == 1 && orders[0].operations == [0, 2, 3, 6],
            "the checker returned a wrong linearization"
        ),
        _ => bail!("the checker rejected a linearizable history"),
    }
    match judged(1)? {
        Judgement::Invalid {
            counterexample: Counterexample::Core(core),
        } if core.operations == [3, 6] && core.minimal && core.confirmed => Ok(
            "a valid history got its linearization, and an invalid one its minimal counterexample"
                .to_owned(),
        ),
        other => bail!("wrong result for a non-linearizable history: {other:?}"),
    }
}

/// Returns the judgement of the history with this value.
fn judged(value: u8) -> anyhow::Result<Judgement> {
    let text = format!("{HISTORY}{value}}}\n");
    let options = BuildOptions::default();
    let loaded = format::read_history(text.as_bytes(), Some(Format::Jsonl), options)?;
    let request = CheckRequest::new("register");
    Ok(check_history(&loaded.history, &request, &|| false)?.judgement)
}

/// Says whether this machine has namespaces, which give the nodes of an audit their own addresses. Audits also work
/// without them.
fn namespaces(_: &Args) -> anyhow::Result<String> {
    if let Err(why) = has_namespaces(NetworkKind::Namespaces) {
        bail!(Missing(format!(
            "unavailable, so audited nodes share the loopback address: {why}"
        )));
    }
    Ok("available: each audited node can have its own IP address".to_owned())
}

/// Says how audits confine their programs if they need real time.
fn sandbox(_: &Args) -> anyhow::Result<String> {
    Ok(match Confinement::available() {
        Ok(Confinement::Namespaces) => {
            "available: in real time, programs are confined by namespaces"
        }
        Ok(Confinement::Landlock) => "available: in real time, programs are confined by Landlock",
        Err(why) => bail!(Missing(format!(
            "unavailable, so an audit that needs real time stops unless it has --real-time: {why}"
        ))),
    }
    .to_owned())
}

/// Says which faults of disks and clocks audits can inject in real time. Virtual time needs nothing for them.
fn faults(_: &Args) -> anyhow::Result<String> {
    let results = [("disk faults", has_disks()), ("clock faults", has_clocks())];
    let texts = results.each_ref().map(|(what, result)| match result {
        Ok(()) => format!("{what}: yes"),
        Err(why) => format!("{what}: no, {why}"),
    });

    let text = texts.join("; ");
    if results.iter().any(|(_, result)| result.is_err()) {
        bail!(Missing(format!(
            "in real time, {text}; virtual time is not affected"
        )));
    }
    Ok(text)
}

/// Says whether runs of real programs can be replayed, or what this machine would have to allow for that.
fn virtual_time(_: &Args) -> anyhow::Result<String> {
    let lacks = machine_lacks();
    let mut lines = Vec::from_iter(lacks.iter().filter_map(|lack| loss(*lack)));
    let refused = Vec::from_iter(lacks.iter().filter_map(|lack| match lack {
        Lack::Call(name) | Lack::SnapshotCall(name) | Lack::DescriptorCall(name) => Some(*name),
        Lack::Breakpoints | Lack::CounterTrap => None,
    }));
    lines.dedup();

    let mut text = match can_run_worlds() {
        Ok(()) if lacks.is_empty() => {
            return Ok("available: audits of real programs can be replayed".to_owned());
        }
        Ok(()) => "available, with limits".to_owned(),
        Err(why) => {
            lines.clear();
            format!(
                "unavailable, so audits run in real time, without search, shrinking or replay: {why}"
            )
        }
    };

    for line in &lines {
        text += &format!("\n{:19}{line}", "");
    }
    if !refused.is_empty() {
        text += &format!("\n{:19}refused system calls: {}", "", refused.join(", "));
        if !lines.is_empty() {
            text += &format!("\n{:19}what to do: {}", "", Forbidden::Call.remedy());
        }
    }
    bail!(Missing(text))
}

/// Says what audits lose without a feature, if they can do without it.
fn loss(lack: Lack) -> Option<&'static str> {
    Some(match lack {
        Lack::Call(_) => return None,
        Lack::SnapshotCall(_) => "no snapshots, so searches and shrinking are slower",
        Lack::DescriptorCall(_) => {
            "programs cannot use sendfile, splice, native AIO or descriptor passing"
        }
        Lack::Breakpoints => {
            "no hardware breakpoints, so races between two system calls are not found"
        }
        Lack::CounterTrap => {
            "programs that read the processor's counter do not replay; use Linux 6.12 or later"
        }
    })
}

/// Opens a connection to this machine itself, which live clusters need.
fn loopback(_: &Args) -> anyhow::Result<String> {
    let connected = || -> io::Result<()> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
        TcpStream::connect(listener.local_addr()?)?;
        listener.accept()?;
        Ok(())
    };
    connected().map_err(|error| {
        let what = format!("cannot connect over 127.0.0.1: {error}");
        let remedy = "allow sockets on the loopback interface; live clusters need them, but `simulate` and `check` do not";
        failure(Exit::Unavailable, what, remedy)
    })?;
    Ok("TCP over 127.0.0.1 works".to_owned())
}

/// Writes a file in the directory of runs, renames it and removes it.
fn run_directory(args: &Args) -> anyhow::Result<String> {
    let out = &args.out;
    let written = || -> io::Result<()> {
        fs::create_dir_all(out)?;
        let scratch = tempfile::tempdir_in(out)?;
        tribunal_histories::file::write(
            scratch.path().join("doctor"),
            "a file of `tribunal doctor`\n",
        )
    };
    written().map_err(|error| {
        let what = format!("cannot write to {}: {error}", out.display());
        failure(Exit::Io, what, "choose another directory with --out-dir")
    })?;
    Ok(format!("{} is writable", out.display()))
}

fn machine() -> String {
    let cores = thread::available_parallelism().map_or(1, usize::from);
    let cgroup = Cgroup::current();
    let mut facts = vec![counted(cores as u64, "core")];
    facts.extend(cgroup.describe_memory());
    facts.extend(
        cgroup
            .thread_limit()
            .map(|it| format!("a limit of {}", counted(it, "thread"))),
    );

    let runs = cgroup.parallel_runs();
    if runs < cores {
        facts.push(format!(
            "so audits make {} at a time",
            counted(runs as u64, "run")
        ));
    }

    let search = size(cgroup.search_bytes(Limits::default().memory_bytes_max) as u64);
    format!(
        "{}; checking one key may use up to {search}",
        facts.join(", ")
    )
}
