//! Starts the hosts of a run, restarts nodes that exit, and applies the faults of the nemesis to madsim.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use madsim::net::{Config as NetConfig, NetSim};
use madsim::plugin::simulator;
use madsim::runtime::{Handle, NodeHandle};
use madsim::time::sleep;
use tribunal_checkers::Spec;
use tribunal_engine::judge::evidence::Effect;
use tribunal_engine::judge::omission::kinds::DATA_OUTSIDE_DISK;
use tribunal_engine::plan::nemesis::{
    DiskLoss, Fault, Grudge, Nemesis, NemesisContext, NextFault, PacketRates, Progress,
};
use tribunal_histories::NodeId;
use tribunal_histories::protocol_events::ProtocolEvent;
use tribunal_protocols::draw::{Domain, Draw};

use super::{TICK, World, now_us, sleep_until_us};
use crate::testing::asynchronous::callbacks::{Node, ip_of, ip_of_client};
use crate::testing::asynchronous::events;
use crate::testing::asynchronous::fs::{Disk, Disks};

/// Starts all hosts, injects the faults, and waits for the clients.
pub(super) async fn supervise<S: Spec>(world: Arc<World<S>>, handle: Handle) {
    let (world, handle) = (&world, &handle);
    let plan = &world.plan;
    let mut nemesis = match &world.rerun {
        Some(rerun) => Nemesis::from_script(rerun.script.faults.clone()),
        None => plan.nemesis(world.seed).expect("the plan was checked"),
    };
    let mut hosts = Hosts::start(world, handle);

    let healed_us = plan.healed_us();
    let mut branches = world
        .branches
        .iter()
        .filter(|_| world.rerun.is_none())
        .peekable();
    while now_us() < healed_us {
        hosts.restart_ended();
        let context = hosts.context();
        if let Some((_, seed)) = branches.next_if(|it| it.0 <= context.time_us) {
            nemesis.begin_overlap(plan.faults_of_branch(*seed, context.time_us), *seed);
        }
        nemesis.plan_ahead(&context);

        match nemesis.poll(&context) {
            NextFault::Inject(fault) => hosts.inject(fault),
            NextFault::Wait(until_us) => {
                let tick_us = now_us() + TICK.as_micros() as u64;
                sleep_until_us(until_us.unwrap_or(tick_us).min(tick_us).min(healed_us)).await;
            }
        }
    }
    for fault in nemesis.end_all(&hosts.context()) {
        hosts.inject(fault);
    }

    while world.log().done < plan.clients {
        hosts.restart_ended();
        sleep(TICK).await;
    }

    hosts.inspect_disks();

    // madsim frees the tasks of killed nodes only, when they would be polled the next time.
    for host in hosts.nodes.iter().chain(&hosts.clients) {
        handle.kill(host.id());
    }
    sleep(Duration::from_millis(1)).await;
    world.log().is_over = true;
}

/// The hosts of a run, and the faults that they have.
struct Hosts<'a, S: Spec> {
    world: &'a Arc<World<S>>,
    handle: &'a Handle,
    nodes: Vec<NodeHandle>,
    clients: Vec<NodeHandle>,
    up: BTreeSet<NodeId>,
    paused: BTreeSet<NodeId>,
    cut: Grudge,
    kills: u64,
}

impl<'a, S: Spec> Hosts<'a, S> {
    fn start(world: &'a Arc<World<S>>, handle: &'a Handle) -> Self {
        let count = world.plan.nodes;
        let node = |id: NodeId| {
            let world = Arc::clone(world);
            let life = move || serve(Arc::clone(&world), Node { id, count });
            let host = handle.create_node().name(id.to_string());
            host.ip(ip_of(id.index())).init(life).build()
        };
        let client = |number: usize| {
            let world = Arc::clone(world);
            let life = move || Arc::clone(&world).client(number);
            let host = handle.create_node().name(format!("client {number}"));
            host.ip(ip_of_client(number)).init(life).build()
        };
        Self {
            world,
            handle,
            nodes: NodeId::all(count).map(node).collect(),
            clients: (0..world.plan.clients).map(client).collect(),
            up: NodeId::all(count).collect(),
            paused: BTreeSet::new(),
            cut: Grudge::default(),
            kills: 0,
        }
    }

    fn context(&self) -> NemesisContext {
        let mut leaders = events::leaders();
        leaders.retain(|node| self.up.contains(node));

        NemesisContext {
            time_us: now_us(),
            nodes: self.nodes.len(),
            leaders,
            up: self.up.clone(),
            paused: self.paused.clone(),
            recovering: BTreeSet::new(),
            progress: Progress::default(),
        }
    }

    /// Starts the nodes again whose functions have returned, as a supervisor of processes does.
    fn restart_ended(&mut self) {
        let ended = std::mem::take(&mut self.world.log().ended);
        let since_us = now_us().saturating_sub(self.world.plan.patience.as_micros() as u64);
        self.world.log().liveness.forget_exits_before(since_us);

        for node in ended.intersection(&self.up) {
            self.handle.kill(self.nodes[node.index()].id());
            self.handle.restart(self.nodes[node.index()].id());
        }
    }

