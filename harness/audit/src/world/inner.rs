//! The process inside a world, and the process that judges its results afterwards.
//!
//! Both are this program, started as `tribunal inner-run JSON` with an [`InnerRun`]:
//!
//! ```text
//! {"audit": {…}, "plan": 0, "seed": 1}                               make the run of seed 1
//! {"audit": {…}, "plan": 0, "seed": 1, "finished_dir": "…/nodes/1"}  judge it
//! ```

use std::path::Path;
use std::{fs, io};

use serde::{Deserialize, Serialize};
use serde_json::Value as Json;
use tribunal_engine::judge::evidence::{Evidence, Limit};
use tribunal_engine::judge::omission::kinds::RDRAND_VISIBLE;
use tribunal_engine::judge::{RunResult, history_of};
use tribunal_engine::run::coverage::Topic;
use tribunal_engine::subject::{Observed, Subject};
use tribunal_engine::util::log;
use tribunal_report::folder::write_history;
use tribunal_virtual_time::{Gap, LateRefusal, PRIVATE, hosts, journal};

use super::input::RunInput;
use super::outcomes::{self, JudgedRun};
use super::spool::{self, Unfinished};
use super::value_probe::ValueLimit;
use crate::ending::{STOPPED, cut_short};
use crate::omissions::{IO_URING_REFUSED, MACHINE_LIMITED, TARGETS_NOT_FOUND};
use crate::{Sources, hindrance, timeline};

/// The internal command that carries out an [`InnerRun`].
pub const INNER_RUN: &str = "inner-run";

/// The file with the results of a run that has ended.
const ENDED: &str = "ended.json";

/// The file with the [`Gap`]s of a run.
pub(super) const GAPS: &str = "gaps.json";

/// A plan whose runs are judged separately. Runs in virtual time are judged outside their worlds.
pub trait JudgedApart: Subject {
    /// A run whose programs have ended.
    type Ended: Serialize + Deserialize<'static>;

    /// Makes the run of a seed.
    fn make(&self, seed: u64, input: RunInput, stop: &dyn Fn() -> bool) -> Self::Ended;

    /// Judges the run of a seed.
    fn judge(&self, seed: u64, run: Self::Ended, stop: &dyn Fn() -> bool) -> Observed;

    /// Judges a run whose world has ended before it. The verdict is never valid.
    fn judge_unfinished(&self, seed: u64, run: Unfinished) -> RunResult {
        RunResult::new(seed, history_of(run.events), cut_short(STOPPED.to_owned()))
    }

    /// Returns the arguments that lead this program to the audit, if it is a [test binary](crate::embedded).
    fn leading_arguments(&self) -> &[String] {
        &[]
    }

    /// Returns whether recovery is judged against [copies](super::copies).
    fn has_copies(&self) -> bool {
        false
    }

    /// Returns the [surplus of system calls](tribunal_virtual_time::World::call_budget) at which a run is aborted.
    fn call_budget(&self) -> Option<u64> {
        None
    }

    /// Returns the limit on the size of the values that warm runs write.
    fn value_limit(&self) -> ValueLimit {
        ValueLimit::Known(0)
    }
}

/// The input of a process that makes or judges one run.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct InnerRun {
    /// The serialized plan of the audit. An [old world](super::migration) has its command instead.
    pub audit: Json,
    /// The index of the run's workload, or of its trial in a self-test.
    pub plan: usize,
    /// The root of the run's seed. The world reveals its branches later.
    pub(super) seed: u64,
    /// Set for a warm run. Stored worlds have a number here, which has no meaning.
    pub(super) warm: Option<u64>,
    /// The number of clients, if a script needs another than the audit has.
    pub clients: Option<usize>,
    /// The parameters of the subject file that the seed has drawn, and those that a replay overrides.
    pub parameters: Vec<(String, String)>,
    /// The folder of the finished world, if this process judges.
    pub finished_dir: Option<String>,
}

/// Returns the folder for the nodes of all runs inside a world.
pub(super) fn inner_folder() -> &'static Path {
    Path::new(tribunal_virtual_time::FOLDER)
}

impl InnerRun {
    pub(super) fn arguments(&self) -> [String; 2] {
        let json = serde_json::to_string(self).expect("a run is plain data");
        [INNER_RUN.to_owned(), json]
    }

    /// Returns the folder that contains a folder for each seed.
    pub fn folder(&self) -> &Path {
        let parent = self
            .finished_dir
            .as_ref()
            .and_then(|it| Path::new(it).parent());
        parent.unwrap_or(inner_folder())
    }

