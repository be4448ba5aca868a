//! Warm runs: the cluster is measured and filled with data before the faults begin.
//!
//! For example:
//!
//! | second | what happens |
//! |---|---|
//! | 0.2 | The leader is cut off. An update succeeds 0.7 s later, so that is the failover time. |
//! | 1.3 | A follower is restarted, and serves again after 0.1 s. |
//! | 1.5 | Clients make 1,100 updates. The nodes replace a file after every 100. |
//! | 2.6 | A follower is killed, and misses two of these snapshots. |
//! | 3.0 | The warm-up ends shortly before the next snapshot. |
//! | 3.1 | Faults that last about 0.7 s begin, and continue for 9 s. |
//!
//! The warm-up depends only on the root of the [seed](crate::plan::lineage::Lineage), so many runs can share a snapshot of it.
//! It is still a part of each of them: its operations are checked, and a run replays without the search that found it.

mod last_crash;
mod leases;
mod load;
mod placement;
mod rare_work;
mod read_back;
mod roles;
mod scripted;
mod silence;
#[cfg(test)]
mod tests;
mod warm_up;

use std::mem::{replace, take};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use tracing::debug;
use tribunal_core::draw::Draw;
use tribunal_histories::NodeId;

use self::last_crash::{Facts, LastCrash};
use self::leases::Leases;
use self::load::Load;
use self::roles::Roles;
pub use self::scripted::ScriptedRotation;
use self::silence::Silence;
use self::warm_up::WarmUp;
use crate::plan::ablation::Technique;
use crate::plan::declarations::Declarations;
use crate::plan::generator::{Context, Generator, Next, Update};
use crate::plan::lineage::Depth;
use crate::plan::nemesis::{
    AllowedFaults, Fault, FaultProfile, Nemesis, NemesisContext, Pacing, Timers, log_uniform,
};
use crate::plan::stream::Stream;
use crate::plan::workload::large_values::SIZES;
use crate::run::feedback::Profile;
use crate::util::log::NEMESIS;

/// The lower limit of the time scale in which the length of a run is measured.
const LENGTH_UNIT_MIN_US: u64 = 230_000;

/// The number of concurrent operations at a node in a rotation without long bursts. Each needs a client to start.
const SHORT_BURST: usize = 6;

/// A flood has this many times the clients of a long burst.
const FLOOD_BURSTS: usize = 3;

/// Large values make every later round expensive, so they wait until only this many are left.
const LARGE_VALUE_ROUNDS: usize = 5;

/// The time from the last round of a rotation to the end of its run.
const AFTER_ROTATION_US: u64 = 10_000;

/// The time from the end of the faults to a look. The last of them end meanwhile.
const LOOK_DELAY_US: u64 = 50_000;

/// The longest wait for the first successful update of a run.
pub const FIRST_SERVICE_MAX_US: u64 = 30_000_000;

/// A shorter failover means that clients have not depended on the missing node.
const FAILOVER_MIN_US: u64 = 100_000;

/// The highest factor by which the phase with faults raises the rate of operations.
const SPEED_UP_MAX: u64 = 6;

/// A server may store its vote like a snapshot. So in a run that depends on elections, this many slow calls must fit into a
/// failover, unless each is this short.
const ELECTION_CALLS: u64 = 12;
const ELECTION_CALL_MIN_US: u64 = 40_000;

/// The shares of runs that have each of these traits.
const SLOW_RARE_WORK_PPM: u32 = 333_000;
const BACKOFF_PPM: u32 = 500_000;
const LONG_BURSTS_PPM: u32 = 400_000;
const SPARE_CLIENTS_PPM: u32 = 875_000;

/// The waits of nodes that the extensions of a run may cost, which take a second or two of CPU time. Every second such
/// run may have twice as many, every fourth four times as many, and so on.
const EXTENSION_WAITS: u64 = 12_000;

/// The cost of an idle second to the audit itself, in such waits.
const AUDIT_WAITS_PER_S: u64 = 50;

/// The choices for the number of calls between two pre-emptions of a thread. 0 means never.
const PREEMPTION_INTERVALS: [u64; 4] = [0, RACE_PREEMPTION_INTERVAL, 64, 256];
const RACE_PREEMPTION_INTERVAL: u64 = 16;

/// Draws the number of calls between two pre-emptions of a thread.
pub fn preemption_every(timing_seed: u64) -> u64 {
    *Stream::PREEMPTION
        .of(timing_seed)
        .pick(&PREEMPTION_INTERVALS)
}

