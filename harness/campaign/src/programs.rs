//! The files of the programs that a shard has tested, so that its verdict does not stand for a later build.
//!
//! For example, shard 0 stores the digests of `./server`, which its subject file names, and of `./lib/log.py`, which a run
//! has opened. If either changes, `campaign run` repeats the shard.

use std::collections::{BTreeMap, BTreeSet};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use tribunal_audit::world::{digest_of, opened_files};
use tribunal_histories::Digest;
use tribunal_session::files::{WORLD_FILE, subfolders};

use super::test::Test;

/// A digest for each file. The paths of those in the project are relative, so that it can be moved.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Programs(BTreeMap<PathBuf, Digest>);

/// The extensions of programs that load the others in their folder.
const SCRIPTS: [&str; 8] = ["cjs", "class", "js", "mjs", "pl", "py", "rb", "sh"];

const SCRIPT_BYTES_MAX: u64 = 1 << 20;

fn is_of_system(path: &Path) -> bool {
    let folders = [
        "/bin", "/dev", "/etc", "/lib", "/lib64", "/proc", "/sbin", "/sys", "/usr",
    ];
    folders.iter().any(|it| path.starts_with(it)) && !path.starts_with("/usr/local")
}

fn in_project(path: &Path) -> PathBuf {
    let here = std::env::current_dir().unwrap_or_default();
    path.strip_prefix(here).unwrap_or(path).to_owned()
}

/// Returns the file that a word names: beside the subject, or as a program on the `PATH`.
fn find(word: &str, folder: &Path, is_program: bool) -> Option<PathBuf> {
    let path = std::env::var_os("PATH").filter(|_| is_program && !word.contains('/'));
    let folders = path
        .iter()
        .flat_map(std::env::split_paths)
        .chain([folder.to_owned()]);
    folders.map(|it| it.join(word)).find(|it| it.is_file())
}

/// Splits a line of a script or an argument into the parts that may be paths.
fn parts(text: &str) -> impl Iterator<Item = &str> {
    text.split(|it: char| it.is_whitespace() || "=:;'\"()}`".contains(it))
}

/// Lists the files that a start script may run. `$(dirname "$0")/build/server` is looked for beside the script.
fn started_by(script: &Path) -> Vec<PathBuf> {
    let is_small = script
        .metadata()
        .is_ok_and(|it| it.len() <= SCRIPT_BYTES_MAX);
    let text = is_small
        .then(|| std::fs::read_to_string(script).ok())
        .flatten();
    let text = text.filter(|it| it.starts_with("#!") || script.extension() == Some("sh".as_ref()));
    let folder = script.parent().unwrap_or(Path::new(""));

    let found = parts(text.as_deref().unwrap_or_default()).filter_map(|part| {
        let below = || find(part.split_once('/')?.1, folder, false);
        find(part, folder, true).or_else(below)
    });
    found.filter(|it| is_executable(it)).collect()
}

fn is_executable(path: &Path) -> bool {
    path.metadata()
        .is_ok_and(|it| it.permissions().mode() & 0o111 != 0)
}

/// Lists the files that commands name, and those that their scripts start.
fn named_by(commands: &[Vec<String>], folder: &Path) -> BTreeSet<PathBuf> {
    let mut pending = Vec::new();
    for command in commands {
        pending.extend(command.first().and_then(|it| find(it, folder, true)));
        for word in command.iter().skip(1) {
            pending.extend(
                parts(word)
                    .chain([&**word])
                    .filter_map(|it| find(it, folder, false)),
            );
        }
    }

    let (mut files, mut seen) = (BTreeSet::new(), BTreeSet::new());
    while let Some(path) = pending.pop() {
        if seen.insert(path.canonicalize().ok()) {
            // The scripts of the system start nothing that a user builds.
            pending.extend(
                started_by(&path)
                    .into_iter()
                    .filter(|_| !is_of_system(&path)),
            );
            files.insert(path);
        }
    }

    for script in files.clone() {
        let extension = script
            .extension()
            .filter(|it| SCRIPTS.iter().any(|known| it == known));
        if let Some((extension, folder)) = extension.zip(script.parent()) {
            let entries = Path::new(".")
                .join(folder)
                .read_dir()
                .into_iter()
                .flatten()
                .flatten();
            let others = entries.map(|it| folder.join(it.file_name()));
            files.extend(others.filter(|it| it.extension() == Some(extension)));
        }
    }
    files
}

