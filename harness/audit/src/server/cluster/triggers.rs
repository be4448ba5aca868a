//! Connects the nemesis to the supervisor of a world, which watches the nodes' system calls for its triggers.

use std::io;
use std::os::fd::AsRawFd;

use tribunal_engine::plan::nemesis::{
    CallFilter, CallTrigger, Nemesis, NemesisContext, Sites, SystemCall, Trigger,
};
use tribunal_engine::plan::script::Hold;
use tribunal_engine::run::feedback::Feedback;
use tribunal_engine::run::system::RunLog;
use tribunal_virtual_time::hosts;
use tribunal_virtual_time::nodes::{self, Hit, Rule, Trap};

use crate::platform::hosts::{host_of_node, node_on};
use crate::platform::process::lines::LineReader;
use crate::world::Playback;

/// A shrunk run waits for a call from the previous one of its kind on, and equally long after its time, within these limits.
const EARLY_MAX_US: u64 = 3_000_000;
const LATE_US: (u64, u64) = (50_000, 1_000_000);

/// The triggers of a run in a world.
pub(crate) struct CallTriggers {
    /// Carries a line for each hit, and an empty one whenever a program that we have started ends.
    pub(super) pipe: LineReader,
    hits: Vec<Hit>,
    pub(super) has_seen_exit: bool,
}

impl CallTriggers {
    /// Begins the test in a world.
    pub(super) fn begin(timing: nodes::Timing) -> io::Result<Self> {
        let (reader, writer) = io::pipe()?;
        nodes::begin(timing, writer.as_raw_fd())?;
        Ok(Self {
            pipe: LineReader::new(reader),
            hits: Vec::new(),
            has_seen_exit: false,
        })
    }

    /// Reads from the pipe, which must be readable.
    pub(super) fn read(&mut self) {
        self.pipe.read(&mut |line| match line.as_deref() {
            Some("\n") => self.has_seen_exit = true,
            Some(line) => self.hits.extend(serde_json::from_str::<Hit>(line).ok()),
            None => {}
        });
    }

    /// Takes the hit of the trap for a lost value, if that has fired.
    pub(super) fn take_loss(&mut self) -> Option<Hit> {
        let index = self.hits.iter().position(|it| it.lost.is_some())?;
        Some(self.hits.remove(index))
    }

    /// Passes the calls that have matched to the nemesis, or to the world's script, and arms their next triggers.
    pub(super) fn poll(
        &mut self,
        nemesis: &mut Nemesis,
        context: &NemesisContext,
        playback: &Playback,
        log: &mut RunLog,
        feedback: &mut Feedback,
    ) -> io::Result<()> {
        let now_us = context.time_us;
        for hit in self.hits.drain(..) {
            let Some(call) = system_call(&hit) else {
                continue;
            };
            let fault_us = if nemesis.has_overlap() {
                let fault = nemesis.trigger(Trigger::Call(call), context);
                if fault.is_none() && hit.trap.thread_us + hit.trap.connection_us == 0 {
                    continue;
                }
                feedback
                    .triggers
                    .push(call.point ^ u64::from(hit.trap.is_after));
                fault.map(|it| it.0)
            } else {
                playback.record_hit(call.lane, now_us)
            };
            record_hold(&hit, log, now_us, fault_us);
        }

        if !nemesis.has_overlap() {
            for (number, hold) in playback.new_holds(now_us) {
                nodes::arm(trap_for_hold(number, &hold))?;
            }
            playback.schedule_faults(nemesis, now_us);
            return Ok(());
        }

        let triggers = nemesis.plan_ahead(context);
        triggers
            .iter()
            .map(trap_for_trigger)
            .try_for_each(nodes::arm)
    }

    /// Removes all triggers that have not fired, and ends the delays that faults have left behind.
    pub(super) fn disarm(&self) -> io::Result<()> {
        hosts::back_off(false)?;
        nodes::calm()
    }
}

