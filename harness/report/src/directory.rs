//! Creates the directory of a run, with a link to the latest one. Files in it are either complete or absent.

use std::fmt::Display;
use std::fs::{self, File};
use std::io::{self, BufWriter, Write};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};

use serde::{Deserialize, Serialize};
use tribunal_engine::stored::Version;

use crate::exit::Failure;
use crate::progress::note;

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

/// Writes a file under a temporary name and renames it, so that readers only ever see the complete file. If the path is
/// not a regular file but, for example, a device, a pipe or a symbolic link, writes to it directly.
pub fn write_whole(
    path: &Path,
    write: impl FnOnce(&mut BufWriter<File>) -> io::Result<()>,
) -> Result<(), Failure> {
    let filled = |file: File| {
        let mut out = BufWriter::new(file);
        write(&mut out)?;
        out.flush()
    };

    let written = if fs::symlink_metadata(path).is_ok_and(|file| !file.is_file()) {
        File::create(path).and_then(filled)
    } else {
        let mut name = path.file_name().unwrap_or_default().to_owned();
        name.push(".part");
        let part = path.with_file_name(name);
        let written = File::create(&part).and_then(filled);
        let written = written.and_then(|()| fs::rename(&part, path));
        if written.is_err() {
            // An incomplete file is useless, and a full disk needs the space.
            let _ = fs::remove_file(&part);
        }
        written
    };
    written.map_err(Failure::cannot("write", path))
}

/// Writes a text file, either completely or not at all.
pub fn write_text(path: &Path, text: &str) -> Result<(), Failure> {
    write_whole(path, |out| out.write_all(text.as_bytes()))
}

/// Writes a JSON file for people to read, either completely or not at all.
pub fn write_json(path: &Path, value: &impl Serialize) -> Result<(), Failure> {
    write_whole(path, |out| {
        serde_json::to_writer_pretty(&mut *out, value)?;
        out.write_all(b"\n")
    })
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
    format!("{}-{name}", chrono::Utc::now().format("%Y-%m-%dT%H-%M-%S"))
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

/// Makes `latest` point to a run. If the system has no links, that does not matter, because the path is printed.
pub fn link_latest(out: &Path, run: &Path) {
    let fresh = out.join(format!("latest.{}", std::process::id()));
    let target = run.file_name().unwrap_or_default();
    if std::os::unix::fs::symlink(target, &fresh).is_ok()
        && fs::rename(&fresh, out.join("latest")).is_err()
    {
        let _ = fs::remove_file(&fresh);
    }
}

/// Returns the short path of a run's directory, which is `latest` if that points to it.
pub fn latest(out: &Path, directory: &Path) -> PathBuf {
    let latest = out.join("latest");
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

    #[test]
    fn a_link_stays_one_and_its_target_is_written() {
        let folder = tempfile::tempdir().unwrap();
        let (link, target) = (folder.path().join("link"), folder.path().join("target"));
        symlink("target", &link).unwrap();
        // The second text is shorter, and nothing of the first may remain.
        for text in ["it is new", "it is"] {
            write_text(&link, text).unwrap();
            assert!(fs::symlink_metadata(&link).unwrap().is_symlink());
            assert_eq!(fs::read_to_string(&target).unwrap(), text);
        }
    }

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
    fn what_cannot_be_finished_leaves_nothing_behind() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("a.json");
        let failed = write_whole(&path, |out| {
            out.write_all(b"half")?;
            Err(io::ErrorKind::StorageFull.into())
        });
        assert!(failed.unwrap_err().message.contains("a.json"));
        assert_eq!(fs::read_dir(folder.path()).unwrap().count(), 0);
    }
}
