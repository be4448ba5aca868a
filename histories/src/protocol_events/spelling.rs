//! Recognises how implementations spell roles, and tells a misspelt field (`vaule`) from a logger's own (`hostname`).

use crate::Role;

/// Common fields of loggers that are one letter away from a field of ours.
const ORDINARY_WORDS: [&str; 14] = [
    "code", "inode", "mode", "nodes", "none", "groups", "req", "sec", "seg", "set", "sev", "slow",
    "slots", "team",
];

/// Other names for `value`. An entry that has one of them does not come from a witness.
const VALUE_WORDS: [&str; 6] = ["cmd", "command", "data", "digest", "hash", "payload"];

/// The shortest key that counts as an abbreviation, such as `idx`.
const ABBREVIATION_MIN: usize = 3;

/// Returns the letters and digits of a name in lower case, so that `@Node_ID` becomes `nodeid`.
fn letters(name: &str) -> impl Iterator<Item = u8> {
    name.bytes()
        .filter(u8::is_ascii_alphanumeric)
        .map(|byte| byte.to_ascii_lowercase())
}

fn normalized(name: &str) -> String {
    letters(name).map(char::from).collect()
}

/// Returns whether an unknown key was probably meant to be `field`.
pub(super) fn is_misspelling(key: &str, field: &str) -> bool {
    // No logger uses these words, so `is_wiped` and `quorum_size` are meant for us.
    if matches!(field, "wiped" | "outgoing" | "quorum" | "slot") && key.contains(field) {
        return !ORDINARY_WORDS.contains(&key);
    }
    if field == "value" && VALUE_WORDS.iter().any(|it| key.eq_ignore_ascii_case(it)) {
        return true;
    }
    if letters(key).count() > field.len() + 1 {
        return false;
    }

    let key = normalized(key);
    (strsim::osa_distance(&key, field) <= 1 || is_abbreviation(&key, field))
        && !ORDINARY_WORDS.contains(&&*key)
}

fn is_abbreviation(key: &str, field: &str) -> bool {
    let mut rest = field.bytes();
    key.len() >= ABBREVIATION_MIN
        && key[..1] == field[..1]
        && key.bytes().all(|letter| rest.any(|it| it == letter))
}

/// A field that says which events belong together.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Scope {
    /// The field `node`.
    Node,
    /// The field `group`.
    Group,
    /// The field `slot` of a promise.
    Slot,
}

impl Scope {
    /// Returns the scope for which some systems use this key, such as `Group` for `region_id`.
    pub fn suggested_by(key: &str) -> Option<Self> {
        let key = normalized(key);
        let key = key.trim_start_matches("raft");
        let stem = key.trim_end_matches("id").trim_end_matches("name");
        match stem {
            "node" | "server" | "replica" | "member" | "localmember" | "store" | "host" | "pod"
            | "my" | "me" | "self" => Some(Self::Node),
            "group" | "shard" | "partition" | "tablet" | "cluster" => Some(Self::Group),
            "region" | "range" | "g" if stem != key => Some(Self::Group),
            "instance" | "decree" | "position" => Some(Self::Slot),
            _ => None,
        }
    }

    /// Returns the name of its field.
    pub const fn field(self) -> &'static str {
        match self {
            Self::Node => "node",
            Self::Group => "group",
            Self::Slot => "slot",
        }
    }
}

/// Parses a role, also as a constant such as `StateLeader`, `RAFT_STATE_LEADER` or `Role::Leader`.
pub(super) fn role(text: &str) -> Option<Role> {
    let name = normalized(text.rsplit([':', '.']).next()?);
    let mut name = name.as_str();
    for affix in ["raft", "state", "role"] {
        name = name.trim_start_matches(affix).trim_end_matches(affix);
    }

    match name {
        "leader" | "leading" | "primary" | "master" => Some(Role::Leader),
        "follower" | "following" | "learner" | "observer" | "observing" | "listener"
        | "nonvoter" | "nonvoting" | "witness" | "unattached" | "voted" | "resigned" | "backup"
        | "secondary" | "standby" | "passive" | "peon" => Some(Role::Follower),
        "candidate" | "looking" | "electing" => Some(Role::Candidate),
        "precandidate" | "prevote" | "prevotecandidate" | "prospective" => Some(Role::PreCandidate),
        "recovering" | "shutdown" | "stopped" | "closed" | "inactive" | "unavailable" => {
            Some(Role::Recovering)
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn roles_have_many_spellings() {
        for (names, expected) in [
            (
                "StateLeader LEADING RAFT_STATE_LEADER Role::Leader State.LEADER LeaderState",
                Some(Role::Leader),
            ),
            ("FOLLOWING unattached non-voter", Some(Role::Follower)),
            ("StatePreCandidate pre_vote", Some(Role::PreCandidate)),
            ("not-leader leder state 2", None),
        ] {
            for name in names.split(' ') {
                assert_eq!(role(name), expected, "{name}");
            }
        }
    }

    #[test]
    fn typos_differ_from_other_words() {
        for (field, typos, others) in [
            (
                "value",
                "vaule valu values valie Value val cmd Data",
                "v level_value valid é",
            ),
            ("node", "ndoe Node nod", "mode code name node_id"),
            ("seq", "sqe SEQ", "req sequence"),
            ("wiped", "wipe is_wiped", "pid"),
        ] {
            for key in typos.split(' ') {
                assert!(is_misspelling(key, field), "{key}");
            }
            for key in others.split(' ') {
                assert!(!is_misspelling(key, field), "{key}");
            }
        }
    }
}
