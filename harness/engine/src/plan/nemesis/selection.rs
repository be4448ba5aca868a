//! Selects the families of faults of a run: those that were named on the command line, all, none, or a random subset
//! for each seed.

use std::collections::BTreeSet;
use std::fmt;
use std::str::FromStr;

use tribunal_core::draw::{Domain, Draw};

use super::faults::membership::MEMBERSHIP;
use super::lane::Lane;
use super::leases::Kind;
use super::patience::{RealTime, Turns};
use super::scheduled::ScheduledRound;
use super::{Capability, Catalog, FAMILIES, Family, FamilyKind, LeftOut, Nemesis, Pace, Variant};
use crate::plan::stream::Stream;
use crate::util::spelling;

/// Which families of faults a run has.
#[derive(Clone, Debug)]
pub enum Selection {
    /// All that the runtime supports.
    All,
    /// These families, which the runtime must support.
    Families(Vec<&'static Family>),
    /// None.
    None,
    /// Each seed draws some of the families that the runtime supports, and variants and a pace for each.
    Swarm,
}

/// The selections other than families, with their descriptions for `tribunal list faults`.
pub const SELECTIONS: &[(&str, &str)] = &[
    (
        ALL,
        "The usual faults at once, each on its own schedule. An audit leaves out faults of disks and clocks, and \
         connection resets, unless the subject file lists them in faults.survives or you add them, as in all,disk.",
    ),
    (
        NONE,
        "No faults, which gives the simplest failures. Probes that need faults are not required.",
    ),
    (
        SWARM,
        "Each seed gets a random subset of the faults and their variants, at random frequencies. One fault can mask \
         another, so over many seeds this finds more bugs than all faults at once. (Groce and others, \
         ISSTA 2012.)",
    ),
];

const ALL: &str = "all";
const NONE: &str = "none";
const SWARM: &str = "swarm";

/// Why a text does not select faults.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct NotASelection(String);

impl NotASelection {
    fn of(name: &str, catalog: &Catalog) -> Self {
        Self(match name {
            ALL | NONE | SWARM => {
                format!("`{name}` cannot be combined with other faults; use it alone")
            }
            MEMBERSHIP => format!("the fault `{name}` needs a subject file with a [{name}] table"),
            _ => {
                let families = catalog.families().map(|family| family.name);
                let unknown = spelling::unknown("fault ", name, families);
                format!("{unknown}; or {ALL}, {NONE} or {SWARM}")
            }
        })
    }
}

/// The runtime does not support a selected fault.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "fault `{family}` is not available, because this kind of test cannot {capability}; choose other faults"
)]
pub struct MissingCapability {
    /// The selected family.
    pub family: &'static str,
    /// What the runtime cannot do.
    pub capability: Capability,
}

/// Knows only the common families.
impl FromStr for Selection {
    type Err = NotASelection;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        Self::parse(text, Catalog::COMMON)
    }
}

impl Selection {
    /// Parses names that are separated by commas: `partition,kill`. A single variant is `partition:primaries`. Or
    /// `all`, `none`, `swarm`.
    pub fn parse(text: &str, catalog: &Catalog) -> Result<Self, NotASelection> {
        let family = |name| {
            catalog
                .find(name)
                .ok_or_else(|| NotASelection::of(name, catalog))
        };
        Ok(match text.trim() {
            ALL => Self::All,
            NONE => Self::None,
            SWARM => Self::Swarm,
            text => {
                let names: BTreeSet<&str> = text.split(',').map(str::trim).collect();
                Self::Families(names.into_iter().map(family).collect::<Result<_, _>>()?)
            }
        })
    }
}

/// Writes the selection as on the command line.
impl fmt::Display for Selection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::All => f.write_str(ALL),
            Self::None => f.write_str(NONE),
            Self::Swarm => f.write_str(SWARM),
            Self::Families(families) => {
                let names: Vec<_> = families.iter().map(|family| family.name).collect();
                f.write_str(&names.join(","))
            }
        }
    }
}

