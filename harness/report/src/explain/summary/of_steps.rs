//! Draws a failure with steps: decides which steps get a column, who gets a lane, and which messages matter.

use tribunal_engine::events::{CrashLoss, StepKind, StoryStep};
use tribunal_engine::fault_spans::FaultSpan;
use tribunal_histories::{Operation, Outcome, SortedSet};

use super::failure::{FailureSteps, OPERATIONS_MAX, STEPS_MAX};
use super::scene::{FAULTS, client, look};
use super::status::NodeStatus;
use super::{Arrow, ArrowLook, Bar, BarLook, Mark, Scene, moments};
use crate::explain::operation::{asked, shortened, whole};

/// How many letters fit into the name of a lane.
const NAME_MAX: usize = 9;

fn is_cut(step: &StoryStep) -> bool {
    step.kind() == StepKind::Partition
}

/// Draws a failure with steps.
pub(super) fn scene(failure: &FailureSteps<'_>) -> Scene {
    let stage = Stage {
        failure,
        drawn: drawn(failure),
        operations: operations(failure),
    };
    let mut scene = stage.with_lanes();
    stage.add_operations(&mut scene);
    stage.add_statuses(&mut scene);
    stage.add_cuts(&mut scene);
    stage.add_other_faults(&mut scene);
    scene.leave_out_if_empty(FAULTS);
    stage.add_arrows(&mut scene);
    scene.mark = stage.mark(&scene);
    scene
}

/// Returns the steps that get a column: all steps of a short trace, and of a long one those that led to the failure.
fn drawn(failure: &FailureSteps<'_>) -> Vec<usize> {
    if let Some(stall) = failure.stall {
        return stall.steps.clone();
    }
    if failure.story.steps.len() <= STEPS_MAX {
        return (0..failure.story.steps.len()).collect();
    }
    let operations = failure.operations();
    let ends = operations
        .iter()
        .flat_map(|one| [Some(one.invoked), one.returned]);
    let faults = failure.faults().into_iter();
    let faults = faults.flat_map(|fault| [Some(fault.began), fault.ended]);
    let ends = ends.chain(faults).flatten();
    let ends = ends.map(|event| failure.step_of(event));

    let moments = moments::of_steps(failure);
    let moments = moments.iter().map(|moment| moment.number - 1);
    let mut drawn: SortedSet<usize> = ends.chain(moments).collect();
    let room = STEPS_MAX.saturating_sub(drawn.len());
    drawn.extend(failure.causes(failure.wrong, 0, room));
    drawn.into_iter().collect()
}

/// Returns the operations to draw. If there are few, these are all, so that one sees who wrote what was read.
fn operations(failure: &FailureSteps<'_>) -> Vec<Operation> {
    let all = failure.history.operations().take(OPERATIONS_MAX + 1);
    let all: Vec<_> = all.collect();
    if failure.stall.is_none() && all.len() <= OPERATIONS_MAX {
        all
    } else {
        failure.operations()
    }
}

struct Stage<'a> {
    failure: &'a FailureSteps<'a>,
    drawn: Vec<usize>,
    operations: Vec<Operation>,
}

