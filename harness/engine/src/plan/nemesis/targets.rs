//! The usual sets of nodes that faults hit. After the node specifications of `jepsen.nemesis.combined`.

/// The nodes that a variant of a fault hits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Targets {
    One,
    Minority,
    Majority,
    All,
    Leaders,
}

impl Targets {
    pub const ALL: [Self; 5] = [
        Self::One,
        Self::Minority,
        Self::Majority,
        Self::All,
        Self::Leaders,
    ];

    pub fn named(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|it| it.name() == name)
    }

    pub const fn name(self) -> &'static str {
        match self {
            Self::One => "one",
            Self::Minority => "minority",
            Self::Majority => "majority",
            Self::All => "all",
            Self::Leaders => "primaries",
        }
    }

    pub(super) const fn about(self) -> &'static str {
        match self {
            Self::One => "one node",
            Self::Minority => "some nodes, but a majority remains",
            Self::Majority => "enough nodes that no majority remains",
            Self::All => "all nodes",
            Self::Leaders => "the leader, or leaders",
        }
    }
}
