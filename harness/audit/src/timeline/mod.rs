//! Builds the [`Timeline`] of a run from its history and from the journal of its world, and stores it.
//!
//! | module | job |
//! |---|---|
//! | `events` | turns the history and the journal into events |
//! | `describe`, `http2`, `resp` | put messages into words |
//! | `heartbeats` | finds the messages that only repeat |
//! | `failure` | finds the events of the counterexample |
//! | `workers` | finds what background workers did with a job |

mod describe;
mod events;
mod failure;
mod heartbeats;
mod http2;
mod resp;
mod workers;

use std::path::Path;
use std::{fs, io};

use regex_lite::Regex;
use tribunal_engine::judge::RunResult;
use tribunal_engine::run::events::{Kind, Timeline};
use tribunal_engine::subject::{Observed, Subject};
use tribunal_engine::util::moment::Moment;
use tribunal_engine::util::secrets;
use tribunal_histories::{NodeId, file};
use tribunal_virtual_time::journal::Entry;

use crate::sql_script;

/// The file with the timeline, in the folder of a run.
pub const FILE: &str = "timeline.json";

/// The file with the journal of a world, until the timeline is built.
pub(crate) const JOURNAL: &str = "journal.bin";

/// Writes the timeline of a judged run to its folder. In real time, the journal has only log lines, and is not exact.
pub(crate) fn write(
    folder: &Path,
    subject: &dyn Subject,
    observed: &Observed,
    journal: &[Entry],
    is_exact: bool,
) -> io::Result<()> {
    let run = &observed.outcomes;
    let description = subject.describe();
    let affinity = description.affinity;
    let nodes = description.setup.map_or(0, |it| it.nodes);
    if nodes == 0 {
        return Ok(());
    }
    let names = NodeId::all(nodes).map(|node| subject.describe_node(run.seed, node).0);
    let mut timeline = events::timeline(names.collect(), affinity, observed, journal);
    timeline.is_exact = is_exact;
    failure::mark(&mut timeline, run);
    for event in timeline
        .events
        .iter_mut()
        .filter(|event| event.kind == Kind::Log)
    {
        if let Some(short) = crate::events::abbreviate(&event.text) {
            event.text = short;
        }
    }
    timeline.mark_causes();
    timeline.statements = sql_script::of_counterexample(folder, run);

    fs::create_dir_all(folder)?;
    let json = serde_json::to_string(&timeline)?;
    file::write(folder.join(FILE), &*secrets::hide_in_output(&json))
}

/// Marks the failure of a run again if it also has accepted ones, which the stored timeline may show instead.
pub(crate) fn without_known(mut timeline: Timeline, run: &RunResult, folder: &Path) -> Timeline {
    if tribunal_engine::investigate::regression::known_in(run)
        .next()
        .is_some()
    {
        timeline
            .events
            .iter_mut()
            .for_each(|it| it.is_culprit = false);
        failure::mark(&mut timeline, run);
        timeline.mark_causes();
        timeline.statements = sql_script::of_counterexample(folder, run);
    }
    timeline
}

/// Reads the timeline in the folder of a run.
pub fn read(folder: &Path) -> io::Result<Timeline> {
    let timeline: Timeline = serde_json::from_slice(&fs::read(folder.join(FILE))?)?;
    let is_below = |index: Option<usize>, count: usize| index.is_none_or(|index| index < count);
    let (lanes, count) = (timeline.lanes.len(), timeline.events.len());
    let is_whole = timeline.nodes <= lanes
        && is_below(timeline.failure, count)
        && timeline
            .events
            .iter()
            .all(|event| is_below(event.lane.max(event.to), lanes) && is_below(event.began, count));
    is_whole
        .then_some(timeline)
        .ok_or(io::ErrorKind::InvalidData.into())
}

/// Returns the lane of a node or a client. The error lists the nodes.
pub fn lane(timeline: &Timeline, name: &str) -> Result<usize, String> {
    // A node of a group has two names: `n2 (broker-2)`.
    let is_it =
        |lane: &String| lane == name || lane.trim_end_matches(')').split(" (").any(|it| it == name);
    let lane = timeline.lanes.iter().position(is_it);
    lane.ok_or_else(|| {
        format!(
            "the run has no node {name}; its nodes are {}",
            timeline.lanes[..timeline.nodes].join(", ")
        )
    })
}

/// Returns the index of the event at a moment. The error says why there is none.
pub fn find(timeline: &Timeline, moment: &Moment) -> Result<usize, String> {
    let count = timeline.events.len();
    match moment {
        Moment::Step(step) if (1..=count).contains(step) => Ok(step - 1),
        Moment::Step(step) => Err(format!(
            "there is no event {step}; the run has events 1 to {count}"
        )),
        Moment::Time(time) => {
            let index = timeline.index_at(i64::try_from(time.as_nanos()).unwrap_or(i64::MAX));
            let last_s = timeline
                .events
                .last()
                .map_or(0.0, |last| last.at_ns as f64 / 1e9);
            (index < count)
                .then_some(index)
                .ok_or(format!("the run ends after {last_s:.3} s"))
        }
        Moment::Failure => timeline.failure.ok_or("the run did not fail".to_owned()),
        Moment::Line { node, pattern } => {
            let lane = node
                .as_deref()
                .map(|name| lane(timeline, name))
                .transpose()?;
            let regex = Regex::new(pattern)
                .map_err(|error| format!("/{pattern}/ is not a regular expression: {error}"))?;
            let index = timeline.events.iter().position(|event| {
                event.kind == Kind::Log
                    && (lane.is_none() || event.lane == lane)
                    && regex.is_match(&event.text)
            });
            index.ok_or(format!("no log line matches {moment}"))
        }
    }
}
