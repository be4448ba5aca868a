//! The threads that wait at addresses of memory, in the order in which they began to wait.

use std::collections::VecDeque;

/// Identifies a word of memory, wherever it is mapped.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Word {
    Private { process: i32, address: u64 },
    Shared { file: super::FileId, offset: u64 },
}

/// A thread that waits until another thread wakes its address.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Waiter {
    pub(crate) thread: i32,
    pub(crate) word: Word,
    /// The address of the word, if the call was not marked as private. Only such a word can be a robust mutex.
    pub(crate) public_address: Option<u64>,
    /// The thread is woken only for one of these reasons.
    pub(crate) bits: u32,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Futexes(VecDeque<Waiter>);

impl Futexes {
    pub(crate) fn wait(&mut self, waiter: Waiter) {
        self.0.push_back(waiter);
    }

    pub(crate) fn forget(&mut self, thread: i32) {
        self.0.retain(|waiter| waiter.thread != thread);
    }

    pub(crate) fn has(&self, thread: i32) -> bool {
        self.0.iter().any(|waiter| waiter.thread == thread)
    }

    pub(crate) fn waiters(&self) -> impl Iterator<Item = &Waiter> {
        self.0.iter()
    }

    pub(crate) fn waiters_mut(&mut self) -> impl Iterator<Item = &mut Waiter> {
        self.0.iter_mut()
    }

    /// Wakes up to `most` threads that wait at the same address as `by`.
    pub(crate) fn wake(&mut self, by: &Waiter, most: usize) -> Vec<i32> {
        let mut woken = Vec::new();
        self.0.retain(|waiter| {
            let is_woken =
                woken.len() < most && waiter.bits & by.bits != 0 && waiter.word == by.word;
            if is_woken {
                woken.push(waiter.thread);
            }
            !is_woken
        });
        woken
    }

    /// Makes up to `most` threads wait at another address instead.
    pub(crate) fn requeue(&mut self, by: &Waiter, most: usize, word: Word) -> usize {
        let mut moved = 0;
        for waiter in self
            .0
            .iter_mut()
            .filter(|waiter| waiter.word == by.word)
            .take(most)
        {
            waiter.word = word;
            moved += 1;
        }
        moved
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(thread: i32, address: u64) -> Waiter {
        Waiter {
            thread,
            word: Word::Private {
                process: 1,
                address,
            },
            public_address: None,
            bits: u32::MAX,
        }
    }

    #[test]
    fn the_first_that_came_are_woken_first() {
        let mut futexes = Futexes::default();
        for thread in 1..=4 {
            futexes.wait(at(thread, 0x10));
        }
        assert_eq!(futexes.wake(&at(9, 0x10), 2), [1, 2]);
        assert_eq!(futexes.requeue(&at(9, 0x10), 1, at(9, 0x20).word), 1);
        assert_eq!(futexes.wake(&at(9, 0x10), 9), [4]);
        assert_eq!(futexes.wake(&at(9, 0x20), 9), [3]);
    }

    #[test]
    fn the_same_address_of_another_process_is_other_memory() {
        let mut futexes = Futexes::default();
        futexes.wait(at(1, 0x10));
        let other = Waiter {
            word: Word::Private {
                process: 2,
                address: 0x10,
            },
            ..at(9, 0x10)
        };
        assert_eq!(futexes.wake(&other, 9), [0; 0]);
    }
}
