//! Prepares each node of a run from its group: its disk, its container, its command and its health check.

use std::path::Path;
use std::sync::Arc;
use std::{fs, io};

use tribunal_engine::plan::nemesis::Capability;
use tribunal_histories::NodeId;
use tribunal_report::progress::note;
use tribunal_virtual_time::nodes::{self, DiskFolder, DiskKind};

use super::Nodes;
use crate::Time;
use crate::config::claims::needs_disks;
use crate::config::group::{Group, Probe};
use crate::config::network_kind::NetworkKind;
use crate::config::topology::ProcessOwner;
use crate::omissions::OPTION_UNUSED;
use crate::platform::container::{
    Builder, CHANNEL_IN_CONTAINER, Container, SHARED_VOLUMES, mirror_root, mount_mirror,
};
use crate::platform::disk::NodeDisk;
use crate::platform::folder::trash_of;
use crate::platform::process::node::{HealthCheck, ServerNode, Version, accepts};
use crate::platform::process::program::{Inside, ProgramStart};
use crate::platform::process::remote;
use crate::server::assertions::variables;
use crate::server::cluster::context::RunContext;

impl Nodes {
    /// Adds the next node. It does not run yet.
    pub(super) fn add_node(&mut self, run: &mut RunContext, id: NodeId) -> Result<(), String> {
        let name = run.plan.settings.label(id);
        let cannot = |what: &'static str| {
            let name = &name;
            move |error| format!("cannot set up the {what} of {name}: {error}")
        };

        boot(run, id).map_err(cannot("machine"))?;
        let mut disks = machine(run, id).map_err(cannot("disk"))?;
        if run.plan.follows_values() && !needs_disks(&run.plan.claimed) && !disks.is_empty() {
            self.disks
                .add_watching(disks.remove(0))
                .map_err(cannot("disk"))?;
        }
        self.disks.add(id, disks);
        self.install_files(run, id)?;
        self.channels
            .open(Some(id))
            .map_err(cannot("file for assertions"))?;

        let keys = run.plan.settings.omitted_keys.clone();
        if !keys.is_empty() {
            run.evidence.omit(OPTION_UNUSED.case(
                "keys-not-applied",
                format!("the services ran without {}", keys.join(", ")),
            ));
        }

