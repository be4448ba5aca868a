//! Audits take a project as it is: with fixed ports, a configuration file and relative paths.

use tribunal_test_needs::{needs, slow};

use crate::support::invocation::Place;

const SUBJECT: &str = include_str!("store.toml");
const AUDIT: &str = "audit store.toml --jobs 1 --rate 10 --clients 2 --time-limit 3 --shrink off";

fn project(subject: &str) -> Place {
    let place = Place::with("store.py", include_str!("store.py"));
    place.write("store.toml", subject);
    place
}

/// Returns the subject with more arguments for its nodes.
fn with_ports(ports: &str) -> String {
    SUBJECT.replace("\"{index}\"]", &format!("'{{index}}', {ports}]"))
}

#[needs(python3, ptrace)]
#[slow]
#[test]
fn fixed_ports_and_files_work_under_faults() {
    let schedule = "schedule = [
        { at = '0.5s', fault = 'partition', of = 'n2', for = '0.5s' },
        { at = '1.5s', fault = 'disk:lose', of = 'n2', for = '0.1s' },
        { at = '2s', fault = 'wipe', of = 'n2', for = '0.1s' },
    ]";
    let place = project(&format!("{schedule}\n{SUBJECT}"));
    place.run_all(&format!("0 {AUDIT} --virtual-time --nodes 3"));
}

#[needs(python3, ptrace)]
#[slow]
#[test]
fn nodes_are_given_the_learned_ports_of_others() {
    let subject = with_ports("'{index+9481}'").replace("{all as {index+9471}}", "{peers as PORT}");
    project(&subject).run_all(&format!("0 {AUDIT} --virtual-time --faults none"));
}

#[needs(python3, ptrace)]
#[slow]
#[test]
fn the_advice_for_ambiguous_ports_works() {
    let (subject, line) = (
        with_ports("'{index+9471}', '{index+8001}'"),
        "ports = [9471, 9472]",
    );
    project(&subject).run_all(&format!("69 {AUDIT} => {line}"));

    let stated = subject.replace("[node]", &format!("[node]\n{line}"));
    project(&stated).run_all(&format!("0 {AUDIT} --virtual-time --faults none"));
}

#[needs(python3)]
#[slow]
#[test]
fn partitions_that_cannot_cut_are_refused() {
    let audit = format!("69 {AUDIT} --real-time --faults partition");
    project(SUBJECT).run_all(&format!(
        "{audit} => (n1: 9471; n2: 9472); use `--virtual-time`"
    ));
}
