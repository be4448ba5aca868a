//! Audits the [store in memory](super::store) in the same steps as a server: a fresh copy, a run, and a worn copy.

use tribunal_checkers::properties::events::ReplicaPosition;
use tribunal_checkers::verdict::{Counterexample, Judgement};
use tribunal_checkers::{Answer, Verdict};
use tribunal_histories::{History, Kind, NodeId, NodeSet, Value};

use super::SECOND;
use super::store::{Habits, Mistake, Store, TIMEOUT};
use crate::conclude::{Doubt, Findings};
use crate::judge::evidence::Evidence;
use crate::judge::{LIVENESS, RunResult, holds};
use crate::plan::declarations::{Declarations, Effect, Operation};
use crate::plan::generator::{Call, Context, Generator, Interpreter, Next, calls, scripted, seq};
use crate::plan::nemesis::Fault;
use crate::plan::workload::{Entry, Options, System};
use crate::recovery::outages::{self, Hints};
use crate::recovery::worn::{self, Wear};
use crate::recovery::*;
use crate::run::coverage::Demands;
use crate::search::totals::{self, Run, Totals};
use crate::subject::Description;

const LIMIT_US: u64 = 150 * SECOND;
const LATENCY_US: u64 = 1_000;
const GAP_US: u64 = SECOND / 10;

/// The user's own workload: an update with a new number each time, and a read.
#[derive(Clone, Copy, Debug)]
pub(super) struct Orders {
    pub(super) names: [&'static str; 2],
    pub(super) refusable: Option<bool>,
}

pub(super) const ORDERS: Orders = Orders {
    names: ["order", "list"],
    refusable: None,
};

#[derive(Clone, Debug, Default)]
pub(super) struct Audit {
    pub(super) habits: Habits,
    pub(super) mistake: Option<Mistake>,
    /// Without these, the workload is `kv`.
    pub(super) orders: Option<Orders>,
    /// The outages of a run, each with its length in seconds. Two calm seconds precede each.
    pub(super) schedule: Vec<(NodeSet, u64)>,
    pub(super) tolerates: usize,
    pub(super) has_down_max: bool,
    pub(super) is_real_time: bool,
    /// The audit calls the store's first node by this index, the second by the next, and so on.
    pub(super) first_name: usize,
}

/// The stalls and the evidence of a run.
pub(super) struct Judged {
    verdict: Verdict,
    stalls: Vec<Stall>,
    evidence: Evidence,
}

impl Audit {
    fn plans(&self) -> Vec<OutagePlan> {
        let (nodes, tolerates, has_down_max) =
            (self.habits.nodes(), self.tolerates, self.has_down_max);
        let plan = OutagePlan {
            method: Method::Kill,
            nodes,
            replicas: NodeSet::all(nodes),
            size: (nodes - 1) / 2,
            tolerates,
            has_down_max,
        };
        Vec::from_iter((plan.size > 0 && !self.schedule.is_empty()).then_some(plan))
    }

    fn workload(&self) -> (Declarations, Box<dyn Generator>) {
        let Some(Orders {
            names: [update, read],
            refusable,
        }) = self.orders
        else {
            let entry = Entry::find_for(System::Program, "kv").unwrap();
            return (
                Declarations::built_in(entry),
                (entry.operations)(&Options::default()),
            );
        };

        let declared = vec![
            Operation {
                refusable,
                ..Operation::new(update, Effect::Update)
            },
            Operation::new(read, Effect::Read),
        ];
        let mut number = 0;
        let operations = calls(move |_| {
            number += 1;
            if number % 3 == 0 {
                Call::new(read, Value::Nil, Value::Nil)
            } else {
                Call::new(update, Value::Nil, Value::Int(number))
            }
        });
        (Declarations::new(declared.leak()), operations)
    }

    fn start(&self, seed: u64) -> Cluster<'_> {
        let ((declarations, operations), is_own) = (self.workload(), self.orders.is_some());
        let mut record = Record::new(
            Workload {
                declarations,
                is_own,
                ..Workload::default()
            },
            self.habits.nodes(),
        );
        record.calls = Some(UnusedCalls::new(operations, declarations, is_own));
        Cluster {
            audit: self,
            store: Store::new(self.habits, self.mistake, seed),
            clients: Interpreter::new(seq([]), self.habits.nodes(), seed),
            record,
            faults: 0,
        }
    }

