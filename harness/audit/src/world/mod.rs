//! Audits in virtual time. Each run has its own world, in which this program audits as in real time.
//!
//! An audit of seeds 0 to 2 starts three worlds. In the second, this program gets the audit's plan and seed 1
//! (`inner`). It starts the nodes, calls them, injects faults, and writes what clients saw to a file. Another process
//! judges that file outside the world. Such a run takes a few real seconds for 30 virtual ones. It can be repeated
//! exactly: the world's [`Recipe`] is kept, and `tribunal replay` uses it.

mod cache;
mod calendar;
pub mod child;
pub mod copies;
mod cpu;
mod environment;
pub mod feedback;
mod inner;
mod input;
mod inputs;
mod inspect;
mod migration;
mod moved;
mod outcomes;
mod processes;
mod recipe;
mod replay;
mod rounds;
mod script;
pub mod snapshots;
mod spool;
mod steering;
mod trial;
mod value_probe;
mod versions;

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::time::Duration;

use serde_json::Value as Json;
use tribunal_checkers::{Answer, Verdict};
use tribunal_engine::judge::evidence::{ErrorLine, ErrorLines};
use tribunal_engine::judge::{LIVENESS, RunResult};
use tribunal_engine::plan::affinity::Affinity;
use tribunal_engine::plan::choices::SeedChoices;
use tribunal_engine::plan::declarations::Declarations;
use tribunal_engine::plan::lineage::Lineage;
use tribunal_engine::plan::nemesis::{Fault, RoundScript, Timers};
use tribunal_engine::plan::script::Script;
use tribunal_engine::search::guide::Corpus;
use tribunal_engine::subject::{
    Artifacts, Attempt, Description, Observed, Repeat, Sampling, Scripted, Subject,
};
use tribunal_engine::util::date::Date;
use tribunal_engine::util::log;
use tribunal_histories::{History, NodeId};
use tribunal_report::progress::note;
use tribunal_session::sweep::Programs;
use tribunal_virtual_time::{BLOCKED, REFUSED_CALLS};

pub use cache::BaselineCache;
pub use calendar::choose_date;
use copies::FreshCopy;
pub use environment::Environment;
pub use inner::{INNER_RUN, InnerRun, JudgedApart};
pub use input::RunInput;
pub use inspect::{Inspected, Progress, Request, inspect};
pub use outcomes::JudgedRun;
pub use processes::can_run_worlds;
use processes::{examine_fresh_copy, run_and_judge};
use recipe::Recipe;
pub use recipe::environment;
pub use recipe::{
    RecordedAudit, changed_parameters, opened_files, probe_here, recorded_audit, recorded_world,
};
pub use replay::{Likeness, Replay, replay, replay_with, timeline};
use replay::{replay_command, timeline_with};
pub use script::{Machines, Playback};
use script::{read_script, take_script};
pub(crate) use spool::{Spool, Unfinished};
pub use steering::Steering;
pub use trial::{FirstRun, Unfit, keep_logs};
pub use tribunal_virtual_time::inspection::Target;
pub use tribunal_virtual_time::{Branch, Outcome};
use value_probe::Probed;
pub(crate) use value_probe::{ValueLimit, ValueProbe};
pub use versions::versions;

use crate::Sources;
use crate::date::DEFAULT_DATE;
pub use crate::digests::digest_of;
use crate::programs::ProgramWatch;

/// The subfolder of a run folder for the data and the logs of nodes.
pub const NODES: &str = "nodes";

/// Measures the programs of worlds for a report.
pub const PROGRAMS: Programs = Programs {
    versions,
    cpu_times: cpu::cpu_times,
};

/// The time from the end of a warm-up to the first branch. Operations that were in flight end meanwhile.
const AFTER_WARM_UP: Duration = Duration::from_millis(20);

/// The most virtual time that a warm-up can take, apart from waiting for a node to start.
const WARM_UP_MAX: Duration = Duration::from_secs(300);

/// The most system calls of a run that stalls, and is repeated for the timeline of a report. Most of them only wait.
const STALL_CALLS_MAX: u64 = 250_000;

