//! Compares our linearizability checker with others. `ci/bench/linearizability.sh` runs this.
//!
//! The same histories are judged by our checker, by porcupine-rs and by todc-utils. Each runs in its own process, so
//! that its memory can be measured. Times are the CPU time of all threads, for the check alone. The other checkers have
//! limits of five seconds and four gigabytes, and todc-utils does not support crashed operations. They judge only
//! histories of concurrency 10 and short histories, and each key separately. Arguments select the rows whose names
//! contain them. Without arguments, all rows run.

mod peers;
mod rows;

use std::fmt::Write as _;
use std::fs;
use std::os::unix::process::ExitStatusExt;
use std::path::PathBuf;
use std::process::{Command, ExitStatus};
use std::time::Duration;

use rustix::process::{Resource, Rlimit, Signal, setrlimit};
use rustix::time::{ClockId, clock_gettime};
use tribunal_checkers::{CheckRequest, Verdict, check_history};
use tribunal_histories::format::{jsonl, load, read_history};
use tribunal_histories::{BuildOptions, History};

use peers::{Peer, accesses_by_key};
use rows::{ROWS, Row};

/// The limits for the other checkers: their time and memory.
const PATIENCE_S: u64 = 5;
const MEMORY_BYTES: u64 = 4_000_000_000;

/// The longest time between two ticks of the kernel.
const TICK_S: f64 = 0.01;

/// Returns the CPU time of this process so far, in seconds.
fn cpu_s() -> f64 {
    seconds_by(ClockId::ProcessCPUTime)
}

fn seconds_by(clock: ClockId) -> f64 {
    let now = clock_gettime(clock);
    let nanoseconds = u32::try_from(now.tv_nsec).unwrap_or(0);
    Duration::new(now.tv_sec.unsigned_abs(), nanoseconds).as_secs_f64()
}

fn timed<T>(work: impl FnOnce() -> T) -> (T, f64) {
    let (began, began_by_clock) = (cpu_s(), seconds_by(ClockId::Monotonic));
    let result = work();
    let (spent, elapsed) = (
        cpu_s() - began,
        seconds_by(ClockId::Monotonic) - began_by_clock,
    );

    // Linux adds the time of another running thread to its process only at a tick. So a check of a millisecond on a
    // thread of its own, as porcupine-rs makes it, would seem to take no time.
    match elapsed < TICK_S {
        true => (result, spent.max(elapsed)),
        false => (result, spent),
    }
}

/// Runs something five times. Returns its result, and the shortest time.
fn least<T>(mut work: impl FnMut() -> T) -> (T, f64) {
    let (mut result, mut seconds) = timed(&mut work);
    for _ in 1..5 {
        let (again, taken) = timed(&mut work);
        (result, seconds) = (again, taken.min(seconds));
    }
    (result, seconds)
}

/// Times a check. One of a few milliseconds is repeated, because a single one mostly measures fresh memory.
fn timed_well<T>(mut work: impl FnMut() -> T) -> (T, f64) {
    match timed(&mut work) {
        (_, seconds) if seconds < TICK_S => least(work),
        once => once,
    }
}

/// The result of a checker for a history.
#[derive(Clone, Debug)]
struct CheckerResult {
    answer: String,
    /// The CPU time, if there was an answer.
    seconds: Option<f64>,
    /// The elapsed time.
    clock_s: f64,
    method: String,
    peak_mb: u64,
}

impl CheckerResult {
    fn nothing(why: impl Into<String>) -> Self {
        Self {
            answer: why.into(),
            seconds: None,
            clock_s: 0.0,
            method: String::new(),
            peak_mb: 0,
        }
    }

    /// Returns the result as a line for the process that started this one.
    fn line(&self) -> String {
        let seconds = self
            .seconds
            .map_or(String::new(), |seconds| seconds.to_string());
        format!(
            "{}\t{seconds}\t{}\t{}\t{}",
            self.answer, self.clock_s, self.method, self.peak_mb
        )
    }

    fn of_line(line: &str) -> Option<Self> {
        let cells: Vec<_> = line.trim_end().split('\t').collect();
        let [answer, seconds, clock_s, method, peak_mb] = cells[..] else {
            return None;
        };
        Some(Self {
            answer: answer.to_owned(),
            seconds: seconds.parse().ok(),
            clock_s: clock_s.parse().ok()?,
            method: method.to_owned(),
            peak_mb: peak_mb.parse().ok()?,
        })
    }
}

