//! Your own protocols in a `#[test]`. One is judged by what clients see, and the other by what its nodes show of their
//! state.

#[cfg(test)]
mod token;

#[cfg(test)]
mod tests {
    use tribunal::actor::{Actor, Context, Event};
    use tribunal::state_machine::StateMachine;

    /// The first node has all objects. The others send clients to it.
    #[derive(Debug)]
    struct Central<const SAVES_FIRST: bool> {
        objects: StateMachine,
    }

    impl<const SAVES_FIRST: bool> Actor for Central<SAVES_FIRST> {
        const NAME: &'static str = match SAVES_FIRST {
            true => "central",
            false => "central-that-answers-too-early",
        };

        type Message = ();
        type Timer = ();
        type Disk = StateMachine;

        fn start(context: &mut Context<'_, Self>) -> Self {
            let objects = context.disk().clone();
            Self { objects }
        }

        fn step(&mut self, event: Event<Self>, context: &mut Context<'_, Self>) {
            let Event::Request(request) = event else {
                return;
            };
            let first = context.nodes().next();
            if first != Some(context.me()) {
                return context.redirect(request, first);
            }

            let output = self
                .objects
                .apply(request.client, request.sequence, request.command);
            if SAVES_FIRST {
                context.save(self.objects.clone());
            }
            if let Some(output) = output {
                context.reply(request, output);
            }
            if !SAVES_FIRST {
                context.save(self.objects.clone());
            }
        }
    }

    #[test]
    fn what_was_acknowledged_survives_a_crash() {
        tribunal::simulate::<Central<true>>()
            .nodes(3)
            .faults("kill,partition")
            .seeds(0..200)
            .assert_valid();
    }

    #[test]
    #[should_panic(expected = "INVALID")]
    fn an_answer_before_the_disk_is_found_out() {
        tribunal::simulate::<Central<false>>()
            .nodes(3)
            .faults("kill,partition")
            .seeds(0..200)
            .assert_valid();
    }
}