/// Returns the idle time that costs as much as the extensions of a run may.
fn affordable_us(profile: &Profile) -> u64 {
    1_000_000 * EXTENSION_WAITS / (profile.idle_waits_per_s + AUDIT_WAITS_PER_S)
}

/// The measurements of the nodes that a runtime supplies.
pub trait Sensors {
    /// Returns the number of files that each node has created, renamed or removed so far.
    fn file_changes(&self) -> Vec<u64>;

    /// Returns how often the threads of all nodes have waited so far.
    fn waits(&self) -> u64;

    /// Returns the time since the Unix epoch.
    fn date_us(&self) -> u64;
}

/// Draws how long a call takes that begins or ends rare work. Real snapshots are large, so that much happens while one
/// is written.
pub fn rare_work_us(timing_seed: u64) -> u64 {
    let mut rng = Stream::RARE_WORK.of(timing_seed);
    u64::from(rng.chance(SLOW_RARE_WORK_PPM)) * log_uniform(&mut rng, 32_000, 256_000)
}

/// Draws whether a connection waits for its next retransmission after a partition.
pub fn backs_off(timing_seed: u64) -> bool {
    Stream::BACKOFF.of(timing_seed).chance(BACKOFF_PPM)
}

/// Draws a seed for the speed of disks, threads and connections that suits a profile.
fn draw_timing_seed(profile: &FaultProfile, scale_us: u64, rng: &mut Draw) -> u64 {
    let work_max_us = (scale_us / ELECTION_CALLS).max(ELECTION_CALL_MIN_US);
    let work_us = match (profile.slows_rare_work, profile.rotates) {
        (true, _) => 1..=work_max_us,
        (false, true) => 0..=work_max_us,
        (false, false) => 0..=u64::MAX,
    };
    // If one cut follows another, the waits of a connection keep doubling, and soon no majority is connected.
    let may_back_off = !profile.rotates && !profile.tests_leases;
    let is_race = profile.name == Technique::Race;

    loop {
        let seed = rng.next_u64();
        if work_us.contains(&rare_work_us(seed))
            && (may_back_off || !backs_off(seed))
            && (!is_race || preemption_every(seed) == RACE_PREEMPTION_INTERVAL)
        {
            return seed;
        }
    }
}

/// The facts about a test from which a warm run is drawn.
#[derive(Clone, Debug)]
pub struct WarmOptions {
    /// The faults of a run without a warm-up. Its length limits the phase with faults.
    pub faults: AllowedFaults,
    /// The node of each client.
    pub clients: Vec<NodeId>,
    /// The threads on which a rotation may place operations, with their nodes. Without any, it keeps the steady load.
    pub placed: Vec<(usize, NodeId)>,
    pub depth: Depth,
    pub declarations: Declarations,
    /// The number of operations after which the workload ends.
    pub operations_max: usize,
    /// The time that the cluster took to start.
    pub start_us: u64,
    /// True if the rate of operations must never be raised.
    pub keeps_rate: bool,
    /// True if the user has not limited the length of a run.
    pub may_extend: bool,
}

/// Controls the clients and the nemesis of a warm run.
pub struct WarmRun {
    options: WarmOptions,
    load: SharedLoad,
    warm_up: WarmUp,
    roles: Roles,
    /// The mean time between two operations, and the share that must be updates.
    pace: (u64, u32),
    scale_us: u64,
    silence: Silence,
    last_crash: Option<LastCrash>,
    /// True if the run is to end with a [look](Nemesis::look) at the followers.
    looks: bool,
    /// Replaces the lanes of faults, if the run tests leases.
    leases: Option<Leases>,
    /// The lagging follower returns at this time, or earlier if it `awaits_work` and another node begins rare work.
    lag_ends_us: u64,
    awaits_work: bool,
    /// The time until which the run goes on like its warm-up, if it does.
    filling_until_us: Option<u64>,
    /// The changes of files when the faults began.
    file_changes: Option<Vec<u64>>,
    length_us: u64,
    latest_end_us: u64,
    /// The time by which waits for updates have moved the end so far.
    waited_us: u64,
}

#[derive(Clone)]
struct SharedLoad(Arc<Mutex<Load>>);

impl SharedLoad {
    fn lock(&self) -> MutexGuard<'_, Load> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Generator for SharedLoad {
    fn op(&mut self, context: &mut Context) -> Next {
        self.lock().next(context)
    }

    fn update(&mut self, context: &mut Context, event: &Update<'_>) {
        self.lock().update(context, event);
    }
}

