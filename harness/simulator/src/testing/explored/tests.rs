//! Whoever explores an actor is told what is wrong with it, and why nobody knows whether anything is.

use std::hash::{Hash, Hasher};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tribunal_protocols::actor::{Actor, Context, Event, Running};
use tribunal_protocols::state_machine::{Action, Command, Key, Object, Output, StateMachine};

use crate::testing::*;

/// Ways to go wrong.
const RIGHT: u8 = 0;
const ANSWERS_TOO_EARLY: u8 = 1;
const PANICS: u8 = 2;
const NEVER_ANSWERS: u8 = 3;
const DEAF_AFTER_RESTART: u8 = 4;
const DEAF_AFTER_WRITE: u8 = 5;

/// The first node has the objects. Each node greets the others when its timer fires, and they remember that one did.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Polite<const WAY: u8> {
    objects: StateMachine,
    is_greeted: bool,
    is_deaf: bool,
}

impl<const WAY: u8> Actor for Polite<WAY> {
    const NAME: &'static str = "polite";
    type Message = ();
    type Timer = ();
    type Disk = StateMachine;

    fn start(context: &mut Context<'_, Self>) -> Self {
        let second = Duration::from_secs(1);
        context.set_timer((), second..=second);
        Self {
            objects: context.disk().clone(),
            is_greeted: false,
            is_deaf: WAY == DEAF_AFTER_RESTART && *context.disk() != StateMachine::default(),
        }
    }

    fn step(&mut self, event: Event<Self>, context: &mut Context<'_, Self>) {
        let request = match event {
            Event::Request(request) => request,
            Event::Timer(()) => return context.broadcast(&()),
            Event::Message { .. } => {
                assert!(WAY != PANICS || !self.is_greeted, "greeted twice");
                self.is_greeted = true;
                return;
            }
        };
        let is_write = request.command.to_string().starts_with("write");
        if self.is_deaf && (is_write || WAY == DEAF_AFTER_RESTART) {
            return;
        }
        self.is_deaf = WAY == DEAF_AFTER_WRITE && (is_write || self.is_deaf);

        let first = context.nodes().next();
        if first != Some(context.me()) || WAY == NEVER_ANSWERS {
            return context.redirect(request, first);
        }

        let output = self
            .objects
            .apply(request.client, request.sequence, request.command);
        if WAY != ANSWERS_TOO_EARLY {
            context.save(self.objects.clone());
        }
        output
            .into_iter()
            .for_each(|output| context.reply(request, output));
        if WAY == ANSWERS_TOO_EARLY {
            context.save(self.objects.clone());
        }
    }

    fn invariant(nodes: &Running<'_, Self>) -> Result<(), String> {
        match nodes.iter().filter(|(_, node)| node.is_greeted).count() {
            3 => Err("everybody is greeted".to_owned()),
            _ => Ok(()),
        }
    }
}

fn small<const WAY: u8>() -> Explore<Polite<WAY>> {
    explore().nodes(3).timeouts(1)
}

/// Returns the story of a failure, and checks what is violated.
fn story<const WAY: u8>(search: Explore<Polite<WAY>>, violated: &str) -> String {
    let failure = search.run().unwrap_err();
    let violated = violated.to_owned();
    assert_eq!(failure.reason, Reason::Reachable { violated }, "{failure}");
    failure.into()
}

/// Returns the reason why nobody knows.
fn unknown<const WAY: u8>(search: Explore<Polite<WAY>>) -> String {
    let failure = search.run().unwrap_err();
    assert_eq!(failure.reason, Reason::Unknown, "{failure}");
    failure.into()
}

#[test]
fn equal_states_merge() {
    let explored = small::<RIGHT>().crashes(1).run().unwrap();
    let opaque = explore_opaque::<Polite<RIGHT>>().timeouts(1).crashes(1);
    let opaque = opaque.run().unwrap();
    assert!(explored.states() > 10, "{explored}");
    assert!(opaque.states() > explored.states(), "{opaque}\n{explored}");
}

/// A number whose `Hash` is exact, or the same for all values.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
struct Count<const IS_HASHED: bool>(u8);

impl<const IS_HASHED: bool> Hash for Count<IS_HASHED> {
    fn hash<H: Hasher>(&self, state: &mut H) {
        state.write_u8(if IS_HASHED { self.0 } else { 0 });
    }
}

/// Each node counts its timeouts on its disk, and sends the count. It adds up the counts that it receives.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Adder<const IS_HASHED: bool>(Count<IS_HASHED>);

impl<const IS_HASHED: bool> Actor for Adder<IS_HASHED> {
    const NAME: &'static str = "adder";
    type Message = Count<IS_HASHED>;
    type Timer = ();
    type Disk = Count<IS_HASHED>;

    fn start(context: &mut Context<'_, Self>) -> Self {
        context.set_timer((), Duration::ZERO..=Duration::ZERO);
        Self(Count(0))
    }

