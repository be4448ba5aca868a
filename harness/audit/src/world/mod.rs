//! Audits in virtual time. Each run has its own world, in which this program audits as in real time.
//!
//! `tribunal audit maelstrom --virtual --seeds 0..3 … -- ./node.py` starts three worlds. In the second, the same
//! command runs again with `TRIBUNAL_WORLD=0:1`: the first plan under seed 1. It starts the nodes, calls them, injects
//! faults, and writes what clients saw to a file. Another process judges that file outside the world. Such a run takes
//! a few real seconds for 30 virtual ones. It can be repeated exactly: the world's [`Recipe`] is kept, and `tribunal
//! replay` uses it.

mod attempts;
mod describe;
mod heard;
mod inner;
mod inputs;
mod outcomes;
mod places;
mod processes;
mod recipe;
mod replay;
mod script;
mod shrink;
mod trial;

use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use tribunal_engine::coverage::Demands;
use tribunal_engine::experiment::{DeterminismCheck, Experiment, Pace};
use tribunal_engine::finding::{Finding, LesserRun, Shrinking};
use tribunal_engine::investigation::{Case, Investigation};
use tribunal_engine::judge::Outcomes;
use tribunal_engine::story::Story;
use tribunal_engine::workload;
use tribunal_histories::NodeId;

use crate::server::TIME_WAS_REAL;
use attempts::Attempts;
pub use inner::{JudgedApart, inner_run, is_in_world};
pub use places::{host_of_clients, host_of_node, node_on};
use processes::live;
pub use processes::{can_run_worlds, worlds_have_disks};
use recipe::Recipe;
pub use recipe::{ARGUMENTS, probe_disks_here, probe_here, run_here};
pub use replay::replay;
use replay::{messages, replay_command};
use script::Script;
pub use script::{as_scripted, keep_script};
use shrink::{Shrinker, Smallest};
pub use trial::FirstRun;

/// A plan whose runs each have their own world.
#[derive(Clone, Debug)]
pub struct InVirtualTime<E> {
    /// The plan for the program in the world.
    plan: E,
    /// Its position among all plans.
    place: usize,
    /// The folder that contains a folder for each seed.
    folder: PathBuf,
    /// The virtual time after which a run is given up.
    limit: Duration,
    /// The run that showed whether virtual time works for the subject, until the run of its seed is asked for.
    tried: Arc<Mutex<Option<Outcomes>>>,
}

/// Returns the same plans, but with a world for each run. A run is given up after `limit` of virtual time. `folder`
/// will contain a folder for each seed.
pub fn in_virtual_time<E: Experiment>(
    plans: Vec<E>,
    folder: &Path,
    limit: Duration,
) -> Vec<InVirtualTime<E>> {
    let plans = plans.into_iter().enumerate();
    let in_world = |(place, plan)| InVirtualTime {
        plan,
        place,
        folder: folder.to_owned(),
        limit,
        tried: Arc::default(),
    };
    plans.map(in_world).collect()
}

impl<E: Experiment> InVirtualTime<E> {
    /// Runs a world whose folder is in `folder`, and has the run judged. The error says why there is no verdict.
    fn live(
        &self,
        seed: u64,
        script: Option<&Script>,
        parent: &Path,
        stop: &dyn Fn() -> bool,
    ) -> Result<Outcomes, String> {
        let recipe = Recipe::of_this_command(format!("{}:{seed}", self.place), seed, self.limit);
        let mut recipe = recipe.map_err(|error| error.to_string())?;
        recipe.script = script.cloned();
        live(&mut recipe, &parent.join(seed.to_string()), stop)
    }
}

impl<E: Experiment> Experiment for InVirtualTime<E> {
    const IS_OURS: bool = E::IS_OURS;

