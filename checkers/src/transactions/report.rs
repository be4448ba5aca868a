//! Judges all levels: which are the strongest that hold, and why the weakest broken one is broken.

use std::borrow::Cow;
use std::cell::OnceCell;

use tribunal_histories::{History, Value};

use super::anomaly::Explained;
use super::excerpt::Excerpt;
use super::explanation::{explain, lost_update};
use super::graph::TxnId;
use super::objects::{LIST_OPERATIONS, LISTS, Objects, REGISTER_OPERATIONS, REGISTERS};
use super::precedence::{Point, PrecedenceEdges};
use super::ranks::ranks;
use super::serial;
use super::store::{self, CommittedStore, NotJudged, Start};
use super::strong::{self, Cases, LevelOutcome, ROUNDS_MAX};
use super::suspects::suspects;
use super::verification;
use super::weak::{Guarantee, Weak};
use crate::isolation::{Isolation, LEVELS, Level, Precedence};
use crate::model::NilRead;
use crate::request::{CheckError, CheckRequest, Stop};
use crate::verdict::{Counterexample, Evidence, Judgement, Statistics, Verdict};
use crate::wording::{all, capitalized, listed};

/// Judges transactions over one kind of objects.
pub(super) fn check(
    objects: Objects,
    history: &History,
    request: &CheckRequest,
    stop: Stop<'_>,
) -> Result<Verdict, CheckError> {
    let (name, shapes) = match objects {
        Objects::Lists => (LISTS, LIST_OPERATIONS),
        Objects::Registers => (REGISTERS, REGISTER_OPERATIONS),
    };
    let initial = request.initial();
    if objects == Objects::Lists && initial.as_items().is_some_and(|it| !it.is_empty()) {
        return Err(request.wrong_initial(name, "none, because lists start empty"));
    }

    let start = Start {
        value: &initial,
        excludes_nil: objects == Objects::Registers
            && !initial.is_nil()
            && request.nil_read == Some(NilRead::Absent),
    };
    let store = store::read(history, objects, start, stop).or_else(|why| match why {
        NotJudged::NotUnique { .. } => {
            let mut store = store::read_unambiguous(history, objects, start, stop)?;
            store.incomplete = Some(reason(&why));
            Ok(store)
        }
        other => Err(other),
    });
    match store {
        Ok(store) => Ok(judge((name, objects), (history, store), request, stop)),
        Err(NotJudged::Misfit(operation, misfit)) => {
            let checker = (name, shapes);
            Err(CheckError::misfit(checker, history, &operation, misfit))
        }
        Err(why) => Ok(not_judged(name, &why)),
    }
}

/// Returns the strongest levels that hold in a history with real-time order. Returns `None` if `model` is not one of
/// transactions, or cannot judge the history.
pub fn strongest_levels(history: &History, model: &str, stop: Stop<'_>) -> Option<Vec<Isolation>> {
    let objects = match model {
        LISTS => Objects::Lists,
        REGISTERS => Objects::Registers,
        _ => return None,
    };
    let store = store::read(history, objects, Start::of(&Value::Nil), stop).ok()?;
    if store.txns.is_empty() {
        return None;
    }

    let mut levels = Levels::new(history, &store, objects, Precedence::RealTime, stop);
    levels.judge_all();
    (!stop()).then(|| levels.strongest_held())
}

/// Returns the verdict for a history whose transactions could not be parsed.
pub(super) fn not_judged(name: &str, why: &NotJudged) -> Verdict {
    Verdict::unknown(name, reason(why), vec!["every isolation level".to_owned()])
}

fn reason(why: &NotJudged) -> String {
    match why {
        NotJudged::NotUnique { key, value } => {
            format!("{value} is written to key {key} twice, so reads of it are ambiguous")
        }
        NotJudged::NotPlain | NotJudged::Misfit(..) => {
            "an operation is neither a read nor a write".to_owned()
        }
        NotJudged::Stopped => "the check was stopped".to_owned(),
    }
}

