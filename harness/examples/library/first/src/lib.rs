//! A server that hands out tickets, and a test that no number is skipped or repeated.
#![cfg(test)]

use std::collections::BTreeMap;

use tribunal::prelude::*;

/// The model: each call gets the next number.
#[derive(Clone, Default, PartialEq, Eq, Hash)]
struct Tickets(u64);

impl Spec for Tickets {
    type Op = ();
    type Ret = u64;

    fn apply(&mut self, _: &()) -> u64 {
        self.0 += 1;
        self.0
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Server;

impl Actor for Server {
    const NAME: &'static str = "tickets";
    type Message = ();
    type Timer = ();
    /// The last ticket, and the ticket of each call, because clients retry.
    type Disk = (u64, BTreeMap<(u32, u32), u64>);

    fn start(_: &mut Context<'_, Self>) -> Self {
        Self
    }

    fn step(&mut self, _: Event<Self>, _: &mut Context<'_, Self>) {}
}

impl Service for Server {
    type Spec = Tickets;

    fn call(&mut self, call: Call<()>, context: &mut Context<'_, Self>) {
        let (last, mut issued) = context.disk().clone();
        let id = (call.client, call.sequence);
        let ticket = *issued.entry(id).or_insert(last + 1);
        context.save((last.max(ticket), issued));
        call.reply(context, ticket);
    }
}

#[test]
fn one_server_survives_crashes() {
    let simulation = simulate_service::<Server>(|_| ());
    simulation
        .nodes(1)
        .faults("kill")
        .seeds(..20)
        .assert_valid();
}

#[test]
fn two_servers_repeat_a_ticket() {
    let search = explore_service::<Server>().nodes(2).calls([(), ()]);
    let failure = search.run().unwrap_err();
    assert!(failure.contains("the Spec returns 2"), "{failure}");
}