impl Nemesis {
    /// Makes a nemesis with only these rounds.
    ///
    /// # Errors
    /// If a runtime with these capabilities cannot inject one of the faults.
    pub fn scheduled(
        rounds: &[ScheduledRound],
        capabilities: &BTreeSet<Capability>,
        seed: u64,
    ) -> Result<Self, MissingCapability> {
        for ScheduledRound { family, .. } in rounds {
            family.ensure_possible(capabilities)?;
        }
        let lanes = (0..).zip(rounds);
        Ok(Self::of(lanes.map(|(key, round)| {
            Lane::scheduled(seed, key, round.clone())
        })))
    }
}

impl Family {
    /// Fails if a runtime with these capabilities cannot inject the faults of this family.
    pub(super) fn ensure_possible(
        &self,
        capabilities: &BTreeSet<Capability>,
    ) -> Result<(), MissingCapability> {
        let mut needs = self.needs.iter();
        match needs.find(|need| !capabilities.contains(need)) {
            None => Ok(()),
            Some(capability) => Err(MissingCapability {
                family: self.name,
                capability: *capability,
            }),
        }
    }
}

impl Selection {
    /// Returns the families that were selected by name.
    pub fn families(&self) -> Vec<&'static Family> {
        match self {
            Self::Families(families) => families.clone(),
            Self::All | Self::None | Self::Swarm => Vec::new(),
        }
    }

    /// Returns the families that runs may have, on a runtime with these capabilities.
    pub fn possible(
        &self,
        catalog: &Catalog,
        capabilities: &BTreeSet<Capability>,
    ) -> Vec<&'static Family> {
        let mut families = match self {
            Self::All | Self::Swarm => catalog.families().collect(),
            Self::Families(_) | Self::None => self.families(),
        };
        families.retain(|family| family.ensure_possible(capabilities).is_ok());
        families
    }

    /// Returns whether only leaders should be hit, as with `kill:primaries`.
    pub fn is_for_leaders(&self) -> bool {
        let families = self.families();
        let mut variants = families.iter().flat_map(|family| family.variants);
        !families.is_empty() && variants.all(Variant::is_for_leaders)
    }

    /// Describes the selected faults that are left out.
    pub fn describe_left_out(&self, left_out: LeftOut) -> Option<String> {
        let is_selected = |kind: &&Kind| match self {
            Self::None => false,
            Self::All | Self::Swarm => true,
            Self::Families(families) => families.iter().any(|family| {
                let name = family.name;
                kind.variants.contains(&name)
                    || family.kind == FamilyKind::Pause && kind.name == family.base_name()
            }),
        };
        let kinds = left_out.kinds.iter().filter(is_selected);
        let kinds: Vec<_> = kinds.map(|kind| kind.about).collect();
        (!kinds.is_empty()).then(|| format!("{}: leases do not tolerate them", kinds.join(", ")))
    }

    /// Returns the nemesis for a seed, on a runtime with these capabilities and only the common families.
    pub fn nemesis(
        &self,
        capabilities: &BTreeSet<Capability>,
        pace: Pace,
        seed: u64,
    ) -> Result<Nemesis, MissingCapability> {
        self.nemesis_of(capabilities, pace, [seed, seed])
    }

    /// Returns whether a run may have every variant of this family.
    pub fn has(&self, kind: FamilyKind, capabilities: &BTreeSet<Capability>) -> bool {
        let is_it = |family: &Family| {
            family.kind == kind && family.is_whole() && family.ensure_possible(capabilities).is_ok()
        };
        match self {
            Self::None => false,
            Self::All | Self::Swarm => FAMILIES.iter().any(is_it),
            Self::Families(families) => families.iter().copied().any(is_it),
        }
    }

    /// Returns a nemesis whose families, variants and pace follow from one seed, and whose rounds from another.
    pub fn nemesis_of(
        &self,
        capabilities: &BTreeSet<Capability>,
        pace: Pace,
        [swarm, seed]: [u64; 2],
    ) -> Result<Nemesis, MissingCapability> {
        let possible = || {
            let families = FAMILIES.iter();
            families.filter(|family| family.ensure_possible(capabilities).is_ok())
        };
        let usual = |family: &'static Family| {
            Lane::of(seed, key(family), pace, family.variants.iter().collect())
        };

        Ok(match self {
            Self::None => Nemesis::default(),
            Self::All => Nemesis::of(possible().map(usual)),
            Self::Families(families) => {
                for family in families {
                    family.ensure_possible(capabilities)?;
                }
                Nemesis::of(families.iter().copied().map(usual))
            }
            Self::Swarm => {
                // A late copy does harm only together with other faults. So this family is added to a subset of the
                // others.
                let (late, others): (Vec<&Family>, Vec<&Family>) =
                    possible().partition(|family| family.kind == FamilyKind::Late);
                let late = late.into_iter().filter(|family| {
                    Draw::keyed(swarm, Domain::Swarm, key(family), 0).below(2) == 0
                });
                let subset = Stream::FAMILIES.of(swarm).subset(others);
                let families = subset.into_iter().chain(late);
                Nemesis::of(families.map(|family| swarmed(family, [swarm, seed], pace)))
            }
        })
    }

    /// Returns the nemesis for a seed and real processes. Its faults are prolonged until they have had a chance to show
    /// something: see [`patience`](super::patience).
    ///
    /// # Errors
    /// If the runtime does not support these faults.
    pub fn nemesis_in_real_time(
        &self,
        catalog: &Catalog,
        capabilities: &BTreeSet<Capability>,
        time: RealTime,
        seed: u64,
    ) -> Result<Nemesis, MissingCapability> {
        let chosen = self.chosen(catalog, capabilities, seed)?;
        let (away, others): (Vec<_>, Vec<_>) = chosen
            .into_iter()
            .partition(|(family, _)| family.takes_nodes_away());
        let usual = others
            .into_iter()
            .map(|(family, variants)| Lane::of(seed, key(family), time.pace, variants));
        let turns = (!away.is_empty()).then(|| Lane::patient(seed, Turns::new(away, time)));
        Ok(Nemesis::of(turns.into_iter().chain(usual)))
    }

    /// Returns the families for a seed, each with its variants.
    ///
    /// # Errors
    /// If the runtime does not support these faults.
    pub fn chosen(
        &self,
        catalog: &Catalog,
        capabilities: &BTreeSet<Capability>,
        seed: u64,
    ) -> Result<Vec<(&'static Family, Vec<&'static Variant>)>, MissingCapability> {
        for family in self.families() {
            family.ensure_possible(capabilities)?;
        }

        let is_possible = |family: &&Family| family.ensure_possible(capabilities).is_ok();
        let whole = |family: &'static Family| (family, family.variants.iter().collect());

        Ok(match self {
            Self::None => Vec::new(),
            Self::All => catalog.families().filter(is_possible).map(whole).collect(),
            Self::Families(families) => families.iter().copied().map(whole).collect(),
            Self::Swarm => {
                let possible = catalog.families().filter(is_possible);
                let subset = Stream::FAMILIES.of(seed).subset(possible);
                let some = |family: &'static Family| {
                    let mut draw = Draw::keyed(seed, Domain::Swarm, key(family), 1);
                    (family, draw.subset(family.variants))
                };
                subset.into_iter().map(some).collect()
            }
        })
    }
}

/// Draws some of a family's variants and a pace, for a seed of the swarm.
fn swarmed(family: &'static Family, [swarm, seed]: [u64; 2], pace: Pace) -> Lane {
    let mut draw = Draw::keyed(swarm, Domain::Swarm, key(family), 1);
    let variants = draw.subset(family.variants);
    // Times are between a quarter and twice their usual length, so half of the seeds have more faults than usual.
    let mut scaled = |(shortest, longest): (u64, u64)| {
        let quarters = *draw.pick(&[1, 2, 4, 8]);
        (shortest * quarters / 4, longest * quarters / 4)
    };
    let pace = Pace {
        calm_us: scaled(pace.calm_us),
        fault_us: scaled(pace.fault_us),
    };
    Lane::of(seed, key(family), pace, variants)
}

/// Returns a number for a family that does not change when other families are added. It is computed from the name.
fn key(family: &Family) -> u64 {
    let letters = family.name.bytes().map(u64::from);
    letters.fold(0, |key, letter| key.wrapping_mul(256).wrapping_add(letter))
}
