//! Compares the checkers of eventually consistent objects (`set-full`, `pn-counter`), identifiers and echoes with their
//! definitions, which are implemented here without regard to speed.

use proptest::prelude::*;
use tribunal_checkers::Answer::{self, Invalid, Unknown, Valid};
use tribunal_checkers::Counterexample;

use crate::script::{counterexample, expect, json, judge, sentences};

/// 1 and 2 are acknowledged, the outcome of 3 is unknown, and 4 failed.
const ADDS: &str = "0 add 1; 0 add 2; 0 add 3 -> info; 1 add 4 -> fail";

#[test]
fn a_full_set_may_be_behind_until_the_end() {
    // Final reads are marked, so the others may lack elements.
    let named = format!("{ADDS}; 5 read -> [1]; 6 read -> []; 8 final-read -> [1,2]");
    insta::assert_snapshot!(sentences("set-full", named), @"
    the only final read returned all 2 elements, without duplicates
    2 elements were stale, for 0.0 ms (median) and 0.0 ms (maximum)
    ");
    let twice = format!("{ADDS}; 5 read -> [1,2,2]");
    insta::assert_snapshot!(sentences("set-full", &twice), @"
    client 5's read contains 1 duplicated element
    Returned more than once: 2.
    ");
    let Counterexample::Elements { duplicated, .. } = counterexample("set-full", twice) else {
        panic!("an element is there twice");
    };
    assert_eq!(duplicated, [json("2")]);
}

#[test]
fn a_counter_at_the_end_is_a_sum_of_what_may_have_happened() {
    // 5 is certain, and 3 and -1 are possible.
    let adds = "0 add 5; 0 add 3 -> info; 1 add -1 -> info; 2 add 50 -> fail";
    let read = |value: i64| format!("{adds}; 7 final-read -> {value}");
    for value in -3..60 {
        let is_sum = [4, 5, 7, 8].contains(&value);
        let answer = if is_sum { Valid } else { Invalid };
        expect(answer, "pn-counter", read(value));
    }
    insta::assert_snapshot!(sentences("pn-counter", read(6)), @"
    client 7's read returned 6, which is not a possible sum of the additions
    No subset of the indeterminate additions, together with the acknowledged ones, sums to 6.
    ");
    expect(Unknown, "pn-counter", adds);
}

#[test]
fn identifiers_are_given_once_and_echoes_are_what_was_sent() {
    let twice = "0 invoke generate; 1 generate -> 7; 0 ok generate 7";
    insta::assert_snapshot!(sentences("unique-ids", twice), @"
    the ID 7 was generated twice
    Client 0 and later client 1 both received 7, but IDs must be unique.
    ");
    insta::assert_snapshot!(sentences("echo", r#"echo "hm" -> null"#), @r#"
    client 0 sent "hm" but received nil
    The reply must equal the request, "hm".
    "#);
}

/// An operation of a small history: what it does, how it ends, and when it begins and ends.
#[derive(Clone, Debug)]
struct Operation<T> {
    what: T,
    end: &'static str,
    begins: usize,
    returns: usize,
}

fn operations<T: Clone + std::fmt::Debug + 'static>(
    what: impl Strategy<Value = T> + 'static,
) -> impl Strategy<Value = Vec<Operation<T>>> {
    let end = proptest::sample::select(vec!["ok", "ok", "ok", "info", "fail"]);
    let operation =
        (what, end, 0_usize..12, 1_usize..6).prop_map(|(what, end, begins, length)| Operation {
            what,
            end,
            begins,
            returns: begins + length,
        });
    proptest::collection::vec(operation, 1..8)
}

/// Returns the operations with positions as times, and the script of the history. Each operation has its own process.
/// `words` returns the text of an operation at its beginning and at its success.
fn placed<T: Clone>(
    operations: &[Operation<T>],
    words: impl Fn(&T) -> [String; 2],
) -> (Vec<Operation<T>>, String) {
    let times = operations
        .iter()
        .enumerate()
        .flat_map(|(number, it)| [(it.begins, false, number), (it.returns, true, number)]);
    let mut events: Vec<_> = times.collect();
    events.sort_unstable();
    let mut placed = operations.to_vec();
    let mut script = String::new();

    for (position, (_, returns, number)) in events.into_iter().enumerate() {
        let operation = &mut placed[number];
        let [begins, succeeds] = words(&operation.what);
        let (kind, words) = match (returns, operation.end) {
            (false, _) => ("invoke", begins),
            (true, "ok") => ("ok", succeeds),
            (true, end) => (end, begins),
        };
        script += &format!("{number} {kind} {words}; ");
        if returns {
            operation.returns = position;
        } else {
            operation.begins = position;
        }
    }
    (placed, script)
}

/// An operation on a growing object: an addition, or a read that may be marked as final.
#[derive(Clone, Debug)]
enum Step<R> {
    Add(i64),
    Read(R, bool),
}

impl<R: std::fmt::Debug> Step<R> {
    fn words(&self) -> [String; 2] {
        match self {
            Self::Add(added) => [format!("add {added}"), format!("add {added}")],
            Self::Read(seen, is_final) => {
                let name = if *is_final { "final-read" } else { "read" };
                [name.to_owned(), format!("{name} {seen:?}")]
            }
        }
    }
}

type Grown<R> = Operation<Step<R>>;
type Additions<'a, R> = Vec<(&'a Grown<R>, i64)>;
type Reads<'a, R> = Vec<(&'a Grown<R>, &'a R, bool)>;

/// Returns the additions, and the answered reads, each with whether it is final. If no read is marked as final, the
/// last one is.
fn parts<R>(operations: &[Grown<R>]) -> (Additions<'_, R>, Reads<'_, R>) {
    let adds = operations.iter().filter_map(|add| match add.what {
        Step::Add(added) => Some((add, added)),
        Step::Read(..) => None,
    });
    let adds: Vec<_> = adds.collect();
    let says_so = |step: &Operation<_>| matches!(step.what, Step::Read(_, true));
    let do_any_say_so = operations.iter().any(says_so);
    let are_read = operations.iter().filter_map(|read| {
        let is_read = matches!(read.what, Step::Read(..)) && read.end == "ok";
        is_read.then_some(read.begins)
    });
    let last = are_read.max();
    let reads = operations.iter().filter_map(|read| match &read.what {
        Step::Read(seen, is_final) if read.end == "ok" => {
            let is_last = if do_any_say_so {
                *is_final
            } else {
                last == Some(read.begins)
            };
            Some((read, seen, is_last))
        }
        _ => None,
    });
    let reads = reads.collect();
    (adds, reads)
}

fn set_by_definition(operations: &[Grown<Vec<i64>>]) -> Answer {
    let (adds, reads) = parts(operations);
    let known_before = |element: i64, position: usize| {
        let added = adds
            .iter()
            .any(|(add, added)| *added == element && add.end == "ok" && add.returns < position);
        let seen = reads
            .iter()
            .any(|(read, seen, _)| seen.contains(&element) && read.returns < position);
        added || seen
    };

    for (read, seen, is_last) in &reads {
        for element in 0..12 {
            let count = seen.iter().filter(|other| **other == element).count();
            let possible = adds.iter().any(|(add, added)| {
                *added == element && add.end != "fail" && add.begins < read.returns
            });
            let wanted = *is_last && known_before(element, read.begins);
            if count > 1 || count > 0 && !possible || count == 0 && wanted {
                return Invalid;
            }
        }
    }
    if reads
        .iter()
        .any(|(_, seen, is_last)| *is_last && !seen.is_empty())
    {
        Valid
    } else {
        Unknown
    }
}

fn counter_by_definition(operations: &[Grown<i64>]) -> Answer {
    let (adds, mut reads) = parts(operations);
    // An unmarked last read is final only if all additions had ended.
    let is_over =
        |add: &Operation<_>, by: usize| add.begins < by && (add.end != "ok" || add.returns < by);
    let says_so = |step: &Operation<_>| matches!(step.what, Step::Read(_, true));
    if !operations.iter().any(says_so) {
        for (read, _, is_last) in &mut reads {
            *is_last &= adds.iter().all(|(add, _)| is_over(add, read.begins));
        }
    }

    // A subset of the additions explains a final read if it has all acknowledged ones, no failed ones, and the right
    // sum.
    let explains = |chosen: usize, value: i64| {
        let mut sum = 0;
        for (index, (add, amount)) in adds.iter().enumerate() {
            let is_chosen = chosen >> index & 1 == 1;
            if add.end == "ok" && !is_chosen || add.end == "fail" && is_chosen {
                return false;
            }
            sum += if is_chosen { *amount } else { 0 };
        }
        sum == value
    };
    for (read, value, is_last) in &reads {
        if *is_last && !(0..1 << adds.len()).any(|chosen| explains(chosen, **value)) {
            return Invalid;
        }
        // Before the end, only the limits are checked.
        let begun = adds.iter().filter_map(|(add, amount)| {
            (add.end != "fail" && add.begins < read.returns).then_some(*amount)
        });
        let least: i64 = begun.clone().filter(|amount| *amount < 0).sum();
        let most: i64 = begun.filter(|amount| *amount > 0).sum();
        if !(least..=most).contains(*value) {
            return Invalid;
        }
    }
    let is_read = reads.iter().any(|(.., is_last)| *is_last);
    let is_added = adds.iter().any(|(add, _)| add.end == "ok");
    if is_read && is_added { Valid } else { Unknown }
}

/// Judges the results of successful operations by the definition.
fn plain_by_definition<T: Copy>(
    placed: &[Operation<T>],
    are_right: impl Fn(&[T]) -> bool,
) -> Answer {
    let succeeded = placed.iter().filter(|operation| operation.end == "ok");
    let succeeded: Vec<_> = succeeded.map(|operation| operation.what).collect();
    match &succeeded[..] {
        [] => Unknown,
        all if are_right(all) => Valid,
        _ => Invalid,
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 4_000, ..ProptestConfig::default() })]

    #[test]
    fn the_full_set_agrees_with_the_definition(
        mut operations in operations(prop_oneof![
            Just(Step::Add(0)),
            (proptest::collection::vec(0_i64..4, 0..4), any::<bool>()).prop_map(|(seen, is_final)| Step::Read(seen, is_final)),
        ]),
    ) {
        // Each element is added once.
        for (number, operation) in (0..).zip(&mut operations) {
            if let Step::Add(added) = &mut operation.what {
                *added = number;
            }
        }
        let (placed, script) = placed(&operations, Step::words);
        prop_assert_eq!(judge("set-full", &script).answer(), set_by_definition(&placed), "{}", script);
    }

    #[test]
    fn the_counter_agrees_with_the_definition(
        operations in operations(prop_oneof![
            (-3_i64..4).prop_map(Step::Add),
            (-6_i64..9, any::<bool>()).prop_map(|(value, is_final)| Step::Read(value, is_final)),
        ]),
    ) {
        let (placed, script) = placed(&operations, Step::words);
        prop_assert_eq!(judge("pn-counter", &script).answer(), counter_by_definition(&placed), "{}", script);
    }

    #[test]
    fn identifiers_agree_with_the_definition(operations in operations(0_u8..6)) {
        let (placed, script) = placed(&operations, |id| ["generate".to_owned(), format!("generate {id}")]);
        let expected = plain_by_definition(&placed, |ids| (1..ids.len()).all(|place| !ids[..place].contains(&ids[place])));
        prop_assert_eq!(judge("unique-ids", &script).answer(), expected, "{}", script);
    }

    #[test]
    fn echoes_agree_with_the_definition(operations in operations((0_u8..3, 0_u8..3))) {
        let (placed, script) = placed(&operations, |(sent, came)| [sent, came].map(|value| format!("echo {value}")));
        let expected = plain_by_definition(&placed, |echoes| echoes.iter().all(|(sent, came)| sent == came));
        prop_assert_eq!(judge("echo", &script).answer(), expected, "{}", script);
    }
}

#[test]
fn a_lost_message_of_a_log_is_explained() {
    let script = r#"
        10 send [["send","a",1]] -> [["send","a",[0,1]]]
        11 send [["send","a",2]] -> [["send","a",[2,2]]]
        12 send [["send","a",3]] -> [["send","a",[5,3]]]
        1 poll [["poll"]] -> [["poll",{"a":[[0,1],[5,3]]}]]"#;
    insta::assert_snapshot!(sentences("kafka", script), @r#"
    lost-write: message 2, which client 11 sent to log "a", was lost
    It was committed at offset 2, and client 1 polled up to offset 5, but no poll returned it.
    Other anomalies in this history: int-poll-skip.
    "#);
}
