//! What a test says about a broken actor, and about wrong settings.

use std::ops::Range;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use tribunal_protocols::actor::{Context, Event, Request};
use tribunal_protocols::state_machine::{Action, StateMachine};

use super::*;

/// The ways in which the actor under test is broken.
const RIGHT: u8 = 0;
const FORGETS: u8 = 1;
const PANICS: u8 = 2;
const PANICS_AT_START: u8 = 3;
const PANICS_WHEN_JUDGED: u8 = 4;
const COUNTS_RUNS: u8 = 5;
const COUNTS_RUNS_AND_FORGETS: u8 = 6;
const NEVER_RESTS: u8 = 7;
const TALKS_TO_ITSELF: u8 = 8;
const WAITS: u8 = 9;
const WAITS_AFTER_RESTART: u8 = 10;

/// The first node has the objects; the others send clients there.
#[derive(Debug)]
struct Central<const WAY: u8> {
    objects: StateMachine,
    is_ready: bool,
}

impl<const WAY: u8> Central<WAY> {
    fn answer(&mut self, request: Request, context: &mut Context<'_, Self>) {
        let first = context.nodes().next();
        if first != Some(context.me()) {
            return context.redirect(request, first);
        }
        if !self.is_ready {
            return;
        }
        assert!(
            WAY != PANICS || !matches!(request.command.action, Action::Cas(..)),
            "there is no compare-and-set"
        );

        let output = self
            .objects
            .apply(request.client, request.sequence, request.command);
        if ![FORGETS, COUNTS_RUNS_AND_FORGETS].contains(&WAY) {
            context.save(self.objects.clone());
        }
        if let Some(output) = output {
            context.reply(request, output);
        }
    }
}

impl<const WAY: u8> Actor for Central<WAY> {
    /// All variants share one name.
    const NAME: &'static str = "central";
    type Message = u64;
    type Timer = ();
    type Disk = StateMachine;

    fn start(context: &mut Context<'_, Self>) -> Self {
        /// A side effect that outlives the nodes and so makes runs differ.
        static RUNS: AtomicU64 = AtomicU64::new(0);

        let objects = context.disk().clone();
        assert!(
            WAY != PANICS_AT_START || objects == StateMachine::default(),
            "the disk is not empty"
        );
        let (me, lease) = (context.me(), Duration::from_secs(10));
        match WAY {
            COUNTS_RUNS | COUNTS_RUNS_AND_FORGETS => {
                context.broadcast(&RUNS.fetch_add(1, Ordering::Relaxed));
            }
            NEVER_RESTS => context.set_timer((), Duration::ZERO..=Duration::ZERO),
            TALKS_TO_ITSELF => context.send(me, 0),
            WAITS | WAITS_AFTER_RESTART => context.set_timer((), lease..=lease),
            _ => {}
        }
        let waits =
            WAY == WAITS || WAY == WAITS_AFTER_RESTART && objects != StateMachine::default();
        Self {
            objects,
            is_ready: !waits,
        }
    }

    fn step(&mut self, event: Event<Self>, context: &mut Context<'_, Self>) {
        match event {
            Event::Request(request) => self.answer(request, context),
            Event::Timer(()) if WAY == NEVER_RESTS => {
                context.set_timer((), Duration::ZERO..=Duration::ZERO);
            }
            Event::Timer(()) => self.is_ready = true,
            Event::Message { from, message } if from == context.me() => context.send(from, message),
            Event::Message { .. } => {}
        }
    }

    fn invariant(nodes: &Running<'_, Self>) -> Result<(), String> {
        let lead = nodes
            .iter()
            .find(|(_, node)| node.objects != StateMachine::default());
        assert!(WAY != PANICS_WHEN_JUDGED || lead.is_none(), "it has begun");
        Ok(())
    }
}

fn run<const WAY: u8>(seeds: Range<u64>) -> Result<Covered, Failure> {
    let simulate = simulate::<Central<WAY>>().nodes(3).faults("kill");
    simulate.seeds(seeds).run()
}

/// Returns the text of a failure, after checking that it has steps.
fn story<const WAY: u8>(violated: &str) -> String {
    let failure = run::<WAY>(0..50).unwrap_err();
    let is_it =
        matches!(&failure.reason, Reason::Invalid { violated: what, .. } if what == violated);
    assert!(is_it, "{failure:?}");
    assert!(failure.contains("nothing more can be removed"), "{failure}");
    failure.into()
}

