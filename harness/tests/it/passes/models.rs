//! A user's model has its own name in verdicts and regression files, and its operations are known by their declarations.

use tribunal_test_needs::{needs, slow};

use super::store;

const FILE: &str = "tribunal-regressions.txt";
const AUDIT: &str = "audit store.toml --virtual-time --faults kill --time-limit 1 --clients 2 --shrink off --nearby-runs 1";

const TABLES: &str = r#"workloads = ["dial"]
[workload.dial]
mix = [{ f = "turn", numbered = true }, { f = "look" }]
model = "knob"
declare.turn.effect = "update"
declare.look.effect = "read"

[operation.turn]
request = ["PUT", "/x/{value}"]

[operation.look]
request = ["GET", "/x"]

[model.knob]
command = ["python3", "-uS", "{here}/model.py"]"#;

const MODEL: &str = "import json, sys
for step in map(json.loads, sys.stdin):
    state = step['value'] if step['f'] == 'turn' else step['state']
    fits = step['f'] == 'turn' or step.get('result', state) == state
    print(json.dumps({'state': state} if fits else None))";

/// Blames the first operation until its outcome is unknown, and then any client with a large number.
const CHECKER: &str = "import json, sys
events = [json.loads(line) for line in sys.stdin][1:]
first = events[0]['process']
end = next(it for it in events[1:] if it['process'] == first)
if end['type'] != 'info':
    print(json.dumps({'valid': False, 'why': 'too early', 'lines': [2]}))
else:
    print(json.dumps({'valid': first < 100, 'why': 'no such client'}))";

#[needs(cc, ptrace, python3)]
#[slow]
#[test]
fn a_model_passes_and_fails_under_its_own_name() {
    let place = store(TABLES);
    place.write("model.py", MODEL);
    place.run_all(&format!(
        "0 {AUDIT}
         1 {AUDIT} --set how=cache => stale read: look returned nil after turn
         0 keep => (knob: stale"
    ));

    // This is the entry of an earlier release.
    place.write(
        FILE,
        place
            .read(FILE)
            .replace("violates knob", "violates program"),
    );
    place.run_all(&format!("0 {AUDIT} --runs 0 => no longer fails"));

    place.write(
        "store.toml",
        place.read("store.toml").replace("knob", "other"),
    );
    place.write(
        FILE,
        place
            .read(FILE)
            .replace("violates program", "violates knob"),
    );
    place.run_all(&format!("2 {AUDIT} --runs 0 => a check of `knob`"));
}

#[needs(cc, ptrace, python3)]
#[test]
fn a_checker_gets_ordinary_clients_after_an_accepted_failure() {
    let place = store("[checker.first]\ncommand = ['python3', '-S', '{here}/checker.py']");
    place.write("checker.py", CHECKER);
    place.write(FILE, "0 store.toml\nfailure a1\nviolates first\nsymptom too early\nneeds no fault\naccepted known");

    place.run_all(&format!("0 {AUDIT} --seed 0 => 1 known failure"));
}