    fn copy(&self) -> Cluster<'_> {
        let mut copy = self.start(0);
        copy.record.heal(0, 0);
        copy
    }

    pub(super) fn baseline(&self) -> Option<Baseline> {
        fresh::baseline(|earlier| {
            let mut saved = None;
            fresh::examine(
                &mut self.copy(),
                earlier.cloned(),
                &self.plans(),
                &[],
                &mut |it| saved = Some(it.clone()),
            );
            saved.filter(|_| !self.is_real_time)
        })
    }

    pub(super) fn run(&self, seed: u64) -> Judged {
        let mut cluster = self.start(seed);
        if let Some(baseline) = self.baseline() {
            cluster.record.baseline = baseline;
        }
        cluster.follow_schedule();

        let all = cluster.members();
        operations::examine(&mut cluster);
        replicas::examine(&mut cluster, &[all], NodeSet::EMPTY);
        reliability::examine(&mut cluster);
        background::examine(&mut cluster);
        for plan in self.plans() {
            let leaders = cluster
                .store
                .leader
                .iter()
                .map(|it| cluster.name(*it))
                .collect();
            outages::examine(
                &mut cluster,
                &plan,
                Hints {
                    leaders,
                    ..Hints::default()
                },
            );
        }

        let mut record = cluster.record;
        let wear = Wear::new(&record, &record.stalls).filter(|_| !self.is_real_time);
        worn::resolve(
            &mut record.stalls,
            wear.map(|it| it.examine(&mut self.copy())),
            !self.schedule.is_empty(),
        );
        let omissions = [record.omissions, take_gaps(&mut record.stalls)].concat();

        let verdict = if !self.is_real_time && record.stalls.iter().any(Stall::is_proven) {
            let counterexample = Counterexample::Cluster {
                step: 0,
                nodes: Vec::new(),
            };
            Verdict::new(LIVENESS, Judgement::Invalid { counterexample }, Vec::new())
        } else if record.stalls.is_empty() {
            holds(LIVENESS, "recovered", 1)
        } else {
            Verdict::unknown(LIVENESS, "stalled", Vec::new())
        };
        let evidence = Evidence {
            omissions: omissions.into_iter().collect(),
            fresh_copies: record.baseline.summary().into_iter().collect(),
            ..Evidence::default()
        };
        Judged {
            verdict,
            stalls: record.stalls,
            evidence,
        }
    }
}

/// Adds up some runs as a sweep does.
pub(super) fn verdict_of(runs: &[Judged]) -> Answer {
    let subject = Description::new("store", Demands::of_simulation(Entry::find("kv").unwrap()));
    let mut totals = Totals::default();
    for (seed, run) in (0..).zip(runs) {
        let outcomes = Ok(RunResult::new(seed, History::default(), run.verdict.clone()).into());
        totals.record(
            &subject,
            &totals::Ended {
                work: 0,
                run: Run { seed, plan: 0 },
                outcomes,
                evidence: run.evidence.clone(),
                repeated: None,
            },
        );
    }

    let doubts = totals
        .evidence
        .omissions
        .iter()
        .cloned()
        .map(Doubt::Omitted);
    Findings::of_parts([totals.answer()])
        .doubting(doubts)
        .decide(&[])
        .status
        .answer()
}

impl Judged {
    pub(super) fn answer(&self) -> Answer {
        verdict_of(std::slice::from_ref(self))
    }

    pub(super) fn report(&self) -> String {
        let stalls = self.stalls.iter().map(|Stall { work, .. }| {
            format!(
                "{} {} ({})",
                work.nodes,
                work.part.failure(),
                work.detail.as_deref().unwrap_or_default()
            )
        });
        let omissions = self.evidence.omissions.iter().map(|it| it.text.clone());
        let summary = self.evidence.fresh_copies.iter().map(|it| it.text.clone());
        Vec::from_iter(stalls.chain(omissions).chain(summary)).join("\n")
    }
}

/// A store with one client at each node.
struct Cluster<'a> {
    audit: &'a Audit,
    store: Store,
    clients: Interpreter,
    record: Record,
    faults: usize,
}