/// Returns the source of a file that Python has compiled, because it opens only the latter if that is current.
fn source_of(path: &Path) -> Option<PathBuf> {
    let folder = path
        .parent()
        .filter(|it| it.ends_with("__pycache__"))?
        .parent()?;
    Some(folder.join(path.file_prefix()?).with_extension("py"))
}

impl Programs {
    /// Takes the digests of the files that an audit names, before it runs.
    pub(super) fn of(test: &Test, arguments: &[String]) -> Self {
        let tail = arguments.iter().skip_while(|it| *it != "--").skip(1);
        let commands = match test {
            Test::Server(options) => options.commands(),
            Test::Program(command) => vec![command.clone()],
            _ => vec![tail.cloned().collect()],
        };

        let mut programs = Self::default();
        programs.add(named_by(&commands, Path::new("")));
        programs
    }

    fn add(&mut self, files: impl IntoIterator<Item = PathBuf>) {
        for path in files
            .into_iter()
            .filter(|it| it.is_file() && !it.starts_with("/proc"))
        {
            if let Some(digest) = digest_of(&path) {
                self.0.entry(in_project(&path)).or_insert(digest);
            }
        }
    }

    /// Adds the files that the worlds in a folder have opened, apart from those of the system.
    pub(super) fn add_opened(&mut self, folder: &Path) {
        if !folder.join(WORLD_FILE).is_file() {
            return subfolders(folder).iter().for_each(|it| self.add_opened(it));
        }

        let opened = opened_files(folder)
            .into_iter()
            .filter(|it| in_project(it).is_relative() || !is_of_system(it));
        self.add(opened.map(|it| source_of(&it).unwrap_or(it)));
    }

    /// Returns a file that this machine has with another content. Other machines may have other versions of the programs
    /// outside the project, so those count only `if_installed`.
    pub(super) fn changed(&self, if_installed: bool) -> Option<&Path> {
        let files = self
            .0
            .iter()
            .filter(|(path, _)| if_installed || path.is_relative());
        let mut changed =
            files.filter(|(path, then)| digest_of(path).is_some_and(|now| now != **then));
        changed.next().map(|it| &**it.0)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn commands_name_programs_scripts_and_their_modules() {
        let folder = tempfile::tempdir().unwrap();
        for name in ["server", "a.conf", "client.py", "module.py", "notes.txt"] {
            std::fs::write(folder.path().join(name), "").unwrap();
        }

        let command = ["./missing", "./server --config=a.conf; python3 client.py"];
        let named = named_by(&[command.map(str::to_owned).into()], folder.path());
        let names = BTreeSet::from_iter(named.iter().filter_map(|it| it.file_name()?.to_str()));
        assert_eq!(names, ["a.conf", "client.py", "module.py", "server"].into());
    }

    #[test]
    fn a_start_script_names_its_program() {
        let folder = tempfile::tempdir().unwrap();
        let server = folder.path().join("build/server");
        std::fs::create_dir(folder.path().join("build")).unwrap();
        tribunal_histories::file::create(&server, b"#!").unwrap();
        std::fs::write(
            folder.path().join("run.sh"),
            r#"exec "$(dirname "$0")/build/server" "$@""#,
        )
        .unwrap();

        assert!(
            named_by(&[vec!["./run.sh".to_owned()]], folder.path())
                .iter()
                .any(|it| it.ends_with("build/server"))
        );
    }

    #[test]
    fn a_compiled_module_stands_for_its_source() {
        let source = source_of(Path::new("lib/__pycache__/log.cpython-311.pyc"));
        assert_eq!(source.unwrap(), Path::new("lib/log.py"));
    }
}
