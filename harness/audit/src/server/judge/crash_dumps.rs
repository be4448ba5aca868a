//! Dumps the [copies of crashed nodes](crate::server::crash_copies), and compares their committed entries with each
//! other and with the dumps from the end of the run.

use std::path::PathBuf;
use std::time::{Duration, Instant};

use tribunal_engine::judge::Judged;
use tribunal_engine::judge::evidence::{Effect, Evidence};
use tribunal_histories::NodeId;
use tribunal_histories::protocol_events::Protocol;

use super::Judge;
use super::programs::Programs;
use crate::config::tables::LogFormat;
use crate::config::topology::ProcessOwner;
use crate::events::committed::{Committed, conflict};
use crate::omissions::CRASH_NOT_DUMPED;
use crate::output::shown;
use crate::server::crash_copies::CrashCopy;
use crate::server::crash_copies::SkippedCrash;
use crate::server::logs::{etcd, zookeeper};
use crate::server::plugins::checker::ask;

const ASSUMPTION: &str =
    "This assumes that `dump` reports only committed entries as committed, also after a crash.";

/// The events in the files of a node at one moment.
struct Dump {
    node: NodeId,
    /// `None` at the end of the run.
    copy: Option<CrashCopy>,
    text: String,
    committed: Committed,
}

impl Dump {
    fn file_name(&self) -> String {
        match self.copy {
            Some(copy) => format!("{}.{}.events.jsonl", self.node, copy.name()),
            None => format!("{}.events.jsonl", self.node),
        }
    }

    /// Quotes a line, with the moment of the dump.
    fn quote(&self, line: u64) -> String {
        let moment = match self.copy {
            Some(copy) => format!(
                "after the crash at {:.3} s",
                copy.crashed_at_us as f64 / 1e6
            ),
            None => "at the end of the run".to_owned(),
        };
        let text = self.text.lines().nth(line as usize - 1).unwrap_or_default();
        format!("{}:{line}, {moment}: {}", self.file_name(), shown(text))
    }
}

impl Judge<'_> {
    /// Returns the violation that the copies show, given the `last` dump of each node. Records what was compared.
    pub(super) fn judge_crash_copies(
        &self,
        protocol: Protocol,
        mut last: Vec<(NodeId, String)>,
        evidence: &mut Evidence,
    ) -> Option<Judged> {
        let copies = &self.run.crash_copies;
        if copies.crashes == 0 {
            return None;
        }

        let began = Instant::now();
        let mut skipped = copies.skipped.clone();
        let mut dumps = Vec::new();
        for copy in &copies.kept {
            match self.read_copy(protocol, *copy, began) {
                Ok(dump) => dumps.push(dump),
                Err(why) => skipped.extend([why]),
            }
        }
        evidence.count(Effect::CrashesDumped, dumps.len() as u64);
        evidence.count(Effect::CrashesSkipped, copies.crashes - dumps.len() as u64);

        if dumps.is_empty() {
            last.clear();
        }
        for (node, text) in last {
            if copies.damaged.contains(node) {
                skipped.insert(SkippedCrash::Damaged);
            } else if let Some(committed) = Committed::read(node, protocol, &text) {
                dumps.push(Dump {
                    node,
                    copy: None,
                    text,
                    committed,
                });
            } else {
                skipped.insert(SkippedCrash::Unreadable);
            }
        }
        evidence.omit_all(skipped.into_iter().map(|why| {
            CRASH_NOT_DUMPED.case(
                why.to_string(),
                format!("a dump after a crash was skipped: {why}"),
            )
        }));
        self.compare(protocol, &dumps)
    }

    fn read_copy(
        &self,
        protocol: Protocol,
        copy: CrashCopy,
        began: Instant,
    ) -> Result<Dump, SkippedCrash> {
        if self.run.evidence.effect(Effect::Bootstraps) > Some(0) {
            return Err(SkippedCrash::Bootstrapped);
        }

        let programs = Programs {
            folder: self.folder.join(copy.name()),
            ..self.programs()
        };
        let text = programs.dump_copy(copy.node, began)?;
        let mut committed =
            Committed::read(copy.node, protocol, &text).ok_or(SkippedCrash::Unreadable)?;
        committed.drop_newest();
        if committed.is_empty() {
            return Err(SkippedCrash::NothingCommitted);
        }
        Ok(Dump {
            node: copy.node,
            copy: Some(copy),
            text,
            committed,
        })
    }

    /// Returns the verdicts on dumps that contradict each other, and stores those dumps.
    fn compare(&self, protocol: Protocol, dumps: &[Dump]) -> Option<Judged> {
        let committed = dumps.iter().map(|dump| &dump.committed);
        let (group, monitor) = conflict(protocol, self.plan.nodes, committed)?;
        let mut judged = Judged::of_cluster(Some(&monitor));
        let sentences = &mut judged.parts[0].sentences;

        let breach = monitor.events().and_then(|checker| checker.breach());
        for origin in breach.iter().flat_map(|it| &it.origins) {
            let dump = &dumps[usize::from(origin.source.expect("each event has its dump"))];
            sentences.push(dump.quote(origin.line));
            // Without the file, the report still has the line.
            let _ = tribunal_histories::file::write(self.folder.join(dump.file_name()), &dump.text);
        }

        sentences.extend(group.map(|name| format!("The entries are in group {}.", shown(name))));
        if self.plan.settings.tables.logs.is_empty() {
            sentences.push(ASSUMPTION.to_owned());
        }
        Some(judged)
    }
}

impl Programs<'_> {
    /// Returns the events in a copy of the files of a node. All commands share one timeout, from when the first `began`.
    pub(super) fn dump_copy(&self, node: NodeId, began: Instant) -> Result<String, SkippedCrash> {
        use SkippedCrash::{OutsideData, Unreadable};

        let tables = &self.plan.settings.tables;
        let owner = Some(ProcessOwner::Node(node));

        if let Some((format, folder)) = tables.logs.first_key_value() {
            let folder = PathBuf::from(self.filled(owner, folder).or(Err(Unreadable))?);
            let dump = if *format == LogFormat::Zookeeper {
                // All its transactions count: no zxid may have two values, whether it was delivered or not.
                zookeeper::dump(&[folder], 0).map(|dumps| dumps.concat())
            } else {
                etcd::dump(&folder)
            };
            return dump.or(Err(Unreadable));
        }

        let table = tables.events.as_ref().ok_or(Unreadable)?;
        let command = table.dump.as_ref().ok_or(Unreadable)?;
        let mut words = command.get_ref().iter();
        if !words.any(|word| word.get_ref().contains("{data}")) {
            return Err(OutsideData);
        }

        let timeout = Duration::from_millis(*table.timeout_ms.get_ref());
        let start = self.program(owner, command, "dump").or(Err(Unreadable))?;
        ask(&start, &"".into(), timeout.saturating_sub(began.elapsed())).or(Err(Unreadable))
    }
}
