//! The properties in `[output]` that relate operations and log lines by a key.
//!
//! | module | a violation |
//! |---|---|
//! | `at_least_once` | `order 7` is acknowledged, and no node prints `sent receipt 7` |
//! | `at_most_once` | `charged order 7` is printed twice |
//! | `exclusive` | n2 prints `locked a` between n1's `locked a` and `unlocking a` |

pub(super) mod at_least_once;
pub(super) mod at_most_once;
pub(super) mod exclusive;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;

use tribunal_checkers::Verdict;
use tribunal_checkers::verdict::{Incident, Quote};
use tribunal_engine::judge::evidence::Limit;

use super::logs::lines::Line;
use crate::config::tables::output::OutputProperties;
use crate::ending::invalid;
use crate::output::{shown, without_colours};

/// The most further keys that a verdict lists.
const KEYS_SHOWN: usize = 8;

/// The lines that are judged.
pub(super) struct Output<'a> {
    /// Those of the run, in order of time.
    lines: Vec<&'a Line>,
    shutdown: Vec<&'a Line>,
}

/// The result of one property in one run.
pub(super) struct Checked {
    /// The number of operations or lines that it has checked.
    pub(super) count: u64,
    /// An invalid or unknown verdict. `None` if the property holds.
    pub(super) objection: Option<Verdict>,
    /// A reason why it has tested less than it seems to.
    pub(super) omission: Option<Limit>,
}

impl Checked {
    fn unknown(name: &str, why: &str) -> Self {
        Self {
            count: 0,
            objection: Some(undecided(name, why)),
            omission: None,
        }
    }
}

impl<'a> Output<'a> {
    pub(super) fn new(
        properties: &OutputProperties,
        lines: &'a [Line],
        shutdown: &'a [Line],
    ) -> Self {
        let judged = |lines: &'a [Line]| {
            lines
                .iter()
                .filter(|it| !properties.ignores(&it.text))
                .collect()
        };
        Self {
            lines: judged(lines),
            shutdown: judged(shutdown),
        }
    }

    fn all(&self) -> impl Iterator<Item = &'a Line> {
        self.lines.iter().chain(&self.shutdown).copied()
    }

    fn quote(&self, line: &Line) -> Quote {
        let earlier = self.all().take_while(|it| !std::ptr::eq(*it, line));
        Quote {
            node: line.node,
            text: without_colours(&line.text).into_owned(),
            repetition: earlier
                .filter(|it| it.node == line.node && it.text == line.text)
                .count(),
        }
    }

    /// Returns the verdict on a violation that these lines show, the second of which conflicts with the first.
    fn conflict(
        &self,
        name: &str,
        headline: String,
        lines: &[&Line],
        mut keys: Vec<String>,
    ) -> Verdict {
        let mut seen = BTreeSet::new();
        keys.retain(|key| seen.insert(key.clone()));

        let mut sentences = vec![headline];
        for line in lines {
            let text = shown(&without_colours(&line.text));
            sentences.push(format!("{}: {text}", line.node));
        }
        sentences.extend(further_keys(&keys));

        let nodes = BTreeSet::from_iter(lines.iter().map(|it| it.node));
        let incident = Incident {
            at_us: lines[1].until_us,
            operations: Vec::new(),
            keys,
            lines: lines.iter().map(|it| self.quote(it)).collect(),
        };
        invalid(name, nodes.into_iter().collect(), sentences).with_incident(incident)
    }
}

/// Lists the keys after the first, if there are any.
fn further_keys(keys: &[String]) -> Option<String> {
    let [_, others @ ..] = keys else {
        return None;
    };
    let listed = Vec::from_iter(others.iter().take(KEYS_SHOWN).map(|it| shown(it))).join(", ");
    let end = if others.len() > KEYS_SHOWN {
        ", …"
    } else {
        "."
    };
    (!others.is_empty())
        .then(|| format!("The same happened to {} more: {listed}{end}", others.len()))
}

fn undecided(name: &str, why: &str) -> Verdict {
    Verdict::unknown(
        name,
        format!("`{name}` cannot be judged: {why}"),
        vec![format!("what {name} checks")],
    )
}
