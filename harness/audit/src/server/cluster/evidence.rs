//! Collects what the faults of a run have done, and what they could not reach.

use std::collections::BTreeSet;
use std::io;
use std::path::Path;

use tribunal_engine::judge::evidence::{Effect, Omission};
use tribunal_engine::judge::obligation::Obligation;
use tribunal_engine::plan::nemesis::{Capability, Fault, ScheduledRound, ServerFault, Target};
use tribunal_engine::run::coverage::Coverage;
use tribunal_histories::NodeId;
use tribunal_virtual_time::nodes::{OutsideUse, files_outside};

use super::Cluster;
use crate::Time;
use crate::config::topology::ProcessOwner;
use crate::platform::container::MESSAGES;
use crate::platform::disk::{DiskOrder, OpenFiles};
use crate::platform::hosts::host_of_node;
use crate::server::crash_copies::{Source, dumped_folder};

/// Returns whether a file is one that programs read after a restart although it holds no data.
fn is_bookkeeping(file: &str) -> bool {
    const ENDINGS: [&str; 4] = [".lock", ".pid", ".pyc", MESSAGES];
    const PARTS: [&str; 2] = ["/hsperfdata_", "/dev/shm/PostgreSQL."];

    file.starts_with("/proc/")
        || ENDINGS.iter().any(|ending| file.ends_with(ending))
        || PARTS.iter().any(|part| file.contains(part))
}

impl Cluster {
    /// Completes the evidence at the end of a run, and removes the disk faults that did nothing from its coverage.
    pub(super) fn collect_evidence(&mut self, coverage: &mut Coverage) {
        self.evidence.count(Effect::PowerFailures, 0);
        self.evidence.count(Effect::DisksWiped, 0);
        self.network.count_effects(&mut self.evidence);
        self.count_installation();
        self.check_schedule();
        if let Some(why) = self
            .nodes
            .iter()
            .find_map(|node| node.signal_error.get().cloned())
        {
            self.evidence.omit(Omission::SignalNotSent { why });
        }
        if self.channels.may_have_lost() {
            self.evidence.omit(Omission::AssertionsOverwritten);
        }

        let asked = self.ask_disks();
        self.needed(asked.map_err(|error| format!("cannot query the disks: {error}")));

        let full = Fault::DiskFull {
            nodes: BTreeSet::new(),
        }
        .name();
        for (kind, effect) in [
            (full, Effect::WritesRefused),
            (ServerFault::SyncError.name(), Effect::SyncsFailed),
        ] {
            if let Some(faults) = coverage.faults.get_mut(kind)
                && self.plan.settings.tables.faults.own_named(kind).is_none()
            {
                faults.count = faults.count.min(self.evidence.effect(effect).unwrap_or(0));
            }
        }
    }

    fn ask_disks(&mut self) -> io::Result<()> {
        for (node, disk) in &self.damages.disks {
            let report = disk.order(&DiskOrder::Report)?;
            self.evidence.add(&report.evidence);
            self.evidence
                .counts
                .add(Obligation::DiskWrites, report.writes);
            self.evidence.omissions.extend(disk.omission.clone());

            let server = &self.nodes[node.index()];
            let files = match self.plan.time {
                // A container has nothing else that survives a restart.
                _ if server.container.is_some() => continue,
                Time::Virtual => files_outside(host_of_node(*node))?,
                _ => self
                    .damages
                    .outside
                    .get(node)
                    .map_or(Vec::new(), OpenFiles::list),
            };
            for (file, usage) in files {
                let is_output =
                    Path::new(&file).parent() == Some(&self.folder) && file.ends_with(".log");
                let node = self.plan.settings.label(*node);
                match usage {
                    _ if is_bookkeeping(&file) || server.start.log == Path::new(&file) => {}
                    OutsideUse::ReadBack => {
                        self.evidence.omit(Omission::DataOutsideDisk { node, file })
                    }
                    _ if is_output => {}
                    _ => self.evidence.omit(Omission::FileOutsideDisk { node, file }),
                }
            }
        }
        Ok(())
    }

    /// Before a kill in real time, records the files that a node has open outside its disk.
    pub(super) fn note_open_files(&mut self, node: NodeId) {
        if self.plan.time != Time::Virtual && !self.damages.disks.is_empty() {
            let folder = self.data(node);
            let files = self.damages.outside.entry(node).or_default();
            for process in self.processes.of(node) {
                files.scan(process, &folder);
            }
        }
    }

    /// Marks the files of a killed node for a copy, if the subject has dumps.
    pub(super) fn note_crashed_files(&mut self, node: NodeId) {
        if self.has_begun && dumped_folder(&self.plan.settings.tables).is_some() {
            self.damages.copier.note_crash(node, self.event_time());
        }
    }

    /// Copies the marked files of a node, before a restart or a wipe changes them.
    pub(super) fn copy_crashed_files(&mut self, node: NodeId) {
        if !self.nodes[node.index()].is_up() {
            self.damages
                .copier
                .copy(node, self.dumped_files(node), &self.folder);
        }
    }

    /// Returns the files that the dump of a node reads, if they are in its folder on this machine.
    fn dumped_files(&self, node: NodeId) -> Option<Source> {
        let template = dumped_folder(&self.plan.settings.tables)?;
        if self.nodes[node.index()].start.remote.is_some() {
            return None;
        }

        let folder = self
            .vars(Some(ProcessOwner::Node(node)))
            .fill(template)
            .ok()?;
        let mut disks = self.damages.disks.iter();
        let disk = disks.find(|(owner, disk)| *owner == node && !disk.is_shared());
        Some(Source {
            root: disk.map_or_else(|| self.data(node), |(_, disk)| disk.backing_folder()),
            below: Path::new(&folder)
                .strip_prefix(self.data(node))
                .ok()?
                .to_owned(),
        })
    }

    /// Records if the run has lacked some of the faults that were planned for it.
    fn check_schedule(&mut self) {
        let isolates_all = |round: &ScheduledRound| {
            let Target::Nodes(named) = &round.target else {
                return false;
            };
            round.family.needs.contains(&Capability::Partition)
                && self.nodes.iter().all(|node| named.contains(&node.id))
        };
        if self.plan.schedule.iter().any(isolates_all) {
            return self.evidence.omit(Omission::PartitionOfAll);
        }

        let count = |faults: &[(u64, Fault)]| faults.iter().filter(|it| !it.1.is_end()).count();
        let earlier = self.plan.repeated.as_ref();
        // A round of `membership` has two steps.
        let steps = self
            .plan
            .schedule
            .iter()
            .map(|it| 1 + usize::from(it.family.changes_members()));
        let planned = earlier.map_or(steps.sum(), |earlier| count(&earlier.faults));
        let injected = count(self.run_log.injected());
        if injected < planned && !self.tolerance.has_skipped && self.failure.is_none() {
            self.evidence
                .omit(Omission::ScheduleIncomplete { injected, planned });
        }
    }

    /// Records that a fault leaves the shared volumes alone, if its node has written to them.
    pub(super) fn spare_shared_volumes(&mut self, node: NodeId, fault: &str) {
        let mut shared = self
            .damages
            .disks
            .iter()
            .filter(|it| it.0 == node && it.1.is_shared());
        let is_unused = shared.all(|(_, disk)| {
            let report = disk.order(&DiskOrder::Sync);
            report.is_ok_and(|report| report.evidence.effect(Effect::ChangesSeen) == Some(0))
        });
        if !is_unused {
            self.evidence.omit(Omission::SharedVolumeSpared {
                fault: fault.to_owned(),
            });
        }
    }
}
