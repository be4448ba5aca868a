//! The interface between the engine and everything that it tests.
//!
//! A [`Subject`] turns a seed into a judged run, and declares how such a run can be [repeated](Repeat). The sweep, the
//! rules for a valid verdict and the investigation of failures need nothing else.
//!
//! | subject | repeats by | a failure is shrunk by |
//! |---|---|---|
//! | a simulated protocol or actor, a stepped Maelstrom program | [`Repeat::Steps`] | removing steps of its trace |
//! | an async service, a server in virtual time | [`Repeat::Script`] | removing operations and faults |
//! | anything in real time | [`Repeat::Never`] | nothing |

mod disabled;
mod scripted;
mod setup;
pub mod shrinking;
pub mod steps;

use std::collections::BTreeMap;
use std::path::PathBuf;

use tribunal_checkers::properties::PropertyInfo;
use tribunal_checkers::transactions::level::RequiredLevels;
use tribunal_checkers::{CheckRequest, CheckerEntry, Verdict, check_history};
use tribunal_histories::{History, NodeId};

pub use self::disabled::DisabledFaults;
pub use self::scripted::{Attempt, Scripted};
pub use self::setup::Setup;
use crate::judge::RunResult;
use crate::judge::advice::FileFormat;
use crate::judge::evidence::{Evidence, Harmless, Limit};
use crate::judge::level::Promise;
use crate::judge::obligation::{Need, Obligation};
use crate::plan::affinity::Affinity;
use crate::plan::declarations::Declarations;
use crate::plan::nemesis::{Family, Fault, ServerFaults};
use crate::plan::script::Script;
use crate::plan::workload;
use crate::run::coverage::Demands;
use crate::run::events::Timeline;
use crate::run::feedback::Feedback;
use crate::search::guide::Corpus;
use crate::subject::steps::Steps;
use crate::util::command::flags_text;

/// A system under test with its workload and faults: everything that determines a run, except the seed.
pub trait Subject: Send + Sync {
    /// Describes the subject, and what its runs must cover.
    fn describe(&self) -> Description;

    /// Returns how a run can be repeated.
    fn repeat(&self) -> Repeat<'_>;

    /// Runs a seed and judges the run. With `record`, a subject that has steps includes its trace.
    fn run(&self, seed: u64, record: bool, stop: &dyn Fn() -> bool) -> RunResult;

    /// Returns the command that runs a seed again.
    fn command(&self, seed: u64) -> String;

    /// Returns the parameters that differ between runs, each with its value in that of a seed.
    fn drawn_parameters(&self, _seed: u64) -> Vec<(String, String)> {
        Vec::new()
    }

    /// Returns the same for a run that may follow a script.
    fn parameters_of(&self, seed: u64, script: Option<&Script>) -> Vec<(String, String)> {
        let mut parameters = BTreeMap::from_iter(self.drawn_parameters(seed));
        parameters.extend(script.into_iter().flat_map(|it| it.parameters.clone()));
        parameters.into_iter().collect()
    }

    /// Runs a seed for a sweep. This has no default, so that each kind of subject must account for its evidence.
    fn observe(&self, seed: u64, stop: &dyn Fn() -> bool) -> Observed;

    /// Removes the files of a run that does not count, because it began after the one that ended the sweep.
    fn remove_files(&self, _seed: u64) {}

    /// Returns what earlier searches have learned.
    fn corpus(&self) -> Corpus {
        Corpus::default()
    }

    /// Returns the same subject on a second runtime, which must produce the same runs.
    fn on_other_runtime(&self) -> Option<Box<dyn Subject + '_>> {
        None
    }

    /// Returns a node's name, and where to find what it did in the run of a seed.
    fn describe_node(&self, seed: u64, node: NodeId) -> (String, String) {
        (node.to_string(), format!("see seed {seed}"))
    }

    /// Returns whether a script may have this fault.
    fn can_inject(&self, _fault: &Fault) -> bool {
        self.describe().has_faults
    }

    /// Has one of a run's checkers judge a changed history. Returns `None` if that is not possible.
    fn check_again(
        &self,
        run: &RunResult,
        checker: &str,
        history: &History,
        stop: &dyn Fn() -> bool,
    ) -> Option<Verdict> {
        let request = match self.artifacts(run).check {
            Some(check) if check.model == checker => CheckRequest {
                isolation: check.levels,
                ..CheckRequest::new(checker)
            },
            _ if CheckerEntry::named(checker)?.is_linearizability => CheckRequest::new(checker),
            _ => return None,
        };
        check_history(history, &request, stop).ok()
    }

    /// Returns what a run has left behind, apart from its outcomes. Once it was shrunk, this is about the shrunk run.
    fn artifacts(&self, _run: &RunResult) -> Artifacts {
        Artifacts::default()
    }

    /// Returns the events of the run that the [artifacts](Self::artifacts) belong to, if it is one of real programs.
    fn timeline(&self, _run: &RunResult, _stop: &dyn Fn() -> bool) -> Option<Timeline> {
        None
    }
}