impl WarmRun {
    /// Prepares a run of these operations, which must have no pace and no time limit of their own.
    pub fn new(options: WarmOptions, operations: Box<dyn Generator>) -> Self {
        let mut load = Load::new(
            operations,
            options.declarations,
            &options.clients,
            options.faults.operation_us,
        );
        if options.operations_max == usize::MAX && !options.keeps_rate {
            load.placement.threads.clone_from(&options.placed);
        }

        Self {
            load: SharedLoad(Arc::new(Mutex::new(load))),
            warm_up: WarmUp::new(options.clone()),
            roles: Roles::default(),
            pace: (0, 0),
            scale_us: 0,
            silence: Silence::default(),
            last_crash: None,
            looks: false,
            leases: None,
            lag_ends_us: 0,
            awaits_work: false,
            filling_until_us: None,
            file_changes: None,
            length_us: 0,
            latest_end_us: 0,
            waited_us: 0,
            options,
        }
    }

    /// Returns the generator for the clients of this run.
    pub fn generator(&self) -> Box<dyn Generator> {
        self.load.clone().boxed()
    }

    /// Returns whether the clients have made their last operation before the final ones.
    pub fn is_over(&self) -> bool {
        self.load.lock().is_over
    }

    /// Continues the warm-up, and returns its measurements once it has ended.
    pub fn warm_up(
        &mut self,
        nemesis: &mut Nemesis,
        context: &NemesisContext,
        sensors: &dyn Sensors,
    ) -> Option<Profile> {
        self.warm_up
            .poll(&mut self.load.lock(), nemesis, context, sensors)
    }

    /// Begins the phase with faults, in which values may have up to this size. Returns a seed for the speed of disks and
    /// threads.
    pub fn begin_faults(
        &mut self,
        seed: u64,
        value_bytes_max: u64,
        now_us: u64,
        nemesis: &mut Nemesis,
    ) -> u64 {
        let mut rng = Stream::WARM_RUN.of(seed);
        let mut faults = self.options.faults.clone();
        let profile = if faults.uses(Technique::Profile) {
            self.warm_up.profile
        } else {
            Profile::default()
        };

        self.set_times(&mut faults, profile, seed, now_us, &mut rng);

        let traits = faults.profile(seed);
        let is_heavy = rng.chance(traits.heavy_load_ppm) && !self.options.keeps_rate;
        self.draw_load(&mut faults, profile, is_heavy, &mut rng);
        // A rotation mostly ends long before its time is up.
        if traits.rotates {
            self.length_us /= 6;
        }
        self.draw_large_values(value_bytes_max, faults.end_us, &mut rng);
        if self.reads_back() {
            self.load.lock().read_back.chance_ppm = traits.read_back_ppm;
        }

        let timing_seed = draw_timing_seed(traits, self.scale_us, &mut rng);
        self.awaits_work = self.warm_up.end_of_lag.is_some()
            && profile.rare_work_every.is_some()
            && rare_work_us(timing_seed) > 0;
        let delay_us = if self.awaits_work {
            self.load
                .lock()
                .set_pace(self.options.faults.operation_us, 1_000_000);
            self.length_us / 3
        } else if traits.rotates {
            0
        } else {
            log_uniform(&mut rng, self.scale_us / 64, self.scale_us / 2)
        };
        self.lag_ends_us = now_us + delay_us.min(faults.longest_us / 4);

        if traits.tests_leases && !self.load.lock().placement.threads.is_empty() {
            self.leases = Some(Leases::new(&faults, self.scale_us, self.lag_ends_us));
        }
        debug!(target: NEMESIS, at_us = now_us, length_us = self.length_us, value_bytes_max, "warmed up: {profile:?}");
        nemesis.begin_overlap(faults.clone(), seed);
        nemesis.pacing = self.pacing(seed, faults.end_us - now_us);
        nemesis.hold_back(self.awaits_work || self.leases.is_some());
        let large_bytes = self.load.lock().large_values.iter().map(|it| it.1).max();
        let facts = Facts {
            options: &self.options,
            faults: &faults,
            profile: self.warm_up.profile,
            seed,
            scale_us: self.scale_us,
            fill_gap_us: self.warm_up.fill_gap_us(),
            large_bytes,
            is_narrow: nemesis.is_narrow(),
        };
        self.last_crash = LastCrash::draw(&facts, &mut rng);
        self.looks = self.last_crash.is_none()
            && !traits.rotates
            && !self.load.lock().placement.threads.is_empty();
        timing_seed
    }

    /// Returns the pacing of a phase with faults, unless the warm-up has shown that there are no updates to wait for.
    fn pacing(&self, seed: u64, length_us: u64) -> Option<Pacing> {
        let mut pacing = if self.options.may_extend {
            Pacing::extending(seed)
        } else {
            Pacing::within(length_us, seed)
        };
        pacing.note_update();
        (self.load.lock().updates > 0).then_some(pacing)
    }

