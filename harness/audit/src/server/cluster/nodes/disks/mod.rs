//! The nodes' disks: passes orders to them, copies their files after crashes, and collects their evidence.

mod installation;

use std::collections::BTreeMap;
use std::io;
use std::path::Path;

use tribunal_engine::judge::evidence::Effect;
use tribunal_engine::judge::obligation::Obligation;
use tribunal_engine::judge::omission::kinds::DATA_OUTSIDE_DISK;
use tribunal_histories::NodeId;
use tribunal_virtual_time::nodes::{OutsideUse, files_outside};

use crate::Time;
use crate::config::topology::ProcessOwner;
use crate::omissions::SHARED_VOLUME_SPARED;
use crate::platform::container::{MESSAGES, refresh_shared_volumes};
use crate::platform::disk::{DiskOrder, DiskReport, NodeDisk, OpenFiles};
use crate::platform::hosts::host_of_node;
use crate::platform::process::node::ServerNode;
use crate::server::cluster::context::RunContext;
use crate::server::crash_copies::{Copier, Source, dumped_folder};

#[derive(Default)]
pub(super) struct Disks {
    /// The disks with their nodes. Empty if no fault needs them.
    all: Vec<(NodeId, NodeDisk)>,
    /// The disks that no fault needs, and that only follow values.
    watching: Vec<NodeDisk>,
    /// In real time, the files that each node has opened outside its disk.
    outside: BTreeMap<NodeId, OpenFiles>,
    /// True if the files of the first start were synced.
    pub(super) starts_synced: bool,
    /// True if that sync had anything to save.
    has_saved_installation: bool,
    pub(super) copier: Copier,
}

/// Returns whether a file is one that programs read after a restart although it holds no data.
fn is_bookkeeping(file: &str) -> bool {
    const ENDINGS: [&str; 4] = [".lock", ".pid", ".pyc", MESSAGES];
    const PARTS: [&str; 2] = ["/hsperfdata_", "/dev/shm/PostgreSQL."];

    file.starts_with("/proc/")
        || ENDINGS.iter().any(|ending| file.ends_with(ending))
        || PARTS.iter().any(|part| file.contains(part))
}

impl Disks {
    pub(super) fn add(&mut self, node: NodeId, disks: Vec<NodeDisk>) {
        self.all.extend(disks.into_iter().map(|disk| (node, disk)));
    }

    pub(super) fn add_watching(&mut self, disk: NodeDisk) -> io::Result<()> {
        disk.order(&DiskOrder::SyncAlways)?;
        self.watching.push(disk);
        Ok(())
    }

    pub(super) fn has_disk(&self, node: NodeId) -> bool {
        self.all.iter().any(|(owner, _)| *owner == node)
    }

    pub(super) fn unmount(&mut self) {
        self.all.clear();
        self.watching.clear();
    }

    /// Gives an order to the disks of a node. Returns the report of its own disk, with the losses of all.
    pub(super) fn order(
        &mut self,
        run: &mut RunContext,
        node: NodeId,
        order: &DiskOrder,
    ) -> DiskReport {
        let mut own = DiskReport::default();
        let mut lost = 0;
        let mut disks = self.all.iter().filter(|(owner, _)| *owner == node);
        let done = disks.try_for_each(|(_, disk)| {
            // The files of a shared volume may be those of other nodes.
            if disk.is_shared() && matches!(order, DiskOrder::Corrupt { .. }) {
                return Ok(());
            }
            let report = disk.order(order)?;
            lost += report.lost;
            if !disk.is_shared() {
                own = report;
            }
            if disk.is_shared() && matches!(order, DiskOrder::PowerFailure { .. }) {
                refresh_shared_volumes()?;
            }
            Ok(())
        });
        run.disk_result(node, done);
        self.copier.note_order(node, order, lost);
        DiskReport { lost, ..own }
    }

    /// Changes the disk of each node.
    pub(super) fn for_each(
        &self,
        run: &mut RunContext,
        change: impl Fn(NodeId, &NodeDisk) -> io::Result<()>,
    ) {
        for (node, disk) in &self.all {
            run.disk_result(*node, change(*node, disk));
        }
    }

