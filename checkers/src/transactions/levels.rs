//! Finds out which levels hold. Only the requested ones may take as long as they need.
//!
//! For example, a user asks for read committed. That takes one pass. Whether the history is also serializable is an
//! NP-complete question, and only refines the report. So it gets a [budget](super::budget), and may stay undecided.

use std::borrow::Cow;
use std::cell::OnceCell;

use tribunal_histories::History;

use super::anomaly::Explained;
use super::budget::{Budget, NOT_REQUESTED};
use super::excerpt::Excerpt;
use super::explanation::{explain, lost_update};
use super::graph::TxnId;
use super::objects::Objects;
use super::precedence::{Point, PrecedenceEdges};
use super::ranks::ranks;
use super::saturation;
use super::serial::{self, STOP_EVERY};
use super::store::CommittedStore;
use super::strong::{self, LevelOutcome};
use super::suspects::suspects;
use super::verification;
use super::weak::{Guarantee, Method, Weak};
use crate::isolation::{Isolation, LEVELS, Level, Precedence};
use crate::request::Stop;

/// The steps for a level that was not requested: this many, and some passes over the history.
const OPTIONAL_STEPS: usize = 1_000_000;
const OPTIONAL_PASSES: usize = 6;

/// Without times, there is no good first guess for an order. So a longer history than this is not tried at levels above
/// a requested weak one.
const UNTIMED_TRANSACTIONS_MAX: usize = 1_000;

/// What the report says about a history without times.
pub(super) const NO_REAL_TIME: &str = "the file has no real-time order";

/// What is known about a level with a certain order.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum LevelState {
    Open,
    Holds,
    Broken,
    Undecided(String),
}

/// The results for all levels, with all orders that the history shows.
pub(super) struct Levels<'a> {
    history: &'a History,
    /// All transactions.
    pub(super) whole: &'a CommittedStore,
    /// The transactions that can be part of a violation. Levels are judged by these.
    pub(super) store: Cow<'a, CommittedStore>,
    /// The part of a long history that is judged first.
    excerpt: Option<Excerpt>,
    objects: Objects,
    stop: Stop<'a>,
    /// For each transaction, a rank by the likely time of its commit; and the same for the transactions in `store`.
    ranks: Vec<u64>,
    judged_ranks: Vec<u64>,
    guessed_ranks: OnceCell<Option<Vec<u64>>>,
    /// An order in real time in which every transaction finds what it read, if there is an obvious one.
    serial: Option<Vec<TxnId>>,
    /// The edges of each order, built when they are first needed.
    pub(super) orders: Vec<(Precedence, OnceCell<PrecedenceEdges>)>,
    states: Vec<[LevelState; LEVELS.len()]>,
    /// The levels that decide the verdict. If there are none, all levels do.
    asked: &'a [Isolation],
    /// Why levels are broken.
    pub(super) reasons: Vec<(Isolation, Explained)>,
    /// The strongest level that was proved by an order, with that order.
    pub(super) evidence: Option<(Isolation, Vec<usize>)>,
}

/// Returns whether some levels are requested, and all of them can be judged in polynomial time.
fn are_weak(asked: &[Isolation]) -> bool {
    !asked.is_empty() && asked.iter().all(|it| it.level <= Level::Causal)
}

fn optional_budget<'a>(store: &CommittedStore, stop: Stop<'a>) -> Budget<'a> {
    Budget::new(OPTIONAL_STEPS + OPTIONAL_PASSES * store.size(), stop)
}

impl<'a> Levels<'a> {
    pub(super) fn new(
        (history, whole): (&'a History, &'a CommittedStore),
        objects: Objects,
        strongest: Precedence,
        asked: &'a [Isolation],
        stop: Stop<'a>,
    ) -> Self {
        let known = Precedence::ALL.into_iter().filter(|one| *one <= strongest);
        let orders: Vec<_> = known.map(|one| (one, OnceCell::new())).collect();
        let budget = match are_weak(asked) {
            true => optional_budget(whole, stop),
            false => Budget::unlimited(stop),
        };
        let is_over = || budget.spend(STOP_EVERY).is_err();
        let executed =
            (strongest == Precedence::RealTime).then(|| serial::execute(whole, &is_over));
        let ranks = ranks(whole, executed.as_ref());
        let (serial, excerpt) = match executed {
            Some(executed) if executed.forced.is_empty() => (Some(executed.order), None),
            Some(executed) if objects == Objects::Registers => {
                (None, Excerpt::of(whole, &executed, &ranks))
            }
            _ => (None, None),
        };

        // For registers, no read shows the order of writes, so every transaction must be considered.
        let (mut store, mut judged_ranks) = (Cow::Borrowed(whole), ranks.clone());
        if serial.is_none() && objects == Objects::Lists {
            let suspects = suspects(whole, &PrecedenceEdges::of(whole, strongest));
            let (few, numbers) = whole.among(&suspects);
            judged_ranks = numbers.iter().map(|txn| ranks[*txn as usize]).collect();
            store = Cow::Owned(few);
        }
        Self {
            history,
            whole,
            store,
            excerpt,
            objects,
            stop,
            ranks,
            judged_ranks,
            guessed_ranks: OnceCell::new(),
            serial,
            states: vec![[const { LevelState::Open }; LEVELS.len()]; orders.len()],
            orders,
            asked,
            reasons: Vec::new(),
            evidence: None,
        }
    }

