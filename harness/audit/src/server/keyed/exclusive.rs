//! Checks that two holders of a key never overlap.
//!
//! For example, n1 prints `locked a` and is paused. Its lease ends, and n2 prints `locked a`. If n1 is then resumed and
//! prints `unlocking a`, both were inside at once. If it is killed instead, its hold has ended with the pause.

use std::collections::BTreeMap;

use tribunal_engine::recovery::{self, Lock};

use super::{Checked, Output, undecided};
use crate::config::tables::output::Exclusive;
use crate::omissions::OUTPUT_INCONCLUSIVE;
use crate::output::shown;
use crate::server::logs::lines::Line;

/// The time for which a node may seem to run although it has closed its connections, and so released its locks.
const EXIT_US: u64 = 500_000;

/// The time for which a node has held a key. Lines are given by their indexes.
struct Hold {
    key: String,
    begin: usize,
    /// `None` if it has lasted as long as the process.
    end: Option<usize>,
    /// The last line that was printed during it.
    last: usize,
}

/// Returns whether the times of two lines prove their order. The logs are not measured at once, so a whole measurement
/// must lie between them.
fn is_clearly_before(one: &Line, other: &Line) -> bool {
    one.until_us < other.at_us
}

impl Hold {
    /// Returns whether it has certainly ended after a line.
    fn outlasts(&self, index: usize, lines: &[&Line]) -> bool {
        let (begin, line) = (lines[self.begin], lines[index]);
        let is_own = begin.node == line.node;
        let last = lines[self.last];
        let has_later_line = if is_own || line.order.and(last.order).is_some() {
            index < self.last
        } else {
            is_clearly_before(line, last)
        };
        match self.end {
            Some(_) => has_later_line,
            None if is_own => line.life.offset <= begin.life.offset,
            None => has_later_line || line.until_us + EXIT_US < begin.life.seen_us,
        }
    }

    /// Returns whether it was long enough for an overlap with another node to show.
    fn is_observable(&self, lines: &[&Line]) -> bool {
        let begin = lines[self.begin];
        begin.order.is_some()
            || self
                .end
                .is_none_or(|end| is_clearly_before(begin, lines[end]))
    }
}

/// Lists the holds in the order of their beginnings.
fn holds(property: &Exclusive, lines: &[&Line]) -> Vec<Hold> {
    let last_lines: BTreeMap<_, _> = lines
        .iter()
        .enumerate()
        .map(|(index, it)| ((it.node, it.life.offset), index))
        .collect();

    let mut holds: Vec<Hold> = Vec::new();
    let mut open: BTreeMap<_, usize> = BTreeMap::new();
    for (index, line) in lines.iter().enumerate() {
        let holder = |key| (line.node, line.life.offset, key);
        let ended = property
            .end
            .as_ref()
            .map(|end| line.keys(end))
            .unwrap_or_default();
        for key in &ended {
            if let Some(hold) = open.remove(&holder(key.clone())) {
                holds[hold].end = Some(index);
                holds[hold].last = index;
            }
        }
        if line.is_cut {
            continue;
        }

        // `locked a` also matches the line `unlocked a`.
        for key in &line.keys(&property.begin) - &ended {
            open.insert(holder(key.clone()), holds.len());
            holds.push(Hold {
                key,
                begin: index,
                end: None,
                // In a graceful stop, a node may release its locks and go on printing.
                last: if line.life.was_stopped {
                    index
                } else {
                    last_lines[&(line.node, line.life.offset)]
                },
            });
        }
    }
    holds
}

/// Lists the holds so far. `is_running` says whether the process that printed a line still runs.
pub(in crate::server) fn taken(
    property: &Exclusive,
    output: &Output<'_>,
    is_running: impl Fn(&Line) -> bool,
) -> Vec<recovery::Hold> {
    let lines = &output.lines;
    let taken = holds(property, lines).into_iter().map(
        |Hold {
             key, begin, end, ..
         }| recovery::Hold {
            lock: Lock {
                property: property.name.to_owned(),
                key,
            },
            node: lines[begin].node,
            at_us: lines[begin].at_us,
            is_released: end.is_some(),
            is_abandoned: end.is_none() && !is_running(lines[begin]),
        },
    );
    taken.collect()
}

pub(crate) fn check(property: &Exclusive, output: &Output<'_>) -> Checked {
    let lines = &output.lines;
    let holds = holds(property, lines);
    let is_begin = |line: &&Line| !line.is_cut && !line.keys(&property.begin).is_empty();
    if holds.is_empty() && lines.iter().any(is_begin) {
        return Checked::unknown(
            property.name,
            "each line that matches `begin` also matches `end`; print two separate lines, or narrow the patterns",
        );
    }

    let mut latest: BTreeMap<&str, BTreeMap<_, &Hold>> = BTreeMap::new();
    let mut overlaps = Vec::new();
    for hold in &holds {
        let by_node = latest.entry(&hold.key).or_default();
        let earlier = by_node
            .values()
            .find(|it| it.outlasts(hold.begin, lines) && hold.outlasts(it.begin, lines));
        overlaps.extend(earlier.map(|earlier| (*earlier, hold)));
        by_node.insert(lines[hold.begin].node, hold);
    }

    let objection = overlaps.first().map(|(first, second)| {
        let what = if first.key.is_empty() { format!("`{}`", property.name) } else { format!("key {}", shown(&first.key)) };
        if property.end.is_some() && holds.iter().all(|it| it.end.is_none()) {
            let why = format!("{what} was taken twice, but `end` never matched; correct it, or remove it if only an exit ends a hold");
            return undecided(property.name, &why);
        }

        let proof = (first.last > second.begin).then_some(first.last);
        let quoted = [first.begin, second.begin].into_iter().chain(first.end.or(proof));
        let quoted = Vec::from_iter(quoted.map(|index| lines[index]));
        let keys = overlaps.iter().map(|it| it.0.key.clone()).collect();
        output.conflict(property.name, format!("{what} had two holders at once"), &quoted, keys)
    });
    let count = holds.iter().filter(|it| it.is_observable(lines)).count() as u64;
    let is_uncontested = count > 0 && latest.values().all(|by_node| by_node.len() == 1);
    let omission = is_uncontested.then(|| {
        OUTPUT_INCONCLUSIVE.case(
            "single-holder",
            format!(
                "in a run, no two nodes ever held the same key of “{property}”: check that all holders print and \
                 flush their lines",
                property = property.name
            ),
        )
    });
    Checked {
        count,
        objection,
        omission,
    }
}
