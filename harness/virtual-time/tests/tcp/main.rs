//! Compares the TCP of a world with that of Linux, on generated scripts of calls and faults.
//!
//! The ordinary test needs only the recordings, so it does not depend on load. The two others run on Linux in real time,
//! and need network namespaces and `/dev/net/tun`:
//!
//! ```sh
//! cargo test -p tribunal-virtual-time --test tcp -- --ignored record                      # writes linux.txt anew
//! SEEDS=1000..1200 cargo test -p tribunal-virtual-time --test tcp -- --ignored fresh      # shrinks what differs
//! ```

#![cfg(has_worlds)]

mod generate;
mod recording;

use std::ops::Range;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Mutex;

use recording::{Outcome, Recording};
use tempfile::TempDir;
use tribunal_test_needs::needs;
use tribunal_virtual_time::{Ending, World};

const RECORDED_SEEDS: Range<u64> = 0..800;

/// Linux runs each script at these percentages of its times. So if a step is close to a timer, both orders are recorded.
const STRETCHES: [u32; 3] = [100, 92, 108];

/// How often a script is recorded again if a world contradicts it.
const REPETITIONS: usize = 6;

/// The scripts that run on Linux at the same time. They mostly wait.
const LINUX_THREADS: usize = 120;
/// The exit code of `run.c` if the machine was too busy to keep the times.
const TOO_LATE: i32 = 75;
const ATTEMPTS: usize = 20;

/// The differences that are shrunk.
const SHRUNK_MAX: usize = 5;

fn file(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("tests/tcp")
        .join(name)
}

fn in_parallel<T: Sync, R: Send>(
    threads: usize,
    items: &[T],
    work: impl Fn(&T) -> R + Sync,
) -> Vec<R> {
    let (waiting, done) = (Mutex::new(items.iter().enumerate()), Mutex::new(Vec::new()));
    let next = || waiting.lock().unwrap().next();
    std::thread::scope(|scope| {
        for _ in 0..threads {
            scope.spawn(|| {
                while let Some((index, item)) = next() {
                    let result = work(item);
                    done.lock().unwrap().push((index, result));
                }
            });
        }
    });

    let mut done = done.into_inner().unwrap();
    done.sort_by_key(|it| it.0);
    done.into_iter().map(|it| it.1).collect()
}

fn lines(output: &[u8]) -> Outcome {
    String::from_utf8_lossy(output)
        .lines()
        .map(String::from)
        .collect()
}

/// The compiled `run.c`.
struct Runner {
    program: PathBuf,
    _folder: TempDir,
}

impl Runner {
    fn new() -> Self {
        let folder = tempfile::tempdir().unwrap();
        let program = folder.path().join("run");
        let mut compiler = Command::new("cc");
        compiler
            .args(["-O1", "-pthread", "-o"])
            .arg(&program)
            .arg(file("run.c"));
        assert!(compiler.status().unwrap().success());
        Self {
            program,
            _folder: folder,
        }
    }

    fn in_world(&self, recording: &Recording) -> Outcome {
        let world = World::new(&self.program).args(["world", "100", &recording.steps.join(";")]);
        let outcome = world.seed(recording.seed).run().unwrap();
        let errors = String::from_utf8_lossy(&outcome.stderr);
        assert_eq!(
            outcome.ending,
            Ending::Exited { code: 0, signal: 0 },
            "{recording}{errors}"
        );
        lines(&outcome.stdout)
    }

    fn on_linux(&self, steps: &[String], percent: u32) -> Outcome {
        let mut command = Command::new(&self.program);
        command.args(["linux", &percent.to_string(), &steps.join(";")]);
        let mut attempts = (0..ATTEMPTS).map(|_| command.output().unwrap());
        let output = attempts.find(|it| it.status.code() != Some(TOO_LATE));

        let output = output.unwrap_or_else(|| panic!("the machine is too busy for {steps:?}"));
        assert!(
            output.status.success(),
            "{steps:?}: {}",
            String::from_utf8_lossy(&output.stderr)
        );
        lines(&output.stdout)
    }

