//! The cluster as the engine sees it. Each request goes to the nodes, the clients or the faults.

use std::collections::BTreeSet;
use std::time::Duration;

use tribunal_engine::plan::declarations::Declarations;
use tribunal_engine::plan::generator::Invocation;
use tribunal_engine::plan::nemesis::{
    DiskLoss, Fault, Grudge, Members, Nemesis, NemesisContext, Progress, ServerFault,
};
use tribunal_engine::run::system::{
    Completion, Cut, Damage, Disturb, Kill, Pause, RunLog, RunServerFault, SetClock,
    SystemUnderTest,
};
use tribunal_engine::util::log;
use tribunal_histories::{NodeId, SortedMap};
use tribunal_virtual_time::hosts::back_off;
use tribunal_virtual_time::nodes::retime;

use super::Cluster;
use super::recovery::patience::await_health;

impl SystemUnderTest for Cluster {
    fn declarations(&self) -> Declarations {
        self.run.plan.declarations()
    }

    fn nodes(&self) -> usize {
        self.nodes.exposed_count(&self.run)
    }

    fn now_us(&self) -> u64 {
        self.run.now_us()
    }

    fn up(&self) -> BTreeSet<NodeId> {
        self.nodes.up(&self.run)
    }

    fn leaders(&self) -> Vec<NodeId> {
        self.nodes.leaders(&self.run)
    }

    fn recovering(&self) -> BTreeSet<NodeId> {
        self.nodes.recovering()
    }

    fn ledger(&mut self) -> &mut RunLog {
        self.clients.log(&mut self.run)
    }

    fn call(&mut self, invocation: &Invocation) {
        self.sabotage_nodes();
        self.clients.call(&mut self.run, &self.nodes, invocation);
        // The client has not run yet.
        if !self.clients.retries.is_retry(invocation.thread) {
            self.values.call(&mut self.run, invocation);
        }
    }

    fn has_begun(&self, thread: usize) -> bool {
        self.clients.has_begun(&self.run, thread)
    }

    fn give_up(&mut self, thread: usize) -> Completion {
        let completion = self.clients.give_up(&mut self.run, &mut self.nodes, thread);
        self.follow_completion(&completion);
        self.check_majority();
        completion
    }

    fn admit(&mut self, fault: Fault) -> Option<Fault> {
        self.nodes.note_reporting(&mut self.run);
        self.faults.admit(&mut self.run, &mut self.nodes, fault)
    }

    fn advance(&mut self, until_us: Option<u64>) -> Vec<Completion> {
        self.poll_if_due();
        self.clients.note_begun(&mut self.run);
        self.checkpoint_if_due();
        self.nodes.follow_logs(&self.run);
        let ended = self.clients.poll_commands(&mut self.run, &mut self.nodes);
        if !ended.is_empty() {
            return ended;
        }
        // The wait ends at a whole microsecond, so that a script repeats the run exactly.
        let until = until_us.map_or(Duration::MAX, Duration::from_micros);
        let left = until.saturating_sub(self.run.start.elapsed());
        let timeout = left.min(self.longest_wait());
        let supervisor = self.triggers.as_ref().map(|it| &it.pipe);
        if self.clients.receive(&self.run, supervisor, timeout)
            && let Some(triggers) = &mut self.triggers
        {
            triggers.read();
        }

        let completions = self.clients.completions(&mut self.run, &mut self.nodes);
        for completion in &completions {
            self.follow_completion(completion);
        }
        if !completions.is_empty() {
            self.check_majority();
        }
        completions
    }

    fn recover(&mut self, stop: &dyn Fn() -> bool) {
        // The exam may repeat a call on purpose.
        if self.run.has_begun {
            self.clients.retries.close();
        }
        self.checkpoint();
        if self.sabotage.keeps_nodes_down {
            return;
        }
        self.sabotage_recovery();

        self.run.has_overlap = false;
        if let Some(triggers) = &self.triggers {
            let calmed = triggers.disarm();
            self.run.supervisor_result(calmed);
        }
        if self.run.has_begun {
            self.faults
                .finish(&mut self.run, &mut self.nodes, &mut self.clients, stop);
            self.run.note_first_fault();
            let (now_us, faults) = (self.run.now_us(), self.run.log.injected().len());
            self.run.recovery.heal(now_us, faults);
        }
        self.recovered.unhealthy = await_health(&mut self.run, &mut self.nodes, stop);
    }

    fn is_broken(&self) -> bool {
        self.run.failure.is_some()
    }

    fn beside(&self, thread: usize) -> Option<NodeId> {
        (!self.run.plan.runs_commands(thread)).then(|| self.clients.node_of(&self.run, thread))
    }

    fn members(&self) -> Members {
        self.run.membership.members()
    }

