//! Executes histories on as few new processes as possible.
//!
//! For example, n0 has just executed `start, timeout`, and its world waits. `start, timeout, vote from n1` then costs one
//! input. For `start, timeout, vote from n2`, the world first returns to a checkpoint after `start, timeout`, which costs
//! as much as two more. A node with threads has no checkpoints. It needs another world, which is restored from a snapshot
//! and costs as much as fifteen.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tribunal_audit::world::{environment, snapshots};
use tribunal_engine::plan::choices::SeedChoices;
use tribunal_engine::util::log;
use tribunal_histories::fingerprint;
use tribunal_report::progress::now;
use tribunal_virtual_time::{Dialogue, Ending, Pause, World};

use super::history::History;
use super::input::{Command, DRIVER, Input, JOB_FILE, Job, Output, Reply};
use super::waiting::{Checkpoints, Prefix, Start, Waiting, last_start};
use crate::members::Node;
use crate::setup::Config;

/// Tells a program that its state is wanted.
const STATE_VARIABLE: &str = "TRIBUNAL_PRINT_STATE";

/// The limits in real time: for computing without a system call, and for a whole execution.
const PATIENCE: Duration = Duration::from_secs(5);
const EXECUTION_MAX: Duration = Duration::from_secs(60);

/// The snapshots that are kept for each node. Each restart from other files needs one.
const SNAPSHOTS_PER_NODE: usize = 12;

/// The worlds that may wait for input. Each has a node's memory, and three descriptors.
const WAITING_MAX: usize = 32;

/// A prefix gets a snapshot once that would have saved this many inputs.
const SNAPSHOT_COST: usize = 600;

/// The prefixes whose uses are counted, before the count begins again.
const COUNTED_MAX: usize = 8_192;

/// The nodes share this many checkpoints, and no world has more than a node's share. If all worlds together have more than
/// the second number, the oldest world ends. A checkpoint of Python takes less than a megabyte.
const CHECKPOINTS: usize = 600;
const CHECKPOINTS_MAX: usize = 800;

#[derive(Debug, Default)]
struct Inner {
    /// The oldest comes first.
    waiting: VecDeque<Waiting>,
    /// The [waits](Output::waits) that are possible after a history, by its key.
    waits: BTreeMap<u64, Vec<Duration>>,
    /// The number of worlds that began with a prefix, by its key.
    uses: BTreeMap<u64, usize>,
    worlds: u64,
    /// True once a world has returned to a checkpoint, and false again if one has failed to.
    rewinds: bool,
}

/// The worlds of one program.
#[derive(Debug)]
pub(crate) struct Pool {
    config: Config,
    seed: u64,
    digests_folders: bool,
    inner: Mutex<Inner>,
}

impl Pool {
    pub(crate) fn new(config: &Config, seed: u64, digests_folders: bool) -> Self {
        snapshots::reserve(SNAPSHOTS_PER_NODE * config.nodes);
        Self {
            config: Config {
                concurrency: 0,
                explored: false,
                ..config.clone()
            },
            seed,
            digests_folders,
            inner: Mutex::default(),
        }
    }

    fn lock(&self) -> MutexGuard<'_, Inner> {
        self.inner.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the number of worlds so far.
    pub(crate) fn worlds(&self) -> u64 {
        self.lock().worlds
    }

    /// Returns the outputs of the last inputs of a history: those that were executed for it, which is at least one. The
    /// error says why the node cannot be run.
    pub(crate) fn execute(
        &self,
        history: &History,
        stop: &dyn Fn() -> bool,
    ) -> Result<Vec<Output>, String> {
        let inputs = self.with_durations(history, stop)?;
        let began = now();
        let stop = &|| stop() || began.elapsed() > EXECUTION_MAX;
        let _span = log::enter_run(self.seed);

        loop {
            let mut outputs = Vec::new();
            let found = self.lock().take_nearest(history);
            let is_new = found.is_none();
            let (start, mut waiting) = match found {
                Some(found) => found,
                None => self.new_world(history, &inputs, stop, &mut outputs)?,
            };

            let commands = self.commands(history, &inputs, start, is_new, &mut waiting.checkpoints);
            if !commands.is_empty() {
                let line = serde_json::to_string(&commands).map_err(|error| error.to_string())?;
                let Some((world, saves)) = receive(
                    history.node,
                    waiting.world.answer(&line, stop),
                    &mut outputs,
                )?
                else {
                    self.lock().rewinds = false;
                    continue;
                };
                waiting.world = world;
                waiting.checkpoints.confirm(&saves);
            }

            self.lock().rewinds |= !start.is_there;
            let evicted = self.lock().keep(history, &outputs, waiting);
            // Ending a world may take a while, so the lock is not held.
            drop(evicted);
            return Ok(outputs);
        }
    }

