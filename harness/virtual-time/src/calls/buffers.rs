//! The buffers of a read or a write, for scatter/gather I/O.

use nix::errno::Errno;
use nix::libc;

use super::call::Call;
use crate::abi::{IoVec, MsgHdr};
use crate::memory::Ptr;

/// Parts of a program's memory, each with its address and length.
pub(crate) struct Buffers(Vec<(Ptr, usize)>);

impl Buffers {
    pub(crate) fn one(address: Ptr, length: u64) -> Self {
        Self(vec![(address, (length as usize).min(i32::MAX as usize))])
    }

    /// Reads the buffers from an array of `iovec`.
    pub(crate) fn vectored(list: Ptr<IoVec>, count: u64) -> Result<Self, Errno> {
        if count > libc::UIO_MAXIOV as u64 {
            return Err(Errno::EINVAL);
        }
        let parts = list.read_array(count as usize)?.into_iter();
        if parts
            .as_slice()
            .iter()
            .any(|it| it.length.cast_signed() < 0)
        {
            return Err(Errno::EINVAL);
        }
        let parts = parts.flat_map(|it| Self::one(list.with_address(it.address), it.length).0);
        Ok(Self(parts.collect()))
    }

    /// Reads the buffers from a `msghdr`.
    pub(crate) fn from_message(call: &Call, header: Ptr<MsgHdr>) -> Result<Self, Errno> {
        let header = header.read()?;
        if header.buffer_count > libc::UIO_MAXIOV as u64 {
            return Err(Errno::EMSGSIZE);
        }
        Self::vectored(call.pointer(header.buffers), header.buffer_count)
    }

    /// Returns the buffers of a call that writes or sends. Of several messages, returns those of the first.
    pub(crate) fn written_by(call: &Call) -> Option<Self> {
        let [_, data, length, ..] = call.arguments;
        match call.canonical {
            libc::SYS_write | libc::SYS_pwrite64 | libc::SYS_sendto => {
                Some(Self::one(call.pointer(data), length))
            }
            libc::SYS_writev | libc::SYS_pwritev | libc::SYS_pwritev2 => {
                Self::vectored(call.pointer(data), length).ok()
            }
            libc::SYS_sendmsg | libc::SYS_sendmmsg => {
                Self::from_message(call, call.pointer(data)).ok()
            }
            _ => None,
        }
    }

    pub(crate) fn length(&self) -> usize {
        self.0.iter().map(|(_, length)| length).sum()
    }

    /// Returns the parts that hold up to `most` bytes, after the first `skipped`.
    fn parts(&self, mut skipped: usize, mut most: usize) -> impl Iterator<Item = (Ptr, usize)> {
        self.0.iter().map(move |(address, length)| {
            let start = skipped.min(*length);
            let count = most.min(length - start);
            (skipped, most) = (skipped - start, most - count);
            (address.at(start as u64), count)
        })
    }

    pub(crate) fn gather(&self, skipped: usize, most: usize) -> Result<Vec<u8>, Errno> {
        let mut bytes = Vec::new();
        for (address, length) in self.parts(skipped, most) {
            bytes.extend(address.read_array(length)?);
        }
        Ok(bytes)
    }

    pub(super) fn scatter(&self, skipped: usize, mut bytes: &[u8]) -> Result<(), Errno> {
        for (address, length) in self.parts(skipped, bytes.len()) {
            let (part, rest) = bytes.split_at(length);
            address.write_array(part)?;
            bytes = rest;
        }
        Ok(())
    }
}