    /// Delays the faults and continues the warm-up's load, so that a near miss from the warm-up can recur.
    pub fn go_on_filling(&mut self, now_us: u64, nemesis: &mut Nemesis) {
        self.filling_until_us = Some(now_us + self.length_us / 2);
        self.load
            .lock()
            .set_pace(self.warm_up.fill_gap_us(), 1_000_000);
        nemesis.hold_back(true);
    }

    /// Sets the time scale of the faults, their end, and the time by which that may move.
    fn set_times(
        &mut self,
        faults: &mut AllowedFaults,
        profile: Profile,
        seed: u64,
        now_us: u64,
        rng: &mut Draw,
    ) {
        let outage_us = profile.failover_us.or(profile.recovery_us);
        let scale_us = outage_us
            .filter(|it| *it >= FAILOVER_MIN_US)
            .unwrap_or_else(|| faults.guess_time_scale_us(rng));

        self.scale_us = scale_us;
        self.roles.scale_us = scale_us;

        faults.time_scale_us = Some(scale_us);

        // A system with slow elections needs more time than a run without a warm-up has.
        let traits = faults.profile(seed);
        if self.options.may_extend {
            faults.end_us *= if traits.rotates { 8 } else { 2 };
        }
        self.length_us = (traits.length * scale_us.max(LENGTH_UNIT_MIN_US)).min(faults.end_us);
        self.latest_end_us = now_us + faults.end_us;
        (faults.begin_us, faults.end_us) = (now_us, now_us + self.length_us);
        faults.recovery_us = profile.recovery_us.unwrap_or_default();

        if self.options.may_extend {
            let doublings = faults.turn(seed).trailing_ones();
            let affordable_us =
                (affordable_us(&self.warm_up.profile) << doublings).min(Timers::EXTENSION_MAX_US);
            faults.timers.extension_us = affordable_us + faults.timers.stated_wait_us();
        }
    }

    /// Returns whether reads may be added to the workload. One with a fixed number of operations gets none.
    fn reads_back(&self) -> bool {
        self.options.operations_max == usize::MAX && self.options.faults.uses(Technique::ReadBack)
    }

    /// Draws what the clients do during the faults.
    fn draw_load(
        &mut self,
        faults: &mut AllowedFaults,
        profile: Profile,
        is_heavy: bool,
        rng: &mut Draw,
    ) {
        let mut load = self.load.lock();
        let usual_us = faults.operation_us;
        if is_heavy {
            // Enough for rare work to happen several times.
            let updates = profile.rare_work_every.map(|every| 4 * every);
            let gap_us = updates.map_or(usual_us / 3, |it| self.length_us / it);
            faults.operation_us = gap_us.clamp(usual_us / SPEED_UP_MAX, usual_us);
        }
        self.pace = (faults.operation_us, if is_heavy { 600_000 } else { 0 });
        load.set_pace(self.pace.0, self.pace.1);
        (load.end_us, load.salt) = (faults.end_us, rng.next_u64());

        if !is_heavy && faults.nodes > 1 && rng.chance(SPARE_CLIENTS_PPM) {
            self.roles.reserve_spares(&self.options.clients);
        }

        let threads = load.placement.threads.len();
        let mut for_bursts = (threads / FLOOD_BURSTS)
            .max(self.options.clients.len())
            .max(faults.nodes);
        if !rng.fork(0).chance(LONG_BURSTS_PPM) {
            for_bursts = for_bursts.min(SHORT_BURST * faults.nodes);
        }
        load.placement.for_floods = threads.saturating_sub(for_bursts);
    }

    fn draw_large_values(&self, largest: u64, end_us: u64, rng: &mut Draw) {
        let mut load = self.load.lock();
        if largest > 0 {
            for _ in 0..3 {
                let size = SIZES[rng.weighted(&[2, 3, 6, 2, 1])].min(largest);
                let at_us = end_us - log_uniform(rng, self.length_us / 16, self.length_us / 2);
                load.large_values
                    .push((at_us, rng.between(size - size / 8, size)));
            }
        }
    }

    /// Continues the faults under another seed, for half the length of a run.
    pub fn branch(&mut self, seed: u64, now_us: u64, nemesis: &mut Nemesis) {
        if self.ending_us().is_some() {
            return;
        }

        let mut load = self.load.lock();
        load.end_us = (now_us + self.length_us / 2).min(self.latest_end_us);
        nemesis.end_overlap_at(load.end_us);
        nemesis.branch(seed, now_us);
    }

