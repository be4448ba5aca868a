//! Draws random runs, as steps of `--begin`.
//!
//! For example, `isolate n1`, `break 2`, `fire n0`, `heal`, `isolate n0`, `fire n1` is a contested election: n2 votes for
//! n0, hears nothing more from it, and is then asked by n1.

use tribunal_protocols::draw::{Domain, Draw};

use super::beginnings::{Opening, fire};
use super::operations::Operations;
use crate::members::Node;

/// A run has this many phases, each with one partition and one active node.
const PHASES: usize = 6;

/// Runs take turns: partitions alone, broken exchanges too, and a contested election or a partial write before both.
/// Broken exchanges slow a cluster down, so the first kind gets furthest.
const KINDS: u64 = 3;

/// The hops after which those openings break off, in turn. A vote takes two, and four with a pre-vote.
const OPENING_HOPS: [usize; 4] = [2, 4, 3, 1];

/// If nodes may restart, each kind of update has a run that tests its durability, and one more tests that of a follower.
/// These follow the first contest.
const FIRST_DURABILITY_RUN: u64 = KINDS;

/// Other exchanges break off within two round trips.
const HOPS_MAX: usize = 4;

/// The settings of all random runs of a program.
pub(super) struct RandomRuns {
    pub(super) opening: Opening,
    pub(super) nodes: Vec<Node>,
    pub(super) operations: Operations,
    pub(super) seed: u64,
    /// False if links keep the order of their packets.
    pub(super) may_reorder: bool,
    /// The most restarts in one run.
    pub(super) restarts: u8,
}

impl RandomRuns {
    /// Returns a run by its number. It ends without a partition or a delayed packet.
    pub(super) fn steps(&self, number: u64) -> Vec<String> {
        let mut run = Run {
            settings: self,
            draw: Draw::keyed(self.seed, Domain::Choice, number, 0),
            steps: Vec::new(),
            value: 0,
            restarts_left: self.restarts,
            is_disturbed: !number.is_multiple_of(KINDS),
        };

        if number == 1 {
            run.tour();
            return run.steps;
        }

        let updates = &self.operations.templates[..self.operations.templates.len() - 1];
        let index = number
            .checked_sub(FIRST_DURABILITY_RUN)
            .filter(|_| self.restarts > 0);
        if let Some(update) = index.and_then(|it| updates.get(it as usize)) {
            run.durability(update);
            return run.steps;
        }
        if index == Some(updates.len() as u64) && self.nodes.len() >= 3 {
            run.durability_of_follower();
            return run.steps;
        }

        let hops = OPENING_HOPS[(number / KINDS) as usize % OPENING_HOPS.len()];
        if number % KINDS != KINDS - 1 || self.nodes.len() < 3 {
            run.steps = self.opening.election();
        } else if self.opening.is_election {
            run.contest(hops);
        } else {
            run.partial_write(hops);
        }
        for phase in 0..PHASES {
            run.phase(phase == 0);
        }
        run.steps.push("release".to_owned());
        run.steps
    }
}

struct Run<'a> {
    settings: &'a RandomRuns,
    draw: Draw,
    steps: Vec<String>,
    /// The last value that was written.
    value: usize,
    restarts_left: u8,
    /// True if exchanges break off, packets are late, and some operations use a second key.
    is_disturbed: bool,
}