    /// Returns all levels with all orders that the history shows, strongest first.
    pub(super) fn all(&self) -> impl Iterator<Item = Isolation> + use<> {
        let orders = Precedence::ALL.into_iter().take(self.orders.len()).rev();
        orders.flat_map(|precedence| {
            let levels = LEVELS.iter().rev().map(|info| info.level);
            levels.map(move |level| Isolation { level, precedence })
        })
    }

    /// Judges every level with every order. A result often decides other levels, too.
    pub(super) fn judge_all(&mut self) {
        for anomaly in &self.store.anomalies {
            for info in &LEVELS {
                if info.level.implies(anomaly.kind.refutes()) {
                    self.states.iter_mut().for_each(|of_order| {
                        of_order[info.level as usize] = LevelState::Broken;
                    });
                }
            }
        }
        if self.serial.is_none() {
            self.judge_polynomial();
        }

        for isolation in self.all() {
            if self.is_brief() && !self.asked.iter().any(|it| it.implies(isolation)) {
                let state =
                    &mut self.states[isolation.precedence as usize][isolation.level as usize];
                if *state == LevelState::Open {
                    *state = LevelState::Undecided(NOT_REQUESTED.to_owned());
                }
                continue;
            }

            // If a stricter order breaks causal consistency, this one may too. That would save all searches.
            let (level, precedence) = (Level::Causal, isolation.precedence);
            let stricter = self.states.get(precedence as usize + 1);
            if isolation.level > level
                && stricter.is_some_and(|it| it[level as usize] == LevelState::Broken)
            {
                let causal = Isolation { level, precedence };
                self.try_level(causal, &self.budget(causal));
            }
            self.try_level(isolation, &self.budget(isolation));
        }

        // A search may succeed at a stronger or a weaker level, which then decides the requested one.
        for isolation in self.all() {
            let is_related = |it: &Isolation| it.implies(isolation) || isolation.implies(*it);
            let mut open = self.asked.iter().filter(|it| self.is_undecided(**it));
            if !self.is_invalid()
                && !self.asked.contains(&isolation)
                && self.is_undecided(isolation)
                && open.any(is_related)
            {
                self.judge(isolation, &Budget::unlimited(self.stop));
            }
        }
    }

    /// Judges what needs no search: lost updates, the requested weak levels, and causal consistency for the others.
    fn judge_polynomial(&mut self) {
        if !self.is_brief()
            && let Some(lost) = lost_update(&self.store)
        {
            let (level, precedence) = (Level::ParallelSnapshotIsolation, Precedence::None);
            self.reasons.push((Isolation { level, precedence }, lost));
            self.settle(precedence as usize, level, &LevelState::Broken);
        }

        let strongest = self.orders[self.orders.len() - 1].0;
        for asked in self.asked {
            let precedence = asked.precedence.min(strongest);
            let level = asked.level.min(Level::Causal);
            // An excerpt answers sooner than a pass over the whole history.
            if asked.level > level && self.excerpt.is_some() {
                continue;
            }

            // Sessions make this level stronger, and far cheaper to prove.
            if level == Level::Causal && precedence == Precedence::None {
                let precedence = Precedence::Session;
                self.try_level(
                    Isolation { level, precedence },
                    &Budget::unlimited(self.stop),
                );
            }
            let isolation = Isolation { level, precedence };
            self.try_level(isolation, &self.budget(isolation));
        }
    }

    /// Returns whether only the requested levels and weaker ones are judged.
    pub(super) fn is_brief(&self) -> bool {
        are_weak(self.asked)
            && self.is_untimed()
            && self.whole.txns.len() > UNTIMED_TRANSACTIONS_MAX
    }

    fn is_invalid(&self) -> bool {
        let mut asked = self.asked.iter();
        asked.any(|it| self.state(*it) == LevelState::Broken)
    }

    pub(super) fn is_undecided(&self, isolation: Isolation) -> bool {
        matches!(self.state(isolation), LevelState::Undecided(_))
    }

