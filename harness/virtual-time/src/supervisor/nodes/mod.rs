//! Looks at the calls of [nodes](crate::nodes) before they are answered.
//!
//! For example, a node calls `fsync`. At the first look, no trap fires, and the thread is held for the 3 ms that the
//! sync takes. At the second look, the disk learns that the sync is complete, and the call is answered as usual.
//!
//! | module | job |
//! |---|---|
//! | `access` | finds out what a call does to a file |
//! | `files` | tells the disks about that |
//! | `logs` | records the order of writes to logs |
//! | `outside` | notices data that no disk has |
//! | `sight` | notices when the machine hides a change |
//! | `points` | names the context of a call |
//! | `traps` | decides at which calls threads are held |
//! | `values` | notices when a call loses a value that clients have written |
//! | `timers` | learns the timeouts that nodes set |
//! | `preemption` | holds threads between two instructions |
//! | `locks`, `lock_sites` | let traps fire at the locks of programs |
//! | `work` | ends a run whose nodes are too busy |

mod access;
mod files;
mod lock_sites;
mod locks;
mod logs;
mod outside;
mod points;
mod preemption;
mod sight;
mod timers;
mod traps;
mod values;
mod work;

use std::collections::BTreeSet;
use std::fs;

use nix::errno::Errno;
use nix::libc;

use self::access::Access;
pub(crate) use self::access::{Action, DURABLE};
pub(crate) use self::files::LateSync;
use self::files::{Covers, Place};
pub(super) use self::locks::LockBreakpoints;
use self::outside::OutsideFiles;
use self::points::{Point, Shapes};
use self::preemption::Preemption;
use self::traps::Traps;
pub(super) use self::work::Task;
use super::{Awaited, Supervisor, Wait};
use crate::World;
use crate::calls::{Call, errno};
use crate::draw::{Domain, KeyedRng};
use crate::hosts::{Host, NOWHERE};
use crate::kernel::{ObjectId, Schedule, Time};
use crate::nodes::{
    Disk, DiskFolder, DiskKind, Hit, Node, NodeOrder, OpenDisk, REPLY, Timing, encode,
};
use crate::supervisor::log::log;

const MICROSECOND: Time = 1000;

/// The decision about an intercepted call.
#[derive(Debug)]
pub(super) enum Intercept {
    /// The call is made, and may need a sync afterwards.
    Answer(Option<LateSync>),
    /// The thread is held until this time. Then the call is looked at again.
    Hold(Time),
    Fail(Errno),
}

#[derive(Debug)]
pub(crate) struct Nodes {
    nodes: Vec<NodeState>,
    open_disk: Option<OpenDisk>,
    /// When the test began, and the pipe for hits.
    begun: Option<(Time, ObjectId)>,
    timing: Timing,
    sees_call_sites: bool,
    draws: KeyedRng,
    held: Vec<HeldCall>,
    /// The traps that fire at the next call of a thread.
    pending_hits: Vec<(i32, Hit)>,
    shapes: Shapes,
    traps: Traps,
    values: values::Values,
    timers: timers::Timers,
    preemption: Preemption,
    locks: locks::Locks,
    work: Option<work::Work>,
    /// The signals of which processes have died during the test. A host that takes no faults is not among the `nodes`.
    deaths: BTreeSet<(Host, i32)>,
    logs: logs::WatchedLogs,
}

#[derive(Debug)]
struct NodeState {
    node: Node,
    disk: Option<Box<dyn Disk>>,
    shared: Option<Box<dyn Disk>>,
    outside: OutsideFiles,
    /// The hosts that have changed its folder.
    writers: BTreeSet<Host>,
    /// The number of calls that have changed its folder, and that number when its last complete sync began.
    changes: u64,
    synced: u64,
    /// The number of those calls that changed a name or emptied a file.
    file_changes: u64,
    /// True if its last write crossed the boundary of a sector.
    can_tear: bool,
    activity: Activity,
}