/// A judged run, with everything else that a sweep learns from it.
#[derive(Clone, Debug)]
pub struct Observed {
    /// The history and its verdict.
    pub outcomes: RunResult,
    /// What the faults did, and what was left out.
    pub evidence: Evidence,
    /// The feedback for the [guide](crate::search::guide).
    pub feedback: Feedback,
}

impl Observed {
    /// Returns a run without feedback.
    pub fn new(outcomes: RunResult, evidence: Evidence) -> Self {
        Self {
            outcomes,
            evidence,
            feedback: Feedback::default(),
        }
    }
}

/// How the runs of a subject can be repeated.
#[derive(Clone, Copy)]
pub enum Repeat<'a> {
    /// A run has a trace whose steps can be replayed one by one.
    Steps(&'a dyn Steps),
    /// A run can be repeated from a script of its operations and faults.
    Script(&'a dyn Scripted),
    /// A seed repeats a run, but only as a whole.
    Seed,
    /// The same seed gives a different run each time.
    Never,
}

impl Repeat<'_> {
    /// Returns whether a seed always gives the same run.
    pub fn is_possible(self) -> bool {
        !matches!(self, Self::Never)
    }

    /// Returns whether a run has a trace.
    pub fn has_steps(self) -> bool {
        matches!(self, Self::Steps(_))
    }
}

/// The facts about a subject that do not depend on the seed.
///
/// A field that affects the verdict must also be stored in a [`Subtotal`](crate::driver::Subtotal).
#[derive(Clone, Debug)]
pub struct Description {
    /// The name of the protocol, or of the kind of system.
    pub name: &'static str,
    /// The name that a subject file gives its system.
    pub system: String,
    /// The workload, and what the runs must cover for a valid verdict.
    pub demands: Demands,
    /// What the workload declares about its operations.
    pub declarations: Declarations,
    /// True if faults were requested.
    pub has_faults: bool,
    /// The families from which its seeds draw, if a seed can [choose among them](crate::plan::focus).
    pub drawn_faults: Vec<&'static Family>,
    /// The number of nodes that faults may hit, if it is known.
    pub exposed_nodes: Option<usize>,
    /// The requested faults that are skipped because the system does not claim to survive them.
    pub skipped_faults: Option<String>,
    /// The built-in faults of its kind of subject, selected or not.
    pub server_faults: ServerFaults,
    /// The faults that `all`, `swarm` or another default leaves out.
    pub disabled_faults: Option<DisabledFaults>,
    /// What all runs leave out.
    pub omissions: Vec<Limit>,
    /// The format of its subject file, if it has one.
    pub file_format: Option<FileFormat>,
    /// The symptoms that this file declares.
    pub harmless: Vec<Harmless>,
    /// Which seeds run this subject, if a sweep has several.
    pub sampling: Sampling,
    /// The flags that select this subject, if only some seeds run it: `("nodes", "3")`. A switch has an empty value.
    pub flags: Vec<(&'static str, String)>,
    /// The planted bugs that are enabled.
    pub bugs: Vec<PlantedBug>,
    /// The cluster properties that are checked.
    pub properties: &'static [&'static PropertyInfo],
    /// True if a cluster that stops answering is invalid, and not merely unknown.
    pub checks_liveness: bool,
    /// What a valid verdict claims, if the clients' history is not checked.
    pub claim: Option<&'static str>,
    /// The level that is checked instead of linearizability.
    pub weaker_level: Option<Promise>,
    /// True if the nodes look like the replicas of a log, so that protocol events would check more.
    pub could_report_events: bool,
    /// What the runs must show in addition to the `demands`.
    pub obligations: Vec<(Obligation, Need)>,
    /// The kinds of faults that a simulation may draw. An audit has an obligation for each of its families instead.
    pub fault_kinds: Vec<&'static str>,
    /// The probes of the protocol.
    pub probes: &'static [&'static str],
    /// Probes that some run must hit, but only in a sweep of thousands of runs.
    pub rare_probes: &'static [&'static str],
    /// True if every property and every probe of the workload must be exercised.
    pub requires_coverage: bool,
    /// How clients are assigned to nodes, if each stays with one node.
    pub affinity: Option<Affinity>,
    /// The number of threads that a script may use beyond those of the setup.
    pub spare_clients: usize,
    /// The size of the cluster, if its nodes are real programs.
    pub setup: Option<Setup>,
    /// True if a search may choose [warm runs](crate::run::warm).
    pub can_warm_up: bool,
    /// What to do if two runs of a seed differ.
    pub determinism_advice: &'static str,
}