fn judge(history: &History, model: &str) -> Verdict {
    let verdict = check_history(history, &CheckRequest::new(model), &|| false);
    verdict.expect("the history is one of the model")
}

fn methods(verdict: &Verdict) -> String {
    let methods = verdict.methods.iter().map(|method| method.name.as_str());
    methods.collect::<Vec<_>>().join(", ")
}

/// Returns the most memory that this process has used so far, in MB.
fn peak_mb() -> u64 {
    let status = fs::read_to_string("/proc/self/status").unwrap_or_default();
    let line = status.lines().find(|line| line.starts_with("VmHWM"));
    let kilobytes = line.and_then(|line| line.split_whitespace().nth(1)?.parse::<u64>().ok());
    kilobytes.unwrap_or(0) / 1024
}

/// Returns the result of our checker for a row.
fn ours(row: &Row) -> CheckerResult {
    let history = row.history();
    let ((verdict, clock_s), seconds) = timed_well(|| {
        let began = seconds_by(ClockId::Monotonic);
        let verdict = judge(&history, row.model);
        (verdict, seconds_by(ClockId::Monotonic) - began)
    });
    CheckerResult {
        answer: verdict.answer().name().to_owned(),
        seconds: Some(seconds),
        clock_s,
        method: methods(&verdict),
        peak_mb: peak_mb(),
    }
}

/// Returns the result of another checker for a row, within its limits.
fn peer(row: &Row, peer: Peer) -> CheckerResult {
    let Some(keys) = accesses_by_key(&row.history()) else {
        return CheckerResult::nothing("not asked: the peers have no such model here");
    };
    if !peer.can_judge(&keys) {
        return CheckerResult::nothing("knows no crashed operations");
    }
    let limit = |resource: Resource, most: u64| {
        let limit = Rlimit {
            current: Some(most),
            maximum: None,
        };
        setrlimit(resource, limit).expect("a limit can be lowered");
    };
    limit(Resource::Cpu, cpu_s().ceil() as u64 + PATIENCE_S);
    limit(Resource::As, MEMORY_BYTES);
    let (answer, seconds) = timed_well(|| peer.ask_all(&keys));
    CheckerResult {
        answer: answer.to_owned(),
        seconds: Some(seconds),
        clock_s: 0.0,
        method: String::new(),
        peak_mb: peak_mb(),
    }
}

/// Runs a checker in a separate process.
fn apart(row: usize, who: &str) -> CheckerResult {
    let program = std::env::current_exe().expect("this program is a file");
    let output = Command::new(program)
        .args(["--row", &row.to_string(), who])
        .output();
    let output = output.expect("this program can be started again");
    let text = String::from_utf8_lossy(&output.stdout);
    CheckerResult::of_line(&text).unwrap_or_else(|| CheckerResult::nothing(ended(output.status)))
}

/// Says why a process gave no answer.
fn ended(status: ExitStatus) -> String {
    let signal = status.signal().and_then(Signal::from_named_raw);
    match signal {
        Some(Signal::XCPU | Signal::KILL) => format!("no answer in {PATIENCE_S} s"),
        Some(Signal::ABORT) => format!("more than {} GB", MEMORY_BYTES / 1_000_000_000),
        _ => format!("ended with {status}"),
    }
}

fn show(name: &str, ours: &CheckerResult, others: &[(&str, CheckerResult)]) {
    let seconds = ours.seconds.unwrap_or_default();
    println!(
        "{name:<46} {:<8} {seconds:>9.4} s, {:.4} by the clock  {:<22} {:>6} MB",
        ours.answer, ours.clock_s, ours.method, ours.peak_mb
    );
    for (who, said) in others {
        match said.seconds {
            Some(taken) => println!(
                "{who:>46} {:<8} {taken:>9.4} s  {:<22} {:>6} MB",
                said.answer,
                format!("{:.1} times ours", taken / seconds.max(1e-9)),
                said.peak_mb
            ),
            None => println!("{who:>46} {}", said.answer),
        }
    }
}

