//! Stores a family of faults for a process that only counts them.

use serde::{Deserialize, Serialize};

use super::{Capability, Catalog, Family, FamilyKind, OwnFault, Targets, Variant};

/// A [`Family`] without the code that plans its rounds.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct FamilyOutline {
    name: &'static str,
    needs: Vec<Capability>,
    strikes: Vec<&'static str>,
    variants: Vec<&'static str>,
}

impl FamilyOutline {
    pub(crate) fn of(family: &Family) -> Self {
        Self {
            name: family.name,
            needs: family.needs.to_vec(),
            strikes: family.strikes.to_vec(),
            variants: family.variants.iter().map(|it| it.name).collect(),
        }
    }

    /// Returns the common family of this name, or else one with the same names, whose rounds are empty.
    pub(crate) fn into_family(self) -> &'static Family {
        if let Some(common) = Catalog::COMMON.find(self.name) {
            return common;
        }

        let variant = |name| Variant {
            targets: Targets::named(name),
            ..Variant::new(name, "", |_| Vec::new())
        };
        Box::leak(Box::new(Family {
            kind: FamilyKind::User(OwnFault::named(self.name)),
            name: self.name,
            about: "",
            needs: self.needs.leak(),
            strikes: self.strikes.leak(),
            variants: Vec::from_iter(self.variants.into_iter().map(variant)).leak(),
        }))
    }
}