impl Description {
    /// Describes a subject with faults, of which only the clients' history is checked.
    pub fn new(name: &'static str, demands: Demands) -> Self {
        Self {
            name,
            system: String::new(),
            declarations: Declarations::built_in(demands.workload),
            demands,
            has_faults: true,
            drawn_faults: Vec::new(),
            exposed_nodes: None,
            skipped_faults: None,
            server_faults: ServerFaults::default(),
            disabled_faults: None,
            omissions: Vec::new(),
            file_format: None,
            harmless: Vec::new(),
            sampling: Sampling::Always,
            flags: Vec::new(),
            bugs: Vec::new(),
            properties: &[],
            checks_liveness: false,
            claim: None,
            weaker_level: None,
            could_report_events: false,
            obligations: Vec::new(),
            fault_kinds: Vec::new(),
            probes: &[],
            rare_probes: &[],
            requires_coverage: false,
            affinity: None,
            spare_clients: 0,
            setup: None,
            can_warm_up: false,
            determinism_advice: "the program depends on something that the seed does not control",
        }
    }

    /// Returns the workload of the clients.
    pub fn workload(&self) -> &'static workload::Entry {
        self.demands.workload
    }

    /// Returns the flags that another subject must share to repeat the failures of this one.
    pub(crate) fn setup_flags(&self) -> String {
        match &self.setup {
            Some(setup) => setup.to_string(),
            None if self.flags.is_empty() => format!("--workload {}", self.workload().name),
            None => flags_text(&self.flags),
        }
    }

    /// Lists the selected faults that can hit no node in a cluster of this size, each with a sentence that says so.
    pub fn impossible_faults(&self) -> Vec<(&'static str, String)> {
        let families = self.demands.families.iter();
        Vec::from_iter(
            families.filter_map(|it| Some((it.name, it.explain_no_target(self.exposed_nodes?)?))),
        )
    }

    /// Returns whether only some seeds run the subject.
    pub fn is_sampled(&self) -> bool {
        matches!(self.sampling, Sampling::Random | Sampling::Guided)
    }
}

/// Which seeds of a sweep run a subject.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub enum Sampling {
    /// Every seed.
    Always,
    /// Each seed draws one of these subjects.
    Random,
    /// The guide chooses among these subjects, and chooses their seeds.
    Guided,
    /// The subjects take turns at the seeds, and the guide adds [branches](crate::plan::lineage::Lineage) of their runs.
    Search,
}

/// A deliberate bug in a built-in protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PlantedBug {
    /// Its code: `RD1`.
    pub id: &'static str,
    /// Its name: `vote-without-log-check`.
    pub name: &'static str,
}

/// What a run has left behind, apart from its outcomes.
#[derive(Clone, Debug, Default)]
pub struct Artifacts {
    /// The folder with the nodes' output.
    pub logs: Option<PathBuf>,
    /// The folder with a recording that `tribunal replay` accepts.
    pub recording: Option<PathBuf>,
    /// How `tribunal check` can reproduce the verdict from the history alone.
    pub check: Option<HistoryCheck>,
}

/// The arguments with which `tribunal check` judges a history.
#[derive(Clone, Debug)]
pub struct HistoryCheck {
    /// The model.
    pub model: &'static str,
    /// The isolation levels, if they are not the model's default.
    pub levels: Option<RequiredLevels>,
}

/// Returns whether a subject's failures of one property are [told apart](crate::investigate::regression).
pub(crate) fn groups_failures(subject: &dyn Subject) -> bool {
    !subject.repeat().has_steps() && subject.describe().setup.is_some()
}

/// Returns the subjects as trait objects, so that the engine is compiled once for all of them.
pub fn erased<S: Subject>(subjects: &[S]) -> Vec<&dyn Subject> {
    subjects
        .iter()
        .map(|subject| subject as &dyn Subject)
        .collect()
}
