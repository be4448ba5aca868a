//! Answers for the requested levels: says which are the strongest that hold, and why the weakest broken one is broken.

use tribunal_histories::{History, Value};

use super::anomaly::Explained;
use super::explanation::lost_update;
use super::levels::{LevelState, Levels, NO_REAL_TIME};
use super::objects::{LIST_OPERATIONS, LISTS, Objects, REGISTER_OPERATIONS, REGISTERS};
use super::store::{self, CommittedStore, NotJudged, Start};
use super::weak::Guarantee;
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

    let mut levels = Levels::new((history, &store), objects, Precedence::RealTime, &[], stop);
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
    let asked = request.levels(history);
    let mut levels = Levels::new((history, &store), objects, strongest, asked.all(), stop);
    levels.judge_all();
    levels
        .verdict(name, asked.all())
        .with_statistics(Statistics {
            operations: history.operations().count() as u64,
            partitions: store.keys.len() as u64,
            states: 0,
        })
}

impl Levels<'_> {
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
                let mut weaker = self.all().filter(|it| weakest.implies(*it));
                sentences.push(match weaker.any(|it| self.is_undecided(it)) {
                    true => format!("Weakest level known to be violated: {weakest}."),
                    false => format!("Weakest violated level: {weakest}."),
                });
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

        if let Some(open) = self.all().find(|it| self.is_undecided(*it)) {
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
        if self.is_brief() || !is_broken(Level::Causal) || is_broken(Level::ReadCommitted) {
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
}