    /// Brings the lagging follower back when it is time.
    fn end_lag(&mut self, nemesis: &mut Nemesis, now_us: u64, sensors: &dyn Sensors) {
        let mut has_work_begun = || {
            let counts = sensors.file_changes();
            *self.file_changes.get_or_insert_with(|| counts.clone()) != counts
        };
        let is_due =
            |_: &mut Fault| now_us >= self.lag_ends_us || self.awaits_work && has_work_begun();
        if let Some(end) = self.warm_up.end_of_lag.take_if(is_due) {
            self.lag_ends_us = now_us;
            nemesis.schedule(vec![(now_us + 1, end)]);
            self.load.lock().set_pace(self.pace.0, self.pace.1);
        }
    }

    /// Continues the phase with faults, and adapts the clients to them. It must be called at least every 50 ms.
    pub fn follow_faults(
        &mut self,
        nemesis: &mut Nemesis,
        context: &NemesisContext,
        sensors: &dyn Sensors,
    ) {
        let now_us = context.time_us;
        if self.filling_until_us.take_if(|it| *it <= now_us).is_some() {
            self.load.lock().set_pace(self.pace.0, self.pace.1);
        } else if self.filling_until_us.is_some() {
            return;
        }
        self.end_lag(nemesis, now_us, sensors);

        let load = &mut *self.load.lock();
        if let Some(leases) = &mut self.leases {
            return leases.poll(load, nemesis, context);
        }
        if let Some(crash) = self.last_crash.as_mut().filter(|it| it.began_us.is_some()) {
            return crash.poll(load, nemesis, context, sensors);
        }
        for period in nemesis.take_extensions() {
            load.end_us = load.end_us.saturating_add(period.end - period.start);
            self.latest_end_us += period.end - period.start;
            load.extensions.push(period);
        }
        let waited_us = nemesis.waited_us() - replace(&mut self.waited_us, nemesis.waited_us());
        load.end_us = load.end_us.saturating_add(waited_us);
        self.latest_end_us += waited_us;

        let mut absent = &nemesis.cut_off | &context.paused;
        absent.extend(NodeId::all(context.nodes).filter(|it| !context.up.contains(it)));
        let mut may_hang = !load.is_placed
            && self
                .silence
                .is_suspicious(&load.clients, &absent, now_us, self.scale_us);
        // An outage would keep the rare work from meeting the follower that catches up.
        let is_catching_up = self.awaits_work && now_us < self.lag_ends_us + self.scale_us / 2;
        nemesis.hold_back(may_hang || is_catching_up);
        may_hang |= follow_rotation(load, nemesis, context);

        let is_ending = !may_hang && load.end_us <= now_us + 60_000;
        if let Some(crash) = self.last_crash.as_mut().filter(|_| is_ending) {
            return crash.poll(load, nemesis, context, sensors);
        }
        if is_ending && take(&mut self.looks) && nemesis.look(load.end_us + LOOK_DELAY_US, context)
        {
            nemesis.wake_at(load.end_us + LOOK_DELAY_US);
            (load.is_placed, load.end_us) = (true, u64::MAX);
        }

        if !load.is_placed {
            self.roles
                .assign(load, absent.into_iter().collect(), nemesis, context);
        }
    }

    /// Returns when the phase with faults ends.
    pub fn end_us(&self) -> u64 {
        let end_us = self.ending_us().unwrap_or(self.load.lock().end_us);
        end_us.min(self.latest_end_us)
    }

    /// Returns since when the run has been on its way to its last crash.
    fn ending_us(&self) -> Option<u64> {
        self.last_crash.as_ref()?.began_us
    }
}

/// Passes the requests of a rotation to the clients, and lets it decide when they end. Returns whether it has stalled.
fn follow_rotation(load: &mut Load, nemesis: &mut Nemesis, context: &NemesisContext) -> bool {
    let Some(rotation) = nemesis.rotate(context).filter(|it| it.has_begun()) else {
        return false;
    };

    load.is_placed = !load.placement.threads.is_empty();
    load.end_us = if rotation.is_over() {
        load.end_us.min(context.time_us + AFTER_ROTATION_US)
    } else {
        u64::MAX
    };

    if rotation.rounds_left() <= LARGE_VALUE_ROUNDS {
        load.large_values.iter_mut().for_each(|it| it.0 = 0);
    }

    let has_stalled = rotation.has_stalled();
    for request in take(&mut rotation.requests)
        .into_iter()
        .filter(|_| load.is_placed)
    {
        nemesis.wake_at(request.at_us);
        load.placement.request(request);
    }
    has_stalled
}
