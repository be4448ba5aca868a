//! Writes files, either completely or not at all.
//!
//! `write("out/page.html", …)` fills `out/.tribunal-x7Gq2a.part` and renames it. If the disk fills up on the way, the old
//! page stays as it was, and the draft is removed. If a rename cannot replace the page, or would change its owner, the
//! draft is copied into it. A [`Mark`] tells Tribunal's files from those of others.

use std::fs::{self, File, Permissions};
use std::io::{self, BufWriter, ErrorKind, Read, Seek, SeekFrom, Write};
use std::os::fd::AsFd;
use std::os::unix::fs::{MetadataExt, PermissionsExt, fchown};
use std::path::{Path, PathBuf};

use tempfile::{Builder, NamedTempFile, SpooledTempFile};

use crate::format::decode;

/// The permissions of new files, before the umask is applied.
const READ_WRITE: u32 = 0o666;
const EXECUTABLE: u32 = 0o777;

/// The most symbolic links that are followed, as in Linux.
const LINKS_MAX: usize = 40;

/// The number of bytes at each end of a file in which a [`Mark`] is looked for.
const MARK_BYTES: u64 = 64 << 10;

/// The number of bytes that a draft keeps in memory if it cannot be beside its file.
const SPOOLED_BYTES: usize = 64 << 20;

/// A file that is being written. It gets its name in [`Self::finish`], and is removed if it is dropped before that.
#[derive(Debug)]
pub struct Draft {
    file: BufWriter<Storage>,
    path: PathBuf,
}

/// Where a draft is.
#[derive(Debug)]
enum Storage {
    /// In the folder of its file.
    Beside(NamedTempFile),
    /// In memory or in the temporary folder, so it must be copied into its file.
    Apart(SpooledTempFile),
}

impl Draft {
    /// Begins the file that will replace `path`, with the same owner and permissions. A symbolic link stays, and its
    /// target is replaced.
    pub fn new(path: &Path) -> io::Result<Self> {
        let path = follow_links(path)?;
        let beside = draft_beside(Builder::new().prefix(".tribunal-"), &path, READ_WRITE);
        let Ok(old) = fs::metadata(&path) else {
            return Ok(Self::of(Storage::Beside(beside?), path));
        };

        // A rename would ignore that the file is protected.
        if old.permissions().readonly() {
            return Err(ErrorKind::PermissionDenied.into());
        }

        let can_rename = match &beside {
            Ok(draft) => take_over(draft.as_file(), &old).is_ok(),
            Err(error) => !forbids_renaming(error),
        };
        let storage = if !can_rename && File::options().write(true).open(&path).is_ok() {
            Storage::Apart(SpooledTempFile::new(SPOOLED_BYTES))
        } else {
            Storage::Beside(beside?)
        };
        Ok(Self::of(storage, path))
    }

    /// Begins a file that others can read as `NAME.part` while it grows.
    pub fn visible(path: &Path) -> io::Result<Self> {
        let name = path.file_name().unwrap_or_default();
        let draft = draft_beside(Builder::new().prefix(name).rand_bytes(0), path, READ_WRITE)?;
        Ok(Self::of(Storage::Beside(draft), path.to_owned()))
    }

    fn of(storage: Storage, path: PathBuf) -> Self {
        Self {
            file: BufWriter::new(storage),
            path,
        }
    }

    /// Gives the file its name.
    pub fn finish(self) -> io::Result<()> {
        let storage = self.file.into_inner();
        match storage.map_err(|it| unnamed(it.into_error()))? {
            Storage::Beside(draft) => match draft.persist(&self.path) {
                Ok(_) => Ok(()),
                Err(refused) if forbids_renaming(&refused.error) && self.path.is_file() => {
                    overwrite(&self.path, refused.file)
                }
                Err(failed) => Err(failed.error),
            },
            Storage::Apart(draft) => overwrite(&self.path, draft),
        }
    }

    /// Like [`Self::finish`], but even a power failure leaves either the old file or the new one, if it can be renamed.
    pub fn finish_durably(mut self) -> io::Result<()> {
        self.flush()?;
        if let Storage::Beside(draft) = self.file.get_ref() {
            draft.as_file().sync_data()?;
        }

        let folder = File::open(folder_of(&self.path));
        self.finish()?;
        // Not every system can sync a folder.
        let _ = folder.and_then(|it| it.sync_all());
        Ok(())
    }
}