    fn subject(&self) -> &'static str {
        self.plan.subject()
    }

    fn workload(&self) -> &'static workload::Entry {
        self.plan.workload()
    }

    fn pace(&self) -> Pace {
        Pace::VirtualTime
    }

    fn is_fair_weather(&self) -> bool {
        self.plan.is_fair_weather()
    }

    fn demands(&self) -> Demands {
        self.plan.demands()
    }

    fn beside(&self, process: u32) -> Option<NodeId> {
        self.plan.beside(process)
    }

    fn describe_node(&self, seed: u64, node: NodeId) -> (String, String) {
        self.plan.describe_node(seed, node)
    }

    fn run(&self, seed: u64, _record: bool, stop: &dyn Fn() -> bool) -> Outcomes {
        let mut tried = self.tried.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(outcomes) = tried.take_if(|tried| tried.seed == seed) {
            return outcomes;
        }
        drop(tried);
        let lived = self.live(seed, None, &self.folder, stop);
        lived.unwrap_or_else(|why| outcomes::none(seed, why))
    }

    fn second(&self, seed: u64, every: u64) -> Option<DeterminismCheck<Self>> {
        let is_twice = every > 0 && seed.is_multiple_of(every);
        is_twice.then(|| DeterminismCheck {
            experiment: self.clone(),
            on_other_runtime: false,
        })
    }

    fn investigate(_: Case<'_, Self>, _: &dyn Fn() -> bool) -> anyhow::Result<Investigation> {
        anyhow::bail!("a run of real processes has no steps that could be taken again")
    }

    fn unrecorded(&self, outcomes: &Outcomes, history: &Path) -> Finding {
        let folder = self.folder.join(outcomes.seed.to_string());
        let mut finding = self.plan.unrecorded(outcomes, history);
        finding.because.retain(|sentence| sentence != TIME_WAS_REAL);
        finding.seed_command = self.command(outcomes.seed);
        finding.replay_command = Some(replay_command(&folder));
        finding
    }

    fn lesser(
        &self,
        outcomes: &Outcomes,
        stop: &dyn Fn() -> bool,
        tell: &dyn Fn(&str),
    ) -> Option<(Shrinking, Outcomes)> {
        let whole = Script::take(&self.folder.join(outcomes.seed.to_string())).ok()?;
        let attempts = Attempts::new(self, outcomes.seed);
        let run = |script: &Script, stop: &dyn Fn() -> bool| attempts.run(script, stop);
        let mut shrinker = Shrinker {
            run: &run,
            like: outcomes,
            stop,
            tell,
            tried: 0,
        };
        let smallest = shrinker.shrink(&whole);
        let tried = shrinker.tried;
        let Smallest {
            script,
            run,
            is_minimal,
        } = smallest?;
        let folder = attempts.keep(&run.folder).ok()?;
        let shrinking = Shrinking {
            from: whole.operations.len(),
            to: script.operations.len(),
            tried,
            minimal: is_minimal,
            run: Some(LesserRun {
                faults: (whole.fault_starts().len(), script.fault_starts().len()),
                command: replay_command(&folder),
            }),
        };
        Some((shrinking, run.outcomes))
    }

    fn overheard(&self, outcomes: &Outcomes, stop: &dyn Fn() -> bool) -> Option<Story> {
        let folders = [
            format!("{}-smaller", outcomes.seed),
            outcomes.seed.to_string(),
        ];
        let folders = folders.map(|name| self.folder.join(name));
        let folder = folders.iter().find(|folder| folder.exists())?;
        let messages = messages(folder, stop).ok()?;
        let ends = messages
            .iter()
            .flat_map(|message| [message.from, message.to]);
        let nodes = NodeId::all(ends.filter_map(node_on).max()?.index() + 1);
        let names: Vec<_> = nodes
            .map(|node| self.describe_node(outcomes.seed, node).0)
            .collect();
        heard::story(&outcomes.history, &outcomes.verdict, &messages, &names)
    }

    fn command(&self, seed: u64) -> String {
        self.plan
            .command(seed)
            .replacen(" --real-time", " --virtual", 1)
    }
}
