//! Judges levels by their definitions, and tries every order. This is slow and short, and shares nothing with the
//! checker.
//!
//! A level holds if the transactions have a total order that respects the required precedence and all reads, and in
//! which nobody reads a write if a later one was visible to them (Biswas and Enea, OOPSLA 2019). Levels differ in what
//! is visible.
//!
//! For example, T1 appends 1 and 2 to x, and T2 reads `[2]`. In the order T1, T2, the states of x are `[]` and `[1 2]`.
//! In the order T2, T1, the only state that T2 can read is `[]`. `[2]` is none of these, so no level above read
//! uncommitted holds.

use tribunal_histories::Outcome;

use super::random::{Found, Step, Transaction};
use crate::isolation::{LEVELS, Level, Precedence};
use crate::transactions::objects::Objects;
use crate::transactions::weak::Guarantee;

/// A set of transactions, one bit for each.
type Set = u32;

fn members(set: Set) -> impl Iterator<Item = usize> {
    (0..Set::BITS as usize).filter(move |txn| set >> txn & 1 == 1)
}

/// The levels that hold with each precedence, and the guarantees of sessions.
#[derive(Debug, Default, PartialEq)]
pub(super) struct Holds {
    pub(super) levels: [[bool; LEVELS.len()]; Precedence::ALL.len()],
    pub(super) guarantees: [bool; Guarantee::ALL.len()],
}

impl Holds {
    fn is_all(&self) -> bool {
        self.levels.iter().flatten().all(|holds| *holds) && self.guarantees.iter().all(|it| *it)
    }
}

/// Tries every order of all committed transactions.
pub(super) fn judge(txns: &[Transaction], objects: Objects) -> Holds {
    let all = Definitions {
        txns,
        objects,
        shown: (0..KEYS).map(|key| shown(txns, key)).collect(),
    };
    let mut holds = Holds::default();
    let with_outcome = |outcome| {
        let of_it = (0..txns.len()).filter(move |txn| txns[*txn].outcome == outcome);
        of_it.fold(0, |set: Set, txn| set | 1 << txn)
    };

    // A crashed transaction committed if somebody saw its writes. Otherwise, both possibilities are tried.
    let crashed = with_outcome(Outcome::Info);
    let seen = members(crashed)
        .filter(|txn| all.is_seen(*txn))
        .fold(0, |set, txn| set | 1 << txn);
    let committed = with_outcome(Outcome::Ok) | seen;
    let unseen: Vec<_> = members(crashed & !seen).collect();

    for choice in 0..1_usize << unseen.len() {
        let chosen = unseen.iter().enumerate();
        let chosen = chosen.filter(|(index, _)| choice >> index & 1 == 1);
        let committed = chosen.fold(committed, |set, (_, txn)| set | 1 << txn);
        let mut order: Vec<_> = members(committed).collect();
        any_order(&mut order, 0, &mut |order| {
            all.explained_by(order, &mut holds);
            holds.is_all()
        });
    }
    holds
}

/// The most keys that a history has.
pub(super) const KEYS: i64 = 3;

fn any_order(txns: &mut [usize], from: usize, is_enough: &mut dyn FnMut(&[usize]) -> bool) -> bool {
    if from == txns.len() {
        return is_enough(txns);
    }
    (from..txns.len()).any(|index| {
        txns.swap(from, index);
        let found = any_order(txns, from + 1, is_enough);
        txns.swap(from, index);
        found
    })
}

/// Returns the elements of a list whose order reads have shown. A read that contradicts earlier ones is ignored.
fn shown(txns: &[Transaction], key: i64) -> Vec<i64> {
    let mut longest: Vec<i64> = Vec::new();
    for txn in txns.iter().filter(|txn| txn.outcome == Outcome::Ok) {
        for step in &txn.steps {
            if let Step::Read(of, Found::List(found)) = step
                && *of == key
                && found.starts_with(&longest)
            {
                longest.clone_from(found);
            }
        }
    }
    longest
}

struct Definitions<'a> {
    txns: &'a [Transaction],
    objects: Objects,
    /// For each key, the elements whose order reads have shown.
    shown: Vec<Vec<i64>>,
}

/// A read of what other transactions wrote.
struct ExternalRead {
    txn: usize,
    key: i64,
    /// `None` for the initial state.
    writer: Option<usize>,
    /// The writers from which the transaction had read before.
    seen_before: Set,
}

