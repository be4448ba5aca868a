//! The recipe of a world, which is stored in `world.json` so that the run can be repeated.

use std::collections::BTreeMap;
use std::env::consts::ARCH;
use std::io::{Seek, Write};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::LazyLock;
use std::time::Duration;
use std::{fs, io};

use serde::{Deserialize, Serialize};
use tribunal_engine::plan::choices::SeedChoices;
use tribunal_engine::plan::script::Script;
use tribunal_engine::util::date::Date;
use tribunal_engine::util::{log, secrets};
use tribunal_histories::Digest;
use tribunal_report::directory::write_json;
use tribunal_report::exit::Failure;
use tribunal_virtual_time::{Branch, Ending, Outcome, PRIVATE, World};

use super::copies::{self, Experiment, FreshCopy};
use super::environment::{Environment, for_new_world};
use super::inner::{GAPS, InnerRun};
use super::moved::Moved;
use super::script::SCRIPT_FILE;
use super::{AuditInput, inputs, migration};
use crate::Sources;
use crate::config::environment::OWN;
use crate::date::DEFAULT_DATE;
use crate::digests::digest_of;
use crate::platform::folder::open_disk;
use crate::timeline::JOURNAL;

/// The name of the recipe's file in the folder of a world.
const FILE: &str = "world.json";

/// The version of a world. It is raised when the format changes, or the same programs run differently.
const VERSION: u32 = 10;

/// The file beside the recipe with a checksum of each system call.
const CHECKSUMS: &str = "checksums.bin";

/// Variables that differ even between two shells in which the same command is typed.
const SHELL_VARIABLES: [&str; 12] = [
    "_",
    "COLUMNS",
    "DISPLAY",
    "LINES",
    "OLDPWD",
    "PWD",
    "SHLVL",
    "SSH_AUTH_SOCK",
    "SSH_CLIENT",
    "SSH_CONNECTION",
    "SSH_TTY",
    "TERM",
];

/// Everything that is needed to repeat a run in virtual time.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Recipe {
    program: PathBuf,
    /// The arguments that precede those of the run, for a test binary.
    arguments: Vec<String>,
    directory: PathBuf,
    run: InnerRun,
    /// The virtual time after which the run is aborted.
    #[serde(default = "a_day")]
    limit: Duration,
    /// The date at which the world begins. Worlds before version 10 have the default.
    #[serde(default = "default_date")]
    pub(super) date: Date,
    /// The files that describe the subject. Only their paths are stored.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    source_paths: Vec<PathBuf>,
    #[serde(skip)]
    pub(super) sources: Sources,
    /// The root of the run's seed.
    pub(crate) seed: u64,
    /// The seed with its warm-up and its branches.
    pub(super) full_seed: Option<u64>,
    /// How long a thread may compute without a system call, if that is less than usual.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) patience: Option<Duration>,
    /// The limit on the nodes' work. Worlds before version 8 have none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) call_budget: Option<u64>,
    /// What clients do and which faults occur, if that is less than the plan provides.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) script: Option<Script>,
    /// The moments from which the run continues differently.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) branches: Vec<Branch>,
    /// What the system does without faults.
    #[serde(default)]
    pub(super) fresh_copy: FreshCopy,
    #[serde(skip)]
    pub(super) experiment: Option<Experiment>,
    /// True if the world keeps a journal.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) listens: bool,
    /// The [`VERSION`] that recorded the run.
    #[serde(default)]
    version: u32,
    /// The model of the processor, which decides the code that programs choose.
    #[serde(default)]
    processor: String,
    #[serde(default = "x86_64")]
    architecture: String,
    #[serde(default)]
    variables: Environment,
    /// In version 0, the environment variables, each with a digest of its value.
    #[serde(default)]
    environment: BTreeMap<String, Digest>,
    /// The files that programs opened or ran, each with a digest.
    #[serde(default)]
    files: BTreeMap<PathBuf, Digest>,
    /// The outcome of the world, once it has ended.
    pub(crate) outcome: Option<Outcome>,
    #[serde(skip)]
    pub(super) is_replay: bool,
    /// True for the trial of large values, whose beginning no other run shares.
    #[serde(skip)]
    pub(super) is_trial: bool,
    /// For a replay, where the recorded files are now, and the checksums of the recorded run.
    #[serde(skip)]
    moved: Moved,
    #[serde(skip)]
    expected: Option<Vec<u8>>,
}

