//! The open files of a snapshot.
//!
//! The supervisor opens all of them under high numbers, and every restored process inherits them. A process then maps
//! or duplicates those that it had, and closes the others. So descriptors that shared an offset do so again.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io;
use std::os::fd::{AsRawFd, OwnedFd};
use std::os::unix::fs::MetadataExt;
use std::os::unix::net::UnixDatagram;
use std::path::{Path, PathBuf};

use nix::fcntl::{OFlag, open};
use nix::libc;
use nix::sys::stat::Mode;
use nix::unistd::{Whence, lseek};
use rustix::event::{EventfdFlags, eventfd};
use rustix::fs::{MemfdFlags, memfd_create};
use rustix::io::{FdFlags, fcntl_dupfd_cloexec, fcntl_setfd};
use syscalls::Sysno;

use super::tree::Content;
use super::{linux, unsupported};
use crate::kernel::FileId;
use crate::supervisor::batch::Batch;
use crate::supervisor::mounts::path_of;

/// The end of the path of a file that has no name any more, or never had one.
pub(super) const DELETED: &str = " (deleted)";

#[derive(Clone, PartialEq, Eq)]
pub(super) enum Source {
    Path(PathBuf),
    /// One of the [`Files::unnamed`].
    Unnamed(usize),
    /// The stand-ins for simulated objects.
    Pipe,
    UnixSocket,
    NetworkSocket,
    Counter,
    Signals(u64),
}

struct Description {
    source: Source,
    flags: i32,
    offset: i64,
    /// A process and a descriptor that have it. `None` if it is opened only to be mapped, run or entered.
    owner: Option<(i32, i32)>,
}

/// A deleted file, a `memfd`, or anonymous shared memory.
pub(super) struct Unnamed {
    id: FileId,
    pub(super) content: Content,
    /// The parts that `content` has, each with its offset and length. `None` if it has all.
    pub(super) known: Option<Vec<(u64, u64)>>,
}

#[derive(Default)]
pub(super) struct Files {
    descriptions: Vec<Description>,
    pub(super) unnamed: Vec<Unnamed>,
    /// The sockets through which no descriptors can arrive, each with its process and number.
    pub(super) network_sockets: BTreeSet<(i32, i32)>,
    /// A number above all descriptors of the programs.
    floor: i32,
}

/// A descriptor of a process.
pub(super) struct Descriptor {
    number: u64,
    description: usize,
    closes_on_exec: bool,
    /// Its lines about locks, such as `1: POSIX  ADVISORY  WRITE 5 00:2e:7 0 EOF`.
    locks: Vec<String>,
}

/// The supervisor's descriptors for the descriptions.
pub(super) struct Opened {
    descriptors: Vec<OwnedFd>,
    pub(super) floor: u64,
}

impl Opened {
    pub(super) fn number(&self, description: usize) -> u64 {
        self.descriptors[description].as_raw_fd() as u64
    }
}

impl Files {
    /// Returns the description of a file that is needed only during the restoration.
    pub(super) fn add(&mut self, source: Source, flags: i32) -> usize {
        let is_same =
            |it: &Description| it.owner.is_none() && it.flags == flags && it.source == source;
        self.descriptions
            .iter()
            .position(is_same)
            .unwrap_or_else(|| {
                self.descriptions.push(Description {
                    source,
                    flags,
                    offset: 0,
                    owner: None,
                });
                self.descriptions.len() - 1
            })
    }

    /// Returns the position of an unnamed file, which is empty if it is new.
    pub(super) fn add_unnamed(&mut self, id: FileId) -> usize {
        self.unnamed
            .iter()
            .position(|file| file.id == id)
            .unwrap_or_else(|| {
                self.unnamed.push(Unnamed {
                    id,
                    content: Content::default(),
                    known: Some(Vec::new()),
                });
                self.unnamed.len() - 1
            })
    }

    /// Returns what a link in `/proc` stands for.
    pub(super) fn source(&mut self, link: &Path) -> io::Result<Source> {
        let target = fs::read_link(link)?;
        let name = target.to_string_lossy();
        Ok(match name.split_once(':') {
            _ if name.ends_with(DELETED) => {
                let status = fs::metadata(link)?;
                let index = self.add_unnamed((status.dev(), status.ino()));
                if self.unnamed[index].known.take().is_some() {
                    self.unnamed[index].content = Content::read(link)?;
                }
                Source::Unnamed(index)
            }
            _ if target.is_absolute() => Source::Path(target),
            Some(("pipe", _)) => Source::Pipe,
            Some(("socket", _)) => Source::UnixSocket,
            Some((_, "[eventfd]")) => Source::Counter,
            Some((_, "[signalfd]")) => Source::Signals(0),
            _ => return unsupported(format!("a program has opened {name}")),
        })
    }

