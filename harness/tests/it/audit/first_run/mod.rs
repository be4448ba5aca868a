//! The first run finds mistakes in the subject file, and gives no advice that its history contradicts.

use tribunal_test_needs::{needs, slow};

use crate::support::invocation::{Ended, Place};

fn audit(habit: &str, (node, client): (&str, &str), flags: &str) -> Ended {
    let place = Place::with("store.py", include_str!("store.py"));
    let file = format!(
        r#"nodes = 2
        [node]
        command = ["python3", "-S", "{{here}}/store.py", "{{index}}", "{{listen}}", "{{all.n1}}", "{habit}"]
        {node}
        [client]
        http = "{{host}}:{{port}}"
        {client}
        [operation]
        read = {{ request = ["GET", "/{{key}}"] }}
        write = {{ request = ["PUT", "/{{key}}"], body = "{{value}}" }}"#
    );
    place.write("store.toml", file);
    place.run(&format!("audit store.toml --virtual-time -j 1 --faults none --time-limit 2 --rate 30 --shrink off {flags}"))
}

#[needs(python3, ptrace)]
#[slow]
#[test]
fn an_operation_that_never_works_ends_the_audit() {
    audit("typed", ("", ""), "--seeds 0..9")
        .with(2)
        .says("{value as text}")
        .says(" 1 seed ");
}

#[needs(python3, ptrace)]
#[slow]
#[test]
fn an_error_that_takes_effect_is_not_definite() {
    let unlisted = audit("unsure", ("", ""), "")
        .with(0)
        .says("some took effect");
    assert!(!unlisted.out.contains("definite = "), "{}", unlisted.out);
    audit("unsure", ("", "definite = [500]"), "")
        .with(1)
        .says("This depends on `definite`");
}

#[needs(python3, ptrace)]
#[slow]
#[test]
fn nodes_that_form_no_cluster_are_named_as_the_cause() {
    audit("alone", ("", ""), "")
        .with(1)
        .says("exchanged no message");
    audit("late", ("wait_for_first = true", ""), "").with(0);
}