/// The audit that has recorded a world, with its paths on this machine.
pub struct RecordedAudit {
    pub run: InnerRun,
    /// The seed of the recorded run, with its warm-up and its branches.
    pub seed: u64,
    pub date: Date,
    /// The arguments that select a Rust test, if one has made the run.
    pub arguments: Vec<String>,
    /// This program, with the working directory and the settings of the audit.
    pub process: Command,
    /// The variables of the run, unless its files have moved, so that paths in them may be wrong.
    pub environment: Option<Environment>,
}

/// Returns the variables of this process that a world gets.
pub fn environment() -> BTreeMap<String, String> {
    let is_wanted = |name: &str| name != log::VARIABLE && !SHELL_VARIABLES.contains(&name);
    let variables = std::env::vars_os().filter_map(|(name, value)| {
        // A variable that is not valid text cannot be stored in the file.
        Some((name.into_string().ok()?, value.into_string().ok()?))
    });
    #[cfg(target_os = "linux")]
    let variables = variables.chain(crate::platform::image::variable());
    variables.filter(|(name, _)| is_wanted(name)).collect()
}

/// Returns the limit for runs that were recorded without one.
fn a_day() -> Duration {
    Duration::from_secs(24 * 3600)
}

fn default_date() -> Date {
    DEFAULT_DATE
}

/// Returns the architecture of runs that were recorded without one.
fn x86_64() -> String {
    "x86_64".to_owned()
}

/// Returns the model of the processor. On arm64, Linux has only numbers for its maker and its part.
fn processor() -> String {
    static TEXT: LazyLock<String> =
        LazyLock::new(|| fs::read_to_string("/proc/cpuinfo").unwrap_or_default());
    let value = |name: &&str| {
        TEXT.lines()
            .find_map(|line| Some(line.strip_prefix(name)?.split_once(": ")?.1))
    };
    Vec::from_iter(
        ["model name", "CPU implementer", "CPU part"]
            .iter()
            .filter_map(value),
    )
    .join(" ")
}

fn digest(value: &str) -> Digest {
    Digest::default().then(value)
}

/// Returns the folders of the `PATH`, and that of this program, whose virtual environment may not be activated.
fn program_folders() -> Vec<PathBuf> {
    let path = std::env::var_os("PATH").unwrap_or_default();
    let program = std::env::current_exe().unwrap_or_default();
    std::env::split_paths(&path)
        .chain(program.parent().map(Path::to_owned))
        .collect()
}

impl Recipe {
    /// Returns the recipe of a world in which this program makes a run, to which the `arguments` lead it.
    pub(super) fn new(
        input: &AuditInput,
        arguments: &[String],
        run: InnerRun,
        full_seed: u64,
        limit: Duration,
    ) -> io::Result<Self> {
        Ok(Self {
            program: std::env::current_exe()?,
            arguments: arguments.to_vec(),
            directory: std::env::current_dir()?,
            date: input.date,
            source_paths: input.sources.paths(),
            sources: input.sources.clone(),
            seed: run.seed,
            full_seed: Some(full_seed),
            run,
            limit,
            patience: None,
            call_budget: None,
            script: None,
            branches: Vec::new(),
            fresh_copy: FreshCopy::Absent,
            experiment: None,
            listens: false,
            version: VERSION,
            processor: processor(),
            architecture: ARCH.to_owned(),
            variables: Environment::record(for_new_world(environment())),
            environment: BTreeMap::new(),
            files: BTreeMap::new(),
            outcome: None,
            is_replay: false,
            is_trial: false,
            moved: Moved::default(),
            expected: None,
        })
    }

