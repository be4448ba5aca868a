//! Searches by whole executables, each on one core: builds of `tribunal`, and the Paxos among stateright's examples.

use std::fs;
use std::io;
use std::process::{Command, Stdio};

use crate::{Reached, memory_kb, show, wait};

/// The unit of times in `/proc`.
const TICK_MS: u64 = 10;

/// Searches of single packets on three nodes: the protocol, the flags, and the clients.
const SEARCHES: [(&str, &str, &[&str]); 3] = [
    (
        "paxos",
        "--actors 2 --asks own --timeouts 0 --set votes_to_all=false",
        &["propose 1", "propose 2"],
    ),
    (
        "zab",
        "--terms 1 --timeouts decide=2,retry=1,0 --silent-start",
        &["write x 1"],
    ),
    (
        "raft",
        "--terms 2 --timeouts election=2,0 --set pre_vote=false",
        &["write x 1"],
    ),
];

const COMMON_FLAGS: &str = "-j 1 --budget 30m --message-format json";

/// Makes each search with each build, and compares it with the first build.
pub fn compare_builds(builds: &[&str]) -> io::Result<()> {
    let folder = std::env::temp_dir().join(format!("tribunal-bench-{}", std::process::id()));
    fs::create_dir_all(&folder)?;

    for (protocol, flags, clients) in SEARCHES {
        let mut first = None;
        for (number, build) in (1..).zip(builds) {
            let mut command = on_one_core(build);
            command
                .args(["explore", protocol, "--out-dir"])
                .arg(&folder);
            command.args(flags.split(' ').chain(COMMON_FLAGS.split(' ')));
            command.args(clients.iter().flat_map(|client| ["--client", client]));

            let reached = measure(&mut command, "\"generated\":", "\"distinct\":")?;
            show(
                &format!("{protocol}, build {number}"),
                reached,
                *first.get_or_insert(reached),
            );
        }
    }
    fs::remove_dir_all(folder)
}

/// Runs stateright's example with three servers and three clients.
pub fn stateright_paxos(example: &str) -> io::Result<()> {
    let reached = measure(
        on_one_core(example).args(["check", "3"]),
        "states=",
        "unique=",
    )?;
    show("stateright's own Paxos", reached, reached);
    Ok(())
}

fn on_one_core(program: &str) -> Command {
    let mut command = Command::new("taskset");
    command.args(["--cpu-list", "0", program]);
    command
}

/// Runs a search that prints its numbers of states after these labels.
fn measure(command: &mut Command, generated: &str, distinct: &str) -> io::Result<Reached> {
    let mut child = command
        .stdout(Stdio::piped())
        .stderr(Stdio::null())
        .spawn()?;
    let stdout = child.stdout.take().expect("it is piped");
    let output = std::thread::spawn(|| io::read_to_string(stdout));

    // A process that has ended keeps its times until it is waited for, but not its memory.
    let (process, mut most_kb) = (child.id().to_string(), 0);
    let ticks: u64 = loop {
        most_kb = most_kb.max(memory_kb(&process, "VmHWM"));
        let stat = fs::read_to_string(format!("/proc/{process}/stat"))?;
        if let Some((_, fields)) = stat.split_once(") Z ") {
            let user_and_system = fields.split(' ').skip(10).take(2);
            break user_and_system.flat_map(str::parse::<u64>).sum();
        }
        wait();
    };

    let (status, output) = (child.wait()?, output.join().expect("it only reads")?);
    let count = |label: &str| {
        let (_, rest) = output.rsplit_once(label).filter(|_| status.success())?;
        rest.split(|it: char| !it.is_ascii_digit())
            .next()?
            .parse()
            .ok()
    };
    let counts = count(generated).zip(count(distinct));
    let (generated, distinct) = counts
        .ok_or_else(|| io::Error::other(format!("{command:?} did not complete: {status}")))?;
    Ok(Reached {
        generated,
        distinct,
        cpu_ms: ticks * TICK_MS,
        most_kb,
        before_kb: 0,
    })
}
