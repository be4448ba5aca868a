//! Isolation levels: their names, which level implies which, and the order of transactions that must be kept.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

/// An isolation level: which writes a transaction must see.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Level {
    /// PL-1: writes have a total order.
    ReadUncommitted,
    /// PL-2: nobody reads an aborted write, or one that the same transaction has overwritten.
    ReadCommitted,
    /// If a transaction has seen a write of another one, it sees all its writes from then on.
    MonotonicAtomicView,
    /// A transaction sees either all writes of another one or none.
    ReadAtomic,
    /// A transaction sees everything that the transactions before it had seen, if it has seen these.
    Causal,
    /// All transactions see the same order of writes, each up to some point.
    Prefix,
    /// Causal; and if two transactions write the same object, one of them sees the other.
    ParallelSnapshotIsolation,
    /// Prefix; and if two transactions write the same object, one of them sees the other.
    SnapshotIsolation,
    /// PL-3: the result is that of some serial order.
    Serializable,
}

/// The names and the definition of a level.
pub struct LevelInfo {
    /// The level.
    pub level: Level,
    /// The name in reports.
    pub name: &'static str,
    /// The definition, in a sentence.
    pub about: &'static str,
    /// Other names: those of Adya, Elle and Jepsen.
    pub aliases: &'static [&'static str],
    /// The next weaker levels. Others follow from these.
    implies: &'static [Level],
}

use Level::{
    Causal, MonotonicAtomicView, ParallelSnapshotIsolation, Prefix, ReadAtomic, ReadCommitted,
    ReadUncommitted, Serializable, SnapshotIsolation,
};

/// All levels, weakest first.
pub static LEVELS: [LevelInfo; 9] = [
    LevelInfo {
        level: ReadUncommitted,
        name: "read-uncommitted",
        about: "Writes are totally ordered.",
        aliases: &["pl-1", "ru"],
        implies: &[],
    },
    LevelInfo {
        level: ReadCommitted,
        name: "read-committed",
        about: "No transaction reads an aborted or intermediate value.",
        aliases: &["pl-2", "rc"],
        implies: &[ReadUncommitted],
    },
    LevelInfo {
        level: MonotonicAtomicView,
        name: "monotonic-atomic-view",
        about: "After a transaction has seen one write of another, it sees all of them.",
        aliases: &["mav"],
        implies: &[ReadCommitted],
    },
    LevelInfo {
        level: ReadAtomic,
        name: "read-atomic",
        about: "A transaction sees either all writes of another, or none.",
        aliases: &["ra"],
        implies: &[MonotonicAtomicView],
    },
    LevelInfo {
        level: Causal,
        name: "causal",
        about: "A transaction that sees another also sees everything that the other saw.",
        aliases: &["causal-consistency", "causal-cerone"],
        implies: &[ReadAtomic],
    },
    LevelInfo {
        level: Prefix,
        name: "prefix",
        about: "Every transaction sees a prefix of one order of all writes.",
        aliases: &["prefix-consistency", "consistent-prefix", "pc"],
        implies: &[Causal],
    },
    LevelInfo {
        level: ParallelSnapshotIsolation,
        name: "parallel-snapshot-isolation",
        about: "Causal, and if two transactions write the same object, one of them sees the other.",
        aliases: &["psi", "pl-2+", "consistent-view"],
        implies: &[Causal],
    },
    LevelInfo {
        level: SnapshotIsolation,
        name: "snapshot-isolation",
        about: "Prefix, and if two transactions write the same object, one of them sees the other.",
        aliases: &["si", "pl-si"],
        implies: &[Prefix, ParallelSnapshotIsolation],
    },
    LevelInfo {
        level: Serializable,
        name: "serializable",
        about: "Some serial order of the transactions explains all reads.",
        aliases: &[
            "ser",
            "pl-3",
            "conflict-serializable",
            "view-serializable",
            "repeatable-read",
            "pl-2.99",
            "1sr",
        ],
        implies: &[SnapshotIsolation],
    },
];

impl Level {
    /// Returns the names and the definition of the level.
    pub fn info(self) -> &'static LevelInfo {
        &LEVELS[self as usize]
    }

    /// Returns whether this level is at least as strong as another one.
    pub fn implies(self, other: Self) -> bool {
        self == other || self.info().implies.iter().any(|next| next.implies(other))
    }
}