    /// Returns the files of the subject, as the audit has read them. A judge gets them as its standard input.
    pub(crate) fn sources(&self) -> io::Result<Sources> {
        Sources::from_json(&match self.finished_dir {
            Some(_) => io::read_to_string(io::stdin())?.into_bytes(),
            None => fs::read(Path::new(PRIVATE).join(Sources::FILE))?,
        })
    }

    /// Makes the run in a world and stores the results, or judges the stored results.
    /// `accepted` has the topics that the user accepts as untested.
    pub fn carry_out<E: JudgedApart>(&self, plans: &[E], accepted: &[Topic]) -> anyhow::Result<()> {
        let plan = &plans[self.plan];
        let Some(finished_dir) = self.finished_dir.as_ref().map(Path::new) else {
            // This is always on, so that a world does the same whether or not anyone reads its log.
            let _log = log::forward_nemesis(|| hosts::Log);
            let input = RunInput {
                is_warm: self.warm.is_some(),
                ..RunInput::default()
            };
            let run = plan.make(self.seed, input, &|| false);
            let folder = inner_folder().join(self.seed.to_string());
            fs::create_dir_all(&folder)?;
            fs::write(folder.join(ENDED), serde_json::to_vec(&run)?)?;
            spool::remove(&folder);
            return Ok(());
        };

        // The judge removes empty files.
        let journal = fs::read(finished_dir.join(timeline::JOURNAL)).ok();
        let write_timeline = |run: &Observed| match &journal {
            Some(file) => timeline::write(finished_dir, plan, run, &journal::read(file), true),
            None => Ok(()),
        };

        if let Some(unfinished) = spool::take(finished_dir) {
            let run = Observed::new(
                plan.judge_unfinished(self.seed, unfinished),
                Evidence::default(),
            );
            write_history(finished_dir, &run.outcomes.history)?;
            write_timeline(&run)?;
            let judged = JudgedRun {
                run,
                doubts: Vec::new(),
                accepted: Vec::new(),
            };
            return Ok(outcomes::write(finished_dir, judged)?);
        }

        let gaps = fs::read(finished_dir.join(GAPS));
        let mut run = plan.judge(self.seed, take_results(finished_dir)?, &|| false);
        if let Ok(gaps) = gaps {
            let mut refusals = Vec::new();
            for gap in serde_json::from_slice::<Vec<Gap>>(&gaps)? {
                match limit_of(gap) {
                    Ok(limit) => run.evidence.omit(limit),
                    Err(refusal) => refusals.push(refusal),
                }
            }
            hindrance::weigh_refusals(&mut run.outcomes, &refusals, &plan.describe());
        }

        fs::create_dir_all(finished_dir)?;
        write_timeline(&run)?;

        let judged = JudgedRun::new(plan, run, accepted);
        Ok(outcomes::write(finished_dir, judged)?)
    }
}

/// Reads the results of a run, and removes their file.
fn take_results<T: Deserialize<'static>>(finished_dir: &Path) -> io::Result<T> {
    let path = finished_dir.join(ENDED);
    let text = from_outside(&fs::read_to_string(&path)?, finished_dir);
    fs::remove_file(&path)?;

    // Probes and faults have static names, so the text from which they are read must never be freed.
    Ok(serde_json::from_str(text.leak())?)
}

/// Corrects the paths in JSON that a world has written, because its folder is elsewhere now.
pub(super) fn from_outside(json: &str, finished_dir: &Path) -> String {
    let inside = inner_folder().join(finished_dir.file_name().unwrap_or_default());
    let outside = Json::from(finished_dir.to_string_lossy()).to_string();
    json.replace(&*inside.to_string_lossy(), outside.trim_matches('"'))
}

/// Returns the limit that a gap of the world stands for. A refused call is none, because it may change the verdict.
fn limit_of(gap: Gap) -> Result<Limit, LateRefusal> {
    Ok(match gap {
        Gap::Counter => MACHINE_LIMITED.case(
            "counter-visible",
            "programs that read the processor's counter see real time, and do not replay: use Linux 6.12 \
             or later",
        ),
        Gap::Preemption => MACHINE_LIMITED.case(
            "no-preemption",
            "races between two system calls: this machine has no hardware breakpoints to pre-empt threads",
        ),
        Gap::Locks(program) => TARGETS_NOT_FOUND.case(
            "locks-not-found",
            format!("races at the locks of {program}: none of its own was found; if it has any, build it \
                with Go 1.18 or later"),
        ),
        Gap::IoUring => IO_URING_REFUSED
            .with("a program asked for io_uring and ran without it: use --real-time to test that code"),
        Gap::Rdrand(program) => RDRAND_VISIBLE.with(format!(
            "{program} can use the processor's random numbers (`rdrand`): if it does, `tribunal replay` \
             reports a difference"
        )),
        Gap::Refusal(refusal) => return Err(refusal),
    })
}
