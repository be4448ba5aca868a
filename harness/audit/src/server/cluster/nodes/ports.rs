//! Learns the ports of nodes that do not take them from Tribunal.
//!
//! For example, the command of n2 has no `{listen}`, and n2 opens port 9472. If it opens no other for two seconds, 9472
//! becomes its `{port}`. A node that was given the old number, as in `{peers}`, starts again with an empty folder.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::{Duration, Instant};

use tribunal_engine::plan::nemesis::Capability;
use tribunal_histories::{NodeId, NodeSet};
use tribunal_virtual_time::nodes::OpenPort;

use super::Nodes;
use super::hints::{ambiguous_ports, list_ports};
use crate::config::group::Probe;
use crate::platform::sandbox::Confinement;
use crate::server::cluster::context::{NEEDS_CHOSEN_PORTS, RunContext};
use crate::server::failure::failed;

/// The time without a change after which a node is taken to have opened all its ports.
const SETTLE: Duration = Duration::from_secs(2);

/// The time between two looks at the ports of a node that is not healthy.
const SCAN_INTERVAL: Duration = Duration::from_millis(100);

#[derive(Default)]
pub(super) struct Ports {
    pending: BTreeMap<NodeId, Unknown>,
    /// The nodes whose ports are stated or learned.
    pub(super) fixed: NodeSet,
    /// The nodes whose only port has become the value of a placeholder.
    inferred: NodeSet,
    /// The running nodes that were given a port before it was learned.
    misinformed: NodeSet,
}

/// The ports of a node that are needed, but that it is not given.
struct Unknown {
    /// Their positions.
    needed: Vec<usize>,
    /// Those of them that a placeholder refers to. Only the health check needs the other.
    used: Vec<usize>,
    open: Vec<OpenPort>,
    changed: Instant,
    scanned: Instant,
}

impl Ports {
    pub(super) fn new(run: &RunContext) -> Self {
        let (settings, mut ports) = (&run.plan.settings, Self::default());
        if !settings.remote_hosts.is_empty() || settings.tables.is_attached() {
            return ports;
        }

        for node in NodeId::all(run.plan.nodes) {
            let group = settings.group_of(node);
            if !group.stated_ports.is_empty() {
                ports.fixed.insert(node);
            } else if group.container.is_none() && !matches!(group.health.probe, Probe::None) {
                ports
                    .pending
                    .extend(Unknown::of(run, node).map(|it| (node, it)));
            }
        }
        ports
    }

    pub(super) fn is_pending(&self, node: NodeId) -> bool {
        self.pending.contains_key(&node)
    }
}

impl Unknown {
    fn of(run: &RunContext, node: NodeId) -> Option<Self> {
        let (group, vars) = (run.plan.settings.group_of(node), run.vars(None));
        let mut needed = group.ports.clone();
        needed.retain(|it| !vars.depends_on_port(node, *it, |vars| vars.given_to_node(node)));
        let mut used = needed.clone();
        used.retain(|it| vars.depends_on_port(node, *it, |vars| vars.given_to_any()));
        needed.retain(|it| {
            used.contains(it) || matches!(group.health.probe, Probe::Port(port) if port == *it)
        });

        (!needed.is_empty()).then(|| Self {
            needed,
            used,
            open: Vec::new(),
            changed: Instant::now(),
            scanned: Instant::now(),
        })
    }

    /// Looks at the ports of the node. Returns true if there is nothing more to wait for.
    fn scan(&mut self, run: &RunContext, node: NodeId, is_healthy: bool) -> bool {
        if !is_healthy && self.scanned.elapsed() < SCAN_INTERVAL {
            return false;
        }
        let open = run.processes.open_ports(node);
        self.scanned = Instant::now();
        if open != self.open {
            (self.open, self.changed) = (open, self.scanned);
        }

        // A node may find its port in another way, as by adding 1 to the previous one.
        let given = &run.network.addresses.listen[node.index()];
        self.needed
            .retain(|position| self.open.iter().all(|it| it.number != given[*position]));
        self.used.retain(|it| self.needed.contains(it));

        let has_other = self.open.iter().any(|it| !given.contains(&it.number));
        self.needed.is_empty()
            || is_healthy && self.open.is_empty()
            || (is_healthy || has_other) && self.changed.elapsed() >= SETTLE
    }
}

/// Returns the open ports that have no name yet. UDP counts only if there is no other.
fn candidates(run: &RunContext, node: NodeId, mut open: Vec<OpenPort>) -> Vec<OpenPort> {
    open.retain(|it| !run.network.addresses.listen[node.index()].contains(&it.number));
    if open.iter().any(|it| !it.is_udp) {
        open.retain(|it| !it.is_udp);
    }
    open
}

