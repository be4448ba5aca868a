//! Audits `programs/maelstrom.py` in each kind of time.

use crate::matrix::cell::{Outcome, Trial};
use crate::support::invocation::Place;

fn audit(trial: Trial, seeds: u64, time: &str) -> Outcome {
    let place = Place::with("node.py", include_str!("../programs/maelstrom.py"));
    let (flags, mistake) = (trial.flags(seeds), trial.mistake());
    let ended = place.run(&format!(
        "audit maelstrom -w unique-ids --nodes 3 --latency 1 {flags} {time} -- python3 -IS node.py {mistake}"
    ));
    Outcome::from(ended).only_duplicates()
}

pub(crate) fn maelstrom_stepped(trial: Trial) -> Outcome {
    audit(trial, 2, "")
}

pub(crate) fn maelstrom_virtual(trial: Trial) -> Outcome {
    audit(trial, 2, "--virtual-time --time-limit 6 --rate 50")
}

pub(crate) fn maelstrom_real(trial: Trial) -> Outcome {
    audit(trial, 1, "--real-time --time-limit 6 --rate 50")
}