    fn step(&mut self, event: Event<Self>, context: &mut Context<'_, Self>) {
        if let Event::Message { message, .. } = event {
            self.0.0 += message.0;
            return;
        }

        let count = Count(context.disk().0 + 1);
        context.save(count);
        context.broadcast(&count);
        context.set_timer((), Duration::ZERO..=Duration::ZERO);
    }

    fn invariant(nodes: &Running<'_, Self>) -> Result<(), String> {
        match nodes.iter().find(|(_, node)| node.0.0 == 7) {
            Some(_) => Err("a sum is 7".to_owned()),
            None => Ok(()),
        }
    }
}

#[test]
fn a_hash_that_skips_a_field_merges_no_states() {
    fn states<const IS_HASHED: bool>(timeouts: u8, threads: usize) -> Result<usize, Reason> {
        let search = explore::<Adder<IS_HASHED>>().nodes(2).without_clients();
        let visited = search.timeouts(timeouts).threads(threads).run();
        visited.map(|it| it.states()).map_err(|it| it.reason)
    }

    let exact = states::<true>(3, 1).unwrap();
    assert_eq!(states::<false>(3, 1), Ok(exact));
    assert_eq!(states::<false>(3, 2), Ok(exact));
    assert!(matches!(
        states::<false>(4, 1),
        Err(Reason::Reachable { .. })
    ));
}

#[test]
fn a_failure_is_told_by_its_shortest_steps() {
    let text = story(
        small::<ANSWERS_TOO_EARLY>().timeouts(0).crashes(1),
        "linearizability",
    );
    assert!(text.contains("after 7 steps"), "{text}");
    assert!(
        text.contains("n1 crashes") && text.contains("restart n1"),
        "{text}"
    );

    // Three nodes are greeted by two, and the one is greeted by both.
    let text = story(small::<PANICS>().timeouts(2), "panic");
    assert!(text.contains("greeted twice"), "{text}");
    let text = story(small::<RIGHT>().timeouts(2), "invariant");
    assert!(text.contains("everybody is greeted"), "{text}");
}

/// No timer fires within the bounds, but timers have fired before a deep state.
#[test]
fn deep_states_reach_beyond_the_bounds() {
    let search = || small::<RIGHT>().timeouts(0);
    search().run().unwrap();
    let failure = search().deep_states(2).run().unwrap_err();
    assert!(failure.contains("everybody is greeted"), "{failure}");
}

#[test]
fn an_actor_that_never_answers_has_a_fair_cycle() {
    let search = small::<NEVER_ANSWERS>().nodes(2).finally("read x");
    let text = story(search.fairness(Fairness::SingleLeader), "liveness");
    assert!(text.contains("forever"), "{text}");
}

#[test]
fn a_limit_is_unknown_and_not_valid() {
    let text = unknown(small::<RIGHT>().states(5));
    assert!(text.contains("the state limit was reached"), "{text}");

    let many = || {
        let clients = ["append x 1", "append x 2", "append x 3", "append x 4"];
        let search = small::<RIGHT>().crashes(2);
        clients.into_iter().fold(search, Explore::client)
    };
    let text = unknown(many().time(Duration::ZERO));
    assert!(text.contains("time limit"), "{text}");
    let text = unknown(many().memory(0));
    assert!(text.contains("memory limit"), "{text}");
}

#[test]
fn clients_must_be_answered() {
    let text = unknown(small::<NEVER_ANSWERS>());
    assert!(text.contains("`write x 1`, `read x`"), "{text}");
    small::<NEVER_ANSWERS>().without_clients().assert_valid();
}

#[test]
fn operations_are_texts_or_commands() {
    let key = Key(0);
    let commands = [Action::Write(1), Action::Read].map(|action| Command { key, action });
    let typed = small::<RIGHT>().client(commands).run().unwrap();
    let text = small::<RIGHT>().client("write x 1; read x").run().unwrap();
    assert_eq!(typed.states(), text.states());
    for search in [
        small::<RIGHT>().client("push x"),
        small::<RIGHT>().nodes(0),
        small::<RIGHT>().finally("push x"),
    ] {
        let failure = search.run().unwrap_err();
        assert_eq!(failure.reason, Reason::Refused, "{failure}");
    }
}

/// Has no invariant.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Plain(StateMachine);

impl Actor for Plain {
    const NAME: &'static str = "plain";
    type Message = ();
    type Timer = ();
    type Disk = ();

    fn start(_: &mut Context<'_, Self>) -> Self {
        Self(StateMachine::default())
    }

    fn step(&mut self, event: Event<Self>, context: &mut Context<'_, Self>) {
        if let Event::Request(request) = event
            && let Some(output) = self
                .0
                .apply(request.client, request.sequence, request.command)
        {
            context.reply(request, output);
        }
    }
}

