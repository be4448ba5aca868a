//! Lets traps fire at the [locks](super::lock_sites) of programs.
//!
//! For example, a trap waits for any lock. At the next call of n2, each of its sites gets a breakpoint. A thread reaches
//! one, and the trap does not fire. The breakpoint is removed for 100 ms, and the thread goes on as if nothing had
//! happened. At another site the trap fires, and the thread is held.
//!
//! In Go with one processor, that stops all goroutines. But the runtime's monitor asks the goroutine to yield meanwhile, so the timers and
//! messages that have piled up overtake it.

use std::collections::{BTreeMap, VecDeque};
use std::fs::{self, File};
use std::path::PathBuf;
use std::rc::Rc;

use super::MICROSECOND;
use super::lock_sites::{self, LockSite};
use super::points::Point;
use crate::Gap;
use crate::arch::{BREAKPOINT, BREAKPOINT_ADVANCE, Registers};
use crate::calls::Call;
use crate::hosts::Host;
use crate::kernel::Time;
use crate::nodes::Hit;
use crate::supervisor::maps::MapsLine;
use crate::supervisor::{Supervisor, start, system};

/// A site is without its breakpoint for this long after a visit. Otherwise, a busy lock would slow the run down.
const REST: Time = 100_000_000;

#[derive(Debug, Default)]
pub(super) struct Locks {
    programs: BTreeMap<PathBuf, Rc<[LockSite]>>,
    /// The trap that has fired for the running thread.
    hit: Option<Hit>,
    /// The threads that were held, and until when.
    held: Vec<(i32, Time)>,
}

/// The breakpoints at the locks of one process.
#[derive(Clone, Debug, Default)]
pub(in crate::supervisor) struct LockBreakpoints {
    sites: Rc<[LockSite]>,
    /// The address at which the program is loaded.
    base: u64,
    /// The breakpoints by address.
    set: BTreeMap<u64, Breakpoint>,
    /// The indexes of the other sites, each with the end of its rest.
    resting: VecDeque<(Time, usize)>,
}

#[derive(Clone, Copy, Debug)]
struct Breakpoint {
    site: usize,
    since: Time,
    replaced: [u8; BREAKPOINT.len()],
}

impl LockBreakpoints {
    fn insert(&mut self, thread: i32, site: usize, now: Time) {
        let address = self.base + self.sites[site].offset;
        // This fails only if the thread was killed.
        if !self.set.contains_key(&address)
            && let Ok(replaced) = system::replace_code(thread, address, BREAKPOINT)
        {
            self.set.insert(
                address,
                Breakpoint {
                    site,
                    since: now,
                    replaced,
                },
            );
        }
    }

    fn remove(&mut self, thread: i32, address: u64, now: Time) -> Option<Breakpoint> {
        let breakpoint = self.set.remove(&address)?;
        system::replace_code(thread, address, breakpoint.replaced).ok()?;
        self.resting.push_back((now + REST, breakpoint.site));
        Some(breakpoint)
    }
}

impl Supervisor {
    /// Sets the breakpoints that the traps need in the process of a call.
    pub(super) fn watch_locks(&mut self, call: &Call, host: Host, now_us: u64) {
        let awaits_any = self.nodes.traps.awaits_any_lock(host);
        let points = self.nodes.traps.awaited_points(host, now_us);
        if !awaits_any && points.is_empty() {
            return;
        }

        if self.process_mut(call).locks.is_none() {
            // A thread that is alone races with nobody.
            if self
                .threads
                .values()
                .filter(|it| it.process == call.process)
                .count()
                < 2
            {
                return;
            }

            let loaded = self.load_lock_sites(call.thread);
            if loaded.is_none() && self.is_go(call.process) && awaits_any {
                self.gaps.insert(Gap::Locks(start::program(call.thread)));
            }
            self.process_mut(call).locks = Some(loaded.unwrap_or_default());
        }

        let now = self.kernel.now;
        let locks = self.process_mut(call).locks.get_or_insert_default();
        while let Some((_, site)) = locks.resting.pop_front_if(|it| awaits_any && it.0 <= now) {
            locks.insert(call.thread, site, now);
        }
        for point in points {
            let index = locks
                .resting
                .iter()
                .position(|it| locks.sites[it.1].point == point);
            if let Some((_, site)) = index.and_then(|it| locks.resting.remove(it)) {
                locks.insert(call.thread, site, now);
            }
        }
    }

