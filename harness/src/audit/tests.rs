//! The parts of an audit that start no process. `harness/examples/axum-store` tests the whole.

use std::os::unix::process::ExitStatusExt;
use std::path::Path;
use std::process::{ExitStatus, Output};
use std::sync::atomic::{AtomicU64, Ordering};

use serde_json::json;
use tribunal_simulator::testing::Reason;

use super::*;

#[derive(Clone, Default, PartialEq, Eq, Hash)]
struct Echo;

impl Spec for Echo {
    type Op = u64;
    type Ret = u64;

    fn apply(&mut self, op: &u64) -> u64 {
        *op
    }
}

#[test]
fn settings_become_a_subject_file_and_a_plan() {
    let audit = audit::<Echo>("bin/{server}")
        .args(["--listen", "{listen}"])
        .env("GREETING", "say \"hi\"")
        .survives(["disk"])
        .faults("kill")
        .seeds(3..=9)
        .flags(["--nodes=5"]);

    let file = audit.settings.file(Path::new("/package"), &["call".into()]);
    insta::assert_snapshot!(file, @r#"
    name = "{server}"
    nodes = 3

    [client]
    command = ["call"]
    timeout_ms = 5100

    [node]
    command = ["/package/bin/{{server}}", "--listen", "{listen}"]
    ports = ["client"]

    [node.environment]
    GREETING = 'say "hi"'

    [faults]
    survives = ["disk"]
    "#);

    let options = audit
        .settings
        .options(Path::new("a.toml"), Path::new("out"), &audit.seeds);
    let (options, _) = options.unwrap();
    assert_eq!(options.seeds.range(0).unwrap(), 3..10);
    assert_eq!(
        (options.nodes, &*options.faults, options.has_default_faults),
        (Some(5), "kill", false)
    );
}

#[test]
fn the_last_marker_gives_the_role() {
    let place = Place {
        test: Some("store::is_valid".into()),
        audit: 2,
    };
    let role = |arguments: &[Vec<String>]| {
        Role::parse(&arguments.concat()).map(|role| (role.audit, role.words.join("|")))
    };

    let (bare, audit) = (place.arguments(""), place.arguments("audit 'a b.toml'"));
    assert_eq!(
        role(&[bare.clone(), vec!["world".into()]]),
        Some((2, "world".into()))
    );
    assert_eq!(role(&[bare, audit]), Some((2, "audit|a b.toml".into())));
    assert_eq!(role(&[vec!["store::is_valid".into()]]), None);
}

#[test]
fn only_a_valid_verdict_passes() {
    let reason = |stdout: &str, verdict| {
        let output = Output {
            status: ExitStatus::from_raw(0),
            stdout: stdout.into(),
            stderr: Vec::new(),
        };
        process::conclude(&output, verdict)
            .err()
            .map(|failure| failure.reason)
    };
    let verdict = |answer, findings| {
        let conclusion = json!({ "answer": answer, "totals": { "runs": 4 } });
        Some(
            serde_json::from_value(json!({ "conclusion": conclusion, "findings": findings }))
                .unwrap(),
        )
    };
    let (reached, violated) = ("tribunal-audit=\n", "processes".to_owned());
    let finding = json!([{ "finding": { "seed": 7, "violated": violated } }]);

    assert_eq!(reason(reached, verdict("valid", json!([]))), None);
    assert_eq!(
        reason(reached, verdict("unknown", json!([]))),
        Some(Reason::Unknown)
    );
    assert_eq!(
        reason(reached, verdict("invalid", finding)),
        Some(Reason::Invalid { seed: 7, violated })
    );
    assert_eq!(reason(reached, None), Some(Reason::Refused));
    assert_eq!(
        reason("running 0 tests", verdict("valid", json!([]))),
        Some(Reason::Refused)
    );
}

#[test]
fn a_workload_with_state_of_its_own_is_refused() {
    let count = AtomicU64::new(0);
    let counting = Workload::<Echo>(Arc::new(move |_| count.fetch_add(1, Ordering::Relaxed)));
    assert!(counting.check().unwrap_err().contains("not deterministic"));

    Workload::<Echo>(Arc::new(|random| random.unique()))
        .check()
        .unwrap();
}
