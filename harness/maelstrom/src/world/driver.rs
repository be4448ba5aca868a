//! The first program in the world of a [single node](crate::solo). It asks the world's caller for inputs, gives
//! them to the node, and reports the outputs with its next question.

#![expect(
    clippy::disallowed_methods,
    reason = "the clock is that of virtual time"
)]

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, Read};
use std::iter::successors;
use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use tribunal_audit::Time;
use tribunal_histories::protocol_events::has_event;
use tribunal_histories::{NodeId, fingerprint};
use tribunal_virtual_time::{Checkpoint, FOLDER, file_digest, hosts};

use super::nodes::Progress;
use super::{EarlyEnd, MaelstromWorld};
use crate::codec::WorkloadCodec;
use crate::members::Node;
use crate::process::{LINES_MAX, START, wait_for};
use crate::setup::WorldSetup;
use crate::solo::{Command, HORIZON, Input, JOB_FILE, Job, Output, Reply, Wire, printed_state};
use crate::violation::NodeProblem;

/// How long a node may be busy at a stretch. A system call takes a microsecond.
const BUSY_MAX: Duration = Duration::from_millis(500);

/// The time that passes after each input. A node may look idle while Go's monitor thread, which wakes every 20 µs, has yet
/// to schedule a goroutine.
const GRACE: Duration = Duration::from_micros(100);

/// The most that a node may log after one input.
const STDERR_MAX: usize = 16 << 20;

/// The first interval at which a waiting node is examined. Later ones are half of the time so far.
const FIRST_INTERVAL: Duration = Duration::from_millis(1);

/// A wait ends this long before its deadline, or else halfway. An input takes a few tenths of a millisecond.
const MARGIN: Duration = Duration::from_millis(5);

/// The furthest deadline that a sleeping node can wait for.
const DEADLINE_MAX: Duration = Duration::from_secs(24 * 3_600);

/// A node that wakes sooner than this without acting is taken to poll.
const SLEEP_MIN: Duration = Duration::from_millis(20);

/// The nodes' clocks differ by multiples of this. Equal clocks would make timestamps collide.
const CLOCK_OFFSET: Duration = Duration::from_micros(7_919);

struct Driver {
    world: MaelstromWorld,
    node: Node,
    stderr: File,
    /// What the node has logged since the last input.
    log: Vec<u8>,
    /// The state that it printed last before that input.
    state: Option<String>,
    /// True if one of its threads is in a loop without system calls.
    spins: bool,
    /// The fields of the next [`Output`] with these names.
    waits: Vec<Duration>,
    longest_sleep: Duration,
    digests_folder: bool,
    /// By their slot.
    saved: BTreeMap<u16, Saved>,
}

/// A checkpoint, and what the driver knew of the node then. The rest of its state does not depend on earlier inputs.
struct Saved {
    checkpoint: Checkpoint,
    state: Option<String>,
    progress: Progress,
    last_given: Option<String>,
}

/// Runs as the driver, until the caller ends the world.
pub fn run_driver() -> Result<()> {
    let job = fs::read(Path::new(FOLDER).join(JOB_FILE))
        .context("the driver is started by `tribunal explore`")?;
    let job: Job = serde_json::from_slice(&job)?;
    std::thread::sleep(CLOCK_OFFSET * job.node as u32);

    let mut driver = Driver::new(&job)?;
    let mut reply = driver.obey(Vec::from_iter(job.inputs.into_iter().map(Command::Take)));
    hosts::begin()?;

    loop {
        let commands = hosts::ask(serde_json::to_string(&reply)?)?;
        reply = driver.obey(serde_json::from_slice(&commands)?);
    }
}

impl Driver {
    fn new(job: &Job) -> Result<Self> {
        let codec = WorkloadCodec::find(&job.config.workload)?;
        let setup = WorldSetup {
            seed: job.seed,
            time: Time::Virtual,
            ..WorldSetup::new(job.config.clone(), codec, Path::new(FOLDER).join("nodes"))
        };

        let world = MaelstromWorld::new(setup, false);
        let node = world.members().node(NodeId::from_index(job.node));
        Ok(Self {
            stderr: File::create_new(world.setup.stderr_path(node))?,
            world,
            node,
            log: Vec::new(),
            state: None,
            spins: false,
            waits: Vec::new(),
            longest_sleep: Duration::ZERO,
            digests_folder: job.digests_folder,
            saved: BTreeMap::new(),
        })
    }

    fn obey(&mut self, commands: Vec<Command>) -> Reply {
        let (mut outputs, mut saves) = (Vec::new(), Vec::new());
        for command in commands {
            match command {
                Command::Save(slot) => saves.push(self.save(slot).is_some()),
                Command::Rewind(slot) if self.rewind(slot).is_none() => return Reply::Stuck,
                Command::Rewind(_) => {}
                Command::Take(input) => match self.execute(&input) {
                    Ok(output) => outputs.push(output),
                    Err(error) => return Reply::Failed(format!("{error:#}")),
                },
            }
        }
        Reply::Done(outputs, saves)
    }

