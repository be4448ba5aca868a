//! A library that does no I/O, in a `#[test]`. The adapter is the application that the library's documentation asks
//! for.

pub mod register;

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use serde::{Deserialize, Serialize};
    use tribunal::actor::{Actor, Context, Event, Request};
    use tribunal::state_machine::{Action, Object, Output};

    use crate::register::{Message, Node, Operation, Ready, Stored};

    /// The library's node, and the requests that it has not answered yet. With `SAVES`, everything that the library
    /// wants to save is saved before anything is sent, as the library demands. Without it, nothing is saved.
    #[derive(Debug)]
    struct Application<const SAVES: bool> {
        node: Node,
        waiting: Vec<Request>,
    }

    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
    enum Timer {
        Tick,
    }

    /// The time between two ticks of the library.
    const TICK: Duration = Duration::from_millis(20);

    impl<const SAVES: bool> Application<SAVES> {
        fn handle(&mut self, ready: Ready, context: &mut Context<'_, Self>) {
            let Ready {
                save,
                messages,
                answers,
            } = ready;
            if SAVES && let Some(stored) = save {
                context.save(stored);
            }
            for (to, message) in messages {
                let to = context.nodes().nth(to);
                context.send(to.expect("the library knows how many there are"), message);
            }

            for (id, value) in answers {
                let place = self.waiting.iter().position(|request| id_of(request) == id);
                let Some(request) = place.map(|place| self.waiting.remove(place)) else {
                    continue;
                };
                let output = match (request.command.action, value) {
                    (Action::Read, Some(value)) => Output::Value(Object::Integer(value)),
                    (Action::Read, None) => Output::Value(Object::Absent),
                    _ => Output::Done,
                };
                context.reply(request, output);
            }
        }
    }

    fn id_of(request: &Request) -> (u32, u32) {
        (request.client, request.sequence)
    }

    impl<const SAVES: bool> Actor for Application<SAVES> {
        const NAME: &'static str = match SAVES {
            true => "sans-io",
            false => "sans-io-that-forgets",
        };

        type Message = Message;
        type Timer = Timer;
        type Disk = Stored;

        fn start(context: &mut Context<'_, Self>) -> Self {
            context.set_timer(Timer::Tick, TICK..=TICK);
            let me = context.me().index();
            Self {
                node: Node::new(me, context.nodes().count(), context.disk().clone()),
                waiting: Vec::new(),
            }
        }

        fn step(&mut self, event: Event<Self>, context: &mut Context<'_, Self>) {
            let ready = match event {
                Event::Message { from, message } => self.node.receive(from.index(), message),
                Event::Timer(Timer::Tick) => {
                    context.set_timer(Timer::Tick, TICK..=TICK);
                    self.node.tick()
                }
                Event::Request(request) => {
                    let operation = match request.command.action {
                        Action::Read => Operation::Read,
                        Action::Write(value) => Operation::Write(value),
                        // The library supports nothing else, so this certainly does not happen.
                        _ => return context.reply(request, Output::Mismatch),
                    };
                    if !self.node.leads() {
                        let leader = context.nodes().next();
                        return context.redirect(request, leader);
                    }

                    // The library will say later which of its proposals were chosen.
                    self.waiting.push(request);
                    self.node.propose(id_of(&request), operation)
                }
            };

            self.handle(ready, context);
        }
    }

    #[test]
    fn an_application_that_saves_first_is_linearizable() {
        tribunal::simulate::<Application<true>>()
            .nodes(3)
            .faults("kill,partition")
            .seeds(0..100)
            .assert_valid();
    }

    #[test]
    #[should_panic(expected = "INVALID")]
    fn one_that_forgets_to_save_is_found_out() {
        tribunal::simulate::<Application<false>>()
            .nodes(3)
            .faults("kill,partition")
            .seeds(0..200)
            .assert_valid();
    }
}
