//! Audits in virtual time. Each run has its own world, in which this program audits as in real time.
//!
//! `tribunal audit maelstrom --virtual-time --seeds 0..3 … -- ./node.py` starts three worlds. In the second, the same
//! command runs again with `TRIBUNAL_WORLD=0:1`: the first plan under seed 1. It starts the nodes, calls them, injects
//! faults, and writes what clients saw to a file. Another process judges that file outside the world. Such a run takes
//! a few real seconds for 30 virtual ones. It can be repeated exactly: the world's [`Recipe`] is kept, and `tribunal
//! replay` uses it.

mod describe;
mod environment;
mod inner;
mod inputs;
mod moved;
mod outcomes;
mod places;
mod processes;
mod recipe;
mod replay;
mod script;
mod snapshots;
mod story;
mod trial;

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use tribunal_engine::judge::Outcomes;
use tribunal_engine::script::{Attempt, Script, Scripted};
use tribunal_engine::story::Story;
use tribunal_engine::subject::{Artifacts, Description, Repeat, Subject};
use tribunal_histories::NodeId;

pub use inner::{JudgedApart, inner_run, is_in_world};
pub(crate) use places::{host_of_clients, host_of_node, node_on};
use processes::live;
pub use processes::{can_run_worlds, worlds_have_disks};
use recipe::Recipe;
pub use recipe::{ARGUMENTS, probe_disks_here, probe_here, recorded_world};
pub use replay::replay;
use replay::{messages, replay_command};
use script::take_script;
pub(crate) use script::{as_scripted, keep_script};
pub use trial::FirstRun;
pub use tribunal_virtual_time::{Branch, Outcome};

/// A plan whose runs each have their own world.
#[derive(Clone, Debug)]
pub struct InVirtualTime<E> {
    /// The plan for the program in the world.
    plan: E,
    /// Its position among all plans.
    place: usize,
    /// The folder that contains a folder for each seed.
    folder: PathBuf,
    /// The virtual time after which a run is aborted.
    limit: Duration,
    /// The run that showed whether virtual time works for the subject, until the run of its seed is asked for.
    tried: Arc<Mutex<Option<Outcomes>>>,
}

/// Returns the same plans, but with a world for each run. A run is aborted after `limit` of virtual time. `folder`
/// will contain a folder for each seed.
pub fn in_virtual_time<E: Subject>(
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

impl<E: Subject> InVirtualTime<E> {
    /// Returns the folder for the attempts to shrink a run.
    fn attempts_folder(&self, seed: u64) -> PathBuf {
        self.folder.join(format!("{seed}-tries"))
    }

    /// Returns the folder of the smallest run that fails.
    fn shrunk_folder(&self, seed: u64) -> PathBuf {
        self.folder.join(format!("{seed}-smaller"))
    }

    /// Runs a world whose folder is in `folder`, and has the run judged. The error says why there is no verdict.
    fn live(
        &self,
        seed: u64,
        script: Option<&Script>,
        patience: Option<Duration>,
        parent: &Path,
        stop: &dyn Fn() -> bool,
    ) -> Result<Outcomes, String> {
        let recipe = Recipe::of_this_command(format!("{}:{seed}", self.place), seed, self.limit);
        let mut recipe = recipe.map_err(|error| error.to_string())?;
        recipe.script = script.cloned();
        recipe.patience = patience;
        live(&mut recipe, &parent.join(seed.to_string()), stop)
    }
}

impl<E: Subject> Subject for InVirtualTime<E> {
    fn describe(&self) -> Description {
        Description {
            determinism_advice: "the programs depend on something that virtual time does not control",
            ..self.plan.describe()
        }
    }

    fn repeat(&self) -> Repeat<'_> {
        Repeat::Script(self)
    }

    fn run(&self, seed: u64, _record: bool, stop: &dyn Fn() -> bool) -> Outcomes {
        let mut tried = self.tried.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(outcomes) = tried.take_if(|tried| tried.seed == seed) {
            return outcomes;
        }
        drop(tried);

        let lived = self.live(seed, None, None, &self.folder, stop);
        lived.unwrap_or_else(|why| outcomes::none(seed, why))
    }

    fn command(&self, seed: u64) -> String {
        self.plan.command(seed)
    }

    fn describe_node(&self, seed: u64, node: NodeId) -> (String, String) {
        self.plan.describe_node(seed, node)
    }

    fn artifacts(&self, run: &Outcomes) -> Artifacts {
        Artifacts {
            recording: Some(self.folder.join(run.seed.to_string())),
            ..self.plan.artifacts(run)
        }
    }
}

impl<E: Subject> Scripted for InVirtualTime<E> {
    fn script(&self, run: &Outcomes) -> Option<Script> {
        take_script(&self.folder.join(run.seed.to_string())).ok()
    }

    fn run_script(
        &self,
        original: &Outcomes,
        script: &Script,
        attempt: Attempt,
        stop: &dyn Fn() -> bool,
    ) -> Option<Outcomes> {
        let parent = self
            .attempts_folder(original.seed)
            .join(attempt.number.to_string());
        self.live(original.seed, Some(script), None, &parent, stop)
            .ok()
    }

    fn attempts_max(&self) -> usize {
        crate::embedded::attempts_max()
    }

    fn keep(&self, seed: u64, attempt: Option<Attempt>) -> Option<String> {
        snapshots::release();
        let (attempts, shrunk) = (self.attempts_folder(seed), self.shrunk_folder(seed));
        let recording = attempt.map(|attempt| attempts.join(format!("{}/{seed}", attempt.number)));
        let is_kept = recording.is_some_and(|recording| fs::rename(recording, &shrunk).is_ok());
        // A folder that remains does no harm.
        let _ = fs::remove_dir_all(attempts);
        is_kept.then(|| replay_command(&shrunk))
    }

    fn story(&self, run: &Outcomes, stop: &dyn Fn() -> bool) -> Option<Story> {
        let folders = [
            self.shrunk_folder(run.seed),
            self.folder.join(run.seed.to_string()),
        ];
        let messages = messages(folders.iter().find(|folder| folder.exists())?, stop).ok()?;

        let hosts = messages
            .iter()
            .flat_map(|message| [message.from, message.to]);
        let nodes = NodeId::all(hosts.filter_map(node_on).max()?.index() + 1);
        let names: Vec<_> = nodes
            .map(|node| self.describe_node(run.seed, node).0)
            .collect();
        story::story(&run.history, &run.verdict, &messages, &names)
    }
}
