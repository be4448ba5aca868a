//! Runs a node: starts it, gives it inputs, and enforces the write barrier.
//!
//! Clusters, the simulator and live processes all run their nodes through this type, so effects have the same meaning
//! everywhere.

use std::sync::Arc;

use tribunal_histories::{NodeId, RuleCheck, View};

use crate::bugs::Bugs;
use crate::contract::{Configuration, Context, Effect, Input, Node};
use crate::disk::Disk;
use crate::rules::{Outcome, Rules};
use crate::surroundings::Surroundings;
use crate::variation::Variation;

/// Settings of a host that are not part of the protocol's configuration.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct HostOptions {
    /// True if nobody reads the results of step rules.
    pub(crate) skips_rules: bool,
    pub(crate) variation: Option<Variation>,
}

/// A running node. To crash it, drop this value and call [`Disk::crash`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Host<N: Node> {
    me: NodeId,
    config: Arc<N::Config>,
    options: HostOptions,
    pub(crate) surroundings: Surroundings,
    node: N,
    /// The result of the rules for the last step.
    pub rule_check: Option<RuleCheck>,
}

impl<N: Node> Host<N> {
    /// Starts a node from its disk, and appends the effects that may take place now to `effects`.
    pub fn boot(
        me: NodeId,
        config: Arc<N::Config>,
        disk: &mut Disk<N>,
        effects: &mut Vec<Effect<N>>,
    ) -> Self {
        Self::boot_in(
            Surroundings::default(),
            HostOptions::default(),
            me,
            config,
            disk,
            effects,
        )
    }

    /// Starts a node as [`Host::boot`] does, with a clock and random numbers.
    pub(crate) fn boot_in(
        mut surroundings: Surroundings,
        options: HostOptions,
        me: NodeId,
        config: Arc<N::Config>,
        disk: &mut Disk<N>,
        effects: &mut Vec<Effect<N>>,
    ) -> Self {
        disk.events.begin();
        let mut context = Context::new(me, &*config, &mut surroundings, disk, effects)
            .with_variation(options.variation);
        let node = N::boot(&mut context);
        disk.hold_events(effects);
        surroundings.is_old = true;
        let mut host = Self {
            me,
            config,
            options,
            surroundings,
            node,
            rule_check: None,
        };

        let mut rules = Rules::default();
        if host.has_rules() {
            N::boot_rules(&mut rules);
        }
        host.check(rules, disk, effects);
        // A correct start alone is no evidence, or a search in which nothing happens would pass.
        host.rule_check.take_if(|check| *check == RuleCheck::Kept);

        disk.accept(effects);
        host
    }

    /// Gives the node an input. `effects` must be empty; it gets the effects that may take place now. Writes, and what
    /// waits for them, are in the disk's queue.
    pub fn step(&mut self, input: Input<N>, disk: &mut Disk<N>, effects: &mut Vec<Effect<N>>) {
        disk.events.begin();
        self.run(input, disk, effects);
        self.surroundings.is_old = true;
        disk.accept(effects);
    }

    /// Gives a node an input, as [`Host::step`] does, but only the first `kept` effects take place. The caller must
    /// then crash the disk.
    pub fn step_cut(
        &mut self,
        input: Input<N>,
        kept: usize,
        disk: &mut Disk<N>,
        effects: &mut Vec<Effect<N>>,
    ) {
        disk.events.begin();
        self.run(input, disk, effects);
        self.surroundings.is_old = true;
        effects.truncate(kept);
        disk.accept(effects);
    }

    /// Tells the node that its oldest `writes` writes have reached the disk, and releases what waited for them.
    pub fn synced(&mut self, writes: usize, disk: &mut Disk<N>, effects: &mut Vec<Effect<N>>) {
        disk.events.begin();
        disk.sync(writes, effects);
        let released = effects.len();
        self.run(Input::Synced, disk, effects);
        let mut answer = effects.split_off(released);
        disk.accept(&mut answer);
        effects.append(&mut answer);
    }

    /// Runs the node's step, and checks its rules.
    fn run(&mut self, input: Input<N>, disk: &mut Disk<N>, effects: &mut Vec<Effect<N>>) {
        let (has_rules, earlier) = (self.has_rules(), effects.len());
        let mut context = Context::new(
            self.me,
            &*self.config,
            &mut self.surroundings,
            disk,
            effects,
        )
        .with_variation(self.options.variation);
        let mut rules = Rules::default();
        if has_rules {
            self.node.rules(&input, &context, &mut rules);
        }

        self.node.step(input, &mut context);
        disk.hold_events(effects);
        self.check(rules, disk, &effects[earlier..]);
    }

    fn has_rules(&self) -> bool {
        !self.options.skips_rules && self.config.bugs() == Bugs::NONE
    }

    fn check(&mut self, rules: Rules<N>, disk: &Disk<N>, effects: &[Effect<N>]) {
        self.rule_check = rules.check(&Outcome::new(
            self.me,
            &*self.config,
            &self.node,
            disk,
            effects,
        ));
    }

    /// Replaces the node by another one that behaves the same.
    pub(crate) fn settle(&mut self, node: N) {
        self.node = node;
    }

    /// Returns the name of the node.
    pub fn me(&self) -> NodeId {
        self.me
    }

    /// Returns what the node shows to properties.
    pub fn view<'a>(&'a self, disk: &'a Disk<N>) -> View<'a> {
        self.node.view(disk.written())
    }

    /// Returns the node.
    pub fn node(&self) -> &N {
        &self.node
    }
}
