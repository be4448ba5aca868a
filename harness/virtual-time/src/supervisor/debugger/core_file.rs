//! Writes a core file of a stopped process, in the ELF format that Linux writes.
//!
//! It has a note with the registers of each thread, and a segment for each mapping. Unchanged parts of files are left
//! out, because a debugger reads them from there, and pages of zeros are holes.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::Path;

use zerocopy::{FromBytes, FromZeros, Immutable, IntoBytes};

use super::breakpoints::open_memory;
use super::moment::root_and_program;
use crate::arch::register_file::RegisterFile;
use crate::arch::{ELF_MACHINE, GENERAL_REGISTERS, page_size};
use crate::supervisor::maps::MapsLine;
use crate::supervisor::program_name;

const CHUNK: usize = 1 << 16;

/// The sizes of the file's header, and of a segment's.
const HEADER: u16 = 64;
const SEGMENT_HEADER: u16 = 56;

/// The kinds of segments, and of notes.
const LOAD_SEGMENT: u64 = 1;
const NOTE_SEGMENT: u64 = 4;
const PROCESS_STATUS: u32 = 1;
const FLOAT_REGISTERS: u32 = 2;
const PROCESS_INFORMATION: u32 = 3;
const AUXILIARY_VECTOR: u32 = 6;
const MAPPED_FILES: u32 = 0x4649_4c45;

/// `struct elf_prstatus`, the note about a thread in a core file.
#[derive(FromBytes, IntoBytes, Immutable)]
#[repr(C)]
struct PrStatus {
    _signal_information: [u32; 3],
    signal: u16,
    _signal_sets: [u16; 9],
    thread: i32,
    _ids_and_times: [u32; 19],
    registers: [u64; GENERAL_REGISTERS],
    _has_float_registers: u64,
}

