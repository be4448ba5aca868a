//! Reads `pclntab`, the table of functions and lines that a Go program keeps even if it is stripped.
//!
//! This is the format of Go 1.18 and later, as `runtime/symtab.go` defines it. For example, the table says that the
//! addresses from `0x4a1200` to `0x4a1380` are `main.(*Server).put`, and that `0x4a1275` is in `sync.(*Mutex).Unlock`,
//! which was inlined at line 57 of `server.go`.

use std::ffi::CStr;
use std::ops::Range;

use object::{Object, ObjectSection, SectionKind};

/// The positions of a function's fields, each of which has four bytes.
const NAME_AT: usize = 4;
const FILES_AT: usize = 20;
const LINES_AT: usize = 24;
const LIST_COUNT_AT: usize = 28;
const UNIT_AT: usize = 32;

/// The numbers of `PCDATA_InlTreeIndex` and `FUNCDATA_InlTree`.
const INLINE_LIST: usize = 2;
const INLINE_TREE: usize = 3;

/// The words of `moduledata` that are looked at, and the one with the start of the code.
const MODULE_WORDS: usize = 48;
const MODULE_TEXT: usize = 22;

/// The number of inline trees that confirm where these are stored.
const TREES_CHECKED: usize = 32;

/// Limit on the depth of inlined calls.
const INLINE_DEPTH_MAX: usize = 8;

/// The sizes and positions that depend on the version.
#[derive(Clone, Copy)]
struct Layout {
    magic: u32,
    function_bytes: usize,
    call_bytes: usize,
    /// The position of an inlined call's name. The offset of its call site follows.
    call_name_at: usize,
}

/// The layouts of Go 1.18 and of Go 1.20.
const LAYOUTS: [Layout; 2] = [
    Layout {
        magic: 0xffff_fff0,
        function_bytes: 40,
        call_bytes: 20,
        call_name_at: 12,
    },
    Layout {
        magic: 0xffff_fff1,
        function_bytes: 44,
        call_bytes: 16,
        call_name_at: 4,
    },
];

pub(super) struct Table<'a> {
    layout: Layout,
    /// The address from which those of functions count.
    text: u64,
    /// The length of the shortest instruction.
    quantum: u64,
    count: usize,
    names: &'a [u8],
    /// For each compilation unit, the offsets of its files.
    units: &'a [u8],
    files: &'a [u8],
    /// The encoded lists of values by address.
    lists: &'a [u8],
    functions: &'a [u8],
    /// The data of functions, with their inline trees.
    trees: &'a [u8],
}

pub(super) struct Function<'a> {
    pub(super) name: &'a str,
    pub(super) code: Range<u64>,
    fields: &'a [u8],
}

/// A place in the source.
pub(super) struct Line<'a> {
    pub(super) function: &'a str,
    pub(super) file: &'a str,
    pub(super) number: i64,
}

fn word(bytes: &[u8], at: usize) -> Option<usize> {
    Some(u32::from_le_bytes(*bytes.get(at..)?.first_chunk()?) as usize)
}

fn string(bytes: &[u8], at: usize) -> Option<&str> {
    let is_start = at == 0 || bytes.get(at - 1) == Some(&0);
    let rest = bytes.get(at..).filter(|_| is_start)?;
    CStr::from_bytes_until_nul(rest).ok()?.to_str().ok()
}

fn varint(bytes: &mut &[u8]) -> Option<u64> {
    let length = 1 + bytes.iter().take(5).position(|byte| byte & 0x80 == 0)?;
    let digits = bytes.split_off(..length)?.iter().rev();
    Some(digits.fold(0, |all, byte| all << 7 | u64::from(byte & 0x7f)))
}

fn pointers(bytes: &[u8], count: usize) -> Vec<u64> {
    let words = bytes.as_chunks().0.iter().take(count);
    words.map(|it| u64::from_le_bytes(*it)).collect()
}

/// Returns the first words of the runtime's `moduledata`, which begins with the addresses of the table and its names.
fn module_data(program: &object::File<'_>, start: [u64; 2]) -> Option<Vec<u64>> {
    let start = start.map(u64::to_le_bytes).concat();
    let mut sections = program
        .sections()
        .filter(|it| it.kind() == SectionKind::Data);
    sections.find_map(|section| {
        let bytes = section.data().ok()?;
        let at = (0..bytes.len())
            .step_by(8)
            .find(|at| bytes[*at..].starts_with(&start))?;
        Some(pointers(&bytes[at..], MODULE_WORDS))
    })
}

/// Returns the contents of a program from an address to the end of its section.
fn bytes_at<'a>(program: &object::File<'a>, address: u64) -> Option<&'a [u8]> {
    let section = program
        .sections()
        .find(|it| address.wrapping_sub(it.address()) < it.size())?;
    section
        .data()
        .ok()?
        .get((address - section.address()) as usize..)
}

impl<'a> Table<'a> {
    /// Returns `None` if the program has no table, or one in another format.
    pub(super) fn parse(program: &object::File<'a>) -> Option<Self> {
        // The C linker merges the table's section into another, so the table is found by its first bytes.
        let sections = program
            .sections()
            .filter(|it| it.kind() != SectionKind::Text && it.address() != 0);
        let mut starts = sections.flat_map(|section| {
            let (address, bytes) = (section.address(), section.data().unwrap_or_default());
            (0..bytes.len())
                .step_by(8)
                .map(move |at| (address + at as u64, &bytes[at..]))
        });
        starts.find_map(|(address, bytes)| Self::at(program, address, bytes))
    }

