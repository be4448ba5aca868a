//! The memory of a process: its mappings, and the pages that it has written.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io;
use std::ops::Range;
use std::os::unix::fs::FileExt;

use nix::libc;
use syscalls::Sysno;

use super::files::{DELETED, Files, Opened, Source, Unnamed};
use super::tree::Pieces;
use super::{linux, unsupported};
use crate::arch::{injected, page_size};
use crate::memory;
use crate::supervisor::batch::Batch;
use crate::supervisor::maps::MapsLine;

/// The most bytes that are read at once.
const CHUNK: u64 = 4 << 20;

/// The bits of `/proc/N/pagemap`: a page is in memory or swapped out, and it belongs to a file.
const IS_THERE: u64 = 3 << 62;
const IS_OF_FILE: u64 = 1 << 61;

/// The bits for the letters `rwx`.
const RIGHTS: [i32; 3] = [libc::PROT_READ, libc::PROT_WRITE, libc::PROT_EXEC];

/// The `VmFlags` that come from `mmap`, and those that come from `madvise`.
const FLAGS: [(&str, i32); 2] = [("gd", libc::MAP_GROWSDOWN), ("nr", libc::MAP_NORESERVE)];
const ADVICE: [(&str, i32); 2] = [("dc", libc::MADV_DONTFORK), ("wf", libc::MADV_WIPEONFORK)];

enum Backing {
    Anonymous,
    /// A description, and the offset in it.
    File(usize, u64),
    /// A segment of System V shared memory: its id and key.
    Segment(u64, i32),
}

struct Mapping {
    range: Range<u64>,
    protection: i32,
    flags: i32,
    advice: Vec<i32>,
    backing: Backing,
    pages: Pieces,
}

#[derive(Default)]
pub(super) struct Memory {
    mappings: Vec<Mapping>,
    /// The clock page and the kernel's own mappings, which a new program has already.
    kept: Vec<Range<u64>>,
}

impl MapsLine<'_> {
    pub(super) fn is_kept(&self) -> bool {
        self.name.starts_with("[v") || self.range.start == injected::ADDRESS
    }
}

/// Returns the memory that one page of a page table covers.
fn huge_page_size() -> u64 {
    page_size() * page_size() / 8
}

/// Reads a range of memory. Leaves out the pages of zeros, unless the caller `wants_zeros`.
fn read_pages(memory: &File, range: Range<u64>, wants_zeros: bool, pages: &mut Pieces) {
    let zeros = vec![0; page_size() as usize];
    for start in range.clone().step_by(CHUNK as usize) {
        let mut bytes = vec![0; (range.end - start).min(CHUNK) as usize];
        // This ends early at the end of a mapped file.
        let length = memory.read_at(&mut bytes, start).unwrap_or(0);
        for (page, at) in bytes[..length]
            .chunks(zeros.len())
            .zip((start..).step_by(zeros.len()))
        {
            match pages.last_mut() {
                _ if !wants_zeros && page == zeros => {}
                Some((start, bytes)) if *start + bytes.len() as u64 == at => {
                    bytes.extend_from_slice(page)
                }
                _ => pages.push((at, page.to_vec())),
            }
        }
    }
}

/// Returns the ranges of the pages that a process has written in a private mapping.
fn written(pagemap: &File, range: &Range<u64>) -> io::Result<Vec<Range<u64>>> {
    let page = page_size();
    let mut entries = vec![0; ((range.end - range.start) / page * 8) as usize];
    pagemap.read_exact_at(&mut entries, range.start / page * 8)?;
    let mut ranges: Vec<Range<u64>> = Vec::new();
    for (entry, at) in entries
        .as_chunks()
        .0
        .iter()
        .zip(range.clone().step_by(page as usize))
    {
        let entry = u64::from_ne_bytes(*entry);
        match ranges.last_mut() {
            _ if entry & IS_THERE == 0 || entry & IS_OF_FILE != 0 => {}
            Some(last) if last.end == at => last.end += page,
            _ => ranges.push(at..at + page),
        }
    }
    Ok(ranges)
}

