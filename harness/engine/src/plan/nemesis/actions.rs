//! The ways in which a search can use a family of faults, with their weights.

use super::family::{Family, Variant};
use super::group::Kind;
use super::shape::Shape;

/// The weight that the variants of a family share, unless it has weights of its own.
pub(super) const FAMILY_WEIGHT: u32 = 6;
pub(super) const ONE_NODE: [(Shape, u32); 1] = [(Shape::One, FAMILY_WEIGHT)];

/// The way in which a round is planned.
#[derive(Clone, Copy, Debug)]
pub(super) enum Action {
    Cut(Shape),
    Kill(Shape),
    PowerFailure(Shape),
    /// A pause after which the node runs again before its network does, as a frozen machine may.
    Freeze,
    /// A node is isolated, and the members on one side are removed.
    Evict,
    /// Any other family that can hit given nodes.
    Aimed(Shape),
    /// A variant that picks its nodes itself.
    Variant(Variant),
    /// The trigger itself holds a thread or a connection.
    Hold,
}

/// Collects the actions of one selected family.
pub(super) struct Actions<'a> {
    pub(super) family: &'static Family,
    /// The variants that this run allows.
    pub(super) variants: &'a [&'static Variant],
    /// True if an action may include a partition.
    pub(super) may_partition: bool,
    pub(super) list: Vec<(Kind, Action, u32)>,
}

impl Actions<'_> {
    pub(super) fn add(&mut self, kind: Kind, action: Action, weight: u32) {
        self.list.push((kind, action, weight));
    }

    pub(super) fn add_shapes(
        &mut self,
        kind: Kind,
        action: fn(Shape) -> Action,
        shapes: &[(Shape, u32)],
    ) {
        for &(shape, weight) in shapes {
            self.add(kind, action(shape), weight);
        }
    }

    /// Adds all allowed variants, with equal weights.
    pub(super) fn add_variants(&mut self, kind: Kind) {
        let weight = FAMILY_WEIGHT.div_ceil(self.variants.len() as u32);
        for variant in self.variants {
            self.add(kind, Action::Variant(**variant), weight);
        }
    }
}