    /// Returns the recipe of a copy of this run's system.
    pub(super) fn copy(&self, experiment: Experiment) -> Self {
        let mut run = self.run.clone();
        (run.seed, run.warm) = (0, None);
        // One fresh copy serves all runs, whichever comes first.
        run.clients
            .take_if(|_| matches!(experiment, Experiment::Fresh(_)));

        Self {
            run,
            seed: 0,
            script: None,
            branches: Vec::new(),
            fresh_copy: FreshCopy::Absent,
            experiment: Some(experiment),
            listens: false,
            expected: None,
            ..self.clone()
        }
    }

    /// Returns a digest of the plan and the settings of a fresh copy. There is none if the copy also depends
    /// on secrets or images, which a recipe does not hold.
    pub(super) fn system_digest(&self) -> Option<Digest> {
        if self.has_images() || !self.secrets().ok()?.is_empty() {
            return None;
        }

        // A copy does not depend on the seeds and the limits that the command names.
        let mut run = self.copy(Experiment::Fresh(None)).run;
        run.audit.as_object_mut()?.remove("command");

        let place = (
            &self.program,
            &self.arguments,
            &self.directory,
            &self.processor,
        );
        let system = (run, digest_of(&self.program)?, self.sources.digests());
        let all = serde_json::to_string(&(place, system, self.date, &self.variables));
        Some(digest(&all.ok()?))
    }

    /// Has the fresh copy examined again, because the system is no longer the recorded one.
    pub(super) fn forget_fresh_copy(&mut self) {
        if matches!(self.fresh_copy, FreshCopy::Examined(_)) {
            self.fresh_copy = FreshCopy::Pending;
        }
    }

    /// Returns the values that the run has in place of the subject file's.
    pub(super) fn parameters(&self) -> &[(String, String)] {
        &self.run.parameters
    }

    /// Returns whether the run begins with a warm-up.
    pub(super) fn is_warm(&self) -> bool {
        self.run.warm.is_some()
    }

    /// Records the outcome of the world, and the files that it depended on.
    pub(super) fn ended(&mut self, mut outcome: Outcome) {
        let mut opened = std::mem::take(&mut outcome.files);
        let sources = self.sources.digests();
        opened.extend(sources.iter().map(|it| it.0.clone()));
        self.files = inputs::digests(&opened);
        // The sources may have been edited since they were read.
        self.files.extend(sources);
        self.outcome = Some(outcome);
        // A replay may run on a slower machine.
        self.patience = None;
    }

    /// Reads a recipe, and finds the files of its run on this machine.
    pub(crate) fn read(folder: &Path) -> Result<Self, Failure> {
        let path = folder.join(FILE);
        let text = fs::read(&path).map_err(Failure::cannot("read", &path))?;
        let wrong = |error| Failure::usage(format!("{}: {error}", path.display()));
        let mut json = serde_json::from_slice(&text).map_err(wrong)?;
        migration::migrate(&mut json, folder);
        let mut recipe = Self::deserialize(&json).map_err(wrong)?;
        recipe.is_replay = true;
        recipe.expected = fs::read(folder.join(CHECKSUMS)).ok();

        let candidates =
            [std::env::current_dir(), fs::canonicalize(folder)].map(Result::unwrap_or_default);
        recipe.moved = Moved::find(&recipe.directory, &recipe.files, &candidates);
        let path = recipe.search_path();
        recipe
            .moved
            .find_programs(&path, &recipe.files, &program_folders());

        // This program stands in for the recorded one, unless that is still there and has this version, or was a test
        // with its own name.
        let recorded = recipe.moved.now(&recipe.program);
        let is_changed = recipe.is_foreign()
            || inputs::changed(&recipe.files, &recipe.moved).contains(&&recipe.program);
        let is_outdated = recipe.is_older() && recipe.arguments.is_empty();
        if let Ok(own) = std::env::current_exe()
            && recorded.is_absolute()
            && own != recorded
            && (!recorded.exists()
                || is_outdated
                || is_changed && own.file_name() == recorded.file_name())
        {
            recipe.moved.0.push((recipe.program.clone(), own));
        }

        #[cfg(target_os = "linux")]
        {
            let variables = recipe.variables.restore(&BTreeMap::new());
            let images =
                crate::platform::image::restore(&variables, &|path| recipe.moved.now(path));
            recipe
                .moved
                .0
                .splice(..0, images.map_err(Failure::unavailable)?);
        }

        recipe.sources = Sources::read_again(&recipe.source_paths, |it| recipe.moved.now(it));
        Ok(recipe)
    }

