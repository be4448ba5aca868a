//! Runs scenarios: each command becomes steps of a cluster, and the text gets their effects.

use tribunal_histories::{EventRecord, Kind, NodeId};

use super::{Scenario, expect, setup, show};
use crate::any::Implementation;
use crate::cluster::{Cluster, NoSuchStep, NotEnabled, Setup, Step};

/// A scenario that was run.
#[derive(Debug)]
pub struct Play {
    /// How the cluster starts.
    pub setup: Setup,
    /// All steps, in order. With `setup`, they are a trace that can be replayed.
    pub steps: Vec<Step>,
    /// The text, with the effects of each command below it.
    pub text: String,
}

/// Why a scenario cannot be run: a line that is wrong, or an expectation that is not met.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("line {line}, `{command}`: {wrong}")]
pub struct ScenarioError {
    /// The number of the line, from 1.
    pub line: usize,
    /// The text of the line.
    pub command: String,
    /// What is wrong with it.
    pub wrong: Wrong,
}

/// What is wrong with a line of a scenario.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Wrong {
    /// Several packets begin like this.
    #[error("several packets match: {}", .0.join("; "))]
    Ambiguous(Vec<String>),
    /// There is no such cluster of this protocol.
    #[error("invalid cluster: {0}")]
    Cluster(String),
    /// There is no such disk.
    #[error("invalid disk content for this cluster in {0}")]
    Disk(&'static str),
    /// The cluster does not come to rest.
    #[error("still not settled after {0} steps")]
    NotSettled(usize),
    /// There is such a step, but it is not possible now.
    #[error(transparent)]
    NotEnabled(#[from] NotEnabled),
    /// No packet begins like this.
    #[error("no such packet is in flight; this link has: {}", .0.join("; "))]
    NoPacket(Vec<String>),
    /// The command does not understand these words.
    #[error("syntax error: expected `{0}`")]
    NotUnderstood(&'static str),
    /// There is no such command or step.
    #[error(transparent)]
    Step(#[from] NoSuchStep),
    /// An expectation is not met.
    #[error("expectation failed: {0}")]
    Unmet(String),
}

/// Runs a scenario of this protocol.
///
/// # Errors
/// The first line that is wrong or whose expectation is not met.
pub fn play(
    protocol: &'static dyn Implementation,
    scenario: &Scenario<'_>,
) -> Result<Play, ScenarioError> {
    let lines: Vec<_> = scenario
        .text
        .lines()
        .filter(|line| !line.starts_with('>'))
        .collect();
    let setup = setup_of(protocol, &lines)?;
    let mut stage = ScenarioCluster {
        cluster: setup.start(&mut ()),
        steps: Vec::new(),
        events: Vec::new(),
        shown: Vec::new(),
    };
    let mut text = String::new();
    for (index, line) in lines.iter().enumerate() {
        text.push_str(line);
        text.push('\n');
        if is_prose(line) || is_setup(line) {
            continue;
        }
        stage.command(line).map_err(at(index, line))?;
        for shown in stage.shown.drain(..) {
            text.push_str("> ");
            text.push_str(&shown);
            text.push('\n');
        }
    }

    Ok(Play {
        setup,
        steps: stage.steps,
        text,
    })
}

fn is_prose(line: &str) -> bool {
    line.starts_with('#') || line.trim().is_empty()
}

fn is_setup(line: &str) -> bool {
    line.starts_with("cluster ") || line.starts_with("disk ")
}

fn at(index: usize, line: &str) -> impl FnOnce(Wrong) -> ScenarioError {
    let (line, command) = (index + 1, line.to_owned());
    move |wrong| ScenarioError {
        line,
        command,
        wrong,
    }
}

/// Reads the cluster and its disks, which must come before all commands.
fn setup_of(protocol: &'static dyn Implementation, lines: &[&str]) -> Result<Setup, ScenarioError> {
    let mut setup = None;
    for (index, line) in lines.iter().enumerate() {
        match (line.split_once(' '), &mut setup) {
            (Some(("cluster", words)), None) => {
                setup = Some(setup::cluster(protocol, words).map_err(at(index, line))?);
            }
            (Some(("disk", words)), Some(setup)) => {
                setup::disk(words, setup).map_err(at(index, line))?;
            }
            _ => {}
        }
    }
    let missing = Wrong::NotUnderstood("cluster PROTOCOL nodes=N …");
    setup.ok_or_else(|| at(0, "")(missing))
}

/// The cluster on which a scenario runs.
pub(super) struct ScenarioCluster {
    pub(super) cluster: Cluster,
    steps: Vec<Step>,
    pub(super) events: Vec<EventRecord>,
    /// The effects of the current command.
    pub(super) shown: Vec<String>,
}

impl ScenarioCluster {
    fn command(&mut self, command: &str) -> Result<(), Wrong> {
        let (verb, words) = command.split_once(' ').unwrap_or((command, ""));
        match verb {
            "campaign" => self.campaign(words).map(drop),
            "deliver" => self.deliver(words),
            "elect" => self.elect(words),
            "expect" => expect::check(self, words),
            "partition" => self.partition(words),
            "settle" => self.settle(words),
            "show" => {
                self.show();
                Ok(())
            }
            _ => self
                .cluster
                .find(command)
                .map_err(Wrong::from)
                .and_then(|step| self.take(&step)),
        }?;

        // If the command is itself the name of its step, the name is not repeated.
        if self.shown.first().is_some_and(|first| first == command) {
            self.shown.remove(0);
        }
        Ok(())
    }

    /// Takes a step, and adds it to the text, with the node and the client that it has changed.
    pub(super) fn take(&mut self, step: &Step) -> Result<(), Wrong> {
        let node = step.node();
        let line = |cluster: &Cluster| node.map(|node| show::node(cluster, node));
        let (before, seen) = (line(&self.cluster), self.events.len());
        self.cluster.take(step, &mut self.events)?;
        self.steps.push(step.clone());
        self.shown.push(step.to_string());
        let after = line(&self.cluster).filter(|after| before.as_ref() != Some(after));
        let completed = self.events[seen..]
            .iter()
            .filter(|event| event.kind != Kind::Invoke)
            .map(show::event);
        let changed = after.into_iter().chain(completed);
        self.shown.extend(changed.map(|line| format!("  {line}")));
        Ok(())
    }

    pub(super) fn all_nodes(&self) -> Vec<NodeId> {
        self.cluster.nodes().collect()
    }

    /// Returns the latest event of each client.
    pub(super) fn latest(&self) -> impl Iterator<Item = &EventRecord> {
        let mut latest: Vec<_> = self.events.iter().rev().collect();
        latest.sort_by_key(|event| event.process);
        latest.dedup_by_key(|event| event.process);
        latest.into_iter()
    }
}
