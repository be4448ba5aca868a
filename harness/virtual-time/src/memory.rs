//! Reads and writes the memory of the programs.

use std::io::{self, IoSlice, IoSliceMut};
use std::marker::PhantomData;

use nix::errno::Errno;
use nix::sys::uio::{RemoteIoVec, process_vm_readv, process_vm_writev};
use nix::unistd::Pid;
use zerocopy::{FromBytes, Immutable, IntoBytes};

/// The address of a `T` in the memory of a thread. An access fails with `EFAULT` if nothing is mapped there.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Ptr<T = u8> {
    thread: i32,
    pub(crate) address: u64,
    target: PhantomData<T>,
}

impl<T> Ptr<T> {
    pub(crate) fn new(thread: i32, address: u64) -> Self {
        Self {
            thread,
            address,
            target: PhantomData,
        }
    }

    pub(crate) fn is_null(&self) -> bool {
        self.address == 0
    }

    /// Returns a pointer to another address in the same memory.
    pub(crate) fn with_address<U>(&self, address: u64) -> Ptr<U> {
        Ptr::new(self.thread, address)
    }

    pub(crate) fn cast<U>(self) -> Ptr<U> {
        self.with_address(self.address)
    }

    /// Returns the pointer to an element of the array that begins here.
    pub(crate) fn at(self, index: u64) -> Self {
        let offset = index.wrapping_mul(size_of::<T>() as u64);
        Self::new(self.thread, self.address.wrapping_add(offset))
    }
}

impl<T: FromBytes + IntoBytes + Immutable + Copy> Ptr<T> {
    pub(crate) fn read(self) -> Result<T, Errno> {
        let mut value = T::new_zeroed();
        read_exact(self.thread, self.address, value.as_mut_bytes()).map(|()| value)
    }

    /// Reads the value, unless the pointer is null.
    pub(crate) fn read_optional(self) -> Result<Option<T>, Errno> {
        (!self.is_null()).then(|| self.read()).transpose()
    }

    pub(crate) fn read_array(self, count: usize) -> Result<Vec<T>, Errno> {
        let mut values = vec![T::new_zeroed(); count];
        read_exact(self.thread, self.address, values.as_mut_bytes()).map(|()| values)
    }

    pub(crate) fn write(self, value: T) -> Result<(), Errno> {
        self.write_array(&[value])
    }

    /// Writes a value, unless the pointer is null.
    pub(crate) fn write_optional(self, value: T) -> Result<(), Errno> {
        if self.is_null() {
            return Ok(());
        }
        self.write(value)
    }

    pub(crate) fn write_array(self, values: &[T]) -> Result<(), Errno> {
        write(self.thread, self.address, values.as_bytes())
    }

    /// Changes the value in place.
    pub(crate) fn update(self, change: impl FnOnce(&mut T)) -> Result<(), Errno> {
        let mut value = self.read()?;
        change(&mut value);
        self.write(value)
    }
}

impl Ptr {
    /// Reads a C string, without its zero byte.
    pub(crate) fn read_string(self) -> Result<Vec<u8>, Errno> {
        // The smallest size of a page.
        const PAGE: u64 = 4096;
        let mut text = Vec::new();
        let mut at = self.address;
        loop {
            // Reads only up to the end of a page, because the next may not be mapped.
            let part = read_some(self.thread, at, (PAGE - at % PAGE) as usize)?;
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
}

/// Reads `length` bytes.
pub(crate) fn read(thread: i32, address: u64, length: usize) -> Result<Vec<u8>, Errno> {
    Ptr::new(thread, address).read_array(length)
}

/// Reads up to `length` bytes, as far as the memory is mapped.
pub(crate) fn read_some(thread: i32, address: u64, length: usize) -> Result<Vec<u8>, Errno> {
    let mut bytes = vec![0; length];
    let read = read_into(thread, address, &mut bytes)?;
    bytes.truncate(read);
    Ok(bytes)
}

/// Fails if this machine refuses the calls that read and write the memory of a thread.
pub(crate) fn check_access(thread: i32) -> io::Result<()> {
    // Nothing is mapped at address 0, which Linux finds out only if it allows the call.
    for result in [read(thread, 0, 1).map(drop), write(thread, 0, &[0])] {
        if let Err(error @ (Errno::EPERM | Errno::EACCES | Errno::ENOSYS)) = result {
            return Err(error.into());
        }
    }
    Ok(())
}

fn read_exact(thread: i32, address: u64, bytes: &mut [u8]) -> Result<(), Errno> {
    let is_complete = read_into(thread, address, bytes)? == bytes.len();
    is_complete.then_some(()).ok_or(Errno::EFAULT)
}

fn read_into(thread: i32, address: u64, bytes: &mut [u8]) -> Result<usize, Errno> {
    if bytes.is_empty() {
        return Ok(0);
    }
    let there = [remote(address, bytes.len())];
    process_vm_readv(Pid::from_raw(thread), &mut [IoSliceMut::new(bytes)], &there)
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
