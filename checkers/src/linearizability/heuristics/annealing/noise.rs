//! Random choices that are the same on every machine.

/// A random number generator with a fixed seed (SplitMix64).
#[derive(Debug, Default)]
pub(super) struct Noise(u64);

impl Noise {
    /// Draws a number less than `bound`, or 0 if that is 0.
    pub(super) fn below(&mut self, bound: usize) -> usize {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut mixed = (self.0 ^ (self.0 >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        ((u128::from(mixed) * bound as u128) >> 64) as usize
    }
}

/// The weight of a choice, by what it costs more than the cheapest.
pub(super) struct Temperature([u32; 64]);

impl Temperature {
    /// Returns the temperature at which each unit of cost leaves so many percent of a choice's weight.
    pub(super) fn of(percent: usize) -> Self {
        let mut weight = 1 << 24;
        Self([0; 64].map(|_| {
            let this = weight as u32;
            weight = weight * percent / 100;
            this
        }))
    }

    /// Picks one of some choices by their costs, and returns its index.
    pub(super) fn pick(&self, costs: &[i32], noise: &mut Noise) -> usize {
        let least = costs.iter().copied().min().unwrap_or(0);
        let weight = |cost: &i32| {
            self.0
                .get(cost.abs_diff(least) as usize)
                .map_or(0, |weight| *weight as usize)
        };
        let drawn = noise.below(costs.iter().map(weight).sum());

        let mut sum = 0;
        let index = costs.iter().position(|cost| {
            sum += weight(cost);
            sum > drawn
        });
        index.unwrap_or(0)
    }
}
