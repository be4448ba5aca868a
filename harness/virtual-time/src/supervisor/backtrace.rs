//! Names the functions on the stack of a stopped thread.
//!
//! Frames are found by the unwind tables of C, C++ and Rust, or else by frame pointers, as in Go.

use std::collections::BTreeMap;
use std::fs;

use gimli::{
    BaseAddresses, CfaRule, EhFrame, LittleEndian, RegisterRule, UnwindContext, UnwindSection,
};
use object::{Object, ObjectSection, ObjectSegment, ObjectSymbol};

use super::maps::MapsLine;
use crate::arch::{Registers, decode, dwarf};
use crate::memory::Ptr;

const FRAMES_MAX: usize = 12;

/// The contents of programs and libraries, by their paths.
#[derive(Default)]
pub(super) struct Symbols(BTreeMap<String, Vec<u8>>);

#[derive(Clone, Copy)]
struct Frame {
    /// The address after the instruction that it executes.
    at: u64,
    stack: Ptr<u64>,
    base: u64,
    /// The return address, if it may still be in a register.
    link: Option<u64>,
}

impl Symbols {
    /// Returns the innermost functions of a thread, as far as they have symbols.
    pub(super) fn backtrace(&mut self, thread: i32) -> Vec<String> {
        let maps = fs::read_to_string(format!("/proc/{thread}/maps")).unwrap_or_default();
        let mut next = Registers::read(thread).ok().map(|registers| Frame {
            at: registers.program_counter(),
            stack: Ptr::new(thread, registers.stack_pointer()),
            base: registers.frame_pointer(),
            link: registers.link(),
        });

        let mut names = Vec::new();
        for _ in 0..FRAMES_MAX {
            let Some(frame) = next else { break };
            let place = self.locate(&maps, frame.at.wrapping_sub(1));
            names.extend(place.as_ref().and_then(|(file, at)| function_at(file, *at)));
            next = place
                .and_then(|(file, at)| frame.caller_by_table(&file, at))
                .or_else(|| frame.caller_by_pointer())
                .filter(|caller| decode::follows_call(thread, caller.at));
        }
        names
    }

    /// Returns the file that is mapped at an address, and that address as the file has it.
    fn locate(&mut self, maps: &str, address: u64) -> Option<(object::File<'_>, u64)> {
        let mut lines = maps.lines().filter_map(MapsLine::parse);
        let line = lines.find(|line| line.range.contains(&address))?;
        let bytes = self.0.entry(line.name.to_owned());
        let bytes = bytes.or_insert_with(|| fs::read(line.name).unwrap_or_default());
        let file = object::File::parse(&**bytes).ok()?;

        let offset = address - line.range.start + line.offset;
        let address = file.segments().find_map(|segment| {
            let (start, length) = segment.file_range();
            Some(segment.address() + offset.checked_sub(start).filter(|it| *it < length)?)
        })?;
        Some((file, address))
    }
}

fn function_at(file: &object::File<'_>, address: u64) -> Option<String> {
    let mut symbols = file.symbols().chain(file.dynamic_symbols());
    let symbol = symbols.find(|it| {
        it.kind() == object::SymbolKind::Text && address.wrapping_sub(it.address()) < it.size()
    })?;
    symbol.name().ok().map(str::to_owned)
}

impl Frame {
    fn caller_by_table(self, file: &object::File<'_>, address: u64) -> Option<Self> {
        let section = file.section_by_name(".eh_frame")?;
        let bases = BaseAddresses::default().set_eh_frame(section.address());
        let mut context = UnwindContext::new();
        let mut frames = EhFrame::new(section.data().ok()?, LittleEndian);
        frames.set_vendor(dwarf::VENDOR);
        let row = frames
            .unwind_info_for_address(&bases, &mut context, address, EhFrame::cie_from_offset)
            .ok()?;

        let top = match *row.cfa() {
            CfaRule::RegisterAndOffset {
                register: dwarf::STACK_POINTER,
                offset,
            } => self.stack.address.wrapping_add_signed(offset),
            CfaRule::RegisterAndOffset {
                register: dwarf::FRAME_POINTER,
                offset,
            } => self.base.wrapping_add_signed(offset),
            _ => return None,
        };
        let saved = |wanted| match row.registers().find(|(register, _)| *register == wanted)?.1 {
            RegisterRule::Offset(offset) => self
                .stack
                .with_address(top.wrapping_add_signed(offset))
                .read()
                .ok(),
            _ => None,
        };
        Some(Self {
            at: saved(dwarf::RETURN_ADDRESS).or(self.link)?,
            link: None,
            stack: self.stack.with_address(top),
            base: saved(dwarf::FRAME_POINTER).unwrap_or(self.base),
        })
    }

    fn caller_by_pointer(self) -> Option<Self> {
        let [base, at] = self.stack.with_address::<[u64; 2]>(self.base).read().ok()?;
        let stack = self.stack.with_address(self.base + 16);
        (self.base >= self.stack.address).then_some(Self {
            at,
            stack,
            base,
            link: None,
        })
    }
}