/// What all worlds of an audit get, besides their seeds.
#[derive(Clone, Debug)]
pub struct AuditInput {
    /// The serialized options, from which a world plans its run.
    pub options: Json,
    pub sources: Sources,
    pub date: Date,
    /// The machine's date, if the audit could have chosen that instead.
    pub today: Option<Date>,
    pub programs: Arc<ProgramWatch>,
    pub cache: Option<BaselineCache>,
}

impl AuditInput {
    /// Returns the input of an audit without a subject file, at the default date.
    pub fn new(options: Json, programs: Arc<ProgramWatch>) -> Self {
        Self {
            options,
            sources: Sources::default(),
            date: DEFAULT_DATE,
            today: None,
            programs,
            cache: None,
        }
    }
}

type FreshCopies = BTreeMap<Vec<(String, String)>, FreshCopy>;

/// A plan whose runs each have their own world.
#[derive(Clone, Debug)]
pub struct InVirtualTime<E> {
    input: AuditInput,
    plan: E,
    /// Its position among all plans.
    index: usize,
    /// The folder that contains a folder for each seed.
    folder: PathBuf,
    /// The virtual time after which a run is aborted.
    limit: Duration,
    call_budget: Option<u64>,
    /// The arguments that lead this program to the audit.
    arguments: Vec<String>,
    /// The run that showed whether virtual time works for the subject, until the run of its seed is asked for.
    tried: Arc<Mutex<Option<Observed>>>,
    /// The corpus of earlier searches, if this is a search.
    corpus: Option<Arc<Corpus>>,
    /// The number of scripts that may run at a time.
    jobs: usize,
    /// The fresh copies that have been examined, by the values of their parameters. `None` if the plan needs none.
    fresh_copies: Option<Arc<Mutex<FreshCopies>>>,
    value_limit: ValueLimit,
    /// The result of its probe.
    probed: Arc<OnceLock<Probed>>,
}

impl<E> Drop for InVirtualTime<E> {
    /// Waits for the holders of snapshots, so that their processor time counts as this program's.
    fn drop(&mut self) {
        snapshots::release();
    }
}

/// How a run differs from the plain run of its seed.
#[derive(Clone, Copy, Default)]
struct Extras<'a> {
    script: Option<(&'a Script, Attempt)>,
    patience: Option<Duration>,
    is_trial: bool,
    date: Option<Date>,
}

/// Returns the same plans, but with a world for each run. A run is aborted after `limit` of virtual time. `folder`
/// will contain a folder for each seed of the first workload, and a subfolder for each other workload.
pub fn in_virtual_time<E: JudgedApart>(
    input: &AuditInput,
    plans: Vec<E>,
    folder: &Path,
    limit: Duration,
) -> Vec<InVirtualTime<E>> {
    let workloads = Vec::from_iter(plans.iter().map(|it| it.describe().workload().name));
    let in_world = |(index, plan): (usize, E)| InVirtualTime {
        fresh_copies: plan.has_copies().then(Arc::default),
        call_budget: plan.call_budget(),
        arguments: plan.leading_arguments().to_vec(),
        value_limit: plan.value_limit(),
        probed: Arc::default(),
        input: input.clone(),
        plan,
        index,
        folder: if workloads[index] == workloads[0] {
            folder.to_owned()
        } else {
            folder.join(workloads[index])
        },
        limit,
        tried: Arc::default(),
        corpus: None,
        jobs: 1,
    };
    plans.into_iter().enumerate().map(in_world).collect()
}

/// Returns the subfolder of a run folder that has the seeds of a workload.
pub fn seeds_folder(run: &Path, workload: Option<&str>) -> PathBuf {
    let nodes = run.join(NODES);
    let separate = workload.map(|name| nodes.join(name));
    separate.filter(|it| it.is_dir()).unwrap_or(nodes)
}

/// Sets the number of parallel runs for shrinking and for kept failures.
pub fn limit_jobs<E>(plans: &mut [InVirtualTime<E>], jobs: usize) {
    for plan in plans {
        plan.jobs = jobs;
    }
}

/// Makes a sweep over these plans a search that continues from a corpus.
pub fn as_search<E>(plans: &mut [InVirtualTime<E>], corpus: Corpus) {
    let corpus = Arc::new(corpus);
    // A search gives each seed to only one workload.
    let folder = plans[0].folder.clone();
    for plan in plans {
        plan.folder.clone_from(&folder);
        plan.corpus = Some(Arc::clone(&corpus));
    }
}

