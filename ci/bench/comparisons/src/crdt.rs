//! The counter of `crdt`, explored by stateright.
//!
//! stateright cannot ask for agreement while timers still fire. So this test says nothing about replicas that repeat
//! their state, and finds only that of the others.

use std::borrow::Cow;

use crdts::{CmRDT, CvRDT, PNCounter};
use stateright::actor::{
    Actor, ActorModel, Id, LossyNetwork, Network, Out, model_peers, model_timeout,
};
use stateright::{Checker, Expectation, Model};

#[derive(Clone)]
struct Replica {
    peers: Vec<Id>,
    repeats: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
enum Timer {
    Increment,
    Gossip,
}

impl Actor for Replica {
    type Msg = String;
    type State = PNCounter<usize>;
    type Timer = Timer;
    type Random = ();
    type Storage = ();

    fn on_start(&self, _: Id, _: &Option<()>, out: &mut Out<Self>) -> Self::State {
        out.set_timer(Timer::Increment, model_timeout());
        if self.repeats {
            out.set_timer(Timer::Gossip, model_timeout());
        }
        PNCounter::new()
    }

    fn on_msg(
        &self,
        _: Id,
        state: &mut Cow<Self::State>,
        _: Id,
        other: Self::Msg,
        _: &mut Out<Self>,
    ) {
        state.to_mut().merge(serde_json::from_str(&other).unwrap());
    }

    fn on_timeout(&self, me: Id, state: &mut Cow<Self::State>, timer: &Timer, out: &mut Out<Self>) {
        match timer {
            Timer::Increment => {
                let increment = state.inc(me.into());
                state.to_mut().apply(increment);
            }
            Timer::Gossip => out.set_timer(Timer::Gossip, model_timeout()),
        }
        out.broadcast(&self.peers, &serde_json::to_string(&**state).unwrap());
    }
}

fn check(repeats: bool) {
    let replica = |index| Replica {
        peers: model_peers(index, 2),
        repeats,
    };
    ActorModel::new((), ())
        .actors((0..2).map(replica))
        .init_network(Network::new_unordered_duplicating([]))
        .lossy_network(LossyNetwork::Yes)
        .property(
            Expectation::Always,
            "agree when nothing more can happen",
            |_, state| {
                let has_timers = state
                    .timers_set
                    .iter()
                    .any(|set| set.iter().next().is_some());
                let agree = state.actor_states.windows(2).all(|two| two[0] == two[1]);
                has_timers || state.network.iter_all().next().is_some() || agree
            },
        )
        .checker()
        .spawn_bfs()
        .join()
        .assert_properties();
}

#[test]
fn replicas_agree_eventually() {
    check(true);
}

#[test]
#[should_panic(expected = "agree when nothing more can happen")]
fn an_update_that_is_sent_once_may_be_lost() {
    check(false);
}