    /// Starts a world with the first inputs of a history, from a snapshot if there is one.
    fn new_world(
        &self,
        history: &History,
        inputs: &[Input],
        stop: &dyn Fn() -> bool,
        outputs: &mut Vec<Output>,
    ) -> Result<(Start, Waiting), String> {
        let length = self.lock().choose_snapshot(history);
        let world = self
            .world_of(history.node, &inputs[..length])
            .map_err(|error| error.to_string())?;
        let received = receive(
            history.node,
            snapshots::run_until_asked(&world, stop),
            outputs,
        )?;
        let (world, _) = received.ok_or("a new world has nothing to rewind")?;

        let waiting = Waiting {
            at: Prefix::of(history, length),
            checkpoints: Checkpoints::default(),
            world,
        };
        Ok((
            Start {
                length,
                is_there: true,
            },
            waiting,
        ))
    }

    /// Returns the commands that execute the rest of a history. A world that `is_new` gets a checkpoint as early as it can.
    /// If a world had to be found for the last input, other inputs will follow the same prefix, so that gets one too.
    fn commands(
        &self,
        history: &History,
        inputs: &[Input],
        start: Start,
        is_new: bool,
        checkpoints: &mut Checkpoints,
    ) -> Vec<Command> {
        let mut commands = Vec::new();
        if !start.is_there {
            commands.extend(checkpoints.rewind(Prefix::of(history, start.length)));
        }

        let earliest = last_start(history).max(start.length);
        let is_first = checkpoints.len() == 0;
        for (at, input) in inputs.iter().enumerate().skip(start.length) {
            let is_fork = at + 1 == inputs.len() && (is_new || !start.is_there);
            if at >= earliest && (is_fork || is_first && at == earliest) {
                commands.extend(
                    checkpoints.save(Prefix::of(history, at), CHECKPOINTS / self.config.nodes),
                );
            }
            commands.push(Command::Take(input.clone()));
        }
        commands
    }

    /// Returns the inputs of a history, in which each approach to a deadline is a wait of a certain length.
    fn with_durations(
        &self,
        history: &History,
        stop: &dyn Fn() -> bool,
    ) -> Result<Vec<Input>, String> {
        let mut inputs = history.inputs().to_vec();
        for (at, input) in inputs.iter_mut().enumerate() {
            if let Input::Approach(index) = *input {
                let key = history.key_at(at);
                if !self.lock().waits.contains_key(&key) {
                    self.execute(&history.prefix(at).then([&Input::Timeout]), stop)?;
                }
                let waits = &self.lock().waits[&key];
                *input = Input::Wait(
                    waits
                        .get(index)
                        .or(waits.last())
                        .copied()
                        .unwrap_or_default(),
                );
            }
        }
        Ok(inputs)
    }

    fn world_of(&self, node: Node, inputs: &[Input]) -> std::io::Result<World> {
        let job = Job {
            config: self.config.clone(),
            seed: self.seed,
            node: node.index(),
            digests_folder: self.digests_folders,
            inputs: inputs.to_vec(),
        };

        let mut variables = environment();
        variables.extend(tribunal_engine::util::secrets::variables());
        variables.insert("TMPDIR".to_owned(), "/tmp".to_owned());
        // With one processor, Go would run a new goroutine only after a timer of its runtime.
        variables
            .entry("GOMAXPROCS".to_owned())
            .or_insert("4".to_owned());
        variables.insert(STATE_VARIABLE.to_owned(), "1".to_owned());

        let seed = fingerprint(&(self.seed, node.index()));
        Ok(World::new(std::env::current_exe()?)
            .args([DRIVER])
            .environment(variables)
            .seed(seed)
            .call_sites(SeedChoices::of(seed).sees_call_sites)
            .patience(PATIENCE)
            .first_watches()
            .file(JOB_FILE, serde_json::to_vec(&job)?))
    }
}

