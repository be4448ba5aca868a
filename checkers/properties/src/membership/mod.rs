//! The properties of membership protocols: who is a member, who has failed, and who may say so.
//!
//! GM-I2, completeness, is about the end of a run: all know which members are gone and which are back. The checker
//! `membership` judges it by the tables that clients read after the last fault has ended.

pub mod accuracy;
mod beliefs;
pub mod epoch_unique;
pub mod failure_states;
pub mod indirect_probe;
pub mod monotonic;
pub mod own_incarnation;

use super::{PropertyInfo, step_rules};

/// The properties of membership, GM-I1 and GM-I3 to GM-I7.
pub const PROPERTIES: &[&PropertyInfo] = &[
    &accuracy::INFO,
    &monotonic::INFO,
    &own_incarnation::INFO,
    &epoch_unique::INFO,
    &indirect_probe::INFO,
    &failure_states::INFO,
    &step_rules::INFO,
];

#[cfg(test)]
mod script;

#[cfg(test)]
mod tests {
    use super::PROPERTIES;
    use super::script::MemberActor;
    use crate::sequence::play;

    #[test]
    fn sequences_go_as_their_texts_say() {
        play::<MemberActor>("membership", PROPERTIES);
    }
}