    /// Records that a fault leaves the shared volumes alone, if its node has written to them.
    pub(super) fn spare_shared_volumes(&self, run: &mut RunContext, node: NodeId, fault: &str) {
        let mut shared = self
            .all
            .iter()
            .filter(|it| it.0 == node && it.1.is_shared());
        let is_unused = shared.all(|(_, disk)| {
            let report = disk.order(&DiskOrder::Sync);
            report.is_ok_and(|report| report.evidence.effect(Effect::ChangesSeen) == Some(0))
        });
        if !is_unused {
            run.evidence.omit(SHARED_VOLUME_SPARED.with(format!(
                "`{fault}` does not reach shared volumes: give the node a volume of its own"
            )));
        }
    }

    /// Before a kill in real time, records the files that a node has open outside its disk.
    pub(super) fn note_open_files(&mut self, run: &RunContext, node: NodeId) {
        if run.plan.time != Time::Virtual && !self.all.is_empty() {
            let folder = run.data_dir(node);
            let files = self.outside.entry(node).or_default();
            for process in run.processes.of(node) {
                files.scan(process, &folder);
            }
        }
    }

    /// Marks the files of a killed node for a copy, if the subject has dumps.
    pub(super) fn note_crashed_files(&mut self, run: &RunContext, node: NodeId) {
        if run.has_begun && dumped_folder(&run.plan.settings.tables).is_some() {
            self.copier.note_crash(node, run.event_time());
        }
    }

    /// Copies the marked files of a node, before a restart or a wipe changes them.
    pub(super) fn copy_crashed_files(&mut self, run: &RunContext, server: &ServerNode) {
        if !server.is_up() {
            self.copier
                .copy(server.id, self.dumped_files(run, server), &run.folder);
        }
    }

    /// Returns the files that the dump of a node reads, if they are in its folder on this machine.
    pub(super) fn dumped_files(&self, run: &RunContext, server: &ServerNode) -> Option<Source> {
        let node = server.id;
        let template = dumped_folder(&run.plan.settings.tables)?;
        if server.start.remote.is_some() {
            return None;
        }

        let folder = run
            .vars(Some(ProcessOwner::Node(node)))
            .fill(template)
            .ok()?;
        let mut disks = self.all.iter();
        let disk = disks.find(|(owner, disk)| *owner == node && !disk.is_shared());
        Some(Source {
            root: disk.map_or_else(|| run.data_dir(node), |(_, disk)| disk.backing_folder()),
            below: Path::new(&folder)
                .strip_prefix(run.data_dir(node))
                .ok()?
                .to_owned(),
        })
    }

    pub(super) fn collect_evidence(
        &self,
        run: &mut RunContext,
        servers: &[ServerNode],
    ) -> io::Result<()> {
        for (node, disk) in &self.all {
            let report = disk.order(&DiskOrder::Report)?;
            run.evidence.add(&report.evidence);
            run.evidence
                .counts
                .add(Obligation::DiskWrites, report.writes);
            run.evidence.omit_all(disk.omission.clone());

            let server = &servers[node.index()];
            let files = match run.plan.time {
                // A container has nothing else that survives a restart.
                _ if server.container.is_some() => continue,
                Time::Virtual => files_outside(host_of_node(*node))?,
                _ => self.outside.get(node).map_or(Vec::new(), OpenFiles::list),
            };
            for (file, usage) in files {
                let is_output =
                    Path::new(&file).parent() == Some(&run.folder) && file.ends_with(".log");
                let node = run.plan.settings.label(*node);
                match usage {
                    _ if is_bookkeeping(&file) || server.start.log == Path::new(&file) => {}
                    OutsideUse::ReadBack => run.evidence.omit(DATA_OUTSIDE_DISK.with(format!(
                        "{node} keeps data in {file}, which disk faults do not reach: move it into {{data}}"
                    ))),
                    _ if is_output => {}
                    _ => run.evidence.omit(
                        DATA_OUTSIDE_DISK
                            .case(
                                "file-outside-disk",
                                format!("disk faults do not reach files outside {{data}}, such as {file} of {node}"),
                            )
                            .minor(),
                    ),
                }
            }
        }
        Ok(())
    }
}