/// Returns the mappings of a process, each with the number of its bytes that the core file has.
fn mappings(smaps: &str) -> Vec<(MapsLine<'_>, u64)> {
    let mut mappings: Vec<(MapsLine<'_>, u64)> = Vec::new();
    for line in smaps.lines() {
        if let Some(mapping) = MapsLine::parse(line) {
            let length = mapping.range.end - mapping.range.start;
            let stored = match mapping.name {
                _ if !mapping.access.starts_with('r') => 0,
                "[vdso]" => length,
                _ if mapping.access.ends_with('s') => length,
                // The first page of a library identifies its build.
                name if name.starts_with('/') && mapping.offset == 0 => page_size(),
                _ => 0,
            };
            mappings.push((mapping, stored));
        } else if let Some((name, size)) = line.split_once(':')
            && ["Anonymous", "Swap"].contains(&name)
            && size.trim() != "0 kB"
            && let Some((mapping, stored)) = mappings.last_mut()
        {
            *stored = mapping.range.end - mapping.range.start;
        }
    }
    mappings
}

fn add_note(notes: &mut Vec<u8>, kind: u32, content: &[u8]) {
    notes.extend(
        [5, content.len() as u32, kind]
            .map(u32::to_le_bytes)
            .concat(),
    );
    notes.extend(b"CORE\0\0\0\0");
    notes.extend(content);
    notes.resize(notes.len().next_multiple_of(4), 0);
}

fn notes(
    process: i32,
    threads: &[i32],
    signal: i32,
    mappings: &[(MapsLine<'_>, u64)],
) -> io::Result<Vec<u8>> {
    let mut notes = Vec::new();
    for thread in threads {
        let mut registers = RegisterFile::read(*thread).ok_or(io::ErrorKind::NotFound)?;
        let status = PrStatus {
            signal: signal as u16,
            thread: *thread,
            registers: registers.general(),
            ..PrStatus::new_zeroed()
        };
        add_note(&mut notes, PROCESS_STATUS, status.as_bytes());
        add_note(&mut notes, FLOAT_REGISTERS, &registers.float_bytes());
    }

    let read = |name: &str| fs::read(format!("/proc/{}/{name}", threads[0]));
    let mut information = [0; 136];
    information[24..28].copy_from_slice(&process.to_le_bytes());
    for (place, byte) in information[40..55]
        .iter_mut()
        .zip(program_name(process).bytes())
    {
        *place = byte;
    }
    for (place, byte) in information[56..135].iter_mut().zip(read("cmdline")?) {
        *place = if byte == 0 { b' ' } else { byte };
    }
    add_note(&mut notes, PROCESS_INFORMATION, &information);
    add_note(&mut notes, AUXILIARY_VECTOR, &read("auxv")?);

    let root = root_and_program(threads[0]).0;
    let root = root.to_str().unwrap_or_default().trim_end_matches('/');
    let (mut words, mut names) = (vec![0, page_size()], String::new());
    for (file, _) in mappings {
        // Shared memory has a name too, but no file that a debugger could open.
        if file.name.starts_with('/') && !file.access.ends_with('s') {
            words[0] += 1;
            words.extend([file.range.start, file.range.end, file.offset / page_size()]);
            names += file.name.strip_prefix(root).unwrap_or(file.name);
            names.push('\0');
        }
    }
    let files = [crate::nodes::encode(&words), names.into_bytes()].concat();
    add_note(&mut notes, MAPPED_FILES, &files);
    Ok(notes)
}

fn file_header(segments: u16) -> Vec<u8> {
    // 64 bits, little-endian, version 1. Then: a core file, its machine, version 1.
    let mut header = b"\x7fELF\x02\x01\x01\0\0\0\0\0\0\0\0\0\x04\0".to_vec();
    header.extend([ELF_MACHINE, 1, 0].map(u16::to_le_bytes).concat());
    header.extend([0, HEADER.into(), 0].map(u64::to_le_bytes).concat());
    let sizes = [0, 0, HEADER, SEGMENT_HEADER, segments, 0, 0, 0];
    header.extend(sizes.map(u16::to_le_bytes).concat());
    header
}

/// Writes the core file of a process. The first of its `threads` is the one that a debugger shows first.
pub(super) fn write(path: &Path, process: i32, threads: &[i32], signal: i32) -> io::Result<()> {
    let smaps = fs::read(format!("/proc/{}/smaps", threads[0]))?;
    let smaps = String::from_utf8_lossy(&smaps);
    let mappings = mappings(&smaps);
    let notes = notes(process, threads, signal, &mappings)?;
    let segments = u16::try_from(mappings.len() + 1).map_err(io::Error::other)?;

    // The memory has the environment, which may hold secrets. So the file is new, and only its owner can read it.
    let _ = fs::remove_file(path);
    let mut options = File::options();
    let core = options
        .write(true)
        .create_new(true)
        .mode(0o600)
        .open(path)?;
    let memory = open_memory(threads[0])?;

    let notes_at = u64::from(HEADER) + u64::from(SEGMENT_HEADER) * u64::from(segments);
    let length = notes.len() as u64;
    let mut words = vec![NOTE_SEGMENT, notes_at, 0, 0, length, 0, 4];
    let mut offset = (notes_at + length).next_multiple_of(page_size());
    let (mut chunk, zeros) = (vec![0; CHUNK], vec![0; CHUNK]);
    for (mapping, stored) in &mappings {
        let (start, size) = (mapping.range.start, mapping.range.end - mapping.range.start);
        let rights = mapping.access.bytes().zip([4, 2, 1]);
        let flags: u64 = rights.filter(|it| it.0 != b'-').map(|it| it.1).sum();
        words.extend([
            LOAD_SEGMENT | flags << 32,
            offset,
            start,
            0,
            *stored,
            size,
            page_size(),
        ]);

        for at in (0..*stored).step_by(CHUNK) {
            let wanted = CHUNK.min((stored - at) as usize);
            // A mapping may be longer than its file.
            let Ok(read) = memory.read_at(&mut chunk[..wanted], start + at) else {
                break;
            };
            if chunk[..read] != zeros[..read] {
                core.write_all_at(&chunk[..read], offset + at)?;
            }
        }
        offset += stored;
    }

    let head = [file_header(segments), crate::nodes::encode(&words), notes].concat();
    core.write_all_at(&head, 0)?;
    core.set_len(offset)
}

/// Copies the program and the libraries of a thread to a folder, because they exist only in the world.
pub(super) fn copy_code(thread: i32, folder: &Path) -> io::Result<()> {
    fs::create_dir_all(folder)?;
    let maps = fs::read(format!("/proc/{thread}/maps"))?;
    for mapping in String::from_utf8_lossy(&maps)
        .lines()
        .filter_map(MapsLine::parse)
    {
        let (file, name) = (
            mapping.name,
            mapping.name.rsplit('/').next().unwrap_or_default(),
        );
        if mapping.access == "r-xp" && Path::new(file).is_file() {
            // A debugger looks for `libz.so.1`, and not for `libz.so.1.2.13`.
            let version = name.find(".so.").map_or(name.len(), |at| at + ".so.".len());
            let end = name[version..]
                .find('.')
                .map_or(name.len(), |at| version + at);
            fs::write(folder.join(&name[..end]), fs::read(file)?)?;
        }
    }
    Ok(())
}
