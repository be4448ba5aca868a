//! No operation is dropped or misread on its way to the verdict.

use tribunal_test_needs::{needs, slow};

use super::{audits, store};

const KILLS: &str = "store.toml --virtual-time --faults kill";

#[needs(cc, ptrace)]
#[slow]
#[test]
fn a_workload_program_is_read_to_its_end() {
    let place = store(
        "workloads = ['own']\n[workload.own]\nmodel = 'register'\noperations = ['sh', '{here}/list.sh']",
    );
    let writes = r#"yes '{"f": "write", "key": "x", "value": 1}'"#;
    let last = r#"echo '{"f": "read", "key": "y", "final": true}'"#;
    for (script, expected, reads) in [
        (
            format!("{writes} | head -n 9000; {last}"),
            "0 => of 9,000 listed operations",
            true,
        ),
        (format!("{last}; {writes}"), "0 => VALID", true),
        (
            format!("{last}; {writes} | head; exit 3"),
            "2 => exit status: 3",
            false,
        ),
    ] {
        place.write("list.sh", script);
        audits(&place, "store.toml --virtual-time --faults none", expected);
        assert_eq!(place.file("live/0/history.jsonl").contains("read"), reads);
    }
}

#[needs(cc, ptrace)]
#[slow]
#[test]
fn each_key_must_be_readable_at_the_end() {
    audits(
        &store(""),
        KILLS,
        "1 --set how=pwrite,lose-y => completed no `read y`",
    );
}

#[needs(cc, ptrace)]
#[slow]
#[test]
fn a_reply_that_a_kill_cuts_short_has_no_value() {
    audits(
        &store(""),
        KILLS,
        "0 --set how=pwrite,slow-body --seeds 0..4",
    );
}

#[needs(cc, ptrace)]
#[slow]
#[test]
fn a_replay_has_the_rules_of_its_audit() {
    let place = store("[output]\nagree = { leader = 'leader (?<value>.+)' }");
    audits(&place, KILLS, "2 => “leader” never had anything to check");
    place.run_all("2 replay => never had anything to check");
    place.run_all("0 replay --accept-untested operations => untested");

    audits(&place, KILLS, "0 --accept-untested operations");
    place.run_all("0 replay");
    audits(
        &place,
        KILLS,
        "1 --accept-untested operations --set how=pwrite,lose-y",
    );
    place.run_all("1 replay => completed no `read y`");
}
