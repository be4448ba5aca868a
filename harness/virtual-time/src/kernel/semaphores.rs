//! System V semaphores. They are kept here and not in Linux, so that a copy of a world has them too.
//!
//! For example, process 7 takes a lock by adding −1 to a value of 1, with `SEM_UNDO`. The same operation of process 8
//! fails with `EAGAIN`, so its call waits. If process 7 is killed, the value returns to 1.

use std::collections::BTreeMap;

use nix::errno::Errno;
use nix::libc;

use crate::abi::SemBuf;
use crate::hosts::Host;

/// Linux's `SEMVMX`.
const VALUE_MAX: i32 = 32_767;
/// Linux's default for both the size of a set and the number of sets.
const COUNT_MAX: usize = 32_000;

#[derive(Clone, Debug, Default)]
pub(crate) struct Semaphore {
    pub(crate) value: i32,
    /// The process that used it last.
    pub(crate) process: i32,
    /// For each process, the amount to add when it ends.
    undo: BTreeMap<i32, i32>,
}

impl Semaphore {
    pub(crate) fn new(value: i32, process: i32) -> Result<Self, Errno> {
        if !(0..=VALUE_MAX).contains(&value) {
            return Err(Errno::ERANGE);
        }
        Ok(Self {
            value,
            process,
            undo: BTreeMap::new(),
        })
    }

    /// Applies an operation, or fails with `EAGAIN` if it has to wait.
    pub(crate) fn apply(&mut self, operation: SemBuf, process: i32) -> Result<(), Errno> {
        let amount = i32::from(operation.amount);
        let value = self.value + amount;
        if value < 0 || amount == 0 && value != 0 {
            return Err(Errno::EAGAIN);
        }
        if value > VALUE_MAX {
            return Err(Errno::ERANGE);
        }

        if operation.has(libc::SEM_UNDO) {
            let undo = self.undo.entry(process).or_default();
            *undo = i16::try_from(*undo - amount).or(Err(Errno::ERANGE))?.into();
        }
        (self.value, self.process) = (value, process);
        Ok(())
    }
}

/// All sets of a world. Each host has its own keys, and no id is used twice.
#[derive(Clone, Debug, Default)]
pub(crate) struct Semaphores {
    sets: BTreeMap<i32, Vec<Semaphore>>,
    ids: BTreeMap<(Host, i32), i32>,
    last_id: i32,
}

impl Semaphores {
    /// Finds or creates a set, and returns its id.
    pub(crate) fn open(
        &mut self,
        host: Host,
        key: i32,
        size: usize,
        flags: i32,
    ) -> Result<i32, Errno> {
        const EXCLUSIVE: i32 = libc::IPC_CREAT | libc::IPC_EXCL;

        match self.ids.get(&(host, key)) {
            _ if size > COUNT_MAX => Err(Errno::EINVAL),
            Some(_) if flags & EXCLUSIVE == EXCLUSIVE => Err(Errno::EEXIST),
            Some(id) if size > self.sets[id].len() => Err(Errno::EINVAL),
            Some(id) => Ok(*id),
            None if key != libc::IPC_PRIVATE && flags & libc::IPC_CREAT == 0 => Err(Errno::ENOENT),
            None if size == 0 => Err(Errno::EINVAL),
            None if self.sets.len() == COUNT_MAX => Err(Errno::ENOSPC),
            None => {
                self.last_id += 1;
                self.sets
                    .insert(self.last_id, vec![Semaphore::default(); size]);
                if key != libc::IPC_PRIVATE {
                    self.ids.insert((host, key), self.last_id);
                }
                Ok(self.last_id)
            }
        }
    }

    pub(crate) fn get_mut(&mut self, id: i32) -> Result<&mut Vec<Semaphore>, Errno> {
        self.sets.get_mut(&id).ok_or(Errno::EINVAL)
    }

    pub(crate) fn remove(&mut self, id: i32) {
        self.sets.remove(&id);
        self.ids.retain(|_, other| *other != id);
    }

    /// Undoes the `SEM_UNDO` operations of a process that has ended. Returns the ids of the sets that changed.
    pub(crate) fn undo(&mut self, process: i32) -> Vec<i32> {
        let mut changed = Vec::new();
        for (id, set) in &mut self.sets {
            for semaphore in set {
                let amount = semaphore.undo.remove(&process).unwrap_or(0);
                if amount != 0 {
                    semaphore.value = (semaphore.value + amount).clamp(0, VALUE_MAX);
                    semaphore.process = process;
                    changed.push(*id);
                }
            }
        }
        changed
    }
}
