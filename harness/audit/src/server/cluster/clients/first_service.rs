//! Makes a run wait until its cluster first accepts an update.
//!
//! For example, the first election takes nine seconds. After 0.2 s, each node has refused a write. Clients then ask less
//! and less often, and no fault begins. A write succeeds at 9.6 s, so a run of three seconds ends at 12.6 s. These
//! attempts are in the history, because any of them may take effect.

use tribunal_engine::recovery::Ended;
use tribunal_engine::run::warm::FIRST_SERVICE_MAX_US;
use tribunal_histories::{Kind, NodeSet};

/// The longest pause between two rounds of attempts.
const PAUSE_MAX_US: u64 = 2_000_000;

#[derive(Debug, Default)]
pub(super) struct FirstService {
    /// The nodes that have clients, and those among them that have not failed an update yet.
    nodes: NodeSet,
    untried: NodeSet,
    is_over: bool,
    /// The failures since the last pause, and the end of that pause.
    failures: usize,
    pub(super) resumes_us: u64,
    /// The time that does not count towards the length of the run.
    pub(super) waited_us: u64,
}

impl FirstService {
    pub(super) fn new(nodes: NodeSet) -> Self {
        Self {
            nodes,
            untried: nodes,
            ..Self::default()
        }
    }

    pub(super) fn is_awaited(&self) -> bool {
        self.untried.is_empty() && !self.is_over
    }

    pub(super) fn advance(&mut self, now_us: u64) {
        if self.is_awaited() {
            self.waited_us = now_us;
        }
        self.is_over |= now_us >= FIRST_SERVICE_MAX_US;
    }

    /// Ends the wait, or rules it out.
    pub(super) fn end(&mut self) {
        (self.is_over, self.resumes_us) = (true, 0);
    }

    pub(super) fn record(&mut self, ended: &Ended, is_update: bool) {
        match (ended.kind, is_update) {
            (Kind::Ok, true) => return self.end(),
            (Kind::Ok, false) => return,
            (_, true) => self.untried.remove(ended.node),
            (_, false) => {}
        }

        self.failures += 1;
        if self.is_awaited() && self.failures > self.nodes.len() {
            self.failures = 0;
            self.resumes_us = ended.at_us + (ended.at_us / 2).min(PAUSE_MAX_US);
        }
    }
}