    /// Returns the node's process, unless the driver still has or expects something of it.
    fn idle_process(&mut self) -> Option<u32> {
        let channel = self.world.programs[self.node.index()].channel.as_ref();
        let is_idle = channel.is_none_or(|it| it.partial.is_empty())
            && self.world.end.is_none()
            && !self.spins
            && self.unread_bytes() == 0;
        self.world
            .process(self.node)
            .filter(|_| is_idle)
            .map(|it| it.id())
    }

    fn save(&mut self, slot: u16) -> Option<()> {
        self.saved.remove(&slot);
        let checkpoint = Checkpoint::take(slot, self.idle_process()?).ok()?;

        let program = &self.world.programs[self.node.index()];
        let saved = Saved {
            checkpoint,
            state: self.state.clone(),
            progress: program.progress,
            last_given: program.last_given.clone(),
        };
        self.saved.insert(slot, saved);
        Some(())
    }

    fn rewind(&mut self, slot: u16) -> Option<()> {
        self.idle_process()?;
        let saved = self.saved.get(&slot)?;
        saved.checkpoint.rewind().ok()?;

        let program = &mut self.world.programs[self.node.index()];
        program.progress = saved.progress;
        program.last_given.clone_from(&saved.last_given);
        self.state.clone_from(&saved.state);
        Some(())
    }

    fn execute(&mut self, input: &Input) -> Result<Output> {
        let began = Instant::now();
        if self.world.end.is_none() {
            self.take(input)?;
        }
        self.output(began.elapsed())
    }

    fn take(&mut self, input: &Input) -> Result<()> {
        let (node, has_spun) = (self.node, self.spins);
        match input {
            Input::Start => {
                self.world.start(node);
                if !self.run_until(START, |it| {
                    it.world.is_ready(node) || !it.world.sent.is_empty()
                })? {
                    self.world.blame(
                        node,
                        NodeProblem::no_init(&format!("no reply within {START:?}")),
                    );
                }
            }
            Input::Kill => self.world.programs[node.index()] = Default::default(),
            Input::Deliver(wire) => {
                let mut message = wire.to_message(self.world.members());
                self.world.numbered += 1;
                message.id = self.world.numbered;

                self.world.give(node, message.line());
                if !self.run_until(HORIZON, |it| it.unread_bytes() == 0)? {
                    let problem = NodeProblem::does_not_read(self.unread_bytes());
                    self.world.blame(node, problem);
                }
            }
            Input::Timeout => self.time_out()?,
            Input::Approach(_) => bail!("the length of a wait is missing"),
            Input::Wait(time) => _ = self.run_until(*time, |_| false)?,
        }

        self.run_until(GRACE, |_| false)?;

        // A thread that spins from the start is how the program waits for work.
        if self.spins && !has_spun && *input != Input::Start {
            ensure!(
                self.run_until(HORIZON, |it| !it.spins)?,
                "{node} hangs: one of its threads is in an endless loop"
            );
        }
        Ok(())
    }

    fn unread_bytes(&mut self) -> u64 {
        self.world
            .process(self.node)
            .map_or(0, |it| it.unread_bytes())
    }

    fn has_acted(&self) -> bool {
        let log = String::from_utf8_lossy(&self.log);
        !self.world.sent.is_empty()
            || has_event(&log)
            || printed_state(&log).is_some_and(|state| Some(state) != self.state.as_deref())
    }

    /// Lets time pass until the node acts or reaches the horizon, and notes its deadlines.
    fn time_out(&mut self) -> Result<()> {
        let began = Instant::now();
        let mut deadlines = Vec::new();
        let mut woke_at = Duration::ZERO;

        loop {
            let polled_at = began.elapsed();
            self.settle()?;
            if self.world.end.is_some() || self.has_acted() {
                // A message ends the wait at once, whereas a line of the log is noticed later.
                deadlines.push(if self.world.sent.is_empty() {
                    woke_at
                } else {
                    polled_at
                });
                break;
            }

            let idle_at = began.elapsed();
            if idle_at >= HORIZON {
                if self.longest_sleep > HORIZON / 2 {
                    deadlines.extend(time_to_deadline()?.map(|left| idle_at + left));
                }
                break;
            }

            let has_deadline = hosts::await_deadline(HORIZON - idle_at)?;
            woke_at = if has_deadline {
                began.elapsed()
            } else {
                HORIZON
            };
            self.longest_sleep = self.longest_sleep.max(woke_at - idle_at);
            let mut until = HORIZON;
            if has_deadline {
                if deadlines.is_empty() && woke_at - idle_at >= SLEEP_MIN {
                    deadlines.push(woke_at);
                }
                let mut polls = successors(Some(idle_at), |at| Some(*at + interval_after(*at)));
                until = polls
                    .find(|at| *at > woke_at)
                    .map_or(HORIZON, |at| at.min(HORIZON));
            }
            wait_for(
                self.world.processes().map(|it| &*it),
                until.saturating_sub(began.elapsed()),
            );
        }

        deadlines.dedup_by(|later, earlier| *later < *earlier + MARGIN);
        self.waits = deadlines
            .iter()
            .map(|at| *at - MARGIN.min(*at / 2))
            .collect();
        Ok(())
    }

