//! The facts about a search from which its claim is made.

use std::cmp::Reverse;

use tribunal_checkers::properties::{PropertyInfo, properties_for};
use tribunal_engine::run::events::words::FamilyWords;
use tribunal_engine::util::quantity::{counted, grouped};
use tribunal_exploration::{Budget, Cut, Exploration};
use tribunal_report::Fact;

use crate::explore::ExploreRequest;

/// The number of properties that are named as causes of a search's size.
const LARGEST_PROPERTIES: usize = 5;

/// The kind of code that was searched, which decides the words of its report.
#[derive(Clone, Copy, Debug)]
pub enum Subject {
    /// The protocol of this name, on the command line.
    Protocol(&'static str),
    /// The actor of this name, in a test. Methods set its bounds.
    Actor(&'static str),
    /// An external program. Its nodes are numbered from 0.
    Program,
}

impl Subject {
    /// Names a setting by its flag: `--max-states`, or `.states(…)` in a test.
    pub fn setting(self, flag: &str) -> String {
        match (self, flag) {
            (Self::Actor(_), "resends") => "`.retries(…)`".to_owned(),
            (Self::Actor(_), _) => format!("`.{}(…)`", flag.trim_start_matches("max-")),
            _ => format!("--{flag}"),
        }
    }
}

/// A search that has ended.
#[derive(Clone, Copy, Debug)]
pub struct SearchSummary<'a> {
    /// The code that was searched.
    pub subject: Subject,
    /// The number of nodes.
    pub nodes: usize,
    /// The bounds.
    pub budget: &'a Budget,
    /// True if every state within the bounds was visited.
    pub is_complete: bool,
    /// The number of distinct states that were visited.
    pub states: usize,
    /// The result.
    pub explored: &'a Exploration,
}

impl<'a> SearchSummary<'a> {
    /// Summarises a search.
    pub fn of(subject: Subject, request: &'a ExploreRequest, explored: &'a Exploration) -> Self {
        let has_ended = matches!(
            explored.cut,
            None | Some(Cut::Unjudged | Cut::Unanswered(_))
        );
        Self {
            subject,
            nodes: request.nodes,
            budget: &request.budget,
            is_complete: has_ended && explored.counterexample.is_none(),
            states: explored.progress.distinct,
            explored,
        }
    }

    /// Lists the number of values of each part of a state. The largest parts make a search large.
    pub fn sizes(&self) -> Vec<Fact> {
        let sizes = &self.explored.sizes;
        let nodes = sizes.nodes.iter().take(self.nodes).enumerate();
        let nodes = Vec::from_iter(nodes.map(|(index, count)| (self.node_name(index), *count)));

        let memories = sizes.properties.iter().filter(|(_, count)| *count > 1);
        let mut memories = Vec::from_iter(memories.map(|(id, count)| {
            let name = self.property(id).map_or(*id, |info| info.name);
            (name.to_owned(), *count)
        }));
        memories.sort_by_key(|(_, count)| Reverse(*count));
        memories.truncate(LARGEST_PROPERTIES);

        let others = [
            ("packets".to_owned(), sizes.packets),
            ("client histories".to_owned(), sizes.histories),
        ];
        let all = nodes.iter().chain(&memories).chain(&others);
        let Some((largest, count @ 1..)) = all.min_by_key(|(_, count)| Reverse(*count)) else {
            return Vec::new();
        };

        let list = |parts: &[(String, usize)]| {
            let text =
                |(name, count): &(String, usize)| format!("{name} {}", grouped(*count as u64));
            Vec::from_iter(parts.iter().map(text)).join(", ")
        };
        let values = counted(*count as u64, "distinct value");
        let mut facts = vec![
            Fact::new("largest part", format!("{largest}, with {values}")),
            Fact::new("node states", list(&nodes)),
            Fact::new("property states", list(&memories)),
            Fact::new("other parts", list(&others)),
        ];
        facts.retain(|fact| !fact.text.is_empty());
        facts
    }

    /// Returns the vocabulary of the protocol, or of the one whose events the nodes report.
    pub fn words(&self) -> &'static FamilyWords {
        match (self.subject, &self.explored.events) {
            (Subject::Protocol(name), _) => FamilyWords::of(name),
            (_, Some(events)) => FamilyWords::of(&events.protocol.to_string()),
            (_, None) => FamilyWords::of("raft"),
        }
    }

    pub(super) fn node_name(&self, index: usize) -> String {
        let first = usize::from(!matches!(self.subject, Subject::Program));
        format!("n{}", first + index)
    }

    /// Returns a property of the cluster by its id.
    pub fn property(&self, id: &str) -> Option<&'static PropertyInfo> {
        let (Subject::Protocol(name) | Subject::Actor(name)) = self.subject else {
            return None;
        };
        properties_for(name)?.iter().copied().find(|it| it.id == id)
    }

    pub(super) fn is_actor(&self) -> bool {
        matches!(self.subject, Subject::Actor(_))
    }

    /// Returns `--grain turns`, or `.grain(Grain::Turns)` in a test.
    pub(super) fn grain_flag(&self, name: &str) -> String {
        if self.is_actor() {
            format!(".grain(Grain::{}{})", name[..1].to_uppercase(), &name[1..])
        } else {
            self.flag("grain", name)
        }
    }

    /// Returns `--silent-start`, or `.silent_start()` in a test.
    pub(super) fn switch(&self, name: &str) -> String {
        if self.is_actor() {
            format!(".{}()", name.replace('-', "_"))
        } else {
            format!("--{name}")
        }
    }

    /// Returns `--crashes 1`, or `.crashes(1)` in a test.
    pub fn flag(&self, name: &str, value: impl std::fmt::Display) -> String {
        match (self.is_actor(), name) {
            (true, "resends") => format!(".retries({value})"),
            (true, _) => format!(".{name}({value})"),
            (false, _) => format!("--{name} {value}"),
        }
    }
}
