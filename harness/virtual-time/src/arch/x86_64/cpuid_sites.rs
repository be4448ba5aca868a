//! Finds the `cpuid` instructions of a program or library.
//!
//! The bytes `0f a2` also occur inside other instructions, and in tables between functions. So they count only if an
//! unwind table has a function around them, and decoding it from its start arrives there.

use std::io::BufRead;
use std::ops::Range;

use gimli::{BaseAddresses, EhFrame, EhFrameHdr, LittleEndian, UnwindSection};
use iced_x86::{Decoder, DecoderOptions, Mnemonic, RflagsBits};
use object::{Object, ObjectSection};

use super::instructions::CPUID;

#[derive(Debug, Default)]
pub(crate) struct Sites {
    /// The positions of the instructions in the file.
    pub(crate) offsets: Vec<u64>,
    /// True if code without an unwind table seems to ask for `rdrand`, and the file uses it.
    pub(crate) may_leak: bool,
}

pub(crate) fn find(bytes: &[u8]) -> Option<Sites> {
    let file = object::File::parse(bytes).ok()?;
    // Go's own code has no unwind tables, and takes its random numbers from the kernel.
    let is_go = file.section_by_name(".go.buildinfo").is_some();
    if is_go && file.section_by_name(".eh_frame").is_none() {
        return None;
    }
    let text = file.section_by_name(".text")?;
    let (code, (offset, _)) = (text.data().ok()?, text.file_range()?);

    let (mut sites, mut has_unknown) = (Sites::default(), false);
    for at in positions(code, CPUID) {
        let start = function_start(&file, text.address() + at as u64);
        match start.and_then(|start| start.checked_sub(text.address())) {
            Some(start) if decodes_to(code, start as usize..at) => {
                sites.offsets.push(offset + at as u64)
            }
            Some(_) => {}
            None => has_unknown |= decodes_to(code, at.saturating_sub(64)..at),
        }
    }
    sites.may_leak = has_unknown && !is_go && draws_randomness(code);
    Some(sites)
}

/// Finds an opcode of two bytes by its second, which is rarer than the prefix.
fn positions(code: &[u8], opcode: &'static [u8]) -> impl Iterator<Item = usize> {
    let mut rest = code;
    // This search of the standard library is fast even in a build without optimisation.
    let ends = std::iter::from_fn(move || {
        let skipped = rest.skip_until(opcode[1]).ok()?;
        (skipped > 0).then_some(code.len() - rest.len())
    });
    ends.filter(move |end| code[..*end].ends_with(opcode))
        .map(|end| end - opcode.len())
}

fn function_start(file: &object::File<'_>, address: u64) -> Option<u64> {
    let section = file.section_by_name(".eh_frame")?;
    let frames = EhFrame::new(section.data().ok()?, LittleEndian);
    let bases = BaseAddresses::default().set_eh_frame(section.address());
    let entry = match file.section_by_name(".eh_frame_hdr") {
        Some(index) => {
            let bases = bases.set_eh_frame_hdr(index.address());
            let index = EhFrameHdr::new(index.data().ok()?, LittleEndian)
                .parse(&bases, 8)
                .ok()?;
            index
                .table()?
                .fde_for_address(&frames, &bases, address, EhFrame::cie_from_offset)
        }
        None => frames.fde_for_address(&bases, address, EhFrame::cie_from_offset),
    };
    Some(entry.ok()?.initial_address())
}

/// Returns whether a range of code consists of whole instructions.
fn decodes_to(code: &[u8], range: Range<usize>) -> bool {
    Decoder::new(64, &code[range], DecoderOptions::NONE)
        .iter()
        .all(|it| !it.is_invalid())
}

/// Returns whether code has an `rdrand` or `rdseed` whose success is tested.
fn draws_randomness(code: &[u8]) -> bool {
    positions(code, &[0x0f, 0xc7]).any(|at| {
        let mut decoder = Decoder::new(64, &code[at..], DecoderOptions::NONE);
        matches!(
            decoder.decode().mnemonic(),
            Mnemonic::Rdrand | Mnemonic::Rdseed
        ) && decoder
            .iter()
            .take(4)
            .any(|it| it.rflags_read() == RflagsBits::CF)
    })
}