    /// Lets time pass until the node is idle and a condition holds. Returns false if the limit comes first.
    fn run_until(&mut self, limit: Duration, is_done: impl Fn(&mut Self) -> bool) -> Result<bool> {
        let began = Instant::now();
        loop {
            self.settle()?;
            if self.world.end.is_some() || is_done(self) {
                return Ok(true);
            }

            let elapsed = began.elapsed();
            if elapsed >= limit {
                return Ok(false);
            }
            let interval = interval_after(elapsed).min(limit - elapsed);
            wait_for(self.world.processes().map(|it| &*it), interval);
        }
    }

    /// Waits until the node is idle, and collects what it has written.
    fn settle(&mut self) -> Result<()> {
        let (node, began, mut count) = (self.node, Instant::now(), 0);
        while self.world.end.is_none()
            && let Some(process) = self.world.process(node)
        {
            process.flush();
            self.spins = hosts::await_idle(BUSY_MAX)?;
            let has_written = process.read();
            let mut checked = process.check_output();
            if !has_written {
                checked = checked.and_then(|()| process.check_last_line());
            }

            let lines = std::mem::take(&mut process.lines);
            count += lines.len();
            if count > LINES_MAX {
                checked = Err(NodeProblem::floods(count, lines.last()));
            }
            self.world.accept_all(node, &lines);
            if let Err(problem) = checked {
                self.world.blame(node, problem);
            }
            if !has_written {
                break;
            }
        }

        (&self.stderr)
            .take(STDERR_MAX as u64)
            .read_to_end(&mut self.log)?;
        ensure!(
            self.log.len() < STDERR_MAX,
            "{node} floods its standard error: {} MiB after one input",
            STDERR_MAX >> 20
        );
        ensure!(
            self.world.end.is_some() || began.elapsed() < BUSY_MAX,
            "{node} never becomes idle; it must wait for input, or sleep between two polls"
        );
        Ok(())
    }

    fn output(&mut self, elapsed: Duration) -> Result<Output> {
        let stderr = String::from_utf8_lossy(&std::mem::take(&mut self.log)).into_owned();
        if let Some(state) = printed_state(&stderr) {
            self.state = Some(state.to_owned());
        }

        let violation = match &self.world.end {
            Some(_) if stderr.to_lowercase().contains("read-only file system") => bail!(
                "{} failed to write a file; in virtual time, it can write only below $TRIBUNAL_NODE_DIR and /tmp",
                self.node
            ),
            Some(EarlyEnd::Failure(why)) => bail!("{why}"),
            Some(EarlyEnd::Violation { sentences, .. }) => Some(sentences.clone()),
            _ => None,
        };

        let folder = self.world.setup.folder.join(self.node.to_string());
        let folder = if self.digests_folder {
            folder_digest(&folder).ok()
        } else {
            None
        };

        // The order of different links means nothing, and may come from a hash table.
        self.world.sent.clear();
        Ok(Output {
            sent: std::mem::take(&mut self.world.in_flight)
                .values()
                .map(Wire::of)
                .collect(),
            stderr,
            assertions: self.world.read_assertions(self.node),
            elapsed,
            is_ready: self.world.is_ready(self.node),
            waits: std::mem::take(&mut self.waits),
            longest_sleep: std::mem::take(&mut self.longest_sleep),
            folder,
            violation,
        })
    }
}

/// Returns the time until the next deadline of an idle world, to a millisecond, without letting it pass.
fn time_to_deadline() -> io::Result<Option<Duration>> {
    if !hosts::has_deadline(DEADLINE_MAX)? {
        return Ok(None);
    }

    let mut range = Duration::ZERO..DEADLINE_MAX;
    while range.end - range.start > FIRST_INTERVAL {
        let middle = (range.start + range.end) / 2;
        if hosts::has_deadline(middle)? {
            range.end = middle;
        } else {
            range.start = middle;
        }
    }
    Ok(Some(range.start))
}

fn interval_after(elapsed: Duration) -> Duration {
    (elapsed / 2).max(FIRST_INTERVAL)
}

fn folder_digest(folder: &Path) -> io::Result<u64> {
    let mut sum = 0_u64;
    for entry in fs::read_dir(folder)? {
        let entry = entry?;
        let content = match entry.file_type()? {
            kind if kind.is_dir() => folder_digest(&entry.path())?,
            kind if kind.is_file() => file_digest(&entry.path())?,
            _ => fingerprint(&fs::read_link(entry.path()).ok()),
        };
        sum = sum.wrapping_add(fingerprint(&(entry.file_name(), content)));
    }
    Ok(sum)
}