impl Nodes {
    /// Learns the ports of the nodes that have opened them.
    pub(super) fn learn_ports(&mut self, run: &mut RunContext) {
        for (node, mut unknown) in std::mem::take(&mut self.ports.pending) {
            if unknown.scan(run, node, self[node].is_healthy()) {
                self.choose_port(run, node, unknown);
            } else {
                self.ports.pending.insert(node, unknown);
            }
        }

        if self.ports.pending.is_empty() {
            for node in std::mem::take(&mut self.ports.misinformed).iter() {
                self.kill(run, node);
                self.erase(run, node, None);
                self.servers[node.index()].ends = 0;
            }
        }
    }

    fn choose_port(&mut self, run: &mut RunContext, node: NodeId, unknown: Unknown) {
        let open = candidates(run, node, unknown.open);
        if open.is_empty() || unknown.needed.is_empty() {
            return;
        }
        if run.plan.confinement == Some(Confinement::Landlock) {
            return run.abort(failed(NEEDS_CHOSEN_PORTS.to_owned()));
        }

        // The port of a spare is needed before it starts.
        let has_spares = !run.plan.settings.first_spares().is_empty();
        if has_spares || !matches!((unknown.used.len(), open.len()), (0, _) | (1, 1)) {
            return run.abort(ambiguous_ports(run, node));
        }

        // Of several ports, the health check takes the one that the clients have as a number.
        let of_clients = run.vars(None).given_to_clients(node).join(" ");
        let named = open
            .iter()
            .find(|it| of_clients.contains(&it.number.to_string()));
        self.adopt_port(run, node, &unknown.needed, *named.unwrap_or(&open[0]));
        if !unknown.used.is_empty() {
            self.ports.inferred.insert(node);
        }
    }

    /// Gives a port to these positions of a node, and updates all commands and health checks.
    fn adopt_port(
        &mut self,
        run: &mut RunContext,
        node: NodeId,
        positions: &[usize],
        port: OpenPort,
    ) {
        let before = Vec::from_iter(self.ids().map(|it| run.vars(None).given_to_node(it)));
        let addresses = &mut run.network.addresses;
        for position in positions {
            addresses.fix_port(node, *position, port.number);
        }
        if let IpAddr::V4(ip) = port.ip
            && ip.is_loopback()
            && addresses.hosts[node.index()].is_loopback()
        {
            addresses.hosts[node.index()] = ip;
        }
        self.ports.fixed.insert(node);

        for (other, given) in self.ids().zip(before) {
            if self[other].is_up() && given != run.vars(None).given_to_node(other) {
                self.ports.misinformed.insert(other);
            }
            let refreshed = self.refresh_versions(run, other);
            run.ok_or_abort(refreshed);
        }
    }

    /// Records the ports of the healthy cluster. Aborts the run if its network faults cannot reach them.
    pub(super) fn record_ports(&mut self, run: &mut RunContext) {
        self.ports.pending.clear();
        for node in self.ids() {
            let open = run.processes.open_ports(node);
            run.network
                .addresses
                .opened
                .insert(node, open.iter().map(|it| it.number).collect());
        }

        if !self.ports.fixed.is_empty() && run.network.has_proxies() && has_network_faults(run) {
            run.abort(failed(format!(
                "in real time, network faults cannot reach fixed ports ({}); use `--virtual-time`, or `--faults kill,pause`. \
                 If the nodes take their addresses from placeholders, `--network namespaces` works too.",
                list_ports(run, self.ports.fixed.iter())
            )));
        }
    }

    /// Aborts a run without any success if a node has opened another port since its only one was learned.
    pub(super) fn check_late_ports(&self, run: &mut RunContext) {
        let has_another = |node: &NodeId| {
            let open = candidates(run, *node, run.processes.open_ports(*node));
            open.iter().any(|it| !it.is_udp)
        };
        if self.served.values().all(Option::is_none)
            && let Some(node) = self.ports.inferred.iter().find(has_another)
        {
            run.abort(ambiguous_ports(run, node));
        }
    }
}

fn has_network_faults(run: &RunContext) -> bool {
    let plan = &run.plan;
    let drawn = plan.possible_faults().into_iter();
    let mut families = drawn.chain(plan.schedule.iter().map(|it| it.family));
    families.any(|it| {
        it.needs.contains(&Capability::Partition) || it.needs.contains(&Capability::Packet)
    })
}
