//! Identifies the programs of a recorded run, for a bug report.
//!
//! No flag prints the version of every program. So a program is named by its Debian package, such as
//! `etcd-server 3.4.23-4`, or else by its SHA-256.

use std::fs::File;
use std::io::{self, Read};
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::Command;

use super::recipe::Recipe;

const EXECUTABLE: u32 = 0o111;

/// The number of bytes of a hash that are shown.
const HASH_BYTES: usize = 8;

const BUFFER_BYTES: usize = 1 << 16;

/// Returns the name and the version of each program that the run in a folder has started, apart from basic tools such as
/// the shell.
pub fn versions(folder: &Path) -> Vec<(String, String)> {
    let Ok(recipe) = Recipe::read(folder) else {
        return Vec::new();
    };
    let programs = Vec::from_iter(recipe.inputs().filter(|it| is_program(it)));
    let owners = owners(programs.iter().map(|it| it.as_path()));

    let describe = |path: &Path| {
        let is_own = |line: &str| {
            let (package, file) = line.split_once(": ")?;
            spellings(path)
                .any(|it| it == Path::new(file))
                .then(|| package.to_owned())
        };
        let version = match owners.lines().find_map(is_own) {
            Some(package) => version_of(&package)?,
            None => format!("SHA-256 {}…", hash(path).ok()?),
        };
        Some((path.file_name()?.to_string_lossy().into_owned(), version))
    };
    programs.into_iter().filter_map(|it| describe(it)).collect()
}

fn is_program(path: &Path) -> bool {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    let is_library = name.ends_with(".so") || name.contains(".so.");
    let metadata = path.metadata();
    !is_library
        && metadata.is_ok_and(|it| it.is_file() && it.permissions().mode() & EXECUTABLE != 0)
}

/// Returns the paths under which a package may list a file. `/bin` is a link to `/usr/bin`.
fn spellings(path: &Path) -> impl Iterator<Item = &Path> {
    let short = path.to_str().and_then(|it| it.strip_prefix("/usr"));
    [path].into_iter().chain(short.map(Path::new))
}

/// Returns a line `PACKAGE: PATH` for each file that belongs to a package.
fn owners<'a>(files: impl Iterator<Item = &'a Path>) -> String {
    let installed = files.filter(|it| {
        ["/usr", "/bin", "/opt"]
            .iter()
            .any(|top| it.starts_with(top))
    });
    let paths = Vec::from_iter(installed.flat_map(spellings));
    if paths.is_empty() {
        return String::new();
    }
    output(Command::new("dpkg-query").arg("--search").args(paths))
}

/// Returns the name and the version of a package, or `None` if every system has it.
fn version_of(package: &str) -> Option<String> {
    let format = "--showformat=${Essential} ${Package} ${Version}";
    let line = output(Command::new("dpkg-query").args(["--show", format, package]));
    let (essential, version) = line.split_once(' ')?;
    (essential != "yes").then(|| version.to_owned())
}

/// Returns what a command prints, or nothing if it is not installed.
fn output(command: &mut Command) -> String {
    let output = command.output().map(|it| it.stdout).unwrap_or_default();
    String::from_utf8_lossy(&output).into_owned()
}

fn hash(path: &Path) -> io::Result<String> {
    let (mut file, mut hash) = (File::open(path)?, hmac_sha256::Hash::new());
    let mut buffer = vec![0; BUFFER_BYTES];
    while let count @ 1.. = file.read(&mut buffer)? {
        hash.update(&buffer[..count]);
    }

    let bytes = hash.finalize().into_iter().take(HASH_BYTES);
    Ok(bytes.map(|byte| format!("{byte:02x}")).collect())
}
