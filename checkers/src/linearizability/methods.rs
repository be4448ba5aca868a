//! Chooses the method that judges a partition: monitors first, then methods for special objects, then the searches.

use tribunal_histories::{SortByIndex, Value};

use super::earliest_conflict::last_return;
use super::monitor::{self, MonitorAnswer, Question};
use super::partition::{Partition, calls, position_of};
use super::search::{self, Outcome, search};
use super::{Found, Judge, Judged, Reason};
use super::{
    annealing, bounds, growing, impossible_sums, likely, one_register, parts, registers, sums,
    verification,
};
use crate::model::any::AnyOp;
use crate::model::{Call, Calls, ObjectKind};
use crate::request::Limits;
use crate::transactions;

/// Up to this many calls are searched directly, without trying the faster methods first.
const FEW: usize = 40;

/// The most states of a search before other ways are tried, and so many more for each call.
const SOON_STATES: u64 = 100_000;
const SOON_STATES_PER_CALL: u64 = 32;

/// The same for the sums that are looked up.
const SOON_LOOKUPS: u64 = 500_000;
const SOON_LOOKUPS_PER_CALL: u64 = 50;

/// What was found for some calls, the method's name, and operations that contradict each other.
type Otherwise = (Outcome, &'static str, Option<Vec<usize>>);

impl Judge<'_> {
    /// Judges a partition by the cheapest method that decides it.
    pub(super) fn decide(&self, partition: &Partition) -> Judged {
        if let Some(discipline) = &self.discipline {
            let records = self.split.records(partition);
            let method = monitor::method(discipline);
            match monitor::ask(discipline, records, Question::Order) {
                MonitorAnswer::Order(order) => return (Found::Order(order), method, 0),
                MonitorAnswer::Conflict(conflict) => {
                    let by = last_return(records, &conflict) as usize;
                    return (Found::Stuck(by, Reason::Conflict(conflict)), method, 0);
                }
                // A value may have been written twice, for example. Then the search decides.
                MonitorAnswer::Undecided(_) => {}
            }
        }
        let calls = calls(&self.model, self.history, self.positions(partition));
        if let Some(judged) = self.decide_without_search(&calls) {
            return judged;
        }

        let mut orders = Vec::new();
        let (mut method, mut states) = (search::EXACT, 0);
        let mut stuck: Option<(usize, Reason)> = None;
        let mut given_up = None;
        let parts = parts::split(&self.model, calls);
        let is_whole = parts.len() == 1;
        for part in parts {
            let invoked = part.as_slice().iter().map(Call::invoked);
            // Two elements of a set are two parts: `add 1` and `read 2` never contradict each other. The operations of
            // each part are stored for the explanation before the search consumes the calls.
            let mut some: Vec<_> = invoked.filter(|_| !is_whole).collect();
            let (found, conflict) = self.search(partition, part);
            let is_whole = is_whole && conflict.is_none();
            some = conflict.unwrap_or(some);
            states += found.states;
            method = found.method;
            match found.outcome {
                Outcome::Order(order) => orders.push(order),
                Outcome::Stuck(position) => {
                    // The part that fails first explains the object's failure.
                    if stuck
                        .as_ref()
                        .is_none_or(|(earliest, _)| position < *earliest)
                    {
                        let is_exact = method == search::EXACT;
                        let operations = if is_whole {
                            self.positions(partition).collect()
                        } else {
                            some
                        };
                        let reason = if method == bounds::NAME {
                            Reason::Bound(operations)
                        } else {
                            Reason::Search {
                                is_exact,
                                operations,
                            }
                        };
                        stuck = Some((position, reason));
                    }
                }
                Outcome::GivenUp { why, decided } => {
                    given_up.get_or_insert(Found::GivenUp { why, decided });
                }
            }
        }
        let found = match (stuck, given_up) {
            // If one part has no order, the others do not matter.
            (Some((position, reason)), _) => Found::Stuck(position, reason),
            (None, Some(given_up)) => given_up,
            (None, None) => Found::Order(parts::merge(orders)),
        };
        (found, method, states)
    }

    /// Searches calls for an order, and in other ways where that takes long. Also returns operations that contradict
    /// each other, if it found no order because of them.
    fn search(
        &self,
        partition: &Partition,
        calls: Calls<AnyOp>,
    ) -> (search::Found, Option<Vec<usize>>) {
        let limits = self.request.limits;
        // The state of a stack is a long list, so each takes much longer.
        let share = if self.discipline == Some(ObjectKind::Lifo) {
            8
        } else {
            1
        };
        let soon = (SOON_STATES + SOON_STATES_PER_CALL * calls.len() as u64) / share;

        if soon < limits.states_max {
            let soon = Limits {
                states_max: soon,
                ..limits
            };
            let found = search(&self.model, calls.clone(), soon, self.stop);
            if !matches!(found.outcome, Outcome::GivenUp { .. }) {
                return (found, None);
            }

            if let Some((outcome, method, contradiction)) = self.search_otherwise(partition, &calls)
            {
                let found = search::Found {
                    outcome,
                    states: found.states,
                    method,
                };
                return (found, contradiction);
            }
        }

        (search(&self.model, calls, limits, self.stop), None)
    }

    /// Searches calls in ways that may not decide.
    fn search_otherwise(&self, partition: &Partition, calls: &Calls<AnyOp>) -> Option<Otherwise> {
        if let Some(conflict) = one_register::judge(&self.model, &Value::Nil, calls) {
            let operations = [conflict.operations, conflict.helpers].concat();
            let mut operations: Vec<_> = operations
                .into_iter()
                .map(|position| position as usize)
                .collect();
            operations.order_fast();
            let returns = operations
                .iter()
                .filter_map(|position| self.history.pair(*position));
            let stuck = Outcome::Stuck(returns.max().unwrap_or(0));
            return Some((stuck, one_register::NAME, Some(operations)));
        }
        if let Some(position) = bounds::violated(&self.model, calls) {
            return Some((Outcome::Stuck(position), bounds::NAME, None));
        }

        let Self { model, stop, .. } = self;
        let found =
            |order: Vec<u32>, method: &'static str| Some((Outcome::Order(order), method, None));
        if let Some(order) = self.order_of_transactions(calls) {
            return found(order, registers::NAME);
        }
        let annealed = match self.discipline {
            Some(ObjectKind::Lifo) => annealing::of_stack(self.split.records(partition), *stop),
            _ => annealing::of_registers(model, calls, *stop),
        };
        if let Some(order) = annealed {
            return found(order, annealing::NAME);
        }
        if let Some(order) = registers::search(model, calls, *stop) {
            return found(order, registers::NAME);
        }
        found(
            likely::search(model, calls, self.request.limits, *stop)?,
            likely::NAME,
        )
    }

    /// Looks for an order of transactions over registers whose values are written once.
    fn order_of_transactions(&self, calls: &Calls<AnyOp>) -> Option<Vec<u32>> {
        let Self {
            model,
            history,
            split,
            ..
        } = self;
        // Of other objects no part is a register.
        let one = model.within(&[Value::Nil])?;
        one.discipline()?;
        let [partition] = &split.partitions[..] else {
            return None;
        };
        let initial = model.first_held(&Value::Nil)?;
        let order = transactions::order_of_registers(history, &initial, self.stop)?;

        // The history may say more about reads of nil than the model does, or less.
        let all: Vec<_> = order.into_iter().map(position_of).collect();
        let op_records = split.op_records(partition);
        let mut verifier = verification::Verifier::new(model, history);
        let verified = verifier.verify_all(&[(op_records, &all[..])]);
        verified.into_iter().next()?.ok()?;
        let calls = calls.as_slice();
        let is_here = |position: &u32| calls.binary_search_by_key(position, Call::name).is_ok();
        Some(all.into_iter().filter(is_here).collect())
    }

    /// Judges calls with methods for special kinds of objects, if one of them decides.
    fn decide_without_search(&self, calls: &Calls<AnyOp>) -> Option<Judged> {
        if let Some(judged) = growing::judge(&self.model, calls) {
            let returns = calls.as_slice().iter().filter_map(Call::returned);
            let found = match judged {
                Ok(order) => Found::Order(order),
                Err(parts) => Found::Stuck(returns.max().unwrap_or(0), Reason::Parts(parts)),
            };
            return Some((found, growing::NAME, 0));
        }

        // For so few calls, the search is faster than any other method.
        if calls.len() <= FEW {
            return None;
        }
        if let Some(wrong) = impossible_sums::find(&self.model, calls) {
            let position = wrong.position;
            return Some((Found::Stuck(position, Reason::Sum(wrong)), sums::NAME, 0));
        }
        let on_one = one_register::find(&self.model, self.history, calls);
        if let Some((register, conflict)) = on_one {
            let returns = conflict.operations.iter().filter_map(|position| {
                let operation = self.history.operation(*position as usize)?;
                operation.returned
            });
            let position = returns.max().unwrap_or(0);
            let reason = Reason::Part(register, conflict);
            return Some((Found::Stuck(position, reason), one_register::NAME, 0));
        }

        // Sums decide most histories at once. Where they take long, annealing is likely to be faster.
        let by_sums = |lookups| {
            Some((
                sums::search(&self.model, calls, lookups, self.stop)?,
                sums::NAME,
            ))
        };
        let annealed = || {
            Some((
                annealing::of_sums(&self.model, calls, self.stop)?,
                annealing::NAME,
            ))
        };
        let soon = SOON_LOOKUPS + SOON_LOOKUPS_PER_CALL * calls.len() as u64;
        let quickly = by_sums(soon);
        if quickly.is_none()
            && self.model.has_sums()
            && let Some(position) = bounds::violated(&self.model, calls)
        {
            let reason = Reason::Bound(calls.as_slice().iter().map(Call::invoked).collect());
            return Some((Found::Stuck(position, reason), bounds::NAME, 0));
        }
        let (order, method) = quickly
            .or_else(annealed)
            .or_else(|| by_sums(sums::LOOKUPS))?;
        Some((Found::Order(order), method, 0))
    }
}
