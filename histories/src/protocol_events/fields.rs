//! The fields of an event's JSON object, with errors that name them.

use std::borrow::Cow;
use std::fmt;

use serde::de::{Deserialize, Deserializer, MapAccess, Visitor};
use serde_json::value::RawValue;

use super::ballots::{Part, TieBreaker};
use super::{Ballot, NodeNames, Payload, spelling};
use crate::{NodeSet, Role, Value};

const FIELD_COUNT: usize = 23;

/// The number of nodes that the second part of a term can tell apart.
const TERM_NODES: u64 = 1_000;

/// Returns the index of one of our fields. Each event needs a dozen lookups, and a match is quicker than a search.
fn field_index(name: &str) -> Option<usize> {
    Some(match name.as_bytes() {
        b"tribunal" => 0,
        b"event" => 1,
        b"index" => 2,
        b"term" => 3,
        b"value" => 4,
        b"slot" => 5,
        b"ballot" => 6,
        b"epoch" => 7,
        b"counter" => 8,
        b"zxid" => 9,
        b"role" => 10,
        b"candidate" => 11,
        b"voters" => 12,
        b"outgoing" => 13,
        b"quorum" => 14,
        b"wiped" => 15,
        b"node" => 16,
        b"group" => 17,
        b"seq" => 18,
        b"leader" => 19,
        b"follower" => 20,
        b"match_index" => 21,
        b"next_index" => 22,
        _ => return None,
    })
}

/// Fields that are certainly not meant for us.
const LOGGER_FIELDS: [&str; 13] = [
    "time",
    "timestamp",
    "ts",
    "level",
    "msg",
    "message",
    "logger",
    "target",
    "caller",
    "source",
    "thread",
    "pid",
    "note",
];

/// The unparsed value of each field, by its [`field_index`].
#[derive(Default)]
pub(super) struct Fields<'a> {
    values: [Option<&'a str>; FIELD_COUNT],
    /// The other keys with their values, apart from [`LOGGER_FIELDS`].
    pub(super) unknown: Vec<(Cow<'a, str>, &'a str)>,
}

impl<'de> Deserialize<'de> for Fields<'de> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_map(Self::default())
    }
}

impl<'de> Visitor<'de> for Fields<'de> {
    type Value = Self;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object")
    }

    fn visit_map<A: MapAccess<'de>>(mut self, mut map: A) -> Result<Self, A::Error> {
        #[derive(serde::Deserialize)]
        struct Key<'a>(#[serde(borrow)] Cow<'a, str>);

        while let Some((Key(key), value)) = map.next_entry::<_, &RawValue>()? {
            if let Some(index) = field_index(&key) {
                self.values[index] = Some(value.get());
            } else if !LOGGER_FIELDS.contains(&&*key) {
                self.unknown.push((key, value.get()));
            }
        }
        Ok(self)
    }
}

impl<'a> Fields<'a> {
    /// Fails if an unknown key resembles a field that is absent.
    fn reject_misspelling(&self, name: &str) -> Result<(), String> {
        let mut keys = self.unknown.iter().map(|(key, _)| key);
        match keys.find(|key| spelling::is_misspelling(key, name)) {
            Some(key) => Err(format!(
                "unknown field `{key:.40}`; did you mean `{name}`? If not, rename it to `note`"
            )),
            None => Ok(()),
        }
    }

