//! Flags mean the same in every command.

use crate::check::command::{READ_2, WRITE};
use crate::support::invocation::{Ended, Place};

fn place() -> Place {
    Place::with("bad.jsonl", [WRITE, READ_2].concat())
}

/// Commands whose verdict is invalid, each with its exit code.
const INVALID: [(&str, i32); 5] = [
    ("check bad.jsonl -m register", 1),
    (
        "explore raft --bugs RF5 --crashes 1 --terms 1 --timeouts 2 --set pre_vote=false",
        1,
    ),
    ("replay S-R5-3-RF4", 1),
    ("shrink S-R5-3-RF4 --search off", 0),
    ("simulate --bugs RD1 --seed 4 --shrink off", 1),
];

#[test]
fn quiet_is_the_first_line_and_verbose_only_adds() {
    let place = place();
    for (command, code) in INVALID {
        let [quiet, normal, verbose] =
            ["-q", "", "-v"].map(|flag| place.run(&format!("{command} {flag}")).with(code).out);
        assert!(
            quiet.starts_with("✗ INVALID  ") && quiet.lines().count() == 1,
            "{quiet}"
        );
        assert!(normal.starts_with(&quiet), "{normal}");
        assert!(
            normal.contains("\n  report ") && normal.contains("\n  reproduce "),
            "{normal}"
        );

        // The labelled lines at the end have times and paths.
        let (evidence, _) = normal.rsplit_once("\n\n").unwrap();
        let evidence = evidence.replace("; -v shows more", "");
        assert!(verbose.starts_with(&evidence), "{normal}\n{verbose}");
    }
}

#[test]
fn expect_junit_and_out_dir_work_everywhere() {
    for (command, _) in INVALID {
        let place = place();
        let flags = "--junit j.xml --out-dir runs --message-format json";
        let ended = place.run(&format!("{command} --expect invalid {flags}"));
        assert!(!ended.with(0).json().is_empty(), "{command}");
        assert!(place.read("j.xml").contains("failures=\"0\""), "{command}");
        assert!(place.read("runs/latest/index.html").contains("INVALID"));
        assert!(!place.path().join("target").exists(), "{command}");
        place.run(&format!("{command} --expect valid")).with(1);
    }
}

#[test]
fn a_value_without_its_flag_gets_a_tip() {
    Place::new().run_all(
        "64 simulate raft kv => did you mean '--workload kv'?
         64 audit etcd --faults partition kill => separate the values of '--faults' with commas
         64 audit etcd log=debug => did you mean '--set log=debug'?
         64 audit etcd partition,kill => did you mean '--faults partition,kill'?",
    );

    let without_that_flag = Place::new().run("logs a kv").with(64);
    assert!(!without_that_flag.err.contains("--workload"));
}

#[test]
fn a_name_works_as_flag_variable_and_key() {
    let place = Place::with(
        "tribunal.toml",
        "[profile.small]\nfaults = 'kill'\nclients = 2\n",
    );
    let digest = |flags: &str, variables: &[(&str, &str)]| {
        let mut command = place.command(&format!(
            "simulate --seed 1 --ops 20 --message-format json {flags}"
        ));
        let ended = Ended::from(command.envs(variables.iter().copied()).output().unwrap());
        ended.json()[1]["digest"].as_str().unwrap().to_owned()
    };

    let typed = digest("--faults kill --clients 2", &[]);
    assert_ne!(typed, digest("", &[]));
    assert_eq!(typed, digest("--profile small", &[]));
    assert_eq!(
        typed,
        digest(
            "",
            &[("TRIBUNAL_FAULTS", "kill"), ("TRIBUNAL_CLIENTS", "2")]
        )
    );
}

#[test]
fn only_audits_of_maelstrom_programs_take_its_flags() {
    Place::new().run_all(
        "64 simulate --nemesis kill => unexpected argument '--nemesis'
         64 audit etcd --concurrency 2 => unexpected argument '--concurrency'
         64 audit maelstrom -w echo --concurrency 0 -- ./echo => at least one client",
    );
}

#[test]
fn an_unknown_operation_gets_examples() {
    Place::new().run_all(
        "64 explore raft --client 'put x 1' => `write x
         64 explore paxos --client 'write x 1' => `propose
         64 explore raft --finally 'get x' => `read x",
    );
}

#[test]
fn help_shows_the_flags_of_the_usual_case() {
    let place = Place::new();
    place.run_all(
        "0 audit -h => --faults <NAMES>
         0 audit -h => subject-file.md
         0 help audit => --self-test
         64 audit => tribunal audit maelstrom",
    );

    let replay = place.run("replay --help").with(0).says("--runtime <NAME>");
    assert!(!replay.out.contains("--max-txn-length"));
}
