//! Actors that have no register are judged by what they agree on.

use std::time::Duration;

use tribunal_protocols::actor::{Context, Event};
use tribunal_protocols::state_machine::Output;

use super::*;

const TICK: Duration = Duration::from_millis(20);

/// The newest version of a rumour. Each request of a client changes it. The nodes repeat what they know, and answer no
/// client. Without `REPEATS` they answer, and tell each version only once, so that a lost message is lost for good.
#[derive(Debug)]
struct Rumour<const REPEATS: bool>(u32);

impl<const REPEATS: bool> Actor for Rumour<REPEATS> {
    const NAME: &'static str = "rumour";
    type Message = u32;
    type Timer = ();
    type Disk = ();

    fn start(context: &mut Context<'_, Self>) -> Self {
        context.set_timer((), TICK..=2 * TICK);
        Self(0)
    }

    fn step(&mut self, event: Event<Self>, context: &mut Context<'_, Self>) {
        match event {
            Event::Message { message, .. } => self.0 = self.0.max(message),
            Event::Request(request) => {
                self.0 += 1;
                context.broadcast(&self.0);
                if !REPEATS {
                    context.reply(request, Output::Done);
                }
            }
            Event::Timer(()) => {
                context.set_timer((), TICK..=2 * TICK);
                if REPEATS {
                    context.broadcast(&self.0);
                }
            }
        }
    }
}

fn agree<const REPEATS: bool>(nodes: &Running<'_, Rumour<REPEATS>>) -> Result<(), String> {
    let versions: Vec<_> = nodes.iter().map(|(_, node)| node.0).collect();
    if versions.iter().all(|version| *version == versions[0]) {
        Ok(())
    } else {
        Err(format!("the nodes know versions {versions:?}"))
    }
}

fn simulate_rumour<const REPEATS: bool>() -> Simulate {
    let simulate = simulate::<Rumour<REPEATS>>().nodes(3).seeds(0..60);
    simulate
        .faults([Faults::Packet, Faults::Partition])
        .eventually(agree::<REPEATS>)
}

#[test]
fn agreement_is_enough_without_a_register() {
    let covered = simulate_rumour::<true>().run().unwrap();
    assert!(
        covered.to_string().contains("the nodes agree eventually"),
        "{covered}"
    );

    let failure = simulate_rumour::<false>().run().unwrap_err();
    assert!(failure.contains("the nodes know versions"), "{failure}");
    let is_it = |reason: &Reason| matches!(reason, Reason::Invalid { violated, .. } if violated == "liveness");
    assert!(is_it(&failure.reason), "{failure:?}");
}

#[test]
fn a_workload_is_judged_beside_the_agreement() {
    let failure = simulate_rumour::<true>().workload("register").run();
    assert!(failure.unwrap_err().contains("got no response"));
}

#[test]
fn what_never_happened_is_named() {
    let with = |holds: fn(&Running<'_, Rumour<true>>) -> bool| {
        simulate_rumour::<true>().sometimes("a node went home", holds)
    };
    with(|nodes| nodes.iter().any(|(_, node)| node.0 > 3)).assert_valid();
    let failure = with(|_| false).run().unwrap_err();
    assert_eq!(failure.reason, Reason::Unknown);
    assert!(failure.contains("a node went home"), "{failure}");

    let always = simulate::<Rumour<true>>().eventually::<Rumour<true>>(|_| Ok(()));
    let failure = always.seeds(0..20).run().unwrap_err();
    assert_eq!(failure.reason, Reason::Unknown);
    assert!(failure.contains("something to agree on"), "{failure}");
}

#[test]
fn a_second_condition_does_not_replace_the_first() {
    let never = simulate::<Rumour<true>>()
        .seeds(0..1)
        .eventually::<Rumour<true>>(|_| Err("never".to_owned()));
    let failure = never.eventually(agree::<true>).run().unwrap_err();
    assert!(
        failure.contains("after all faults had ended, never"),
        "{failure}"
    );
}

#[test]
fn a_condition_about_another_actor_is_refused() {
    let failure = simulate::<Rumour<true>>()
        .eventually(agree::<false>)
        .run()
        .unwrap_err();
    assert_eq!(failure.reason, Reason::Refused, "{failure}");
}