impl Write for Storage {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        match self {
            Self::Beside(draft) => draft.write(bytes),
            Self::Apart(draft) => draft.write(bytes),
        }
    }

    fn flush(&mut self) -> io::Result<()> {
        match self {
            Self::Beside(draft) => draft.flush(),
            Self::Apart(draft) => draft.flush(),
        }
    }
}

impl Write for Draft {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.file.write(bytes).map_err(unnamed)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.file.flush().map_err(unnamed)
    }
}

fn draft_beside(
    builder: &mut Builder<'_, '_>,
    path: &Path,
    mode: u32,
) -> io::Result<NamedTempFile> {
    let builder = builder
        .suffix(".part")
        .permissions(Permissions::from_mode(mode));
    builder.tempfile_in(folder_of(path)).map_err(unnamed)
}

/// Gives a draft the permissions and the owner of the file that it replaces. Fails if it cannot have that owner.
fn take_over(draft: &File, old: &fs::Metadata) -> io::Result<()> {
    // Some file systems have no permissions.
    let _ = draft.set_permissions(old.permissions());

    let new = draft.metadata()?;
    if (new.uid(), new.gid()) == (old.uid(), old.gid()) {
        return Ok(());
    }
    fchown(draft, Some(old.uid()), Some(old.gid()))
}

/// Returns whether an error means that a file is a mount point, or that its folder may not be changed.
fn forbids_renaming(error: &io::Error) -> bool {
    matches!(
        error.kind(),
        ErrorKind::ResourceBusy | ErrorKind::PermissionDenied | ErrorKind::ReadOnlyFilesystem
    )
}

/// Copies a draft into an existing file.
fn overwrite(path: &Path, mut draft: impl Read + Seek) -> io::Result<()> {
    let mut file = File::options().write(true).open(path)?;
    let (old, new) = (file.seek(SeekFrom::End(0))?, draft.seek(SeekFrom::End(0))?);

    // The file grows first, so that a full disk leaves its old content.
    if let Err(error) = io::copy(&mut io::repeat(0).take(new.saturating_sub(old)), &mut file) {
        file.set_len(old)?;
        return Err(error);
    }

    file.rewind()?;
    draft.rewind()?;
    io::copy(&mut draft, &mut file)?;
    file.set_len(new)?;
    file.sync_data()
}

/// Removes the draft's name from an error, because the user knows only that of the file.
fn unnamed(error: io::Error) -> io::Error {
    let text = error.to_string();
    let cause = text.split(" at path ").next().unwrap_or_default();
    io::Error::new(error.kind(), cause)
}

fn folder_of(path: &Path) -> &Path {
    let parent = path.parent().filter(|it| !it.as_os_str().is_empty());
    parent.unwrap_or(Path::new("."))
}

/// Returns the path that a chain of symbolic links ends in, even if no file is there.
fn follow_links(path: &Path) -> io::Result<PathBuf> {
    let mut path = path.to_owned();
    for _ in 0..LINKS_MAX {
        match fs::read_link(&path) {
            Ok(target) => path = folder_of(&path).join(target),
            Err(_) => return Ok(path),
        }
    }
    Err(io::Error::other("too many levels of symbolic links"))
}

/// Returns whether a path is a device, a pipe or an open descriptor. Those are written to, and never replaced.
pub fn is_stream(path: &Path) -> bool {
    let names = ["/dev/stdout", "/dev/stderr", "/dev/fd", "/proc"];
    names.iter().any(|it| path.starts_with(it))
        || fs::metadata(path).is_ok_and(|it| !it.is_file() && !it.is_dir())
}

/// Opens a stream without emptying the file that it may be redirected to.
fn open_stream(path: &Path) -> io::Result<File> {
    match path.to_str() {
        Some("/dev/stdout") => Ok(io::stdout().as_fd().try_clone_to_owned()?.into()),
        Some("/dev/stderr") => Ok(io::stderr().as_fd().try_clone_to_owned()?.into()),
        _ => File::options().append(true).open(path),
    }
}

/// Creates or replaces a file with what `fill` writes.
pub fn write_with(
    path: &Path,
    fill: impl FnOnce(&mut (dyn Write + Send)) -> io::Result<()>,
) -> io::Result<()> {
    if is_stream(path) {
        let mut out = BufWriter::new(open_stream(path)?);
        fill(&mut out)?;
        return out.flush();
    }

    let mut draft = Draft::new(path)?;
    fill(&mut draft)?;
    draft.finish()
}