    /// Returns the files that the run has depended on, apart from Tribunal itself.
    pub(super) fn inputs(&self) -> impl Iterator<Item = &PathBuf> {
        self.files.keys().filter(|it| **it != self.program)
    }

    /// Returns those of them that its programs have opened or run.
    pub(super) fn opened(&self) -> impl Iterator<Item = &PathBuf> {
        self.inputs().filter(|it| !self.sources.has(it))
    }

    /// Returns the recorded `PATH`.
    fn search_path(&self) -> String {
        let mut variables = self.variables.restore(&BTreeMap::new());
        variables.remove("PATH").unwrap_or_default()
    }

    /// Returns whether the run was made with this value of a parameter.
    fn has_parameter(&self, name: &str, value: &str) -> bool {
        let run = &self.run;
        let given =
            Vec::<(String, String)>::deserialize(&run.audit["file"]["set"]).unwrap_or_default();
        let last = given.iter().chain(&run.parameters).rfind(|it| it.0 == name);
        last.is_some_and(|it| it.1 == value)
    }

    /// Gives parameters of the subject file other values. The run is then no longer expected to be the recorded one.
    pub(super) fn set(&mut self, parameters: &[(String, String)]) {
        if !parameters.is_empty() {
            self.run.parameters.extend_from_slice(parameters);
            (self.expected, self.outcome) = (None, None);
        }
    }

    /// Returns where a recorded path is on this machine.
    pub(super) fn path_now(&self, path: &Path) -> PathBuf {
        self.moved.now(path)
    }

    /// Hides the recorded home folder behind an empty one, if it is another user's. Programs look for their settings
    /// there, and would notice that they may not.
    pub(super) fn hide_foreign_home(&mut self, empty: &Path) {
        if let Some(home) = self.variables.restore(&BTreeMap::new()).get("HOME")
            && fs::read_dir(home)
                .is_err_and(|error| error.kind() == io::ErrorKind::PermissionDenied)
            && fs::create_dir_all(empty).is_ok()
        {
            self.moved.0.insert(0, (home.into(), empty.to_owned()));
        }
    }

    /// Returns the audit that has made the run.
    fn audit(&self) -> io::Result<RecordedAudit> {
        let mut run = self.run.clone();
        self.moved.relocate(&mut run.audit);
        let is_in_place = self.moved.0.iter().all(|it| it.0 == self.program);
        Ok(RecordedAudit {
            environment: (self.version > 0 && is_in_place).then(|| self.variables.clone()),
            run,
            seed: self.full_seed.unwrap_or(self.seed),
            date: self.date,
            arguments: self
                .arguments
                .iter()
                .map(|it| self.moved.text_now(it))
                .collect(),
            process: self.process()?,
        })
    }

    /// Returns the process that judges the finished world in a folder.
    pub(super) fn judge(&self, folder: &Path) -> io::Result<Command> {
        let RecordedAudit {
            mut run,
            arguments,
            mut process,
            ..
        } = self.audit()?;
        run.finished_dir = Some(folder.display().to_string());

        // This file has no name, so nothing remains of it.
        let mut sources = tempfile::tempfile()?;
        sources.write_all(&self.sources.moved(|it| self.moved.now(it)).to_json())?;
        sources.rewind()?;
        process.args(arguments).args(run.arguments()).stdin(sources);
        Ok(process)
    }

