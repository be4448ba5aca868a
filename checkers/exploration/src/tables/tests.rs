//! Searches on tables against real clusters and monitors, on seeded small bounds of every protocol.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::thread;
use std::time::Duration;

use tribunal_checkers::properties::{Monitor, Property, PropertyInfo, StepContext, Violation};
use tribunal_histories::{Logs, NodeId, Renamings, fingerprint};
use tribunal_protocols::cluster::{Address, Setup, SyncMode};
use tribunal_protocols::raft::Raft;
use tribunal_protocols::registry::{Protocol, implementation_of};
use tribunal_protocols::{Cluster, CrashLoss, Step};

use crate::config::search_of;
use crate::search::Search;
use crate::snapshot::CheckerState;
use crate::{
    Atomicity, Budget, Exploration, Goal, Reductions, SearchConfig, SearchOptions, Strategy,
    Timeouts, WRONG_HISTORY, explore_with,
};

const PROTOCOLS: [(&str, [&str; 2]); 8] = [
    ("raft", ["write x 1", "read x"]),
    ("paxos", ["propose 1", "propose 2"]),
    ("multi_paxos", ["write x 1", "read x"]),
    ("zab", ["write x 1", "read x"]),
    ("primary_backup", ["write x 1", "read x"]),
    ("gossip", ["write x 1", "delete x"]),
    ("membership", ["take s0", "read"]),
    ("two_phase_commit", ["transfer a b 5", "read"]),
];

const GRAINS: [Atomicity; 5] = [
    Atomicity::Packets,
    Atomicity::Answers,
    Atomicity::Elections,
    Atomicity::Exchanges,
    Atomicity::Rounds,
];

/// The search that clones begins no further level after so many states.
const STATES: usize = 250;

/// Returns the seeds for each protocol. `SEEDS=500` makes a long run.
fn seeds() -> std::ops::Range<u64> {
    0..std::env::var("SEEDS").map_or(5, |count| count.parse().unwrap())
}

/// Returns random bounds. Every second seed has a planted bug.
fn drawn((name, operations): (&str, [&str; 2]), seed: u64) -> SearchConfig {
    let draw = |what: &str, below: usize| fingerprint(&(name, seed, what)) as usize % below;
    let rarely = |what| draw(what, 3) == 0;

    let (protocol, implementation) = (
        Protocol::named(name).unwrap(),
        implementation_of(name).unwrap(),
    );
    let bug = (seed % 2 == 1).then(|| protocol.bugs[draw("bug", protocol.bugs.len())].id);
    let config = implementation
        .config(2 + draw("nodes", 2))
        .with_bugs(protocol.bugs_named(bug).unwrap());
    let sync = if rarely("sync") {
        SyncMode::Explicit
    } else {
        SyncMode::Immediate
    };

    let budget = Budget {
        operations: Vec::from_iter(
            operations[..=draw("clients", 2)]
                .iter()
                .map(|it| vec![(*it).to_owned()]),
        ),
        timeouts: Timeouts::of(1 + u8::from(rarely("timeouts"))),
        crashes: rarely("crashes").into(),
        duplicates: rarely("duplicates").into(),
        in_order: rarely("order"),
        ..Budget::default()
    };
    SearchConfig {
        reductions: Reductions {
            nodes: !rarely("symmetry"),
            ..Reductions::NONE
        },
        ..SearchConfig::of(Setup::fresh(implementation, config, sync), budget)
    }
}

fn run(config: &SearchConfig, options: &SearchOptions) -> Exploration {
    let wait = &mut |_: &_| {
        thread::park_timeout(Duration::from_millis(1));
        None
    };
    explore_with(with_breaks(config.clone()), options, wait).unwrap()
}

fn with_breaks(mut config: SearchConfig) -> SearchConfig {
    config.budget.breaks = Budget::ANY_BREAKS;
    config
}

/// A state of the search that clones.
#[derive(Clone)]
struct Cloned {
    cluster: Cluster,
    checkers: CheckerState,
    /// The timeouts, crashes and duplicates that are left.
    left: [u8; 3],
}

impl Cloned {
    fn first(search: &Search) -> Self {
        let budget = &search.budget;
        Self {
            cluster: search.initial.cluster.clone(),
            checkers: search.initial.checkers.clone(),
            left: [
                budget.timeouts.others.unwrap(),
                budget.crashes,
                budget.duplicates,
            ],
        }
    }

    /// Lists more steps than are possible.
    fn candidates(&self, search: &Search) -> Vec<Step> {
        let mut steps = self.cluster.enabled();
        for (packet, count) in self.cluster.network() {
            let may_repeat =
                count == 1 && packet.from != packet.to && matches!(packet.to, Address::Node(_));
            steps.extend(may_repeat.then(|| Step::Duplicate(packet.clone())));
        }

        for node in self.cluster.nodes() {
            steps.push(Step::Restart { node });
            steps.extend(
                [CrashLoss::All, CrashLoss::Last(0)].map(|loss| Step::Crash { node, loss }),
            );
            for (client, requests) in (0..).zip(&search.requests) {
                steps.push(Step::Invoke {
                    client,
                    sequence: 1,
                    to: node,
                    request: requests[0].clone(),
                });
            }
        }
        steps
    }

