//! Audits `programs/server.c` in every way in which a server can be tested.

use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::Command;
use std::sync::LazyLock;
use std::{env, fs};

use crate::matrix::cell::spec_of;
use crate::matrix::cell::{Outcome, Trial, Verdict};
use crate::support::invocation::{Ended, PATH, Place};
use tribunal_engine::plan::nemesis::Capability;

const SEEDS: u64 = 2;
pub(in crate::matrix) const LOAD: &str = "--clients=3 --time-limit=4 --jobs=1";
pub(in crate::matrix) const SUBJECT: &str = include_str!("../programs/subject.toml");

static EXECUTABLE: LazyLock<Vec<u8>> = LazyLock::new(|| {
    let place = Place::with("server.c", include_str!("../programs/server.c"));
    let compiled = Command::new("cc")
        .args(["-static", "-pthread", "-Wall", "-o", "server", "server.c"])
        .current_dir(place.path())
        .status();
    assert!(compiled.unwrap().success());
    fs::read(place.path().join("server")).unwrap()
});

/// Returns a folder with the server, its subject file and its Compose file.
pub(in crate::matrix) fn place() -> Place {
    let place = Place::with("subject.toml", SUBJECT);
    place.write("compose.yaml", include_str!("../programs/compose.yaml"));

    let server = place.path().join("image/server");
    fs::create_dir(place.path().join("image")).unwrap();
    fs::write(&server, &*EXECUTABLE).unwrap();
    fs::set_permissions(server, fs::Permissions::from_mode(0o755)).unwrap();
    place
}

/// Returns the arguments that audit the Compose file with this many nodes.
pub(in crate::matrix) fn compose_arguments(mistakes: &str, nodes: usize) -> String {
    let (relays, front) = (nodes - 1, if nodes == 1 { "issuer" } else { "relay" });
    format!("compose.yaml --set mistake={mistakes} --set relays={relays} --set front={front}")
}

/// Returns the size of the cluster. Only n1 has state, so needless nodes would draw faults away from it.
fn nodes(trial: Trial) -> usize {
    let needs_peers = |fault| {
        matches!(fault, "packet" | "partition" | "wipe")
            || spec_of(fault).is_some_and(|it| it.needs.contains(&Capability::Partition))
    };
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
    let subject = compose_arguments(trial.mistake(), nodes(trial));
    run(
        &place(),
        &format!("audit {subject} {} {LOAD}", trial.flags(SEEDS)),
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
    run_pytest(&place(), &virtual_flags(trial)).only_duplicates()
}

/// Audits `subject.toml` from a Python test.
pub(in crate::matrix) fn run_pytest(place: &Place, flags: &str) -> Outcome {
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
        .env("FLAGS", flags)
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
    Outcome { verdict, text }
}
