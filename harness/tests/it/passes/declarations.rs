//! What a workload declares about an operation decides runs and verdicts. The operation's name does not.

use serde_json::{Value, json};
use tribunal_test_needs::{needs, slow};

use crate::support::invocation::Place;

/// The node only notes that it was restarted. The checker accepts everything, so only the recovery is judged.
const SUBJECT: &str = r#"
parameters.broken = "none"
checker.any.command = ["echo", '{{"valid": true}}']
faults = { calm_ms = [300, 500], last_ms = [100, 200], settle_ms = 100, recovery_ms = 2000 }

[group.shop]
command = ["sh", "-c", "[ ! -e started ] || : > restarted; : > started; exec sleep 100000"]
ports = []

[client]
command = ["sh", "{here}/client.sh", "{data.shop}", "{broken}"]
workloads = ["orders"]

[workload.orders]
"#;

/// After a restart, it refuses the operation that its second argument names.
const CLIENT: &str = r#"
while read -r line; do
    [ -e "$1/restarted" ] || line=
    case $line in
        *$2*) echo '{"type": "fail", "error": "index is corrupt"}' ;;
        *) echo '{"type": "ok", "value": []}' ;;
    esac
done"#;

const MIX: &str = "mix = [{ f = 'order', numbered = true }, { f = 'receipts', final = true }, { f = 'count', final = true }]";

const AUDIT: &str = "audit subject.toml --virtual-time --faults kill --time-limit 2 --rate 20 --clients 2 --shrink off";

/// The first warm run of a search. Its warm-up draws updates rather than reads.
const WARM_SEED: u64 = 0b11 << 62;

fn shop(workload: &str) -> Place {
    let place = Place::with("subject.toml", format!("{SUBJECT}{workload}"));
    place.write("client.sh", CLIENT);
    place
}

/// Audits a shop whose operations have these names. Returns the exit code, and the calls without their names.
fn audit_renamed([read, update]: [&str; 2], is_broken: bool) -> (Option<i32>, Vec<Value>) {
    let place = shop(&format!(
        "mix = [{{ f = '{update}', numbered = true }}, {{ f = '{read}' }}, {{ f = '{read}', final = true }}]
         declare.{read} = {{ effect = 'read', returns = 'list' }}
         declare.{update} = {{ effect = 'update', returns = 'nothing' }}"
    ));
    let broken = if is_broken { read } else { "none" };
    let ended = place.run(&format!("{AUDIT} --seed {WARM_SEED} --set broken={broken}"));

    let history = place.file(&format!("live/{WARM_SEED}/history.jsonl"));
    let events = history
        .lines()
        .map(|line| serde_json::from_str::<Value>(line).unwrap());
    let calls = events
        .filter(|it| it["type"] == "invoke")
        .map(|it| json!([it["process"], it["f"] == read, it["value"]]));
    (ended.code, calls.collect())
}

#[needs(ptrace)]
#[slow]
#[test]
fn renaming_declared_operations_changes_neither_the_run_nor_the_verdict() {
    for (is_broken, code) in [(false, 0), (true, 1)] {
        let usual = audit_renamed(["read", "save"], is_broken);
        assert_eq!(usual.0, Some(code));
        assert!(usual.1.len() > 200, "the run has no warm-up");

        // The names have equal lengths, because a shell takes virtual time for each byte that it reads.
        assert_eq!(audit_renamed(["show", "read"], is_broken), usual);
    }
}

#[needs(ptrace)]
#[test]
fn a_failed_final_operation_prevents_a_pass() {
    // `receipts` also succeeds before the restart, and `count` after it.
    let mix = MIX
        .replace('[', "[{ f = 'receipts' }, ")
        .replace("'receipts', final", "'receipts', key = 'all', final");
    let audit = format!("{AUDIT} --seed 0");

    shop(&mix).run_all(&format!(
        "0 {audit}
         2 {audit} --set broken=all => no client got an answer to `receipts all` ("
    ));
    shop(&format!(
        "{mix}\ndeclare.receipts = {{ effect = 'read', refusable = true }}"
    ))
    .run_all(&format!("0 {audit} --set broken=all"));
}

#[needs(ptrace)]
#[slow]
#[test]
fn a_run_is_held_to_the_declarations() {
    let audit = format!("{AUDIT} --seed 0");
    shop(&format!(
        "{MIX}\ndeclare.order = {{ effect = 'update', refusable = false }}"
    ))
    .run_all(&format!(
        "1 {audit} --set broken=order => completed no `order`"
    ));
    shop(&format!(
        "{MIX}\ndeclare.count = {{ effect = 'read', returns = 'number' }}"
    ))
    .run_all(&format!("2 {audit} => must be a number"));

    let place = shop("operations = ['sh', '{here}/list.sh']\ndeclare.reciepts.effect = 'read'");
    place.write("list.sh", r#"yes '{"f": "receipts"}' | head -n 100"#);
    place.run_all(&format!("2 {audit} => reciepts"));
}
