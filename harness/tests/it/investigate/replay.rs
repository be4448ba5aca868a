//! `tribunal replay` and `tribunal shrink` with valid, edited, torn and missing traces.

use crate::support::invocation::Place;

/// Returns a place with a failing trace, `trace.jsonl`, which was not shrunk.
fn with_trace() -> Place {
    let place = Place::new();
    let simulate = "simulate --runtime plain --bugs RF1 --seed 1 --shrink off --quiet";
    place.run(simulate).with(1);
    place.write("trace.jsonl", place.file("trace.jsonl"));
    place
}

#[test]
fn steps_are_told_one_by_one() {
    let place = with_trace();
    let all = place.run("replay trace.jsonl -v").with(1).out;
    assert!(all.starts_with("✗ INVALID"), "{all}");
    assert!(all.contains("\n  step  n1  n2 "), "{all}");
    assert!(all.contains("becomes leader in term"), "{all}");
    let some = place.run("replay trace.jsonl -v --until 3").with(1);
    assert!(!some.says("\n     3  ").out.contains("\n     4  "));

    let evidence = |text: &str| {
        let steps = text.lines().filter(|line| line.contains(" ⇒ "));
        steps.collect::<Vec<_>>().join("\n")
    };
    let seed = place.run("replay --runtime plain --bugs RF1 --seed 1 -v");
    assert_eq!(evidence(&seed.with(1).out), evidence(&all));
}

#[test]
fn a_pass_names_only_what_was_checked() {
    let place = Place::new();
    let headline = |flags| {
        place
            .run(&format!("replay --seed 1 -q {flags}"))
            .with(0)
            .out
    };

    assert!(headline("--protocol raft").contains("linearizable"));
    assert!(!headline("--protocol gossip").contains("linearizable"));
}

#[test]
fn a_trace_that_is_not_what_it_says_is_noticed() {
    let place = with_trace();
    let text = place.read("trace.jsonl");
    let (body, end) = text.trim_end().rsplit_once('\n').unwrap();
    let (before, digest) = end.split_once("\"digest\":\"").unwrap();
    let other = format!("{body}\n{before}\"digest\":\"{:016}{}\n", 0, &digest[16..]);
    place.write("torn.jsonl", body);
    place.write("other.jsonl", other);
    place.write("none.jsonl", "{}\n");
    place.run_all(
        "64 replay torn.jsonl => torn.jsonl: 
         3 replay other.jsonl => differs from the recorded run
         3 replay other.jsonl => INVALID:
         64 replay none.jsonl => not a trace
         74 replay absent.jsonl",
    );
}

#[test]
fn a_trace_is_made_smaller_and_still_fails() {
    let place = with_trace();
    let ended = place.run("shrink trace.jsonl -o small.jsonl --search off");
    ended.with(0).says("shrunk ");
    let size = |name: &str| place.read(name).lines().count();
    assert!(size("small.jsonl") < 100.min(size("trace.jsonl")));
    place.run("replay small.jsonl").with(1).says("RI5");
    place.run_all(
        "0 simulate --runtime plain --seed 1 --quiet
         64 shrink target/tribunal/latest/trace.jsonl => nothing to shrink",
    );
}