/// Creates or replaces a file.
pub fn write(path: impl AsRef<Path>, content: impl AsRef<[u8]>) -> io::Result<()> {
    write_with(path.as_ref(), |out| out.write_all(content.as_ref()))
}

/// Creates or replaces a file with the content of another.
pub fn copy(from: &Path, to: &Path) -> io::Result<()> {
    write_with(to, |out| io::copy(&mut File::open(from)?, out).map(drop))
}

/// Creates a file, and fails if anything has its name. One that begins with `#!` is executable.
pub fn create(path: &Path, content: &[u8]) -> io::Result<()> {
    let mode = if content.starts_with(b"#!") {
        EXECUTABLE
    } else {
        READ_WRITE
    };
    let mut draft = draft_beside(Builder::new().prefix(".tribunal-"), path, mode)?;
    draft.write_all(content).map_err(unnamed)?;
    draft.persist_noclobber(path)?;
    Ok(())
}

/// Creates or replaces a symbolic link.
pub fn link(target: &Path, path: &Path) -> io::Result<()> {
    let create = |draft: &Path| std::os::unix::fs::symlink(target, draft);
    let draft = Builder::new()
        .prefix(".tribunal-")
        .make_in(folder_of(path), create)?;
    Ok(draft.into_temp_path().persist(path)?)
}

/// Replaces the text of a file that other processes may update at the same time. A missing file counts as empty.
/// Returns whether the text has changed.
pub fn update<E: From<io::Error>>(
    path: &Path,
    change: impl FnOnce(&str) -> Result<String, E>,
) -> Result<bool, E> {
    let existed = path.symlink_metadata().is_ok();
    let file = lock(path)?;
    let before = io::read_to_string(decode::utf8(&file))?;

    let updated = change(&before).and_then(|after| {
        if after != before {
            let mut draft = Draft::new(path)?;
            draft.write_all(after.as_bytes())?;
            draft.finish_durably()?;
        }
        Ok(after != before)
    });
    if updated.is_err() && !existed && before.is_empty() {
        // The first error is the one to report.
        let _ = fs::remove_file(path);
    }
    updated
}

/// Opens and locks a file, which is created if necessary.
fn lock(path: &Path) -> io::Result<File> {
    loop {
        let mut options = File::options();
        let file = options.read(true).append(true).create(true).open(path)?;
        if !file.metadata()?.is_file() {
            return Err(io::Error::other("it is not a regular file"));
        }
        file.lock()?;

        // The holder of the lock may have replaced the file.
        let locked = file.metadata()?;
        if fs::metadata(path).is_ok_and(|now| is_same(&now, &locked)) {
            return Ok(file);
        }
    }
}

fn is_same(one: &fs::Metadata, other: &fs::Metadata) -> bool {
    (one.dev(), one.ino()) == (other.dev(), other.ino())
}

/// Returns whether two paths lead to the same regular file.
pub fn is_same_file(one: &Path, other: &Path) -> bool {
    match (fs::metadata(one), fs::metadata(other)) {
        (Ok(one), Ok(other)) => one.is_file() && is_same(&one, &other),
        _ => false,
    }
}

/// Something that all of Tribunal's files of one kind have in common.
#[derive(Clone, Copy, Debug)]
pub struct Mark {
    /// The kind, as in "a page".
    pub name: &'static str,
    /// Each alternative has the beginning of such a file, and a text near one of its ends.
    pub forms: &'static [(&'static str, &'static str)],
}

impl Mark {
    /// Returns whether a file has this mark.
    pub fn is_on(&self, path: &Path) -> bool {
        read_ends(path).is_ok_and(|ends| {
            self.forms.iter().any(|(start, part)| {
                ends.starts_with(start.as_bytes())
                    && memchr::memmem::find(&ends, part.as_bytes()).is_some()
            })
        })
    }

    /// Checks that a file of this kind can be written to a path without a loss: nothing is there, an empty file, a
    /// stream, or an earlier file of this kind.
    pub fn check(&self, path: &Path) -> io::Result<()> {
        let has_content = fs::metadata(path).is_ok_and(|it| it.is_dir() || it.len() > 0);
        if has_content && !is_stream(path) && !self.is_on(path) {
            let why = format!(
                "it exists, and is not {} that Tribunal wrote; choose another name, or remove it",
                self.name
            );
            return Err(io::Error::new(ErrorKind::AlreadyExists, why));
        }
        Ok(())
    }
}