impl Unnamed {
    /// Adds the part of the file that is mapped at `range`, unless it is known.
    fn add_mapped(&mut self, memory: &File, range: &Range<u64>, offset: u64) {
        let part = (offset, range.end - range.start);
        let Some(known) = self.known.as_mut().filter(|known| !known.contains(&part)) else {
            return;
        };
        known.push(part);

        let mut pages = Vec::new();
        read_pages(memory, range.clone(), false, &mut pages);
        let pieces = pages
            .into_iter()
            .map(|(at, bytes)| (at - range.start + offset, bytes));
        self.content.pieces.extend(pieces);
        self.content.length = self.content.length.max(part.0 + part.1);
    }
}

impl Memory {
    pub(super) fn save(process: i32, files: &mut Files) -> io::Result<Self> {
        let memory = File::open(format!("/proc/{process}/mem"))?;
        let pagemap = File::open(format!("/proc/{process}/pagemap"))?;
        let text = fs::read_to_string(format!("/proc/{process}/smaps"))?;

        let mut saved = Self::default();
        let (mut first, mut is_written) = (None, false);
        for line in text.lines() {
            let mut words = line.split_whitespace();
            match words.next() {
                _ if first.is_none() => (first, is_written) = (MapsLine::parse(line), false),
                Some("Anonymous:" | "Swap:") => is_written |= words.next() != Some("0"),
                Some("VmFlags:") => match first.take() {
                    Some(first) if first.is_kept() => saved.kept.push(first.range),
                    Some(first) => {
                        let pagemap = is_written.then_some(&pagemap);
                        saved
                            .mappings
                            .push(Mapping::save(first, line, &memory, pagemap, files)?);
                    }
                    None => {}
                },
                _ => {}
            }
        }
        Ok(saved)
    }

    /// Adds the calls that replace the mappings of a program that has just started.
    pub(super) fn map(&self, process: i32, opened: &Opened, batch: &mut Batch) -> io::Result<()> {
        let maps = fs::read_to_string(format!("/proc/{process}/maps"))?;
        let kept = maps
            .lines()
            .filter_map(MapsLine::parse)
            .filter(MapsLine::is_kept);
        if !kept.map(|line| line.range).eq(self.kept.iter().cloned()) {
            return unsupported(format!("the vDSO of process {process} has moved"));
        }

        // The stack is at the end of the addresses that a program can use.
        let replaced = maps
            .lines()
            .filter_map(MapsLine::parse)
            .filter(|line| !line.is_kept());
        let end = replaced.map(|line| line.range.end).max().unwrap_or(0);
        let mut start = 0;
        for kept in self
            .kept
            .iter()
            .filter(|kept| kept.start < end)
            .chain([&(end..end)])
        {
            if start < kept.start {
                batch.call(Sysno::munmap, &[start, kept.start - start]);
            }
            start = kept.end;
        }

        for Mapping {
            range,
            protection,
            flags,
            advice,
            backing,
            ..
        } in &self.mappings
        {
            let (start, length) = (range.start, range.end - range.start);
            let (flags, descriptor, offset) = match *backing {
                Backing::Anonymous => (flags | libc::MAP_ANONYMOUS, u64::MAX, 0),
                Backing::File(description, offset) => (*flags, opened.number(description), offset),
                Backing::Segment(id, key) => {
                    // For a second process, the segment is there already.
                    if !fs::read_to_string("/proc/sysvipc/shm")?
                        .lines()
                        .any(|line| line.split_whitespace().nth(1) == Some(&id.to_string()))
                    {
                        fs::write("/proc/sys/kernel/shm_next_id", id.to_string())?;
                        linux::create_segment(key, length as usize, 0o600)?;
                    }
                    batch.call(Sysno::shmat, &[id, start]);
                    continue;
                }
            };
            let flags = flags | libc::MAP_FIXED;
            batch.call(
                Sysno::mmap,
                &[
                    start,
                    length,
                    *protection as u64,
                    flags as u64,
                    descriptor,
                    offset,
                ],
            );
            for advice in advice {
                batch.call(Sysno::madvise, &[start, length, *advice as u64]);
            }
        }
        Ok(())
    }

