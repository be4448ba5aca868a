//! Compares every level, with every precedence, with its definition, on small random histories.

mod brute_force;
mod random;

use std::collections::BTreeMap;

use tribunal_histories::synthetic::ANOMALIES;
use tribunal_histories::{History, Invalid, Synthesis, SyntheticModel, Value};

use super::budget::Budget;
use super::levels::Levels;
use super::precedence::PrecedenceEdges;
use super::strong::LevelOutcome;
use super::weak::{Guarantee, Method, Weak};
use super::{Objects, REGISTERS, store};
use crate::isolation::{Isolation, LEVELS, Level, Precedence};
use random::Random;

/// Returns how many histories are tried. `TRANSACTIONS` in the environment asks for more.
fn count() -> u64 {
    std::env::var("TRANSACTIONS").map_or(2_000, |count| count.parse().expect("a number"))
}

fn agrees(objects: Objects) {
    let mut random = Random(0);
    // The test proves nothing about a level that is never broken, or an anomaly that never occurs.
    let mut broken = [0; LEVELS.len()];
    let mut without_promise = [0; Guarantee::ALL.len()];
    let mut anomalies: BTreeMap<&str, u64> = BTreeMap::new();

    for number in 0..count() {
        let (txns, history) = random::history(&mut random, objects);
        let expected = brute_force::judge(&txns, objects);
        let Ok(store) = store::read(&history, objects, store::Start::of(&Value::Nil), &|| false)
        else {
            panic!("history {number} is none");
        };
        for anomaly in &store.anomalies {
            *anomalies.entry(anomaly.kind.name()).or_default() += 1;
        }

        // Histories without times only have sessions.
        let strongest = match number % 4 {
            0 => Precedence::Session,
            _ => Precedence::RealTime,
        };
        let mut levels = Levels::new((&history, &store), objects, strongest, &[], &|| false);
        levels.judge_all();
        let place = |what: &str| format!("history {number}: {what}\n{}", shown(&history));
        for (precedence, of_order) in Precedence::ALL.into_iter().zip(expected.levels) {
            if precedence > strongest {
                continue;
            }
            for (info, expected) in LEVELS.iter().zip(of_order) {
                broken[info.level as usize] += u64::from(!expected);
                let found = levels.holds(precedence, info.level);
                let what = format!("{} {precedence:?}", info.name);
                assert_eq!(found, Some(expected), "{}", place(&what));
            }
        }
        let expected = { Guarantee::ALL.iter() }.zip(expected.guarantees);
        for (place_of, ((guarantee, name), expected)) in expected.enumerate() {
            // Guarantees are only about committed transactions.
            if !levels
                .holds(Precedence::None, Level::ReadCommitted)
                .unwrap_or(false)
            {
                continue;
            }
            without_promise[place_of] += u64::from(!expected);
            assert_eq!(levels.has(*guarantee), Some(expected), "{}", place(name));
        }
    }

    let kinds: &[&str] = match objects {
        Objects::Lists => &["duplicate-elements", "incompatible-order", "unwritten read"],
        Objects::Registers => &["unwritten read"],
    };
    for kind in kinds
        .iter()
        .chain(&["G1a", "G1b", "internal", "future-read"])
    {
        assert!(
            anomalies.contains_key(kind),
            "{kind} is not in {anomalies:?}"
        );
    }
    let has_writes_in_order = usize::from(objects == Objects::Registers);
    assert!(!broken[has_writes_in_order..].contains(&0), "{broken:?}");
    assert!(!without_promise.contains(&0), "{without_promise:?}");
}

fn shown(history: &History) -> String {
    let lines = history
        .records()
        .map(|event| format!("{} {:?} {}", event.process, event.kind, event.value));
    lines.collect::<Vec<_>>().join("\n")
}

#[test]
fn lists_are_judged_as_the_definitions_say() {
    agrees(Objects::Lists);
}

#[test]
fn registers_are_judged_as_the_definitions_say() {
    agrees(Objects::Registers);
}

#[test]
fn a_requested_level_gets_the_same_answer_by_every_method() {
    let (mut random, budget) = (Random(1), Budget::unlimited(&|| false));
    for (number, objects) in
        (0..count()).zip([Objects::Lists, Objects::Registers].into_iter().cycle())
    {
        let (txns, history) = random::history(&mut random, objects);
        let expected = brute_force::judge(&txns, objects).levels;
        let start = store::Start::of(&Value::Nil);
        let store = store::read(&history, objects, start, &|| false)
            .ok()
            .unwrap();

        let (level, precedence) = (
            LEVELS[number as usize % 9].level,
            Precedence::ALL[number as usize / 18 % 3],
        );
        let asked = [Isolation { level, precedence }];
        let mut levels = Levels::new(
            (&history, &store),
            objects,
            Precedence::RealTime,
            &asked,
            &|| false,
        );
        levels.judge_all();
        let holds = expected[precedence as usize][level as usize];
        assert_eq!(
            levels.holds(precedence, level),
            Some(holds),
            "{}",
            shown(&history)
        );

        let order = PrecedenceEdges::of(&store, precedence);
        for level in [Level::ReadAtomic, Level::Causal]
            .into_iter()
            .filter(|_| store.anomalies.is_empty())
        {
            for method in [Method::Clocks, Method::Bits] {
                let weak = Weak {
                    store: &store,
                    objects,
                    order: &order,
                    budget: &budget,
                    method,
                };
                let holds = matches!(weak.judge(level), LevelOutcome::Holds(_));
                assert_eq!(
                    holds,
                    expected[precedence as usize][level as usize],
                    "{level} {precedence:?}\n{}",
                    shown(&history)
                );
            }
        }
    }
}

#[test]
fn an_excerpt_changes_no_answer() {
    let mut excerpts = 0;
    for (seed, anomaly) in (0..32).zip(ANOMALIES.iter().cycle()) {
        let model = SyntheticModel::named(REGISTERS).unwrap();
        let synthesis = Synthesis {
            invalid: Some(Invalid::Late),
            crashed: seed % 2 * 10,
            anomaly,
            seed,
            ..Synthesis::new(model, 1_500)
        };
        let history = synthesis.history();
        let Ok(store) = store::read(
            &history,
            Objects::Registers,
            store::Start::of(&Value::Nil),
            &|| false,
        ) else {
            panic!("history {seed} is none");
        };

        let strongest = Precedence::RealTime;
        let levels = || {
            Levels::new(
                (&history, &store),
                Objects::Registers,
                strongest,
                &[],
                &|| false,
            )
        };
        let (mut with, mut without) = (levels(), levels());
        excerpts += usize::from(without.drop_excerpt());
        with.judge_all();
        without.judge_all();

        for precedence in Precedence::ALL {
            for info in &LEVELS {
                let holds = |levels: &Levels<'_>| levels.holds(precedence, info.level);
                assert_eq!(holds(&with), holds(&without), "{seed}: {}", info.name);
            }
        }
    }
    assert!(excerpts >= 10, "{excerpts}");
}
