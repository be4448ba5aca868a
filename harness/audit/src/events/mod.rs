//! Checks the protocol events of real programs: in their output while they run, and in dumps afterwards.

pub(crate) mod committed;
mod pattern;
pub mod stored;
mod tail;

use std::collections::BTreeMap;
use std::fmt::Display;
use std::fs::File;
use std::io::{self, BufRead, BufReader};
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use tribunal_checkers::properties::events::{
    EventChecker, EventCoverage, EventReader, SkippedCheck,
};
use tribunal_checkers::{Answer, Verdict};
use tribunal_engine::conclude::ledger::replicas;
use tribunal_engine::judge::Judged;
use tribunal_engine::judge::evidence::Evidence;
use tribunal_engine::judge::obligation::EventSource;
use tribunal_histories::NodeId;
use tribunal_histories::format::decode;
use tribunal_histories::protocol_events::{Protocol, has_event};
use tribunal_session::input::compression::decompressed;

use crate::output::{file_name, shown, without_colours};

pub use self::pattern::EventPattern;
pub use self::tail::EventTail;

/// What the events of a run have shown.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct JudgedEvents {
    /// The verdicts on a violation or an error. Empty if all is well.
    #[serde(deserialize_with = "tribunal_checkers::verdict::deserialize_parts")]
    parts: Vec<Verdict>,
    violated: String,
    coverage: Option<EventCoverage>,
    /// Digests of the abstract states of the cluster, each with a time by which it was reached.
    pub states: BTreeMap<u64, u64>,
}

impl JudgedEvents {
    /// Ends the reading of these files.
    fn new(reader: EventReader, files: &[&Path]) -> Self {
        let states = reader.states().clone();
        let monitor = reader.finish(|source, line| quote_line(files[source], line));
        let Judged {
            mut parts,
            violated,
        } = Judged::of_cluster(Some(&monitor));
        parts.retain(|part| part.answer() != Answer::Valid);

        Self {
            parts,
            violated,
            coverage: monitor.events().and_then(EventChecker::coverage),
            states,
        }
    }

    /// Judges a dump of each of these nodes, in a cluster of `nodes`.
    pub(crate) fn of_dumps(
        protocol: Protocol,
        nodes: usize,
        dumps: &[(NodeId, PathBuf)],
    ) -> io::Result<Self> {
        let mut reader = EventReader::new(
            EventChecker::of_cluster(nodes)
                .with_protocol(protocol)
                .without_clock()
                .keeping_all_entries(),
        );
        let mut inputs = Vec::new();
        for (node, path) in dumps {
            // Verdicts name no folder, because that of a shrunk run is moved afterwards.
            reader.add_source(file_name(path), node);
            inputs.push(BufReader::new(File::open(path)?));
        }

        reader
            .read_all(&mut inputs, &mut |_| true)
            .map_err(|(_, error)| error)?;
        Ok(Self::new(
            reader,
            &Vec::from_iter(dumps.iter().map(|(_, path)| &**path)),
        ))
    }

    /// Records that the dumps of this many nodes are missing.
    pub(crate) fn add_undumped(&mut self, nodes: usize) {
        if let Some(coverage) = &mut self.coverage
            && nodes > 0
        {
            coverage
                .unchecked
                .insert(SkippedCheck::UndumpedNodes, nodes as u64);
        }
    }

    /// Adds the verdicts to those of a run. A violation comes first, because it explains whatever clients saw.
    pub fn add_verdicts(&self, judged: &mut Judged) {
        judged.parts.splice(0..0, self.parts.iter().cloned());
        if self.is_violated() {
            judged.violated.clone_from(&self.violated);
        }
    }

    pub fn coverage(&self) -> Option<&EventCoverage> {
        self.coverage.as_ref()
    }

    /// Returns whether there is neither a violation nor an error.
    pub(crate) fn is_valid(&self) -> bool {
        self.parts.is_empty()
    }

    /// Returns whether the violation is that an event of another node was missing at some time.
    fn rests_on_timing(&self) -> bool {
        let mut rules = self.coverage.iter().flat_map(EventCoverage::rules);
        rules.any(|(rule, _)| {
            rule.needs_clock && [rule.property.id, rule.property.name].contains(&&*self.violated)
        })
    }

    /// Records a violation that these events show together with others.
    pub(crate) fn set_violation(&mut self, judged: Judged) {
        self.parts = judged.parts;
        self.violated = judged.violated;
    }

    pub fn is_violated(&self) -> bool {
        !self.violated.is_empty()
    }

    /// Adds the counts of events. Each of `replica_sets` has the nodes that run one program.
    pub fn add_evidence(
        &self,
        source: EventSource,
        replica_sets: &[Vec<impl Display>],
        evidence: &mut Evidence,
    ) {
        if let Some(coverage) = &self.coverage {
            for nodes in replica_sets {
                let names = Vec::from_iter(nodes.iter().map(ToString::to_string));
                replicas::count(coverage, &names, source, &mut evidence.counts);
            }
        }
        evidence.add(&Evidence {
            events: self.coverage.clone().map(Box::new),
            ..Evidence::default()
        });
    }
}

/// Returns the code of each property that events have checked, and how often.
pub fn exercised(evidence: &Evidence) -> impl Iterator<Item = (&'static str, u64)> {
    let rules = evidence.events.iter().flat_map(|coverage| coverage.rules());
    rules
        .filter(|(_, count)| *count > 0)
        .map(|(rule, count)| (rule.property.id, count))
}

/// Returns a line that consists of an event in a form for people: `commit index=7`.
pub(crate) fn abbreviate(line: &str) -> Option<String> {
    let mut fields: BTreeMap<String, serde_json::Value> =
        has_event(line).then(|| serde_json::from_str(line))?.ok()?;
    fields.remove("tribunal")?;

    let mut text = fields.remove("event")?.as_str()?.to_owned();
    for (name, value) in fields {
        text += &format!(
            " {name}={}",
            value.as_str().map_or_else(|| value.to_string(), shown)
        );
    }
    Some(text)
}

/// Returns a line of a file for a report. A pipe cannot be read again.
pub fn quote_line(path: &Path, line: u64) -> Option<String> {
    let file = path.is_file().then(|| File::open(path))?.ok()?;
    let mut lines = decode::log(decompressed(file).ok()?).ok()?.split(b'\n');
    let bytes = lines
        .nth(usize::try_from(line).ok()?.checked_sub(1)?)?
        .ok()?;
    Some(shown(&without_colours(&String::from_utf8_lossy(&bytes))))
}
