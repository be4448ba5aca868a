//! The recipe of a world, which is stored in `world.json` so that the run can be repeated.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::LazyLock;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tribunal_histories::{Digest, SortedMap};
use tribunal_report::directory::write_json;
use tribunal_report::exit::Failure;
use tribunal_virtual_time::{Ending, Outcome, ServeDisk, World};

use super::environment::Environment;
use super::inner::INSIDE;
use super::inputs;
use super::script::GIVEN;
use tribunal_engine::script::Script;

/// The name of the recipe's file in the folder of a world.
const FILE: &str = "world.json";

/// The version of the simulation. It is raised when a change makes the same programs run differently.
const VERSION: u32 = 1;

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
    pub(super) arguments: Vec<String>,
    pub(super) directory: PathBuf,
    /// The run that the program makes: see [`INSIDE`].
    pub(super) run: String,
    /// The virtual time after which the run is aborted.
    #[serde(default = "a_day")]
    limit: Duration,
    pub(crate) seed: u64,
    /// How long a thread may compute without a system call, if that is less than usual.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) patience: Option<Duration>,
    /// What clients do and which faults occur, if that is less than the plan provides.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) script: Option<Script>,
    /// True if the world records the messages between nodes.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) listens: bool,
    /// The [`VERSION`] that recorded the run.
    #[serde(default)]
    version: u32,
    #[serde(default)]
    variables: Environment,
    /// In version 0, the environment variables, each with a digest of its value.
    #[serde(default)]
    environment: SortedMap<String, Digest>,
    /// The files that programs opened or ran, each with a digest.
    #[serde(default)]
    files: SortedMap<PathBuf, Digest>,
    /// The outcome of the world, once it has ended.
    pub(crate) outcome: Option<Outcome>,
}

/// The arguments of this program. An earlier run that is called `latest` has its own name here. So this must be asked
/// for before this run has a directory, because from then on `latest` is this run.
pub static ARGUMENTS: LazyLock<Vec<String>> = LazyLock::new(|| {
    let mut arguments: Vec<String> = std::env::args().skip(1).collect();
    let mut flags = arguments.iter();
    if let Some(place) = flags.position(|argument| argument == EARLIER_RUN)
        && let Some(run) = arguments.get_mut(place + 1)
        && let Ok(directory) = fs::canonicalize(&run)
    {
        *run = directory.display().to_string();
    }
    arguments
});

/// The flag that names an earlier run.
const EARLIER_RUN: &str = "--schedule-from";

fn environment() -> SortedMap<String, String> {
    let is_wanted = |name: &str| name != INSIDE && !SHELL_VARIABLES.contains(&name);
    let variables = std::env::vars_os().filter_map(|(name, value)| {
        // A variable that is not valid text cannot be stored in the file.
        Some((name.into_string().ok()?, value.into_string().ok()?))
    });
    variables.filter(|(name, _)| is_wanted(name)).collect()
}

/// Returns the limit for runs that were recorded without one.
fn a_day() -> Duration {
    Duration::from_secs(24 * 3600)
}

fn digest(value: &str) -> Digest {
    Digest::default().then(value)
}

impl Recipe {
    /// Returns the recipe of a world in which this command runs again.
    pub(super) fn of_this_command(run: String, seed: u64, limit: Duration) -> io::Result<Self> {
        Ok(Self {
            program: std::env::current_exe()?,
            arguments: ARGUMENTS.clone(),
            directory: std::env::current_dir()?,
            run,
            limit,
            seed,
            patience: None,
            script: None,
            listens: false,
            version: VERSION,
            variables: Environment::record(environment()),
            environment: SortedMap::new(),
            files: SortedMap::new(),
            outcome: None,
        })
    }

    /// Records the outcome of the world, and the files that it depended on.
    pub(super) fn ended(&mut self, mut outcome: Outcome) {
        self.files = inputs::digests(&std::mem::take(&mut outcome.files));
        self.outcome = Some(outcome);
        // A replay may run on a slower machine.
        self.patience = None;
    }

    pub(crate) fn read(folder: &Path) -> Result<Self, Failure> {
        let path = folder.join(FILE);
        let text = fs::read(&path).map_err(Failure::cannot("read", &path))?;
        let wrong = |error| Failure::usage(format!("{}: {error}", path.display()));
        serde_json::from_slice(&text).map_err(wrong)
    }

    pub(super) fn write(&self, folder: &Path) -> Result<(), Failure> {
        fs::create_dir_all(folder).map_err(Failure::cannot("create", folder))?;
        write_json(&folder.join(FILE), self)
    }

    /// Returns the variables and files that have changed. If the replay `is_identical`, the variables that it replaced
    /// did not matter, and are left out.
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
        let version = (self.version != VERSION)
            .then(|| "Tribunal (the run was recorded by another version)".to_owned());
        version
            .into_iter()
            .chain(variables)
            .chain(inputs::changed(&self.files))
            .collect()
    }

    fn world(&self, results: &Path, serve_disk: ServeDisk) -> World {
        let mut environment = environment();
        let restored = self.variables.restore(&environment);
        environment.retain(|name, _| self.environment.contains_key(name));
        environment.extend(restored);
        environment.insert(INSIDE.to_owned(), self.run.clone());
        // The machine's own folder for temporary files may be read-only in a world.
        environment.insert("TMPDIR".to_owned(), "/tmp".to_owned());
        let script = self
            .script
            .iter()
            .filter_map(|script| serde_json::to_vec(script).ok());
        let world = World::new(&self.program)
            .args(&self.arguments)
            .environment(environment)
            .directory(&self.directory)
            .seed(self.seed)
            .limit(self.limit)
            .first_watches()
            .disks(serve_disk)
            .results(results);
        let world = self.patience.into_iter().fold(world, World::patience);
        let world = if self.listens { world.listens() } else { world };
        script.fold(world, |world, script| world.file(GIVEN, script))
    }
}

/// Runs a trivial world in this process, to find out whether this machine supports virtual time.
pub fn probe_here() -> Result<Outcome, Failure> {
    probe(World::new("true"))
}

/// Runs this program with these arguments in a world that has disks, to find out whether this machine supports them.
pub fn probe_disks_here(arguments: [&str; 2], serve_disk: ServeDisk) -> Result<Outcome, Failure> {
    let program = std::env::current_exe().map_err(Failure::unavailable)?;
    let world = World::new(program).args(arguments);
    probe(world.environment([(INSIDE, "0:0")]).disks(serve_disk))
}

fn probe(world: World) -> Result<Outcome, Failure> {
    let outcome = world.run().map_err(Failure::unavailable)?;
    match outcome.ending {
        Ending::Exited { code: 0, signal: 0 } => Ok(outcome),
        _ => Err(Failure::unavailable(
            String::from_utf8_lossy(&outcome.stderr).trim(),
        )),
    }
}

/// Runs in this process the world whose recipe is in a folder. The world's results are put next to the recipe.
pub fn run_here(
    folder: &Path,
    trace: Option<&Path>,
    serve_disk: ServeDisk,
) -> Result<Outcome, Failure> {
    let recipe = Recipe::read(folder)?;
    let results = folder.parent().unwrap_or(folder);
    let world = recipe.world(results, serve_disk);
    let world = trace
        .into_iter()
        .fold(world, |world, trace| world.trace(trace));
    world.run().map_err(Failure::unavailable)
}
