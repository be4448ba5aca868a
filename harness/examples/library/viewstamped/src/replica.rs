//! A replica of Viewstamped Replication (Liskov and Cowling 2012).
//!
//! The primary of view 0 is n1, that of view 1 is n2. It sends its whole log each time, so that a replica that was away
//! needs no transfer of state. A replica saves before it speaks, and goes on from its disk after a crash.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tribunal::actor::{Actor, Context, Event, NodeId, Request, Running};
use tribunal::state_machine::StateMachine;

/// The state that survives a crash.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Stored {
    view: u64,
    /// The last view that this replica saw begin. If it is not the current one, the view is still changing.
    begun: u64,
    log: Vec<Request>,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Message {
    /// From the primary: the log, and how much of it is committed.
    Prepare {
        view: u64,
        log: Vec<Request>,
        committed: usize,
    },
    /// To the primary: so much of its log is stored here.
    PrepareOk { view: u64, length: usize },
    /// The view changes.
    StartViewChange { view: u64 },
    /// To the primary of the next view: what is stored here.
    DoViewChange(Stored),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Timer {
    /// Nothing was heard of the primary.
    Silence,
    /// The primary speaks.
    Heartbeat,
}

/// A replica. A new primary goes on with the best log of a majority; without `TAKES_BEST_LOG`, with its own.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Replica<const TAKES_BEST_LOG: bool> {
    stored: Stored,
    /// The number of operations that were carried out.
    committed: usize,
    objects: StateMachine,
    /// On the primary, how much of its log each replica has.
    lengths: BTreeMap<NodeId, usize>,
    /// On the next primary, what replicas have stored.
    offers: BTreeMap<NodeId, Stored>,
}

impl<const TAKES_BEST_LOG: bool> Replica<TAKES_BEST_LOG> {
    fn is_changing(&self) -> bool {
        self.stored.begun != self.stored.view
    }

    fn primary(&self, context: &Context<'_, Self>) -> Option<NodeId> {
        let number = self.stored.view % context.nodes().count() as u64;
        context.nodes().nth(usize::try_from(number).ok()?)
    }

    fn leads(&self, context: &Context<'_, Self>) -> bool {
        !self.is_changing() && self.primary(context) == Some(context.me())
    }

    fn wait(&self, context: &mut Context<'_, Self>) {
        let ms = Duration::from_millis;
        if self.leads(context) {
            context.cancel_timer(Timer::Silence);
            context.set_timer(Timer::Heartbeat, ms(40)..=ms(50));
        } else {
            context.cancel_timer(Timer::Heartbeat);
            context.set_timer(Timer::Silence, ms(150)..=ms(300));
        }
    }

    fn propose(&mut self, request: Request, context: &mut Context<'_, Self>) {
        if !self.leads(context) {
            return context.redirect(request, self.primary(context));
        }

        let (client, sequence) = (request.client, request.sequence);
        let is_it = |known: &Request| (known.client, known.sequence) == (client, sequence);
        if let Some(output) = self.objects.answered(client, sequence) {
            context.reply(request, output);
        } else if !self.stored.log.iter().any(is_it) {
            self.stored.log.push(request);
            context.save(self.stored.clone());
            self.prepare(context);
        }
    }

    /// Sends the log to all others.
    fn prepare(&mut self, context: &mut Context<'_, Self>) {
        let Stored { view, log, .. } = self.stored.clone();
        self.lengths.insert(context.me(), log.len());
        let committed = self.committed;
        context.broadcast(&Message::Prepare {
            view,
            log,
            committed,
        });
        self.commit_stored(context);
        self.wait(context);
    }

    /// Commits what a majority has stored.
    fn commit_stored(&mut self, context: &mut Context<'_, Self>) {
        let mut lengths: Vec<_> = self.lengths.values().copied().collect();
        lengths.sort_unstable_by(|one, other| other.cmp(one));
        let committed = lengths.get(context.majority() - 1);
        self.commit(committed.copied().unwrap_or(0), context);
    }