/// The calls of a node since it was last killed.
#[derive(Clone, Copy, Debug, Default)]
struct Activity {
    /// The first thread that has sent a message. Until then, the node is starting.
    sender: Option<i32>,
    /// True if another thread has made a call since then.
    is_concurrent: bool,
}

/// A call that was looked at once.
#[derive(Clone, Copy, Debug)]
struct HeldCall {
    thread: i32,
    /// Its number among the calls of the thread.
    number: u64,
    covers: Covers,
}

impl Nodes {
    /// Returns whether the watching program has declared no node.
    pub(super) fn is_empty(&self) -> bool {
        self.nodes.is_empty()
    }

    pub(super) fn new(world: &World) -> Self {
        Self {
            nodes: Vec::new(),
            open_disk: world.open_disk,
            begun: None,
            timing: preemption::timing_without_nodes(world),
            sees_call_sites: world.sees_call_sites(),
            draws: KeyedRng::new(world.seed, Domain::Nodes),
            held: Vec::new(),
            pending_hits: Vec::new(),
            shapes: Shapes::default(),
            traps: Traps::default(),
            values: values::Values::default(),
            timers: timers::Timers::default(),
            preemption: Preemption::default(),
            locks: locks::Locks::default(),
            work: world.call_budget.map(work::Work::new),
            deaths: BTreeSet::new(),
            logs: logs::WatchedLogs::default(),
        }
    }

    pub(super) fn reseed(&mut self, seed: u64) {
        self.draws = KeyedRng::new(seed, Domain::Nodes);
    }

    fn add(&mut self, node: Node) -> Result<(), Errno> {
        let open =
            |folder: &DiskFolder| self.open_disk.ok_or(Errno::ENODEV)?(folder).map_err(errno);
        let disk = node.disk.as_ref().map(open).transpose()?;
        let shared = node.shared.as_ref().map(open).transpose()?;
        self.nodes.push(NodeState {
            node,
            disk,
            shared,
            outside: OutsideFiles::default(),
            writers: BTreeSet::new(),
            changes: 0,
            synced: 0,
            file_changes: 0,
            can_tear: false,
            activity: Activity::default(),
        });
        Ok(())
    }

    /// Records the signal of which a process has died, or nothing for 0.
    pub(super) fn note_death(&mut self, host: Host, signal: i32) {
        if signal != 0 && self.begun.is_some() {
            self.deaths.insert((host, signal));
        }
    }

    /// Counts a call that changes a name or empties a file, and returns its duration.
    fn change_file(&mut self, index: usize, point: &Point, now: Time) -> Time {
        let state = &mut self.nodes[index];
        state.file_changes += 1;
        let is_slow =
            state.activity.sender.is_some() && self.traps.is_rare(state.node.host, point, now);
        u64::from(is_slow) * self.timing.rare_work_us * MICROSECOND
    }

    fn index_of(&self, host: Host) -> Option<usize> {
        self.nodes.iter().position(|state| state.node.host == host)
    }
}

/// Writes the reply to an order as JSON.
fn reply_with(value: impl serde::Serialize) -> Result<(), Errno> {
    fs::write(REPLY, serde_json::json!(value).to_string()).map_err(errno)
}

