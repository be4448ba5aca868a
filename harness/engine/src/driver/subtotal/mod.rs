//! Draws one conclusion from a test that ran in parts.
//!
//! For example, one shard of a campaign has only added members, and another has only removed them. Each alone is
//! unknown. Each stores a [`Subtotal`], and their sum is valid by the rules of any other test.

mod counts;
mod outline;

use std::time::Duration;

use serde::{Deserialize, Serialize};

use self::counts::Counted;
use self::outline::Outline;
use super::Results;
use crate::conclude::{Conclusion, Expectations};
use crate::investigate::regression::Standing;
use crate::judge::evidence::Evidence;
use crate::judge::obligation::{Row, Unmet};
use crate::plan::nemesis::{Catalog, FamilyOutline, ServerFaults};
use crate::run::coverage::Topic;
use crate::search::sweep::Finish;
use crate::search::totals::Totals;
use crate::subject::{Sampling, Subject, erased};

/// The input of a test's conclusion, in a form that can be stored. Only the build that wrote it needs to read it.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(bound(deserialize = "'de: 'static"))]
pub struct Subtotal {
    subjects: Vec<Outline>,
    added_families: Vec<FamilyOutline>,
    counted: Counted,
    kept: Vec<(Standing, Evidence)>,
    expected: Expected,
    is_out_of_time: bool,
    has_swept: bool,
}

/// The stored form of [`Expectations`].
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Expected {
    runs: Option<u64>,
    /// The seeds and runs that are missing. No other part makes up for them.
    open: Vec<Unmet>,
    accepted: Vec<Topic>,
}

impl Expected {
    pub(super) fn of(expected: Expectations<'_>) -> Self {
        Self {
            runs: expected.runs,
            open: Unmet::among(expected.rows),
            accepted: expected.accept_untested.to_vec(),
        }
    }
}

impl Subtotal {
    pub fn of(subjects: &[&dyn Subject], results: &Results) -> Self {
        let standings = results.standings.iter();
        let catalog = subjects
            .first()
            .map_or_default(|it| it.describe().demands.catalog);
        Self {
            subjects: Vec::from_iter(subjects.iter().map(|it| Outline::of(it.describe()))),
            added_families: catalog.added().map(FamilyOutline::of).collect(),
            counted: Counted::of(results.conclusion.totals.clone()),
            kept: Vec::from_iter(standings.map(|it| (it.clone(), it.evidence.clone()))),
            expected: results.expected.clone(),
            is_out_of_time: results.conclusion.finish == Finish::Budget,
            has_swept: results.has_swept,
        }
    }

    /// Drops what only a search must show, for a part that has searched although its command only names seeds.
    pub fn forget_search(&mut self) {
        for subject in &mut self.subjects {
            if subject.sampling == Sampling::Search {
                subject.sampling = Sampling::Always;
            }
        }
    }

    /// Draws the conclusion of one test with the runs of all these parts.
    pub fn conclude(parts: Vec<Self>, faults: ServerFaults) -> Conclusion {
        let runs = parts.iter().map(|it| it.expected.runs).sum();
        let has_swept = parts.iter().any(|it| it.has_swept);
        let finish = if parts.iter().any(|it| it.is_out_of_time) {
            Finish::Budget
        } else {
            Finish::Complete
        };
        let (mut accepted, mut catalog) = (Vec::new(), Catalog::default());
        if let Some(first) = parts.first() {
            accepted.clone_from(&first.expected.accepted);
            for family in first.added_families.iter().cloned() {
                catalog.add(family.into_family());
            }
        }

        let mut totals = Totals::default();
        let (mut subjects, mut standings, mut rows) = (Vec::new(), Vec::new(), Vec::new());
        for part in parts {
            part.counted.add_to(&mut totals);
            add_subjects(&mut subjects, part.subjects);
            add_open(&mut rows, part.expected.open);
            for (standing, evidence) in part.kept {
                standings.push(Standing {
                    evidence,
                    ..standing
                });
            }
        }

        let subjects = Vec::from_iter(
            subjects
                .into_iter()
                .map(|it| it.into_subject(&catalog, faults)),
        );
        let expected = Expectations {
            runs,
            rows: &rows,
            accept_untested: &accepted,
        };
        let mut conclusion =
            Conclusion::of(&erased(&subjects), totals, finish, Duration::ZERO, expected);
        conclusion.add_standings(&standings, has_swept, &accepted);
        conclusion
    }
}

/// Adds the subjects of a part. Its machine may have lacked something that the others had.
fn add_subjects(all: &mut Vec<Outline>, more: Vec<Outline>) {
    for new in more {
        let is_same = |it: &&mut Outline| (&it.setup, it.sampling) == (&new.setup, new.sampling);
        match all.iter_mut().find(is_same) {
            Some(known) => {
                add_distinct(&mut known.omissions, new.omissions);
                add_distinct(&mut known.obligations, new.obligations);
            }
            None => all.push(new),
        }
    }
}

fn add_distinct<T: PartialEq>(all: &mut Vec<T>, mut more: Vec<T>) {
    more.retain(|it| !all.contains(it));
    all.append(&mut more);
}

/// Adds a row for each open obligation, unless an earlier part already serves as an example.
fn add_open(rows: &mut Vec<Row>, open: Vec<Unmet>) {
    for unmet in open {
        let (obligation, need) = (unmet.obligation().clone(), unmet.need);
        if !rows
            .iter()
            .any(|it| it.obligation == obligation && it.need == need)
        {
            rows.push(Row::new(obligation, need, 0).or_because(unmet.cause));
        }
    }
}