    fn load_lock_sites(&mut self, thread: i32) -> Option<LockBreakpoints> {
        let link = format!("/proc/{thread}/exe");
        let path = fs::read_link(&link).ok()?;
        let maps = fs::read_to_string(format!("/proc/{thread}/maps")).ok()?;
        let mut lines = maps.lines().filter_map(MapsLine::parse);
        let base = lines
            .find(|it| it.offset == 0 && path == *it.name)?
            .range
            .start;

        let programs = &mut self.nodes.locks.programs;
        if !programs.contains_key(&path) {
            let sites = system::with_mapped(&File::open(link).ok()?, lock_sites::find);
            programs.insert(path.clone(), sites.ok()??.into());
        }
        let sites = Rc::clone(&programs[&path]);
        Some(LockBreakpoints {
            resting: (0..sites.len()).map(|site| (0, site)).collect(),
            sites,
            base,
            set: BTreeMap::new(),
        })
    }

    /// Removes the breakpoint at an address, if there is one. Returns its site, and since when it was set.
    pub(super) fn remove_lock_breakpoint(
        &mut self,
        id: i32,
        address: u64,
    ) -> Option<(&LockSite, Time)> {
        let process = self.processes.get_mut(&self.threads.get(&id)?.process)?;
        let locks = process.locks.as_mut()?;
        let breakpoint = locks.remove(id, address, self.kernel.now)?;
        Some((&locks.sites[breakpoint.site], breakpoint.since))
    }

    /// Handles a SIGTRAP that may come from a lock. Returns whether it did, and the thread just goes on.
    pub(in crate::supervisor) fn passes_lock(&mut self, id: i32) -> bool {
        let Some(mut registers) = Registers::read(id).ok().filter(|_| system::is_at_trap(id))
        else {
            return false;
        };
        let address = registers.program_counter().wrapping_sub(BREAKPOINT_ADVANCE);
        let Some((site, since)) = self.remove_lock_breakpoint(id, address) else {
            return false;
        };
        let (point, is_after) = (Point::of_lock(site), site.is_after);
        registers.set_program_counter(address);
        self.set_registers(id, &registers);

        let host = self.host_of_process(self.threads[&id].process);
        let now_us = self.test_time_us().unwrap_or_default();
        let Some(mut hit) = self.reach(host, &point, now_us) else {
            return true;
        };

        // Visits before the breakpoint was set are unknown.
        let watched_us = (self.kernel.now - since) / MICROSECOND;
        hit.previous_us = hit.previous_us.max(now_us.saturating_sub(watched_us + 2));
        hit.trap.is_after = is_after;
        self.nodes.locks.hit = Some(hit);
        false
    }

    /// Holds a thread for which a trap has fired at a lock. Returns whether one had.
    pub(in crate::supervisor) fn is_held_at_lock(&mut self, id: i32) -> bool {
        let Some(hit) = self.nodes.locks.hit.take() else {
            return false;
        };

        let until = self.kernel.now + hit.trap.thread_us * MICROSECOND;
        self.digest.add(hit.point);
        self.report_hit(&hit);
        self.hold_thread(id, until);
        self.nodes.locks.held.push((id, until));
        true
    }

    pub(super) fn release_lock_holds(&mut self) {
        for (id, until) in std::mem::take(&mut self.nodes.locks.held) {
            let wait = self.threads.get(&id).and_then(|it| it.wait());
            if wait.is_some_and(|it| it.until == until) {
                self.end_wait(id);
            }
        }
    }
}