#[test]
fn an_actor_is_known_by_its_type_and_not_by_its_name() {
    let covered = run::<RIGHT>(0..20).unwrap();
    assert_eq!(covered.runs(), 20);
    story::<FORGETS>("linearizability");
}

#[test]
fn a_panic_has_steps() {
    let text = story::<PANICS>("panic");
    assert!(
        text.contains("n1 panicked at harness/simulator/src/testing/tests.rs:"),
        "{text}"
    );
    assert!(text.contains("there is no compare-and-set"), "{text}");
    let text = story::<PANICS_AT_START>("panic");
    assert!(
        text.contains("restart n1") && text.contains("the disk is not empty"),
        "{text}"
    );
    let text = story::<PANICS_WHEN_JUDGED>("invariant");
    assert!(text.contains("it has begun"), "{text}");
}

#[test]
fn an_actor_that_is_not_deterministic_is_told_so() {
    let failure = run::<COUNTS_RUNS>(0..20).unwrap_err();
    assert!(
        matches!(failure.reason, Reason::NotDeterministic { .. }),
        "{failure:?}"
    );
    assert!(
        failure.contains("central") && failure.contains("is not deterministic"),
        "{failure}"
    );
}

#[test]
fn a_violation_is_reported_although_runs_differ() {
    let failure = run::<COUNTS_RUNS_AND_FORGETS>(0..20).unwrap_err();
    assert!(
        matches!(failure.reason, Reason::Invalid { .. }),
        "{failure:?}"
    );
    assert!(
        failure.contains("not linearizable") && failure.contains("is not deterministic"),
        "{failure}"
    );
}

#[test]
fn a_node_that_is_never_done_is_found_out() {
    for looping in [
        simulate::<Central<NEVER_RESTS>>(),
        simulate::<Central<TALKS_TO_ITSELF>>(),
    ] {
        // Each smaller plan would be tried with many seeds, so there is none.
        let smallest = looping.nodes(3).faults("none").clients(1).operations(1);
        let failure = smallest.seeds(0..100).run().unwrap_err();
        assert!(
            failure.contains("loops without letting time pass"),
            "{failure}"
        );
    }
}

#[test]
fn a_cluster_has_the_time_that_it_takes() {
    run::<WAITS>(0..30).unwrap();
    run::<WAITS_AFTER_RESTART>(0..30).unwrap();
    let impatient = simulate::<Central<WAITS>>().patience(Duration::from_millis(100));
    let failure = impatient.seeds(0..3).run().unwrap_err();
    assert!(failure.contains("succeeded"), "{failure}");
}

#[test]
fn a_cluster_that_cannot_be_is_refused() {
    let with = |nodes| simulate::<Central<RIGHT>>().nodes(nodes);
    for simulate in [
        with(0),
        with(100),
        with(3).clients(0),
        with(3).operations(100_001),
        with(3).faults("full-disk"),
        with(3).workload("transfers"),
    ] {
        let failure = simulate.run().unwrap_err();
        assert_eq!(failure.reason, Reason::Refused, "{failure}");
    }
    with(1).seeds(0..20).assert_valid();
    with(64).seeds(0..2).assert_valid();
}

#[test]
fn a_failure_leaves_steps_that_can_be_taken_again() {
    let folder = std::env::temp_dir().join(format!("tribunal-kept-{}", std::process::id()));
    let simulate = || simulate::<Central<FORGETS>>().nodes(3).faults("kill");
    let failure = simulate()
        .seeds(0..50)
        .trace_dir(&folder)
        .run()
        .unwrap_err();
    assert!(
        failure.contains(".replay(") && failure.contains("failure.html"),
        "{failure}"
    );

    let page = std::fs::read_to_string(folder.join("failure.html")).unwrap();
    assert!(
        page.contains("<svg") && page.contains("restart n1"),
        "{page}"
    );

    let trace = folder.join("trace.jsonl");
    let steps = simulate().replay(&trace).unwrap();
    assert!(
        steps.lines().count() > 5 && steps.contains("not linearizable"),
        "{steps}"
    );
    for step in steps.lines().filter(|line| line.contains("invoke")) {
        assert!(failure.contains(step), "{step}\n{failure}");
    }
    let history = std::fs::read_to_string(folder.join("history.jsonl")).unwrap();
    assert!(history.lines().count() > 3, "{history}");
    assert_eq!(
        simulate().replay("nothing").unwrap_err().reason,
        Reason::Refused
    );
    std::fs::remove_dir_all(folder).unwrap();
}
