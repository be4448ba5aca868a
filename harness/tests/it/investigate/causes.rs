//! A report shows the cause of its failure, and nothing else.

use tribunal_test_needs::{needs, slow};

use crate::support::invocation::Place;

const SUBJECT: &str = r#"
nodes = 3
node = { command = ["python3", "-S", "{here}/store.py", "{index+1}"], ports = [7001, 7002, 7003] }
client = { tcp = "{host}:{port}", definite = ["not leader"] }
operation.read = { request = ["GET {key}"], result = "reply ~ VALUE (.*)", absent = ["NOT_FOUND"] }
operation.write = { request = ["SET {key} {value}"] }
faults.recovery_ms = 3000
"#;

const LONG_FORK: &str = "
{:process 0 :type :invoke :f :txn :value [[:append :x 1]]}
{:process 1 :type :invoke :f :txn :value [[:append :y 1]]}
{:process 2 :type :invoke :f :txn :value [[:r :x nil] [:r :y nil]]}
{:process 3 :type :invoke :f :txn :value [[:r :x nil] [:r :y nil]]}
{:process 0 :type :ok :f :txn :value [[:append :x 1]]}
{:process 1 :type :ok :f :txn :value [[:append :y 1]]}
{:process 2 :type :ok :f :txn :value [[:r :x [1]] [:r :y []]]}
{:process 3 :type :ok :f :txn :value [[:r :x []] [:r :y [1]]]}
";

#[needs(python3, ptrace)]
#[slow]
#[test]
fn no_fault_is_kept_only_to_make_another_last() {
    let place = Place::new();
    place.run("init raft").with(0);
    place.write("subject.toml", SUBJECT);
    let audit = "audit --level stale-reads --faults partition --time-limit 3 --seed 0 subject.toml";
    place
        .run(audit)
        .with(1)
        .says("lost write")
        .says("to 1 fault");

    let verdict = place.json("verdict.json");
    let id = verdict["findings"][0]["fingerprint"].as_str().unwrap();
    place.run_all(&format!(
        "0 logs {id} --kind fault => heal
         0 keep {id} => kept
         1 replay tribunal-regressions.txt --nearby-runs 1 => lost write"
    ));
}

#[test]
fn a_cycle_has_its_usual_name_and_is_drawn() {
    let place = Place::with("fork.edn", LONG_FORK);
    place.run_all("1 check fork.edn -m txn-list-append => long fork");
    assert!(place.file("failure.svg").contains(">rw "));
    assert!(place.json("run.json")["commit"].is_string());
}

/// A store that keeps its data only in memory.
const FORGETFUL: &str = "
import socket, sys
values, listener = {}, socket.create_server(('127.0.0.1', int(sys.argv[1])))
while True:
    with listener.accept()[0] as client:
        if request := client.recv(4096).decode().split():
            key, *value = request[1].split('/')[1:]
            values.update({key: it for it in value})
            body = values.get(key, 'null')
            client.send(f'HTTP/1.0 200 OK\\r\\nContent-Length: {len(body)}\\r\\n\\r\\n{body}'.encode())
";

const FORGETFUL_SUBJECT: &str = r#"
nodes = 1
node.command = ["python3", "-S", "{here}/store.py", "{listen}"]
client.http = "{host}:{port}"
operation.read.request = ["GET", "/{key}"]
operation.write.request = ["PUT", "/{key}/{value}"]
"#;

#[needs(python3, ptrace)]
#[slow]
#[test]
fn a_power_failure_is_weakened_if_a_kill_is_enough() {
    let place = Place::with("store.py", FORGETFUL);
    place.write("subject.toml", FORGETFUL_SUBJECT);
    place.run_all(
        "1 audit subject.toml --faults disk --time-limit 2 --rate 10 --seed 0
         0 keep
         1 audit subject.toml --faults kill --runs 0 --nearby-runs 1 => still fails",
    );
    assert!(place.file("index.html").contains("<h2>Programs"));
}

#[needs(python3, ptrace)]
#[slow]
#[test]
fn neither_refused_reads_nor_a_longer_timeout_pass_as_a_fix() {
    let place = Place::new();
    place.run("init python").with(0);
    place.write(
        "tribunal-regressions.txt",
        r#"# format version 5
0 subject.toml
  failure 6dfcac
  violates linearizability
  symptom stale read
  needs delay
  command audit subject.toml --keys 2 --time-limit 6 --set bug=stale-reads
  setup --workload kv --nodes 3 --clients 6
  at 0.000000 tcp-timers
  at 0.055962 call [2,"read","y",null]
  at 0.110681 call [2,"write","y",3]
  at 0.300000 fault {"Partition":{"drops":{"0":[1,2],"1":[0],"2":[0]}}}
  at 0.381920 call [5,"read","y",null]
  at 0.963216 fault "Heal"
  at 0.963216 wait
  at 6.000000 heal
"#,
    );

    place.write("tribunal.toml", "[profile.default]\nshrink = \"off\"\n");
    let server = place.read("server.py");
    let refusal = "reply = 'fail' if request.startswith('read') else execute(";
    place.write("server.py", server.replace("reply = execute(", refusal));
    place.run_all("1 replay tribunal-regressions.txt --nearby-runs 1 => every final read");

    place.write("server.py", server.replace("timeout=0.3", "timeout=1.5"));
    place.run_all("1 replay tribunal-regressions.txt --nearby-runs 12 => stale read");

    place.write("server.py", server.replace("timeout=0.3", "timeout=5"));
    place.run_all(
        "0 replay tribunal-regressions.txt --nearby-runs 1 => with outages of up to 0.7 s",
    );
}

#[needs(python3, ptrace)]
#[slow]
#[test]
fn a_follower_of_a_maelstrom_program_must_catch_up() {
    let place = Place::new();
    place.run("init raft").with(0);
    let raft = place.read("raft.py");
    let handler = "    def on_rejected(";
    let ignoring = format!("{handler}self, *_):\n        pass\n\n    def unused(");
    place.write("raft.py", raft.replace(handler, &ignoring));

    place.run_all(
        "1 audit maelstrom -w lin-kv --nodes 3 --time-limit 8 --faults partition,kill --runs 8 --shrink off -- python3 raft.py => has applied entry",
    );

    let handler = "    def on_append(self, sender: str, body: Body) -> None:\n";
    let follower = "('n1' if sender == 'n2' else 'n2')";
    let stopping = format!(
        "{handler}        if self.name == {follower} and len(self.log) > 20:\n            return\n"
    );
    place.write("raft.py", raft.replace(handler, &stopping));
    place.run_all(
        "2 audit maelstrom -w lin-kv --nodes 3 --time-limit 8 --faults none --seed 0 --shrink off -- python3 raft.py => only an audit with faults",
    );
}
