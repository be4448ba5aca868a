//! All checkers of histories. No checker imports this module.

use tribunal_histories::{Format, History, Value};

use crate::entry::{CheckerEntry, REGISTERED};
use crate::etcd;
use crate::linearizability;
use crate::linearizability::follow::Follower;
use crate::linearizability::{judge_drained, model_of};
use crate::meanings;
use crate::model::any::AnyModel;
use crate::model::{
    Bank, CasRegister, Consensus, Deque, FencedLock, FifoQueue, InformedEtcd, Kv,
    LinearizableCounter, LinearizableSet, ListAppend, Log, Model, MultiRegister, Multiset, Mutex,
    PowerSet, PriorityQueue, ReentrantLock, Register, Semaphore, Stack, UnorderedQueue,
    VersionedRegister,
};
use crate::plain::{
    bank, causal_reverse, convergence, counter, echo, g2, kafka, long_fork, membership, monotonic,
    pn_counter, set, set_full, total_order, total_queue, unique_ids,
};
use crate::request::{CheckError, CheckRequest, Stop};
use crate::transactions;
use crate::verdict::{Answer, Verdict};

impl CheckerEntry {
    /// Finds the checker with this name or alias.
    pub fn named(name: &str) -> Option<&'static Self> {
        let is_it = |entry: &&Self| entry.name == name || entry.aliases.contains(&name);
        let built_in = REGISTRY.iter().find(is_it);
        built_in.or_else(|| REGISTERED.all().into_iter().find(is_it))
    }

    /// Returns whether it judges a state that the system only has to reach in time. If steps are left out of a trace,
    /// such a checker may find a failure for no reason.
    pub fn takes_time(&self) -> bool {
        EVENTUAL.contains(&self.name)
    }

    /// Returns whether it judges something that only has to hold at the end, after some time without faults. A history
    /// without that time refutes nothing.
    pub fn judges_ends(&self) -> bool {
        self.takes_time() || ENDS.contains(&self.name)
    }

    /// Judges a history, at the isolation levels of the request if there are any.
    pub(crate) fn judge(
        &self,
        history: &History,
        request: &CheckRequest,
        stop: Stop<'_>,
    ) -> Result<Verdict, CheckError> {
        let is_of_transactions = self.has_levels() && self.model.is_none();
        let checker = self.name;
        if is_of_transactions {
            return (self.check)(history, request, stop);
        }

        // A plain checker knows only real-time order. At other levels, each operation counts as a transaction with one
        // step.
        if let Some(levels) = &request.isolation {
            let make = self.model.filter(|_| self.has_levels());
            let model = make.ok_or(CheckError::NoLevels { checker })?(request)?;
            return transactions::plain::check(&model, levels, history, request, stop);
        }

        if history.is_untimed() {
            return crate::plain::unordered::check(self, history, request, stop);
        }
        (self.check)(history, request, stop)
    }

    /// Returns whether operations can be judged at isolation levels: transactions, and plain reads and writes.
    pub fn has_levels(&self) -> bool {
        const PLAIN: [&str; 3] = [Register::NAME, CasRegister::NAME, Kv::NAME];
        [transactions::LISTS, transactions::REGISTERS].contains(&self.name)
            || PLAIN.contains(&self.name)
    }

    /// Returns only the answer, without evidence, or `None` if the request is not valid.
    pub(crate) fn answer(
        &self,
        history: &History,
        request: &CheckRequest,
        stop: Stop<'_>,
    ) -> Option<Answer> {
        let is_plain = request.isolation.is_none() && !history.is_untimed();
        match self.answer.filter(|_| is_plain) {
            Some(answer) => answer(history, request, stop).ok(),
            None => { self.judge(history, request, stop).ok() }.map(|verdict| verdict.answer()),
        }
    }

    /// Makes the entry for linearizability with respect to a model.
    const fn linearizable<M: Model + 'static>() -> Self {
        Self {
            name: M::NAME,
            aliases: M::ALIASES,
            about: M::ABOUT,
            operations: M::OPERATIONS,
            fields: &[],
            is_linearizability: true,
            has_initial: true,
            check: linearizability::check::<M>,
            answer: Some(|history, request, stop| {
                linearizability::answer(&model_of::<M>(request)?, history, request, stop)
            }),
            follow: Some(|request, process_reuse| {
                Ok(Box::new(Follower::of::<M>(request, process_reuse)?))
            }),
            meanings: Some(|history, request| {
                let make =
                    |initial: &Value, semantics| M::new(initial, semantics).map(AnyModel::new);
                meanings::of_model(make, history, request)
            }),
            model: Some(model_of::<M>),
        }
    }
}

