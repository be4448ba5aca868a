//! Finds the files of a subject's programs, from its commands and from what they have opened.

use std::collections::BTreeSet;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

/// The extensions of programs that load the others in their folder.
const SCRIPTS: [&str; 8] = ["cjs", "class", "js", "mjs", "pl", "py", "rb", "sh"];

const SCRIPT_BYTES_MAX: u64 = 1 << 20;

fn is_of_system(path: &Path) -> bool {
    let folders = [
        "/bin", "/dev", "/etc", "/lib", "/lib64", "/proc", "/sbin", "/sys", "/usr",
    ];
    folders.iter().any(|it| path.starts_with(it)) && !path.starts_with("/usr/local")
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

pub(super) fn is_executable(path: &Path) -> bool {
    path.metadata()
        .is_ok_and(|it| it.permissions().mode() & 0o111 != 0)
}

/// Lists the files that commands name, and those that their scripts start.
pub(super) fn named_by(commands: &[Vec<String>]) -> BTreeSet<PathBuf> {
    let (mut pending, folder) = (Vec::new(), Path::new(""));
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
    files
}

/// Lists the files that commands name, and the scripts beside their scripts, which those may load.
pub fn named_or_loaded_by(commands: &[Vec<String>]) -> BTreeSet<PathBuf> {
    let mut files = named_by(commands);
    for script in files.clone().iter().filter(|it| is_script(it)) {
        let folder = script.parent().unwrap_or(Path::new(""));
        let entries = Path::new(".").join(folder).read_dir().into_iter().flatten();
        let others = entries.flatten().map(|it| folder.join(it.file_name()));
        files.extend(others.filter(|it| it.extension() == script.extension()));
    }
    files
}

pub(super) fn is_script(path: &Path) -> bool {
    let extension = path.extension().unwrap_or_default();
    SCRIPTS.iter().any(|it| extension == *it)
}

/// Returns the file of the user's that a program depends on if it opens this one. The system's own files do not count.
pub fn dependency(opened: &Path) -> Option<PathBuf> {
    let is_in_project =
        std::env::current_dir().is_ok_and(|it| it.parent().is_some() && opened.starts_with(it));
    (is_in_project || !is_of_system(opened)).then(|| source_of(opened).unwrap_or(opened.to_owned()))
}

/// Returns the source of a file that Python has compiled, because it opens only the latter if that is current.
fn source_of(path: &Path) -> Option<PathBuf> {
    let folder = path
        .parent()
        .filter(|it| it.ends_with("__pycache__"))?
        .parent()?;
    Some(folder.join(path.file_prefix()?).with_extension("py"))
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

        let here = folder.path().display();
        let script = format!("{here}/server --config={here}/a.conf; python3 {here}/client.py");
        let named = named_or_loaded_by(&[vec!["./missing".to_owned(), script]]);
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
            named_by(&[vec![folder.path().join("run.sh").display().to_string()]])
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
