//! An actor that hands out tickets, with one mistake for each fault. n1 issues them, and the other nodes ask it.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tribunal::prelude::*;

use super::tickets::Tickets;
use crate::matrix::cell::{Outcome, Trial};

const ISSUER: NodeId = NodeId(0);
const TICK: Duration = Duration::from_millis(50);
const STALL: Duration = Duration::from_millis(400);
const RESENDS_MAX: u32 = 9;

pub(crate) fn actor(trial: Trial) -> Outcome {
    let simulation = simulate_service::<Office>(|_| ()).nodes(3).operations(100);
    let simulation = simulation.config(trial.mistake());
    Outcome::of_test(|| simulation.faults(trial.faults).seeds(trial.seeds(20)).run())
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
enum Message {
    Ask(Call<()>),
    Grant(Call<()>, u64),
}

/// What the issuer stores.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
struct Ledger {
    last: u64,
    written_at: Duration,
    /// For each client and each of its calls, the ticket and its time.
    issued: BTreeMap<u32, BTreeMap<u32, (u64, Duration)>>,
}

#[derive(Debug, Default)]
struct Office {
    mistake: String,
    ledger: Ledger,
    /// The calls that wait for the issuer, and how often each was resent.
    waiting: BTreeMap<Call<()>, u32>,
    last_granted: u64,
    ticked_at: Duration,
}

impl Office {
    fn issue(&mut self, call: &Call<()>, now: Duration) -> u64 {
        let ledger = &mut self.ledger;
        // Mistakes: expects that a request does not come after the next one of its client, or not long after.
        let retention = match &*self.mistake {
            "packet" => Duration::ZERO,
            "late" => Duration::from_millis(500),
            _ => Duration::MAX,
        };
        let issued = ledger.issued.entry(call.client).or_default();
        let settled = issued
            .iter()
            .rfind(|(_, (_, at))| now.saturating_sub(*at) >= retention);
        if let Some((&settled, _)) = settled {
            issued.retain(|sequence, _| *sequence >= settled);
        }
        if let Some((ticket, _)) = issued.get(&call.sequence) {
            return *ticket;
        }

        let ticket = ledger.last + 1;
        issued.insert(call.sequence, (ticket, now));
        // Mistake: the write with the latest timestamp wins.
        if self.mistake != "clock" || now >= ledger.written_at {
            (ledger.last, ledger.written_at) = (ticket, now);
        }
        ticket
    }

    fn grant(&mut self, to: NodeId, call: Call<()>, context: &mut Context<'_, Self>) {
        let ticket = self.issue(&call, context.now());
        let grant = Message::Grant(call, ticket);
        match &*self.mistake {
            // Mistake: never saves.
            "kill" => context.send(to, grant),
            // Mistake: does not wait for the disk.
            "disk" => {
                context.send(to, grant);
                context.save(self.ledger.clone());
            }
            _ => {
                context.save(self.ledger.clone());
                context.send(to, grant);
            }
        }
    }

    fn tick(&mut self, context: &mut Context<'_, Self>) {
        let is_stalled = context.now() > self.ticked_at + STALL;
        self.ticked_at = context.now();
        context.set_timer((), TICK..=TICK);

        for (call, resends) in &mut self.waiting {
            *resends += 1;
            context.send(ISSUER, Message::Ask(call.clone()));
            // Mistake: takes a silent issuer for dead, and continues its numbers.
            if self.mistake == "partition" && *resends > RESENDS_MAX {
                call.reply(context, self.last_granted + 1);
            }
        }

        // Mistake: expects that clients do not wait for a node that has stalled.
        if self.mistake == "pause" && is_stalled {
            self.ledger.issued.clear();
        }
    }
}

impl Actor for Office {
    const NAME: &'static str = "ticket-office";
    type Message = Message;
    type Timer = ();
    type Disk = Ledger;

    fn start(context: &mut Context<'_, Self>) -> Self {
        context.set_timer((), TICK..=TICK);
        Self {
            mistake: context.config(),
            ledger: context.disk().clone(),
            ticked_at: context.now(),
            ..Self::default()
        }
    }

    fn step(&mut self, event: Event<Self>, context: &mut Context<'_, Self>) {
        let Event::Message { from, message } = event else {
            return self.tick(context);
        };
        match message {
            Message::Ask(call) => self.grant(from, call, context),
            Message::Grant(call, ticket) => {
                self.last_granted = ticket;
                if self.waiting.remove(&call).is_some() {
                    call.reply(context, ticket);
                }
            }
        }
    }
}

impl Service for Office {
    type Spec = Tickets;

    fn call(&mut self, call: Call<()>, context: &mut Context<'_, Self>) {
        self.waiting.entry(call.clone()).or_default();
        context.send(ISSUER, Message::Ask(call));
    }
}
