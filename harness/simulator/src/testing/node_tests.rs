//! `simulate_nodes` judges what nodes show, even if their clients see nothing wrong.

use std::fmt;

use serde::Deserialize;
use tribunal_checkers::properties::raft;
use tribunal_engine::judge::evidence::Effect;
use tribunal_engine::subject::Subject;
use tribunal_histories::{Digest, LogRecord, LogView, MessageView, NodeId, Role, View};
use tribunal_protocols::actor::{Answer, Size};
use tribunal_protocols::state_machine::{Command, StateMachine};
use tribunal_protocols::{Context, Durable, Input, Node, Reply, Staged};

use super::*;

// Correct ways to fill a view.
const LIKE_RAFT: u8 = 0;
const OWN_BALLOTS: u8 = 1;
const NO_LOG: u8 = 2;
// Wrong ones.
const ALL_LEAD: u8 = 3;
const OWN_ENTRIES: u8 = 4;
const REWRITES: u8 = 5;
const TRUNCATES: u8 = 6;
const OWN_STATES: u8 = 7;

#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
struct Stored(Vec<LogRecord>, StateMachine);

impl fmt::Display for Stored {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{self:?}")
    }
}

impl Durable for Stored {
    type Write = Self;

    fn apply(&mut self, write: &Self) {
        self.clone_from(write);
    }
}

/// The first node serves all clients. It shows an entry as committed while the write barrier still holds the reply.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Shown<const WAY: u8> {
    me: u64,
    log: Vec<LogRecord>,
    machine: StateMachine,
}

impl<const WAY: u8> Node for Shown<WAY> {
    const NAME: &'static str = "shown";
    type Config = Size;
    type Message = u8;
    type Timer = u8;
    type Request = Command;
    type Response = Answer;
    type Durable = Stored;
    type Bug = u8;

    fn boot(context: &mut Context<'_, Self>) -> Self {
        let me = context.me().index() as u64;
        let Stored(mut log, machine) = context.durable().clone();
        if log.is_empty() {
            log.push(LogRecord {
                term: if WAY == OWN_BALLOTS { me + 1 } else { 1 },
                prefix: Digest(if WAY == OWN_ENTRIES { me + 1 } else { 1 }),
            });
        }
        Self { me, log, machine }
    }

    fn step(&mut self, input: Input<Self>, context: &mut Context<'_, Self>) {
        let Input::Request {
            client,
            sequence,
            request,
        } = input
        else {
            return;
        };
        if self.me > 0 {
            return context.reply(client, sequence, Answer::Elsewhere(Some(NodeId(0))));
        }

        let last = self.log.last().copied().unwrap_or_default();
        let prefix = last.prefix.then(&(client, sequence));
        match WAY {
            REWRITES => self.log[0].prefix = prefix,
            TRUNCATES => self.log.clear(),
            _ => self.log.push(LogRecord { prefix, ..last }),
        }

        let output = self.machine.apply(client, sequence, request);
        context.write(Stored(self.log.clone(), self.machine.clone()));
        if let Some(output) = output {
            context.reply(client, sequence, Answer::Done(output));
        }
    }

    fn view<'a>(&'a self, _: &'a Self::Durable) -> View<'a> {
        let leads = self.me == 0 || matches!(WAY, ALL_LEAD | NO_LOG);
        let has_own_state = matches!(WAY, OWN_STATES | NO_LOG);
        let index = self.log.len().max(1) as u64;
        View {
            role: if leads { Role::Leader } else { Role::Follower },
            term: (WAY != NO_LOG).into(),
            log: LogView {
                records: if WAY == NO_LOG { &[] } else { &self.log },
                ..LogView::default()
            },
            commit_index: index,
            applied_index: index,
            state: if has_own_state {
                Digest(self.me + 1)
            } else {
                self.machine.digest()
            },
            ..View::default()
        }
    }

    fn message_view(to: NodeId, _: &u8) -> MessageView {
        MessageView::of(to, 1, Vec::new())
    }

    fn reply(command: &Command, answer: &Answer) -> Reply {
        match answer {
            Answer::Done(output) => output.reply(command),
            Answer::Elsewhere(node) => Reply::Elsewhere(*node),
        }
    }
}

impl<const WAY: u8> Staged for Shown<WAY> {}
impl<const WAY: u8> Explored for Shown<WAY> {}

fn small<const WAY: u8>() -> Simulate {
    simulate_nodes::<Shown<WAY>>()
        .nodes(3)
        .faults("none")
        .seeds(0..2)
}

fn violated(simulation: Simulate) -> String {
    let failure = simulation.run().unwrap_err();
    let Reason::Invalid { violated, .. } = failure.reason else {
        panic!("{}", failure.text)
    };
    violated
}

#[test]
fn nodes_that_contradict_each_other_fail() {
    assert_eq!(violated(small::<ALL_LEAD>()), "RI1");
    assert_eq!(violated(small::<OWN_ENTRIES>()), "RI6");
    assert_eq!(violated(small::<REWRITES>().nodes(1)), "RI6");
    assert_eq!(violated(small::<TRUNCATES>()), "RI6");
    assert_eq!(violated(small::<OWN_STATES>()), "RI20");
}

#[test]
fn correct_nodes_pass_whatever_they_show() {
    small::<OWN_BALLOTS>().run().unwrap();
    small::<NO_LOG>().run().unwrap();

    let covered = small::<LIKE_RAFT>()
        .faults("disk")
        .seeds(0..30)
        .run()
        .unwrap();
    let evidence = &covered.conclusion.totals.evidence;
    assert!(evidence.effect(Effect::ChangesLost) > Some(0), "{covered}");
    assert!(
        covered.to_string().contains("3 cluster properties hold"),
        "{covered}"
    );
}

#[test]
fn a_test_chooses_properties_only_for_itself() {
    let strict = simulate_nodes_with::<Shown<OWN_BALLOTS>>(&[&raft::state_machine_safety::INFO]);
    assert_eq!(violated(strict), "RI6");
    small::<OWN_BALLOTS>().run().unwrap();
}

#[test]
fn a_test_can_accept_a_gap() {
    let alone = || small::<LIKE_RAFT>().nodes(1).faults("partition");
    assert_eq!(alone().run().unwrap_err().reason, Reason::Unknown);
    alone().accept_untested([Topic::Faults]).run().unwrap();
}

#[test]
fn only_the_faults_of_a_run_have_effects() {
    use Effect::{DisksWiped, MessagesBlocked, MessagesDisturbed, PowerFailures};

    let effects = [
        ("disk", PowerFailures),
        ("wipe", DisksWiped),
        ("partition", MessagesBlocked),
        ("packet", MessagesDisturbed),
    ];
    for faults in ["kill", "disk", "wipe", "partition", "packet"] {
        let plan = Simulate::named("multi_paxos").faults(faults).plan;
        let runs = [0, 1].map(|seed| plan.observe(seed, &|| false).evidence);
        for (cause, effect) in effects {
            let count: u64 = runs.iter().map(|run| run.effect(effect).unwrap()).sum();
            assert_eq!(count > 0, cause == faults, "{faults}: {effect:?}");
        }
    }
}