/// Judges the transactions of a history at every level, and answers for the requested ones.
pub(super) fn judge(
    (name, objects): (&str, Objects),
    (history, store): (&History, CommittedStore),
    request: &CheckRequest,
    stop: Stop<'_>,
) -> Verdict {
    if store.txns.is_empty() {
        let left = vec!["every isolation level".to_owned()];
        return Verdict::unknown(name, "no transaction is known to have committed", left);
    }

    let strongest = match request.untimed || history.is_untimed() {
        true => Precedence::Session,
        false => Precedence::RealTime,
    };
    let mut levels = Levels::new(history, &store, objects, strongest, stop);
    let asked = request.levels(history);
    levels.asked = asked.all().to_vec();
    levels.judge_all();
    levels
        .verdict(name, asked.all())
        .with_statistics(Statistics {
            operations: history.operations().count() as u64,
            partitions: store.keys.len() as u64,
            states: 0,
        })
}

/// What the report says about a history without times.
const NO_REAL_TIME: &str = "the file has no real-time order";

/// What is known about a level with a certain order.
#[derive(Clone, Debug, PartialEq)]
enum LevelState {
    Open,
    Holds,
    Broken,
    Undecided(String),
}

/// The results for all levels, with all orders that the history shows.
pub(super) struct Levels<'a> {
    history: &'a History,
    /// All transactions.
    whole: &'a CommittedStore,
    /// The transactions that can be part of a violation. Levels are judged by these.
    store: Cow<'a, CommittedStore>,
    /// The part of a long history that is judged first.
    excerpt: Option<Excerpt>,
    objects: Objects,
    stop: Stop<'a>,
    /// For each transaction, a rank by the likely time of its commit; and the same for the transactions in `store`.
    ranks: Vec<u64>,
    judged_ranks: Vec<u64>,
    /// An order in real time in which every transaction finds what it read, if there is an obvious one.
    serial: Option<Vec<TxnId>>,
    /// The edges of each order, built when they are first needed.
    orders: Vec<(Precedence, OnceCell<PrecedenceEdges>)>,
    states: Vec<[LevelState; LEVELS.len()]>,
    /// The levels that decide the verdict.
    asked: Vec<Isolation>,
    /// Why levels are broken.
    reasons: Vec<(Isolation, Explained)>,
    /// The strongest level that was proved by an order, with that order.
    evidence: Option<(Isolation, Vec<usize>)>,
}

