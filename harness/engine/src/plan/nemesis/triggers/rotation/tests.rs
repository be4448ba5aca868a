//! Tests of the requests and the triggers of single rounds.

use super::*;
use crate::plan::nemesis::tests::context;
use crate::plan::nemesis::triggers::{AllowedFaults, CallFilter, Sites, Trigger};
use crate::plan::nemesis::{DiskLoss, Nemesis, Selection};

const SCALE_US: u64 = 80_000;

/// Returns a nemesis that follows these rounds on three nodes.
fn following(rounds: Vec<RotationRound>) -> Nemesis {
    let families = "partition,kill".parse::<Selection>().unwrap().families();
    let whole = families
        .into_iter()
        .map(|it| (it, it.variants.iter().collect()));
    let allowed = AllowedFaults {
        has_aimed: true,
        ..AllowedFaults::timed(whole.collect(), 3, 1_000_000, 10_000_000)
    };
    let script = RoundScript {
        scale_us: SCALE_US,
        rounds,
        ..RoundScript::default()
    };

    let mut nemesis = Nemesis::default();
    nemesis.follow_rounds(allowed, &script);
    nemesis
}

fn at(time_us: u64) -> NemesisContext {
    NemesisContext {
        time_us,
        ..context(3)
    }
}

fn without(node: NodeId) -> RotationRound {
    RotationRound {
        away: NodeSet::of(node),
        ..RotationRound::healed()
    }
}

fn end_update(nemesis: &mut Nemesis, at_us: u64, kind: Kind) {
    nemesis.note_outcome(Outcome {
        began_us: at_us,
        ended_us: at_us,
        node: Some(NodeId(1)),
        is_update: true,
        kind,
    });
}

/// Lets n3 send a message. Returns the numbers of updates in the requests that it gets for that.
fn send_message(nemesis: &mut Nemesis, at_us: u64) -> Vec<u64> {
    let (context, node) = (at(at_us), NodeId(2));
    let triggers = nemesis.plan_ahead(&context);
    nemesis.rotate(&context).unwrap().requests.clear();
    for trigger in triggers {
        let call = SystemCall {
            lane: trigger.lane,
            node,
            peer: None,
            point: 0,
            sites: Sites::PEER,
        };
        nemesis.trigger(Trigger::Call(call), &context);
    }

    let requests = nemesis.rotate(&context).unwrap().requests.iter();
    Vec::from_iter(requests.filter(|it| it.node == node).map(|it| it.updates))
}

#[test]
fn senders_get_requests_from_the_first_refusal_to_the_first_success() {
    let mut nemesis = following(vec![without(NodeId(0))]);
    nemesis.plan_ahead(&at(0));
    assert!(send_message(&mut nemesis, 20_000).is_empty());

    end_update(&mut nemesis, 21_000, Kind::Fail);
    assert_eq!(send_message(&mut nemesis, 22_000), [0, 1]);
    assert_eq!(send_message(&mut nemesis, 23_000), [0, 1]);

    end_update(&mut nemesis, 24_000, Kind::Ok);
    assert!(send_message(&mut nemesis, 25_000).is_empty());
}

#[test]
fn an_election_without_an_end_gets_few_requests() {
    let mut nemesis = following(vec![without(NodeId(0))]);
    nemesis.plan_ahead(&at(0));
    end_update(&mut nemesis, 1_000, Kind::Fail);

    let messages = (20_000..21_000).filter(|it| !send_message(&mut nemesis, *it).is_empty());
    assert_eq!(messages.count(), ELECTION_MESSAGES_MAX - 1);
}

#[test]
fn a_crash_is_aimed_at_the_node_that_returns_with_stranded_updates() {
    let trigger_after = |stranded| {
        let first = RotationRound {
            stranded,
            ending: Ending::Time(1_000),
            ..without(NodeId(0))
        };
        let second = RotationRound {
            aimed_crash: Some(DiskLoss::Nothing),
            turn: 2,
            ..without(NodeId(1))
        };
        let mut nemesis = following(vec![first, second]);
        nemesis.plan_ahead(&at(0));
        nemesis.plan_ahead(&at(2_000))[0]
    };

    let trigger = trigger_after(20);
    assert_eq!(trigger.only, Some(NodeId(0)));
    assert!(matches!(trigger.filter, CallFilter::Nth { ordinal: 2, .. }));
    assert_eq!(trigger_after(0).only, None);
}
