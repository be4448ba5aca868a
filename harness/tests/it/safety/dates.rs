//! A world begins at a date at which its system serves, and a failure keeps that date.

use std::process::Command;

use tribunal_test_needs::{needs, slow};

use crate::support::invocation::Place;
use crate::support::says;

/// A set that passes each element through TLS, and verifies the certificate. A kill loses all elements.
const SERVER: &str = r#"
import json, socket, socketserver, ssl, sys

port, folder = sys.argv[1:]
elements = []
accepting = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
accepting.load_cert_chain(f"{folder}/cert.pem", f"{folder}/key.pem")
connecting = ssl.create_default_context(cafile=f"{folder}/cert.pem")

def shake_hands():
    there, back = ssl.MemoryBIO(), ssl.MemoryBIO()
    client = connecting.wrap_bio(back, there, server_hostname="store")
    for side in [client, accepting.wrap_bio(there, back, server_side=True), client]:
        try:
            side.do_handshake()
        except ssl.SSLWantReadError:
            pass

class Handler(socketserver.StreamRequestHandler):
    def handle(self):
        for line in self.rfile:
            try:
                reply = json.dumps(elements)
                if line.startswith(b"add"):
                    shake_hands()
                    elements.append(int(line.split()[1]))
                    reply = "OK"
            except ssl.SSLError:
                reply = "ERR certificate"
            self.wfile.write(reply.encode() + b"\n")

socketserver.ThreadingTCPServer.allow_reuse_address = True
socketserver.ThreadingTCPServer(("127.0.0.1", int(port)), Handler).serve_forever()
"#;

const SUBJECT: &str = r#"
nodes = 1
node.command = ["python3", "-S", "-B", "{here}/server.py", "{listen}", "{here}"]
client = { tcp = "{host}:{port}", workloads = ["set"], definite = ["ERR"] }
operation.add.request = ["add", "{value}"]
operation.read.request = ["read"]
schedule = [{ fault = "kill", at = "500ms", for = "100ms" }]
"#;

/// Makes a certificate that is valid for a day from `$1` on. Only a certificate authority can choose the beginning.
const CERTIFY: &str = r#"
printf '[ca]\ndefault_ca=it\n[it]\ndatabase=index\nserial=serial\nnew_certs_dir=.\npolicy=any\ncopy_extensions=copy\n[any]\nCN=supplied\n' >ca.cnf
: >index
openssl req -new -nodes -newkey ec -pkeyopt ec_paramgen_curve:P-256 -subj /CN=store -keyout key.pem -out request.pem \
    -addext subjectAltName=DNS:store -addext basicConstraints=critical,CA:true -addext keyUsage=digitalSignature,keyCertSign
begins=$(date -d "$1" +%s)
openssl ca -batch -config ca.cnf -selfsign -rand_serial -md sha256 -keyfile key.pem -in request.pem -out cert.pem \
    -startdate "$(date -u -d "@$begins" +%Y%m%d%H%M%SZ)" -enddate "$(date -u -d "@$((begins + 86400))" +%Y%m%d%H%M%SZ)"
"#;

const AUDIT: &str =
    "audit subject.toml --time-limit 1 --rate 10 --clients 1 --shrink off --nearby-runs 2 -j1";

fn certify(place: &Place, from: &str) {
    let mut shell = Command::new("sh");
    shell.args(["-ec", CERTIFY, "certify", from]);
    let output = shell.current_dir(place.path()).output().unwrap();
    assert!(output.status.success(), "{output:?}");
}

fn store(certified_from: &str) -> Place {
    let place = Place::with("server.py", SERVER);
    place.write("subject.toml", SUBJECT);
    certify(&place, certified_from);
    place
}

#[needs(shell, ptrace, python3, openssl)]
#[slow]
#[test]
fn a_certificate_that_is_valid_today_needs_no_setting() {
    let place = store("1 minute ago");
    place
        .run(&format!("{AUDIT} --faults none"))
        .with(0)
        .says("virtual time");

    place
        .run(&format!("{AUDIT} --faults none --date 2001-01-01"))
        .with(2);
}

#[needs(shell, ptrace, python3, openssl)]
#[slow]
#[test]
fn a_kept_failure_replays_after_its_certificate_has_expired_or_was_renewed() {
    // This stands for an audit on that day.
    let place = store("2020-03-01 11:59 UTC");
    place.write(
        "subject.toml",
        format!("date = 2020-03-01T12:00:00Z{SUBJECT}"),
    );
    let found = place.run(AUDIT).with(1);
    says(&found.out, &["--date 2020-03-01T12:00:00Z --seed 0"]);
    place.run("replay").with(1).says("identical: ");
    place.run("keep").with(0);

    place.write("subject.toml", SUBJECT);
    let replay = "replay tribunal-regressions.txt";
    place.run(replay).with(1).says("still fails");
    place
        .run(&format!("{AUDIT} --runs 0"))
        .with(1)
        .says("still fails");

    certify(&place, "1 minute ago");
    place.run(replay).with(1).says("still fails");
}

#[needs(shell, ptrace, python3, openssl)]
#[slow]
#[test]
fn the_shards_of_a_campaign_have_the_date_of_its_plan() {
    let place = store("2020-03-01 11:59 UTC");
    place
        .run(&format!(
            "campaign plan night --shards 1 -- {AUDIT} --seeds 0..1"
        ))
        .with(0);

    let mut plan: serde_json::Value = serde_json::from_str(&place.read("night/plan.json")).unwrap();
    assert!(plan["date"].is_string(), "{plan}");
    plan["date"] = "2020-03-01T12:00:00Z".into();
    place.write("night/plan.json", plan.to_string());

    place
        .run("campaign run night")
        .with(1)
        .says("--date 2020-03-01T12:00:00Z");
}

#[needs(shell, ptrace)]
#[slow]
#[test]
fn a_system_that_serves_at_any_date_gets_the_fixed_one() {
    let place = Place::with("subject.toml", super::sandbox::after("date -u +%F"));
    let ended = place
        .run("audit subject.toml --faults none --time-limit 1")
        .with(0);

    assert_eq!(place.file("nodes/0/n1.log").trim(), "2027-01-15");
    assert!(!ended.out.contains("2027"), "{}", ended.out);
}
