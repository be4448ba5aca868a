//! Reports for CI: there is a test case for each thing that was judged, and a case fails if and only if the exit code
//! is not 0.

use crate::support::invocation::Place;

/// Returns the names of the cases in a report, and how many of them failed.
fn cases(report: &str) -> (Vec<&str>, usize) {
    let cases = report.split("<testcase ").skip(1);
    let named = cases.map(|case| {
        let (_, name) = case.split_once("name=\"").expect("a case has a name");
        let has = |attribute: &str| case.contains(&format!(" {attribute}=\""));
        assert!(has("classname") && has("time"), "{case}");
        name.split('"').next().unwrap_or_default()
    });
    let red = report.matches("<failure ").count() + report.matches("<error ").count();
    (named.collect(), red)
}

#[test]
fn a_sweep_has_a_case_for_all_that_was_judged_and_no_other() {
    let place = Place::new();
    let simulate = "simulate --runtime plain --seeds 0..20 --nodes 3";
    place.run(simulate).with(0);
    let report = place.file("junit.xml");
    let (names, red) = cases(&report);
    for name in ["RI1 election-safety", "linearizability", "liveness"] {
        assert!(names.contains(&name), "no {name} in {names:?}");
    }
    let exercised = &place.json("verdict.json")["conclusion"]["totals"]["exercised"];
    let exercised = exercised.as_object().unwrap().values();
    let tested = exercised.filter(|count| count.as_u64() > Some(0)).count();
    assert_eq!((names.len(), red), (tested + 2, 0), "{names:?}");
}

#[test]
fn what_is_expected_decides_the_exit_code_and_whether_a_report_is_red() {
    let place = Place::new();
    for (flags, code) in [
        ("--bugs RD1 --seeds 0..40", 1),
        ("--bugs RD1 --seeds 0..40 --expect invalid", 0),
        ("--seeds 0..2 --expect invalid", 1),
        ("--seeds 0..2 --expect valid", 0),
        ("--seeds 0..2 --expect unknown", 1),
        ("--seeds 0..2 --max-events 100", 2),
        ("--seeds 0..2 --max-events 100 --fail-on invalid", 0),
        ("--seeds 0..2 --max-events 100 --expect unknown", 0),
        ("--seeds 5..5", 4),
    ] {
        let simulate = format!("simulate --runtime plain --shrink off {flags}");
        place.run(&simulate).with(code);
        assert_eq!(cases(&place.file("junit.xml")).1 > 0, code != 0, "{flags}");
    }
}

#[test]
fn check_and_explore_write_reports_too() {
    let place = Place::new();
    for (name, value) in [("good.jsonl", 1), ("bad.jsonl", 7)] {
        let history = format!(
            "{{\"process\":0,\"type\":\"invoke\",\"f\":\"write\",\"value\":1}}\n\
             {{\"process\":0,\"type\":\"ok\",\"f\":\"write\",\"value\":1}}\n\
             {{\"process\":0,\"type\":\"invoke\",\"f\":\"read\",\"value\":null}}\n\
             {{\"process\":0,\"type\":\"ok\",\"f\":\"read\",\"value\":{value}}}\n"
        );
        place.write(name, history);
    }

    let report = |command: &str, code: i32| {
        let ended = place.run(&format!("{command} --junit report.xml"));
        ended.with(code);
        place.read("report.xml")
    };
    let checked = report("check good.jsonl bad.jsonl none.jsonl --model register", 1);
    let names = ["good.jsonl", "bad.jsonl", "none.jsonl"];
    assert_eq!(cases(&checked), (names.to_vec(), 2));
    assert!(checked.contains("classname=\"tribunal.check.register\""));
    assert!(checked.contains("<failure message=\"bad.jsonl: "));
    let followed = "check bad.jsonl --model register --follow --follow-idle 1ms";
    assert_eq!(cases(&report(followed, 1)), (vec!["bad.jsonl"], 1));
    let explored = report("explore raft --terms 1 --timeouts 1 --grain exchanges", 0);
    let (names, red) = cases(&explored);
    assert!(names.contains(&"RI10 term-bounds"), "{names:?}");
    assert_eq!(red, 0);
    let large = report("explore raft --terms 2 --timeouts any --max-states 2", 2);
    assert_eq!(cases(&large).1, 1);
}