impl CheckRequest {
    /// Sets what times and the initial state mean in a format, unless the request says it: see `docs/concepts/linearizability.md`.
    #[must_use]
    pub fn of_format(self, format: Format) -> Self {
        let untimed = format.is_untimed();
        let initial = self.initial.or(untimed.then_some(Value::Int(0)));
        Self {
            initial,
            untimed,
            ..self
        }
    }
}

/// The checkers that judge a state which the system only has to reach in time.
const EVENTUAL: &[&str] = &[
    kafka::NAME,
    membership::NAME,
    pn_counter::NAME,
    set_full::NAME,
];

/// The checkers whose histories end with reads that must show everything that was acknowledged.
const ENDS: &[&str] = &[convergence::NAME, total_order::NAME];

static REGISTRY: &[CheckerEntry] = &[
    CheckerEntry::linearizable::<Register>(),
    CheckerEntry::linearizable::<CasRegister>(),
    CheckerEntry::linearizable::<MultiRegister>(),
    CheckerEntry::linearizable::<Kv>(),
    CheckerEntry::linearizable::<VersionedRegister>(),
    CheckerEntry::linearizable::<ListAppend>(),
    CheckerEntry::linearizable::<Log>(),
    CheckerEntry::linearizable::<Mutex>(),
    CheckerEntry::linearizable::<FencedLock>(),
    CheckerEntry::linearizable::<ReentrantLock>(),
    CheckerEntry::linearizable::<Semaphore>(),
    CheckerEntry {
        check: |history, request, stop| {
            judge_drained(&model_of::<FifoQueue>(request)?, history, request, stop)
        },
        answer: None,
        ..CheckerEntry::linearizable::<FifoQueue>()
    },
    CheckerEntry::linearizable::<Stack>(),
    CheckerEntry::linearizable::<Deque>(),
    CheckerEntry::linearizable::<PriorityQueue>(),
    CheckerEntry {
        check: |history, request, stop| {
            let model = model_of::<PowerSet<UnorderedQueue>>(request)?;
            judge_drained(&model, history, request, stop)
        },
        answer: None,
        ..CheckerEntry::linearizable::<PowerSet<UnorderedQueue>>()
    },
    CheckerEntry::linearizable::<LinearizableSet>(),
    CheckerEntry::linearizable::<Multiset>(),
    CheckerEntry::linearizable::<LinearizableCounter>(),
    CheckerEntry::linearizable::<Consensus>(),
    CheckerEntry {
        check: bank::check_linearizable,
        answer: None,
        follow: None,
        ..CheckerEntry::linearizable::<Bank>()
    },
    CheckerEntry {
        check: etcd::check,
        answer: None,
        follow: None,
        meanings: None,
        ..CheckerEntry::linearizable::<InformedEtcd>().reading(etcd::FIELDS)
    },
    bank::ENTRY,
    set::ENTRY,
    counter::ENTRY,
    convergence::ENTRY,
    membership::ENTRY,
    total_order::ENTRY,
    set_full::ENTRY,
    pn_counter::ENTRY,
    unique_ids::ENTRY,
    echo::ENTRY,
    long_fork::ENTRY,
    causal_reverse::ENTRY,
    monotonic::ENTRY,
    g2::ENTRY,
    total_queue::ENTRY,
    kafka::ENTRY,
    transactions::OVER_LISTS,
    transactions::OVER_REGISTERS,
];

/// Returns all checkers of histories.
pub fn registry() -> &'static [CheckerEntry] {
    REGISTRY
}

/// Finds the checker of a request.
pub(super) fn entry_of(request: &CheckRequest) -> Result<&'static CheckerEntry, CheckError> {
    let name = request.checker.as_str();
    CheckerEntry::named(name).ok_or_else(|| {
        let known: Vec<_> = REGISTRY.iter().map(|entry| entry.name).collect();
        CheckError::UnknownChecker {
            name: name.to_owned(),
            known: known.join(", "),
        }
    })
}