impl Stage<'_> {
    fn column(&self, step: usize) -> usize {
        self.drawn.partition_point(|other| *other < step)
    }

    /// Adds the lanes: faults, clients, nodes, and last the client that got a wrong answer.
    fn with_lanes(&self) -> Scene {
        let mut scene = Scene {
            columns: self.drawn.len(),
            ..Scene::default()
        };
        let story = self.failure.story;
        let wrong = self.failure.marked.wrong.map(|wrong| client(wrong.process));
        if story.steps.iter().any(is_cut) {
            scene.lane(FAULTS);
        }
        for (name, _) in self.other_faults() {
            scene.lane(&name);
        }

        let clients = self.operations.iter();
        let clients = clients.map(|operation| client(operation.process));
        for name in clients.filter(|name| Some(name) != wrong.as_ref()) {
            scene.lane(&name);
        }
        for node in (0..story.nodes).filter(|node| self.takes_part(*node)) {
            scene.lane(&story.lines[node]);
        }
        wrong.iter().for_each(|name| {
            scene.lane(name);
        });
        scene
    }

    /// Returns whether a node takes part in the steps that are drawn.
    fn takes_part(&self, node: usize) -> bool {
        let mut steps = self
            .drawn
            .iter()
            .map(|step| &self.failure.story.steps[*step]);
        let has = |step: &StoryStep| {
            step.at == Some(node) || step.from.is_some_and(|(from, _)| from == node)
        };
        steps.any(has)
    }

    fn add_operations(&self, scene: &mut Scene) {
        let failure = self.failure;
        for operation in &self.operations {
            let lane = scene.lane(&client(operation.process));
            let to = operation.returned.map(|event| failure.step_of(event));
            let to = to.map_or(scene.columns, |step| self.column(step));
            let (text, look) = match (failure.stall, operation.returned) {
                (Some(_), _) => (failure.waits(operation), BarLook::Wrong),
                // A trace that was shrunk ends before answers that do not matter.
                (None, None) => (
                    asked(failure.history, operation),
                    look(failure.marked, operation),
                ),
                (None, Some(_)) => (
                    whole(failure.history, operation),
                    look(failure.marked, operation),
                ),
            };
            scene.bars.push(Bar {
                lane,
                from: self.column(failure.step_of(operation.invoked)),
                to,
                text,
                look,
            });
        }
    }

    /// Returns the lane for a line of the story, in which clients have the names of their processes.
    fn lane_of(&self, scene: &Scene, line: usize) -> Option<usize> {
        let name = match self.failure.process_of(line) {
            Some(process) => client(process),
            None => self.failure.story.lines[line].clone(),
        };
        scene.lanes.iter().position(|lane| lane.name == name)
    }

    /// Adds bars for the times in which nodes lead or are down.
    fn add_statuses(&self, scene: &mut Scene) {
        let (story, transitions) = (self.failure.story, &self.failure.transitions);
        for (index, transition) in transitions.iter().enumerate() {
            let (text, look) = match transition.into {
                NodeStatus::Leader(term) => {
                    let text = story.words.map(|words| words.leader(term));
                    (text.unwrap_or_default(), BarLook::Leads)
                }
                NodeStatus::Down
                    if story.steps[transition.step].kind() == StepKind::Crash(CrashLoss::Disk) =>
                {
                    ("disk lost".to_owned(), BarLook::Fault)
                }
                NodeStatus::Down => ("crash".to_owned(), BarLook::Fault),
                NodeStatus::Follower | NodeStatus::Up => continue,
            };
            let name = &story.lines[transition.node];
            let lane = scene.lanes.iter().position(|lane| lane.name == *name);
            let next =
                { transitions[index + 1..].iter() }.find(|next| next.node == transition.node);
            let to = next.map_or(scene.columns, |next| self.column(next.step));
            add(scene, lane, (self.column(transition.step), to), text, look);
        }
    }

    /// Adds bars for partitions, each until it is healed.
    fn add_cuts(&self, scene: &mut Scene) {
        let lane = scene.lanes.iter().position(|lane| lane.name == FAULTS);
        let mut open = None;
        for (index, step) in self.failure.story.steps.iter().enumerate() {
            if is_cut(step) {
                open = match open {
                    // One fault may cut several links.
                    Some((began, _)) => Some((began, "partition")),
                    None => Some((index, &*step.name)),
                };
            } else if step.kind() == StepKind::Heal
                && let Some((began, text)) = open.take()
            {
                let columns = (self.column(began), self.column(index));
                add(scene, lane, columns, text.to_owned(), BarLook::Fault);
            }
        }
        if let Some((began, text)) = open {
            let columns = (self.column(began), scene.columns);
            add(scene, lane, columns, text.to_owned(), BarLook::Fault);
        }
    }

    /// Returns the faults of an audit that are not partitions, with their lanes. Each kind has its own, because a pause
    /// may overlap a kill.
    fn other_faults(&self) -> impl Iterator<Item = (String, &FaultSpan)> {
        let failure = self.failure;
        let faults = failure.faults().into_iter();
        faults
            .filter(|fault| !is_cut(&failure.story.steps[failure.step_of(fault.began)]))
            .map(|fault| (shortened(&fault.kind, NAME_MAX), fault))
    }

    fn add_other_faults(&self, scene: &mut Scene) {
        let column = |event| self.column(self.failure.step_of(event));
        for (name, fault) in self.other_faults() {
            let lane = scene.lane(&name);
            scene.bars.push(Bar {
                lane,
                from: column(fault.began),
                to: fault.ended.map_or(scene.columns, column),
                text: fault.what.clone(),
                look: BarLook::Fault,
            });
        }
    }

    /// Returns the steps that led to the answers that the wrong one contradicts.
    fn that_matter(&self) -> SortedSet<usize> {
        let failure = self.failure;
        let others = self.operations.iter().filter(|operation| {
            !failure.marked.is_wrong(operation) && operation.outcome == Outcome::Ok
        });
        let mut matter = SortedSet::default();
        for operation in others {
            let returned = operation.returned.unwrap_or(operation.invoked);
            let [first, last] = [operation.invoked, returned].map(|event| failure.step_of(event));
            // What happened before the request arrived does not belong to the operation.
            let client = failure.story.steps[first].at;
            let mut steps = (first..=last).filter(|step| {
                let from = failure.story.steps[*step].from;
                from.is_some_and(|(line, _)| Some(line) == client)
            });
            let arrived = steps.next().unwrap_or(first);
            matter.extend(failure.causes(last, arrived, STEPS_MAX));
        }
        matter
    }

    fn add_arrows(&self, scene: &mut Scene) {
        let failure = self.failure;
        let matter = self.that_matter();
        let wrong = failure.marked.wrong.map(|wrong| {
            let returned = wrong.returned.unwrap_or(wrong.invoked);
            let steps = [wrong.invoked, returned].map(|event| failure.step_of(event));
            (client(wrong.process), steps)
        });
        let is_violation = wrong.is_none() && failure.stall.is_none();
        for (index, step) in self.drawn.iter().enumerate() {
            let StoryStep { at, from, .. } = &failure.story.steps[*step];
            let (Some(at), Some((from, sent))) = (at, from) else {
                continue;
            };
            let lanes = [*from, *at].map(|line| self.lane_of(scene, line));
            let [Some(from), Some(to)] = lanes else {
                continue;
            };
            let is_of_wrong = wrong.as_ref().is_some_and(|(name, [first, last])| {
                let mut ends = [from, to].into_iter();
                (first..=last).contains(&step) && ends.any(|lane| scene.lanes[lane].name == *name)
            });
            let look = match () {
                () if is_of_wrong || is_violation && *step == failure.wrong => ArrowLook::Wrong,
                () if failure.stall.is_some() || matter.contains(step) => ArrowLook::Matters,
                () => ArrowLook::Plain,
            };
            let sent = self.column(sent.saturating_sub(1)).min(index);
            scene.arrows.push(Arrow {
                from: (from, sent),
                to: (to, index),
                look,
            });
        }
    }

    /// Marks what is wrong, if that is not an operation.
    fn mark(&self, scene: &Scene) -> Option<Mark> {
        let failure = self.failure;
        if failure.marked.wrong.is_some() || failure.stall.is_some() {
            return None;
        }
        let lane = self.lane_of(scene, failure.story.steps[failure.wrong].at?)?;
        Some(Mark {
            lane,
            column: self.column(failure.wrong),
            text: failure.violation().what,
        })
    }
}

/// Adds a bar, unless it would begin and end between two columns, or after the last one.
fn add(
    scene: &mut Scene,
    lane: Option<usize>,
    (from, to): (usize, usize),
    text: String,
    look: BarLook,
) {
    if let Some(lane) = lane
        && from < to
    {
        scene.bars.push(Bar {
            lane,
            from,
            to,
            text,
            look,
        });
    }
}
