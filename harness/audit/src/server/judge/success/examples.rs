//! Finds operations that keep failing, and shows one of them with its reply and a remedy.

use std::collections::{BTreeMap, BTreeSet};

use tribunal_checkers::Answer;
use tribunal_engine::judge::evidence::{Evidence, Limit};
use tribunal_engine::judge::omission::kinds::{
    ERROR_NOT_LISTED, ERROR_TOOK_EFFECT, NOT_DEFINITE, OPERATIONS_UNUSED,
};
use tribunal_engine::plan::declarations::defaults::{CRASH, usual_name};
use tribunal_engine::plan::unsent::was_sent;
use tribunal_histories::{EventRecord, History, Kind, Operation, Outcome, Process};

use super::reason;
use crate::Time;
use crate::config::network_kind::NetworkKind;
use crate::config::settings::advice::Change;
use crate::omissions::OPERATION_BROKEN;
use crate::server::client::advice;
use crate::server::client::error::Detail;
use crate::server::ended_run::EndedRun;
use crate::server::judge::ISOLATION_HINT;
use crate::server::judge::assumptions::answer_if;
use crate::server::plan::Plan;

/// From this many operations on, an error is no accident.
const RECURRING: usize = 5;

/// An operation that did not succeed.
struct Attempt {
    call: EventRecord,
    kind: Kind,
    error: String,
    detail: Detail,
    is_before_faults: bool,
}

impl Attempt {
    fn function(&self) -> &str {
        usual_name(&self.call.function)
    }

    /// Shows the request, its reply, and what to change.
    fn explain(&self, plan: &Plan) -> String {
        let exchange = advice::exchange(plan.client_setup(), &self.call, &self.error);
        let remedy = if plan.uses_operation_tables() {
            &advice::remedy(&plan.settings, self.function(), &self.detail)
        } else {
            "check the client program"
        };

        let has_proxies = plan.time != Time::Virtual && plan.network == NetworkKind::Loopback;
        let udp = if has_proxies && self.detail.mentions_leader {
            ". In real time, only TCP passes between nodes on loopback: for UDP, add --network namespaces"
        } else {
            ""
        };
        format!("{exchange}; {remedy}, and see `tribunal logs`{udp}")
    }
}

/// The operations of a run that did not succeed, apart from those that the subject lacks.
pub(crate) struct Failures<'a> {
    plan: &'a Plan,
    run: &'a EndedRun,
    history: &'a History,
    attempts: Vec<Attempt>,
    /// The names of the operations that have succeeded.
    working: Vec<&'a str>,
    /// The names of those that the client has said it does not have.
    unsent: BTreeSet<&'a str>,
}

impl<'a> Failures<'a> {
    pub(crate) fn of(plan: &'a Plan, run: &'a EndedRun, history: &'a History) -> Self {
        let first_fault = history
            .events()
            .iter()
            .position(|it| it.process() == Process::Nemesis);
        let has_own_client =
            plan.has_clients() && plan.database_protocol().is_none() && plan.test.is_none();

        let (mut attempts, mut working, mut unsent) = (Vec::new(), Vec::new(), BTreeSet::new());
        for operation in history.operations().filter(|_| has_own_client) {
            let function = usual_name(history.function(operation.function));
            if operation.outcome == Outcome::Ok {
                working.extend((!working.contains(&function)).then_some(function));
            } else if is_lacking(plan, history, &operation)
                && !run.working.iter().any(|it| it == function)
            {
                unsent.insert(function);
            } else if let Some(end) = history
                .pair(operation.invoked)
                .filter(|_| !may_lack(plan, function))
            {
                let is_before_faults = first_fault.is_none_or(|it| end < it);
                let (call, end) = (history.record(operation.invoked), history.record(end));
                attempts.push(Attempt {
                    call,
                    kind: end.kind,
                    error: reason(&end),
                    detail: run.error_details.of(&end).cloned().unwrap_or_default(),
                    is_before_faults,
                });
            }
        }
        Self {
            plan,
            run,
            history,
            attempts,
            working,
            unsent,
        }
    }

    /// Explains a typical failure, if nothing has succeeded.
    pub(crate) fn example(&self) -> Option<String> {
        let attempt = self.typical(|_| self.working.is_empty())?;
        let mut example = attempt.explain(self.plan);
        if self.run.were_isolated && attempt.detail.mentions_leader {
            example += &format!("\n{ISOLATION_HINT}");
        }
        Some(example)
    }

    /// Reports a kind of operation that never succeeded, and replies that the subject file should classify.
    pub(crate) fn add_omissions(&self, evidence: &mut Evidence, stop: &dyn Fn() -> bool) {
        if self.working.is_empty() {
            return;
        }

        evidence.omit_all(self.lacking_operations());
        if let Some((operation, example)) = self.broken_operation() {
            evidence.omit(
                OPERATION_BROKEN.with(format!("in a run, no `{operation}` succeeded: {example}")),
            );
            if !self.run.working.contains(&operation) {
                evidence.broken_operations.insert(operation);
            }
        }
        if self.plan.uses_operation_tables() {
            evidence.omit_all(self.unlisted_refusal(stop));
            evidence.omit_all(self.unlisted_absence());
        }
    }

