//! Sums up the searches of any subject that have found no violation.
//!
//! ```text
//! ✓ VALID  Raft log matching and 9 other properties hold in every state within these bounds
//!   checked    log-matching, election-safety, …
//!   exhausted  1,204 states: --nodes 3 --timeouts 3 --client 'write x 1' --grain turns --contacts 1 --breaks 0
//!   untested   duplicates, crashes, five nodes
//!   reached    2 leaders in 3 terms, a completed write, and a read after it
//!   untested   --grain turns: all interleavings within an election or a write, and most losses and delays
//! ```

use tribunal_checkers::Answer;
use tribunal_engine::run::events::words::FamilyWords;
use tribunal_exploration::{Atomicity, Reached};
use tribunal_report::claim::{Bounds, Claim, smoke_test};
use tribunal_report::{Report, UNTESTED};

use super::bounds::describe_grain;
use super::reached::in_words;
use super::search::SearchSummary;

/// The property for which a protocol is known, by its id, and its usual name.
const KNOWN_FOR: [(&str, &str); 3] = [
    ("PX1", "Paxos safety"),
    ("ZI4", "ZAB total order"),
    ("RI4", "Raft log matching"),
];

/// The sum of some searches.
#[derive(Clone, Debug, Default)]
pub struct Overview {
    /// Their properties and coverage, and the bounds of those that are listed.
    pub claim: Claim,
    reached: Reached,
    words: Option<&'static FamilyWords>,
    /// The best-known property that was checked: its name, and its usual one.
    known_for: Option<(&'static str, &'static str)>,
    /// A line for each coarse grain of the listed searches.
    skipped: Vec<String>,
    /// The number of states of the largest search.
    largest: usize,
}

/// Names the runs that a grain leaves out.
pub fn left_out(grain: Atomicity, has_turns: bool) -> Option<&'static str> {
    describe_grain(grain, has_turns).map(|(.., skipped)| skipped)
}

impl Overview {
    /// Adds a search, and lists it with these bounds.
    pub fn list(&mut self, search: &SearchSummary<'_>, bounds: Bounds) {
        self.add(search);
        self.claim.cover(search.coverage());
        self.claim.searches.push(bounds);

        if let Some((name, _, skipped)) = describe_grain(search.budget.grain, search.budget.turns) {
            let line = format!("{}: {skipped}", search.grain_flag(name));
            if !self.skipped.contains(&line) {
                self.skipped.push(line);
            }
        }
    }

    /// Adds what a search has checked and reached.
    pub fn add(&mut self, search: &SearchSummary<'_>) {
        let (properties, unchecked) = search.properties();
        let checked = |id: &str| {
            let mut rules = search.explored.events.iter().flat_map(|it| it.rules());
            let of_events = rules.find(|(rule, _)| rule.property.id == id);
            let info = search
                .property(id)
                .or(of_events.map(|(rule, _)| rule.property));
            info.filter(|info| properties.iter().any(|it| it.name == info.name))
        };
        let known = KNOWN_FOR
            .iter()
            .find_map(|(id, usual)| Some((checked(id)?.name, *usual)));
        self.known_for = self.known_for.or(known);

        self.claim.add(Claim {
            properties,
            unchecked,
            ..Claim::default()
        });
        self.reached.add(search.explored.reached);
        self.largest = self.largest.max(search.states);
        if self.words.is_none() || search.explored.events.is_some() {
            self.words = Some(search.words());
        }
    }

    /// No longer lists a property as checked.
    pub fn withdraw(&mut self, name: &str) {
        self.claim.properties.retain(|it| it.name != name);
        self.known_for.take_if(|(property, _)| *property == name);
    }

    /// Gives a report its claim and its first facts, and its headline if it is valid.
    pub fn describe(self, report: &mut Report<'_>) {
        if report.status.answer() == Answer::Valid {
            report.headline = self.headline().unwrap_or(report.headline.clone());
            report.headline += &smoke_test(self.largest);
        }

        if !self.skipped.is_empty() {
            report.add_fact(UNTESTED, self.skipped.join("\n"));
        }
        if let Some(words) = self.words {
            report.add_fact("reached", in_words(self.reached, words));
        }

        // The name of a test case may begin with the property's id.
        report.checked.retain(|case| {
            let name = case.name.rsplit(' ').next();
            self.claim
                .unchecked
                .iter()
                .all(|it| Some(&*it.name) != name)
        });
        report.claim = self.claim;
    }

    fn headline(&self) -> Option<String> {
        let properties = &self.claim.properties;
        let first = self
            .known_for
            .map_or(&*properties.last()?.name, |(_, usual)| usual);
        let held = match properties.len() - 1 {
            0 => format!("{first} holds"),
            1 => format!("{first} and 1 other property hold"),
            others => format!("{first} and {others} other properties hold"),
        };
        Some(format!("{held} in every state within these bounds"))
    }
}
