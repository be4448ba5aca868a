//! The properties of primary-backup, a file each, over whole histories.
//!
//! After P. Alsberg and J. Day (ICSE 1976), and the views of B. Oki and B. Liskov (PODC 1988). A view is what other
//! protocols call a term, the primary its leader.
//!
//! PB-I6, that reads are current, is judged by the clients' history (`linearizability`), because a primary cannot tell
//! from its own state whether it has been replaced. PB-I8 judges the steps by which it finds that out.

pub mod acknowledged_everywhere;
pub mod deterministic;
pub mod fenced;
pub mod kept_on_rejoin;
pub mod new_primary_complete;
pub mod read_quorum;
pub mod same_operations;
pub mod view_bounds;

use super::{PropertyInfo, step_rules};

/// The properties of primary-backup, PB-I1 to PB-I5 and PB-I7 to PB-I9.
pub const PROPERTIES: &[&PropertyInfo] = &[
    &acknowledged_everywhere::INFO,
    &fenced::INFO,
    &new_primary_complete::INFO,
    &same_operations::INFO,
    &deterministic::INFO,
    &kept_on_rejoin::INFO,
    &read_quorum::INFO,
    &view_bounds::INFO,
    &step_rules::INFO,
];

#[cfg(test)]
mod script;

#[cfg(test)]
mod tests {
    use super::PROPERTIES;
    use crate::script::Actor;
    use crate::sequence::play;

    #[test]
    fn sequences_go_as_their_texts_say() {
        play::<Actor>("primary_backup", PROPERTIES);
    }
}
