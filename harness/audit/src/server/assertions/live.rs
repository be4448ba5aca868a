//! Follows a file of messages in real time, although programs may empty or replace it.
//!
//! For example, a script runs `echo A > sdk.jsonl; echo B > sdk.jsonl` between two polls. `A` is lost. But inotify has
//! seen two writers and the file has one line, so the loss is noticed.

use std::collections::BTreeMap;
use std::fs;
use std::io::{self, ErrorKind};
use std::mem::MaybeUninit;
use std::os::fd::OwnedFd;
use std::path::{Path, PathBuf};

use rustix::fs::inotify::{self, CreateFlags, ReadFlags, WatchFlags};
use rustix::io::Errno;
use tribunal_histories::NodeId;

use crate::platform::container::MESSAGES;

/// The channels of a run in real time.
pub(super) struct LiveFiles {
    inotify: OwnedFd,
    /// The files by the numbers of their folders' watches.
    files: BTreeMap<i32, LiveFile>,
}

#[derive(Default)]
struct LiveFile {
    path: PathBuf,
    node: Option<NodeId>,
    /// The part of its content that was taken.
    taken: Vec<u8>,
    /// True if it has changed since it was last read, and since it was last closed.
    has_news: bool,
    is_modified: bool,
    /// How often a program has changed and closed it, and how many lines it has had.
    writers: usize,
    lines: usize,
    is_overwritten: bool,
}

impl LiveFiles {
    pub(super) fn new() -> io::Result<Self> {
        let inotify = inotify::init(CreateFlags::CLOEXEC | CreateFlags::NONBLOCK)?;
        Ok(Self {
            inotify,
            files: BTreeMap::new(),
        })
    }

    /// Begins to follow the file in a folder.
    pub(super) fn add(&mut self, folder: &Path, node: Option<NodeId>) -> io::Result<()> {
        let events = WatchFlags::MODIFY | WatchFlags::CLOSE_WRITE | WatchFlags::MOVED_TO;
        let watch = inotify::add_watch(&self.inotify, folder, events)?;
        let path = folder.join(MESSAGES);
        self.files.insert(
            watch,
            LiveFile {
                path,
                node,
                ..LiveFile::default()
            },
        );
        Ok(())
    }

    /// Passes on each new line with its node.
    pub(super) fn poll(&mut self, take: &mut dyn FnMut(&str, Option<NodeId>)) -> io::Result<()> {
        let mut buffer = [MaybeUninit::uninit(); 4096];
        let mut events = inotify::Reader::new(&self.inotify, &mut buffer);
        loop {
            let event = match events.next() {
                Err(Errno::AGAIN) => break,
                event => event?,
            };
            if event.events().contains(ReadFlags::QUEUE_OVERFLOW) {
                self.files
                    .values_mut()
                    .for_each(|file| file.has_news = true);
            } else if event
                .file_name()
                .is_some_and(|name| name.to_bytes() == MESSAGES.as_bytes())
                && let Some(file) = self.files.get_mut(&event.wd())
            {
                file.note(event.events());
            }
        }

        self.files
            .values_mut()
            .filter(|file| file.has_news)
            .try_for_each(|file| file.read(take))
    }

    /// Returns whether a line may have been overwritten before it was read.
    pub(super) fn may_have_lost(&self) -> bool {
        self.files
            .values()
            .any(|file| file.is_overwritten || file.writers > file.lines.max(1))
    }
}

impl LiveFile {
    fn note(&mut self, event: ReadFlags) {
        self.has_news = true;
        self.is_modified |= !event.contains(ReadFlags::CLOSE_WRITE);
        if !event.contains(ReadFlags::MODIFY) {
            self.writers += usize::from(std::mem::take(&mut self.is_modified));
        }
    }

    fn read(&mut self, take: &mut dyn FnMut(&str, Option<NodeId>)) -> io::Result<()> {
        self.has_news = false;
        let content = match fs::read(&self.path) {
            Err(error) if error.kind() == ErrorKind::NotFound => {
                self.is_overwritten = true;
                return Ok(());
            }
            content => content?,
        };
        if !content.starts_with(&self.taken) {
            self.is_overwritten = true;
            self.taken.clear();
        }

        for line in content[self.taken.len()..].split_inclusive(|byte| *byte == b'\n') {
            // Scripts may end their only message without a newline.
            if line.ends_with(b"\n") || serde_json::from_slice::<serde_json::Value>(line).is_ok() {
                take(String::from_utf8_lossy(line).trim_end(), self.node);
                self.taken.extend_from_slice(line);
                self.lines += 1;
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use tribunal_test_needs::needs;

    use super::*;

    #[needs(shell)]
    #[test]
    fn a_line_is_either_read_or_reported_as_lost() {
        for (scripts, expected, may_have_lost) in [
            (
                &["echo a > $0; echo b >> $0", "printf {} >> $0"][..],
                "ab{}",
                false,
            ),
            (&["rm $0; echo a > $0"], "a", false),
            (&["echo a > $0.new; mv $0.new $0"], "a", false),
            (&["echo a > $0", "echo b > $0"], "ab", true),
            (&["echo a > $0; echo b > $0"], "b", true),
            (&["echo a > $0; rm $0"], "", true),
        ] {
            let folder = tempfile::tempdir().unwrap();
            let path = folder.path().join(MESSAGES);
            fs::write(&path, "").unwrap();
            let (mut files, mut lines) = (LiveFiles::new().unwrap(), String::new());
            files.add(folder.path(), None).unwrap();

            for script in scripts {
                assert!(
                    Command::new("sh")
                        .args(["-c", script])
                        .arg(&path)
                        .status()
                        .unwrap()
                        .success()
                );
                files.poll(&mut |line, _| lines += line).unwrap();
            }
            assert_eq!(
                (&*lines, files.may_have_lost()),
                (expected, may_have_lost),
                "{scripts:?}"
            );
        }
    }
}
