//! The properties of gossip, a file each: what must hold at every step so that the nodes agree in the end.
//!
//! Whether they do agree (GI3) can only be seen at the end of a run: the checker `convergence` judges it by the
//! clients' final reads. How fast a rumour spreads, and how many nodes it misses (GI6), takes many runs: `tribunal
//! spread` measures it.

pub mod collected;
pub mod monotone;
pub mod no_resurrection;
pub mod one_value_a_stamp;
#[cfg(test)]
mod script;
mod tables;
pub mod validity;

use super::{PropertyInfo, step_rules};

/// The properties of gossip.
pub const PROPERTIES: &[&PropertyInfo] = &[
    &validity::INFO,
    &monotone::INFO,
    &one_value_a_stamp::INFO,
    &no_resurrection::INFO,
    &collected::INFO,
    &step_rules::INFO,
];

#[cfg(test)]
mod tests {
    use tribunal_histories::TableEntry;

    use super::PROPERTIES;
    use crate::sequence::play;

    #[test]
    fn sequences_go_as_their_texts_say() {
        play::<Vec<TableEntry>>("gossip", PROPERTIES);
    }
}