    fn record(&self, scripts: &[(u64, Vec<String>)]) -> Vec<Recording> {
        let runs = Vec::from_iter(
            scripts
                .iter()
                .flat_map(|it| STRETCHES.map(|percent| (&it.1, percent))),
        );
        let outcomes = in_parallel(LINUX_THREADS, &runs, |(steps, percent)| {
            self.on_linux(steps, *percent)
        });

        let recording = |((seed, steps), outcomes): (&(u64, Vec<String>), &[Outcome])| {
            let mut recording = Recording {
                seed: *seed,
                steps: steps.clone(),
                outcomes: Vec::new(),
            };
            outcomes.iter().for_each(|it| recording.add(it.clone()));
            recording
        };
        scripts
            .iter()
            .zip(outcomes.chunks(STRETCHES.len()))
            .map(recording)
            .collect()
    }

    fn record_seeds(&self, seeds: Range<u64>) -> Vec<Recording> {
        self.record(&Vec::from_iter(
            seeds.map(|seed| (seed, generate::script(seed))),
        ))
    }

    /// Returns the recordings that a world contradicts, each with the world's outcome.
    fn differences(&self, recordings: Vec<Recording>) -> Vec<(Recording, Outcome)> {
        let outcomes = in_parallel(2, &recordings, |it| self.in_world(it));
        let both = recordings.into_iter().zip(outcomes);
        both.filter(|(recording, outcome)| !recording.allows(outcome))
            .collect()
    }

    /// Removes steps from a script as long as a world and Linux still differ.
    fn shrink(&self, (mut recording, mut world): (Recording, Outcome)) -> String {
        let mut size = recording.steps.len();
        while size > 0 {
            let steps = &recording.steps[..recording.steps_to_difference(&world)];
            size = size.min(steps.len() / 4).max(1);
            let without = |start: usize| [&steps[..start], &steps[start + size..]].concat();
            let starts = 0..steps.len() - size;
            let scripts = Vec::from_iter(starts.map(|start| (recording.seed, without(start))));

            match self.differences(self.record(&scripts)).into_iter().next() {
                Some(smaller) => (recording, world) = smaller,
                None => size /= 2,
            }
        }
        recording.compare(&world)
    }
}

#[needs(ptrace, cc)]
#[test]
fn a_world_answers_as_linux_did() {
    let recordings = recording::parse(&std::fs::read_to_string(file("linux.txt")).unwrap());
    assert!(recordings.iter().map(|it| it.seed).eq(RECORDED_SEEDS));

    let differences = Runner::new().differences(recordings);
    let shown: String = differences
        .iter()
        .map(|(it, world)| it.compare(world))
        .collect();
    assert!(
        differences.is_empty(),
        "{} scripts differ\n{shown}",
        differences.len()
    );
}

#[test]
#[ignore = "replaces the recordings: run it by hand after a change of the generator"]
fn record_in_namespaces_of_linux() {
    let kernel = std::fs::read_to_string("/proc/sys/kernel/osrelease").unwrap();
    let runner = Runner::new();
    let mut recordings = runner.record_seeds(RECORDED_SEEDS);

    // Linux may have the world's outcome too, but less often.
    let differing = runner.differences(recordings.clone()).into_iter();
    let again =
        Vec::from_iter(differing.flat_map(|(it, _)| vec![(it.seed, it.steps); REPETITIONS]));
    for more in runner.record(&again) {
        more.outcomes
            .into_iter()
            .for_each(|it| recordings[more.seed as usize].add(it));
    }

    let recordings: String = recordings.iter().map(ToString::to_string).collect();
    std::fs::write(
        file("linux.txt"),
        format!("# Recorded on Linux {kernel}{recordings}"),
    )
    .unwrap();
}

#[test]
#[ignore = "depends on load: run it by hand after a change of the TCP"]
fn fresh_scripts_agree_in_namespaces_of_linux() {
    let seeds = std::env::var("SEEDS").expect("SEEDS, such as 1000..1200");
    let (first, end) = seeds.split_once("..").expect("a range of seeds");
    let seeds = first.parse().unwrap()..end.parse().unwrap();

    let runner = Runner::new();
    let differences = runner.differences(runner.record_seeds(seeds.clone()));
    let differing = Vec::from_iter(differences.iter().map(|it| it.0.seed));
    let shown: String = differences
        .into_iter()
        .take(SHRUNK_MAX)
        .map(|it| runner.shrink(it))
        .collect();
    assert!(
        differing.is_empty(),
        "{} of {} scripts differ: {differing:?}\n{shown}",
        differing.len(),
        seeds.count()
    );
}