    /// Reads the table that begins with these bytes, if one does.
    fn at(program: &object::File<'a>, address: u64, bytes: &'a [u8]) -> Option<Self> {
        let magic = word(bytes, 0)?;
        let layout = *LAYOUTS.iter().find(|it| it.magic as usize == magic)?;
        // Two zeros, the quantum and the size of a pointer follow.
        let [0, 0, _, 8] = bytes.get(4..8)? else {
            return None;
        };
        let [_, count, _, _, names, units, files, lists, functions] = pointers(bytes, 9)[..] else {
            return None;
        };

        let module = module_data(program, [address, address.checked_add(names)?])?;
        let part = |offset: u64| bytes.get(offset as usize..);
        let table = Self {
            layout,
            text: *module.get(MODULE_TEXT)?,
            quantum: bytes[6].into(),
            count: count as usize,
            names: part(names)?,
            units: part(units)?,
            files: part(files)?,
            lists: part(lists)?,
            functions: part(functions)?,
            trees: &[],
        };

        // The field that points to the trees moves from version to version.
        let candidates = module[MODULE_TEXT..]
            .iter()
            .filter_map(|it| bytes_at(program, *it));
        candidates
            .map(|trees| Self { trees, ..table })
            .find(Self::has_valid_trees)
    }

    fn has_valid_trees(&self) -> bool {
        let with_tree = self.functions().filter(|it| self.tree_of(it).is_some());
        let first_call = |function: Function<'a>| {
            let (name, site) = self.inlined_call(&function, 0)?;
            function.code.contains(&site).then_some(name)
        };

        // Zeros would be valid too, but would always give the same name.
        let names: Option<Vec<_>> = with_tree.take(TREES_CHECKED).map(first_call).collect();
        names.is_some_and(|names| names.iter().any(|it| *it != names[0]))
    }

    pub(super) fn functions(&self) -> impl Iterator<Item = Function<'a>> {
        (0..self.count).map_while(|index| {
            let start = |index: usize| Some(self.text + word(self.functions, 8 * index)? as u64);
            let fields = self.functions.get(word(self.functions, 8 * index + 4)?..)?;
            Some(Function {
                name: string(self.names, word(fields, NAME_AT)?)?,
                code: start(index)?..start(index + 1)?,
                fields,
            })
        })
    }

    /// Returns the value of an address in one of a function's lists, which is at `field`.
    fn value(&self, function: &Function<'_>, field: usize, address: u64) -> Option<i64> {
        let mut bytes = self
            .lists
            .get(word(function.fields, field).filter(|it| *it != 0)?..)?;
        let (mut end, mut value) = (function.code.start, -1);
        while end <= address {
            let zigzag = varint(&mut bytes)? as i64;
            value += zigzag >> 1 ^ -(zigzag & 1);
            end += varint(&mut bytes)? * self.quantum;
        }
        Some(value)
    }

    /// Returns the offset of a function's inline tree, if it has one.
    fn tree_of(&self, function: &Function<'_>) -> Option<usize> {
        let (fields, size) = (function.fields, self.layout.function_bytes);
        let lists = word(fields, LIST_COUNT_AT).filter(|it| *it > INLINE_LIST)?;
        let has_tree = usize::from(*fields.get(size - 1)?) > INLINE_TREE;
        word(fields, size + 4 * (lists + INLINE_TREE))
            .filter(|it| has_tree && *it != u32::MAX as usize)
    }

    /// Returns the name of a function that was inlined, and the address of its call site.
    fn inlined_call(&self, function: &Function<'_>, index: usize) -> Option<(&'a str, u64)> {
        let at =
            self.tree_of(function)? + index * self.layout.call_bytes + self.layout.call_name_at;
        let site = function.code.start + word(self.trees, at + 4)? as u64;
        Some((string(self.names, word(self.trees, at)?)?, site))
    }

    /// Returns the line of an address. Inlined functions that are `skipped` belong to the line that calls them.
    pub(super) fn line(
        &self,
        function: &Function<'a>,
        mut address: u64,
        is_skipped: impl Fn(&str) -> bool,
    ) -> Option<Line<'a>> {
        let inlined_at = |address| {
            let index = self.value(
                function,
                self.layout.function_bytes + 4 * INLINE_LIST,
                address,
            )?;
            self.inlined_call(function, usize::try_from(index).ok()?)
        };
        for _ in 0..INLINE_DEPTH_MAX {
            address = inlined_at(address)
                .filter(|it| is_skipped(it.0))
                .map_or(address, |it| it.1);
        }

        let file = word(function.fields, UNIT_AT)?
            + usize::try_from(self.value(function, FILES_AT, address)?).ok()?;
        Some(Line {
            function: inlined_at(address).map_or(function.name, |it| it.0),
            file: string(self.files, word(self.units, 4 * file)?)?,
            number: self.value(function, LINES_AT, address)?,
        })
    }
}
