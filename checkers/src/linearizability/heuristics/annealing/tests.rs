//! Annealing on histories that are too wide for the other searches. The cross-check compares it with brute force.

use tribunal_histories::{Invalid, Synthesis, SyntheticModel};

use super::effort::Effort;
use super::noise::Noise;
use super::object::Span;
use super::search::{anneal, first_order};
use super::sums::{Accounts, Step};
use super::{of_registers, of_stack};
use crate::linearizability::model_of;
use crate::linearizability::partition::{calls, split};
use crate::linearizability::verification::Verifier;
use crate::model::{CasRegister, LinearizableSet, Model, Stack};
use crate::request::CheckRequest;

const WORK: u64 = 200_000_000;

/// Returns whether a legal order is found of what 25 clients did to an object with a few values.
fn is_found<M: Model + 'static>(operations: u64, seed: u64, invalid: Option<Invalid>) -> bool {
    let synthesis = Synthesis {
        concurrency: 25,
        unique: false,
        crashed: seed * 10,
        invalid,
        seed,
        ..Synthesis::new(SyntheticModel::named(M::NAME).unwrap(), operations)
    };
    let history = synthesis.history();
    let model = model_of::<M>(&CheckRequest::new(M::NAME)).unwrap();
    let split = split(&model, &history).unwrap();
    let partition = &split.partitions[0];
    let positions: Vec<_> = history.invocations().collect();

    let rounds = std::cell::Cell::new(0);
    let stop = || rounds.replace(rounds.get() + 1) > 7 * operations;
    let order = match M::NAME {
        Stack::NAME => of_stack(split.records(partition), WORK, &stop),
        _ => of_registers(&model, &calls(&model, &history, &positions), WORK, &stop),
    };
    let verify = |order: &Vec<u32>| {
        Verifier::new(&model, &history).verify(split.op_records(partition), order)
    };
    order
        .inspect(|order| assert_eq!(verify(order), Ok(())))
        .is_some()
}

#[test]
fn orders_of_many_clients_are_found_where_there_are_some() {
    for seed in 0..3 {
        assert!(is_found::<Stack>(300, seed, None), "{seed}");
        assert!(is_found::<CasRegister>(300, seed, None), "{seed}");
        assert!(is_found::<LinearizableSet>(300, seed, None), "{seed}");
    }
    assert!(!is_found::<CasRegister>(300, 0, Some(Invalid::Late)));
}

#[test]
fn wrong_pairs_of_a_long_stack_find_each_other() {
    assert!(is_found::<Stack>(3_000, 0, None));
}

#[test]
fn only_a_try_that_came_close_is_repeated() {
    let tries = |work: u64, wrong: usize| {
        let mut tries = 0;
        Effort::new(WORK).retry(|effort| {
            tries += 1;
            effort.fail(work, wrong);
            None::<()>
        });
        tries
    };
    assert_eq!(tries(1_000, 1), 3);
    assert_eq!(tries(1_000, 50), 1);
    assert_eq!(tries(u64::MAX, 1), 1);
}

/// Returns the calls of many clients on some accounts. Each call takes effect at its index, and overlaps about `width`
/// others. With one account, an update adds to it or takes from it.
fn updates_and_reads(accounts: usize, count: u32, width: u32) -> (Vec<Span>, Vec<Step>) {
    let (mut noise, mut balances, mut calls) = (Noise::default(), vec![0; accounts], Vec::new());
    for index in 0..count {
        let (from, amount) = (noise.below(accounts), 1 + noise.below(5) as i64);
        let to = (from + 1 + noise.below(accounts - 1)) % accounts;
        let mut changes = vec![(from, -amount), (to, amount)];
        if accounts == 1 {
            changes.remove(noise.below(2));
        }
        let step = if noise.below(2) == 0 {
            for (account, by) in &changes {
                balances[*account] += by;
            }
            Step::Update(changes)
        } else {
            Step::Read(balances.clone())
        };

        let mut some = || noise.below(width as usize) as u32;
        let span = Span {
            invoked: 2 * (width + index - some()),
            returned: 2 * (width + index + some()) + 3,
        };
        calls.push((span, step));
    }
    calls.sort_by_key(|(span, _)| span.invoked);
    calls.into_iter().unzip()
}

#[test]
fn updates_find_their_places_between_reads() {
    for (accounts, count, width) in [(4, 400, 20), (1, 2_000, 40)] {
        let (spans, steps) = updates_and_reads(accounts, count, width);
        let mut object = Accounts::new(steps, &vec![i64::MIN; accounts], Vec::new());
        let effort = &mut Effort::new(WORK);
        let order = anneal(&mut object, &spans, first_order(&spans), effort, &|| false).unwrap();
        assert_eq!(order.len(), spans.len());

        let (_, steps) = updates_and_reads(accounts, count, width);
        let mut balances = vec![0; accounts];
        for call in order {
            match &steps[call as usize] {
                Step::Update(changes) => {
                    for (account, by) in changes {
                        balances[*account] += by;
                    }
                }
                Step::Read(found) => assert_eq!(*found, balances),
            }
        }
    }
}
