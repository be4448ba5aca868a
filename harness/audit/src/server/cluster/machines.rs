//! Prepares each node of a run from its group: its disk, its container, its command and its health check.

use std::path::Path;
use std::sync::Arc;
use std::{fs, io};

use tribunal_engine::judge::evidence::Omission;
use tribunal_engine::plan::nemesis::Capability;
use tribunal_histories::NodeId;
use tribunal_virtual_time::nodes::{self, DiskFolder, DiskKind};

use super::Cluster;
use crate::Time;
use crate::config::claims::needs_disks;
use crate::config::group::{Group, Probe};
use crate::config::network_kind::NetworkKind;
use crate::config::topology::ProcessOwner;
use crate::platform::container::{Builder, CHANNEL_IN_CONTAINER, Container, SHARED_VOLUMES};
use crate::platform::disk::NodeDisk;
use crate::platform::folder::trash_of;
use crate::platform::process::node::{HealthCheck, ServerNode, Version, accepts};
use crate::platform::process::program::{Inside, ProgramStart};
use crate::server::assertions::variables;

impl Cluster {
    /// Adds the next node. It does not run yet.
    pub(super) fn add_node(&mut self, id: NodeId) -> Result<(), String> {
        let name = self.plan.settings.label(id);
        let cannot = |what: &'static str| {
            let name = &name;
            move |error| format!("cannot set up the {what} of {name}: {error}")
        };

        self.boot(id).map_err(cannot("machine"))?;
        let disks = self.machine(id).map_err(cannot("disk"))?;
        self.damages
            .disks
            .extend(disks.into_iter().map(|disk| (id, disk)));
        self.channels
            .open(Some(id))
            .map_err(cannot("file for assertions"))?;

        let keys = self.plan.settings.omitted_keys.clone();
        if !keys.is_empty() {
            self.evidence.omit(Omission::KeysNotApplied { keys });
        }

