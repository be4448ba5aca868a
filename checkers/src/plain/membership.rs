//! The plain check of a membership: after all faults have ended, the members know each other, and nobody else.
//!
//! Membership by gossip is eventually consistent, so a table may say anything in between. Only the end counts: the last
//! table that each node returned after the last change. A join begins a new life of a member, and a removal ends one;
//! both return its number. These numbers show which of two operations at different nodes came last. Nobody listens to a
//! node that was removed, so a change that it acknowledged may be lost.

use std::collections::{BTreeMap, BTreeSet};

use tribunal_histories::{History, Operation, Outcome, Value};

use crate::entry::CheckerEntry;
use crate::model::{Misfit, Shape};
use crate::plain::by_key::walk;
use crate::request::{CheckError, CheckRequest, Stop};
use crate::verdict::{Counterexample, Statistics, Verdict};
use crate::wording::all;

pub(crate) const ENTRY: CheckerEntry =
    CheckerEntry::plain(NAME, ABOUT, OPERATIONS, check).without_initial();
pub(crate) const NAME: &str = "membership";
const ABOUT: &str = "Each node's final membership table, after all faults and changes have ended. All tables must \
                     agree. Every member must be alive, every node that joined must be present (in the same or a \
                     later incarnation), and only removed nodes may be missing. No slot may return to an older epoch. \
                     Nodes that know that they are not members are ignored.";
const OPERATIONS: &[Shape] = &[
    Shape::new(&["join", "remove"], "", "life"),
    Shape::new(&["take"], "", "epoch"),
    Shape::new(
        &["read"],
        "",
        "[node [[member incarnation status] …] [[owner epoch] …]]",
    ),
];

/// A member in a table: the number of its life, and its status.
type Entry = (i64, Value);

/// A table that a node returned.
#[derive(Clone, Debug)]
struct MemberTable {
    node: Value,
    members: BTreeMap<Value, Entry>,
    slots: Vec<(Value, i64)>,
    read: Operation,
}

impl MemberTable {
    /// Parses a table: `["n1" [["n1" 1 "alive"] …] [["n1" 1] …]]`.
    fn of(value: &Value, read: Operation) -> Option<Self> {
        let [node, members, slots] = value.as_items()? else {
            return None;
        };
        let member = |entry: &Value| match entry.as_items()? {
            [name, life, status] => Some((name.clone(), (life.as_int()?, status.clone()))),
            _ => None,
        };

        let slot = |entry: &Value| match entry.as_items()? {
            [owner, epoch] => Some((owner.clone(), epoch.as_int()?)),
            _ => None,
        };

        Some(Self {
            node: node.clone(),
            members: members
                .as_items()?
                .iter()
                .map(member)
                .collect::<Option<_>>()?,
            slots: slots.as_items()?.iter().map(slot).collect::<Option<_>>()?,
            read,
        })
    }

    fn shows(&self, member: &Value) -> String {
        self.members.get(member).map_or_else(
            || "as absent".to_owned(),
            |(life, status)| format!("as {} (incarnation {life})", name(status)),
        )
    }

    /// Returns whether the node that returned the table considers itself a member.
    fn is_a_members(&self) -> bool {
        let own = self.members.get(&self.node);
        own.is_some_and(|(_, status)| !is(status, "removed"))
    }

    /// Returns whether a node was removed, according to this table.
    fn has_removed(&self, node: &Value) -> bool {
        let entry = self.members.get(node);
        entry.is_some_and(|(_, status)| is(status, "removed"))
    }

    /// Returns whether the table has the member in this life or a later one. With `is_over`, this life must have ended.
    fn knows(&self, member: &Value, life: i64, is_over: bool) -> bool {
        let known = self.members.get(member).map_or(0, |(life, _)| *life);
        known > life || known == life && (!is_over || self.has_removed(member))
    }

    /// Returns the epoch in which a slot last changed its owner.
    fn epoch(&self, slot: &Value) -> Option<i64> {
        let number: usize = name(slot).strip_prefix('s')?.parse().ok()?;
        self.slots.get(number).map(|(_, epoch)| *epoch)
    }
}

fn is(status: &Value, expected: &str) -> bool {
    status.as_name() == Some(expected)
}

/// Returns a name without quotes.
fn name(value: &Value) -> String {
    value
        .as_name()
        .map_or_else(|| value.to_string(), str::to_owned)
}

