//! The parameters of a subject file, and the values that each run takes from their lists.
//!
//! For example, with `every = [10, 100]`, the seeds 0, 2 and 3 have 10, and the seeds 1, 4 and 5 have 100.

use tribunal_engine::plan::choices::SeedChoices;
use tribunal_engine::plan::lineage::Lineage;

use super::Settings;

impl Settings {
    /// Returns the parameters that list several values, each with the one that a seed takes.
    pub(crate) fn drawn_parameters(&self, seed: u64) -> Vec<(String, String)> {
        let mut turn = SeedChoices::of(Lineage::of(seed).root).parameters;
        let mut combinations = 1_usize;
        let (first, mut drawn) = (turn, Vec::new());
        for (name, values) in self.parameters.iter().filter(|it| it.1.len() > 1) {
            drawn.extend(turn.pick(values).map(|it| (name.to_string(), it.clone())));
            combinations = combinations.saturating_mul(values.len());
            turn = first.beside(combinations);
        }
        drawn
    }

    /// Returns the value of a parameter in the run of a seed.
    pub(crate) fn parameter(&self, name: &str, seed: u64) -> Option<String> {
        match &self.parameters.get(name)?[..] {
            [only] => Some(only.clone()),
            _ => (self.drawn_parameters(seed).into_iter())
                .find_map(|it| (it.0 == name).then_some(it.1)),
        }
    }

    /// Returns the value of a parameter that all runs must share, unless there is none with this name.
    pub(crate) fn fixed_parameter(&self, name: &str) -> Option<Result<String, String>> {
        Some(match &self.parameters.get(name)?[..] {
            [only] => Ok(only.clone()),
            _ => Err(format!(
                "{{{name}}} lists several values, but all runs need the same here; choose one with `--set {name}=…`"
            )),
        })
    }
}
