//! The memory and threads that this process may use, and what the kernel has done to enforce their limits.
//!
//! For example, `docker run --memory 400m` puts the process into a cgroup whose `memory.max` is 419430400. If the kernel
//! kills a process there, `oom_kill` in `memory.events` grows. Version 1 of cgroups has other names for these files.
//!
//! A program in virtual time must not use this module, because its run would then depend on the machine.

use std::path::{Path, PathBuf};
use std::{fs, thread};

use super::quantity::{NotAQuantity, bytes, size};

/// The memory and the threads that are set aside for one run of real programs.
const RUN_BYTES: u64 = 1 << 30;
const RUN_THREADS: u64 = 256;

/// Version 1 shows a number above this if there is no limit.
const UNLIMITED: u64 = 1 << 62;

/// The cgroups of this process. Each list has the folders of its own group and of those above it, the innermost first.
#[derive(Clone, Debug)]
pub struct Cgroup {
    memory: Vec<PathBuf>,
    pids: Vec<PathBuf>,
}

impl Cgroup {
    /// Finds the groups. A system without them has no limits.
    pub fn current() -> Self {
        let table = fs::read_to_string("/proc/self/cgroup").unwrap_or_default();
        Self::below(Path::new("/sys/fs/cgroup"), &table)
    }

    /// Finds the groups that a `table` in the format of `/proc/self/cgroup` names.
    pub fn below(root: &Path, table: &str) -> Self {
        let folders = |controller: &str| {
            let mut rows = table
                .lines()
                .filter_map(|line| line.split_once(':')?.1.split_once(":/"));
            let (names, path) = rows.find(|row| row.0.split(',').any(|it| it == controller))?;
            // A container may see its own group at the root, and none of the longer paths.
            let paths = Path::new(path).ancestors();
            Some(paths.map(|path| root.join(names).join(path)).collect())
        };

        // Version 2 has one row for all controllers, which names none.
        let [memory, pids] =
            ["memory", "pids"].map(|it| folders(it).or_else(|| folders("")).unwrap_or_default());
        Self { memory, pids }
    }

    /// Returns the limit on memory, in bytes.
    pub fn memory_limit(&self) -> Option<u64> {
        let limit =
            |folder| limit(folder, "memory.max").or_else(|| limit(folder, "memory.limit_in_bytes"));
        self.memory
            .iter()
            .map(PathBuf::as_path)
            .filter_map(limit)
            .min()
    }

    /// Returns the limit on processes and threads.
    pub fn thread_limit(&self) -> Option<u64> {
        self.pids
            .iter()
            .filter_map(|it| limit(it, "pids.max"))
            .min()
    }

    /// Counts the processes that the kernel has killed for lack of memory.
    pub fn kills(&self) -> u64 {
        let mut files = self
            .memory
            .iter()
            .flat_map(|it| [it.join("memory.events"), it.join("memory.oom_control")]);
        files.find_map(|it| field(&it, "oom_kill")).unwrap_or(0)
    }

    /// Returns a number that grows whenever the kernel refuses a process or a thread. Depending on its version, it counts
    /// that in the group of the caller, or in the one with the limit.
    pub fn refusals(&self) -> u64 {
        let count = |folder: &PathBuf| field(&folder.join("pids.events"), "max");
        let limited = self
            .pids
            .iter()
            .filter(|it| limit(it, "pids.max").is_some());
        limited
            .filter_map(count)
            .chain(self.pids.iter().find_map(count))
            .sum()
    }

    /// Returns how many runs of real programs fit side by side: at most one for each core.
    pub fn parallel_runs(&self) -> usize {
        let cores = thread::available_parallelism().map_or(1, usize::from);
        let by_memory = self.memory_limit().map(|it| it / RUN_BYTES);
        let by_threads = self.thread_limit().map(|it| it / RUN_THREADS);
        by_memory
            .into_iter()
            .chain(by_threads)
            .fold(cores as u64, u64::min)
            .max(1) as usize
    }

    /// Reduces the default memory of a search to three quarters of the limit, because a search notices late that it has
    /// used more.
    pub fn search_bytes(&self, default: usize) -> usize {
        self.memory_limit().map_or(default, |limit| {
            (limit / 4 * 3).min(default as u64) as usize
        })
    }

    /// Describes the memory that programs can get: `a memory limit of 400 MiB`, `2 GiB of free memory`.
    pub fn describe_memory(&self) -> Option<String> {
        let free = field(Path::new("/proc/meminfo"), "MemAvailable:")? << 10;
        Some(match self.memory_limit() {
            Some(limit) if limit < free => format!("a memory limit of {}", size(limit)),
            _ => format!("{} of free memory", size(free)),
        })
    }
}

/// Parses the memory limit of a search: a size, or `auto` for as much of `GIB` gibibytes as the cgroup allows.
pub fn memory_or_auto<const GIB: usize>(text: &str) -> Result<usize, NotAQuantity> {
    match text {
        "auto" => Ok(Cgroup::current().search_bytes(GIB.saturating_mul(1 << 30))),
        _ => bytes(text),
    }
}

/// Returns the resident set size of this process, if the operating system reports it.
pub fn resident_bytes() -> Option<usize> {
    let kib = field(Path::new("/proc/self/status"), "VmRSS:")?;
    usize::try_from(kib << 10).ok()
}

fn limit(folder: &Path, name: &str) -> Option<u64> {
    let text = fs::read_to_string(folder.join(name)).ok()?;
    text.trim().parse().ok().filter(|it| *it < UNLIMITED)
}

/// Reads the number that follows a word in a file.
fn field(path: &Path, name: &str) -> Option<u64> {
    let text = fs::read_to_string(path).ok()?;
    text.split_whitespace()
        .skip_while(|it| *it != name)
        .nth(1)?
        .parse()
        .ok()
}
