//! Hides the machine's Unix sockets, which neither a new network nor a read-only mount puts out of reach.
//!
//! For example, PostgreSQL listens at `/run/postgresql/.s.PGSQL.5432`. The audit lists that before it leaves the machine's
//! network, and its sandboxes have `/dev/null` there.

use std::collections::BTreeSet;
use std::os::unix::fs::FileTypeExt;
use std::path::{Path, PathBuf};
use std::{env, fs, io};

use procfs::process::all_processes;
use rustix::mount::mount_bind;

/// The variable with the sockets, one on each line. An audit has it if its namespaces are those of a sandbox.
pub(crate) const HIDDEN_SOCKETS: &str = "TRIBUNAL_HIDDEN_SOCKETS";

/// How deep `/run` is searched for the sockets of other networks, such as one that is mounted into a container.
const DEPTH_MAX: usize = 3;

fn is_socket(path: &Path) -> bool {
    path.metadata().is_ok_and(|it| it.file_type().is_socket())
}

fn add_below(folder: &Path, depth: usize, paths: &mut BTreeSet<PathBuf>) {
    for entry in fs::read_dir(folder).into_iter().flatten().flatten() {
        match entry.file_type() {
            Ok(kind) if kind.is_dir() && depth > 1 => add_below(&entry.path(), depth - 1, paths),
            _ => drop(paths.insert(entry.path())),
        }
    }
}

/// Returns the value of [`HIDDEN_SOCKETS`] for this machine.
pub(crate) fn list_sockets() -> String {
    // The path is the eighth column, and may contain spaces.
    let table = fs::read("/proc/net/unix").unwrap_or_default();
    let table = String::from_utf8_lossy(&table);
    let names = table.lines().skip(1).filter_map(|line| {
        let mut rest = line;
        for _ in 0..7 {
            rest = rest.trim_start().split_once(' ')?.1;
        }
        (!rest.starts_with('@')).then(|| Path::new(rest))
    });
    let names = BTreeSet::from_iter(names);

    // A relative name begins in the working directory of its server.
    let processes = all_processes().into_iter().flatten().flatten();
    let mut folders = BTreeSet::from_iter(processes.filter_map(|it| it.cwd().ok()));
    folders.insert("/".into());
    let paths = folders
        .iter()
        .flat_map(|folder| names.iter().map(|it| folder.join(it)));

    let mut paths = BTreeSet::from_iter(paths);
    add_below(Path::new("/run"), DEPTH_MAX, &mut paths);
    let sockets = paths.iter().filter(|it| is_socket(it));
    Vec::from_iter(sockets.map(|it| it.to_string_lossy())).join("\n")
}

/// Covers those sockets in the mounts of this thread.
pub(super) fn hide_sockets() -> io::Result<()> {
    let listed = env::var(HIDDEN_SOCKETS).unwrap_or_default();
    for path in listed.lines().map(Path::new) {
        // A server may remove its socket at any time.
        if let Err(error) = mount_bind("/dev/null", path)
            && is_socket(path)
        {
            return Err(error.into());
        }
    }
    Ok(())
}