impl Supervisor {
    /// Carries out an order that a process has given.
    pub(crate) fn handle_node_order(&mut self, order: NodeOrder) -> Result<(), Errno> {
        match order {
            NodeOrder::Add(node) => self.nodes.add(node)?,
            NodeOrder::Boot(host, rate_ppm) => {
                let now = self.kernel.now;
                self.kernel
                    .clocks
                    .boot(host, now, rate_ppm, self.randomness);
            }
            NodeOrder::Begin(timing, hits) => {
                let watcher = self.processes.get(&self.first).ok_or(Errno::ESRCH)?;
                let pipe = watcher.descriptors.get(&hits).ok_or(Errno::EBADF)?.object;
                self.kernel.hold(pipe);
                (self.nodes.begun, self.nodes.timing) = (Some((self.kernel.now, pipe)), timing);
            }
            NodeOrder::Retime(timing) => self.nodes.timing = timing,
            NodeOrder::DelayBranches(delay) => self.branches.delay = delay,
            NodeOrder::CountFileChanges => {
                let counts = Vec::from_iter(self.nodes.nodes.iter().map(|it| it.file_changes));
                fs::write(REPLY, encode(&counts)).map_err(errno)?;
            }
            NodeOrder::CountWaits => {
                fs::write(REPLY, encode(&[self.nodes.timers.waits])).map_err(errno)?
            }
            NodeOrder::ListTimers => {
                fs::write(REPLY, encode(&self.nodes.timers.lengths_us())).map_err(errno)?
            }
            NodeOrder::Arm(trap) => self.nodes.traps.arm(trap, self.kernel.now),
            NodeOrder::Calm => {
                self.nodes.traps.disarm();
                self.nodes.pending_hits.clear();
                self.nodes.timing.preemption_every = 0;
                self.nodes.timing.rare_work_us = 0;
                self.release_lock_holds();
            }
            NodeOrder::Follow(values) => self.nodes.follow(values),
            NodeOrder::AskSafe(values, count) => {
                let is_safe = self.nodes.count_safe(&values) >= count;
                is_safe.then_some(()).ok_or(Errno::ENOENT)?;
            }
            NodeOrder::ListHoldings(values) => {
                reply_with(Vec::from_iter(self.nodes.holdings(&values)))?;
            }
            NodeOrder::Signal(host, signal) => self.signal_node(host, signal),
            NodeOrder::ListOutside(host) => {
                let index = self.nodes.index_of(host).ok_or(Errno::ENODEV)?;
                reply_with(self.nodes.nodes[index].outside.list())?;
            }
            NodeOrder::ListDeaths(host) => {
                let deaths = self.nodes.deaths.iter().filter(|it| it.0 == host);
                reply_with(Vec::from_iter(deaths.map(|it| it.1)))?;
            }
            NodeOrder::WatchLog(host, log) => self.nodes.logs.watch(host, log),
            NodeOrder::ListLogWrites(host) => reply_with(self.nodes.logs.writes_of(host))?,
            NodeOrder::ListThreads(host) => reply_with(self.list_threads(host))?,
            NodeOrder::ListPorts(host) => reply_with(Vec::from_iter(self.kernel.open_ports(host)))?,
            NodeOrder::AskPort(host, number) => {
                let mut open = self.kernel.open_ports(host);
                open.find(|it| it.number == number).ok_or(Errno::ENOENT)?;
            }
            NodeOrder::Disk(host, kind, order) => self.order_disk(host, kind, &order)?,
        }
        Ok(())
    }

    fn order_disk(&mut self, host: Host, kind: DiskKind, order: &str) -> Result<(), Errno> {
        let (now, now_us) = (self.kernel.now, self.test_time_us().unwrap_or(0));
        let node = self.nodes.index_of(host).ok_or(Errno::ENODEV)?;
        let disk = self.nodes.disk(Place { node, kind }).ok_or(Errno::ENODEV)?;

        // A thread may have been killed before its next call.
        disk.after(now_us, Some("its last call"));
        let reply = disk.obey(order).map_err(errno)?;
        disk.after(now_us, None);

        for (loss, length, file) in disk.take_losses() {
            let file = file.as_os_str().as_encoded_bytes();
            self.kernel
                .journal
                .note(now, (host, 0), loss.into(), length, file);
        }
        fs::write(REPLY, reply).map_err(errno)
    }

    /// Sends a signal to all processes of a host.
    fn signal_node(&mut self, host: Host, signal: i32) {
        if let Some(index) = self.nodes.index_of(host)
            && signal == libc::SIGKILL
        {
            self.nodes.nodes[index].activity = Activity::default();
            self.nodes.nodes[index].outside.note_kill();
        }
        for process in self.processes_on(host) {
            // A process may have been killed together with its parent.
            if self.processes.get(&process).is_some_and(|it| !it.has_ended) {
                self.force(process, signal);
            }
        }
    }

