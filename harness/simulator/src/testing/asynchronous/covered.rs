//! The coverage of a test that passes: a valid answer rests on it.

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use tribunal_engine::judge::Operations;
use tribunal_engine::quantity::{counted, grouped};

use super::ran::Ran;

/// See the [module](self).
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Covered {
    /// The number of runs, one a seed.
    pub runs: u64,
    /// The operations of all clients.
    pub operations: Operations,
    /// The faults that struck, by kind.
    pub faults: BTreeMap<&'static str, u64>,
    /// The seeds that were run twice, and were the same both times.
    pub repeated: u64,
    /// The simulated time of all runs together.
    pub simulated: Duration,
}

impl Covered {
    /// Adds a run.
    pub(super) fn add(&mut self, ran: &Ran) {
        self.runs += 1;
        self.operations += ran.operations;
        for (kind, count) in ran.struck() {
            *self.faults.entry(kind).or_default() += count;
        }
        self.simulated += Duration::from_micros(ran.simulated_us);
    }
}

/// Writes the answer, and below it what it rests on.
impl fmt::Display for Covered {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Operations { ok, fail, info } = self.operations;
        let [all, ok, fail, info] = [ok + fail + info, ok, fail, info].map(grouped);
        let faults = self.faults.iter();
        let faults = faults.map(|(kind, count)| format!("{kind} {}", grouped(*count)));
        let faults = match self.faults.is_empty() {
            true => "none".to_owned(),
            false => faults.collect::<Vec<_>>().join("   "),
        };

        let runs = counted(self.runs, "seed");
        writeln!(f, "   VALID  linearizable and live   {runs}")?;
        writeln!(
            f,
            "          ops         {all}   ok {ok}   fail {fail}   info {info}"
        )?;
        writeln!(f, "          faults      {faults}")?;
        let (twice, seconds) = (counted(self.repeated, "seed"), self.simulated.as_secs());
        writeln!(f, "          determinism {twice} run twice: identical")?;
        write!(f, "          time        {} s simulated", grouped(seconds))
    }
}