/// Returns the branches of a seed. A quarter of them also change the order of threads and the latencies. In the others,
/// the nodes repeat what they did until a fault interferes, so the faults can be aimed at that. `script` is that of
/// a warm run.
fn branches_of(lineage: &Lineage, script: Option<&Script>, value_bytes_max: u64) -> Vec<Branch> {
    // Without a script, the world adds the length of the warm-up itself.
    let origin = match script.map(|it| it.warm_up) {
        Some(Some(end)) => Duration::from_micros(end.at_us),
        Some(None) => return Vec::new(),
        None => Duration::ZERO,
    };
    let first = lineage.seed_after_warm_up().map(|seed| Branch {
        after: origin + AFTER_WARM_UP,
        seed: Some(seed),
        note: format!("{seed} {value_bytes_max}"),
    });
    let earliest = first.as_ref().map_or(Duration::ZERO, |it| it.after);

    let branch = |(after_us, seed): (u64, u64)| Branch {
        after: earliest.max(origin + Duration::from_micros(after_us)),
        seed: SeedChoices::of(seed).reseeds_world.then_some(seed),
        note: seed.to_string(),
    };
    first
        .into_iter()
        .chain(lineage.branches().into_iter().map(branch))
        .collect()
}

/// Returns the script that the world of an attempt begins with, and adds the attempt's branches.
fn of_attempt(script: &Script, attempt: Attempt, branches: &mut Vec<Branch>) -> Script {
    if attempt.variation > 0 {
        let after = Duration::from_micros(attempt.shared_us);
        branches.retain(|branch| branch.after < after);
        branches.push(Branch {
            after,
            seed: Some(attempt.variation),
            note: String::new(),
        });
    }

    let mut script = script.clone();
    script::split(&mut script, attempt.shared_us, branches);
    script
}

/// Gives the lines of a world, which knows only the root of its seed, the whole seed.
fn set_seed(lines: &mut ErrorLines, seed: u64) {
    let old = std::mem::take(lines);
    lines.extend(old.iter().cloned().map(|line| ErrorLine { seed, ..line }));
}

impl<E: Subject> InVirtualTime<E> {
    /// Returns the folder of the run that a report shows.
    fn shown_folder(&self, seed: u64) -> PathBuf {
        let shrunk = Some(self.shrunk_folder(seed)).filter(|folder| folder.exists());
        shrunk.unwrap_or_else(|| self.folder.join(seed.to_string()))
    }

    /// Returns the folder for the attempts to shrink a run.
    fn attempts_folder(&self, seed: u64) -> PathBuf {
        self.folder.join(format!("{seed}-tries"))
    }

    fn attempt_folder(&self, seed: u64, attempt: Attempt) -> PathBuf {
        self.attempts_folder(seed)
            .join(format!("{}/{seed}", attempt.number))
    }

    /// Returns the folder of the smallest run that fails.
    fn shrunk_folder(&self, seed: u64) -> PathBuf {
        self.folder.join(format!("{seed}-smaller"))
    }

    /// Returns the size of the largest value that the subject accepts.
    fn value_bytes_max(&self, stop: &dyn Fn() -> bool) -> u64 {
        let probe = match &self.value_limit {
            ValueLimit::Known(bytes) => return *bytes,
            ValueLimit::Probed(probe) => probe,
        };
        let probed = self.probed.get_or_init(|| {
            let (script, folder) = (
                probe.script(),
                self.folder.join(format!("values-{}", self.index)),
            );
            let attempt = Attempt {
                number: 0,
                variation: 0,
                shared_us: 0,
            };
            let extras = Extras {
                script: Some((&script, attempt)),
                is_trial: true,
                ..Extras::default()
            };
            let run = self.run_and_judge(0, extras, &folder, stop);

            // A folder that remains does no harm.
            let _ = fs::remove_dir_all(folder);
            run.map(|run| probe.judge(&run.outcomes.history, &run.outcomes.verdict))
                .unwrap_or_default()
        });
        probed.bytes_max
    }

    fn fresh_folder(&self) -> PathBuf {
        self.folder.join(format!("fresh-{}", self.index))
    }