    /// Returns the number of processors that a program sees.
    pub(crate) fn processors_of(&self, call: &Call) -> u32 {
        let process = self.processes.get(&call.process);
        let index = process.and_then(|it| self.nodes.index_of(it.host));
        index.map_or(1, |index| {
            self.nodes.nodes[index].node.processors.clamp(1, 32)
        })
    }

    /// Returns the living processes of a host, youngest first.
    pub(super) fn processes_on(&self, host: Host) -> Vec<i32> {
        let processes = self.processes.iter().rev();
        let living = processes.filter(|(_, it)| it.host == host && !it.has_ended);
        living.map(|(id, _)| *id).collect()
    }

    /// Returns the folder with the data of a node.
    pub(super) fn folder_of(&self, host: Host) -> Option<std::path::PathBuf> {
        let index = self.nodes.index_of(host)?;
        Some(self.nodes.nodes[index].node.folder.clone())
    }

    /// Returns the microseconds since the test began, if it has.
    pub(super) fn test_time_us(&self) -> Option<u64> {
        let (began, _) = self.nodes.begun?;
        Some((self.kernel.now - began) / MICROSECOND)
    }

    /// Records the deadline of a wait or a timer, if a node has set it.
    pub(crate) fn note_deadline(&mut self, process: i32, thread: i32, until: Time) {
        let host = self.processes.get(&process).map_or(NOWHERE, |it| it.host);
        if self.nodes.index_of(host).is_some() {
            self.nodes
                .timers
                .note_deadline(thread, self.kernel.now, until);
        }
    }

    /// The same for a `timerfd` or an alarm.
    pub(crate) fn note_timer(&mut self, process: i32, schedule: Schedule) {
        let [_, left] = self.kernel.setting_of(schedule);
        self.note_deadline(process, process, self.kernel.now.saturating_add(left));
    }

    /// Keeps a thread from running. No signal ends that, as with a thread that waits for a disk.
    pub(super) fn hold_thread(&mut self, id: i32, until: Time) {
        let what = Awaited::Held;
        self.begin_wait(id, Wait { what, until });
    }

    /// Returns whether a call changes the folder of a node.
    pub(super) fn changes_disk(&self, call: &Call) -> bool {
        self.access_of(call)
            .is_some_and(|access| self.place_of(call, &access).is_some())
    }

    /// Looks at a call that has not waited yet.
    pub(super) fn intercept(&mut self, call: &Call) -> Intercept {
        let number = self
            .threads
            .get(&call.thread)
            .map_or(0, |thread| thread.calls);
        if self.is_watcher(call.process) {
            return Intercept::Answer(None);
        }

        let held = self
            .nodes
            .held
            .iter()
            .position(|it| it.thread == call.thread);
        let held = held.map(|index| self.nodes.held.swap_remove(index));
        let access = self.access_of(call);
        let place = access.as_ref().and_then(|it| self.place_of(call, it));
        let covers = match held.filter(|held| held.number == number) {
            Some(held) => held.covers,
            None => {
                let placed = access.as_ref().zip(place);
                let delay = self.first_look(call, number, placed);
                let covers = placed.map_or((0, 0), |(access, place)| {
                    self.nodes.begin_access(access, place)
                });
                if delay > 0 {
                    let thread = call.thread;
                    self.nodes.held.push(HeldCall {
                        thread,
                        number,
                        covers,
                    });
                    return Intercept::Hold(self.kernel.now.saturating_add(delay));
                }
                covers
            }
        };

        self.note_reading_outside(call);
        match access {
            // The disks learn of asynchronous requests one by one, as they are carried out.
            Some(access) if call.canonical != libc::SYS_io_submit => self
                .notify_disks(call, &access, place, covers)
                .map_or_else(Intercept::Fail, Intercept::Answer),
            Some(_) => Intercept::Answer(None),
            None => {
                self.confirm_no_change(call);
                Intercept::Answer(None)
            }
        }
    }

