//! The crash of all nodes that ends a run. Damage on a disk stays hidden while any node has the data in memory.
//!
//! Most such crashes follow a burst of updates, so that the nodes must restart from files that they wrote under load:
//!
//! | second | what happens |
//! |---|---|
//! | 9.00 | The other faults end, and clients make updates as fast as in the warm-up. Each write has a new key. |
//! | 9.08 | A node creates a file, probably for a snapshot. |
//! | 9.09 | After five more updates, the clients stop. |
//! | 9.20 | All nodes crash. The final reads include the newest keys. |
//!
//! In a run with large values, the burst writes one of those instead of waiting for a snapshot. The earlier ones may have
//! gone to a node that was cut off, or have left the log.

use tribunal_core::draw::Draw;
use tribunal_histories::NodeId;

use super::load::Load;
use super::{Sensors, WarmOptions};
use crate::plan::lineage::DEPTHS;
use crate::plan::nemesis::{
    AllowedFaults, DiskLoss, FamilyKind, Fault, Nemesis, NemesisContext, Topology, log_uniform,
};
use crate::run::feedback::Profile;

/// The shares of last crashes that come while all disks are full, and of the others that follow a burst.
const FULL_DISKS_PPM: u32 = 500_000;
const BURST_PPM: u32 = 666_000;

/// The updates of a burst before it looks for rare work, and the most after that has begun.
const LEAD_UPDATES: u64 = 8;
const TAIL_UPDATES_MAX: u64 = 8;

/// The number of updates for which a burst waits for rare work, unless the warm-up has measured a period up to the second.
const WAIT_UPDATES: u64 = 16;
const PERIOD_MAX: u64 = 256;

/// The pause after a deep burst has reached its depth. A runtime slows work down only if it has not happened for a while.
const BREAK_US: u64 = 500_000;

/// The longest time without a successful update in a burst, in time scales, and the longest burst.
const PATIENCE_SCALES: u64 = 6;
const BURST_MAX_US: u64 = 20_000_000;

/// The time from the decision to crash to the crash, and from that to the end of the load.
const DELAY_US: u64 = 1_000;

pub(super) struct LastCrash {
    loss: DiskLoss,
    prelude: Prelude,
    /// When the other faults have ended.
    pub(super) began_us: Option<u64>,
}

/// The step that precedes the crash.
enum Prelude {
    Nothing,
    /// All disks are full for this long.
    FullDisks(u64),
    Burst(Burst),
    /// The crash is scheduled, or was given up.
    Over,
}

struct Burst {
    /// The mean time between two updates, the longest without a success, and the time from the last to the crash.
    gap_us: u64,
    patience_us: u64,
    rest_us: u64,
    /// The number of updates that the cluster must have before the burst looks for rare work.
    depth: u64,
    /// The most updates until that begins, and the number after that.
    wait: u64,
    tail: u64,
    /// The size of a value that it writes instead of looking for rare work.
    large_bytes: Option<u64>,
    stage: Stage,
    /// The number of updates so far, and when the last has succeeded.
    served: (u64, u64),
}

/// Most stages end at some number of updates.
enum Stage {
    Lead(u64),
    /// Clients rest until this time.
    Break(u64),
    /// It also ends when the nodes have changed other numbers of files than these.
    Wait(u64, Vec<u64>),
    /// It also ends when the large value has been sent.
    Large(u64),
    Tail(u64),
}

/// The facts about a run from which its last crash is drawn.
pub(super) struct Facts<'a> {
    pub(super) options: &'a WarmOptions,
    pub(super) faults: &'a AllowedFaults,
    pub(super) profile: Profile,
    pub(super) seed: u64,
    pub(super) scale_us: u64,
    pub(super) fill_gap_us: u64,
    /// The size of the run's largest value, if it has large ones.
    pub(super) large_bytes: Option<u64>,
    pub(super) is_narrow: bool,
}

impl LastCrash {
    /// Draws the last crash of a run, if it has one.
    pub(super) fn draw(run: &Facts<'_>, rng: &mut Draw) -> Option<Self> {
        let Facts { faults, seed, .. } = *run;
        let traits = faults.profile(seed);
        let can_burst =
            run.options.may_extend && !run.options.keeps_rate && run.profile.updates > 0;
        let has_large_values = run.large_bytes.is_some();
        let is_about_space = faults.has_only(FamilyKind::FullDisk, seed);
        let is_about_crashes = faults.has_only_crashes(seed) && can_burst;

        let is_wanted = if run.is_narrow {
            is_about_space
                || is_about_crashes
                || has_large_values && faults.topology != Topology::Services
        } else {
            has_large_values || rng.chance(traits.last_crash_ppm)
        };
        let loss = faults.crash_of_all(rng).filter(|_| is_wanted)?;

        // A full disk would refuse large values.
        let fills_disks = faults.has(FamilyKind::FullDisk)
            && !traits.rotates
            && !is_about_crashes
            && (is_about_space || !has_large_values && rng.chance(FULL_DISKS_PPM));
        let prelude = if fills_disks {
            Prelude::FullDisks(run.scale_us.min(faults.longest_us))
        } else if can_burst && (is_about_crashes || has_large_values || rng.chance(BURST_PPM)) {
            Prelude::Burst(Burst::draw(run, is_about_crashes, rng))
        } else {
            Prelude::Nothing
        };

        Some(Self {
            loss,
            prelude,
            began_us: None,
        })
    }