    fn idle_faults(&self) -> SortedMap<&'static str, u64> {
        let mut idle = self.run.idle_faults.clone();
        idle.extend(self.run.network.idle());
        idle.into_iter().collect()
    }

    fn poll_triggers(&mut self, nemesis: &mut Nemesis) {
        nemesis.suspend(self.clients.retries.may_be_stuck());
        if self.clients.take_driver_update() {
            nemesis.note_update();
        }
        if let Some(router) = &self.clients.router {
            router.poll(&self.run, &self.nodes, nemesis);
        }
        if let Some(ends) = self.faults.pending_ends(&self.run, &self.nodes) {
            nemesis.schedule(ends);
            return;
        }
        if self.triggers.is_none() {
            return;
        }

        let context = NemesisContext {
            time_us: self.run.now_us(),
            nodes: self.nodes.exposed_count(&self.run),
            leaders: self.nodes.leaders(&self.run),
            up: self.nodes.up(&self.run),
            paused: self.nodes.paused(),
            recovering: BTreeSet::new(),
            progress: Progress::default(),
        };
        self.run.log.now_ns = u64::try_from(self.run.start.elapsed().as_nanos()).ok();
        nemesis.insist(|| self.awaits_majority());
        let steered = self.steering.poll(nemesis, &context);
        if let Some(seed) = self.run.supervisor_result(steered).flatten() {
            self.await_near_miss(nemesis, context.time_us);
            self.steering.count_recorded(self.run.log.events());
            self.nodes.choose_installation(&mut self.run, seed);
            let profile = self.run.plan.profile(seed);
            self.run.profile.timing = profile.timing;
            self.run
                .supervisor_result(back_off(self.run.has_tcp_timers && profile.backs_off));
            tracing::debug!(target: log::NEMESIS, "{:?}", self.run.profile.timing);
            self.run.supervisor_result(retime(self.run.profile.timing));
        }
        let polled = self.poll_values(nemesis, &context);
        self.run.supervisor_result(polled);
        if let Some(triggers) = &mut self.triggers {
            let polled = triggers.poll(
                nemesis,
                &context,
                &self.run.input.playback,
                &mut self.run.log,
                &mut self.steering.feedback,
            );
            self.run.supervisor_result(polled);
        }
    }

    fn as_kill(&mut self) -> Option<&mut dyn Kill> {
        Some(self)
    }

    fn as_pause(&mut self) -> Option<&mut dyn Pause> {
        Some(self)
    }

    fn as_cut(&mut self) -> Option<&mut dyn Cut> {
        Some(self)
    }

    fn as_disturb(&mut self) -> Option<&mut dyn Disturb> {
        Some(&mut self.run.network)
    }

    fn as_damage(&mut self) -> Option<&mut dyn Damage> {
        Some(self)
    }

    fn as_set_clock(&mut self) -> Option<&mut dyn SetClock> {
        Some(self)
    }

    fn as_server(&mut self) -> Option<&mut dyn RunServerFault> {
        Some(self)
    }
}

impl Kill for Cluster {
    fn kill(&mut self, node: NodeId) {
        self.nodes.kill(&mut self.run, node);
    }

    fn power_off(&mut self, node: NodeId) {
        self.nodes.power_off(&mut self.run, node);
    }

    fn restart(&mut self, node: NodeId) {
        self.nodes.restart(&mut self.run, node);
    }
}

impl Pause for Cluster {
    fn pause(&mut self, node: NodeId) {
        self.nodes.pause(node);
    }

    fn resume(&mut self, node: NodeId) {
        self.nodes.resume(node);
    }

    fn paused(&self) -> BTreeSet<NodeId> {
        self.nodes.paused()
    }
}

impl Cut for Cluster {
    fn cut(&mut self, grudge: &Grudge) {
        self.run.network.cut(grudge);
        if *grudge != Grudge::default() {
            self.nodes.disturb_starts();
        }
    }
}

impl Damage for Cluster {
    fn lose(&mut self, node: NodeId, loss: DiskLoss) {
        self.nodes.lose_data(&mut self.run, node, loss);
    }

    fn slow(&mut self, nodes: &BTreeSet<NodeId>, delay_us: u64) {
        self.nodes.slow_disks(&mut self.run, nodes, delay_us);
    }

    fn fill(&mut self, nodes: &BTreeSet<NodeId>) {
        self.nodes.fill_disks(&mut self.run, nodes);
    }
}

impl SetClock for Cluster {
    fn run_at(&mut self, nodes: &BTreeSet<NodeId>, rate_ppm: u32) {
        self.nodes.set_clock_rate(&mut self.run, nodes, rate_ppm);
    }

    fn bump(&mut self, nodes: &BTreeSet<NodeId>, ahead_us: i64) {
        self.nodes.bump_clocks(&mut self.run, nodes, ahead_us);
    }

    fn reset(&mut self) {
        self.nodes.reset_clocks();
    }
}

impl RunServerFault for Cluster {
    fn begin(&mut self, fault: ServerFault, nodes: &BTreeSet<NodeId>) {
        self.faults.begin(
            &mut self.run,
            &mut self.nodes,
            &mut self.clients,
            fault,
            nodes,
        );
    }

    fn end(&mut self, fault: ServerFault) {
        self.faults.end(&mut self.run, &mut self.nodes, fault);
    }
}