    /// Returns this program outside the world, with the working directory and the settings of the run.
    fn process(&self) -> io::Result<Command> {
        let mut command = Command::new(std::env::current_exe()?);
        command.current_dir(self.moved.now(&self.directory));
        for name in environment().keys().filter(|name| name.starts_with(OWN)) {
            command.env_remove(name);
        }
        command.envs(
            self.environment()
                .into_iter()
                .filter(|(name, _)| name.starts_with(OWN)),
        );
        command.envs(secrets::variables());

        // The user's checkers need the interpreter that the run had.
        let recorded = self.search_path();
        let folders = std::env::split_paths(&recorded)
            .filter(|it| it.is_absolute())
            .map(|it| self.moved.now(&it));
        if self.is_replay
            && let Ok(path) = std::env::join_paths(folders.chain(program_folders()))
        {
            command.env("PATH", path);
        }
        Ok(command)
    }

    pub(super) fn write(&self, folder: &Path) -> Result<(), Failure> {
        fs::create_dir_all(folder).map_err(Failure::cannot("create", folder))?;
        write_json(&folder.join(FILE), self)
    }

    /// Returns the variables and files that have changed. If the replay `is_identical`, the variables that it replaced
    /// and the names in folders did not matter, and are left out.
    pub(crate) fn changed(&self, is_identical: bool) -> Vec<String> {
        let now = environment();
        let is_same =
            |(name, then): (&String, &Digest)| now.get(name).map(|now| digest(now)) == Some(*then);
        let then = self
            .environment
            .iter()
            .filter(|variable| !is_same(*variable));
        let names = then
            .map(|(name, _)| name)
            .chain(self.variables.changed(&now).filter(|_| !is_identical));
        let variables = names.map(|name| format!("environment variable {name}"));
        let mut files = inputs::changed(&self.files, &self.moved);
        if is_identical {
            files.retain(|path| !path.ends_with(inputs::LISTING));
        }

        let mut changes = Vec::new();
        if self.version != VERSION || files.contains(&&self.program) {
            files.retain(|path| **path != self.program);
            changes.push("Tribunal (the run was recorded by another version)".to_owned());
        }
        if self.is_foreign() {
            changes.insert(
                0,
                format!(
                    "the architecture (the run was recorded on {})",
                    self.architecture
                ),
            );
        } else if !is_identical && !self.processor.is_empty() && self.processor != processor() {
            changes.push(format!(
                "the processor (the run was recorded on {})",
                self.processor
            ));
        }
        changes.extend(variables);
        changes.extend(
            files
                .iter()
                .map(|path| inputs::describe(&self.moved.now(path))),
        );
        changes
    }

    /// Returns whether the run was recorded on another architecture, and so with other builds of all programs.
    fn is_foreign(&self) -> bool {
        self.architecture != ARCH
    }

    /// Returns whether the run was recorded under an earlier [`VERSION`], and so cannot be repeated exactly.
    fn is_older(&self) -> bool {
        self.version < VERSION
    }

    /// Returns whether a file of the programs under test has changed, or may have.
    pub(super) fn has_changed_files(&self) -> bool {
        self.is_foreign()
            || self.is_older()
            || inputs::changed(&self.files, &self.moved)
                .iter()
                .any(|it| **it != self.program)
    }

    /// Returns the variables with the secrets that the plan refers to.
    pub(super) fn secrets(&self) -> Result<BTreeMap<String, String>, Failure> {
        let [_, plan] = self.run.arguments();
        secrets::variables_in(&plan).map_err(Failure::usage)
    }

    fn has_images(&self) -> bool {
        cfg_select! {
            target_os = "linux" => self.environment().contains_key(crate::platform::image::VARIABLE),
            _ => false,
        }
    }

