//! Confirms the violation that a search has found, or checks the merges on which a complete one relies.

use std::cell::RefCell;

use tribunal_engine::subject::shrinking;
use tribunal_exploration::{Cut, Progress, SearchPath};
use tribunal_histories::Trace;
use tribunal_simulator::explore::gap;

use super::operations::{Operations, call_of};
use super::table::Table;
use super::{Excuse, Explorer, Searched, Watch, confirm, timing};
use crate::shrink::shrink;

/// The attempts to shrink a counterexample that are made even after the time limit, or if it may prove no bug.
const SHRINK_ATTEMPTS: usize = 100;

/// The most counterexamples that need clock drift and are shrunk. The drift may only be in steps that the failure does not need.
const SHRUNK_MAX: usize = 3;

impl Explorer {
    /// Confirms a violation, or checks the merges of a complete search. Returns the excuse of a doubtful violation.
    pub(super) fn conclude(
        &mut self,
        table: &Table,
        searched: &mut Searched,
        watch: &mut Watch<'_>,
    ) -> anyhow::Result<Option<Excuse>> {
        let found = &mut searched.explored;
        if let Some(path) = found.path.take() {
            if let Some(trace) = confirm::confirm(self.setup.clone(), &path.steps, table) {
                let (trace, excuse) = self.examine(trace, &path, watch)?;
                searched.has_excused |= excuse.is_some();
                match excuse {
                    Some(excuse) => _ = self.doubtful.get_or_insert((trace, excuse)),
                    None => found.counterexample = Some(trace),
                }
                return Ok(excuse);
            }
            let why = format!(
                "new processes did not repeat a violation of {}",
                path.violated
            );
            found.cut = Some(Cut::Misfit(why));
        } else if found.cut.is_none() {
            let mut why = None;
            table.check_merges(&mut || {
                // The watcher would sleep, as it does while other threads search.
                std::thread::current().unpark();
                why = watch(&found.progress, self.statistics().executions);
                why.is_some()
            });
            found.cut = why
                .map(Cut::Stopped)
                .or(gap(true, &found.unanswered))
                .or(gap(found.has_judged(), &[]));
        }

        if self.has_halted() {
            found.cut = Some(Cut::Stopped("the search was interrupted".to_owned()));
        }
        Ok(None)
    }

    /// Shrinks a counterexample, and finds out whether it proves a bug.
    fn examine(
        &mut self,
        trace: Trace,
        path: &SearchPath,
        watch: &mut Watch<'_>,
    ) -> anyhow::Result<(Trace, Option<Excuse>)> {
        let final_read = Operations::of(self.setup.codec.name)
            .final_read
            .and_then(call_of);
        if final_read
            .is_some_and(|read| timing::depends_on_horizon(&self.setup, &path.steps, &read))
        {
            return Ok((trace, Some(Excuse::Horizon)));
        }

        let needs_drift = timing::depends_on_clocks(&trace, &self.setup)?;
        if needs_drift && self.shrunk >= SHRUNK_MAX {
            return Ok((trace, Some(Excuse::ClockDrift)));
        }

        let watch = RefCell::new((watch, 0));
        let stop = || {
            let (watch, attempts) = &mut *watch.borrow_mut();
            *attempts += 1;
            std::thread::current().unpark();
            let is_over = watch(&Progress::default(), self.executions()).is_some() || needs_drift;
            (self.interrupted)() || is_over && *attempts > SHRINK_ATTEMPTS
        };
        let budget = shrinking::Budget {
            work_max: u64::MAX,
            ..shrinking::Budget::until(&stop)
        };
        let shrunk = shrink(&trace, self.setup.folder.clone(), budget)?.trace;
        self.shrunk += 1;

        Ok(if !timing::depends_on_clocks(&shrunk, &self.setup)? {
            (shrunk, None)
        } else if needs_drift {
            (shrunk, Some(Excuse::ClockDrift))
        } else {
            (trace, None)
        })
    }
}
