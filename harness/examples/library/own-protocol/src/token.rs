//! A token is passed from node to node in a ring, and must never be in two places.

use std::time::Duration;

use tribunal::actor::{Actor, Context, Event, Running};
use tribunal::state_machine::StateMachine;

/// A node of the ring. The first node also has the objects that clients ask for.
#[derive(Debug)]
struct Ring<const COUNTS: bool> {
    objects: StateMachine,
    holds: bool,
    /// How often the token had been passed on when it was last here.
    seen: u64,
}

impl<const COUNTS: bool> Actor for Ring<COUNTS> {
    const NAME: &'static str = match COUNTS {
        true => "token-ring",
        false => "token-ring-that-takes-every-message",
    };

    /// The token, with the number of times that it was passed on.
    type Message = u64;
    type Timer = ();
    type Disk = ();

    fn start(context: &mut Context<'_, Self>) -> Self {
        context.set_timer((), Duration::from_millis(10)..=Duration::from_millis(50));
        Self {
            objects: StateMachine::default(),
            holds: context.nodes().next() == Some(context.me()),
            seen: 0,
        }
    }

    fn step(&mut self, event: Event<Self>, context: &mut Context<'_, Self>) {
        match event {
            Event::Timer(()) => {
                context.set_timer((), Duration::from_millis(10)..=Duration::from_millis(50));

                // The next node in the ring. After the last node comes the first.
                let mut others = context.nodes().skip_while(|node| *node <= context.me());
                if let Some(next) = others.next().or_else(|| context.nodes().next())
                    && std::mem::take(&mut self.holds)
                {
                    context.send(next, self.seen + 1);
                }
            }
            // The network may deliver a message twice.
            Event::Message { message, .. } if message > self.seen || !COUNTS => {
                self.seen = message;
                self.holds = true;
            }
            Event::Message { .. } => {}
            Event::Request(request) => {
                // Only the first node has the objects. The others tell the client to ask there.
                let first = context.nodes().next();
                if first != Some(context.me()) {
                    return context.redirect(request, first);
                }
                let asked = (request.client, request.sequence, request.command);
                if let Some(output) = self.objects.apply(asked.0, asked.1, asked.2) {
                    context.reply(request, output);
                }
            }
        }
    }

    fn invariant(nodes: &Running<'_, Self>) -> Result<(), String> {
        let mut holders = nodes.iter().filter(|(_, node)| node.holds);
        match (holders.next(), holders.next()) {
            (Some((one, _)), Some((other, _))) => {
                Err(format!("{one} and {other} both hold the token"))
            }
            _ => Ok(()),
        }
    }
}

#[test]
fn the_token_is_in_one_place() {
    tribunal::simulate::<Ring<true>>()
        .nodes(3)
        .faults("packet,partition")
        .seeds(0..100)
        .assert_valid();
}

#[test]
#[should_panic(expected = "both hold the token")]
fn a_token_that_arrives_twice_is_found_out() {
    tribunal::simulate::<Ring<false>>()
        .nodes(3)
        .faults("packet,partition")
        .seeds(0..100)
        .assert_valid();
}