    /// Injects a fault, or ends one, and records it if it has an effect.
    fn inject(&mut self, fault: Fault) {
        let mut has_effect = true;
        match &fault {
            Fault::Kill { nodes, loss } => nodes.iter().for_each(|node| self.kill(*node, *loss)),
            Fault::Restart { nodes } => {
                for node in nodes {
                    self.handle.restart(self.nodes[node.index()].id());
                    self.up.insert(*node);
                }
            }
            Fault::Pause { nodes } => {
                self.world.tasks.pause();
                for node in nodes {
                    self.handle.pause(self.nodes[node.index()].id());
                    self.paused.insert(*node);
                }
            }
            Fault::Resume { nodes } => nodes.iter().for_each(|node| self.resume(*node)),
            Fault::Partition(grudge) => self.cut(grudge.clone()),
            Fault::Heal => self.cut(Grudge::default()),
            Fault::Packet(rates) => has_effect = disturb(*rates),
            Fault::PacketCalm => {
                NetSim::current().update_config(|config| *config = NetConfig::default());
            }
            Fault::DiskSlow { nodes, delay_us } => {
                has_effect = self.change_disks(|node, disk| {
                    disk.delay_us = if nodes.contains(&node) { *delay_us } else { 0 };
                });
            }
            Fault::DiskFast => has_effect = self.change_disks(|_, disk| disk.delay_us = 0),
            Fault::DiskFull { nodes } => {
                has_effect = self.change_disks(|node, disk| disk.is_full = nodes.contains(&node));
            }
            Fault::DiskSpace => has_effect = self.change_disks(|_, disk| disk.is_full = false),
            // The plan has no capability for the others.
            _ => has_effect = false,
        }

        if has_effect {
            self.world.recorder.note(fault.name(), &fault.to_string());
            self.world.mark();
            self.world.log().script.faults.push((now_us(), fault));
        }
    }

    /// Changes the disks of all nodes. Returns false if none of them is used.
    fn change_disks(&self, mut change: impl FnMut(NodeId, &mut Disk)) -> bool {
        let disks: Arc<Disks> = simulator();
        let mut is_used = false;
        for (node, host) in NodeId::all(self.nodes.len()).zip(&self.nodes) {
            disks.of(host.id(), |disk| {
                change(node, disk);
                is_used |= disk.is_used();
            });
        }
        is_used
    }

    /// Records what the disks have seen in the whole run.
    fn inspect_disks(&self) {
        let mut refused = 0;
        let has_disk = self.change_disks(|_, disk| refused += disk.refused);

        let mut log = self.world.log();
        log.has_disk = has_disk;
        log.evidence.count(Effect::WritesRefused, refused);
        for measured in [
            Effect::PowerFailures,
            Effect::PowerFailuresWithLoss,
            Effect::ChangesLost,
        ] {
            log.evidence.count(measured, 0);
        }
        if !has_disk && log.evidence.effect(Effect::PowerFailures) > Some(0) {
            log.evidence.omit(
                DATA_OUTSIDE_DISK
                    .case(
                        "async-disk-unused",
                        "power failures reach only the files of `asynchronous::fs`, and a run wrote none",
                    )
                    .minor(),
            );
        }
    }

    fn kill(&mut self, node: NodeId, loss: DiskLoss) {
        // madsim drops what a paused node was about to do while it holds a lock that this may need.
        self.resume(node);
        let host = self.nodes[node.index()].id();
        self.handle.kill(host);

        self.kills += 1;
        let draw = Draw::keyed(
            self.world.seed,
            Domain::Disk,
            node.index() as u64,
            self.kills,
        );
        let lost = simulator::<Disks>().of(host, |disk| disk.crash(loss, draw));
        if loss != DiskLoss::Nothing {
            self.world.log().evidence.count_power_failure(lost as u64);
        }

        self.up.remove(&node);
        self.world.log().ended.remove(&node);
    }

    fn resume(&mut self, node: NodeId) {
        if self.paused.remove(&node) {
            self.handle.resume(self.nodes[node.index()].id());
        }
    }

    /// Cuts exactly these links, each in its direction.
    fn cut(&mut self, grudge: Grudge) {
        let net = NetSim::current();
        let id = |node: NodeId| self.nodes[node.index()].id();
        for (at, from) in self.cut.links() {
            net.unclog_link(id(from), id(at));
        }
        for (at, from) in grudge.links() {
            net.clog_link(id(from), id(at));
        }
        self.cut = grudge;
    }
}

/// Loses and delays packets. Returns false if madsim has no such disturbance: it cannot duplicate packets.
fn disturb(rates: PacketRates) -> bool {
    let PacketRates {
        loss_ppm,
        reorder_ppm,
        delay_us_max,
        ..
    } = rates;
    if loss_ppm == 0 && reorder_ppm == 0 && delay_us_max == 0 {
        return false;
    }
    // Packets overtake each other if their latencies differ by more than the time between them.
    let reorder_us = u64::from(reorder_ppm) / 10;
    let more = Duration::from_micros(delay_us_max.max(reorder_us));
    NetSim::current().update_config(|config| {
        config.packet_loss_rate = f64::from(loss_ppm) / 1e6;
        config.send_latency.end += more;
    });
    true
}

/// Runs a node until its function returns.
async fn serve<S: Spec>(world: Arc<World<S>>, node: Node) {
    world.tasks.begin(&node.id.to_string());
    node.emit(ProtocolEvent::Start { wiped: false });
    let serve = world
        .plan
        .service
        .serve
        .as_ref()
        .expect("the plan was checked");
    let ended = serve(node).await;
    let what = format!("{} ended: {ended}", node.id);
    world.recorder.note("end", &what);
    world.mark();
    let mut log = world.log();
    log.error = Some(what);
    log.ended.insert(node.id);
    if now_us() >= world.plan.healed_us() {
        log.liveness.record_exit(node.id, ended, now_us());
    }
}
