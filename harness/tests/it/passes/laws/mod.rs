//! Laws of verdicts, on cases that a seed draws. Set `SEED` to try others.

mod campaigns;
mod fixes;
mod recovery;

use tribunal_protocols::draw::{Domain, Draw};

/// Returns the choices for one case of a law.
fn draw(case: u64) -> Draw {
    let seed = std::env::var("SEED").map_or(0, |it| it.parse().expect("SEED is a number"));
    Draw::keyed(seed, Domain::Generator, case, 0)
}