    /// Carries out what is committed. The primary tells the clients.
    fn commit(&mut self, committed: usize, context: &mut Context<'_, Self>) {
        for place in self.committed..committed {
            let request = self.stored.log[place];
            let output = self
                .objects
                .apply(request.client, request.sequence, request.command);
            if let Some(output) = output.filter(|_| self.leads(context)) {
                context.reply(request, output);
            }
        }
        self.committed = self.committed.max(committed);
    }

    fn change_view(&mut self, view: u64, context: &mut Context<'_, Self>) {
        self.stored.view = view;
        self.offers.clear();
        self.lengths.clear();
        context.save(self.stored.clone());

        context.broadcast(&Message::StartViewChange { view });
        if let Some(primary) = self.primary(context) {
            context.send(primary, Message::DoViewChange(self.stored.clone()));
        }
        self.wait(context);
    }

    /// Begins a view as its primary, if a majority has said what it has stored.
    fn begin_view(&mut self, context: &mut Context<'_, Self>) {
        if self.offers.len() < context.majority() {
            return;
        }
        let offers = std::mem::take(&mut self.offers).into_values();
        let best = offers.max_by_key(|offer| (offer.begun, offer.log.len()));
        if let Some(best) = best.filter(|_| TAKES_BEST_LOG) {
            self.stored.log = best.log;
        }
        self.stored.begun = self.stored.view;
        context.save(self.stored.clone());
        self.prepare(context);
    }

    fn receive(&mut self, from: NodeId, message: Message, context: &mut Context<'_, Self>) {
        let current = self.stored.view;
        match message {
            Message::Prepare {
                view,
                log,
                committed,
            } => {
                let is_old = !self.is_changing() && log.len() < self.stored.log.len();
                if view < current || view == current && is_old {
                    return;
                }
                let (begun, length) = (view, log.len());
                self.stored = Stored { view, begun, log };
                context.save(self.stored.clone());
                context.send(from, Message::PrepareOk { view, length });
                self.commit(committed, context);
                self.wait(context);
            }
            Message::PrepareOk { view, length } if view == current && self.leads(context) => {
                let known = self.lengths.entry(from).or_default();
                *known = length.max(*known);
                self.commit_stored(context);
            }
            Message::PrepareOk { .. } => {}
            Message::StartViewChange { view } => {
                if view > current {
                    self.change_view(view, context);
                }
            }
            Message::DoViewChange(stored) => {
                if stored.view > current {
                    self.change_view(stored.view, context);
                }
                if stored.view == self.stored.view && self.is_changing() {
                    self.offers.insert(from, stored);
                    self.begin_view(context);
                }
            }
        }
    }
}

impl<const TAKES_BEST_LOG: bool> Actor for Replica<TAKES_BEST_LOG> {
    const NAME: &'static str = match TAKES_BEST_LOG {
        true => "viewstamped",
        false => "viewstamped-that-keeps-its-own-log",
    };

    type Message = Message;
    type Timer = Timer;
    type Disk = Stored;

    fn start(context: &mut Context<'_, Self>) -> Self {
        let replica = Self {
            stored: context.disk().clone(),
            committed: 0,
            objects: StateMachine::default(),
            lengths: BTreeMap::new(),
            offers: BTreeMap::new(),
        };
        replica.wait(context);
        replica
    }

    fn step(&mut self, event: Event<Self>, context: &mut Context<'_, Self>) {
        match event {
            Event::Request(request) => self.propose(request, context),
            Event::Timer(Timer::Silence) => self.change_view(self.stored.view + 1, context),
            Event::Timer(Timer::Heartbeat) => self.prepare(context),
            Event::Message { from, message } => self.receive(from, message, context),
        }
    }

    /// No two replicas carry out different operations in one place.
    fn invariant(nodes: &Running<'_, Self>) -> Result<(), String> {
        for (one, left) in nodes.iter() {
            for (other, right) in nodes.iter() {
                let both = left.committed.min(right.committed);
                let logs = [left, right].map(|replica| replica.stored.log.iter().take(both));
                let [left, right] = logs;
                if left.ne(right) {
                    return Err(format!(
                        "{one} and {other} carried out different operations"
                    ));
                }
            }
        }
        Ok(())
    }
}
