//! Files without real time: completions without invocations, and dbcop's sessions.

use tribunal_checkers::{Answer, CheckError, Counterexample, Judgement};

use crate::script::judge_file;

#[test]
fn only_final_reads_are_taken_to_come_last() {
    let counter = |last: &str| {
        format!(
            "{{:type :ok, :f :read, :value 3}}\n{{:type :ok, :f :add, :value 4}}\n{{:type :ok, :f :add, :value -1}}\n{{:type :ok, :f :read, {last}}}"
        )
    };
    let right = judge_file("pn-counter", &counter(":final? true, :value 3")).unwrap();
    assert_eq!(right.answer(), Answer::Valid);

    let wrong = judge_file("pn-counter", &counter(":final? true, :value 4")).unwrap();
    let Judgement::Invalid {
        counterexample: Counterexample::OutOfBounds { read, .. },
    } = wrong.judgement
    else {
        panic!("{wrong:?}");
    };
    assert_eq!(read, 6);

    let unmarked = judge_file("pn-counter", &counter(":value 4"));
    assert!(matches!(unmarked, Err(CheckError::NoRealTime { .. })));
}

#[test]
fn checkers_that_need_no_order_accept_completions() {
    let ok = |function: &str, value: &str| {
        format!("{{:process 0, :type :ok, :f :{function}, :value {value}}}\n")
    };
    for (checker, text, expected) in [
        (
            "unique-ids",
            ok("generate", "1") + &ok("generate", "2"),
            Answer::Valid,
        ),
        (
            "unique-ids",
            ok("generate", "1") + &ok("generate", "1"),
            Answer::Invalid,
        ),
        (
            "bank",
            ok("read", "[95 105]") + &ok("transfer", "{:from 0, :to 1, :amount 5}"),
            Answer::Valid,
        ),
        (
            "bank",
            ok("read", "[100 100]") + &ok("read", "[95 100]"),
            Answer::Invalid,
        ),
        (
            "set-full",
            ok("read", "[2]") + &ok("add", "2") + &ok("final-read", "[2]"),
            Answer::Valid,
        ),
        (
            "set-full",
            ok("add", "1") + &ok("add", "2") + &ok("final-read", "[2]"),
            Answer::Invalid,
        ),
        (
            "total-queue",
            ok("dequeue", "1") + &ok("enqueue", "1") + &ok("drain", "[]"),
            Answer::Valid,
        ),
        (
            "total-queue",
            ok("enqueue", "1") + &ok("drain", "[]"),
            Answer::Invalid,
        ),
    ] {
        assert_eq!(
            judge_file(checker, &text).unwrap().answer(),
            expected,
            "{checker}: {text}"
        );
    }
}

#[test]
fn a_question_mark_of_dbcop_is_the_state_before_all_writes() {
    for (text, expected) in [
        ("[x:=0] [x==?]", Answer::Invalid),
        ("[x:=0] [x==0]", Answer::Valid),
        ("[x==?] [x:=0] [y==0]", Answer::Valid),
    ] {
        assert_eq!(
            judge_file("txn-rw-register", text).unwrap().answer(),
            expected,
            "{text}"
        );
    }
}