    /// Calls a function with the fresh copy that has these parameters. No other run gets any copy meanwhile.
    fn with_fresh_copy<T>(
        &self,
        parameters: Vec<(String, String)>,
        visit: impl FnOnce(&mut FreshCopy) -> T,
    ) -> T {
        let Some(copies) = &self.fresh_copies else {
            return visit(&mut FreshCopy::Absent);
        };
        let mut copies = copies.lock().unwrap_or_else(PoisonError::into_inner);
        let copy = copies.entry(parameters);
        visit(copy.or_insert(FreshCopy::Pending))
    }

    /// Returns what a fresh copy has shown. The first run that asks examines it, and the others wait for that.
    fn fresh_copy(&self, recipe: &Recipe, stop: &dyn Fn() -> bool) -> Result<FreshCopy, String> {
        self.with_fresh_copy(recipe.parameters().to_vec(), |copy| {
            if matches!(copy, FreshCopy::Pending) {
                let cache = self.input.cache.as_ref();
                (*copy, _) = examine_fresh_copy(recipe, cache, &self.fresh_folder(), stop)?;
            }
            Ok(copy.clone())
        })
    }

    /// Returns whether a run was compared with the fresh copy of an earlier audit, and a new copy differs from that.
    fn had_stale_copy(&self, recipe: &Recipe, stop: &dyn Fn() -> bool) -> Result<bool, String> {
        let Some(cache) = self.input.cache.as_ref().filter(|_| !stop()) else {
            return Ok(false);
        };

        self.with_fresh_copy(recipe.parameters().to_vec(), |copy| {
            if cache.distrust(recipe) {
                (*copy, _) = examine_fresh_copy(recipe, None, &self.fresh_folder(), stop)?;
            }
            Ok(*copy != recipe.fresh_copy)
        })
    }

    /// Runs a seed in its own folder.
    fn run_with(&self, seed: u64, extras: Extras<'_>, stop: &dyn Fn() -> bool) -> Observed {
        let judged = self.run_and_judge(seed, extras, &self.folder, stop);
        let run = judged.unwrap_or_else(|why| outcomes::none(seed, why).run);
        self.unless_due_to_date(run, stop)
    }

    /// Returns the recipe of a seed, without its script, its branches and its fresh copy.
    fn recipe(&self, seed: u64, extras: &Extras<'_>) -> Result<Recipe, String> {
        let lineage = Lineage::of(seed);
        let is_warm = lineage.warm_up().is_some() && self.plan.describe().can_warm_up;
        let run = InnerRun {
            audit: self.input.options.clone(),
            plan: self.index,
            seed: lineage.root,
            warm: is_warm.then_some(0),
            clients: extras.script.and_then(|it| it.0.clients),
            parameters: self.plan.parameters_of(seed, extras.script.map(|it| it.0)),
            ..InnerRun::default()
        };
        let limit = if is_warm {
            self.limit + WARM_UP_MAX + Duration::from_micros(Timers::EXTENSION_MAX_US)
        } else {
            self.limit
        };

        let recipe = Recipe::new(&self.input, &self.arguments, run, seed, limit);
        let mut recipe = recipe.map_err(|error| error.to_string())?;
        recipe.is_trial = extras.is_trial;
        recipe.date = extras.date.unwrap_or(recipe.date);
        recipe.patience = extras.patience.or(Some(trial::PATIENCE));
        recipe.call_budget = self.call_budget;
        Ok(recipe)
    }

