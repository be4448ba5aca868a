//! A system with any number of cheap states, so that the time of a search is mostly that of storing them.
//!
//! Each number below the limit is a state. 7 leads to 71 to 80, and every fourth number also leads back to a third of
//! itself, which was visited long before.

use tribunal_exploration::{SearchConfig, SearchOptions, Storage, Strategy};

use crate::specifications::{Encoding, Specification, Specified};

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Numbers {
    number: u32,
    limit: u32,
}

impl Specification for Numbers {
    const NAME: &'static str = "numbers";

    /// The next number.
    type Action = u32;

    fn initial(millions: u8) -> Self {
        Self {
            number: 0,
            limit: u32::from(millions) * 1_000_000,
        }
    }

    fn internal(&self, actions: &mut Vec<u32>) {
        let first = self.number.saturating_mul(10).saturating_add(1);
        actions.extend(first..first.saturating_add(10).min(self.limit));
        actions.extend((self.number % 4 == 3).then_some(self.number / 3));
    }

    fn receipts(&self, _actions: &mut Vec<u32>) {}

    fn is_enabled(&self, _action: u32) -> bool {
        true
    }

    fn take(&mut self, action: u32) {
        self.number = action;
    }
}

/// Returns a search by levels of this many million states, which keeps on disk what does not fit in this many megabytes.
pub fn question(millions: u8, megabytes: Option<usize>) -> (SearchConfig, SearchOptions) {
    let mut options = SearchOptions::default();
    options.by_levels = true;
    options.storage = megabytes.map(|megabytes| Storage {
        folder: std::env::temp_dir().join(format!("tribunal-numbers-{}", std::process::id())),
        memory_bytes: megabytes * 1_000_000,
        checkpoint_every: None,
        resume: false,
    });
    (
        Specified::<Numbers>::question(millions, Encoding::Choices, Strategy::BreadthFirst),
        options,
    )
}
