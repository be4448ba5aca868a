//! Reads the lines of `/proc/N/maps`.

use std::ops::Range;

use nix::libc;

/// The first line about a mapping: `7ffff7fc1000-7ffff7fc2000 rw-s 00000000 00:01 1034    /memfd:shared (deleted)`.
pub(super) struct MapsLine<'a> {
    pub(super) range: Range<u64>,
    pub(super) access: &'a str,
    pub(super) offset: u64,
    pub(super) file: (u64, u64),
    pub(super) name: &'a str,
}

impl<'a> MapsLine<'a> {
    pub(super) fn parse(line: &'a str) -> Option<Self> {
        let number = |text| u64::from_str_radix(text, 16).ok();
        let mut fields = line.splitn(6, ' ');
        let (start, end) = fields.next()?.split_once('-')?;
        let (access, offset) = (fields.next()?, number(fields.next()?)?);
        let (major, minor) = fields.next()?.split_once(':')?;
        let file = (
            libc::makedev(number(major)? as u32, number(minor)? as u32),
            fields.next()?.parse().ok()?,
        );
        Some(Self {
            range: number(start)?..number(end)?,
            access,
            offset,
            file,
            name: fields.next().unwrap_or("").trim(),
        })
    }
}