    /// Runs a world whose folder is in `parent`, and has the run judged. The error says why there is no verdict.
    fn run_and_judge(
        &self,
        seed: u64,
        extras: Extras<'_>,
        parent: &Path,
        stop: &dyn Fn() -> bool,
    ) -> Result<Observed, String> {
        let _span = log::enter_attempt(seed, extras.script.map(|it| it.1.number));
        let lineage = Lineage::of(seed);
        let root = lineage.root;
        let mut recipe = self.recipe(seed, &extras)?;
        let is_warm = recipe.is_warm();
        let needs_limit = is_warm
            && extras.script.is_none()
            && lineage
                .seed_after_warm_up()
                .is_some_and(|it| SeedChoices::of(it).has_large_values);
        let value_bytes_max = if needs_limit {
            self.value_bytes_max(stop)
        } else {
            0
        };
        let script = extras.script.map(|it| it.0);
        recipe.branches = branches_of(&lineage, script.filter(|_| is_warm), value_bytes_max);
        recipe.script = extras
            .script
            .map(|(script, attempt)| of_attempt(script, attempt, &mut recipe.branches));
        recipe.fresh_copy = self.fresh_copy(&recipe, stop)?;

        // Programs must not see a difference before the first branch, not even in their paths. So a world knows only the
        // root of its seed, and its folder is renamed afterwards.
        let (folder, running_dir) = (
            parent.join(seed.to_string()),
            parent.join(format!("{seed}-running")),
        );
        let inner = if root == seed {
            folder.clone()
        } else {
            running_dir.join(root.to_string())
        };
        let mut judged = run_and_judge(&mut recipe, &inner, stop);
        if let Ok(judged) = &mut judged {
            // The folder of an attempt is moved or removed later. Reports link to the one that is kept.
            let kept = extras.script.is_none().then_some(&*folder);
            outcomes::replace_folder(&mut judged.run.outcomes.verdict, &inner, kept);
        }
        if root != seed {
            // The seed may have run before, for a kept failure or to check determinism.
            let _ = fs::remove_dir_all(&folder);
            fs::rename(&inner, &folder).map_err(|error| error.to_string())?;
            // These lists exist only if they have entries, and a folder that remains does no harm.
            for name in [BLOCKED, REFUSED_CALLS] {
                let _ = fs::rename(running_dir.join(name), parent.join(name));
            }
            let _ = fs::remove_dir_all(running_dir);
        }

        let feedback = feedback::take(&folder);
        self.input.programs.add_opened(recipe.opened());
        let mut run = self.input.programs.check(judged?.run);
        let has_passed = run.outcomes.verdict.answer() == Answer::Valid
            && run.evidence.symptoms().next().is_none();
        if !has_passed && self.had_stale_copy(&recipe, stop)? {
            // A folder that remains does no harm.
            let _ = fs::remove_dir_all(&folder);
            return self.run_and_judge(seed, extras, parent, stop);
        }

        (run.outcomes.seed, run.feedback) = (seed, feedback);
        let probed = self.probed.get().filter(|_| needs_limit);
        run.evidence
            .omit_all(probed.and_then(|it| it.symptom.clone()));
        run.evidence.add_parameters(recipe.parameters());
        run.feedback.work = cpu::work(&recipe, script);
        run.feedback.has_failed = run.outcomes.verdict.answer() == Answer::Invalid;

        set_seed(&mut run.evidence.error_lines, seed);
        Ok(run)
    }
}

impl<E: Subject> Subject for InVirtualTime<E> {
    fn describe(&self) -> Description {
        Description {
            determinism_advice: "the programs depend on something that virtual time does not control",
            sampling: if self.corpus.is_some() {
                Sampling::Search
            } else {
                Sampling::Always
            },
            ..self.plan.describe()
        }
    }

