//! Puts the finished runs into the order in which they began.

use std::collections::BTreeMap;
use std::sync::mpsc::{Receiver, Sender, channel};

use crate::search::totals::Ended;

pub(super) struct RunOrder {
    pub(super) waiting: BTreeMap<u64, Ended>,
    pub(super) taken: u64,
    /// Lets another run begin for each run that is taken. `None` once no more are taken.
    permits: Option<Sender<()>>,
}

impl RunOrder {
    /// Returns an order that lets at most `lead` runs begin before one is taken, and the permits for them. The first
    /// run has the number `taken`.
    pub(super) fn with_lead(lead: usize, taken: u64) -> (Self, Receiver<()>) {
        let (sender, permits) = channel();
        let order = Self {
            waiting: BTreeMap::new(),
            taken,
            permits: Some(sender),
        };
        (0..lead).for_each(|_| order.permit());
        (order, permits)
    }

    fn permit(&self) {
        if let Some(permits) = &self.permits {
            // The queue outlives the order.
            let _ = permits.send(());
        }
    }

    pub(super) fn add(&mut self, number: u64, ended: Ended) {
        self.waiting.insert(number, ended);
    }

    pub(super) fn next(&mut self) -> Option<Ended> {
        let ended = self.waiting.remove(&self.taken)?;
        self.taken += 1;
        self.permit();
        Some(ended)
    }

    /// Releases the workers that wait for a permit.
    pub(super) fn close(&mut self) {
        self.permits = None;
    }
}
