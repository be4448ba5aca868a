//! Locks: threads that wait until another thread changes a word of memory.

use std::fs;

use nix::errno::Errno;
use nix::libc;

use super::{Call, CallResult, Reply};
use crate::abi::Timespec;
use crate::kernel::{Clock, Waiter, Word};
use crate::memory::Ptr;
use crate::supervisor::{Awaited, Supervisor};

const ANY: u32 = u32::MAX;

/// A robust mutex whose owner has died, and for which threads wait.
const ABANDONED: u32 = 0xc000_0000;

/// The parts of a mutex with priority inheritance.
const HAS_WAITERS: u32 = 1 << 31;
const OWNER: u32 = !ABANDONED;

impl Call {
    /// Returns whether the call waits for a mutex with priority inheritance.
    pub(crate) fn locks_mutex(&self) -> bool {
        let operation = self.arguments[1] as i32 & libc::FUTEX_CMD_MASK;
        self.canonical == libc::SYS_futex
            && matches!(operation, libc::FUTEX_LOCK_PI | libc::FUTEX_LOCK_PI2)
    }
}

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

fn check_arguments(
    futex: Ptr<u32>,
    operation: i32,
    counts: [u64; 2],
    bits: u32,
) -> Result<(), Errno> {
    let command = operation & libc::FUTEX_CMD_MASK;
    let has_clock = matches!(
        command,
        libc::FUTEX_WAIT_BITSET | libc::FUTEX_WAIT_REQUEUE_PI | libc::FUTEX_LOCK_PI2
    );
    if operation & libc::FUTEX_CLOCK_REALTIME != 0 && !has_clock {
        return Err(Errno::ENOSYS);
    }

    let is_valid = match command {
        libc::FUTEX_WAIT_BITSET | libc::FUTEX_WAKE_BITSET => bits != 0,
        libc::FUTEX_REQUEUE | libc::FUTEX_CMP_REQUEUE => {
            counts.iter().all(|count| *count as i32 >= 0)
        }
        _ => true,
    };
    if !is_valid || !futex.address.is_multiple_of(4) {
        return Err(Errno::EINVAL);
    }
    Ok(())
}

/// Depending on the operation, `operand` is a bit set, an expected value, or an encoded operation on `second`.
pub(super) fn futex(
    supervisor: &mut Supervisor,
    call: &Call,
    futex: Ptr<u32>,
    operation: i32,
    value: u64,
    timeout_or_count: u64,
    second: Ptr<u32>,
    operand: u32,
) -> CallResult {
    check_arguments(futex, operation, [value, timeout_or_count], operand)?;

    let (timeout, count) = (call.pointer(timeout_or_count), timeout_or_count);
    let is_shared = operation & libc::FUTEX_PRIVATE_FLAG == 0;
    let word = |Ptr { address, .. }: Ptr<u32>| {
        // A call that is looked at again has found its word before.
        let may_queue = call.again.is_none() || call.locks_mutex();
        let shared = (is_shared && may_queue).then(|| shared_word(call.thread, address));
        shared.flatten().unwrap_or(Word::Private {
            process: call.process,
            address,
        })
    };
    let first = word(futex);
    let waiter = |word, bits| Waiter {
        thread: call.thread,
        word,
        public_address: is_shared.then_some(futex.address),
        bits,
    };
    let all = waiter(first, ANY);
    let command = operation & libc::FUTEX_CMD_MASK;
    let is_date = operation & libc::FUTEX_CLOCK_REALTIME != 0 || command == libc::FUTEX_LOCK_PI;
    let clock = if is_date {
        Clock::Date(supervisor.host_of(call))
    } else {
        Clock::Uptime(supervisor.host_of(call))
    };

    let woken = match command {
        libc::FUTEX_LOCK_PI | libc::FUTEX_LOCK_PI2 | libc::FUTEX_TRYLOCK_PI => {
            return lock(supervisor, call, all, futex, timeout, clock);
        }
        libc::FUTEX_UNLOCK_PI => return unlock(supervisor, all, futex),
        libc::FUTEX_WAIT => return wait(supervisor, call, all, futex, value, timeout, None),
        // This timeout is a point in time, of the date or of another clock. The timeout of `FUTEX_WAIT` is a duration.
        libc::FUTEX_WAIT_BITSET => {
            let waiter = waiter(first, operand);
            return wait(supervisor, call, waiter, futex, value, timeout, Some(clock));
        }
        libc::FUTEX_WAKE => supervisor.wake(&all, value.max(1)),
        libc::FUTEX_WAKE_BITSET => supervisor.wake(&waiter(first, operand), value.max(1)),
        // If all threads that wait for a condition variable were woken, they would only wait for its mutex. So one is
        // woken, and the others now wait for the mutex.
        libc::FUTEX_CMP_REQUEUE | libc::FUTEX_REQUEUE => {
            if command == libc::FUTEX_CMP_REQUEUE && futex.read()? != operand {
                return Err(Errno::EAGAIN);
            }
            supervisor.wake(&all, value)
                + supervisor
                    .futexes
                    .requeue(&all, count as usize, word(second))
        }
        libc::FUTEX_WAKE_OP => {
            let is_met = operate(second, operand)?;
            let others = if is_met {
                supervisor.wake(&waiter(word(second), ANY), count)
            } else {
                0
            };
            supervisor.wake(&all, value) + others
        }
        other => return Err(supervisor.refuse(call, &format!("operation {other}"), Errno::ENOSYS)),
    };
    Ok(Reply::Result(woken as i64))
}