// The engine and the supervisor do not depend on each other, but use the same bits.
const _: () = assert!(
    Sites::DISK.bits() == nodes::DISK
        && Sites::PEER.bits() == nodes::PEER
        && Sites::CLIENT.bits() == nodes::CLIENT
        && Sites::TEAR.bits() == nodes::TEAR
        && Sites::OTHER.bits() == nodes::OTHER
        && Sites::LOCK.bits() == nodes::LOCK
);

fn system_call(hit: &Hit) -> Option<SystemCall> {
    Some(SystemCall {
        lane: hit.trap.number,
        node: node_on(hit.host)?,
        peer: node_on(hit.peer),
        point: hit.point,
        sites: Sites::from_bits_retain(hit.site),
    })
}

/// Adds a hit to the history and the script. `fault_us` is the time of the fault that is aimed at it.
pub(super) fn record_hold(hit: &Hit, log: &mut RunLog, now_us: u64, fault_us: Option<u64>) {
    if let Some(call) = system_call(hit) {
        log.hold(hold(hit, &call, now_us, fault_us), &describe(hit, &call));
    }
}

/// Returns the record from which a script can wait for the same call again.
fn hold(hit: &Hit, call: &SystemCall, now_us: u64, fault_us: Option<u64>) -> Hold {
    let gap_us = (hit.at_us - hit.previous_us).saturating_sub(1);
    Hold {
        node: call.node,
        point: call.point,
        at_us: now_us,
        strikes_us: fault_us,
        within_us: (
            hit.at_us - gap_us.min(EARLY_MAX_US),
            now_us + gap_us.clamp(LATE_US.0, LATE_US.1),
        ),
        is_after: hit.trap.is_after,
        thread_us: hit.trap.thread_us,
        connection_us: hit.trap.connection_us,
    }
}

/// Describes a hold for the history: `hold a thread of n2 for 3 ms, before syncing wal/#.wal`.
fn describe(hit: &Hit, call: &SystemCall) -> String {
    let (node, Hit { trap, name, .. }) = (call.node, hit);
    let what = if trap.thread_us > 0 {
        "a thread"
    } else {
        "a connection"
    };
    let when = if trap.is_after { "after" } else { "before" };
    let to = call
        .peer
        .map(|peer| format!(" to {peer}"))
        .unwrap_or_default();
    let time_ms = (trap.thread_us + trap.connection_us) / 1_000;

    format!("hold {what} of {node} for {time_ms} ms, {when} {name}{to}")
}

fn trap_for_trigger(trigger: &CallTrigger) -> Trap {
    let rule = match trigger.filter {
        CallFilter::Rare {
            sites,
            silence_us,
            odds,
        } => Rule::Rare {
            sites: sites.bits(),
            silence_us,
            odds,
        },
        CallFilter::Nth {
            sites,
            silence_us,
            ordinal,
        } => Rule::Nth {
            sites: sites.bits(),
            silence_us,
            ordinal,
        },
        CallFilter::Any { sites, mean_us } => Rule::Any {
            sites: sites.bits(),
            mean_us,
        },
    };

    Trap {
        number: trigger.lane,
        rule,
        spares: trigger.spares.map_or(hosts::NOWHERE, host_of_node),
        only: trigger.only.map(host_of_node),
        is_after: trigger.is_after,
        thread_us: trigger.thread_us,
        connection_us: trigger.connection_us,
    }
}

/// Returns the trap that repeats a hold.
fn trap_for_hold(number: usize, hold: &Hold) -> Trap {
    Trap {
        number,
        rule: Rule::Exact {
            host: host_of_node(hold.node),
            point: hold.point,
            within_us: hold.within_us,
        },
        spares: hosts::NOWHERE,
        only: None,
        is_after: hold.is_after,
        thread_us: hold.thread_us,
        connection_us: hold.connection_us,
    }
}
