//! Without `/proc`, a program is never known to be idle. A stepped run refuses to start, and a run in real time does
//! not depend on it.

use std::time::Duration;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ProgramActivity {
    Running,
    Polling,
    Idle,
}

#[derive(Debug, Default)]
pub(crate) struct QuiescenceProbe {
    pub(crate) timer: Option<String>,
    pub(crate) idle: Vec<Blocked>,
    pub(crate) threads: Vec<Blocked>,
    pub(crate) before: Option<Vec<Blocked>>,
}

#[derive(Debug)]
pub(crate) struct Blocked {
    pub(crate) is_listening: bool,
    pub(crate) has_timer: bool,
}

impl QuiescenceProbe {
    pub(crate) fn of(_process: i32) -> Self {
        Self::default()
    }

    pub(crate) fn activity(&mut self) -> ProgramActivity {
        ProgramActivity::Running
    }

    pub(crate) fn idle_for(&self) -> Option<Duration> {
        None
    }

    pub(crate) fn cpu_time(&self) -> Duration {
        Duration::ZERO
    }
}
