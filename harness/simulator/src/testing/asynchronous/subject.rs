//! An async service as a subject of the engine.

use tribunal_checkers::Spec;
use tribunal_engine::judge::obligation::Obligation;
use tribunal_engine::judge::{LINEARIZABILITY, LIVENESS, RunResult};
use tribunal_engine::plan::nemesis::{Capability, Selection};
use tribunal_engine::plan::script::Script;
use tribunal_engine::plan::workload::{self, Entry};
use tribunal_engine::run::coverage::Demands;
use tribunal_engine::subject::{
    Attempt, Description, DisabledFaults, Observed, Repeat, Sampling, Scripted, Subject,
};

use super::plan::{Plan, Rerun};
#[cfg(madsim)]
use super::world::run;

/// The probe for runs in which the faults met a working service.
pub(super) const SERVED_EARLY: &str = "an operation succeeded before the faults ended";

/// The probe for runs in which disk faults can have an effect.
pub(super) const USES_DISK: &str =
    "a node wrote to a file of `asynchronous::fs`, which disk faults need";

/// The probe for runs in which a task panicked without failing the run.
pub(super) const TOLERATED_PANIC: &str = "a task panicked, and that was awaited or allowed";

/// The runs that the shrinking of a failure may try.
const ATTEMPTS_MAX: usize = 1_500;

/// How many seeds of madsim are tried before a part of a script counts as necessary. madsim draws latencies one after
/// another, so removing an operation changes all later ones.
const RESEED_ATTEMPTS: u64 = 6;

/// The engine's view of the user's workload.
static WORKLOAD: Entry = Entry {
    name: "spec",
    model: LINEARIZABILITY,
    ..workload::USUAL
};

#[cfg(not(madsim))]
fn run<S: Spec>(_: &Plan<S>, _: u64, _: Option<&Rerun>) -> (Observed, Script) {
    unreachable!("without madsim, the plan is refused")
}

impl<S: Spec> Subject for Plan<S> {
    fn describe(&self) -> Description {
        let families = self.faults.families();
        let mut needs = families.iter().flat_map(|family| family.needs);
        let needs_disk = needs.any(|need| [Capability::Disk, Capability::Space].contains(need));
        let demands = Demands {
            families,
            longer_faults: "run more seeds, or more operations in each",
            ..Demands::of_simulation(&WORKLOAD)
        };

        Description {
            has_faults: !matches!(self.faults, Selection::None),
            disabled_faults: DisabledFaults::of(
                &self.faults,
                &["clock"],
                "`simulate_async` cannot inject them",
            ),
            sampling: if self.is_search {
                Sampling::Search
            } else {
                Sampling::Always
            },
            checks_liveness: true,
            obligations: Vec::from_iter(
                needs_disk
                    .then_some(USES_DISK)
                    .into_iter()
                    .chain([SERVED_EARLY])
                    .map(Obligation::required_probe),
            ),
            determinism_advice: "take random numbers from `madsim::rand`, keep no state in a `static` between runs, \
                                 and except on Linux add `biased;` to each `tokio::select!`",
            ..Description::new("the service", demands)
        }
    }

    fn repeat(&self) -> Repeat<'_> {
        Repeat::Script(self)
    }

    fn run(&self, seed: u64, _record: bool, _stop: &dyn Fn() -> bool) -> RunResult {
        run(self, seed, None).0.outcomes
    }

    fn observe(&self, seed: u64, _stop: &dyn Fn() -> bool) -> Observed {
        run(self, seed, None).0
    }

    fn command(&self, seed: u64) -> String {
        format!(".seeds({seed}..{})", seed.saturating_add(1))
    }
}

impl<S: Spec> Scripted for Plan<S> {
    fn script(&self, original: &RunResult) -> Option<Script> {
        Some(run(self, original.seed, None).1.split_by_node())
    }

    fn run_script(
        &self,
        original: &RunResult,
        script: &Script,
        attempt: Attempt,
        _: &dyn Fn() -> bool,
    ) -> Option<Observed> {
        let rerun = Rerun {
            script: script.clone(),
            variation: attempt.variation,
            checks_liveness: original.violated == LIVENESS,
        };
        Some(run(self, original.seed, Some(&rerun)).0)
    }

    fn variations(&self) -> u64 {
        RESEED_ATTEMPTS
    }

    fn attempts_max(&self) -> usize {
        ATTEMPTS_MAX
    }
}