    #[inline]
    fn get(&self, name: &str) -> Option<&'a str> {
        self.values[field_index(name)?]
    }

    /// Reads a field that may be absent or null.
    pub(super) fn optional<T>(
        &self,
        name: &str,
        read: impl FnOnce(&Self, &str) -> Result<T, String>,
    ) -> Result<Option<T>, String> {
        match self.get(name) {
            None => self.reject_misspelling(name).map(|()| None),
            Some("null") => Ok(None),
            Some(_) => read(self, name).map(Some),
        }
    }

    pub(super) fn has(&self, name: &str) -> bool {
        self.get(name).is_some()
    }

    fn read<T>(
        &self,
        name: &str,
        expected: &str,
        parse: impl FnOnce(&'a str) -> Option<T>,
    ) -> Result<T, String> {
        let Some(json) = self.get(name) else {
            self.reject_misspelling(name)?;
            return Err(format!("`{name}` is missing; expected {expected}"));
        };
        parse(json).ok_or_else(|| format!("`{name}` is {json:.40}; expected {expected}"))
    }

    pub(super) fn number(&self, name: &str) -> Result<u64, String> {
        self.read(name, "an integer of at least 0", number)
    }

    /// Reads a term. The pair `[7, 2]` of a number and a node becomes 7002, which keeps the order and can still be read.
    pub(super) fn term(&self, name: &str) -> Result<u64, String> {
        let expected = "an integer of at least 0, or a pair of that and a node's number below 1000";
        self.read(name, expected, |json| {
            if !json.starts_with('[') {
                return number(json);
            }
            let parts: [&RawValue; 2] = serde_json::from_str(json).ok()?;
            let [term, node] = parts.map(|it| number(it.get()));
            term?
                .checked_mul(TERM_NODES)?
                .checked_add(node.filter(|it| *it < TERM_NODES)?)
        })
    }

    pub(super) fn has_term_pair(&self) -> Option<bool> {
        let json = self.get("term")?;
        (!matches!(json, "0" | "\"0\"" | "null")).then(|| json.starts_with('['))
    }

    /// Returns whether a field is -1 or null, which stand for no entry in a log that begins at 0.
    pub(super) fn is_before_log(&self, name: &str) -> bool {
        matches!(self.get(name), Some("-1" | "\"-1\"" | "null"))
    }

    /// Reads the index of the last entry in a prefix of the log. -1 for an empty prefix becomes 0.
    pub(super) fn last_index(&self, name: &str) -> Result<u64, String> {
        if self.is_before_log(name) {
            return Ok(0);
        }
        self.number(name)
    }

    pub(super) fn flag(&self, name: &str) -> Result<bool, String> {
        self.read(name, "true or false", |json| text(json)?.parse().ok())
    }

    pub(super) fn text(&self, name: &str) -> Result<Cow<'a, str>, String> {
        self.read(name, "a name", text)
    }

    pub(super) fn role(&self, name: &str) -> Result<Role, String> {
        self.read(
            name,
            "leader, follower, candidate or pre-candidate",
            |json| spelling::role(&text(json)?),
        )
    }

    /// Reads `value`. The spacing of its JSON and the order of its keys do not matter.
    pub(super) fn payload(&self) -> Result<Payload, String> {
        self.read("value", "the command as JSON, or a digest of it", |json| {
            let canonical = || serde_json::to_string(&Value::from_json(json.as_bytes()).ok()?).ok();
            let text = text(json).or_else(|| canonical().map(Cow::Owned));
            Some(Payload::text(text.as_deref().unwrap_or(json)))
        })
    }

    /// Reads a `value` that a witness may leave out. `null` is a value, which often stands for a no-op.
    pub(super) fn payload_if_present(&self) -> Result<Payload, String> {
        if self.has("value") {
            return self.payload();
        }
        self.reject_misspelling("value").map(|()| Payload::UNKNOWN)
    }

    pub(super) fn ballot(&self) -> Result<(Ballot, TieBreaker), String> {
        let expected = "an integer, or a list that begins with one, such as [3, 1] or [3, \"n1\"]";
        self.read("ballot", expected, |json| {
            if !json.starts_with('[') {
                return Some((number(json)?.into(), TieBreaker::default()));
            }

            let parts: Vec<&RawValue> = serde_json::from_str(json).ok()?;
            let (round, rest) = parts.split_first()?;
            let rest = rest.iter().map(|part| match number(part.get()) {
                Some(number) => Some(Part::Number(number)),
                None => Some(Part::Name(text(part.get())?.into_owned())),
            });
            let tie_breaker = TieBreaker(rest.collect::<Option<_>>()?);
            Some((
                Ballot(number(round.get())?, tie_breaker.number()),
                tie_breaker,
            ))
        })
    }

    /// Reads an epoch and a counter, from their own fields or from ZooKeeper's 64-bit form.
    pub(super) fn zxid(&self) -> Result<(u64, u64), String> {
        // ZooKeeper also logs `xid` and `cxid`, which are no typos beside a counter.
        if (self.has("zxid") || !self.has("counter"))
            && let Some(zxid) = self.optional("zxid", Self::number)?
        {
            return Ok((zxid >> 32, zxid & 0xffff_ffff));
        }
        Ok((self.number("epoch")?, self.number("counter")?))
    }

    pub(super) fn outgoing(&self, names: &mut NodeNames) -> Result<NodeSet, String> {
        let nodes = self.optional("outgoing", |fields, name| fields.nodes(name, names))?;
        Ok(nodes.unwrap_or_default())
    }

    pub(super) fn nodes(&self, name: &str, names: &mut NodeNames) -> Result<NodeSet, String> {
        let nodes: Vec<_> = self.read(name, "a list such as [\"n1\", \"n2\", \"n3\"]", |json| {
            let items: Vec<&RawValue> = serde_json::from_str(json).ok()?;
            items.into_iter().map(|item| text(item.get())).collect()
        })?;
        nodes.iter().map(|node| names.resolve(node)).collect()
    }
}

/// Returns the content of a string, or the spelling of a number or boolean.
fn text(json: &str) -> Option<Cow<'_, str>> {
    match json.as_bytes().first()? {
        b'"' if json.contains('\\') => serde_json::from_str(json).ok().map(Cow::Owned),
        b'"' => Some(Cow::Borrowed(&json[1..json.len() - 1])),
        b'{' | b'[' | b'n' => None,
        _ => Some(Cow::Borrowed(json)),
    }
}

/// Parses a number, also from a string: many encoders quote 64-bit integers, and patterns only capture text.
fn number(json: &str) -> Option<u64> {
    let digits = json.trim_matches('"');
    match digits.strip_prefix("0x") {
        Some(hex) => u64::from_str_radix(hex, 16).ok(),
        None => digits.strip_suffix(".0").unwrap_or(digits).parse().ok(),
    }
}