impl<'a> Levels<'a> {
    pub(super) fn new(
        history: &'a History,
        whole: &'a CommittedStore,
        objects: Objects,
        strongest: Precedence,
        stop: Stop<'a>,
    ) -> Self {
        let known = Precedence::ALL.into_iter().filter(|one| *one <= strongest);
        let orders: Vec<_> = known.map(|one| (one, OnceCell::new())).collect();
        let executed = (strongest == Precedence::RealTime).then(|| serial::execute(whole, stop));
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
            serial,
            states: vec![[const { LevelState::Open }; LEVELS.len()]; orders.len()],
            orders,
            asked: Vec::new(),
            reasons: Vec::new(),
            evidence: None,
        }
    }

    /// Judges every level with every order, strongest first. A result often decides other levels, too.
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
        for index in (0..self.orders.len()).rev() {
            // If a stricter order breaks causal consistency, this one may too. That would save all searches.
            let causal =
                |index: usize| self.states.get(index).map(|it| &it[Level::Causal as usize]);
            if self.excerpt.is_some()
                && causal(index + 1) == Some(&LevelState::Broken)
                && causal(index) == Some(&LevelState::Open)
            {
                self.judge(index, Level::Causal);
            }

            for info in LEVELS.iter().rev() {
                if self.states[index][info.level as usize] == LevelState::Open {
                    self.judge(index, info.level);
                }
            }
        }
    }

    /// Limits the search in a long history, if it can only refine the report of a violation.
    fn rounds_max(&self, isolation: Isolation) -> usize {
        const ROUNDS_MIN: usize = 4;
        const TRANSACTIONS_IN_ALL_ROUNDS: usize = 100_000;

        let is_invalid = self
            .asked
            .iter()
            .any(|it| self.state(*it) == LevelState::Broken);
        if !is_invalid || self.excerpt.is_none() || self.asked.contains(&isolation) {
            return ROUNDS_MAX;
        }
        (TRANSACTIONS_IN_ALL_ROUNDS / self.store.txns.len()).clamp(ROUNDS_MIN, ROUNDS_MAX)
    }

    fn order(&self, index: usize) -> &PrecedenceEdges {
        let (precedence, order) = &self.orders[index];
        order.get_or_init(|| PrecedenceEdges::of(&self.store, *precedence))
    }

    fn judge(&mut self, index: usize, level: Level) {
        let precedence = self.orders[index].0;
        let isolation = Isolation { level, precedence };
        let mut reordered = None;
        if let Some(excerpt) = &self.excerpt {
            match self.judge_excerpt(excerpt, isolation) {
                LevelOutcome::Broken(cases) => {
                    let explained = self.explained(&excerpt.store, level, &cases);
                    self.reasons.push((isolation, explained));
                    return self.settle(index, level, &LevelState::Broken);
                }
                // Without real time, the order may move a transaction far from where it belongs.
                LevelOutcome::Holds(order) if precedence == Precedence::RealTime => {
                    excerpt.reorder(reordered.insert(self.judged_ranks.clone()), &order, level);
                    if matches!(level, Level::Prefix | Level::SnapshotIsolation)
                        && let Some(all) = excerpt.splice(self.whole, &self.ranks, &order)
                        && self.certify(isolation, all).is_ok()
                    {
                        return self.settle(index, level, &LevelState::Holds);
                    }
                }
                LevelOutcome::Holds(_) | LevelOutcome::Undecided(_) => {}
            }
        }

        // A serial order proves every level. The level matters only if there is none.
        let found = match self.serial_order(precedence, level) {
            Some(serial) => LevelOutcome::Holds(serial.into_iter().map(Point::Commit).collect()),
            None if level >= Level::Prefix => {
                let ranks = reordered.as_ref().unwrap_or(&self.judged_ranks);
                strong::judge(
                    &self.store,
                    level,
                    self.order(index),
                    ranks,
                    self.rounds_max(isolation),
                    self.stop,
                )
            }
            None => self.weak(index).judge(level),
        };

        match found {
            LevelOutcome::Holds(order) => match self.certify(isolation, order) {
                Ok(()) => self.settle(index, level, &LevelState::Holds),
                Err(why) => self.states[index][level as usize] = LevelState::Undecided(why),
            },
            LevelOutcome::Broken(cases) => {
                let explained = self.explained(&self.store, level, &cases);
                self.reasons.push((isolation, explained));
                self.settle(index, level, &LevelState::Broken);
            }
            LevelOutcome::Undecided(why) => {
                self.states[index][level as usize] = LevelState::Undecided(why);
            }
        }
    }

    fn judge_excerpt(&self, excerpt: &Excerpt, isolation: Isolation) -> LevelOutcome {
        let Excerpt { store, ranks, .. } = excerpt;
        let order = PrecedenceEdges::of(store, isolation.precedence);
        match isolation.level >= Level::Prefix {
            true => strong::judge(store, isolation.level, &order, ranks, ROUNDS_MAX, self.stop),
            false => self.weak_in(store, &order).judge(isolation.level),
        }
    }

    fn explained(&self, store: &CommittedStore, level: Level, cases: &Cases) -> Explained {
        let lost = match level {
            // A lost update is easier to explain than its cycle.
            Level::ParallelSnapshotIsolation | Level::SnapshotIsolation => lost_update(store),
            _ => None,
        };
        lost.unwrap_or_else(|| explain(self.history, store, level, cases))
    }

    /// Returns a serial order that was found by executing all transactions, if that is enough for this level.
    fn serial_order(&self, precedence: Precedence, level: Level) -> Option<Vec<TxnId>> {
        if level != Level::Serializable {
            return None;
        }
        // Reads of lists show the order of writes. For registers, there may be too many orders to try.
        let is_worth_it = self.objects == Objects::Registers && precedence == Precedence::Session;
        self.serial.clone().or_else(|| match is_worth_it {
            true => serial::sessions::execute(self.whole, self.stop),
            false => None,
        })
    }

    fn weak(&self, index: usize) -> Weak<'_> {
        self.weak_in(&self.store, self.order(index))
    }

    fn weak_in<'b>(&'b self, store: &'b CommittedStore, order: &'b PrecedenceEdges) -> Weak<'b> {
        Weak {
            store,
            objects: self.objects,
            order,
            stop: self.stop,
        }
    }

    /// Replays the order that proves a level, and keeps it as evidence. If it has only some of the transactions, it is
    /// first extended to all.
    fn certify(&mut self, isolation: Isolation, order: Vec<Point>) -> Result<(), String> {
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
                match strong::judge(
                    self.whole,
                    level,
                    &edges,
                    &self.ranks,
                    ROUNDS_MAX,
                    self.stop,
                ) {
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
    fn state(&self, asked: Isolation) -> LevelState {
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

    /// Returns the worst answer of the requested levels.
    fn verdict(&self, name: &str, asked: &[Isolation]) -> Verdict {
        let states: Vec<_> = { asked.iter() }
            .map(|one| (*one, self.state(*one)))
            .collect();
        let broken = states
            .iter()
            .filter(|(_, state)| *state == LevelState::Broken);
        // The weakest broken level says the most: it implies that all stronger ones are broken, too.
        if let Some((asked, _)) = broken.min_by_key(|(one, _)| (one.precedence, one.level)) {
            return self.broken(name, *asked);
        }

        if let Some(why) = &self.whole.incomplete {
            return Verdict::unknown(name, why, asked.iter().map(ToString::to_string).collect());
        }
        let open = states
            .iter()
            .filter(|(_, state)| *state != LevelState::Holds);
        let left: Vec<_> = open.clone().map(|(one, _)| one.to_string()).collect();
        if let Some((_, state)) = open.clone().next() {
            let why = match state {
                LevelState::Undecided(why) => why,
                _ => "not checked",
            };
            return Verdict::unknown(name, why, left);
        }
        self.valid(name, asked)
    }

    fn valid(&self, name: &str, asked: &[Isolation]) -> Verdict {
        let evidence = match &self.evidence {
            Some((shown, transactions)) if asked.iter().all(|one| shown.implies(*one)) => {
                Evidence::Transactions {
                    level: shown.level,
                    transactions: transactions.clone(),
                }
            }
            _ => Evidence::Observations {
                count: self.whole.reads.len(),
            },
        };
        let mut sentence = format!(
            "{}: an order explains the reads of {}",
            listed(asked.iter().map(ToString::to_string)),
            all(self.whole.txns.len(), "transaction")
        );
        if self.strongest_held() != asked {
            sentence = format!("{sentence}; {}", self.summary());
        }

        if self.is_untimed() {
            sentence = format!("{sentence}; {NO_REAL_TIME}");
        }
        Verdict::new(name, Judgement::Valid { evidence }, vec![sentence])
    }

    fn is_untimed(&self) -> bool {
        self.orders.len() < Precedence::ALL.len()
    }

    /// Explains the weakest broken level, which has the shortest reason. Prefers a reason without any order of
    /// transactions, then one with sessions, then one with real time.
    fn broken(&self, name: &str, asked: Isolation) -> Verdict {
        let anomaly = { self.store.anomalies.iter() }
            .filter(|one| asked.level.implies(one.kind.refutes()))
            .min_by_key(|one| one.kind.refutes());
        let reason = { self.reasons.iter() }
            .filter(|(other, _)| asked.implies(*other))
            .min_by_key(|(other, _)| (other.precedence, other.level));
        // A read of an aborted write breaks even read committed, without any order, so it is the better explanation.
        let (weakest, explained) = match (anomaly, reason) {
            (Some(anomaly), reason)
                if reason.is_none_or(|(other, _)| anomaly.kind.refutes() <= other.level) =>
            {
                let refuted = Isolation {
                    level: anomaly.kind.refutes(),
                    precedence: Precedence::None,
                };
                (refuted, anomaly.explained())
            }
            (_, Some((other, explained))) => (*other, explained.clone()),
            _ => unreachable!("what is broken has a reason"),
        };

        let Explained {
            name: kind,
            headline,
            mut sentences,
            transactions,
            cycles,
        } = explained;
        sentences.insert(0, format!("not {asked}: {headline} ({kind})"));
        // The anomaly of a weaker level would hide the one that applications suffer from most.
        if weakest.level < Level::ParallelSnapshotIsolation
            && asked.level.implies(Level::ParallelSnapshotIsolation)
            && let Some(lost) = lost_update(&self.store)
        {
            sentences.push(format!("There is also a lost update: {}.", lost.headline));
        }
        if let Some(why) = &self.whole.incomplete {
            sentences.push(format!("Weaker levels were not decided: {why}."));
        } else {
            if weakest != asked {
                sentences.push(format!("Weakest violated level: {weakest}."));
            }
            sentences.push(format!("{}.", capitalized(self.summary())));
        }
        if self.is_untimed() {
            let why = capitalized(NO_REAL_TIME.to_owned());
            sentences.push(format!(
                "{why}, so only the order within each client was checked."
            ));
        }

        let counterexample = Counterexample::Transactions {
            broken: weakest,
            key: anomaly.map_or(Value::Nil, |anomaly| anomaly.key.clone()),
            operations: transactions,
            cycles,
        };
        Verdict::refuted(name, counterexample, sentences)
    }

    /// Returns the strongest levels that hold, those with real time first. Levels that follow from others are left out.
    fn strongest_held(&self) -> Vec<Isolation> {
        let orders = self.orders.iter().rev();
        let all = orders.flat_map(|(precedence, _)| {
            LEVELS.iter().map(|info| Isolation {
                level: info.level,
                precedence: *precedence,
            })
        });
        let held: Vec<_> = all
            .filter(|one| self.state(*one) == LevelState::Holds)
            .collect();
        let is_implied =
            |one: &Isolation| held.iter().any(|other| other != one && other.implies(*one));
        held.iter()
            .filter(|one| !is_implied(one))
            .copied()
            .collect()
    }

    /// Returns a summary: `strongest level that holds: strong-prefix; undecided: strict-serializable`.
    fn summary(&self) -> String {
        let held = self.strongest_held();
        let mut text = match held.is_empty() {
            true => "no level holds".to_owned(),
            false => {
                let names = held.iter().map(ToString::to_string);
                format!("strongest level that holds: {}", listed(names))
            }
        };

        let mut open = self.orders.iter().rev().flat_map(|(precedence, _)| {
            LEVELS.iter().rev().map(|info| Isolation {
                level: info.level,
                precedence: *precedence,
            })
        });
        let is_undecided = |one: &Isolation| matches!(self.state(*one), LevelState::Undecided(_));
        if let Some(open) = open.find(is_undecided) {
            text = format!("{text}; undecided: {open}");
        }
        match self.guarantees() {
            Some(guarantees) => format!("{text}; {guarantees}"),
            None => text,
        }
    }

    /// Describes the session guarantees, unless causal consistency implies all of them.
    fn guarantees(&self) -> Option<String> {
        let is_broken = |level| {
            let precedence = Precedence::Session;
            self.state(Isolation { level, precedence }) == LevelState::Broken
        };
        if !is_broken(Level::Causal) || is_broken(Level::ReadCommitted) {
            return None;
        }
        let results = Guarantee::ALL.map(|(guarantee, name)| (self.has(guarantee), name));
        if results.iter().all(|it| it.0.is_none()) {
            return None;
        }

        let parts = [(Some(false), "violated"), (None, "undecided")]
            .into_iter()
            .filter_map(|(result, word)| {
                let names = Vec::from_iter(
                    results
                        .iter()
                        .filter(|it| it.0 == result)
                        .map(|it| it.1.to_owned()),
                );
                (!names.is_empty()).then(|| format!("{word} session guarantees: {}", listed(names)))
            });
        parts
            .reduce(|all, next| format!("{all}; {next}"))
            .or(Some("all session guarantees hold".to_owned()))
    }

    /// Returns whether sessions have a guarantee, or `None` if that is unknown.
    pub(super) fn has(&self, guarantee: Guarantee) -> Option<bool> {
        if let Some(Excerpt { store, .. }) = &self.excerpt {
            let order = PrecedenceEdges::of(store, Precedence::Session);
            if let LevelOutcome::Broken(_) = self.weak_in(store, &order).guarantee(guarantee) {
                return Some(false);
            }
        }

        match self.weak(Precedence::Session as usize).guarantee(guarantee) {
            LevelOutcome::Holds(_) => Some(true),
            LevelOutcome::Broken(_) => Some(false),
            LevelOutcome::Undecided(_) => None,
        }
    }
}
