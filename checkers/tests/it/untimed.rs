//! Long histories of transactions without times, which clocks and a guess of the order have to judge.

use std::cell::Cell;

use tribunal_checkers::{Answer, CheckRequest, Verdict, check_history};
use tribunal_histories::format::read_history;
use tribunal_histories::random::Random;
use tribunal_histories::{BuildOptions, Format};

const SESSIONS: usize = 20;
const KEYS: usize = 100;

/// Returns a serial execution in Plume's format, one session after another.
fn serial(seed: u64) -> String {
    let (mut random, mut versions) = (Random::new(seed), [0; KEYS]);
    let mut sessions = vec![String::new(); SESSIONS];

    for number in 0..3_000 {
        let session = random.index(SESSIONS);
        for _ in 0..=random.index(4) {
            let (key, step) = (random.index(KEYS), random.index(2));
            versions[key] += step;
            let (step, value) = (["r", "w"][step], versions[key]);
            sessions[session] += &format!("{step}({key},{value},{session},{number})\n");
        }
    }
    sessions.concat()
}

/// Returns the verdict, and how often the checker asked whether to stop, which grows with its work.
fn judged(text: &str, level: &str) -> (Verdict, usize) {
    let loaded = read_history(text.as_bytes(), None, BuildOptions::default()).unwrap();
    let request = CheckRequest {
        isolation: Some(level.parse().unwrap()),
        ..CheckRequest::new("txn-rw-register")
    };

    let asked = Cell::new(0);
    let stop = || asked.replace(asked.get() + 1) == usize::MAX;
    let verdict = check_history(&loaded.history, &request.of_format(Format::Plume), &stop);
    (verdict.unwrap(), asked.get())
}

#[test]
fn an_anomaly_breaks_its_level_and_no_weaker_one() {
    let levels = [
        "read-committed",
        "mav",
        "read-atomic",
        "causal",
        "psi",
        "serializable",
    ];
    // Each breaks the level after the one at its own index. The last is no anomaly.
    let anomalies = [
        "w(x,1,0,9001) w(y,1,0,9001) r(x,1,1,9002) r(y,0,1,9002)",
        "w(x,1,0,9001) w(y,1,0,9001) r(y,0,1,9002) r(x,1,1,9002)",
        "w(x,1,0,9001) r(x,1,1,9002) w(y,1,1,9002) r(y,1,2,9003) r(x,0,2,9003)",
        "r(x,0,0,9001) w(x,1,0,9001) r(x,0,1,9002) w(x,2,1,9002)",
        "r(x,0,0,9001) w(y,1,0,9001) r(y,0,1,9002) w(x,1,1,9002)",
        "",
    ];

    for (seed, anomaly) in anomalies.iter().enumerate() {
        let text = serial(seed as u64) + &anomaly.replace(' ', "\n");
        for (index, level) in levels.iter().enumerate().skip(seed).take(2) {
            let (verdict, _) = judged(&text, &format!("strong-session-{level}"));
            let expected = if index > seed {
                Answer::Invalid
            } else {
                Answer::Valid
            };
            assert_eq!(verdict.answer(), expected, "{level}: {anomaly}");
        }
    }
}

#[test]
fn a_weak_level_waits_for_no_search() {
    let text = serial(7);
    for level in ["read-committed", "strong-session-read-atomic", "causal"] {
        let (verdict, work) = judged(&text, level);
        assert_eq!(verdict.answer(), Answer::Valid);
        assert!(work < 20, "{level}: {work}");
    }
}

#[test]
fn a_serial_order_is_found_in_few_rounds() {
    for seed in 10..13 {
        let (verdict, work) = judged(&serial(seed), "strong-session-serializable");
        assert_eq!(verdict.answer(), Answer::Valid);
        assert!(work < 200, "{seed}: {work}");
    }
}
