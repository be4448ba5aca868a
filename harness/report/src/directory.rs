//! Creates the directory of a run, with a link to the latest one. Files in it are either complete or absent.

use std::fmt::Display;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::{fs, io};

use serde::{Deserialize, Serialize};
use tribunal_engine::stored::Version;
use tribunal_engine::util::secrets;
use tribunal_histories::file;

use crate::exit::Failure;
use crate::progress::note;

/// The link to the newest run of a folder.
pub const LATEST: &str = "latest";

/// The beginning of the name of a run's folder.
const TIME_FORMAT: &str = "%Y-%m-%dT%H-%M-%S-";

/// The longest name of a run that its folder shows.
const NAME_BYTES_MAX: usize = 120;

/// True once the user knows that files cannot be written.
static HAS_WARNED: AtomicBool = AtomicBool::new(false);

/// Returns what was written. The first failure causes a warning, and none changes the verdict or the exit code.
pub fn kept<T, E: Display>(written: Result<T, E>) -> Option<T> {
    written
        .map_err(|error| warn(&format!("{error}; the report is incomplete")))
        .ok()
}

fn warn(text: &str) {
    if !HAS_WARNED.swap(true, Ordering::Relaxed) {
        note(&format!("warning: {text}"));
    }
}

/// Writes data that is read again, and so must stay as it is.
pub fn write_text(path: &Path, text: &str) -> Result<(), Failure> {
    file::write(path, text).map_err(Failure::cannot("write", path))
}

/// Writes such data as JSON that people can read.
pub fn write_json(path: &Path, value: &impl Serialize) -> Result<(), Failure> {
    write_text(
        path,
        &pretty(value).map_err(Failure::cannot("write", path))?,
    )
}

/// Writes a part of a report, without its secrets.
pub fn write_report(path: &Path, text: &str) -> Result<(), Failure> {
    write_text(path, &secrets::hide(text))
}

/// Writes a part of a report as JSON, without its secrets.
pub fn write_report_json(path: &Path, value: &impl Serialize) -> Result<(), Failure> {
    write_report(
        path,
        &pretty(value).map_err(Failure::cannot("write", path))?,
    )
}

fn pretty(value: &impl Serialize) -> serde_json::Result<String> {
    Ok(serde_json::to_string_pretty(value)? + "\n")
}

/// Refuses a JSON file whose format is newer than `NEWEST`. This is for readers that would otherwise skip or replace
/// it, as they do with a file that is missing or damaged.
pub fn refuse_newer<const NEWEST: u32>(path: &Path) -> Result<(), Failure> {
    #[derive(Deserialize)]
    struct Header {
        version: u32,
    }

    if let Ok(Header { version }) = serde_json::from_slice(&fs::read(path).unwrap_or_default()) {
        Version::<NEWEST>::check(version)
            .map_err(|error| Failure::usage(format!("{}: {error}", path.display())))?;
    }
    Ok(())
}

/// Creates a directory below `out` for a run with this name that begins now, and makes `latest` point to it. If the
/// disk is full or may not be written, prints that, and the run continues without files.
pub fn run_directory(out: &Path, name: &str) -> Result<PathBuf, Failure> {
    let name = timestamped(name);
    match make(out, &name) {
        Ok(path) => {
            link_latest(out, &path);
            Ok(path)
        }
        // A full disk, or a folder of another user, must not cost the verdict.
        Err(error) if is_refused(&error) => {
            warn_unsaved(out, &error);
            Ok(out.join(name))
        }
        Err(error) => Err(Failure::io(format!(
            "cannot write to {} ({error}); choose another folder with `--out-dir DIR`",
            out.display()
        ))),
    }
}

/// Like [`run_directory`], but leaves `latest` as it is, and only warns about any error.
pub fn new_directory(out: &Path, name: &str) -> Option<PathBuf> {
    make(out, &timestamped(name))
        .map_err(|error| warn_unsaved(out, &error))
        .ok()
}