    fn repeat(&self) -> Repeat<'_> {
        Repeat::Script(self)
    }

    fn run(&self, seed: u64, _record: bool, stop: &dyn Fn() -> bool) -> RunResult {
        self.observe(seed, stop).outcomes
    }

    /// Makes the run of a seed, unless it was made before the sweep.
    fn observe(&self, seed: u64, stop: &dyn Fn() -> bool) -> Observed {
        let mut tried = self.tried.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(run) = tried.take_if(|tried| tried.outcomes.seed == seed) {
            return run;
        }
        drop(tried);

        self.run_with(seed, Extras::default(), stop)
    }

    fn corpus(&self) -> Corpus {
        self.corpus.as_deref().cloned().unwrap_or_default()
    }

    fn drawn_parameters(&self, seed: u64) -> Vec<(String, String)> {
        self.plan.drawn_parameters(seed)
    }

    fn command(&self, seed: u64) -> String {
        let command = self.plan.command(seed);
        match self.input.date {
            DEFAULT_DATE => command,
            date => format!("{command} --date {date}"),
        }
    }

    fn describe_node(&self, seed: u64, node: NodeId) -> (String, String) {
        let (name, logs) = self.plan.describe_node(seed, node);
        let workload = self.plan.describe().workload().name;
        if self.folder.ends_with(workload) {
            return (name, format!("see nodes/{workload}/{seed}"));
        }
        (name, logs)
    }

    fn can_inject(&self, fault: &Fault) -> bool {
        self.plan.can_inject(fault)
    }

    fn check_again(
        &self,
        run: &RunResult,
        checker: &str,
        history: &History,
        stop: &dyn Fn() -> bool,
    ) -> Option<Verdict> {
        self.plan.check_again(run, checker, history, stop)
    }

    fn remove_files(&self, seed: u64) {
        // A folder that remains does no harm.
        let _ = fs::remove_dir_all(self.folder.join(seed.to_string()));
    }

    fn artifacts(&self, run: &RunResult) -> Artifacts {
        let folder = self.shown_folder(run.seed);
        Artifacts {
            logs: Some(folder.clone()).filter(|folder| folder.exists()),
            recording: Some(folder),
            ..self.plan.artifacts(run)
        }
    }

    fn timeline(
        &self,
        run: &RunResult,
        stop: &dyn Fn() -> bool,
    ) -> Option<tribunal_engine::run::events::Timeline> {
        let folder = self.shown_folder(run.seed);
        let calls = || Some(Recipe::read(&folder).ok()?.outcome?.calls);
        if run.violated == LIVENESS && calls() > Some(STALL_CALLS_MAX) {
            note(
                "note: this run is slow to repeat, so the report has no timeline; `tribunal logs` makes it",
            );
            return None;
        }

        let sources = Some(&self.input.sources);
        let made = timeline_with(&folder, sources, stop);
        if let Some(failure) = made.as_ref().err().filter(|_| !stop()) {
            note(&format!("warning: {failure}"));
        }

        // `logs --original` cannot repeat the run once its program is fixed. It reports the error, if one remains.
        let original = self.folder.join(run.seed.to_string());
        if original != folder && made.is_ok() {
            let _ = timeline_with(&original, sources, stop);
        }
        Some(crate::timeline::without_known(made.ok()?, run, &folder))
    }
}

impl<E: Subject> Scripted for InVirtualTime<E> {
    fn script(&self, run: &RunResult) -> Option<Script> {
        let script = read_script(&self.shown_folder(run.seed)).ok()?;
        Some(script.resolved(self.describe().server_faults))
    }

    fn run_script(
        &self,
        original: &RunResult,
        script: &Script,
        attempt: Attempt,
        stop: &dyn Fn() -> bool,
    ) -> Option<Observed> {
        let parent = self
            .attempts_folder(original.seed)
            .join(attempt.number.to_string());
        let extras = Extras {
            script: Some((script, attempt)),
            ..Extras::default()
        };
        self.run_and_judge(original.seed, extras, &parent, stop)
            .ok()
    }

    fn script_of(&self, seed: u64, attempt: Attempt) -> Option<Script> {
        let script = take_script(&self.attempt_folder(seed, attempt)).ok()?;
        Some(script.resolved(self.describe().server_faults))
    }

    fn rounds(&self, seed: u64, attempt: Option<Attempt>) -> Option<RoundScript> {
        let folder = attempt.map_or_else(
            || self.shown_folder(seed),
            |it| self.attempt_folder(seed, it),
        );
        Some(rounds::read(&folder)?.resolved(self.describe().server_faults))
    }

    fn declarations(&self) -> Declarations {
        self.describe().declarations
    }

    fn jobs(&self) -> usize {
        self.jobs
    }

    fn has_real_programs(&self) -> bool {
        true
    }

    fn discard(&self, seed: u64, attempt: Attempt) {
        // A folder that remains does no harm.
        let _ = fs::remove_dir_all(self.attempts_folder(seed).join(attempt.number.to_string()));
    }

    fn keep(&self, seed: u64, attempt: Option<Attempt>) -> Option<String> {
        snapshots::release();
        let (attempts, shrunk) = (self.attempts_folder(seed), self.shrunk_folder(seed));
        let recording = attempt.map(|attempt| self.attempt_folder(seed, attempt));
        let is_kept = recording.is_some_and(|recording| {
            // The run that was shrunk may itself be there, if it was found near a kept failure.
            let _ = fs::remove_dir_all(&shrunk);
            fs::rename(recording, &shrunk).is_ok()
        });
        // A folder that remains does no harm.
        let _ = fs::remove_dir_all(attempts);
        is_kept.then(|| replay_command(&shrunk))
    }

    fn cluster(&self) -> Option<Affinity> {
        self.plan.describe().affinity
    }
}