/// The changes that clients made, as far as they know the outcome.
#[derive(Debug, Default)]
struct MembershipChanges {
    /// For each member, its latest life that a client has begun.
    joined: BTreeMap<Value, i64>,
    /// The lives that clients have ended.
    removed: BTreeSet<(Value, i64)>,
    /// Members that may have been removed. If a request was sent twice, it may have ended two lives, but its client
    /// knows only of one.
    perhaps_removed: BTreeSet<Value>,
    /// For each slot, the highest epoch that a client knows of.
    taken: BTreeMap<Value, i64>,
    /// The position of the last change.
    last: Option<usize>,
    /// All tables that were returned, in order.
    tables: Vec<MemberTable>,
    operations: u64,
}

impl MembershipChanges {
    fn record(&mut self, history: &History, operation: Operation) -> Result<(), Misfit> {
        self.operations += 1;
        let key = history.value(operation.key);
        let output = history.value(operation.output);
        let happened = operation.outcome == Outcome::Ok;
        let number = || output.as_int().ok_or(Misfit::Output);
        let raise = |known: &mut BTreeMap<Value, i64>, number: i64| {
            let known = known.entry(key.clone()).or_insert(number);
            *known = number.max(*known);
        };
        match history.function(operation.function) {
            "join" if happened => raise(&mut self.joined, number()?),
            "take" if happened => raise(&mut self.taken, number()?),
            "remove" if operation.outcome != Outcome::Fail => {
                // The outcome of this removal is unknown, so the tables may show it or not.
                self.perhaps_removed.insert(key.clone());
                if happened {
                    self.removed.insert((key.clone(), number()?));
                }
            }
            "join" | "remove" | "take" => {}
            "read" if happened => {
                let seen = MemberTable::of(&output, operation).ok_or(Misfit::Output)?;
                self.tables.push(seen);
                return Ok(());
            }
            "read" => return Ok(()),
            _ => return Err(Misfit::Function),
        }

        // A table that was read before the last change says nothing about the end.
        let end = operation.returned.unwrap_or(operation.invoked);
        self.last = self.last.max(Some(end));
        Ok(())
    }

    /// For each node, returns its last table after the last change.
    fn last_tables(&self) -> Vec<MemberTable> {
        let mut last: BTreeMap<&Value, &MemberTable> = BTreeMap::new();
        let after = self
            .tables
            .iter()
            .filter(|seen| Some(seen.read.invoked) > self.last);
        for seen in after {
            let known = last.entry(&seen.node).or_insert(seen);
            if seen.read.returned > known.read.returned {
                *known = seen;
            }
        }
        last.into_values().cloned().collect()
    }
}

/// Judges the last tables.
fn check(
    history: &History,
    _request: &CheckRequest,
    stop: Stop<'_>,
) -> Result<Verdict, CheckError> {
    let mut changes = MembershipChanges::default();
    let stopped = walk((NAME, OPERATIONS), history, stop, |operation| {
        changes.record(history, operation).map(|()| None)
    })?;
    if let Some(verdict) = stopped {
        return Ok(verdict);
    }

    // A node that was removed may keep its old table for ever, because nobody sends it news.
    let (tables, others): (Vec<_>, Vec<_>) = changes
        .last_tables()
        .into_iter()
        .partition(MemberTable::is_a_members);
    let statistics = Statistics {
        operations: changes.operations,
        partitions: 1,
        states: tables.len() as u64,
    };
    if tables.is_empty() {
        let why = "no member reported its table after the last change, so the result of the changes is unknown";
        let verdict = Verdict::unknown(NAME, why, vec!["the end of the history".to_owned()]);
        return Ok(verdict.with_statistics(statistics));
    }

    let wrong = disagreement(&tables).or_else(|| wrong_about(&agreed(&tables), &others, &changes));
    let verdict = wrong.unwrap_or_else(|| {
        let count = tables.len();
        let sentence = format!(
            "the final membership is consistent with the requested changes in {}",
            all(count, "table")
        );
        Verdict::observed(NAME, count, vec![sentence])
    });
    Ok(verdict.with_statistics(statistics))
}

/// Returns the verdict on the tables of some reads. `member` is the one that they are wrong about, or nil.
fn refuted(member: &Value, reads: Vec<usize>, headline: String, because: String) -> Verdict {
    let member = member.clone();
    let counterexample = Counterexample::Tables { member, reads };
    Verdict::refuted(NAME, counterexample, vec![headline, because])
}

