//! Prints progress to a log: a new state after a few seconds, and the same one again during a long wait.

use std::sync::mpsc::{RecvTimeoutError, Sender, channel};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use super::{note, now};

/// The shortest time between two lines.
const LINE_EVERY: Duration = Duration::from_secs(5);

/// The time after which a line is printed even if nothing has changed.
const REPEAT_EVERY: Duration = Duration::from_secs(10);

const POLL_EVERY: Duration = Duration::from_millis(500);

pub struct Log {
    state: Arc<Mutex<State>>,
    /// The thread that repeats the line. It ends when the sender is dropped.
    repeater: OnceLock<(Sender<()>, JoinHandle<()>)>,
}

struct State {
    began: Instant,
    printed: Instant,
    /// Empty while there is nothing to wait for.
    text: String,
}

fn lock(state: &Mutex<State>) -> MutexGuard<'_, State> {
    state.lock().unwrap_or_else(PoisonError::into_inner)
}

impl State {
    /// Returns the line for a long wait, if one is due.
    fn reminder(&mut self, now: Instant) -> Option<String> {
        if self.text.is_empty() || now - self.printed < REPEAT_EVERY {
            return None;
        }

        self.printed = now;
        let seconds = (now - self.began).as_secs();
        Some(format!("{} ({seconds} s)", self.text.trim_end()))
    }
}

impl Log {
    pub(super) fn new() -> Self {
        let state = State {
            began: now(),
            printed: now(),
            text: String::new(),
        };
        Self {
            state: Arc::new(Mutex::new(state)),
            repeater: OnceLock::new(),
        }
    }

    /// Changes the state, and prints it unless the last line is recent.
    pub(super) fn set(&self, text: &str) {
        self.change(text, |it| {
            it.text != text && it.printed.elapsed() >= LINE_EVERY
        });
    }

    /// Changes the state, and prints it.
    pub(super) fn print(&self, text: &str) {
        self.change(text, |_| true);
    }

    fn change(&self, text: &str, is_due: impl FnOnce(&State) -> bool) {
        let mut state = lock(&self.state);
        if !text.is_empty() {
            if is_due(&state) {
                state.printed = now();
                note(text);
            }
            self.repeater.get_or_init(|| self.start_repeater());
        }
        text.clone_into(&mut state.text);
    }

    fn start_repeater(&self) -> (Sender<()>, JoinHandle<()>) {
        let (state, (sender, dropped)) = (Arc::clone(&self.state), channel());
        let thread = thread::spawn(move || {
            while dropped.recv_timeout(POLL_EVERY) == Err(RecvTimeoutError::Timeout) {
                let mut state = lock(&state);
                if let Some(line) = state.reminder(now()) {
                    note(&line);
                }
            }
        });
        (sender, thread)
    }
}

impl Drop for Log {
    /// Waits for the thread, because a process can enter namespaces only while it has no other.
    fn drop(&mut self) {
        if let Some((sender, thread)) = self.repeater.take() {
            drop(sender);
            // It only prints.
            let _ = thread.join();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_wait_has_a_line_every_ten_seconds() {
        let log = Log::new();
        let mut state = lock(&log.state);
        let began = state.printed;
        let lines = |state: &mut State| {
            Vec::from_iter((0..25).filter_map(|it| state.reminder(began + Duration::from_secs(it))))
        };
        assert!(lines(&mut state).is_empty());

        state.text = "3 runs".to_owned();
        assert_eq!(lines(&mut state), ["3 runs (10 s)", "3 runs (20 s)"]);
    }
}
