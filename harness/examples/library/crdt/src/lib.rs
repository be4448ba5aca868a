//! Replicas of a counter from the crate `crdts`. They promise no order: only that they agree eventually.

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use crdts::{CmRDT, CvRDT, PNCounter};
    use tribunal::Simulate;
    use tribunal::prelude::*;

    const GOSSIP: Duration = Duration::from_millis(50);

    /// A replica. Without `REPEATS` it has a bug: it sends each increment once, and a lost message is lost for good.
    #[derive(Debug)]
    struct Replica<const REPEATS: bool> {
        counter: PNCounter<usize>,
    }

    impl<const REPEATS: bool> Replica<REPEATS> {
        /// Returns the counter as it goes over the network and to the disk.
        fn encoded(&self) -> String {
            serde_json::to_string(&self.counter).expect("a counter can be written as JSON")
        }
    }

    impl<const REPEATS: bool> Actor for Replica<REPEATS> {
        const NAME: &'static str = match REPEATS {
            true => "counter-crdt",
            false => "counter-crdt-that-sends-once",
        };

        type Message = String;
        type Timer = ();
        type Disk = String;

        fn start(context: &mut Context<'_, Self>) -> Self {
            context.set_timer((), GOSSIP..=2 * GOSSIP);
            let counter = serde_json::from_str(context.disk()).unwrap_or_default();
            Self { counter }
        }

        fn step(&mut self, event: Event<Self>, context: &mut Context<'_, Self>) {
            match event {
                Event::Request(request) => {
                    if let Action::Write(_) = request.command.action {
                        let increment = self.counter.inc(context.me().index());
                        self.counter.apply(increment);
                        context.save(self.encoded());
                        context.broadcast(&self.encoded());
                    }
                    context.reply(request, Output::Done);
                }
                Event::Message { message, .. } => {
                    let other = serde_json::from_str(&message);
                    self.counter.merge(other.expect("a replica has sent it"));
                    context.save(self.encoded());
                }
                Event::Timer(()) => {
                    context.set_timer((), GOSSIP..=2 * GOSSIP);
                    if REPEATS {
                        context.broadcast(&self.encoded());
                    }
                }
            }
        }
    }

    fn agree<const REPEATS: bool>(nodes: &Running<'_, Replica<REPEATS>>) -> Result<(), String> {
        let mut nodes = nodes.iter();
        let Some((first, one)) = nodes.next() else {
            return Ok(());
        };
        match nodes.find(|(_, other)| other.counter != one.counter) {
            Some((name, other)) => {
                let (here, there) = (one.counter.read(), other.counter.read());
                Err(format!("{first} has counted {here} and {name} {there}"))
            }
            None => Ok(()),
        }
    }

    fn simulate<const REPEATS: bool>() -> Simulate {
        tribunal::simulate::<Replica<REPEATS>>()
            .nodes(3)
            .faults([Faults::Partition, Faults::Packet, Faults::Kill])
            .eventually(agree::<REPEATS>)
    }

    #[test]
    fn replicas_agree_eventually() {
        let name = "a replica missed two increments";
        let simulate = simulate::<true>().sometimes::<Replica<true>>(name, |nodes| {
            let counts: Vec<_> = nodes.iter().map(|(_, node)| node.counter.read()).collect();
            let is_behind = |one| counts.iter().any(|other| other > &(one + 1));
            counts.iter().any(is_behind)
        });
        simulate.assert_valid();
    }

    #[test]
    #[should_panic(expected = "has counted")]
    fn an_update_that_is_sent_once_may_be_lost() {
        simulate::<false>().assert_valid();
    }
}