    /// Returns the environment of the run.
    fn environment(&self) -> BTreeMap<String, String> {
        let mut environment = environment();
        let restored = self.variables.restore(&environment);
        environment.retain(|name, _| self.environment.contains_key(name));
        environment.extend(restored);
        // A run with a missing secret is refused before it begins.
        environment.extend(self.secrets().unwrap_or_default());
        // The machine's own folder for temporary files may be read-only in a world.
        environment.insert("TMPDIR".to_owned(), "/tmp".to_owned());
        environment
    }

    /// Returns the world of the run. Its results are put into `folder`, whose name is the seed.
    pub(super) fn world(&self, folder: &Path) -> World {
        let mut files = Vec::from_iter(
            self.script
                .iter()
                .map(|it| (SCRIPT_FILE, serde_json::to_vec(it))),
        );
        files.extend(
            self.experiment
                .iter()
                .map(|it| (copies::EXPERIMENT, serde_json::to_vec(it))),
        );
        if let FreshCopy::Examined(baseline) = &self.fresh_copy {
            files.push((copies::BASELINE, serde_json::to_vec(baseline)));
        }

        let world = World::new(&self.program)
            .args(self.arguments.iter().cloned().chain(self.run.arguments()))
            .environment(self.environment())
            .directory(&self.directory)
            .file(
                format!("{PRIVATE}/{}", Sources::FILE),
                self.sources.to_json(),
            )
            .date(self.date.since_epoch())
            .seed(self.seed)
            .call_sites(SeedChoices::of(self.seed).sees_call_sites)
            .limit(self.limit)
            .first_watches()
            .node_disks(open_disk)
            .checksums(format!("{}/{CHECKSUMS}", self.seed))
            .gaps(format!("{}/{GAPS}", self.seed))
            .results(folder.parent().unwrap_or(folder));
        #[cfg(target_os = "linux")]
        let world = world.containers(self.has_images());
        let world = self
            .moved
            .0
            .iter()
            .fold(world, |world, (then, now)| world.show(now, then));
        let world = self.expected.iter().cloned().fold(world, World::expect);
        let world = self.branches.iter().cloned().fold(world, World::branch);
        let world = self.patience.into_iter().fold(world, World::patience);
        let world = self.call_budget.into_iter().fold(world, World::call_budget);
        let world = if self.listens {
            world.journal(format!("{}/{JOURNAL}", self.seed))
        } else {
            world
        };
        files.into_iter().fold(world, |world, (name, json)| {
            world.late_file(name, json.expect("it is plain data"))
        })
    }
}

/// Runs a trivial world in this process, to find out whether this machine supports virtual time.
pub fn probe_here() -> Result<Outcome, Failure> {
    let outcome = World::new("true").run().map_err(Failure::unavailable)?;
    match outcome.ending {
        Ending::Exited { code: 0, signal: 0 } => Ok(outcome),
        _ => Err(Failure::unavailable(
            String::from_utf8_lossy(&outcome.stderr).trim(),
        )),
    }
}

/// Returns the world whose recipe is in a folder. The world's results are put next to the recipe.
pub fn recorded_world(folder: &Path) -> Result<World, Failure> {
    Ok(Recipe::read(folder)?.world(folder))
}

/// Lists the files that the programs of the world in a folder have opened or run.
pub fn opened_files(folder: &Path) -> Vec<PathBuf> {
    Recipe::read(folder).map_or_else(|_| Vec::new(), |it| it.inputs().cloned().collect())
}

/// Returns the parameters that differ from those of the world in a folder. The others only supply its secrets.
pub fn changed_parameters(
    folder: &Path,
    parameters: &[(String, String)],
) -> Result<Vec<(String, String)>, Failure> {
    let recipe = Recipe::read(folder)?;
    let mut changed = parameters.to_vec();
    changed.retain(|(name, value)| {
        !(secrets::is_concealed(value) && recipe.has_parameter(name, value))
    });
    Ok(changed)
}

/// Returns the audit that has recorded the world in a folder.
pub fn recorded_audit(folder: &Path) -> anyhow::Result<RecordedAudit> {
    Ok(Recipe::read(folder)?.audit()?)
}