#[test]
fn a_search_needs_clients_or_an_invariant() {
    for search in [explore::<Plain>(), explore_opaque()] {
        let failure = search.clone().without_clients().run().unwrap_err();
        assert_eq!(failure.reason, Reason::Unknown, "{failure}");
        assert!(failure.contains("Topic::Operations"), "{failure}");

        search.clone().nodes(1).assert_valid();
        let accepted = search
            .without_clients()
            .accept_untested([Topic::Operations]);
        assert!(accepted.run().unwrap().to_string().contains("untested"));
    }
    small::<RIGHT>()
        .timeouts(0)
        .without_clients()
        .assert_valid();
    unknown(small::<RIGHT>().states(5).accept_untested(Topic::ALL));
}

#[test]
fn a_simulation_does_not_count_the_default_invariant() {
    let simulation = simulate::<Plain>().nodes(1).faults("none").seeds(0..2);
    let text = simulation.run().unwrap().to_string();
    assert!(
        text.contains("linearizable and live\n") && !text.contains("no-panics"),
        "{text}"
    );
}

#[test]
fn a_condition_must_hold_and_gets_its_shortest_trace() {
    let search = |count| {
        small::<RIGHT>().sometimes("greeted", move |nodes| {
            nodes.iter().filter(|(_, node)| node.is_greeted).count() == count
        })
    };

    // One timer fires, and each greeting takes a step.
    for (count, steps) in [(0, 0), (2, 3)] {
        let visited = search(count).run().unwrap();
        assert_eq!(
            visited.trace_to("greeted").unwrap().end.steps,
            steps,
            "{visited}"
        );
    }
    assert!(unknown(search(3)).contains("held in no visited state"));

    let panics = small::<RIGHT>().sometimes("wrong", |_| panic!("oops"));
    assert_eq!(panics.run().unwrap_err().reason, Reason::Refused);
}

#[test]
fn a_named_timer_must_exist() {
    let search = explore::<Plain>().nodes(1).crashes(0).timeouts_of((), 1);
    let failure = search.clone().run().unwrap_err();
    assert!(failure.contains("no node had a timer"), "{failure}");

    let visited = search.accept_untested([Topic::Faults]).run().unwrap();
    assert!(
        visited.to_string().contains("duplicates, crashes"),
        "{visited}"
    );
}

/// A register on one node, which knows only `read x` and `write x`. If it `SAVES`, it saves only its first value.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Register<const SAVES: bool>(Option<i64>);

impl<const SAVES: bool> Actor for Register<SAVES> {
    const NAME: &'static str = "register";
    type Message = ();
    type Timer = ();
    type Disk = Option<i64>;

    fn start(context: &mut Context<'_, Self>) -> Self {
        Self(*context.disk())
    }

    fn step(&mut self, event: Event<Self>, context: &mut Context<'_, Self>) {
        let Event::Request(request) = event else {
            return;
        };
        assert_eq!(request.command.key, Key(0));

        match request.command.action {
            Action::Read => {
                let value = self.0.map_or(Object::Absent, Object::Integer);
                context.reply(request, Output::Value(value));
            }
            Action::Write(value) => {
                if self.0.replace(value).is_none() && SAVES {
                    context.save(self.0);
                }
                context.reply(request, Output::Done);
            }
            other => panic!("{other:?} is not supported"),
        }
    }
}

#[test]
fn only_an_actor_that_saves_is_crashed_by_default() {
    let visited = explore::<Register<false>>().nodes(1).run().unwrap();
    assert!(visited.to_string().contains("write x 2"), "{visited}");

    let failure = explore::<Register<true>>().nodes(1).run().unwrap_err();
    assert!(failure.contains(".crashes(1)"), "{failure}");
    explore::<Register<true>>()
        .nodes(1)
        .crashes(0)
        .assert_valid();
}

#[test]
fn deep_states_use_only_the_operations_of_the_clients() {
    let search = explore::<Register<true>>().nodes(1).deep_states(3);
    let visited = search.clone().client("write x 1; read x").run().unwrap();
    assert!(
        visited.to_string().contains("around 3 deep states"),
        "{visited}"
    );

    let failure = search
        .client("write x 1; write x 2; read x")
        .run()
        .unwrap_err();
    assert!(failure.contains("not linearizable"), "{failure}");
}

#[test]
fn an_actor_that_stops_answering_does_not_pass_by_default() {
    explore::<Polite<RIGHT>>().nodes(1).assert_valid();

    let failure = explore::<Polite<DEAF_AFTER_RESTART>>()
        .nodes(1)
        .run()
        .unwrap_err();
    assert!(
        failure.contains("after all nodes had restarted"),
        "{failure}"
    );
    let failure = explore::<Polite<DEAF_AFTER_WRITE>>()
        .nodes(1)
        .run()
        .unwrap_err();
    assert!(failure.contains("a write after another one"), "{failure}");
}