impl Run<'_> {
    /// Adds every kind of operation, without faults.
    fn tour(&mut self) {
        let opening = self.settings.opening;
        self.steps.extend(opening.election());
        for operation in self.settings.operations.tour() {
            self.steps.extend(opening.invoke(opening.node, operation));
        }
    }

    /// Updates a value that exists, and reads it after each of two restarts.
    fn durability(&mut self, update: &str) {
        let RandomRuns {
            opening,
            operations,
            ..
        } = self.settings;
        self.steps.extend(opening.election());
        for (old, template) in [operations.templates[0], update].into_iter().enumerate() {
            self.steps
                .extend(opening.invoke(opening.node, &Operations::filled(template, old, old + 1)));
        }

        let read = operations.templates[operations.templates.len() - 1];
        for _ in 0..self.restarts_left.min(2) {
            self.restart(opening.node);
            self.steps.extend(opening.election());
            self.steps.extend(opening.invoke(opening.node, read));
        }
    }

    /// Writes without one follower, and restarts another. The one that has missed the write then tries to lead without the
    /// old leader, and after it the restarted one. Each is asked for the value.
    fn durability_of_follower(&mut self) {
        let RandomRuns {
            opening,
            nodes,
            operations,
            ..
        } = self.settings;
        let [leader, stale, restarted] =
            [0, 1, 2].map(|it| nodes[(opening.node.index() + it) % nodes.len()]);
        let read = operations.templates[operations.templates.len() - 1];

        self.steps.extend(opening.election());
        self.steps.push(format!("isolate {stale}"));
        self.steps
            .extend(opening.invoke(leader, &Operations::filled(operations.templates[0], 0, 1)));
        self.restart(restarted);

        self.steps
            .extend(["heal".to_owned(), format!("isolate {leader}")]);
        for candidate in [stale, restarted] {
            self.steps.extend(fire(
                candidate,
                opening
                    .election_timeouts
                    .max(usize::from(opening.is_election)),
            ));
            self.steps.extend(opening.invoke(candidate, read));
        }
        self.steps.push("heal".to_owned());
    }

    /// Restarts a node, if the bounds still allow that.
    fn restart(&mut self, node: Node) {
        if self.restarts_left > 0 {
            self.restarts_left -= 1;
            self.steps.push(format!("restart {node}"));
        }
    }

    /// Lets two candidates that cannot hear each other ask the same voters. The second then writes, and the first reads.
    fn contest(&mut self, hops: usize) {
        let RandomRuns {
            opening,
            nodes,
            operations,
            ..
        } = self.settings;
        // A node that leads from the start is no candidate.
        let index = opening.node.index() + usize::from(opening.election_timeouts == 0);
        let [first, second] = [index, index + 1].map(|index| nodes[index % nodes.len()]);
        let timeouts = opening.election_timeouts.max(1);
        let voters = nodes.len() - 2;

        self.steps.push(format!("isolate {second}"));
        for timeout in fire(first, timeouts) {
            self.steps
                .extend([format!("break {}", hops * voters), timeout]);
        }
        self.restart(nodes[(index + 2) % nodes.len()]);

        self.value += 1;
        let write = Operations::filled(operations.templates[0], 0, self.value);
        self.steps
            .extend(["heal".to_owned(), format!("isolate {first}")]);
        self.steps.extend(fire(second, timeouts));
        self.steps.extend(opening.invoke(second, &write));

        let read = operations.templates[operations.templates.len() - 1];
        self.steps
            .extend(["heal".to_owned(), format!("isolate {second}")]);
        self.steps.extend(opening.invoke(first, read));
        self.steps.push("heal".to_owned());
    }

    /// Breaks a write off, and then reads with and without the node that began it.
    fn partial_write(&mut self, hops: usize) {
        let RandomRuns {
            opening,
            nodes,
            operations,
            ..
        } = self.settings;
        let (writer, other) = (
            opening.node,
            nodes[(opening.node.index() + 1) % nodes.len()],
        );
        self.value += 1;
        let write = Operations::filled(operations.templates[0], 0, self.value);
        let read = operations.templates[operations.templates.len() - 1];

        self.steps.extend(opening.election());
        self.steps.extend([
            format!("isolate {other}"),
            format!("break {}", hops * (nodes.len() - 2)),
            format!("invoke {writer} {write}"),
        ]);
        self.steps.extend(opening.invoke(writer, read));

        self.steps
            .extend(["heal".to_owned(), format!("isolate {writer}")]);
        self.steps.extend(opening.invoke(other, read));
        self.steps.push("heal".to_owned());
    }

    fn phase(&mut self, is_first: bool) {
        let RandomRuns { opening, nodes, .. } = self.settings;
        let isolated = nodes.get(self.draw.index(nodes.len() + 1));
        self.steps
            .extend(isolated.map(|node| format!("isolate {node}")));

        let mut active = opening.node;
        if !is_first {
            if self.restarts_left > 0 && self.one_in(3) {
                let node = *self.draw.pick(nodes);
                self.restart(node);
            }

            active = *self.draw.pick(nodes);
            // A candidate that has missed a term needs two attempts.
            let timeouts = opening.election_timeouts.max(1) * self.draw.index(3);
            fire(active, timeouts).for_each(|step| self.exchange(step));
        }

        for _ in 0..=self.draw.index(3) {
            self.operation(active);
        }
        self.steps.extend(isolated.map(|_| "heal".to_owned()));
    }

    fn operation(&mut self, active: Node) {
        let RandomRuns {
            opening,
            nodes,
            operations,
            ..
        } = self.settings;
        let template = match self.value {
            0 => operations.templates[0],
            _ => *self.draw.pick(operations.templates),
        };
        let to = if self.one_in(4) {
            *self.draw.pick(nodes)
        } else {
            active
        };
        let old = self.value.max(1) - self.draw.index(2);
        self.value += usize::from(template.contains("NEW"));

        let mut operation = Operations::filled(template, old, self.value);
        if self.is_disturbed && self.one_in(5) {
            operation = operation.replace(" x", " y");
        }

        self.exchange(format!("invoke {to} {operation}"));
        if !self.one_in(4) {
            fire(active, opening.operation_timeouts).for_each(|step| self.exchange(step));
        }
    }

    /// Adds a step whose exchange may break off, and after which late packets may arrive.
    fn exchange(&mut self, step: String) {
        let peers = self.settings.nodes.len() - 1;
        if !self.is_disturbed || peers == 0 {
            return self.steps.push(step);
        }

        if self.one_in(3) {
            let is_late = self.settings.may_reorder && !self.one_in(3);
            let verb = if is_late { "delay" } else { "break" };
            let deliveries = self.draw.index(HOPS_MAX * peers);
            self.steps.push(format!("{verb} {deliveries}"));
        }
        self.steps.push(step);
        if self.one_in(5) {
            self.steps.push("release".to_owned());
        }
    }

    fn one_in(&mut self, times: usize) -> bool {
        self.draw.index(times) == 0
    }
}
