//! A correct system passes with default settings, and the report on a symptom says what to do.

use std::fs;

use tribunal_test_needs::{needs, slow};

use super::{audits, endings, store};
use crate::support::schedule;

const NODE: &str = "node.toml --virtual-time --rate 10";

#[needs(ptrace)]
#[slow]
#[test]
fn a_slow_stop_counts_only_if_it_is_slow_without_faults() {
    let place = endings::place();
    let stated = place
        .read("node.toml")
        .replace("timeout_ms = 300", "timeout_ms = 1500");
    let stop = schedule("stop", "", &[100], 1_800);
    let pause = schedule("pause", "", &[200], 1_000);
    let slow_stop = |seconds| format!("--set 'stopping=sleep {seconds}; sleep 0.1'");

    // The pause delays the handler.
    place.write("node.toml", format!("{stated}{stop}{pause}"));
    let accepted = format!("{NODE} --accept-untested faults");
    audits(&place, NODE, &format!("0 {}", slow_stop(1)));
    audits(
        &place,
        &accepted,
        &format!("2 {} => 1,500 ms", slow_stop(5)),
    );

    place.write("node.toml", stated.replace("timeout_ms = 1500", "") + &stop);
    audits(
        &place,
        &accepted,
        &format!("0 {} => to let it finish", slow_stop(5)),
    );
}

#[needs(ptrace)]
#[slow]
#[test]
fn a_search_adds_a_run_for_a_promised_fault() {
    let place = store("");
    let subject = place.read("store.toml");
    let promise = "[faults]\nsurvives = ['disk', 'clock']";
    place.write(
        "store.toml",
        subject
            .replace("[faults]", promise)
            .replace("[client]", "[client]\nworkloads = ['register']")
            .replace("{key}", "x"),
    );

    audits(
        &place,
        "store.toml --virtual-time",
        "0 --seeds 3.. --runs 1 => lost power",
    );
}

#[needs(ptrace)]
#[slow]
#[test]
fn an_old_key_must_stay_readable() {
    let place = endings::place();
    let subject = place.read("node.toml");
    let client = "[client]\ncommand = ['sh', '{here}/client.sh', '{client}']";
    place.write(
        "node.toml",
        subject.split("[client]").next().unwrap().to_owned() + client,
    );
    place.write("client.sh", include_str!("endings/client.sh"));

    audits(
        &place,
        "node.toml --virtual-time --faults none",
        "0 --clients 1 --set client=none
         2 --clients 1 --set client=w => no replica answered the last read of key
         2 --clients 1 --set 'client=*' => the client has no `read`",
    );
}

#[needs(ptrace)]
#[slow]
#[test]
fn a_symptom_has_a_run_and_advice_that_works() {
    let place = endings::place();
    let audit = format!("audit {NODE} --set stopping=hang --faults none --time-limit 1 --seed 7");
    let ended = place.run(&audit).with(2).says("(seed 7)").says("nodes/7");
    ended.says("reproduce");
    assert!(
        place
            .file("events.jsonl")
            .contains(r#""answer":"unknown","violated""#)
    );

    let advice = &place.json("verdict.json")["conclusion"]["advice"][0];
    let line = format!("{} = {}", advice["key"][0], advice["value"]);
    place.write("node.toml", format!("{line}\n{}", place.read("node.toml")));
    place.run(&audit).with(0);
}

#[needs(ptrace)]
#[slow]
#[test]
fn an_operation_that_the_client_lacks_is_a_limit_in_any_workload() {
    let place = endings::place();
    let client = r#"
        [client]
        command = ["sh", "{here}/client.sh", "{client}"]
        workloads = ["orders"]
        [workload.orders]
        mix = [{ f = "order", numbered = true }, { f = "cancel", numbered = true }]
    "#;
    let subject = place.read("node.toml");
    place.write(
        "node.toml",
        subject.split("[client]").next().unwrap().to_owned() + client,
    );
    place.write(
        "client.sh",
        r#"while read -r line; do case $line in
            *cancel*) echo '{"type": "fail", "error": "'$1'"}' ;;
            *) echo '{"type": "ok"}' ;;
        esac; done"#,
    );

    audits(
        &place,
        &format!("{NODE} --faults none"),
        "0 --set client=unsupported => the client has no `cancel`
         2 --set client=busy => no `cancel` succeeded",
    );
}

#[needs(ptrace)]
#[slow]
#[test]
fn a_fresh_copy_is_examined_again_only_after_a_change() {
    let place = store("");
    let cache = place.path().join("target/tribunal/.fresh-copies");
    let written = |seed| {
        audits(
            &place,
            "store.toml --virtual-time --faults none",
            &format!("0 --seed {seed}"),
        );
        let entries = fs::read_dir(&cache).unwrap();
        let times = entries.map(|it| it.unwrap().metadata().unwrap().modified().unwrap());
        times.max().unwrap()
    };

    let first = written(0);
    assert_eq!(written(1), first);

    let mut program = fs::read(place.path().join("store")).unwrap();
    program.push(0);
    place.write("store", program);
    assert_ne!(written(1), first);
}
