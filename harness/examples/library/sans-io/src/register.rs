//! The library: a register that a leader replicates to a majority. It does no I/O: every call returns what the
//! application has to do.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

/// The name of an operation. If a client repeats an operation, the name is the same.
pub type Id = (u32, u32);

/// An operation on the register.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Operation {
    /// Reads the value.
    Read,
    /// Writes a value.
    Write(i64),
}

/// The state that must survive a crash: every operation in order, from which the value follows.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Stored {
    log: Vec<(Id, Operation)>,
}

/// The messages that nodes send each other.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Message {
    /// From the leader: all operations so far.
    Append(Stored),
    /// To the leader: how many operations are stored here.
    Stored(usize),
}

/// What the application has to do. **Save first, then send and answer.**
#[derive(Clone, Debug, Default)]
pub struct Ready {
    /// The state to save, if it has changed.
    pub save: Option<Stored>,
    /// The messages to send, each with its receiver.
    pub messages: Vec<(usize, Message)>,
    /// The operations that were carried out. A read has its value.
    pub answers: Vec<(Id, Option<i64>)>,
}

/// A node. The first one leads.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Node {
    me: usize,
    nodes: usize,
    stored: Stored,
    /// For each node, how many operations are stored there.
    acknowledged: BTreeMap<usize, usize>,
    unanswered: BTreeSet<Id>,
}

impl Node {
    /// Creates a node that starts with the state that it last saved.
    pub fn new(me: usize, nodes: usize, stored: Stored) -> Self {
        Self {
            me,
            nodes,
            stored,
            acknowledged: BTreeMap::new(),
            unanswered: BTreeSet::new(),
        }
    }

    /// Returns whether operations should be proposed to this node.
    pub fn leads(&self) -> bool {
        self.me == 0
    }

    /// Proposes an operation. This node must be the leader.
    pub fn propose(&mut self, id: Id, operation: Operation) -> Ready {
        self.unanswered.insert(id);
        if self.stored.log.iter().any(|(known, _)| *known == id) {
            return self.tick();
        }
        self.stored.log.push((id, operation));
        Ready {
            save: Some(self.stored.clone()),
            ..self.tick()
        }
    }

    /// Handles the passing of time.
    pub fn tick(&mut self) -> Ready {
        if !self.leads() {
            return Ready::default();
        }
        let append = Message::Append(self.stored.clone());
        let others = (1..self.nodes).map(|node| (node, append.clone()));
        Ready {
            messages: others.collect(),
            ..self.answers()
        }
    }

    /// Handles a message.
    pub fn receive(&mut self, from: usize, message: Message) -> Ready {
        match message {
            Message::Append(stored) if stored.log.len() >= self.stored.log.len() => {
                self.stored = stored;
                Ready {
                    save: Some(self.stored.clone()),
                    messages: vec![(from, Message::Stored(self.stored.log.len()))],
                    answers: Vec::new(),
                }
            }
            Message::Append(_) => Ready::default(),
            Message::Stored(count) => {
                let known = self.acknowledged.entry(from).or_default();
                *known = count.max(*known);
                self.answers()
            }
        }
    }

    /// Answers the operations that a majority has stored.
    fn answers(&mut self) -> Ready {
        let mut counts: Vec<_> = self.acknowledged.values().copied().collect();
        counts.push(self.stored.log.len());
        counts.resize(self.nodes, 0);
        counts.sort_unstable_by(|one, other| other.cmp(one));
        let committed = counts[self.nodes / 2].min(self.stored.log.len());
        let (mut value, mut answers) = (None, Vec::new());
        for (id, operation) in &self.stored.log[..committed] {
            if let Operation::Write(written) = operation {
                value = Some(*written);
            }
            if self.unanswered.remove(id) {
                answers.push((*id, value));
            }
        }

        Ready {
            answers,
            ..Ready::default()
        }
    }
}
