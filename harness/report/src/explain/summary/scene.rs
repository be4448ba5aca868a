//! The drawing of a failure as data: lanes for clients and nodes, with bars and arrows between columns of time.

use tribunal_engine::fault_spans::fault_spans;
use tribunal_histories::{History, Process};

use super::marked::MarkedOperations;
use crate::explain::operation::whole;

/// The drawing of a failure.
#[derive(Clone, Debug, Default)]
pub struct Scene {
    /// The number of columns. Each stands for a step, or for an event of the history.
    pub columns: usize,
    /// The lanes, from top to bottom.
    pub lanes: Vec<Lane>,
    /// Everything that lasts for some time.
    pub bars: Vec<Bar>,
    /// The messages.
    pub arrows: Vec<Arrow>,
    /// Marks what is wrong, if that is not an operation.
    pub mark: Option<Mark>,
}

/// The line of a client or a node, or that of the faults.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Lane {
    /// Its label: `client 2`, `n1`, `faults`.
    pub name: String,
}

/// Something that lasts from one column to another.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Bar {
    /// The index of its lane.
    pub lane: usize,
    /// The column in which it begins.
    pub from: usize,
    /// The column in which it ends.
    pub to: usize,
    /// Its label.
    pub text: String,
    /// What it stands for.
    pub look: BarLook,
}

/// What a bar stands for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BarLook {
    /// An operation that was answered.
    Answered,
    /// An operation that failed.
    Failed,
    /// An operation that was never answered.
    Unanswered,
    /// An operation whose answer is wrong.
    Wrong,
    /// A node is the leader.
    Leads,
    /// A node is down, or another fault lasts.
    Fault,
}

/// A message: where it was sent, and where it arrived.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Arrow {
    /// The lane and column where it was sent.
    pub from: (usize, usize),
    /// The lane and column where it arrived. The column is [`Arrow::NEVER`] if a fault blocked it.
    pub to: (usize, usize),
    /// How important it is.
    pub look: ArrowLook,
}

impl Arrow {
    /// The column of arrival of a message that a fault blocked.
    pub const NEVER: usize = usize::MAX;
}

/// How important a message is, least important first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ArrowLook {
    /// It only had to arrive.
    Plain,
    /// It belongs to an operation that contradicts the wrong one.
    Matters,
    /// It belongs to the wrong operation, or to the wrong step.
    Wrong,
}

/// Marks what is wrong, if that is not an operation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Mark {
    /// The index of its lane.
    pub lane: usize,
    /// Its column.
    pub column: usize,
    /// What happened there.
    pub text: String,
}

/// The label of the lane with partitions and other faults.
pub(super) const FAULTS: &str = "faults";

/// How many faults are drawn next to operations. The last ones are chosen.
const FAULTS_MAX: usize = 8;

/// Draws operations without steps: a column for each event, and the faults that happened in between.
pub(super) fn of_history(history: &History, marked: &MarkedOperations) -> Scene {
    let operations = &marked.operations;
    let ends = operations
        .iter()
        .flat_map(|operation| [Some(operation.invoked), operation.returned]);
    let mut events: Vec<usize> = ends.flatten().collect();
    let (Some(first), Some(last)) = (events.iter().min().copied(), events.iter().max().copied())
    else {
        return Scene::default();
    };

    let mut faults = fault_spans(history);
    faults.retain(|span| span.began < last && span.ended.is_none_or(|end| end > first));
    faults.drain(..faults.len().saturating_sub(FAULTS_MAX));
    let ends = faults
        .iter()
        .flat_map(|span| [Some(span.began), span.ended]);
    events.extend(ends.flatten().filter(|at| (first..last).contains(at)));
    events.sort_unstable();
    events.dedup();

    // For example, events 7, 40 and 1,200 get the columns 0, 1 and 2, because nothing between them matters here.
    let column = |event: usize| events.partition_point(|other| *other < event);
    let mut scene = Scene {
        columns: events.len(),
        ..Scene::default()
    };
    for operation in operations {
        let lane = scene.lane(&client(operation.process));
        scene.bars.push(Bar {
            lane,
            from: column(operation.invoked),
            to: operation.returned.map_or(events.len(), column),
            text: whole(history, operation),
            look: look(marked, operation),
        });
    }

    if !faults.is_empty() {
        // The faults get the first lane, so all other lanes move down by one.
        scene.lanes.insert(
            0,
            Lane {
                name: FAULTS.to_owned(),
            },
        );
        scene.bars.iter_mut().for_each(|bar| bar.lane += 1);
    }
    for span in faults {
        scene.bars.push(Bar {
            lane: 0,
            from: column(span.began),
            to: span.ended.map_or(events.len(), column),
            text: span.what,
            look: BarLook::Fault,
        });
    }
    scene
}

/// Returns the label of a client's lane.
pub(super) fn client(process: Process) -> String {
    format!("client {process}")
}

pub(super) fn look(
    marked: &MarkedOperations,
    operation: &tribunal_histories::Operation,
) -> BarLook {
    use tribunal_histories::Outcome::{Fail, Info, Ok};
    match operation.outcome {
        Ok if marked.is_wrong(operation) => BarLook::Wrong,
        Ok => BarLook::Answered,
        Fail => BarLook::Failed,
        Info => BarLook::Unanswered,
    }
}

impl Scene {
    /// Removes a lane without bars. This must happen before arrows are added.
    pub(super) fn leave_out_if_empty(&mut self, name: &str) {
        let place = self.lanes.iter().position(|lane| lane.name == name);
        let is_empty = |place: &usize| self.bars.iter().all(|bar| bar.lane != *place);
        if let Some(place) = place.filter(is_empty) {
            self.lanes.remove(place);
            for bar in self.bars.iter_mut().filter(|bar| bar.lane > place) {
                bar.lane -= 1;
            }
        }
    }

    /// Returns the index of the lane with this label, and adds it if there is none.
    pub(super) fn lane(&mut self, name: &str) -> usize {
        let known = self.lanes.iter().position(|lane| lane.name == name);
        known.unwrap_or_else(|| {
            self.lanes.push(Lane {
                name: name.to_owned(),
            });
            self.lanes.len() - 1
        })
    }
}