    /// Lets traps fire and sets breakpoints. Returns how long the thread is held.
    fn first_look(&mut self, call: &Call, number: u64, placed: Option<(&Access, Place)>) -> Time {
        let host = self
            .processes
            .get(&call.process)
            .map_or(NOWHERE, |it| it.host);
        let is_sync = [libc::SYS_fsync, libc::SYS_fdatasync].contains(&call.canonical)
            || placed.is_some_and(|(access, _)| access.scope().is_some());
        let slow = self.kernel.sync_delays.get(&host).filter(|_| is_sync);
        let mut delay = slow.copied().unwrap_or(0);
        let index = self.nodes.index_of(host);
        if index.is_some() || !self.first_watches {
            self.set_breakpoints(call, number, host);
        }
        let (Some(index), Some(now_us)) = (index, self.test_time_us()) else {
            return delay;
        };

        self.watch_locks(call, host, now_us);
        if call.canonical == libc::SYS_connect {
            self.nodes.timers.note_connect(host, self.kernel.now);
        }

        let pending_hits = &mut self.nodes.pending_hits;
        let mut hits: Vec<_> = pending_hits
            .extract_if(.., |it| it.0 == call.thread)
            .collect();
        let loss = self.nodes.finish_disk_call(call.thread, now_us);
        hits.extend(loss.map(|hit| (call.thread, hit)));

        let point = match placed.filter(|(_, place)| place.node == index) {
            Some((access, place)) => {
                delay = delay.saturating_add(self.nodes.duration_of(access, place));
                let point = self.nodes.point_of(access, place);
                if let (Action::Names { .. } | Action::Resize(0), Some(point)) =
                    (&access.action, &point)
                {
                    delay =
                        delay.saturating_add(self.nodes.change_file(index, point, self.kernel.now));
                }
                if let Some(point) = &point {
                    let times = (self.kernel.now, now_us);
                    self.nodes.note_disk_call(call.thread, index, point, times);
                }
                point
            }
            None => self.other_point(call, index),
        };
        if let Some(point) = point
            && let Some(mut hit) = self.reach(host, &point, now_us)
        {
            if hit.name.is_empty() {
                hit.name = format!("calling `{}`", call.name());
            }
            let list = if hit.trap.is_after {
                &mut self.nodes.pending_hits
            } else {
                &mut hits
            };
            list.push((call.thread, hit));
        }

        for (_, hit) in hits {
            delay = delay.saturating_add(hit.trap.thread_us * MICROSECOND);
            self.report_hit(&hit);
        }
        delay
    }

    /// Returns the point of a node's call that does not change its folder.
    fn other_point(&mut self, call: &Call, index: usize) -> Option<Point> {
        let message = self.message_point(call, self.nodes.nodes[index].node.host);
        let activity = &mut self.nodes.nodes[index].activity;
        if message.is_some() {
            activity.sender.get_or_insert(call.thread);
            return message;
        }

        // A server that logs more must do otherwise the same.
        let logs = [libc::SYS_write, libc::SYS_writev].contains(&call.canonical)
            && [1, 2].contains(&call.descriptor());
        if logs || !self.nodes.sees_call_sites {
            return None;
        }
        activity.is_concurrent |= activity.sender? != call.thread;
        let stack = self.processes.get(&call.process)?.stack;
        activity
            .is_concurrent
            .then(|| Point::of_call_site(call, stack))
    }

    /// Records that a host has reached a point. If a trap fires, holds the message's connection.
    fn reach(&mut self, host: Host, point: &Point, now_us: u64) -> Option<Hit> {
        let (now, nodes) = (self.kernel.now, &mut self.nodes);
        let hit = nodes.traps.reach(host, point, (now, now_us), nodes.draws)?;
        if let Some(socket) = point.socket {
            self.kernel
                .hold_connection(socket, hit.trap.connection_us * MICROSECOND);
        }
        Some(hit)
    }

    fn report_hit(&mut self, hit: &Hit) {
        log!(self, Debug, "trigger on host {}: {}", hit.host, hit.name);
        let mut line = serde_json::to_vec(hit).unwrap_or_default();
        line.push(b'\n');
        if let Some((_, pipe)) = self.nodes.begun {
            // The watching program runs first, so the pipe is never full. If it is closed, nobody needs the hit.
            let _ = self.kernel.write(pipe, &line);
        }
    }
}