    fn after(&self, step: &Step) -> Option<Self> {
        let mut next = self.clone();
        let left = match step {
            Step::Fire { .. } => &mut next.left[0],
            Step::Crash { .. } => &mut next.left[1],
            Step::Duplicate(_) => &mut next.left[2],
            _ => &mut 1,
        };
        *left = left.checked_sub(1)?;
        next.cluster.take(step, &mut next.checkers).ok()?;
        Some(next)
    }

    fn fingerprint(&self, renamings: &Renamings) -> u64 {
        let monitor = self.checkers.monitor.as_ref().unwrap();
        let under = |which| {
            (
                self.cluster.fingerprint(renamings, which),
                monitor.fingerprint(renamings, which),
            )
        };
        fingerprint(&(
            (0..renamings.len()).map(under).min(),
            &self.checkers.history,
            self.left,
        ))
    }

    fn violation(&self, search: &Search) -> Option<&'static str> {
        let history = &self.checkers.history;
        let is_wrong = search
            .verdicts
            .get(fingerprint(history), || search.is_wrong(history));
        let violation = self.checkers.monitor.as_ref().and_then(Monitor::violation);
        violation
            .map(|it| it.property)
            .or(is_wrong.then_some(WRONG_HISTORY))
    }
}

/// Requires the same states or the same shortest violation as a search that clones. Returns whether there is a violation.
fn assert_same_as_cloning(mut config: SearchConfig, label: &str) -> bool {
    let search = search_of(with_breaks(config.clone()), &SearchOptions::default()).unwrap();
    let mut level = vec![Cloned::first(&search)];
    let mut seen = BTreeSet::from([level[0].fingerprint(&search.renamings)]);
    let (mut depth, mut violated) = (0, Vec::from_iter(level[0].violation(&search)));

    while seen.len() < STATES && !level.is_empty() && violated.is_empty() {
        depth += 1;
        for state in std::mem::take(&mut level) {
            for next in state
                .candidates(&search)
                .iter()
                .filter_map(|step| state.after(step))
            {
                violated.extend(next.violation(&search));
                level.extend(
                    seen.insert(next.fingerprint(&search.renamings))
                        .then_some(next),
                );
            }
        }
    }

    config.limits.depth = Some(depth);
    let found = run(&config, &SearchOptions::default());
    match found.path {
        Some(path) => assert!(
            violated.contains(&&*path.violated) && path.actions == depth,
            "{label}"
        ),
        None => assert_eq!(
            (found.progress.distinct, found.progress.depth, 0),
            (seen.len(), depth, violated.len()),
            "{label}"
        ),
    }
    !violated.is_empty()
}

#[test]
fn tables_give_the_states_and_verdicts_of_a_search_that_clones() {
    for protocol in PROTOCOLS {
        for seed in seeds() {
            let label = format!("{}, seed {seed}", protocol.0);
            assert_same_as_cloning(drawn(protocol, seed), &label);
        }
    }
}

#[test]
fn tables_find_the_violations_of_a_search_that_clones() {
    let raft = Protocol::named("raft").unwrap();
    let violated = raft.bugs.iter().take(14).filter(|bug| {
        let mut config = elections(2, 0);
        config.budget.timeouts = Timeouts::of(2);
        config.setup.config = config
            .setup
            .config
            .with_bugs(raft.bugs_named([bug.id]).unwrap());
        config.reductions = Reductions::NONE;
        assert_same_as_cloning(config, bug.id)
    });
    assert!(violated.count() > 0);
}

/// Walks through the tables, and takes each action on a real cluster too.
fn assert_same_walk(search: &Search, seed: u64) {
    let label = format!(
        "{}, walk {seed}, {:?}",
        search.setup.protocol.name(),
        search.budget
    );
    search.with_stepper(|stepper| {
        let (mut state, mut real) = (stepper.state_at([]), Cloned::first(search));
        // A second cluster shows the steps to the checkers. It loses no packets, so they need not keep their order.
        let mut observed = search.setup.start(&mut ());

        for number in 0..30_u64 {
            let mut actions = Vec::new();
            stepper.visit(&state, &mut actions);
            let Some(action) =
                actions.get(fingerprint(&(seed, number)) as usize % actions.len().max(1))
            else {
                return;
            };
            state = stepper.next_state(&state, action).expect(&label).clone();

            let action = action.with_step(stepper.tables.cluster.steps[action.step].step.clone());
            let show = &mut |step: &Step| observed.take(step, &mut real.checkers).unwrap();
            search
                .runner
                .run_on(&mut real.cluster, &action, show)
                .expect(&label);

            let snapshot = stepper.snapshot(&state);
            assert!(snapshot.cluster == real.cluster, "{label}");
            assert_eq!(state.violation, real.violation(search), "{label}");
            let tabled = Cloned {
                checkers: snapshot.checkers,
                ..real.clone()
            };
            assert_eq!(
                tabled.fingerprint(&search.renamings),
                real.fingerprint(&search.renamings),
                "{label}"
            );
        }
    });
}