    /// Continues from the end of the other faults.
    pub(super) fn poll(
        &mut self,
        load: &mut Load,
        nemesis: &mut Nemesis,
        context: &NemesisContext,
        sensors: &dyn Sensors,
    ) {
        let now_us = context.time_us;
        let nodes = || NodeId::all(context.nodes).collect();
        let is_first = self.began_us.is_none();
        let began_us = *self.began_us.get_or_insert(now_us);

        let mut crash_us = now_us + DELAY_US;
        match &mut self.prelude {
            Prelude::Over => return,
            Prelude::Nothing => {}
            Prelude::FullDisks(length_us) => {
                let faults = vec![
                    (now_us + DELAY_US / 2, Fault::Restart { nodes: nodes() }),
                    (crash_us, Fault::DiskFull { nodes: nodes() }),
                ];
                nemesis.replace_plans(faults, now_us + DELAY_US / 4);
                crash_us += *length_us;
                load.end_us = crash_us + DELAY_US;
                load.make_only_updates();
            }
            Prelude::Burst(burst) => {
                if is_first {
                    nemesis.hold_back(true);
                    burst.begin(load, now_us);
                }
                // The crash would cure a cluster that has stopped serving.
                if burst.has_stalled(load, now_us) {
                    (load.end_us, self.prelude) = (now_us, Prelude::Over);
                    return;
                }
                if !burst.is_over(load, sensors, now_us) && now_us < began_us + BURST_MAX_US {
                    return;
                }

                crash_us += burst.rest_us;
                load.end_us = crash_us + DELAY_US;
                load.rest_all();
            }
        }

        let (nodes, loss) = (nodes(), self.loss);
        nemesis.schedule(vec![(crash_us, Fault::Kill { nodes, loss })]);
        self.prelude = Prelude::Over;
    }
}

impl Burst {
    /// Draws a burst. That of a run that `is_about_crashes` passes a round number, which the first warm-up of a search is
    /// too short for. It also lets its rare work end, because the earlier crashes have interrupted such work.
    fn draw(run: &Facts<'_>, is_about_crashes: bool, rng: &mut Draw) -> Self {
        let period = run.profile.rare_work_every.filter(|it| *it <= PERIOD_MAX);
        let is_deep = is_about_crashes && run.options.depth == DEPTHS[0];
        let rest_min_us = run.scale_us / if is_about_crashes { 2 } else { 32 };

        Self {
            gap_us: run.fill_gap_us,
            patience_us: PATIENCE_SCALES * run.scale_us + 2 * run.faults.recovery_us,
            rest_us: log_uniform(rng, rest_min_us, run.scale_us),
            depth: if is_deep { DEPTHS[2].updates } else { 0 },
            wait: WAIT_UPDATES + period.unwrap_or(0),
            tail: rng.between(1, TAIL_UPDATES_MAX),
            large_bytes: run.large_bytes,
            stage: Stage::Lead(0),
            served: (0, 0),
        }
    }

    fn begin(&mut self, load: &mut Load, now_us: u64) {
        self.stage = Stage::Lead(self.depth.max(load.updates + LEAD_UPDATES));
        self.served = (load.updates, now_us);
        (load.is_placed, load.end_us) = (false, u64::MAX);
        load.set_pace(self.gap_us, 1_000_000);
    }

    fn has_stalled(&mut self, load: &Load, now_us: u64) -> bool {
        if load.updates > self.served.0 || matches!(self.stage, Stage::Break(_)) {
            self.served = (load.updates, now_us);
        }
        now_us > self.served.1 + self.patience_us
    }

    /// Begins the updates from whose files the nodes will restart.
    fn aim(&mut self, load: &mut Load, sensors: &dyn Sensors) {
        let until = load.updates + self.wait;
        load.set_pace(self.gap_us, 1_000_000);
        load.writes_new_keys = true;
        load.large_values = Vec::from_iter(self.large_bytes.map(|it| (0, it)));
        self.stage = match self.large_bytes {
            Some(_) => Stage::Large(until),
            None => Stage::Wait(until, sensors.file_changes()),
        };
    }

    fn is_over(&mut self, load: &mut Load, sensors: &dyn Sensors, now_us: u64) -> bool {
        let tail = Stage::Tail(load.updates + self.tail);
        match &self.stage {
            Stage::Lead(until) if load.updates >= *until && self.depth > 0 => {
                load.rest_all();
                self.stage = Stage::Break(now_us + BREAK_US);
            }
            Stage::Lead(until) if load.updates >= *until => self.aim(load, sensors),
            Stage::Break(until_us) if now_us >= *until_us => self.aim(load, sensors),
            Stage::Wait(until, files)
                if load.updates >= *until || sensors.file_changes() != *files =>
            {
                self.stage = tail;
            }
            Stage::Large(until) if load.updates >= *until || load.large_values.is_empty() => {
                self.stage = tail;
            }
            Stage::Tail(until) => return load.updates >= *until,
            Stage::Lead(_) | Stage::Break(_) | Stage::Wait(..) | Stage::Large(_) => {}
        }
        false
    }
}