impl fmt::Display for Level {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.info().name)
    }
}

/// An order of transactions that must be kept, whatever they read and write.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Precedence {
    /// None.
    None,
    /// The order of each process's transactions.
    Session,
    /// A transaction that ended before another began comes first.
    RealTime,
}

impl Precedence {
    /// All orders, weakest first.
    pub const ALL: [Self; 3] = [Self::None, Self::Session, Self::RealTime];

    /// Returns the name on the command line.
    pub fn name(self) -> &'static str {
        match self {
            Self::None => "none",
            Self::Session => "session",
            Self::RealTime => "real-time",
        }
    }
}

/// An isolation level together with an order of transactions. This is usually called a consistency model.
///
/// `serializable` requires no order, so a transaction may read a state that is an hour old.
/// `strong-session-serializable` requires the order of each process, and `strict-serializable` real time. Elle and
/// Maelstrom use these names in the same way.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Isolation {
    /// The level.
    pub level: Level,
    /// The order.
    pub precedence: Precedence,
}

impl Isolation {
    /// Returns serializability with this order.
    pub const fn serializable(precedence: Precedence) -> Self {
        Self {
            level: Serializable,
            precedence,
        }
    }

    /// Returns whether this model is at least as strong as another one.
    pub fn implies(self, other: Self) -> bool {
        self.precedence >= other.precedence && self.level.implies(other.level)
    }
}

impl fmt::Display for Isolation {
    /// Writes a name that can be parsed again.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match (self.precedence, self.level) {
            (Precedence::None, _) => "",
            (Precedence::Session, _) => "strong-session-",
            (Precedence::RealTime, Serializable) => "strict-",
            (Precedence::RealTime, _) => "strong-",
        })?;
        self.level.fmt(f)
    }
}

/// Elle's levels that are not checked here, each with the next weaker and the next stronger level that are.
const BETWEEN: [(&[&str], Level, Level); 9] = [
    (
        &["cursor-stability", "pl-cs"],
        ReadCommitted,
        ParallelSnapshotIsolation,
    ),
    (
        &["monotonic-view", "pl-2l"],
        ReadCommitted,
        ParallelSnapshotIsolation,
    ),
    (
        &["monotonic-snapshot-read", "pl-msr"],
        ReadCommitted,
        SnapshotIsolation,
    ),
    (
        &["rola", "update-atomic"],
        ReadAtomic,
        ParallelSnapshotIsolation,
    ),
    (&["view-serializable"], ReadAtomic, Serializable),
    (
        &["item-cut-isolation", "predicate-cut-isolation"],
        ReadUncommitted,
        ReadAtomic,
    ),
    (
        &[
            "pram",
            "monotonic-reads",
            "monotonic-writes",
            "read-your-writes",
            "writes-follow-reads",
        ],
        ReadUncommitted,
        Causal,
    ),
    (
        &["forward-consistent-view", "pl-fcv"],
        ParallelSnapshotIsolation,
        SnapshotIsolation,
    ),
    (
        &["update-serializable", "pl-3u"],
        ParallelSnapshotIsolation,
        Serializable,
    ),
];

impl FromStr for Isolation {
    type Err = String;

    /// Parses `snapshot-isolation`, `PL-3`, `strict-serializable`, `strong-session-snapshot-isolation`.
    fn from_str(text: &str) -> Result<Self, String> {
        let name = text.trim().trim_start_matches(':').to_lowercase();
        let name = name.replace([' ', '_'], "-");
        // Some names include an order without having a prefix.
        match &*name {
            "pl-ss" | "linearizable" => return Ok(Self::serializable(Precedence::RealTime)),
            "sequential" | "session-serializable" => {
                return Ok(Self::serializable(Precedence::Session));
            }
            _ => {}
        }

        let (rest, precedence) = [
            ("strong-session-", Precedence::Session),
            ("strong-", Precedence::RealTime),
            ("strict-", Precedence::RealTime),
        ]
        .iter()
        .find_map(|(prefix, precedence)| Some((name.strip_prefix(prefix)?, *precedence)))
        .unwrap_or((&name, Precedence::None));

        // In Plume, AWDIT and dbcop, causality includes the order of sessions.
        if ["tcc", "cc", "transactional-causal-consistency"].contains(&rest) {
            return Ok(Self {
                level: Causal,
                precedence: precedence.max(Precedence::Session),
            });
        }

        let is_named = |info: &&LevelInfo| info.name == rest || info.aliases.contains(&rest);
        if let Some(info) = LEVELS.iter().find(is_named) {
            return Ok(Self {
                level: info.level,
                precedence,
            });
        }
        // These are known levels that no checker here supports, such as cursor stability.
        if let Some((_, below, above)) = BETWEEN.iter().find(|(names, ..)| names.contains(&rest)) {
            return Err(format!(
                "level `{text}` is not supported; use the weaker {below} or the stronger {above}"
            ));
        }
        let names: Vec<_> = LEVELS.iter().map(|info| info.name).collect();
        Err(format!(
            "unknown level `{text}`; the levels are {}, each also as strong-session-… (client order) and strong-… \
             (real-time order), and strict-serializable",
            names.join(", ")
        ))
    }
}