    /// Lists the operations that a client program does not have, apart from those that the verdict names anyway.
    fn lacking_operations(&self) -> Option<Limit> {
        let is_lacking = |it: &&&str| !self.working.contains(it) && !may_lack(self.plan, it);
        let names = Vec::from_iter(
            self.unsent
                .iter()
                .filter(is_lacking)
                .map(|it| format!("`{it}`")),
        );
        let declarations = self.plan.declarations();
        let has_update = self
            .working
            .iter()
            .any(|it| !declarations.of(it).never_updates());

        (!names.is_empty()).then(|| {
            let text = format!("the client has no {}", names.join(" or "));
            OPERATIONS_UNUSED
                .case("lacking", text)
                .minor_unless(!has_update)
        })
    }

    /// Returns a kind of operation that never succeeded, and a typical failure of it.
    fn broken_operation(&self) -> Option<(String, String)> {
        let is_broken = |it: &Attempt| {
            let is_refusal = it.kind == Kind::Fail
                && self.plan.declarations().of(it.function()).refusable == Some(true);
            // A run ends with a compare-and-set that must succeed. Other operations may be refused throughout.
            !self.working.contains(&it.function()) && (!is_refusal || it.function() == "cas")
        };
        let (operation, _) =
            self.recurring(|it| is_broken(it).then(|| it.function().to_owned()))?;
        let example = self
            .typical(|it| it.function() == operation)?
            .explain(self.plan);
        Some((operation, example))
    }

    /// Suggests listing a frequent error as definite, unless the history shows that such updates take effect.
    fn unlisted_refusal(&self, stop: &dyn Fn() -> bool) -> Option<Limit> {
        let (_, attempt) = self.recurring(|it| {
            let is_unlisted =
                it.kind == Kind::Info && it.detail.is_reply() && it.detail.setting.is_none();
            // Under faults, a server has good reasons not to know an outcome.
            let is_unexpected =
                is_unlisted && it.is_before_faults && self.working.contains(&it.function());
            Some(it.detail.definite().filter(|_| is_unexpected)?.to_string())
        })?;
        let entry = attempt.detail.definite()?;

        let error = attempt.error.clone();
        let answer = |is_listed: bool| {
            let would_match = |it: &Detail| is_listed && it.definite().as_ref() == Some(&entry);
            answer_if(
                self.plan,
                self.run,
                self.history,
                Kind::Fail,
                would_match,
                stop,
            )
        };
        if answer(true) != Some(Answer::Invalid) {
            let text = format!(
                "updates that got '{error}' have an unknown outcome: if they never take effect"
            );
            let advice = self.plan.settings.advise(Change::Definite(entry));
            return Some(ERROR_NOT_LISTED.case(NOT_DEFINITE, text).advising(advice));
        }
        (answer(false) == Some(Answer::Valid)).then_some(ERROR_TOOK_EFFECT.with(format!(
            "updates that got '{error}' have an unknown outcome, and some took effect"
        )))
    }

    fn unlisted_absence(&self) -> Option<Limit> {
        self.attempts.iter().find_map(|it| {
            let is_read = self.plan.declarations().of(it.function()).never_updates();
            let table = self.plan.settings.tables.operation.get(it.function())?;
            let entry = it
                .detail
                .absent()
                .filter(|_| is_read && table.absent.is_empty())?;
            let (operation, error) = (it.function(), &it.error);
            let text = format!("reads that got '{error}' count as failed: if that means no value");
            let advice = self
                .plan
                .settings
                .advise(Change::Absent { operation, entry });
            Some(
                ERROR_NOT_LISTED
                    .case("absence-not-listed", text)
                    .advising(advice),
            )
        })
    }

    /// Returns an attempt with the most frequent error. A follower's refusal or an empty error says less than the leader's reply.
    fn typical(&self, is_wanted: impl Fn(&Attempt) -> bool) -> Option<&Attempt> {
        let groups = self.grouped(|it| is_wanted(it).then(|| it.error.clone()));
        let rank = |it: &Detail| (it.is_reply(), !it.mentions_leader, !it.message.is_empty());
        let (_, attempts) = groups
            .into_iter()
            .max_by_key(|it| (rank(&it.1[0].detail), it.1.len()))?;
        Some(attempts[0])
    }

    /// Returns the most frequent key with its first attempt, if it recurs.
    fn recurring(&self, key: impl Fn(&Attempt) -> Option<String>) -> Option<(String, &Attempt)> {
        let (key, attempts) = self.grouped(key).into_iter().max_by_key(|it| it.1.len())?;
        (attempts.len() >= RECURRING).then(|| (key, attempts[0]))
    }

    fn grouped(&self, key: impl Fn(&Attempt) -> Option<String>) -> BTreeMap<String, Vec<&Attempt>> {
        let mut groups = BTreeMap::<_, Vec<_>>::new();
        for attempt in &self.attempts {
            if let Some(key) = key(attempt) {
                groups.entry(key).or_default().push(attempt);
            }
        }
        groups
    }
}

/// Returns whether the failure of an operation may only mean that the client does not have it.
fn may_lack(plan: &Plan, function: &str) -> bool {
    if plan.uses_operation_tables() {
        !plan.settings.tables.operation.contains_key(function)
    } else {
        function == CRASH || plan.workload.expected.contains(&function)
    }
}

/// Returns whether a client has refused an operation because it does not have it. For an optional one, any error says so.
fn is_lacking(plan: &Plan, history: &History, operation: &Operation) -> bool {
    let is_optional = plan
        .workload
        .optional
        .contains(&history.function(operation.function));
    !was_sent(history, operation)
        || is_optional && operation.outcome == Outcome::Fail && !plan.uses_operation_tables()
}
