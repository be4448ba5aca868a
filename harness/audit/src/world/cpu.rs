//! Adds up where the processor time of an audit in virtual time has gone, and estimates that of a run.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::fs;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use tribunal_engine::plan::script::Script;
use tribunal_virtual_time::cpu::{self, Consumer};
use tribunal_virtual_time::hosts::NOWHERE;

use super::recipe::Recipe;
use crate::platform::hosts::node_on;

/// The unit of the times in `/proc/PID/stat`.
const TICK_MS: u64 = 10;

/// The position of the first time in that file, after the program's name.
const FIRST_TIME: usize = 11;

/// The cost of starting a world and judging it, in system calls.
const WORK_PER_RUN: u64 = 3_000;

/// The percentage of a shared beginning that snapshots save on average.
const SAVED_PERCENT: u64 = 75;

static JUDGES_MS: AtomicU64 = AtomicU64::new(0);

/// The processor time of a process, and of the children that it has waited for.
#[derive(Clone, Copy, Default)]
pub(super) struct ProcessTime {
    own_ms: u64,
    children_ms: u64,
}

impl ProcessTime {
    pub(super) fn read(process: u32) -> Option<Self> {
        let text = fs::read_to_string(format!("/proc/{process}/stat")).ok()?;
        let mut fields = text.rsplit_once(") ")?.1.split(' ').skip(FIRST_TIME);
        let mut ticks = || fields.next()?.parse::<u64>().ok();
        // Each has a time in user mode and one in the kernel.
        Some(Self {
            own_ms: (ticks()? + ticks()?) * TICK_MS,
            children_ms: (ticks()? + ticks()?) * TICK_MS,
        })
    }

    pub(super) fn count_as_judge(self) {
        JUDGES_MS.fetch_add(self.own_ms + self.children_ms, Ordering::Relaxed);
    }
}

/// Returns the processor time of each part of the audit so far, the largest first. Empty if no world was measured.
pub(super) fn cpu_times() -> Vec<(&'static str, Duration)> {
    let mut parts = BTreeMap::new();
    for (consumer, time) in cpu::used() {
        let name = match consumer {
            Consumer::Supervisor => "supervisor",
            Consumer::Setup => "snapshots and setup",
            Consumer::First => "auditor",
            Consumer::Host(NOWHERE) => "other programs",
            Consumer::Host(host) if node_on(host).is_some() => "servers",
            Consumer::Host(_) => "clients",
        };
        *parts.entry(name).or_default() += time;
    }
    if parts.is_empty() {
        return Vec::new();
    }

    let main = ProcessTime::read(std::process::id()).unwrap_or_default();
    parts.insert("search", Duration::from_millis(main.own_ms));
    parts.insert(
        "judge",
        Duration::from_millis(JUDGES_MS.load(Ordering::Relaxed)),
    );

    let mut parts = Vec::from_iter(parts);
    parts.sort_by_key(|(_, time)| Reverse(*time));
    parts
}

/// Estimates the cost of a finished run of a script, in system calls. It must not depend on which snapshots existed.
pub(super) fn work(recipe: &Recipe, script: Option<&Script>) -> u64 {
    let operations = |script: Option<&Script>| script.map_or(0, |it| it.operations.len() as u64);
    let shared = operations(recipe.script.as_ref().filter(|it| it.continues.is_some()));
    let saved_percent = SAVED_PERCENT * shared / operations(script).max(1);

    let calls = recipe.outcome.as_ref().map_or(0, |it| it.calls);
    WORK_PER_RUN + calls * (100 - saved_percent) / 100
}