impl Cluster<'_> {
    fn name(&self, node: NodeId) -> NodeId {
        NodeId::from_index((node.index() + self.audit.first_name) % self.audit.habits.nodes())
    }

    fn named(&self, name: NodeId) -> NodeId {
        NodeId::all(self.audit.habits.nodes())
            .find(|it| self.name(*it) == name)
            .unwrap()
    }

    fn follow_schedule(&mut self) {
        self.pause(self.audit.habits.election_s * SECOND);
        for &(away, length_s) in &self.audit.schedule {
            self.load(2);
            self.record.first_fault_us.get_or_insert(self.store.now_us);
            self.store.set_away(away);
            self.load(length_s);
            self.store.set_away(NodeSet::EMPTY);
            self.faults += 2;
        }
        self.load(2);
        self.record.heal(self.store.now_us, self.faults);
    }

    fn load(&mut self, length_s: u64) {
        let end_us = self.now_us() + length_s * SECOND;
        while self.now_us() < end_us {
            let node =
                NodeId::from_index(self.context().draw.fork(0).index(self.audit.habits.nodes()));
            let name = self.name(node);
            probes::call(self, name, |_, _| true);
            self.pause(GAP_US);
        }
    }
}

impl Recoverable for Cluster<'_> {
    fn record(&self) -> &Record {
        &self.record
    }

    fn record_mut(&mut self) -> &mut Record {
        &mut self.record
    }

    fn now_us(&self) -> u64 {
        self.store.now_us
    }

    fn pause(&mut self, duration_us: u64) {
        self.store.advance(duration_us);
    }

    fn limit_us(&self) -> u64 {
        LIMIT_US
    }

    fn can_probe(&self) -> bool {
        !self.record.is_down()
    }

    fn members(&self) -> NodeSet {
        NodeSet::all(self.audit.habits.nodes()).without(self.record.stalled())
    }

    fn threads_at(&self, node: NodeId) -> Vec<usize> {
        vec![node.index()]
    }

    fn context(&self) -> Context {
        self.clients.context().clone()
    }

    fn call(&mut self, calls: Vec<(usize, Call)>) -> Vec<Ended> {
        let calls = scripted(calls.into_iter().map(|(thread, call)| (0, thread, call)));
        self.clients
            .switch_to(self.record.calls.as_ref().unwrap().follow(calls, false));

        let mut outcomes = Vec::new();
        while let Next::Operation(invocation) = self.clients.next(self.store.now_us) {
            let (thread, call, node) = (
                invocation.thread,
                invocation.call,
                NodeId::from_index(invocation.thread),
            );
            let effect = self.record.workload.declarations.of(call.function).effect;
            let (kind, value) = self.store.answer(self.named(node), effect, &call);

            let is_timeout = kind != Kind::Ok && value.as_name() == Some(TIMEOUT);
            self.pause(if is_timeout { SECOND } else { LATENCY_US });
            self.clients
                .complete(self.store.now_us, thread, kind, &value);

            let ended = Ended {
                thread,
                node,
                call,
                kind,
                value,
                is_timeout,
                has_reply: Some(!is_timeout),
                at_us: self.store.now_us,
                faults: self.faults,
            };
            self.record.add(ended.clone());
            outcomes.push(ended);
        }
        outcomes
    }

    fn inject(&mut self, fault: &Fault) {
        let away = fault
            .nodes()
            .filter(|_| !fault.is_end())
            .into_iter()
            .flatten();
        self.store
            .set_away(away.map(|it| self.named(*it)).collect());
    }

    fn timeouts_us(&mut self, _: u64) -> Vec<u64> {
        self.store.timeouts_us()
    }

    fn replicas(&mut self) -> Vec<ReplicaPosition> {
        self.store
            .positions()
            .map(|it| ReplicaPosition {
                node: self.name(it.node),
                ..it
            })
            .collect()
    }

    fn pools(&mut self) -> Vec<Pool> {
        let orders = self.audit.orders.filter(|_| self.audit.habits.workers > 0);
        Vec::from_iter(orders.map(|orders| {
            Pool {
                workers: NodeSet::all(self.audit.habits.nodes()),
                order: orders.names[0].to_owned(),
                jobs: self
                    .store
                    .jobs
                    .iter()
                    .map(|it| Job {
                        node: self.name(it.node),
                        ..*it
                    })
                    .collect(),
                missing: self.store.updates - self.store.jobs.len() as u64,
                limit_us: LIMIT_US,
            }
        }))
    }

    fn holds(&mut self) -> Option<Vec<Hold>> {
        let holds = self.store.holds.iter().map(|it| Hold {
            node: self.name(it.node),
            ..it.clone()
        });
        (self.audit.habits.locks_s > 0).then(|| holds.collect())
    }
}
