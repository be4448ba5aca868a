//! Tests the explanations of the plain checks of sets, counters and banks.

use tribunal_checkers::Answer::Valid;
use tribunal_checkers::Counterexample;

use crate::script::{counterexample, json, judge, sentences};

#[test]
fn the_last_read_of_a_set_has_what_was_acknowledged_and_nothing_else() {
    let script = "0 add 1; 0 add 2 -> info; 1 add 3 -> fail; 2 read -> [2,9]";
    let Counterexample::Elements {
        lost,
        unexpected,
        read,
        ..
    } = counterexample("set", script)
    else {
        panic!("elements are lost");
    };
    assert_eq!((lost, unexpected), (vec![json("1")], vec![json("9")]));
    assert_eq!(read, 6);
    insta::assert_snapshot!(sentences("set", script), @"
    client 2's read is missing 1 acknowledged element and contains 1 unexpected element
    Acknowledged or seen before the read began, but lost: 1.
    Returned, but never added: 9.
    ");
}

#[test]
fn a_read_of_a_counter_is_within_what_may_have_been_added() {
    let script = "0 add 3; 1 invoke dec 2; 2 invoke add 4; 5 add 90 -> fail; 3 read -> 8";
    insta::assert_snapshot!(sentences("counter", script), @"
    client 3's read returned 8, not between 1 and 7
    The additions acknowledged before the read, with all increments that may have taken effect, sum to 7, so it cannot return more.
    ");
}

#[test]
fn a_read_of_a_bank_has_the_total_and_what_the_transfers_allow() {
    // 5 have certainly moved from a to b, 7 may have, and 9 have not.
    let transfers = r#"
        0 transfer {"from":"a","to":"b","amount":5}
        0 transfer {"from":"a","to":"b","amount":7} -> info
        1 transfer {"from":"a","to":"b","amount":9} -> fail"#;
    let seen = |balances: &str| sentences("bank", format!("{transfers}; 2 read -> {balances}"));
    insta::assert_snapshot!(seen(r#"{"a":88,"b":105}"#), @"
    client 2's read returned a total of 193, not 200
    Transfers only move money, so the total is always 200. The read saw part of a transfer, or money was lost or created.
    No initial value was given, so this assumes 100 in each account at the start.
    ");
    insta::assert_snapshot!(seen(r#"{"a":79,"b":121}"#), @r#"
    client 2's read returned a balance of 79 for account "a"
    Given the transfers that completed before the read and those that may have taken effect during it, the balance must be between 88 and 95. Failed transfers do not count.
    Client 1's transfer {"amount" 9, "from" "a", "to" "b"} ended in `fail`. Had it taken effect, a linearization would exist.
    No initial value was given, so this assumes 100 in each account at the start.
    "#);
}

/// Checks transfers that have all ended when the read begins. Each has certainly taken effect, has failed, or may have
/// taken effect.
fn judged_one_by_one(transfers: &[(u8, i64)], a: i64) -> bool {
    let sum = |kept: &dyn Fn(u8, i64) -> bool| -> i64 {
        let kept = transfers
            .iter()
            .filter(|(outcome, amount)| kept(*outcome, *amount));
        kept.map(|(_, amount)| amount).sum()
    };
    let least = 100 + sum(&|outcome, amount| outcome == 0 || outcome == 1 && amount < 0);
    let most = 100 + sum(&|outcome, amount| outcome == 0 || outcome == 1 && amount > 0);
    (least..=most).contains(&a) && (0..=200).contains(&a)
}

proptest::proptest! {
    /// A single pass over the history gives the same result as adding up the transfers of each account.
    #[test]
    fn a_bank_is_judged_as_if_its_transfers_were_summed_up(
        transfers in proptest::collection::vec((0..3_u8, -40..41_i64), 0..8),
        a in -20..221_i64,
    ) {
        let mut script = String::new();
        for (process, (outcome, amount)) in transfers.iter().enumerate() {
            let (from, to) = if *amount < 0 { ("a", "b") } else { ("b", "a") };
            let value = format!(r#"{{"from":"{from}","to":"{to}","amount":{}}}"#, amount.abs());
            let kind = ["ok", "info", "fail"][usize::from(*outcome)];
            script += &format!("{process} invoke transfer {value}; {process} {kind} transfer {value}; ");
        }
        script += &format!("90 read -> {{\"a\":{a},\"b\":{}}}; ", 200 - a);
        let valid = judge("bank", &script).answer() == Valid;
        proptest::prop_assert_eq!(valid, judged_one_by_one(&transfers, a), "{}", script);
    }
}