    fn budget(&self, isolation: Isolation) -> Budget<'a> {
        // A level with real time is broken if it is broken with sessions.
        let strongest = self.orders[self.orders.len() - 1].0;
        let is_asked = |it: &Isolation| {
            (it.level, it.precedence.min(strongest)) == (isolation.level, isolation.precedence)
        };
        match self.asked.is_empty() || self.asked.iter().any(is_asked) {
            true => Budget::unlimited(self.stop),
            false => optional_budget(self.whole, self.stop),
        }
    }

    /// Judges a level, unless that was done or follows from another one.
    fn try_level(&mut self, isolation: Isolation, budget: &Budget<'_>) {
        if self.state(isolation) == LevelState::Open {
            self.judge(isolation, budget);
        }
    }

    fn order(&self, index: usize) -> &PrecedenceEdges {
        let (precedence, order) = &self.orders[index];
        order.get_or_init(|| PrecedenceEdges::of(&self.store, *precedence))
    }

    fn judge(&mut self, isolation: Isolation, budget: &Budget<'_>) {
        let Isolation { level, precedence } = isolation;
        let index = precedence as usize;
        let mut reordered = None;
        if let Some(excerpt) = &self.excerpt {
            match self.judge_excerpt(excerpt, isolation, budget) {
                LevelOutcome::Broken(cases) => {
                    let explained = explain(self.history, &excerpt.store, level, &cases);
                    self.reasons.push((isolation, explained));
                    return self.settle(index, level, &LevelState::Broken);
                }
                // Without real time, the order may move a transaction far from where it belongs.
                LevelOutcome::Holds(order) if precedence == Precedence::RealTime => {
                    excerpt.reorder(reordered.insert(self.judged_ranks.clone()), &order, level);
                    if matches!(level, Level::Prefix | Level::SnapshotIsolation)
                        && let Some(all) = excerpt.splice(self.whole, &self.ranks, &order)
                        && self.certify(isolation, all, budget).is_ok()
                    {
                        return self.settle(index, level, &LevelState::Holds);
                    }
                }
                LevelOutcome::Holds(_) | LevelOutcome::Undecided(_) => {}
            }
        }

        // A serial order proves every level. The level matters only if there is none.
        let found = match self.serial_order(isolation, budget) {
            Some(serial) => LevelOutcome::Holds(serial.into_iter().map(Point::Commit).collect()),
            None if level >= Level::Prefix => {
                let guessed = self.guessed_ranks();
                let ranks = reordered.as_ref().or(guessed).unwrap_or(&self.judged_ranks);
                strong::judge(&self.store, level, self.order(index), ranks, budget)
            }
            None => self
                .weak(&self.store, self.order(index), budget)
                .judge(level),
        };

        match found {
            LevelOutcome::Holds(order) => match self.certify(isolation, order, budget) {
                Ok(()) => self.settle(index, level, &LevelState::Holds),
                Err(why) => self.states[index][level as usize] = LevelState::Undecided(why),
            },
            LevelOutcome::Broken(cases) => {
                let explained = explain(self.history, &self.store, level, &cases);
                self.reasons.push((isolation, explained));
                self.settle(index, level, &LevelState::Broken);
            }
            LevelOutcome::Undecided(why) => {
                self.states[index][level as usize] = LevelState::Undecided(why);
            }
        }
    }

    /// Returns better ranks for registers without times.
    fn guessed_ranks(&self) -> Option<&Vec<u64>> {
        let is_needed = self.objects == Objects::Registers && self.is_untimed();
        let guess = || {
            is_needed
                .then(|| saturation::ranks(self.whole, &Budget::unlimited(self.stop)))
                .flatten()
        };
        self.guessed_ranks.get_or_init(guess).as_ref()
    }

    pub(super) fn is_untimed(&self) -> bool {
        self.orders.len() < Precedence::ALL.len()
    }

    fn judge_excerpt(
        &self,
        excerpt: &Excerpt,
        isolation: Isolation,
        budget: &Budget<'_>,
    ) -> LevelOutcome {
        let Excerpt { store, ranks, .. } = excerpt;
        let order = PrecedenceEdges::of(store, isolation.precedence);
        match isolation.level >= Level::Prefix {
            true => strong::judge(store, isolation.level, &order, ranks, budget),
            false => self.weak(store, &order, budget).judge(isolation.level),
        }
    }

    /// Returns a serial order that was found by executing all transactions, if that is enough for this level.
    fn serial_order(
        &self,
        Isolation { level, precedence }: Isolation,
        budget: &Budget<'_>,
    ) -> Option<Vec<TxnId>> {
        if level != Level::Serializable {
            return None;
        }
        // Reads of lists show the order of writes. For registers, there may be too many orders to try.
        let is_worth_it = self.objects == Objects::Registers && precedence == Precedence::Session;
        self.serial.clone().or_else(|| match is_worth_it {
            true => serial::sessions::execute(self.whole, &|| budget.spend(STOP_EVERY).is_err()),
            false => None,
        })
    }

    fn weak<'b>(
        &self,
        store: &'b CommittedStore,
        order: &'b PrecedenceEdges,
        budget: &'b Budget<'b>,
    ) -> Weak<'b> {
        Weak {
            store,
            objects: self.objects,
            order,
            budget,
            method: Method::Cheapest,
        }
    }

    /// Replays the order that proves a level, and keeps it as evidence. If it has only some of the transactions, it is
    /// first extended to all.
    fn certify(
        &mut self,
        isolation: Isolation,
        order: Vec<Point>,
        budget: &Budget<'_>,
    ) -> Result<(), String> {
        let Isolation { level, precedence } = isolation;
        if level < Level::Prefix || level == Level::ParallelSnapshotIsolation {
            return Ok(());
        }
        // The order may have only the suspects, but the reads of all transactions must be explained.
        let is_of_all = self.serial.is_some() || matches!(self.store, Cow::Borrowed(_));
        let order = match is_of_all {
            true => order,
            false => {
                let edges = PrecedenceEdges::of(self.whole, precedence);
                match strong::judge(self.whole, level, &edges, &self.ranks, budget) {
                    LevelOutcome::Holds(order) => order,
                    LevelOutcome::Undecided(why) => return Err(why),
                    LevelOutcome::Broken(_) => Vec::new(),
                }
            }
        };
        if !verification::explains(self.whole, level, &order) {
            return Err("internal error: the order of transactions failed verification".to_owned());
        }

        if self.evidence.is_none() {
            let commits = order.iter().filter_map(|point| point.commit(level));
            let commits = commits.map(|txn| self.whole.txns[txn as usize].invoked());
            self.evidence = Some((isolation, commits.collect()));
        }
        Ok(())
    }

    /// Applies a result to all levels that follow from it.
    fn settle(&mut self, index: usize, level: Level, state: &LevelState) {
        for (other, of_order) in self.states.iter_mut().enumerate() {
            for info in &LEVELS {
                let follows = match state {
                    LevelState::Holds => other <= index && level.implies(info.level),
                    _ => other >= index && info.level.implies(level),
                };
                let known = &mut of_order[info.level as usize];
                if follows && !matches!(known, LevelState::Holds | LevelState::Broken) {
                    *known = state.clone();
                }
            }
        }
    }

    /// Returns what is known about a level. If the history does not show an order, requiring it can only break more
    /// levels.
    pub(super) fn state(&self, asked: Isolation) -> LevelState {
        let index = { self.orders.iter() }.position(|(one, _)| *one == asked.precedence);
        let strongest = self.states.len() - 1;
        let known = &self.states[index.unwrap_or(strongest)][asked.level as usize];
        match index {
            None if *known != LevelState::Broken => LevelState::Undecided(NO_REAL_TIME.to_owned()),
            _ => known.clone(),
        }
    }

    /// Drops the excerpt, so that all levels are judged on the whole history. Returns whether there was one.
    #[cfg(test)]
    pub(super) fn drop_excerpt(&mut self) -> bool {
        self.excerpt.take().is_some()
    }

    /// Returns whether a level holds, or `None` if that is unknown.
    #[cfg(test)]
    pub(super) fn holds(&self, precedence: Precedence, level: Level) -> Option<bool> {
        match self.state(Isolation { level, precedence }) {
            LevelState::Holds => Some(true),
            LevelState::Broken => Some(false),
            LevelState::Open | LevelState::Undecided(_) => None,
        }
    }

    /// Returns whether sessions have a guarantee, or `None` if that is unknown.
    pub(super) fn has(&self, guarantee: Guarantee) -> Option<bool> {
        let budget = optional_budget(self.whole, self.stop);
        if let Some(Excerpt { store, .. }) = &self.excerpt {
            let order = PrecedenceEdges::of(store, Precedence::Session);
            if let LevelOutcome::Broken(_) = self.weak(store, &order, &budget).guarantee(guarantee)
            {
                return Some(false);
            }
        }

        let order = self.order(Precedence::Session as usize);
        match self.weak(&self.store, order, &budget).guarantee(guarantee) {
            LevelOutcome::Holds(_) => Some(true),
            LevelOutcome::Broken(_) => Some(false),
            LevelOutcome::Undecided(_) => None,
        }
    }
}
