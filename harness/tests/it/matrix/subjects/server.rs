//! Audits `programs/server.py` in every way in which a server can be tested.

use std::path::Path;
use std::process::Command;
use std::{env, fs};

use crate::invocation::{Ended, PATH, Place};
use crate::matrix::cell::{Outcome, Trial, Verdict};

const SEEDS: u64 = 2;
const LOAD: &str = "--clients=3 --time-limit=4";

fn place() -> Place {
    let place = Place::with("server.py", include_str!("../programs/server.py"));
    place.write("subject.toml", include_str!("../programs/subject.toml"));
    place
}

/// Returns the size of the cluster. Only n1 has state, so needless nodes would draw faults away from it.
fn nodes(trial: Trial) -> usize {
    let needs_peers = |fault| matches!(fault, "packet" | "partition" | "wipe");
    if needs_peers(trial.column) || needs_peers(trial.faults) {
        3
    } else {
        1
    }
}

fn flags(trial: Trial, seeds: u64) -> String {
    let (flags, mistake, nodes) = (trial.flags(seeds), trial.mistake(), nodes(trial));
    format!("{flags} --set=mistake={mistake} --nodes={nodes} {LOAD}")
}

fn virtual_flags(trial: Trial) -> String {
    flags(trial, SEEDS) + " --virtual-time"
}

fn run(place: &Place, arguments: &str) -> Outcome {
    Outcome::from(place.run(arguments)).only_duplicates()
}

pub(crate) fn server_virtual(trial: Trial) -> Outcome {
    run(
        &place(),
        &format!("audit subject.toml {}", virtual_flags(trial)),
    )
}

pub(crate) fn server_real(trial: Trial) -> Outcome {
    run(
        &place(),
        &format!("audit subject.toml --real-time {}", flags(trial, 1)),
    )
}

pub(crate) fn compose(trial: Trial) -> Outcome {
    let place = place();
    place.write("compose.yaml", include_str!("../programs/compose.yaml"));
    fs::create_dir(place.path().join("empty")).unwrap();

    let script = "import sys; print(f'prefix={sys.base_prefix}')";
    let python = Command::new("python3").args(["-c", script]).output();
    place.write(".env", python.unwrap().stdout);

    let (flags, mistake, relays) = (trial.flags(SEEDS), trial.mistake(), nodes(trial) - 1);
    let front = if relays == 0 { "issuer" } else { "relay" };
    let variables = format!("--set mistake={mistake} --set relays={relays} --set front={front}");
    run(
        &place,
        &format!("audit compose.yaml --image empty=empty {variables} {flags} {LOAD}"),
    )
}

/// Audits the server, and returns the worst verdict of the replays of its runs.
pub(crate) fn replay(trial: Trial) -> Outcome {
    let place = place();
    let audit = run(
        &place,
        &format!("audit subject.toml {}", virtual_flags(trial)),
    );
    if audit.verdict == Verdict::Refused {
        return audit;
    }

    fs::rename(place.latest(), place.latest().with_file_name("audit")).unwrap();
    let replays = trial.seeds(SEEDS).map(|seed| {
        run(
            &place,
            &format!("replay target/tribunal/audit/nodes/{seed}"),
        )
    });
    // As in the audit, it is enough if one run covers the fault.
    let decided = replays.max_by_key(|replay| (replay.verdict != Verdict::Unknown, replay.verdict));
    let replay = decided.unwrap();
    assert_eq!(
        replay.verdict, audit.verdict,
        "{}\n{}",
        replay.text, audit.text
    );
    replay
}

pub(crate) fn campaign(trial: Trial) -> Outcome {
    let (place, flags) = (place(), virtual_flags(trial));
    let plan = format!("campaign plan plan --shards {SEEDS} -- audit subject.toml {flags}");
    place.run(&plan).with(0);

    for shard in 0..SEEDS {
        let ended = place.run(&format!("campaign run-shard plan {shard}"));
        if ended.err.contains("exited with 64") {
            return Outcome {
                verdict: Verdict::Refused,
                text: ended.err,
            };
        }
        ended.with(0);
    }
    run(&place, "campaign merge plan")
}

pub(crate) fn pytest(trial: Trial) -> Outcome {
    let place = place();
    place.write("test_server.py", include_str!("../programs/test_server.py"));
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap();
    let binaries = Path::new(env!("CARGO_BIN_EXE_tribunal")).parent().unwrap();
    let path = [binaries.to_owned()]
        .into_iter()
        .chain(env::split_paths(&*PATH));

    let output = Command::new(root.join("target/linters/bin/pytest"))
        .args(["--quiet", "-p", "tribunal_harness.pytest_plugin"])
        .current_dir(place.path())
        .env("PATH", env::join_paths(path).unwrap())
        .env("PYTHONPATH", root.join("python"))
        .env("PYTHONDONTWRITEBYTECODE", "1")
        .env("FLAGS", virtual_flags(trial))
        .output();
    let ended = Ended::from(output.expect("pytest is missing; run `ci/install.sh linters`"));

    let text = ended.out + &ended.err;
    let verdict = match ended.code {
        Some(0) => Verdict::Valid,
        Some(1) if text.contains("expected valid, got invalid") => Verdict::Invalid,
        Some(1) if text.contains("expected valid, got unknown") => Verdict::Unknown,
        Some(1) if text.contains("no result (exit code 64)") => Verdict::Refused,
        _ => panic!("{text}"),
    };
    Outcome { verdict, text }.only_duplicates()
}
