//! Finds the log of each node among files and folders.
//!
//! ```text
//! n1.log  n2.log.1.gz  n2.log                    two logs; the times put the parts of n2 in order
//! jepsen.log  n1/etcd.log  n1/etcd.conf  n2/…    a log for each folder, of the files that have events
//! ```

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, BufRead};
use std::path::{Path, PathBuf};
use std::sync::LazyLock;

use regex_lite::Regex;
use tribunal_histories::format::decode;
use tribunal_histories::{Digest, Order};
use tribunal_report::exit::Failure;
use tribunal_report::progress::note;
use tribunal_session::input::allowance::Allowance;
use tribunal_session::input::{self, plain_name};

use crate::stored_logs::{Chronology, Lines, LogPatterns};

/// All files are open at once, and many systems allow 1,024.
const FILES_MAX: usize = 1_000;

/// The most levels of folders that are searched for the log of one node.
const DEPTH_MAX: usize = 4;

/// The position and the text of the magic number of a tar archive.
const TAR_MAGIC: (usize, &[u8]) = (257, b"ustar");

/// The output of one node, or of several whose lines name them.
#[derive(Clone, Debug)]
pub(super) struct Log {
    /// The file or folder that stands for it.
    pub(super) path: PathBuf,
    /// Its files, beginning with the oldest.
    pub(super) parts: Vec<PathBuf>,
}

impl Log {
    /// Returns its files in the order of their names, if that is another one.
    pub(super) fn parts_by_name(&self) -> Option<Vec<PathBuf>> {
        by_name(&self.parts).filter(|it| *it != self.parts)
    }

    fn of_file(path: PathBuf) -> Self {
        Self {
            parts: vec![path.clone()],
            path,
        }
    }
}

/// Opens one of the files of a log.
pub(super) fn open(
    path: &Path,
    part: usize,
    allowance: &Allowance,
) -> io::Result<Lines<impl BufRead + use<>>> {
    let mut input = input::open(path)?;
    let head = input.fill_buf()?;
    if head.contains(&0)
        && head
            .get(TAR_MAGIC.0..)
            .is_some_and(|it| it.starts_with(TAR_MAGIC.1))
    {
        return Err(io::Error::new(
            io::ErrorKind::InvalidData,
            "it is a tar archive; unpack it, and name the folder",
        ));
    }
    Ok(Lines::new(decode::log(allowance.limit(input))?, part))
}

/// Returns the files and the folders in a folder, without hidden ones.
fn entries(folder: &Path) -> Result<(Vec<PathBuf>, Vec<PathBuf>), Failure> {
    let all = folder
        .read_dir()
        .and_then(|entries| entries.map(|entry| Ok(entry?.path())).collect());
    let mut all: BTreeSet<PathBuf> = all.map_err(Failure::cannot("read", folder))?;
    all.retain(|path| {
        (path.is_file() || path.is_dir())
            && path
                .file_name()
                .is_some_and(|it| !it.as_encoded_bytes().starts_with(b"."))
    });
    Ok(all.into_iter().partition(|path| path.is_file()))
}

fn files_below(folder: &Path, depth: usize) -> Result<Vec<PathBuf>, Failure> {
    let (mut files, folders) = entries(folder)?;
    for inner in folders.iter().filter(|_| depth > 1) {
        files.extend(files_below(inner, depth - 1)?);
        check_count(files.len())?;
    }
    Ok(files)
}

fn check_count(files: usize) -> Result<(), Failure> {
    if files > FILES_MAX {
        return Err(Failure::usage(format!(
            "there are {files} files, but a check has at most {FILES_MAX}"
        )));
    }
    Ok(())
}

/// Returns the name that a file had before it was rotated: `n1.log` for `n1.log.1`, `n1.log.gz` or `n1-2025-01-02.log`.
fn current_name(file: &Path) -> PathBuf {
    static ROTATION: LazyLock<Regex> = LazyLock::new(|| {
        Regex::new(r"(\.[a-zA-Z]+)[-._][-._\d]+$|[-._](?:\d{4}-?\d\d-?\d\d[-._:TZ\d]*|old|previous)(\.[a-zA-Z]+)?$|\.\d+(\.[a-zA-Z]+)$").expect("the expression is valid")
    });

    let plain = plain_name(file);
    let name = plain.file_name().unwrap_or_default().to_string_lossy();
    plain.with_file_name(&*ROTATION.replace(&name, "$1$2$3"))
}

/// Sorts the files of one rotated log by their names: `n1.log.2`, `n1.log.1`, `n1.log`. Dates rise instead.
fn by_name(parts: &[PathBuf]) -> Option<Vec<PathBuf>> {
    const DATE_MIN: i128 = 19_700_101;

    let current = current_name(parts.first()?);
    let digits = |file: &Path| String::from_iter(file.to_string_lossy().matches(char::is_numeric));
    let age = |part: &PathBuf| {
        let (name, own) = (plain_name(part), digits(&current));
        let number = digits(&name).strip_prefix(&own)?.parse::<i128>();
        match number {
            _ if current_name(part) != current => None,
            _ if name == current => Some(i128::MIN),
            Ok(date @ DATE_MIN..) => Some(-date),
            // As in `n1.log.old`.
            number => Some(number.unwrap_or_default()),
        }
    };

    let mut aged: Vec<_> = parts
        .iter()
        .map(|part| Some((age(part)?, part.clone())))
        .collect::<Option<_>>()?;
    aged.sort_by_key(|it| Reverse(it.0));
    Some(aged.into_iter().map(|it| it.1).collect())
}