    /// Writes the pages into the mappings.
    pub(super) fn fill(&self, process: i32) -> io::Result<()> {
        // Most of the time would go into page faults. Huge pages are asked for only meanwhile, because advice for a part
        // splits a mapping.
        let (mut before, mut after) = (Batch::default(), Batch::default());
        for mapping in &self.mappings {
            let (dense, Range { start, end }) = (mapping.dense_parts(), &mapping.range);
            for at in &dense {
                before.call(
                    Sysno::madvise,
                    &[*at, huge_page_size(), libc::MADV_HUGEPAGE as u64],
                );
            }
            if !dense.is_empty() {
                after.call(
                    Sysno::madvise,
                    &[*start, end - start, libc::MADV_NOHUGEPAGE as u64],
                );
            }
        }

        // Both batches fail if Linux has no huge pages.
        let _ = before.run(process);
        self.write_pages(process)?;
        let _ = after.run(process);
        Ok(())
    }

    fn write_pages(&self, process: i32) -> io::Result<()> {
        let forced = File::options()
            .write(true)
            .open(format!("/proc/{process}/mem"))?;
        for mapping in &self.mappings {
            for (at, bytes) in &mapping.pages {
                // Only a write through the file updates the instruction cache of arm64.
                if mapping.protection & (libc::PROT_WRITE | libc::PROT_EXEC) == libc::PROT_WRITE {
                    memory::write(process, *at, bytes)?;
                } else {
                    forced.write_all_at(bytes, *at)?;
                }
            }
        }
        Ok(())
    }
}

impl Mapping {
    /// Returns the addresses of the huge pages that would be at least half full.
    fn dense_parts(&self) -> Vec<u64> {
        if !matches!(self.backing, Backing::Anonymous) {
            return Vec::new();
        }

        let page = page_size();
        let huge = huge_page_size();
        let mut used = BTreeMap::new();
        for (start, bytes) in &self.pages {
            for at in (*start..start + bytes.len() as u64).step_by(page as usize) {
                *used.entry(at - at % huge).or_insert(0) += page;
            }
        }
        used.retain(|at, bytes| {
            2 * *bytes >= huge && self.range.start <= *at && at + huge <= self.range.end
        });
        used.into_keys().collect()
    }

    /// Saves a mapping, given its first and last line in `smaps`. It needs the `pagemap` only if it has private pages.
    fn save(
        line: MapsLine<'_>,
        last: &str,
        memory: &File,
        pagemap: Option<&File>,
        files: &mut Files,
    ) -> io::Result<Self> {
        let MapsLine {
            range,
            access,
            offset,
            file,
            name,
        } = line;
        let has = |flag: &str| last.split(' ').any(|word| word == flag);
        let is_shared = access.ends_with('s');
        let mode = if is_shared && has("mw") {
            libc::O_RDWR
        } else {
            libc::O_RDONLY
        };

        let mut pages = Vec::new();
        let backing = if let Some(key) = name
            .strip_prefix("/SYSV")
            .and_then(|rest| rest.strip_suffix(DELETED))
        {
            read_pages(memory, range.clone(), false, &mut pages);
            Backing::Segment(
                file.1,
                u32::from_str_radix(key, 16).map_err(io::Error::other)? as i32,
            )
        } else if name.ends_with(DELETED) {
            let index = files.add_unnamed(file);
            files.unnamed[index].add_mapped(memory, &range, offset);
            Backing::File(files.add(Source::Unnamed(index), mode), offset)
        } else if name.starts_with('/') {
            Backing::File(files.add(Source::Path(name.into()), mode), offset)
        } else {
            Backing::Anonymous
        };
        if let Some(pagemap) = pagemap {
            for range in written(pagemap, &range)? {
                read_pages(
                    memory,
                    range,
                    !matches!(backing, Backing::Anonymous),
                    &mut pages,
                );
            }
        }

        let set = |table: [(&str, i32); 2]| {
            table
                .map(|(name, value)| has(name).then_some(value))
                .into_iter()
                .flatten()
        };
        Ok(Self {
            range,
            protection: RIGHTS
                .iter()
                .zip(access.bytes())
                .filter(|(_, letter)| *letter != b'-')
                .map(|(bit, _)| bit)
                .sum(),
            flags: set(FLAGS).sum::<i32>()
                | if is_shared {
                    libc::MAP_SHARED
                } else {
                    libc::MAP_PRIVATE
                },
            advice: set(ADVICE).collect(),
            backing,
            pages,
        })
    }
}
