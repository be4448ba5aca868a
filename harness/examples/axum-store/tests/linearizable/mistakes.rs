//! An audit that proves nothing does not pass. These tests check Tribunal itself, and are not part of the example.

use std::time::Duration;

use super::*;

fn short() -> Audit<Store> {
    store()
        .faults("none")
        .time_limit(Duration::from_secs(1))
        .clients(2)
        .seeds(0..1)
}

#[track_caller]
fn assert_fails(audit: Audit<Store>, text: &str) {
    let failure = audit.run().unwrap_err();
    let words: Vec<_> = failure.split_whitespace().collect();
    assert!(words.join(" ").contains(text), "{failure}");
}

#[test]
fn a_later_audit_sees_the_outcome_of_an_earlier_one() {
    assert_eq!(short().run().unwrap().runs(), 1);
    assert_fails(
        short().args(["--unknown"]),
        "unexpected argument '--unknown'",
    );
    assert_fails(short().args(["{lisen}"]), "did you mean {listen}");
}

#[tokio::test]
async fn a_client_that_panics_fails_the_test() {
    let panics = async |client, op| {
        println!("this is not a reply");
        assert!(!matches!(op, Op::Get(2)), "no such key");
        call(client, op).await
    };
    assert_fails(short().client(panics), "panicked: no such key");
}

#[test]
fn writes_must_succeed_at_the_end() {
    let hangs = async |client, op| match op {
        Op::Put(_, 20..) => std::future::pending().await,
        op => call(client, op).await,
    };
    let audit = short().client(hangs).timeout(Duration::from_millis(100));
    assert_fails(audit, "no Put succeeded after all faults were healed");
}

#[test]
fn a_blocking_client_is_checked_against_the_spec() {
    let forgets = |_, _| Ok::<_, Box<dyn std::error::Error>>(None);
    assert_fails(short().blocking_client(forgets), "the Spec returns Some(");
}