fn wait(
    supervisor: &mut Supervisor,
    call: &Call,
    waiter: Waiter,
    futex: Ptr<u32>,
    expected: u64,
    timeout: Ptr<Timespec>,
    clock: Option<Clock>,
) -> CallResult {
    let until = supervisor.deadline(call, timeout, clock)?;
    match call.again {
        None => {
            // The word has changed since the program read it, so the thread that changed it has already woken the
            // others.
            if futex.read()? != expected as u32 {
                return Err(Errno::EAGAIN);
            }
            supervisor.futexes.wait(waiter);
        }
        // The call is looked at again because another thread has woken this one, or because its time is up.
        Some(_) if !supervisor.futexes.has(call.thread) => return Ok(Reply::Result(0)),
        Some(_) if supervisor.kernel.now >= until => {
            supervisor.futexes.forget(call.thread);
            return Err(Errno::ETIMEDOUT);
        }
        Some(_) => {}
    }
    supervisor.wait_until(call, Awaited::Futex, |_| Ok(until))
}

/// Takes a mutex with priority inheritance, whose word is the id of its owner. Threads have no priorities here.
fn lock(
    supervisor: &mut Supervisor,
    call: &Call,
    waiter: Waiter,
    futex: Ptr<u32>,
    timeout: Ptr<Timespec>,
    clock: Clock,
) -> CallResult {
    supervisor.futexes.forget(call.thread);
    let (word, own) = (futex.read()?, call.thread as u32);
    let owner = word & OWNER;
    if owner == own && call.again.is_none() {
        return Err(Errno::EDEADLK);
    }
    if owner == own || owner == 0 {
        futex.write(word | own)?;
        return Ok(Reply::Result(0));
    }
    if !call.locks_mutex() {
        return Err(Errno::EAGAIN);
    }
    if call
        .again
        .is_some_and(|until| supervisor.kernel.now >= until)
    {
        return Err(Errno::ETIMEDOUT);
    }

    let until = supervisor.deadline(call, timeout, Some(clock))?;
    futex.write(word | HAS_WAITERS)?;
    supervisor.futexes.wait(waiter);
    supervisor.wait_until(call, Awaited::Futex, |_| Ok(until))
}

/// Hands a mutex with priority inheritance to the thread that has waited longest.
fn unlock(supervisor: &mut Supervisor, by: Waiter, futex: Ptr<u32>) -> CallResult {
    if futex.read()? & OWNER != by.thread as u32 {
        return Err(Errno::EPERM);
    }
    let next = supervisor.futexes.waiters().find(|it| it.word == by.word);
    futex.write(next.map_or(0, |it| it.thread as u32 | HAS_WAITERS))?;
    supervisor.wake(&by, 1);
    Ok(Reply::Result(0))
}

/// Changes a word by an encoded operation. Returns whether the old value meets the encoded condition.
fn operate(word: Ptr<u32>, encoded: u32) -> Result<bool, Errno> {
    let old = word.read()?;

    // From the highest bit: 1 bit that says whether to shift, 3 bits of operation, 4 of comparison, 12 of operand, and
    // 12 of limit. The last two are signed.
    let operand = (encoded.cast_signed() << 8 >> 20).cast_unsigned();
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
    word.write(new)?;

    let (old, limit) = (old as i32, encoded.cast_signed() << 20 >> 20);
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
    pub(crate) fn wake_robust_waiters(&mut self) {
        let is_abandoned = |waiter: &&Waiter| {
            let address = waiter.public_address;
            address.is_some_and(|address| Ptr::new(waiter.thread, address).read() == Ok(ABANDONED))
        };
        let waiters: Vec<Waiter> = self
            .futexes
            .waiters()
            .filter(is_abandoned)
            .copied()
            .collect();
        for waiter in waiters {
            self.wake(&waiter, 1);
        }
    }

    /// Wakes a thread that waits at an address in the private memory of a process.
    pub(crate) fn wake_one(&mut self, process: i32, address: u64) {
        let by = Waiter {
            thread: process,
            word: Word::Private { process, address },
            public_address: None,
            bits: ANY,
        };
        self.wake(&by, 1);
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