impl Inner {
    /// Takes the world that has the least to do for a history.
    fn take_nearest(&mut self, history: &History) -> Option<(Start, Waiting)> {
        let starts = self.waiting.iter().enumerate();
        let starts = starts
            .filter_map(|(index, it)| Some((it.checkpoints.start_of(it.at, history)?, index)));
        let (start, index) = starts.max()?;
        Some((start, self.waiting.remove(index)?))
    }

    /// Counts a new world, and returns how many of its inputs come before its snapshot.
    fn choose_snapshot(&mut self, history: &History) -> usize {
        self.worlds += 1;
        // Checkpoints will serve the later histories.
        if self.rewinds {
            return 1;
        }
        if self.uses.len() > COUNTED_MAX {
            self.uses.clear();
        }

        let inputs = history.inputs();
        let last_start = inputs.iter().rposition(|input| *input == Input::Start);
        let mut shared = last_start.map_or(0, |index| index + 1);
        // Many histories begin with a timeout, which takes thousands of system calls if the node polls.
        if shared == 1 && inputs.get(1) == Some(&Input::Timeout) {
            shared = 2;
        }

        // The longest prefix that pays for a snapshot takes the use from the shorter ones.
        for length in (shared + 1..inputs.len()).rev() {
            let uses = self.uses.entry(history.key_at(length)).or_default();
            *uses += 1;
            if *uses * (length - shared) >= SNAPSHOT_COST {
                return length;
            }
        }
        shared
    }

    /// Keeps a world after its execution. Returns those that have to make room.
    fn keep(
        &mut self,
        history: &History,
        outputs: &[Output],
        mut waiting: Waiting,
    ) -> Vec<Waiting> {
        let length = history.inputs().len();
        for (at, output) in (length - outputs.len()..).zip(outputs) {
            if history.inputs()[at] == Input::Timeout {
                self.waits.insert(history.key_at(at), output.waits.clone());
            }
        }

        waiting.at = Prefix::of(history, length);
        self.waiting.push_back(waiting);

        let mut evicted = Vec::new();
        let checkpoints =
            |all: &VecDeque<Waiting>| all.iter().map(|it| it.checkpoints.len()).sum::<usize>();
        while self.waiting.len() > WAITING_MAX || checkpoints(&self.waiting) > CHECKPOINTS_MAX {
            evicted.extend(self.waiting.pop_front());
        }
        evicted
    }
}

/// Adds the outputs with which a driver asks for more commands. Returns its world and whether each of its checkpoints was
/// taken, or `None` if it could not be rewound.
fn receive(
    node: Node,
    pause: Result<Pause, tribunal_virtual_time::Error>,
    outputs: &mut Vec<Output>,
) -> Result<Option<(Dialogue, Vec<bool>)>, String> {
    match pause.map_err(|error| error.to_string())? {
        Pause::Asked(json, world) => {
            match serde_json::from_str(&json).map_err(|error| error.to_string())? {
                Reply::Done(more, saves) => {
                    outputs.extend(more);
                    Ok(Some((world, saves)))
                }
                Reply::Stuck => Ok(None),
                Reply::Failed(why) => Err(why),
            }
        }
        Pause::Ended(None) => Err(format!("{node} was still busy after {EXECUTION_MAX:.0?}")),
        Pause::Ended(Some(outcome)) => Err(match outcome.ending {
            Ending::Computes { seconds, .. } => {
                format!("{node} hangs: it computed for {seconds} s without a system call")
            }
            ending => {
                let stderr = String::from_utf8_lossy(&outcome.stderr);
                format!("{node} cannot run in virtual time: {ending} {stderr}")
                    .trim_end()
                    .to_owned()
            }
        }),
    }
}