fn timestamped(name: &str) -> String {
    let name = &name[..name.floor_char_boundary(NAME_BYTES_MAX)];
    let name = name.replace(|it: char| it == '/' || it.is_control(), "-");
    format!("{}{name}", chrono::Utc::now().format(TIME_FORMAT))
}

fn warn_unsaved(out: &Path, error: &io::Error) {
    warn(&format!(
        "cannot write to {} ({error}); no report will be saved. Use `--out-dir DIR`.",
        out.display()
    ));
}

/// Creates a directory with this name, or with a similar one if it is taken.
fn make(out: &Path, name: &str) -> io::Result<PathBuf> {
    fs::create_dir_all(out)?;
    let others = (2..).map(|count| format!("{name}-{count}"));
    for name in [name.to_owned()].into_iter().chain(others) {
        let path = out.join(name);
        match fs::create_dir(&path) {
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {}
            made => return made.map(|()| path),
        }
    }
    unreachable!("there is always another name")
}

/// Returns whether the error means that the place is right but cannot be written now.
fn is_refused(error: &io::Error) -> bool {
    matches!(
        error.kind(),
        io::ErrorKind::StorageFull
            | io::ErrorKind::QuotaExceeded
            | io::ErrorKind::ReadOnlyFilesystem
            | io::ErrorKind::PermissionDenied
    )
}

/// Returns whether a path is a link to a run beside it, which may have been removed.
pub fn is_link_to_run(path: &Path) -> bool {
    fs::read_link(path).is_ok_and(|target| {
        let name = target.to_str().filter(|it| !it.contains('/'));
        name.is_some_and(|it| chrono::NaiveDateTime::parse_and_remainder(it, TIME_FORMAT).is_ok())
    })
}

/// Makes `latest` point to a run, unless something else has that name. Then reports name the run's folder itself.
pub fn link_latest(out: &Path, run: &Path) {
    let link = out.join(LATEST);
    if link.symlink_metadata().is_err() || is_link_to_run(&link) {
        // Some file systems have no links.
        let _ = file::link(Path::new(run.file_name().unwrap_or_default()), &link);
    }
}

/// Returns the short path of a run's directory, which is `latest` if that points to it.
pub fn latest(out: &Path, directory: &Path) -> PathBuf {
    let latest = out.join(LATEST);
    let [one, other] = [&*latest, directory].map(fs::canonicalize);
    match (one, other) {
        (Ok(one), Ok(other)) if one == other => latest,
        _ => directory.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::{FileTypeExt, symlink};

    use tribunal_test_needs::needs;

    use super::*;

    #[needs(shell)]
    #[test]
    fn a_pipe_stays_one_and_is_written_to() {
        let folder = tempfile::tempdir().unwrap();
        let pipe = folder.path().join("pipe");
        let made = std::process::Command::new("mkfifo").arg(&pipe).status();
        assert!(made.unwrap().success());
        let reader = std::thread::spawn({
            let pipe = pipe.clone();
            move || fs::read_to_string(pipe).unwrap()
        });
        write_text(&pipe, "all of it").unwrap();
        assert_eq!(reader.join().unwrap(), "all of it");
        assert!(fs::metadata(&pipe).unwrap().file_type().is_fifo());
    }

    #[test]
    fn any_name_makes_one_folder() {
        let out = tempfile::tempdir().unwrap();
        for name in ["shop/stock", "../up", "a\0\nb", &"é".repeat(500)] {
            let run = run_directory(out.path(), name).unwrap();
            assert!(run.is_dir() && run.parent() == Some(out.path()), "{name}");
            assert_eq!(latest(out.path(), &run), out.path().join(LATEST));
        }
    }

    #[test]
    fn a_link_of_the_user_is_not_replaced() {
        let out = tempfile::tempdir().unwrap();
        symlink("release-7", out.path().join(LATEST)).unwrap();

        let run = run_directory(out.path(), "a").unwrap();
        assert_eq!(
            fs::read_link(out.path().join(LATEST)).unwrap(),
            Path::new("release-7")
        );
        assert_eq!(latest(out.path(), &run), run);
    }
}
