//! Measures how much load brings rare work, such as a snapshot or a log rotation.
//!
//! Such work creates, renames or removes files. For example, a node does that after 104, 112, 200 and 304 updates. The
//! first two are one episode, so the period is 100 updates.

/// The number of updates between two samples.
pub(super) const SAMPLE_EVERY: u64 = 8;

#[derive(Debug, Default)]
pub(super) struct RareWork {
    nodes: Vec<NodeWork>,
    /// The number of updates at the last sample.
    pub(super) sampled: u64,
    /// The number of samples in which any node had changed a file.
    changed_samples: u64,
}

#[derive(Debug)]
struct NodeWork {
    file_changes: u64,
    /// The number of samples since it last changed a file.
    quiet: u64,
    /// The numbers of updates at which its episodes began.
    episodes: Vec<u64>,
}

impl RareWork {
    /// Records how many files each node has changed after this many updates.
    pub(super) fn sample(&mut self, updates: u64, file_changes: &[u64]) {
        let new = file_changes.iter().skip(self.nodes.len());
        self.nodes.extend(new.map(|count| NodeWork {
            file_changes: *count,
            quiet: 0,
            episodes: Vec::new(),
        }));

        let before = self.nodes.iter().map(|node| &node.file_changes);
        self.changed_samples += u64::from(before.ne(file_changes));
        for (node, count) in self.nodes.iter_mut().zip(file_changes) {
            if std::mem::replace(&mut node.file_changes, *count) == *count {
                node.quiet += 1;
            } else if std::mem::take(&mut node.quiet) >= 2 {
                node.episodes.push(updates);
            }
        }
        self.sampled = updates;
    }

    /// Returns whether files have changed in at least a third of the samples, so that episodes run together.
    pub(super) fn is_frequent(&self) -> bool {
        3 * self.changed_samples * SAMPLE_EVERY > self.sampled
    }

    fn episodes(&self) -> &[u64] {
        let all = self.nodes.iter().map(|node| &*node.episodes);
        all.max_by_key(|it| it.len()).unwrap_or_default()
    }

    /// Returns the number of episodes at the busiest node.
    pub(super) fn count(&self) -> usize {
        self.episodes().len()
    }

    /// Returns the mean number of updates between two episodes.
    pub(super) fn period(&self) -> Option<u64> {
        match self.episodes() {
            [] => None,
            [only] => Some(*only),
            [first, .., last] => Some((last - first) / (self.count() as u64 - 1)),
        }
    }

    /// Returns the first number of updates, from `earliest` on, at which an episode is expected.
    pub(super) fn next(&self, earliest: u64) -> Option<u64> {
        let last = *self.episodes().last()?;
        Some(
            last + earliest
                .saturating_sub(last)
                .next_multiple_of(self.period()?),
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn period(changes: impl Fn(u64) -> u64) -> Option<u64> {
        let mut work = RareWork::default();
        for updates in (0..50).map(|it| it * SAMPLE_EVERY) {
            work.sample(updates, &[7, changes(updates)]);
        }
        work.period()
    }

    #[test]
    fn only_occasional_changes_are_rare_work() {
        assert_eq!(period(|it| it / 96 + it.saturating_sub(8) / 96), Some(96));
        assert_eq!(period(|it| it), None);
        assert_eq!(period(|_| 3), None);
    }
}
