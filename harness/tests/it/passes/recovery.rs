//! A system must work again after the faults.

use tribunal_test_needs::{needs, slow};

use crate::support::invocation::Place;

/// The node only notes that it was restarted, which is the last thing before the end of the faults.
const SUBJECT: &str = r#"
[parameters]
how = "none"
length = "1000"
final = "true"

[group.store]
command = ["sh", "-c", "[ ! -e started ] || : > restarted; : > started; exec sleep 100000"]
ports = []

[client]
command = ["sh", "{here}/client.sh", "{data.store}", "{how}"]
timeout_ms = 200
workloads = ["register", "unique-ids", "own", "kv"]

[workload.own]
operations = ["sh", "{here}/list.sh", "{length}", "{final}"]
model = "register"

[[schedule]]
fault = "kill"
at = "0.5s"
for = "100s"

[faults]
recovery_ms = 2000
"#;

/// Keeps a register in the node's folder. After the restart, it makes the mistake that its second argument names.
const CLIENT: &str = r#"
cd "$1"
ok() { echo "{\"type\": \"ok\", \"value\": $1}"; }
while read -r line; do
    [ -e restarted ] && how=$2 || how=none
    [ "$how" != forget ] || [ -e forgot ] || { : > forgot; echo null > value; }
    [ -e value ] && read -r value < value || value=null
    [ "$how" != stale ] || [ -e failed ] || { : > failed; echo '{"type": "fail"}'; continue; }
    [ "$2" != sell-out ] || [ "$value" != 15 ] || how=refuse
    case $how$line in
        hang*write* | hang*delete* | partly*delete*) ;;
        *'"w'[0-9]*) echo '{"type": "fail"}' ;;
        *delete*) echo null > value; ok null ;;
        refuse*write* | refuse*generate*) echo '{"type": "fail", "error": "read-only"}' ;;
        ignore*write*) ok null ;;
        *write*) value=${line##*:}; echo "${value%?}" > value; ok "${value%?}" ;;
        *generate*) count=$((count + 1)); ok $count ;;
        *read*) ok "$value" ;;
        *) echo '{"type": "fail"}' ;;
    esac
done"#;

const LIST: &str = r#"
[ "$2" = false ] || echo '{"f": "read", "final": true}'
for value in $(seq "$1"); do echo "{\"f\": \"write\", \"value\": $value}"; done"#;

const AUDIT: &str = "audit subject.toml --seed 0 --time-limit 1 --rate 20 --clients 1";

fn register(more: &str) -> Place {
    let place = Place::with("subject.toml", format!("{SUBJECT}{more}"));
    place.write("client.sh", CLIENT);
    place.write("list.sh", LIST);
    place
}

#[needs(ptrace)]
#[slow]
#[test]
fn each_kind_of_operation_must_work_again() {
    let audit = format!("{AUDIT} --virtual-time --shrink off");
    register("").run_all(&format!(
        "1 {audit} -w register --set how=hang => completed no `write` for 2 s
         1 {audit} -w unique-ids --set how=refuse => completed no `generate`"
    ));
}

#[needs(ptrace)]
#[slow]
#[test]
fn a_worn_copy_decides_whether_a_refusal_is_excused() {
    let audit = format!("{AUDIT} --virtual-time --shrink off -w own");
    register("").run_all(&format!(
        "1 {audit} --set how=refuse => declare the operation `refusable`
         2 {audit} --set how=sell-out => as after a leak
         2 replay => identical"
    ));
}

#[needs(ptrace)]
#[slow]
#[test]
fn a_register_is_read_before_and_after_the_new_writes() {
    let audit = format!("{AUDIT} --virtual-time --shrink off -w own");
    register("").run_all(&format!(
        "1 {audit} --set how=forget
         1 {audit} --set how=ignore"
    ));
}

#[needs(ptrace)]
#[test]
fn one_failure_after_a_long_pause_is_no_hang() {
    register("settle_ms = 5000").run_all(&format!(
        "0 {AUDIT} --virtual-time -w register --set how=stale"
    ));
}

#[needs(ptrace)]
#[test]
fn an_operation_that_never_worked_is_not_blamed_on_recovery() {
    let place = register("");
    let ignores_cas = CLIENT.replace("hang*write* |", "*cas* |");
    place.write("client.sh", ignores_cas);
    place.run_all(&format!(
        "2 {AUDIT} --virtual-time -w register => `cas` did not succeed once"
    ));
}

#[test]
fn in_real_time_a_stuck_operation_is_unknown() {
    register("").run_all(&format!(
        "2 {AUDIT} --real-time -w register --set how=refuse => raise faults.recovery_ms"
    ));
}

#[needs(ptrace)]
#[test]
fn the_end_of_a_short_list_follows_the_faults() {
    let audit = format!("{AUDIT} --virtual-time --shrink off -w own --set length=20");
    let place = register("");
    let ended = place.run(&audit).with(0);
    assert!(!format!("{ended:?}").contains("untested"), "{ended:?}");
    place.run_all(&format!("2 {audit} --set how=hang => list more operations"));
}

#[needs(ptrace)]
#[slow]
#[test]
fn a_shrunk_run_draws_its_own_new_writes() {
    let place = register("");
    place.run_all(&format!(
        "1 {AUDIT} --virtual-time -w register --set how=refuse --shrink-runs 30 => nodes/0-smaller
         1 replay => identical
         0 replay --set how=none
         0 keep"
    ));
    let kept = std::fs::read_to_string(place.path().join("tribunal-regressions.txt")).unwrap();
    assert!(
        kept.contains("symptom write") && !kept.contains(" call "),
        "{kept}"
    );
}

#[needs(ptrace)]
#[slow]
#[test]
fn a_checker_that_holds_eventually_needs_a_final_read() {
    let place = register("[checker.any]\ncommand = ['sh', '{here}/any.sh']\neventually_ms = 1000");
    place.write("any.sh", r#"echo '{"valid": true}'"#);
    let audit = format!("{AUDIT} --virtual-time -w own");
    place.run_all(&format!(
        "0 {audit}
         2 {audit} --set final=false => nothing is read after the faults"
    ));
}

#[needs(ptrace)]
#[slow]
#[test]
fn an_accepted_stuck_operation_hides_no_other() {
    let audit = format!("{AUDIT} --virtual-time --shrink off -w kv --keys 1 --rate 100");
    register("").run_all(
        &format!(
            "1 {audit} --set how=partly => completed no `delete`
         0 keep --accept known
         0 {audit} --set how=partly
         1 {audit} --set how=hang => completed no `write`"
        )
        .replace(" --rate 20", ""),
    );
}