        // Both containers are mounted now, so that no power failure can lose the folders of the second.
        let group = self.plan.settings.group_of(id);
        let container = self
            .container(id, group, false)
            .map_err(cannot("container"))?;
        let upgrade = group.upgrade.as_deref().map(|new| {
            let [old_image, new_image] =
                [group, new].map(|it| it.container.as_ref().map(|it| &it.root));
            let container = if old_image == new_image {
                container.clone()
            } else {
                self.container(id, new, true)
                    .map_err(cannot("upgraded container"))?
            };
            self.version(id, new, container)
        });
        let upgrade = upgrade.transpose()?;
        let version = self.version(id, group, container)?;
        self.nodes.push(ServerNode::new(id, version, upgrade));
        Ok(())
    }

    /// Returns the group of a node, in the version that the node has now.
    pub(super) fn current_group(&self, node: NodeId) -> &Group {
        let group = self.plan.settings.group_of(node);
        let is_upgraded = self.nodes[node.index()].upgrade.is_none();
        group
            .upgrade
            .as_deref()
            .filter(|_| is_upgraded)
            .unwrap_or(group)
    }

    fn version(
        &self,
        id: NodeId,
        group: &Group,
        container: Option<Container>,
    ) -> Result<Version, String> {
        let start = self.node_program(id, group, container.as_ref())?;
        Ok(Version {
            check: self.health_check(id, group, &start)?,
            health: group.health.clone(),
            start,
            container,
        })
    }

    /// In virtual time, gives a node that is down a new boot ID and monotonic clock.
    pub(super) fn boot(&self, node: NodeId) -> io::Result<()> {
        if self.plan.time == Time::Virtual {
            nodes::boot(ProcessOwner::Node(node).host())?;
        }
        Ok(())
    }

    /// Prepares the machine of a node. Returns its disks, if any fault needs them.
    fn machine(&self, node: NodeId) -> io::Result<Vec<NodeDisk>> {
        // Only a schedule can hit the other nodes.
        let is_scheduled = !self.plan.schedule.is_empty() || self.plan.repeated.is_some();
        if node.index() >= self.plan.settings.exposed_nodes() && !is_scheduled {
            return Ok(Vec::new());
        }
        let (folder, has_disk) = (self.data(node), needs_disks(&self.plan.claimed));
        if self.plan.time != Time::Virtual {
            return has_disk
                .then(|| NodeDisk::mount(&folder))
                .into_iter()
                .collect();
        }

        let host = ProcessOwner::Node(node).host();
        fs::create_dir_all(&folder)?;
        let disk = has_disk.then(|| DiskFolder {
            root: folder.clone(),
            trash: trash_of(&folder),
        });
        // For a wipe, this disk only tells whether the node writes to the volumes that are spared.
        let is_needed = has_disk || self.plan.claimed.contains(&Capability::Wipe);
        let shares = self.plan.settings.writes_shared_volume(node);
        let shared = (is_needed && shares).then(|| DiskFolder {
            root: self.folder.join(SHARED_VOLUMES),
            trash: trash_of(&self.folder.join(format!("{node}-shared"))),
        });

        let disks = [(&disk, DiskKind::Own), (&shared, DiskKind::Shared)].into_iter();
        let disks = disks
            .filter_map(|(folder, kind)| Some(NodeDisk::in_world(folder.clone()?, host, kind)))
            .collect();
        let processors = self.profile.processors;
        nodes::add(nodes::Node {
            host,
            folder,
            disk,
            shared,
            processors,
        })?;
        disks
    }

    fn container(
        &self,
        node: NodeId,
        group: &Group,
        is_upgrade: bool,
    ) -> io::Result<Option<Container>> {
        let settings = &self.plan.settings;
        let builder = group.container.as_ref().map(|spec| Builder {
            settings,
            addresses: &self.network.addresses,
            folder: &self.folder,
            node,
            spec,
            is_upgrade,
        });
        builder
            .map(|builder| builder.build(&self.channels.of(Some(node))))
            .transpose()
    }

    /// Fills in the command of a node that is down again, if the members may have changed.
    pub(super) fn refresh_command(&mut self, id: NodeId) {
        let node = &self.nodes[id.index()];
        if self.membership.pool.is_empty() || node.is_up() {
            return;
        }

        let start = self.node_program(id, self.current_group(id), node.container.as_ref());
        if let Some(start) = self.needed(start) {
            self.nodes[id.index()].start = start;
        }
    }

    fn node_program(
        &self,
        id: NodeId,
        group: &Group,
        container: Option<&Container>,
    ) -> Result<ProgramStart, String> {
        let owner = Some(ProcessOwner::Node(id));
        let command = match &self.plan.settings.tables.membership {
            Some(table) if self.membership.added.contains(id) => {
                let join = table.join.as_ref().unwrap_or(&group.others);
                Vec::from_iter(group.command.iter().flatten().chain(join))
            }
            _ => group.command_of(id).collect(),
        };
        let mut start = self.program(owner, command, &group.environment, &id.to_string())?;
        if self.plan.settings.tables.is_attached() {
            // The node already runs, and this program stands for it.
            start.command = ["sleep", "infinity"].map(str::to_owned).to_vec();
        }

        if let Some(container) = container {
            start.folder.clone_from(&container.directory);
            start.inside = Inside {
                root: Some(container.root.clone()),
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
            // On loopback, nodes share the address of this machine, and so its name.
            if self.plan.network == NetworkKind::Namespaces {
                let names = self.plan.settings.host_names(id);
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

    /// Returns the health check of a node that is started like this.
    fn health_check(
        &self,
        id: NodeId,
        group: &Group,
        node: &ProgramStart,
    ) -> Result<HealthCheck, String> {
        let addresses = &self.network.addresses;
        let port = match &group.health.probe {
            Probe::Port(port) => addresses.listen[id.index()][*port],
            Probe::FixedPort(port) => *port,
            Probe::Command(words) => {
                let mut start = self.program(
                    node.owner,
                    words,
                    &group.environment,
                    &format!("{id}.health"),
                )?;
                if node.inside.root.is_some() {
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

        let beside = self.network.host(Some(ProcessOwner::Client(id)));
        let place = (addresses.hosts[id.index()], port);
        let check = Arc::new(move |timeout| accepts(place.into(), beside.as_deref(), timeout));
        if group.health.is_default {
            self.with_query(id, check)
        } else {
            Ok(check)
        }
    }
}