fn main() {
    let arguments: Vec<_> = std::env::args().skip(1).collect();
    if let [flag, row, who] = &arguments[..]
        && flag == "--row"
    {
        let row = &ROWS[row.parse::<usize>().expect("a number")];
        let said = match who.as_str() {
            "porcupine-rs" => peer(row, Peer::Porcupine),
            "todc-utils" => peer(row, Peer::Todc),
            _ => ours(row),
        };
        println!("{}", said.line());
        return;
    }
    let is_wanted =
        |name: &str| arguments.is_empty() || arguments.iter().any(|part| name.contains(part));
    if is_wanted("etcd logs") {
        etcd();
    }
    if is_wanted("json lines") {
        json_lines();
    }
    for (place, row) in ROWS.iter().enumerate() {
        let name = row.name();
        if !is_wanted(&name) {
            continue;
        }
        let mine = apart(place, "ours");
        let others = if row.is_for_peers() {
            vec!["porcupine-rs", "todc-utils"]
        } else {
            Vec::new()
        };
        let others: Vec<_> = others
            .into_iter()
            .map(|who| (who, apart(place, who)))
            .collect();
        show(&name, &mine, &others);
    }
}

/// Measures the time from JSON Lines in memory to a verdict, with all threads.
fn json_lines() {
    for row in ROWS.iter().filter(|row| row.is_for_json_lines()) {
        let history = row.history();
        let mut writer = jsonl::Writer::new(Vec::new()).expect("memory can be written");
        for record in history.records() {
            writer.write(&record).expect("memory can be written");
        }
        let text = writer.finish().expect("memory can be written");
        drop(history);
        let read = || read_history(&*text, None, BuildOptions::default());
        let (loaded, reading) = timed(read);
        let loaded = loaded.expect("what was written can be read");
        let (verdict, judging) = timed(|| judge(&loaded.history, row.model));
        let operations = verdict.statistics.operations as f64;
        println!(
            "json lines to verdict, {:<31} {} {:.2} million operations a CPU second ({:.0} MB read in {reading:.3} s, judged in {judging:.3} s)",
            row.name(),
            verdict.answer().name(),
            operations / 1e6 / (reading + judging),
            text.len() as f64 / 1e6,
        );
    }
}

/// Measures the logs that Porcupine's own benchmark uses, in `TRIBUNAL_TEST_HISTORIES`. Prints the sum of the shortest
/// of five times for each log, and requires the expected verdicts.
fn etcd() {
    let Some(folder) = std::env::var_os("TRIBUNAL_TEST_HISTORIES").map(PathBuf::from) else {
        println!("etcd logs: skipped, because TRIBUNAL_TEST_HISTORIES is not set");
        return;
    };
    let table =
        fs::read_to_string(folder.join("EXPECTED.tsv")).expect("the folder has EXPECTED.tsv");
    let rows = table
        .lines()
        .filter(|row| row.starts_with("porcupine-etcd/"));
    let logs: Vec<(PathBuf, &str)> = rows
        .filter_map(|row| {
            let cells: Vec<_> = row.split('\t').collect();
            Some((folder.join(cells.first()?), *cells.get(4)?))
        })
        .collect();
    let mut wrong = String::new();
    let mut sums = [0.0; 3];
    for (path, expected) in &logs {
        let loaded = load(path, None, BuildOptions::default()).expect("a log can be read");
        let history = &loaded.history;
        let (verdict, seconds) = least(|| judge(history, "cas-register"));
        let mut said = vec![("ours", verdict.answer().name(), seconds)];
        let keys = accesses_by_key(history).expect("a register with compare-and-set");
        for peer in [Peer::Porcupine, Peer::Todc] {
            if peer.can_judge(&keys) {
                let (answer, seconds) = least(|| peer.ask_all(&keys));
                said.push((peer.name(), answer, seconds));
            }
        }
        for (place, (who, answer, seconds)) in said.into_iter().enumerate() {
            sums[place] += seconds;
            if answer != *expected {
                let file = path.file_name().unwrap_or_default().display();
                let _ = write!(
                    wrong,
                    "\n  {who} says {answer} of {file}, which is {expected}"
                );
            }
        }
    }

    println!(
        "etcd logs: {} files, ours {:.5} s in all",
        logs.len(),
        sums[0]
    );
    println!(
        "  porcupine-rs {:.4} s, {:.1} times ours; todc-utils knows no crashed operations{}{wrong}",
        sums[1],
        sums[1] / sums[0].max(1e-9),
        if wrong.is_empty() {
            "; every verdict is right"
        } else {
            "; wrong:"
        },
    );
}