#[test]
fn every_grain_and_fault_does_the_same_on_a_real_cluster() {
    for protocol in PROTOCOLS {
        for (seed, grain) in seeds().zip(GRAINS.into_iter().cycle()) {
            let mut config = drawn(protocol, seed);
            let faults = u8::from(seed % 3 == 0);
            config.reductions = Reductions {
                absorb: seed % 4 > 0,
                ..Reductions::NONE
            };
            config.budget = Budget {
                grain,
                timeouts: Timeouts::of(8),
                crash_within_steps: true,
                resends: faults,
                drops: faults,
                cuts: faults,
                late: faults,
                ..config.budget
            };

            let search = search_of(with_breaks(config), &SearchOptions::default()).unwrap();
            (0..4).for_each(|walk| assert_same_walk(&search, walk));
        }
    }
}

/// Remembers what it has last read of n1, in one of three ways.
#[derive(Clone, Debug, PartialEq, Hash)]
struct Spy<const WAY: u8>(u64);

impl<const WAY: u8> Spy<WAY> {
    const INFO: PropertyInfo = PropertyInfo {
        id: "spy",
        name: "spy",
        statement: "",
        source: "",
        gated_by: &[],
        watch: || Box::new(Self(0)),
    };
}

impl<const WAY: u8> Property for Spy<WAY> {
    fn observe(&mut self, context: &StepContext<'_>) -> Result<bool, Violation> {
        let (logs, first) = (context.now.logs, NodeId(0));
        if context.now.node != first {
            self.0 = match WAY {
                0 => fingerprint(&context.past().next()),
                1 => logs.durable_log(first).last_index(),
                _ => fingerprint(
                    &logs
                        .state(first)
                        .map(|it| it.downcast_ref::<Raft>().unwrap()),
                ),
            };
        }
        Ok(true)
    }
}

/// Returns a search of Raft with so many election timeouts, and no clients.
fn elections(nodes: usize, count: u8) -> SearchConfig {
    let raft = implementation_of("raft").unwrap();
    let config = raft
        .config(nodes)
        .with_fields(&[("pre_vote", "false")])
        .unwrap();
    let budget = Budget {
        timeouts: Timeouts {
            others: Some(0),
            named: vec![("election".to_owned(), Some(count))],
        },
        ..Budget::default()
    };
    SearchConfig::of(Setup::fresh(raft, config, SyncMode::Immediate), budget)
}

#[test]
fn a_property_may_read_other_nodes() {
    for (way, spy) in [&Spy::<0>::INFO, &Spy::<1>::INFO, &Spy::<2>::INFO]
        .into_iter()
        .enumerate()
    {
        let mut config = elections(2, 0);
        config.budget.timeouts = Timeouts::of(3);
        config.properties = vec![spy];
        config.reductions = Reductions::NONE;
        assert_same_as_cloning(config, &format!("way {way}"));
    }
}

#[test]
fn counts_depend_neither_on_the_engine_nor_on_threads_or_memory() {
    for grain in [Atomicity::Packets, Atomicity::Exchanges] {
        let mut config = elections(3, 2);
        config.budget.grain = grain;
        let counts = |config: &SearchConfig| {
            let found = run(config, &SearchOptions::default());
            (
                found.progress.distinct,
                found.progress.generated,
                found.applied,
                found.used,
            )
        };
        let expected = counts(&config);

        config.threads = 3;
        config.strategy = Strategy::DepthFirst;
        assert_eq!(counts(&config), expected, "{grain:?}");

        config.strategy = Strategy::BreadthFirst;
        config.limits.memory_bytes = Some(0);
        assert_eq!(counts(&config), expected, "{grain:?}");
    }
}

#[test]
fn only_bounds_that_a_path_uses_are_reported() {
    let mut config = elections(2, 1);
    config
        .budget
        .timeouts
        .named
        .push(("hartbeat".to_owned(), Some(2)));
    config.budget = Budget {
        term: Some(9),
        duplicates: 1,
        late: 1,
        grain: Atomicity::Exchanges,
        ..config.budget
    };

    let used = run(&config, &SearchOptions::default()).used;
    assert_eq!(
        (used.term, used.duplicates, used.late, used.crashes),
        (1, 1, 1, 0)
    );
    assert_eq!(used.timeouts, [0, 1, 0]);
    assert!(used.timers.contains("heartbeat") && !used.timers.contains("hartbeat"));
}

#[test]
fn a_goal_gets_a_shortest_path() {
    // n3 times out, gets a vote, and appends its first entry.
    let has_entry = |logs: &dyn Logs| logs.log(NodeId(2)).last_index() > 0;
    let options = SearchOptions {
        goal: Some(Goal::Holds(Arc::new(has_entry))),
        ..SearchOptions::default()
    };

    let path = run(&elections(3, 1), &options).path.unwrap();
    assert_eq!((&*path.violated, path.steps.len()), (Goal::REACHED, 3));
}
