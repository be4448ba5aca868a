//! Locks: threads that wait until another thread changes a word of memory.

use std::fs;

use nix::errno::Errno;
use nix::libc;

use super::{Call, Reply};
use crate::kernel::{Waiter, Word};
use crate::memory;
use crate::supervisor::{Awaited, Supervisor};

const ANY: u32 = u32::MAX;

/// A robust mutex whose owner has died, and for which threads wait.
const ABANDONED: u32 = 0xc000_0000;

/// Finds the word at an address of a thread, if it is in a shared mapping.
fn shared_word(thread: i32, address: u64) -> Option<Word> {
    let maps = fs::read_to_string(format!("/proc/{thread}/maps")).ok()?;
    let number = |text| u64::from_str_radix(text, 16).ok();
    // 7ffff7fc1000-7ffff7fc2000 rw-s 00000000 00:01 1034 /memfd:shared
    maps.lines()
        .filter(|line| line.contains("s "))
        .find_map(|line| {
            let [range, access, offset, device, inode] =
                line.split(' ').take(5).collect::<Vec<_>>()[..]
            else {
                return None;
            };
            let ((start, end), (major, minor)) = (range.split_once('-')?, device.split_once(':')?);
            let start = number(start)?;
            (access.ends_with('s') && (start..number(end)?).contains(&address)).then_some(
                Word::Shared {
                    file: (number(major)? << 32 | number(minor)?, inode.parse().ok()?),
                    offset: number(offset)?.wrapping_add(address).wrapping_sub(start),
                },
            )
        })
}

pub(super) fn futex(world: &mut Supervisor, call: &Call) -> Result<Reply, Errno> {
    let [address, operation, value, fourth, second, last] = call.arguments;
    let operation = operation as i32;
    let is_shared = operation & libc::FUTEX_PRIVATE_FLAG == 0;
    let word = |address| {
        // A call that is looked at again has found its word before.
        let shared = (is_shared && call.again.is_none()).then(|| shared_word(call.thread, address));
        shared.flatten().unwrap_or(Word::Private {
            process: call.process,
            address,
        })
    };
    let first = word(address);
    let waiter = |word, bits| Waiter {
        thread: call.thread,
        word,
        public_address: is_shared.then_some(address),
        bits,
    };
    let all = waiter(first, ANY);

    let woken = match operation & libc::FUTEX_CMD_MASK {
        libc::FUTEX_WAIT => return wait(world, call, all, None),
        // This timeout is a point in time, of the date or of another clock. The timeout of `FUTEX_WAIT` is a duration.
        libc::FUTEX_WAIT_BITSET => {
            let is_date = operation & libc::FUTEX_CLOCK_REALTIME != 0;
            let clock = if is_date {
                libc::CLOCK_REALTIME
            } else {
                libc::CLOCK_MONOTONIC
            };
            return wait(world, call, waiter(first, last as u32), Some(clock));
        }
        libc::FUTEX_WAKE => world.wake(&all, value),
        libc::FUTEX_WAKE_BITSET => world.wake(&waiter(first, last as u32), value),
        libc::FUTEX_REQUEUE => {
            let woken = world.wake(&all, value);
            world.futexes.requeue(&all, fourth as usize, word(second));
            woken
        }
        // If all threads that wait for a condition variable were woken, they would only wait for its mutex. So one is
        // woken, and the others now wait for the mutex.
        libc::FUTEX_CMP_REQUEUE => {
            if memory::read_u32(call.thread, address)? != last as u32 {
                return Err(Errno::EAGAIN);
            }
            world.wake(&all, value) + world.futexes.requeue(&all, fourth as usize, word(second))
        }
        libc::FUTEX_WAKE_OP => {
            let is_met = operate(call.thread, second, last as u32)?;
            let others = if is_met {
                world.wake(&waiter(word(second), ANY), fourth)
            } else {
                0
            };
            world.wake(&all, value) + others
        }
        other => return Err(world.refuse(call, &format!("operation {other}"), Errno::ENOSYS)),
    };
    Ok(Reply::Result(woken as i64))
}

fn wait(
    world: &mut Supervisor,
    call: &Call,
    waiter: Waiter,
    clock: Option<i32>,
) -> Result<Reply, Errno> {
    match call.again {
        None => {
            // The word has changed since the program read it, so the thread that changed it has already woken the
            // others.
            if memory::read_u32(call.thread, call.arguments[0])? != call.arguments[2] as u32 {
                return Err(Errno::EAGAIN);
            }
            world.futexes.wait(waiter);
        }
        // The call is looked at again because another thread has woken this one, or because its time is up.
        Some(_) if !world.futexes.has(call.thread) => return Ok(Reply::Result(0)),
        Some(until) if world.kernel.now >= until => {
            world.futexes.forget(call.thread);
            return Err(Errno::ETIMEDOUT);
        }
        Some(_) => {}
    }
    world.wait_until(call, Awaited::Futex, |world| {
        world.time_at(call, call.arguments[3], clock)
    })
}

/// Changes a word by an encoded operation. Returns whether the old value meets the encoded condition.
fn operate(thread: i32, address: u64, encoded: u32) -> Result<bool, Errno> {
    let old = memory::read_u32(thread, address)?;

    // From the highest bit: 1 bit that says whether to shift, 3 bits of operation, 4 of comparison, 12 of operand, and
    // 12 of limit.
    let operand = encoded >> 12 & 0xfff;
    let operand = if encoded >> 31 != 0 {
        1 << (operand & 31)
    } else {
        operand
    };
    let new = match encoded >> 28 & 7 {
        0 => operand,
        1 => old.wrapping_add(operand),
        2 => old | operand,
        3 => old & !operand,
        4 => old ^ operand,
        _ => return Err(Errno::ENOSYS),
    };
    memory::write(thread, address, &new.to_ne_bytes())?;

    let (old, limit) = (old as i32, (encoded & 0xfff) as i32);
    Ok(match encoded >> 24 & 15 {
        0 => old == limit,
        1 => old != limit,
        2 => old < limit,
        3 => old <= limit,
        4 => old > limit,
        5 => old >= limit,
        _ => return Err(Errno::ENOSYS),
    })
}

impl Supervisor {
    /// Finds the words in shared memory again for which threads wait, after that memory has been replaced by a copy.
    pub(crate) fn find_shared_words(&mut self) {
        for waiter in self.futexes.waiters_mut() {
            if let (Word::Shared { .. }, Some(address)) = (waiter.word, waiter.public_address) {
                waiter.word = shared_word(waiter.thread, address).unwrap_or(waiter.word);
            }
        }
    }

    /// Wakes the threads that wait for a robust mutex whose owner has just ended. Linux has marked it, but does not know
    /// the waiters.
    pub(crate) fn wake_heirs(&mut self) {
        let is_heir = |waiter: &&Waiter| {
            let address = waiter.public_address;
            address.is_some_and(|address| memory::read_u32(waiter.thread, address) == Ok(ABANDONED))
        };
        let heirs: Vec<Waiter> = self.futexes.waiters().filter(is_heir).copied().collect();
        for heir in heirs {
            self.wake(&heir, 1);
        }
    }

    /// Wakes up to `most` threads that wait at an address.
    pub(crate) fn wake(&mut self, by: &Waiter, most: u64) -> usize {
        let woken = self.futexes.wake(by, most as usize);
        for thread in &woken {
            self.end_wait(*thread);
        }
        woken.len()
    }
}
