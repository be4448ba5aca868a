//! Reads and writes the memory of the programs.

use std::io::{IoSlice, IoSliceMut};

use nix::errno::Errno;
use nix::sys::uio::{RemoteIoVec, process_vm_readv, process_vm_writev};
use nix::unistd::Pid;

/// Reads `length` bytes.
pub(crate) fn read(thread: i32, address: u64, length: usize) -> Result<Vec<u8>, Errno> {
    let bytes = read_some(thread, address, length)?;
    if bytes.len() == length {
        Ok(bytes)
    } else {
        Err(Errno::EFAULT)
    }
}

/// Reads up to `length` bytes, as far as the memory is mapped.
pub(crate) fn read_some(thread: i32, address: u64, length: usize) -> Result<Vec<u8>, Errno> {
    let mut bytes = vec![0; length];
    if length == 0 {
        return Ok(bytes);
    }
    let there = [remote(address, length)];
    let read = process_vm_readv(
        Pid::from_raw(thread),
        &mut [IoSliceMut::new(&mut bytes)],
        &there,
    )?;
    bytes.truncate(read);
    Ok(bytes)
}

pub(crate) fn write(thread: i32, address: u64, bytes: &[u8]) -> Result<(), Errno> {
    if bytes.is_empty() {
        return Ok(());
    }
    let there = [remote(address, bytes.len())];
    let written = process_vm_writev(Pid::from_raw(thread), &[IoSlice::new(bytes)], &there)?;
    if written == bytes.len() {
        Ok(())
    } else {
        Err(Errno::EFAULT)
    }
}

fn remote(address: u64, len: usize) -> RemoteIoVec {
    RemoteIoVec {
        base: address as usize,
        len,
    }
}

pub(crate) fn read_u32(thread: i32, address: u64) -> Result<u32, Errno> {
    let bytes = read(thread, address, 4)?;
    Ok(u32::from_ne_bytes(
        bytes.try_into().map_err(|_| Errno::EFAULT)?,
    ))
}

pub(crate) fn read_u64(thread: i32, address: u64) -> Result<u64, Errno> {
    Ok(read_words(thread, address, 1)?[0])
}

pub(crate) fn read_words(thread: i32, address: u64, count: usize) -> Result<Vec<u64>, Errno> {
    let bytes = read(thread, address, count * 8)?;
    let word = |chunk: &[u8]| u64::from_ne_bytes(chunk.try_into().unwrap_or_default());
    Ok(bytes.chunks_exact(8).map(word).collect())
}

pub(crate) fn write_words(thread: i32, address: u64, words: &[u64]) -> Result<(), Errno> {
    let bytes: Vec<u8> = words.iter().flat_map(|word| word.to_ne_bytes()).collect();
    write(thread, address, &bytes)
}

/// Reads a text that ends with a zero byte.
pub(crate) fn read_text(thread: i32, address: u64) -> Result<Vec<u8>, Errno> {
    const PAGE: u64 = 4096;
    let mut text = Vec::new();
    let mut at = address;
    loop {
        // Reads only up to the end of a page, because the next may not be mapped.
        let part = read_some(thread, at, (PAGE - at % PAGE) as usize)?;
        if let Some(end) = part.iter().position(|byte| *byte == 0) {
            text.extend(&part[..end]);
            return Ok(text);
        }
        at += part.len() as u64;
        text.extend(part);
        if text.len() > 1 << 16 {
            return Err(Errno::ENAMETOOLONG);
        }
    }
}