impl Definitions<'_> {
    fn writes(&self, txn: usize, key: i64) -> Vec<i64> {
        self.txns[txn].writes(key).map(|(_, value)| value).collect()
    }

    /// Returns whether somebody read a write of this transaction.
    fn is_seen(&self, txn: usize) -> bool {
        (0..KEYS).any(|key| {
            let writes = self.writes(txn, key);
            let is_read = |step: &Step| matches!(step, Step::Read(of, Found::Register(Some(value))) if *of == key && writes.contains(value));
            writes.iter().any(|value| self.shown[key as usize].contains(value))
                || { self.txns.iter() }
                    .filter(|txn| txn.outcome == Outcome::Ok)
                    .any(|txn| txn.steps.iter().any(is_read))
        })
    }

    /// Adds the levels that this order proves.
    fn explained_by(&self, order: &[usize], holds: &mut Holds) {
        let mut places = [usize::MAX; Set::BITS as usize];
        for (place, txn) in order.iter().enumerate() {
            places[*txn] = place;
        }
        let is_before = |one: usize, other: usize| places[one] < places[other];
        let bound = Precedence::ALL.map(|precedence| self.bound(order, precedence));
        let is_bound_rightly = |before: &[Set]| {
            { order.iter() }.all(|txn| members(before[*txn]).all(|other| is_before(other, *txn)))
        };
        let possible = bound.each_ref().map(|before| is_bound_rightly(before));

        // Read uncommitted only requires an order of writes.
        if !self.is_order_of_writes(order, &places) {
            return;
        }
        for (of_order, is_possible) in holds.levels.iter_mut().zip(possible) {
            of_order[Level::ReadUncommitted as usize] |= is_possible;
        }

        // All other levels require that every read found a state that an earlier transaction left.
        let Some((reads, is_internal)) = self.reads(order) else {
            return;
        };
        let mut read_from = [0; Set::BITS as usize];
        for read in &reads {
            read_from[read.txn] |= read.writer.map_or(0, |writer| 1 << writer);
        }
        let is_right = |visible: &dyn Fn(&ExternalRead) -> Set| {
            reads.iter().all(|read| {
                members(visible(read)).all(|writer| {
                    writer == read.txn
                        || Some(writer) == read.writer
                        || self.txns[writer].writes(read.key).next().is_none()
                        || read.writer.is_some_and(|found| is_before(writer, found))
                })
            })
        };
        for (precedence, bound) in bound.iter().enumerate() {
            if !possible[precedence] {
                continue;
            }
            for info in &LEVELS {
                let holds = &mut holds.levels[precedence][info.level as usize];
                if *holds || info.level >= Level::ReadAtomic && !is_internal {
                    continue;
                }
                let visible = self.visible(info.level, order, bound, &read_from);
                *holds = is_right(&|read| match info.level {
                    Level::MonotonicAtomicView => read.seen_before,
                    _ => visible[read.txn],
                });
            }
        }

        let before = &bound[Precedence::Session as usize];
        let all = |set: Set, of: &[Set]| members(set).fold(0, |all, txn| all | of[txn]);
        for ((guarantee, _), holds) in Guarantee::ALL.iter().zip(&mut holds.guarantees) {
            let writes_follow = *guarantee != Guarantee::MonotonicWrites
                || order.iter().all(|txn| {
                    { members(before[*txn]) }
                        .all(|other| is_before(other, *txn) || !self.conflict(other, *txn))
                });
            *holds |= writes_follow
                && is_right(&|read| {
                    let me = read.txn;
                    match guarantee {
                        Guarantee::ReadYourWrites => before[me],
                        Guarantee::MonotonicReads => all(before[me], &read_from),
                        Guarantee::MonotonicWrites => all(read_from[me], before),
                        Guarantee::WritesFollowReads => all(all(read_from[me], before), &read_from),
                    }
                });
        }
    }

    /// For each transaction, returns those that must come before it.
    fn bound(&self, txns: &[usize], precedence: Precedence) -> Vec<Set> {
        let mut before = vec![0; self.txns.len()];
        for txn in txns {
            let me = &self.txns[*txn];
            for other in txns {
                let first = &self.txns[*other];
                let ended = first.returned.is_some_and(|end| end < me.invoked);
                let is_bound = match precedence {
                    Precedence::None => false,
                    Precedence::Session => ended && first.process == me.process,
                    Precedence::RealTime => ended,
                };
                before[*txn] |= u32::from(is_bound) << other;
            }
        }
        before
    }

    /// Returns whether both transactions write some key.
    fn conflict(&self, one: usize, other: usize) -> bool {
        let writes = |txn: usize, key| self.txns[txn].writes(key).next().is_some();
        (0..KEYS).any(|key| writes(one, key) && writes(other, key))
    }

    /// Returns whether the writes are in the order that reads have shown. Those of one transaction must be adjacent,
    /// and those that nobody saw must come last.
    fn is_order_of_writes(&self, order: &[usize], places: &[usize]) -> bool {
        (0..KEYS).all(|key| {
            let shown = &self.shown[key as usize];
            let is_twice = |index: usize| shown[..index].contains(&shown[index]);
            if (0..shown.len()).any(is_twice) {
                return false;
            }
            let writer =
                |value: &i64| { order.iter() }.find(|txn| self.writes(**txn, key).contains(value));
            let of_shown: Vec<_> = { shown.iter().filter_map(writer) }
                .map(|txn| places[*txn])
                .collect();
            let last = of_shown.last().copied();
            self.objects == Objects::Registers
                || of_shown.is_sorted() && { order.iter() }.all(|txn| {
                    let mut writes = self.writes(*txn, key).into_iter();
                    writes.all(|value| shown.contains(&value))
                        || last.is_none_or(|last| places[*txn] >= last)
                })
        })
    }

    /// Returns the writer that each read found, and whether all reads agree with the transaction's own earlier writes.
    /// Returns `None` if a read found a state that never existed.
    fn reads(&self, order: &[usize]) -> Option<(Vec<ExternalRead>, bool)> {
        let mut reads = Vec::new();
        let mut is_internal = true;
        for (place, txn) in order.iter().enumerate() {
            let me = &self.txns[*txn];
            let mut seen_before = 0;
            for (number, step) in me.steps.iter().enumerate() {
                let Step::Read(key, found) = step else {
                    continue;
                };
                if me.outcome != Outcome::Ok {
                    continue;
                }
                let own = me.writes(*key).filter(|(at, _)| *at < number);
                let own: Vec<_> = own.map(|(_, value)| value).collect();
                let (writer, is_own, agrees) = self.found(&order[..place], *key, found, &own)?;
                is_internal &= agrees;
                if is_own {
                    continue;
                }
                reads.push(ExternalRead {
                    txn: *txn,
                    key: *key,
                    writer,
                    seen_before,
                });
                seen_before |= writer.map_or(0, |writer| 1 << writer);
            }
        }
        Some((reads, is_internal))
    }

    /// Finds out which earlier transaction left the state that a read found, whether the read shows nothing but an own
    /// write, and whether it has all own writes.
    fn found(
        &self,
        earlier: &[usize],
        key: i64,
        found: &Found,
        own: &[i64],
    ) -> Option<(Option<usize>, bool, bool)> {
        let writers = earlier
            .iter()
            .map(|txn| (Some(*txn), self.writes(*txn, key)));
        let writers = writers.filter(|(_, writes)| !writes.is_empty());
        let mut states = [(None, Vec::new())].into_iter().chain(writers);

        match found {
            Found::Register(value) => {
                if let Some(index) = own.iter().position(|own| Some(*own) == *value) {
                    return Some((None, true, index + 1 == own.len()));
                }
                let (writer, _) = states.find(|(_, writes)| writes.last().copied() == *value)?;
                Some((writer, false, own.is_empty()))
            }
            Found::List(list) => {
                let mut state: Vec<i64> = Vec::new();
                while let Some((writer, writes)) = states.next() {
                    state.extend(writes);
                    let rest = list.strip_prefix(&state[..]);
                    let Some(rest) = rest.filter(|rest| own.starts_with(rest)) else {
                        continue;
                    };
                    // Own elements are at the position of the transaction among the writers.
                    let is_there = rest.is_empty() || states.next().is_none();
                    return is_there.then_some((writer, false, rest.len() == own.len()));
                }
                None
            }
        }
    }

    /// For each transaction, returns the others that are visible to it at a level.
    fn visible(&self, level: Level, order: &[usize], bound: &[Set], read_from: &[Set]) -> Vec<Set> {
        let mut visible = vec![0; self.txns.len()];
        for (place, txn) in order.iter().enumerate() {
            let earlier = &order[..place];
            let conflicts = earlier.iter().filter(|other| self.conflict(**other, *txn));
            let conflicts = conflicts.fold(0, |set: Set, other| set | 1 << other);
            let direct = bound[*txn] | read_from[*txn];
            let with_causes =
                |direct: Set| members(direct).fold(direct, |all, other| all | visible[other]);
            let with_earlier = |direct: Set| {
                let last = earlier.iter().rposition(|other| direct >> other & 1 == 1);
                let prefix = last.map_or(&[][..], |last| &earlier[..=last]);
                prefix.iter().fold(0, |set: Set, other| set | 1 << other)
            };
            visible[*txn] = match level {
                Level::ReadUncommitted | Level::ReadCommitted | Level::MonotonicAtomicView => 0,
                Level::ReadAtomic => direct,
                Level::Causal => with_causes(direct),
                Level::ParallelSnapshotIsolation => with_causes(direct | conflicts),
                Level::Prefix => with_earlier(direct),
                Level::SnapshotIsolation => with_earlier(direct | conflicts),
                Level::Serializable => with_earlier(Set::MAX),
            };
        }
        visible
    }
}