/// The levels that transactions must have: `prefix, strong-session-read-committed`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RequiredLevels(Vec<Isolation>);

impl RequiredLevels {
    /// Returns all required levels. There is at least one.
    pub fn all(&self) -> &[Isolation] {
        &self.0
    }

    /// Returns the same levels with another order.
    #[must_use]
    pub fn under(mut self, precedence: Precedence) -> Self {
        for isolation in &mut self.0 {
            isolation.precedence = precedence;
        }
        self
    }
}

impl From<Isolation> for RequiredLevels {
    fn from(isolation: Isolation) -> Self {
        Self(vec![isolation])
    }
}

impl fmt::Display for RequiredLevels {
    /// Writes names that can be parsed again, without spaces.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let names: Vec<_> = self.0.iter().map(ToString::to_string).collect();
        f.write_str(&names.join(","))
    }
}

impl FromStr for RequiredLevels {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let names = text.split(',').filter(|name| !name.trim().is_empty());
        let levels: Vec<_> = names.map(str::parse).collect::<Result<_, _>>()?;
        match levels.is_empty() {
            true => Err("expected a level, or several separated by commas".to_owned()),
            false => Ok(Self(levels)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn levels_stand_at_their_places_and_names_mean_one() {
        let mut seen = std::collections::BTreeSet::new();
        for (index, info) in LEVELS.iter().enumerate() {
            assert_eq!(info.level as usize, index);
            for name in info.aliases.iter().chain([&info.name]) {
                assert!(seen.insert(*name), "{name}");
                assert_eq!(name.parse::<Isolation>().unwrap().level, info.level);
            }
        }
        for precedence in Precedence::ALL {
            for level in [Causal, Serializable] {
                let isolation = Isolation { level, precedence };
                assert_eq!(isolation.to_string().parse(), Ok(isolation));
            }
        }
    }

    #[test]
    fn names_mean_what_elle_and_maelstrom_mean_by_them() {
        let parsed = |text: &str| text.parse::<RequiredLevels>().map(|all| all.to_string());
        for (text, meant) in [
            ("serializable", "serializable"),
            ("repeatable-read", "serializable"),
            ("Strict Serializable", "strict-serializable"),
            ("strong-serializable", "strict-serializable"),
            ("PL-SS", "strict-serializable"),
            ("sequential", "strong-session-serializable"),
            (":strong-session-PL-2", "strong-session-read-committed"),
            ("strong-snapshot-isolation", "strong-snapshot-isolation"),
            ("prefix , PL-SI", "prefix,snapshot-isolation"),
        ] {
            assert_eq!(parsed(text).as_deref(), Ok(meant));
        }
        insta::assert_snapshot!(parsed("serializable,cursor-stability").unwrap_err(), @"level `cursor-stability` is not supported; use the weaker read-committed or the stronger parallel-snapshot-isolation");
        assert!(parsed("eventual").is_err() && parsed(" , ").is_err());
    }

    #[test]
    fn stronger_levels_imply_weaker_ones() {
        assert!(Serializable.implies(ReadUncommitted));
        assert!(SnapshotIsolation.implies(Prefix) && SnapshotIsolation.implies(Causal));
        assert!(!Prefix.implies(ParallelSnapshotIsolation));
        assert!(!ParallelSnapshotIsolation.implies(Prefix));
    }
}
