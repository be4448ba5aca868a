//! What worlds store of an audit.

use super::*;

fn to_json(plan: &AuditPlan, command: &CommandLine) -> Json {
    match plan {
        AuditPlan::File(args) => args.options.to_json(command).unwrap(),
        AuditPlan::Maelstrom(args) => args.options.to_json(command).unwrap(),
    }
}

fn serialized(line: &str) -> Json {
    let (plan, resolved) = parse_audit(line.split(' ')).unwrap();
    to_json(&plan, &resolved.command)
}

#[test]
fn seeds_and_output_flags_do_not_reach_a_world() {
    let plain = serialized("audit a.toml --nodes 5");
    assert_eq!(
        plain,
        serialized("audit file a.toml -q --nodes=5 --runs 9 -j3 --corpus c --out-dir x")
    );
    assert_ne!(plain["file"], serialized("audit a.toml --nodes 4")["file"]);
}

#[test]
fn an_earlier_run_is_stored_by_its_real_path() {
    let plan = serialized("audit a.toml --schedule-from .");
    let here = std::env::current_dir().unwrap();
    assert_eq!(plan["file"]["schedule_from"].as_str(), here.to_str());
    assert_eq!(plan["command"]["flags"][0][1].as_str(), here.to_str());
}

#[test]
fn a_stored_plan_is_read_back_unchanged() {
    for line in [
        "audit a.toml -w kv,set --clients 2n --rate 0.7 --level serializable --set a=b --regressions r.txt",
        "audit maelstrom -w echo --nodes n1,n2 --faults kill:one --accept-untested nodes -- ./echo -v",
    ] {
        let (plan, _) = parse_audit(line.split(' ')).unwrap();
        let (read, _) = AuditPlan::from_json(&serialized(line)).unwrap();
        assert_eq!(format!("{read:?}"), format!("{:?}", plan.for_worlds()));
    }
}

#[cfg(target_os = "linux")]
mod stored_worlds {
    use std::path::Path;

    use serde_json::json;
    use tribunal_audit::world::recorded_audit;

    use super::*;

    /// Returns the plan in a stored world, and the same plan after reading and writing it.
    fn plans(version: &str) -> (Json, Json) {
        let worlds = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/stored/worlds");
        let stored = recorded_audit(&worlds.join(version)).unwrap().run.audit;
        let (plan, command) = AuditPlan::from_json(&stored).unwrap();
        (stored, to_json(&plan, &command))
    }

    #[test]
    fn each_version_of_a_world_has_its_plan() {
        for (version, subject, parameter, seconds, rate) in [
            ("1", "own", ["strict", "no"], 2, 15.0),
            ("2", "own", ["strict", "no"], 2, 15.0),
            ("3", "store", ["keep", "no"], 2, 15.0),
            ("4", "store", ["keep", "no"], 2, 15.0),
            ("5", "store", ["keep", "no"], 2, 15.0),
            ("6", "store", ["bug", "forgets"], 2, 15.0),
            ("7", "store", ["keep", "no"], 2, 15.0),
            ("8", "store", ["keep", "no"], 2, 15.0),
            ("9", "store", ["keep", "no"], 2, 15.0),
            ("10", "store", ["keep", "no"], 2, 15.0),
        ] {
            let plan = &plans(version).1["file"];
            assert_eq!(
                json!([
                    plan["file"],
                    plan["set"],
                    plan["time_limit"]["secs"],
                    plan["rate"]
                ]),
                json!([
                    format!("{subject}/subject.toml"),
                    [parameter],
                    seconds,
                    rate
                ]),
                "{version}"
            );
        }
    }

    #[test]
    fn the_current_version_is_written_as_it_was_read() {
        // This pins the names of all fields.
        let (stored, written) = plans("10");
        assert_eq!(written, stored);
    }
}
