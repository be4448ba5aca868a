//! Annealing on histories that are too wide for the other searches. `tests/agreement.rs` compares it with brute force.

use tribunal_histories::{Invalid, Synthesis, SyntheticModel};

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

/// Returns whether a legal order is found of what 25 clients did to an object with a few values.
fn is_found<M: Model + 'static>(seed: u64, invalid: Option<Invalid>) -> bool {
    let synthesis = Synthesis {
        concurrency: 25,
        unique: false,
        crashed: seed * 10,
        invalid,
        seed,
        ..Synthesis::new(SyntheticModel::named(M::NAME).unwrap(), 300)
    };
    let history = synthesis.history();
    let model = model_of::<M>(&CheckRequest::new(M::NAME)).unwrap();
    let split = split(&model, &history).unwrap();
    let partition = &split.partitions[0];
    let positions: Vec<_> = history.invocations().collect();

    let rounds = std::cell::Cell::new(0);
    let stop = || rounds.replace(rounds.get() + 1) > 2_000;
    let order = match M::NAME {
        Stack::NAME => of_stack(split.records(partition), &stop),
        _ => of_registers(
            &model,
            &calls(&model, &history, positions.into_iter()),
            &stop,
        ),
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
        assert!(is_found::<Stack>(seed, None), "{seed}");
        assert!(is_found::<CasRegister>(seed, None), "{seed}");
        assert!(is_found::<LinearizableSet>(seed, None), "{seed}");
    }
    assert!(!is_found::<CasRegister>(0, Some(Invalid::Late)));
}

#[test]
fn transfers_find_their_places_between_reads() {
    // Each call takes effect at its index, and overlaps about twenty others.
    let (mut noise, mut balances, mut calls) = (Noise::default(), vec![0; 4], Vec::new());
    for index in 0..400 {
        let (from, amount) = (noise.below(4), 1 + noise.below(5) as i64);
        let to = (from + 1 + noise.below(3)) % 4;
        let step = if noise.below(2) == 0 {
            (balances[from], balances[to]) = (balances[from] - amount, balances[to] + amount);
            Step::Update(vec![(from, -amount), (to, amount)])
        } else {
            Step::Read(balances.clone())
        };
        let (invoked, returned) = (
            20 + index - noise.below(20) as u32,
            21 + index + noise.below(20) as u32,
        );
        calls.push((
            Span {
                invoked: 2 * invoked,
                returned: 2 * returned + 1,
            },
            step,
        ));
    }
    calls.sort_by_key(|(span, _)| span.invoked);
    let (spans, steps): (Vec<_>, Vec<_>) = calls.into_iter().unzip();

    let mut accounts = Accounts::new(steps, &[i64::MIN; 4], Vec::new());
    let first = first_order(&spans);
    let order = anneal(&mut accounts, &spans, first.clone(), &|| false);
    assert!(order.is_some_and(|order| order != first && order.len() == 400));
}