/// Finds a difference between two of the last tables.
fn disagreement(tables: &[MemberTable]) -> Option<Verdict> {
    let first = &tables[0];
    for other in &tables[1..] {
        let reads = vec![first.read.invoked, other.read.invoked];
        let (one, two) = (name(&first.node), name(&other.node));
        let mut members = first.members.keys().chain(other.members.keys());
        // If all agree that a node is gone, they may disagree about how often it had joined before.
        let differ = |member: &&Value| {
            first.members.get(member) != other.members.get(member)
                && !(first.has_removed(member) && other.has_removed(member))
        };
        if let Some(member) = members.find(differ) {
            let who = name(member);
            let headline = format!("{one} and {two} disagree about {who} in their final tables");
            let because = format!(
                "After all faults and changes had ended, {one} lists {who} {} and {two} lists {who} {}. The \
                 members must converge.",
                first.shows(member),
                other.shows(member),
            );
            return Some(refuted(member, reads, headline, because));
        }
        if first.slots != other.slots {
            let headline =
                format!("{one} and {two} disagree about the slots in their final tables");
            let because = format!(
                "The owners are {:?} according to {one}, and {:?} according to {two}. The highest epoch must win \
                 everywhere.",
                owners(&first.slots),
                owners(&other.slots)
            );
            return Some(refuted(&Value::Nil, reads, headline, because));
        }
    }
    None
}

/// Merges tables that agree. Each member gets its latest life in any of them.
fn agreed(tables: &[MemberTable]) -> MemberTable {
    let mut agreed = tables[0].clone();
    for (member, entry) in tables.iter().flat_map(|seen| &seen.members) {
        let known = agreed
            .members
            .entry(member.clone())
            .or_insert_with(|| entry.clone());
        if known.0 < entry.0 {
            *known = entry.clone();
        }
    }
    agreed
}

fn owners(slots: &[(Value, i64)]) -> Vec<String> {
    let owner = |(owner, epoch): &(Value, i64)| format!("{}@{epoch}", name(owner));
    slots.iter().map(owner).collect()
}

/// Finds the first difference between the clients' changes and the common table. `others` are the tables of nodes that
/// are not members.
fn wrong_about(
    seen: &MemberTable,
    others: &[MemberTable],
    changes: &MembershipChanges,
) -> Option<Verdict> {
    // Returns whether some other node knows of the change, although the members do not listen to that node.
    let is_lost = |about: &Value, knows: &dyn Fn(&MemberTable) -> bool| {
        let mut unheard = others
            .iter()
            .filter(|other| other.node != *about && seen.has_removed(&other.node));
        unheard.any(knows)
    };
    let asked = changes.joined.keys();
    let removed = changes.removed.iter().map(|(member, _)| member);
    let members: BTreeSet<_> = seen.members.keys().chain(asked).chain(removed).collect();

    let wrong = |member: &Value, headline: &str, because: String| {
        let headline = format!("{} {headline}", name(member));
        refuted(member, vec![seen.read.invoked], headline, because)
    };
    for member in members {
        let who = name(member);
        let shown = seen.shows(member);
        let (life, status) = seen.members.get(member).cloned().unwrap_or_default();
        let gone = is(&status, "removed");
        let joined = changes.joined.get(member).copied().unwrap_or(0);
        let ends = changes
            .removed
            .iter()
            .filter(|(removed, _)| removed == member);
        let ended = ends.map(|(_, life)| *life).max().unwrap_or(0);
        if joined > life && !is_lost(member, &|other| other.knows(member, joined, false)) {
            let because = format!(
                "{who} joined (incarnation {joined}), but the final tables list it {shown}. Every member must learn \
                 of a join."
            );
            return Some(wrong(member, "joined but is not a member", because));
        }
        if ended > 0
            && !seen.knows(member, ended, true)
            && !is_lost(member, &|other| other.knows(member, ended, true))
        {
            let because = format!(
                "{who} (incarnation {ended}) was removed, but the final tables list it {shown}."
            );
            return Some(wrong(member, "was removed but is still a member", because));
        }
        if gone && life > 0 && !changes.perhaps_removed.contains(member) {
            let because = format!("The final tables list {who} {shown}, but no client removed it.");
            return Some(wrong(member, "disappeared without being removed", because));
        }
        if !gone && !is(&status, "alive") {
            let because = format!(
                "The final tables list {who} {shown}, although all nodes were up and connected. A responsive member \
                 must be seen as alive."
            );
            return Some(wrong(member, "is not seen as alive", because));
        }
    }

    let mut taken = changes.taken.iter();
    let (slot, epoch) = taken.find(|(slot, epoch)| {
        let knows = |seen: &MemberTable| seen.epoch(slot) >= Some(**epoch);
        !knows(seen) && !is_lost(slot, &knows)
    })?;
    let because = format!(
        "A node took {} in epoch {epoch}, but the final owners are {:?}. The highest epoch must win.",
        name(slot),
        owners(&seen.slots)
    );
    Some(wrong(slot, "reverted to an older epoch", because))
}
