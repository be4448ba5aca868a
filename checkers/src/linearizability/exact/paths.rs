//! The orders of all current configurations. They share their beginnings, so they are stored as a tree.

use super::configuration::Configuration;

/// A step of an order: a call that took effect.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct PathStep {
    /// The previous step.
    before: u32,
    pub(crate) call: u32,
    /// The position of the return at which it took effect.
    pub(crate) round: u32,
}

/// The orders of all current configurations.
#[derive(Debug, Default)]
pub(crate) struct Paths {
    steps: Vec<PathStep>,
    /// The number of steps at which unused ones are removed.
    sweep_at: usize,
}

impl Paths {
    /// The path before the first step.
    pub(crate) const ROOT: u32 = u32::MAX;
    const SWEEP_MIN: usize = 1 << 16;

    /// Appends a call to a path, and returns the new path.
    #[inline]
    pub(crate) fn push(&mut self, before: u32, call: usize, round: usize) -> u32 {
        let number = |n: usize| u32::try_from(n).expect("fewer than 2^32 fit in memory");
        let path = number(self.steps.len());
        self.steps.push(PathStep {
            before,
            call: number(call),
            round: number(round),
        });
        path
    }

    /// Returns the steps of a path, in order.
    pub(crate) fn order(&self, mut path: u32) -> Vec<PathStep> {
        let mut order = Vec::new();
        while path != Self::ROOT {
            let step = self.steps[path as usize];
            order.push(step);
            path = step.before;
        }
        order.reverse();
        order
    }

    /// Removes the steps that no configuration needs, if there are enough of them.
    pub(crate) fn sweep(&mut self, live: &mut [Configuration]) {
        if self.steps.len() < self.sweep_at.max(Self::SWEEP_MIN) {
            return;
        }
        let mut moved = vec![Self::ROOT; self.steps.len()];
        for configuration in &*live {
            let mut path = configuration.path;
            while path != Self::ROOT && moved[path as usize] == Self::ROOT {
                moved[path as usize] = 0;
                path = self.steps[path as usize].before;
            }
        }

        // A step always comes after its predecessor, which has therefore moved already.
        let mut kept = 0;
        for path in 0..self.steps.len() {
            if moved[path] != Self::ROOT {
                let step = self.steps[path];
                let before = moved.get(step.before as usize).copied();
                let before = before.unwrap_or(Self::ROOT);
                moved[path] = u32::try_from(kept).expect("fewer than before");
                self.steps[kept] = PathStep { before, ..step };
                kept += 1;
            }
        }

        for configuration in live {
            let path = configuration.path as usize;
            configuration.path = moved.get(path).copied().unwrap_or(Self::ROOT);
        }

        self.steps.truncate(kept);
        self.sweep_at = 2 * kept;
    }

    /// Estimates its memory in bytes.
    pub(crate) fn bytes(&self) -> usize {
        self.steps.len() * size_of::<PathStep>()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sweeping_keeps_the_orders_of_the_living() {
        let mut paths = Paths::default();
        let mut live = [Configuration {
            placed: 0,
            state: 0,
            used: 0,
            path: Paths::ROOT,
            entry: 0,
        }];
        let mut expected = Vec::new();
        for call in 0..Paths::SWEEP_MIN {
            paths.push(live[0].path, call + 1, 0);
            live[0].path = paths.push(live[0].path, call, call);
            expected.push(u32::try_from(call).unwrap());
        }

        let before = paths.bytes();
        paths.sweep(&mut live);
        assert_eq!(paths.bytes(), before / 2);
        let order = paths.order(live[0].path);
        assert!(order.iter().all(|step| step.call == step.round));
        let calls: Vec<_> = order.into_iter().map(|step| step.call).collect();
        assert_eq!(calls, expected);
    }
}