        // Both containers are mounted now, so that no power failure can lose the folders of the second.
        let group = run.plan.settings.group_of(id);
        if let Some(path) = &group.data_path {
            mount_mirror(id, &run.data_dir(id), path).map_err(cannot("volume"))?;
        }
        let container = self
            .container(run, id, group, false)
            .map_err(cannot("container"))?;
        let upgrade = group.upgrade.as_deref().map(|new| {
            let [old_image, new_image] =
                [group, new].map(|it| it.container.as_ref().map(|it| &it.root));
            let container = if old_image == new_image {
                container.clone()
            } else {
                self.container(run, id, new, true)
                    .map_err(cannot("upgraded container"))?
            };
            self.version(run, id, new, container)
        });
        let upgrade = upgrade.transpose()?;
        let version = self.version(run, id, group, container)?;
        self.servers.push(ServerNode::new(id, version, upgrade));
        Ok(())
    }

    /// Returns the group of a node, in the version that the node has now.
    pub(super) fn current_group<'a>(&self, run: &'a RunContext, node: NodeId) -> &'a Group {
        let group = run.plan.settings.group_of(node);
        let is_upgraded = self.servers[node.index()].upgrade.is_none();
        group
            .upgrade
            .as_deref()
            .filter(|_| is_upgraded)
            .unwrap_or(group)
    }

    fn version(
        &self,
        run: &RunContext,
        id: NodeId,
        group: &Group,
        container: Option<Container>,
    ) -> Result<Version, String> {
        let start = self.node_program(run, id, group, container.as_ref())?;
        Ok(Version {
            check: health_check(run, id, group, &start, self.ports.fixed.contains(id))?,
            health: group.health.clone(),
            start,
            container,
        })
    }

    fn container(
        &self,
        run: &RunContext,
        node: NodeId,
        group: &Group,
        is_upgrade: bool,
    ) -> io::Result<Option<Container>> {
        let settings = &run.plan.settings;
        let builder = group.container.as_ref().map(|spec| Builder {
            settings,
            addresses: &run.network.addresses,
            folder: &run.folder,
            node,
            spec,
            is_upgrade,
        });
        builder
            .map(|builder| builder.build(&self.channels.of(Some(node))))
            .transpose()
    }

    /// Fills in the command of a node that is down again, if it may have changed: with the members, or for a restart.
    pub(super) fn refresh_command(&mut self, run: &mut RunContext, id: NodeId) {
        let node = &self.servers[id.index()];
        let is_fixed = run.plan.settings.group_of(id).on_restart.is_none();
        if is_fixed && run.membership.pool.is_empty() || node.is_up() {
            return;
        }

        let start = self.node_program(
            run,
            id,
            self.current_group(run, id),
            node.container.as_ref(),
        );
        if let Some(start) = run.ok_or_abort(start) {
            self.servers[id.index()].start = start;
        }
        let refreshed = self.refresh_files(run, id);
        run.ok_or_abort(refreshed);
    }

    /// Fills in the commands, the files and the health checks of a node again, after a port was learned.
    pub(super) fn refresh_versions(&mut self, run: &RunContext, id: NodeId) -> Result<(), String> {
        let (group, node) = (run.plan.settings.group_of(id), &self[id]);
        let current = self.version(run, id, group, node.container.clone())?;
        let upgrade = group.upgrade.as_deref().zip(node.upgrade.as_ref());
        let upgrade = upgrade
            .map(|(new, old)| self.version(run, id, new, old.container.clone()))
            .transpose()?;

        let node = &mut self.servers[id.index()];
        (node.start, node.health_check, node.upgrade) = (current.start, current.check, upgrade);
        if node.is_up() && !node.is_healthy() {
            node.start_health_check();
        }
        self.refresh_files(run, id)
    }

    fn node_program(
        &self,
        run: &RunContext,
        id: NodeId,
        group: &Group,
        container: Option<&Container>,
    ) -> Result<ProgramStart, String> {
        let owner = Some(ProcessOwner::Node(id));
        let has_ended = self.servers.get(id.index()).is_some_and(|it| it.ends > 0);
        let command = match &run.plan.settings.tables.membership {
            Some(table) if run.membership.added.contains(id) => {
                let join = table.join.as_ref().unwrap_or(&group.others);
                Vec::from_iter(group.command.iter().flatten().chain(join))
            }
            _ => match group.on_restart.as_ref().filter(|_| has_ended) {
                Some(more) => Vec::from_iter(group.command.iter().flatten().chain(more)),
                None => group.command_of(id).collect(),
            },
        };
        let mut start = run.program(owner, command, &group.environment, &id.to_string())?;
        if run.plan.settings.tables.is_attached() {
            // The node already runs, and this program stands for it.
            start.command = ["sleep", "infinity"].map(str::to_owned).to_vec();
        }

        if let Some(container) = container {
            start.folder.clone_from(&container.directory);
            start.inside = Inside {
                root: Some(container.root.clone()),
                has_image: true,
                identity: container.identity.clone(),
            };
            start
                .environment
                .extend(variables(Path::new(CHANNEL_IN_CONTAINER)));
        } else if start.remote.is_none() {
            let own = std::mem::replace(
                &mut start.environment,
                variables(&self.channels.of(Some(id))),
            );
            start.environment.extend(own);
            start.inside.root = group.data_path.as_ref().map(|_| mirror_root(id));
            // On loopback, nodes share the address of this machine, and so its name.
            if run.plan.network == NetworkKind::Namespaces {
                let names = run.plan.settings.host_names(id);
                start.inside.identity.host_name = names.into_iter().next();
            }
        }

        if let Some(name) = start.inside.identity.host_name.clone() {
            start
                .environment
                .entry("HOSTNAME".to_owned())
                .or_insert(name);
        }
        Ok(start)
    }

    /// Copies the nodes' data from their remote hosts.
    pub(super) fn fetch_data(&self) {
        for node in &self.servers {
            if let Some(host) = &node.start.remote
                && let Err(why) = remote::fetch(host, &node.start.folder)
            {
                note(&format!(
                    "warning: cannot fetch the data of {} from its host: {why}",
                    node.id
                ));
            }
        }
    }
}