pub(super) struct Finder<'a> {
    /// The user's choice between the names of files and their times.
    pub(super) order: Option<Order>,
    pub(super) patterns: &'a LogPatterns,
    pub(super) allowance: &'a Allowance,
}

impl Finder<'_> {
    /// Returns the logs that the arguments stand for. A single folder is a cluster; of several, each is a node.
    pub(super) fn logs(&self, paths: &[PathBuf]) -> Result<Vec<Log>, Failure> {
        let (mut folders, mut files): (Vec<_>, Vec<_>) =
            paths.iter().cloned().partition(|path| path.is_dir());
        let mut logs = Vec::new();
        if let [cluster] = &folders[..] {
            let (own, inner) = entries(cluster)?;
            check_count(own.len() + inner.len())?;
            let has_own_events = || {
                own.iter()
                    .any(|file| !file.ends_with("jepsen.log") && self.has_events(file))
            };
            if !inner.is_empty() && !has_own_events() {
                logs = inner
                    .iter()
                    .filter_map(|folder| self.of_folder(folder).transpose())
                    .collect::<Result<_, _>>()?;
            }
            if logs.is_empty() && own.is_empty() {
                return Err(no_logs(cluster));
            }
            files.extend(own.into_iter().filter(|_| logs.is_empty()));
            folders.clear();
        }
        for folder in &folders {
            logs.push(self.of_folder(folder)?.ok_or_else(|| no_logs(folder))?);
        }

        let mut seen = BTreeSet::new();
        let mut all = logs.iter().flat_map(|log| &log.parts).chain(&files);
        if let Some(file) =
            all.find(|file| !seen.insert(file.canonicalize().unwrap_or_else(|_| file.into())))
        {
            return Err(Failure::usage(format!(
                "{} is named twice; give one file for each node",
                file.display()
            )));
        }
        check_count(seen.len())?;

        logs.extend(self.joining_rotated(&files)?);
        Ok(logs)
    }

    /// Returns the log of the node that has this folder, unless the folder has no log at all.
    fn of_folder(&self, folder: &Path) -> Result<Option<Log>, Failure> {
        let files = files_below(folder, DEPTH_MAX)?;
        let mut parts = Vec::from_iter(files.iter().filter(|file| self.has_events(file)).cloned());

        // A rotated file without a whole event may have a part of one.
        let names = BTreeSet::from_iter(parts.iter().map(|part| current_name(part)));
        let mut family = files.clone();
        family.retain(|file| names.contains(&current_name(file)));
        if family.len() > parts.len() && self.put_in_order(&mut family).unwrap_or(false) {
            parts = family;
        }

        if parts.is_empty() {
            // A node without events must show in the verdict.
            parts.extend(files.into_iter().find(|file| is_named_log(file)));
        }

        let is_ordered = self.put_in_order(&mut parts)?
            || self.drop_copy(&mut parts)? && self.put_in_order(&mut parts)?;
        if !is_ordered {
            return Err(Failure::usage(format!(
                "all files are checked together as one run, but {} and {} are not consecutive parts of one node's log; \
                 name one folder, or the file of each node",
                parts[0].display(),
                parts[1].display()
            )));
        }
        Ok((!parts.is_empty()).then(|| Log {
            path: folder.to_owned(),
            parts,
        }))
    }

    fn joining_rotated(&self, files: &[PathBuf]) -> Result<Vec<Log>, Failure> {
        let mut families: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for file in files {
            families
                .entry(current_name(file))
                .or_default()
                .push(file.clone());
        }

        let mut logs = Vec::new();
        for file in files {
            let Some((path, mut parts)) = families.remove_entry(&current_name(file)) else {
                continue;
            };
            // Without `raft.log`, `raft.log.1` and `raft.log.2` may be two nodes. Dates are no names of nodes.
            let has_current = parts.iter().any(|part| plain_name(part) == path);
            let is_dated =
                plain_name(file).as_os_str().len() > path.as_os_str().len() + "20250102".len();
            if parts.len() > 1 && (has_current || is_dated) && self.put_in_order(&mut parts)? {
                logs.push(Log { path, parts });
            } else if let Some(older) = parts
                .iter()
                .find(|part| **part != path && has_current && parts.len() > 1)
            {
                return Err(Failure::usage(format!(
                    "{} seems to be an older part of {}, but their times do not show that; join the parts of a node's \
                     log, the oldest first, or add `--sort file` if higher numbers are older",
                    older.display(),
                    path.display()
                )));
            } else {
                logs.extend(parts.into_iter().map(Log::of_file));
            }
        }
        Ok(logs)
    }

    /// Returns whether a file has an event. A log that cannot be read may have one, and other files are data.
    fn has_events(&self, file: &Path) -> bool {
        let search = || -> io::Result<bool> {
            let mut survey = self.patterns.survey(false, false);
            for line in open(file, 0, self.allowance)? {
                survey.read(&line?);
                if survey.has_events() {
                    return Ok(true);
                }
            }
            Ok(false)
        };
        search().unwrap_or_else(|_| is_named_log(file) || self.allowance.reached().is_some())
    }

    /// Removes a file whose events the others have too, as with a copy of standard output. Returns whether there was one.
    fn drop_copy(&self, parts: &mut Vec<PathBuf>) -> Result<bool, Failure> {
        let digests = |part: &PathBuf| -> io::Result<BTreeSet<Digest>> {
            let lines = open(part, 0, self.allowance)?.filter(|line| {
                line.as_ref()
                    .map_or(true, |it| self.patterns.may_matter(it))
            });
            lines
                .map(|line| Ok(Digest::default().then(line?.text().trim_end().as_bytes())))
                .collect()
        };
        let all = parts
            .iter()
            .map(|part| digests(part).map_err(Failure::cannot("read", part)));
        let all: Vec<BTreeSet<Digest>> = all.collect::<Result<_, _>>()?;

        let is_copy = |index: &usize| {
            let is_repeated = |line| all.iter().filter(|it| it.contains(line)).count() > 1;
            !all[*index].is_empty() && all[*index].iter().all(is_repeated)
        };
        let Some(copy) = (0..parts.len())
            .filter(is_copy)
            .min_by_key(|it| !parts[*it].to_string_lossy().ends_with("out"))
        else {
            return Ok(false);
        };
        note(&format!(
            "note: {} was left out, because other files have all its events",
            parts.remove(copy).display()
        ));
        Ok(true)
    }

    /// Sorts files by their times, or by their names if the user says so. Returns false if that gives no order.
    fn put_in_order(&self, parts: &mut [PathBuf]) -> Result<bool, Failure> {
        let is_ordered = self.sort_by_time(parts)?;
        let Some(mut named) =
            by_name(parts).filter(|it| self.order == Some(Order::File) && it.len() > 1)
        else {
            return Ok(is_ordered);
        };

        // Some loggers give the highest number to the newest of the rotated files.
        let rotated = ..named.len() - 1;
        named[rotated].reverse();
        if !(is_ordered && named == parts) {
            named[rotated].reverse();
            parts.clone_from_slice(&named);
        }
        Ok(true)
    }

    /// Returns false if the files have no times, or overlap.
    fn sort_by_time(&self, parts: &mut [PathBuf]) -> Result<bool, Failure> {
        if parts.len() < 2 {
            return Ok(true);
        }

        let mut spans = BTreeMap::new();
        for part in parts
            .iter()
            .filter(|part| part.metadata().is_ok_and(|it| it.len() > 0))
        {
            let mut chronology = Chronology::default();
            let read = open(part, 0, self.allowance).and_then(|mut lines| {
                lines.try_for_each(|line| line.map(|it| chronology.read(&it, true)))
            });
            read.map_err(Failure::cannot("read", part))?;
            let Some(span) = chronology.span() else {
                return Ok(false);
            };
            spans.insert(part.clone(), span);
        }

        parts.sort_by_key(|part| spans.get(part).copied());
        let spans = Vec::from_iter(parts.iter().filter_map(|part| spans.get(part)));
        Ok(spans.is_sorted_by(|older, newer| older.1 <= newer.0 && older != newer))
    }
}

fn is_named_log(file: &Path) -> bool {
    let name = current_name(file).display().to_string();
    ["log", "out", "err", ".jsonl"]
        .iter()
        .any(|ending| name.ends_with(ending))
}

fn no_logs(folder: &Path) -> Failure {
    Failure::usage(format!(
        "found no protocol events: {} has no logs; name the folder or the files of one run",
        folder.display()
    ))
}

/// Names the nodes after the shortest part of their paths that tells them apart: `n1` for `n1.log` or `n1/events.log`.
pub(super) fn node_names(files: &[PathBuf]) -> Vec<String> {
    let parts: [fn(&Path) -> Option<&std::ffi::OsStr>; 4] = [
        Path::file_prefix,
        Path::file_stem,
        Path::file_name,
        |path| path.parent()?.file_name(),
    ];
    let mut candidates = parts.iter().filter_map(|part| {
        files
            .iter()
            .map(|file| Some(part(&plain_name(file))?.display().to_string()))
            .collect::<Option<Vec<_>>>()
    });
    let distinct = candidates.find(|names| BTreeSet::from_iter(names).len() == files.len());
    distinct.unwrap_or_else(|| {
        files
            .iter()
            .map(|file| file.display().to_string())
            .collect()
    })
}