    pub(super) fn save_descriptors(&mut self, process: i32) -> io::Result<Vec<Descriptor>> {
        let mut descriptors = Vec::new();
        for entry in fs::read_dir(format!("/proc/{process}/fd"))? {
            let entry = entry?;
            let number: i32 = entry
                .file_name()
                .to_string_lossy()
                .parse()
                .map_err(io::Error::other)?;
            let text = fs::read_to_string(format!("/proc/{process}/fdinfo/{number}"))?;
            let fields = |name| {
                text.lines()
                    .filter_map(move |line| line.strip_prefix(name))
                    .map(str::trim)
            };
            let field = |name, radix| {
                fields(name)
                    .find_map(|it| u64::from_str_radix(it, radix).ok())
                    .unwrap_or(0)
            };
            let source = match self.source(&entry.path())? {
                Source::Signals(_) => Source::Signals(field("sigmask:", 16)),
                Source::UnixSocket if self.network_sockets.contains(&(process, number)) => {
                    Source::NetworkSocket
                }
                source => source,
            };

            let flags = field("flags:", 8) as i32;
            let description = self.add_shared(Description {
                source,
                flags: flags & !libc::O_CLOEXEC,
                offset: field("pos:", 10) as i64,
                owner: Some((process, number)),
            })?;
            self.floor = self.floor.max(number + 1);
            descriptors.push(Descriptor {
                number: number as u64,
                description,
                closes_on_exec: flags & libc::O_CLOEXEC != 0,
                locks: fields("lock:").map(str::to_owned).collect(),
            });
        }
        Ok(descriptors)
    }

    /// Returns the position of a descriptor's description, which an earlier descriptor may have too.
    fn add_shared(&mut self, new: Description) -> io::Result<usize> {
        for (index, known) in self.descriptions.iter().enumerate() {
            // Nobody reads or writes these stand-ins, so one can serve for all.
            let is_inert = matches!(
                new.source,
                Source::Counter | Source::Pipe | Source::NetworkSocket
            );
            if let Some((one, other)) = known.owner.zip(new.owner)
                && (&known.source, known.flags) == (&new.source, new.flags)
                && (is_inert || linux::is_same_description(one, other)?)
            {
                return Ok(index);
            }
        }
        self.descriptions.push(new);
        Ok(self.descriptions.len() - 1)
    }

    /// Opens all files, so that the programs that this process starts inherit them.
    pub(super) fn open(&self) -> io::Result<Opened> {
        let mut unnamed = Vec::new();
        for file in &self.unnamed {
            let copy = File::from(memfd_create("restored", MemfdFlags::CLOEXEC)?);
            file.content.write(&copy)?;
            unnamed.push(copy);
        }

        let mut descriptors = Vec::new();
        for Description {
            source,
            flags,
            offset,
            ..
        } in &self.descriptions
        {
            let reopen = |path: &Path, flags| {
                let opened = open(
                    path,
                    OFlag::from_bits_retain(flags | libc::O_CLOEXEC),
                    Mode::empty(),
                );
                opened.map_err(|error| io::Error::other(format!("{}: {error}", path.display())))
            };
            let file = match source {
                Source::Path(path) => reopen(path, *flags)?,
                Source::Unnamed(index) => reopen(
                    &path_of(&unnamed[*index]),
                    flags & (libc::O_ACCMODE | libc::O_APPEND),
                )?,
                Source::Pipe if flags & libc::O_ACCMODE == libc::O_RDONLY => io::pipe()?.0.into(),
                Source::Pipe => io::pipe()?.1.into(),
                Source::UnixSocket | Source::NetworkSocket => UnixDatagram::unbound()?.into(),
                Source::Counter => eventfd(0, EventfdFlags::CLOEXEC)?,
                Source::Signals(mask) => linux::signal_descriptor(*mask)?,
            };
            if *offset != 0 {
                lseek(&file, *offset, Whence::SeekSet)?;
            }
            let inherited = fcntl_dupfd_cloexec(file, self.floor)?;
            fcntl_setfd(&inherited, FdFlags::empty())?;
            descriptors.push(inherited);
        }
        Ok(Opened {
            descriptors,
            floor: self.floor as u64,
        })
    }
}

/// Adds the calls that give a process its descriptors and locks, and that close all other descriptors.
pub(super) fn restore_descriptors(
    descriptors: &[Descriptor],
    opened: &Opened,
    batch: &mut Batch,
) -> io::Result<()> {
    batch.call(Sysno::close_range, &[0, opened.floor.saturating_sub(1)]);
    for descriptor in descriptors {
        let flags = if descriptor.closes_on_exec {
            libc::O_CLOEXEC
        } else {
            0
        };
        batch.call(
            Sysno::dup3,
            &[
                opened.number(descriptor.description),
                descriptor.number,
                flags as u64,
            ],
        );
    }
    // This comes before the locks, because closing any descriptor of a file releases a process's locks on it.
    batch.call(Sysno::close_range, &[opened.floor, u32::MAX.into()]);

    for Descriptor { number, locks, .. } in descriptors {
        for lock in locks {
            let [_, kind, _, access, _, _, start, end] =
                lock.split_whitespace().collect::<Vec<_>>()[..]
            else {
                return unsupported(format!("unknown lock: {lock}"));
            };
            let writes = access == "WRITE";
            let command = match kind {
                "FLOCK" => {
                    let how = if writes { libc::LOCK_EX } else { libc::LOCK_SH };
                    batch.call(Sysno::flock, &[*number, (how | libc::LOCK_NB) as u64]);
                    continue;
                }
                "POSIX" => libc::F_SETLK,
                "OFDLCK" => libc::F_OFD_SETLK,
                _ => return unsupported(format!("unknown lock: {lock}")),
            };
            let start: u64 = start.parse().map_err(io::Error::other)?;
            let length = end.parse::<u64>().map_or(0, |end| end + 1 - start);
            let access = if writes { libc::F_WRLCK } else { libc::F_RDLCK };
            let range = batch.words(&[access as u64, start, length, 0]);
            batch.call(Sysno::fcntl, &[*number, command as u64, range]);
        }
    }
    Ok(())
}
