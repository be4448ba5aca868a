//! The events of a node pass the write barrier, in every order of the calls.

use serde::{Deserialize, Serialize};
use tribunal_checkers::Limits;
use tribunal_checkers::properties::{Monitor, common};
use tribunal_engine::plan::nemesis::Selection;
use tribunal_engine::subject::Subject;
use tribunal_exploration::{Budget, Exploration, SearchConfig, explore};
use tribunal_histories::{MessageView, View};
use tribunal_protocols::actor::{Answer, Size};
use tribunal_protocols::cluster::{Setup, SyncMode};
use tribunal_protocols::contract::Configuration;
use tribunal_protocols::explored::{Explored, Names};
use tribunal_protocols::state_machine::Command;
use tribunal_protocols::{
    Context, Durable, Input, Node, Reply, Staged, TimerRange, implementation,
};
use tribunal_simulator::nearest::{shorten, until};
use tribunal_simulator::plan::Plan;
use tribunal_simulator::protocol_events::{NodeId, NodeSet, RaftEvent, Role};
use tribunal_simulator::runtime::sim::RunObserver;
use tribunal_simulator::simulate_nodes;

use crate::says;

const ORDERS: [&str; 6] = [
    "write emit send",
    "emit write send",
    "write send emit",
    "send write emit",
    "emit send write",
    "emit send",
];
const USUAL: usize = 0;
const FORGETS: usize = 5;

const ASK: u8 = 0;
const GRANT: u8 = 1;

#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
struct VotedFor(Option<NodeId>);

impl Durable for VotedFor {
    type Write = NodeId;

    fn apply(&mut self, candidate: &NodeId) {
        self.0 = Some(*candidate);
    }
}

/// Elects the leader of term 1 among three nodes. It emits a vote once, but may send it again.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Voter<const ORDER: usize>;

impl<const ORDER: usize> Node for Voter<ORDER> {
    const NAME: &'static str = "voter";
    type Config = Size;
    type Message = u8;
    type Timer = u8;
    type Request = Command;
    type Response = Answer;
    type Durable = VotedFor;
    type Bug = u8;

    fn boot(context: &mut Context<'_, Self>) -> Self {
        let (voters, outgoing) = (context.nodes().collect(), NodeSet::EMPTY);
        context.emit(RaftEvent::Configuration { voters, outgoing });
        context.set_timer(0, TimerRange::between(1_000, 300_000));
        Self
    }

    fn step(&mut self, input: Input<Self>, context: &mut Context<'_, Self>) {
        let (term, role) = (1, Role::Leader);
        match (input, context.durable().0) {
            (Input::Timer { .. }, None) => {
                let candidate = context.me();
                context.write(candidate);
                context.emit(RaftEvent::Vote { term, candidate });
                context.peers().for_each(|peer| context.send(peer, ASK));
            }
            (Input::Message { message: GRANT, .. }, _) => {
                context.emit(RaftEvent::Role { term, role })
            }
            (Input::Message { from, .. }, Some(voted)) if voted == from => {
                context.send(from, GRANT)
            }
            (Input::Message { from, .. }, None) => {
                let candidate = from;
                for call in ORDERS[ORDER].split(' ') {
                    match call {
                        "write" => context.write(candidate),
                        "emit" => context.emit(RaftEvent::Vote { term, candidate }),
                        _ => context.send(candidate, GRANT),
                    }
                }
            }
            _ => {}
        }
    }

    fn view<'a>(&'a self, _: &'a VotedFor) -> View<'a> {
        View::default()
    }

    fn message_view(to: NodeId, _: &u8) -> MessageView {
        MessageView::of(to, 0, Vec::new())
    }

    fn reply(_: &Command, _: &Answer) -> Reply {
        Reply::Elsewhere(None)
    }
}

impl<const ORDER: usize> Staged for Voter<ORDER> {}

impl<const ORDER: usize> Explored for Voter<ORDER> {
    const NAMES_MATTER: Names = Names::Nobodys;
}

fn search<const ORDER: usize>(sync: SyncMode, uses_symmetry: bool) -> Exploration {
    let budget = Budget {
        crashes: 1,
        crash_within_steps: true,
        duplicates: 1,
        ..Budget::default()
    };
    let mut config = SearchConfig::of(Setup::of::<Voter<ORDER>>(Size::of(3), sync), budget);
    config.properties = common::PROPERTIES.to_vec();
    config.reductions.nodes = uses_symmetry;
    explore(config, &mut until(&|| false)).unwrap()
}

#[test]
fn only_a_vote_that_is_sent_before_its_write_is_wrong() {
    for sync in [SyncMode::Immediate, SyncMode::Explicit] {
        for search in [search::<0>, search::<1>, search::<2>] {
            let found = search(sync, true);
            assert!(found.path.is_none() && found.cut.is_none(), "{found:?}");
            assert_eq!(found.tested, ["RI1", "RI2", "EV2"]);
        }

        let violated = |found: Exploration| found.path.unwrap().violated;
        assert_eq!(violated(search::<3>(sync, true)), "EV2");
        assert_eq!(violated(search::<4>(sync, true)), "RI2");
    }
}

#[test]
fn symmetry_renames_the_nodes_in_events() {
    let states = |uses_symmetry| {
        search::<USUAL>(SyncMode::Immediate, uses_symmetry)
            .progress
            .distinct
    };
    let (merged, all) = (states(true), states(false));
    assert!(5 * merged < all && all <= 6 * merged, "{merged} of {all}");
}

#[test]
fn a_lost_disk_releases_a_node_from_its_vote() {
    let mut observer = RunObserver::default();
    observer.monitor = Some(Monitor::default());
    let mut cluster =
        Setup::of::<Voter<USUAL>>(Size::of(3), SyncMode::Immediate).start(&mut observer);

    for name in [
        "fire n1 0",
        "deliver n1→n2 0",
        "crash n2 losing the whole disk",
        "restart n2",
        "fire n2 0",
    ] {
        let step = cluster.find(name).unwrap();
        cluster.take(&step, &mut observer).unwrap();
    }

    let monitor = observer.monitor.unwrap();
    assert!(monitor.violation().is_none());
    assert_eq!(
        monitor.events().unwrap().coverage().unwrap().events["vote"],
        3
    );
}

#[test]
fn a_simulated_violation_is_shortened_by_a_search() {
    let simulation = simulate_nodes::<Voter<FORGETS>>().nodes(3).faults("none");
    says(
        &simulation.seeds(..1).run().unwrap_err(),
        &["vote-once", "voted for both", "to 4 steps"],
    );

    let plan = Plan {
        nodes: 3,
        nemesis: Selection::None,
        ..Plan::named("voter", "register")
    };
    let (protocol, never) = (implementation::<Voter<FORGETS>>(), || false);
    let trace = plan.run(0, true, &never).trace.unwrap();
    let shrunk = shorten(
        protocol,
        &trace,
        Limits::default(),
        None,
        &never,
        &mut until(&never),
    )
    .unwrap();
    assert_eq!((&*shrunk.trace.end.violated, shrunk.to), ("RI2", 3));
}