/// In virtual time, gives a node that is down a new boot ID and monotonic clock.
pub(super) fn boot(run: &RunContext, node: NodeId) -> io::Result<()> {
    if run.plan.time == Time::Virtual {
        let rate_ppm = run.plan.clock_rates_ppm(run.seed)[node.index()];
        nodes::boot(ProcessOwner::Node(node).host(), rate_ppm)?;
    }
    Ok(())
}

/// Prepares the machine of a node. Returns the disks that faults or followed values need, its own first.
fn machine(run: &RunContext, node: NodeId) -> io::Result<Vec<NodeDisk>> {
    // Only a schedule can hit the other nodes.
    let is_scheduled = !run.plan.schedule.is_empty() || run.plan.repeated.is_some();
    if node.index() >= run.plan.settings.exposed_nodes() && !is_scheduled {
        return Ok(Vec::new());
    }
    let (folder, has_disk) = (run.data_dir(node), needs_disks(&run.plan.claimed));
    if run.plan.time != Time::Virtual {
        return has_disk
            .then(|| NodeDisk::mount(&folder))
            .into_iter()
            .collect();
    }

    let host = ProcessOwner::Node(node).host();
    fs::create_dir_all(&folder)?;
    let disk = (has_disk || run.plan.follows_values()).then(|| DiskFolder {
        root: folder.clone(),
        trash: trash_of(&folder),
    });
    // For a wipe, this disk only tells whether the node writes to the volumes that are spared.
    let is_needed = has_disk || run.plan.claimed.contains(&Capability::Wipe);
    let shares = run.plan.settings.writes_shared_volume(node);
    let shared = (is_needed && shares).then(|| DiskFolder {
        root: run.folder.join(SHARED_VOLUMES),
        trash: trash_of(&run.folder.join(format!("{node}-shared"))),
    });

    let disks = [(&disk, DiskKind::Own), (&shared, DiskKind::Shared)].into_iter();
    let disks = disks
        .filter_map(|(folder, kind)| Some(NodeDisk::in_world(folder.clone()?, host, kind)))
        .collect();
    let processors = run.profile.processors;
    nodes::add(nodes::Node {
        host,
        folder,
        disk,
        shared,
        processors,
    })?;
    disks
}

/// Returns the health check of a node that is started like this.
fn health_check(
    run: &RunContext,
    id: NodeId,
    group: &Group,
    node: &ProgramStart,
    has_fixed_ports: bool,
) -> Result<HealthCheck, String> {
    let addresses = &run.network.addresses;
    let port = match &group.health.probe {
        Probe::Port(port) => addresses.listen[id.index()][*port],
        Probe::FixedPort(port) => *port,
        Probe::Command(words) => {
            let mut start = run.program(
                node.owner,
                words,
                &group.environment,
                &format!("{id}.health"),
            )?;
            if node.inside.has_image {
                start = ProgramStart {
                    command: start.command,
                    log: start.log,
                    ..node.clone()
                };
            } else {
                // The health check has no owner, so no cut separates it from the node.
                start.owner = None;
                start.inside = node.inside.clone();
            }
            return Ok(Arc::new(move |timeout| start.run(timeout)));
        }
        Probe::Image(_) | Probe::None => return Ok(Arc::new(|_| Ok(()))),
    };

    let beside = run.network.host(Some(ProcessOwner::Client(id)));
    let place = (addresses.hosts[id.index()], port);
    let is_own = has_fixed_ports && matches!(group.health.probe, Probe::Port(_));
    let check: HealthCheck = if is_own && run.plan.network == NetworkKind::Loopback {
        // A connection might reach another program that has this port.
        let processes = run.processes.clone();
        Arc::new(move |_| {
            let is_open = processes.has_port(id, port);
            is_open
                .then_some(())
                .ok_or_else(|| format!("it has not opened port {port}"))
        })
    } else {
        Arc::new(move |timeout| accepts(place.into(), beside.as_deref(), timeout))
    };
    if group.health.is_default {
        run.with_query(id, check)
    } else {
        Ok(check)
    }
}