/// Returns the beginning of a regular file, followed by its end.
fn read_ends(path: &Path) -> io::Result<Vec<u8>> {
    let (metadata, mut ends) = (fs::metadata(path)?, Vec::new());
    if metadata.is_file() {
        let mut file = File::open(path)?;
        (&file).take(MARK_BYTES).read_to_end(&mut ends)?;

        let end = metadata.len().saturating_sub(MARK_BYTES).max(MARK_BYTES);
        file.seek(SeekFrom::Start(end))?;
        file.take(MARK_BYTES).read_to_end(&mut ends)?;
    }
    Ok(ends)
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::symlink;

    use super::*;

    fn names(folder: &Path) -> Vec<String> {
        let entries = fs::read_dir(folder).unwrap();
        let mut names =
            Vec::from_iter(entries.map(|it| it.unwrap().file_name().display().to_string()));
        names.sort();
        names
    }

    #[test]
    fn a_failed_write_leaves_the_old_file_and_no_draft() {
        let folder = tempfile::tempdir().unwrap();
        let (old, new) = (folder.path().join("old"), folder.path().join("new"));
        write(&old, "whole").unwrap();

        for path in [&old, &new] {
            let failed = write_with(path, |out| {
                out.write_all(&[0; 100_000])?;
                Err(ErrorKind::StorageFull.into())
            });
            assert_eq!(failed.unwrap_err().kind(), ErrorKind::StorageFull);
            update(path, |_| Err(io::Error::other("no"))).unwrap_err();
        }

        assert_eq!(names(folder.path()), ["old"]);
        assert_eq!(fs::read_to_string(old).unwrap(), "whole");
    }

    #[test]
    fn links_and_permissions_stay() {
        let folder = tempfile::tempdir().unwrap();
        let (link, target) = (folder.path().join("link"), folder.path().join("target"));
        symlink("target", &link).unwrap();
        write(&link, "it is new").unwrap();
        fs::set_permissions(&target, Permissions::from_mode(0o640)).unwrap();

        write(&link, "it is").unwrap();
        assert!(link.is_symlink());
        assert_eq!(fs::read_to_string(&target).unwrap(), "it is");
        assert_eq!(target.metadata().unwrap().mode() & 0o777, 0o640);

        fs::set_permissions(&target, Permissions::from_mode(0o444)).unwrap();
        write(&link, "protected").unwrap_err();
        create(&link, b"new").unwrap_err();
        assert_eq!(names(folder.path()), ["link", "target"]);
    }

    #[test]
    fn a_draft_that_is_apart_is_copied_into_its_file() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("mounted");
        write(&path, "first").unwrap();
        let before = path.metadata().unwrap();

        for text in ["a longer text", "short", ""] {
            let mut draft = Draft::of(Storage::Apart(SpooledTempFile::new(8)), path.clone());
            draft.write_all(text.as_bytes()).unwrap();
            draft.finish_durably().unwrap();

            assert_eq!(fs::read_to_string(&path).unwrap(), text);
            assert!(is_same(&before, &path.metadata().unwrap()));
        }
    }

    #[test]
    fn concurrent_updates_lose_nothing() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("count");
        let add = || update(&path, |text| io::Result::Ok(format!("{text}x"))).unwrap();

        std::thread::scope(|scope| {
            for _ in 0..4 {
                scope.spawn(|| (0..5).for_each(|_| assert!(add())));
            }
        });
        assert_eq!(fs::read(&path).unwrap().len(), 20);
    }

    #[test]
    fn only_a_marked_or_empty_file_may_be_replaced() {
        let mark = Mark {
            name: "a page",
            forms: &[("<html>", "<footer>tribunal")],
        };
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("page");
        mark.check(&path).unwrap();
        mark.check(Path::new("/dev/null")).unwrap();
        mark.check(folder.path()).unwrap_err();

        let long = format!("<html>{}<footer>tribunal", " ".repeat(500_000));
        for (text, is_allowed) in [
            ("", true),
            (&long, true),
            ("<html>mine", false),
            ("about <footer>tribunal", false),
        ] {
            write(&path, text).unwrap();
            assert_eq!(mark.check(&path).is_ok(), is_allowed, "{:.20}", text);
        }
    }
}
