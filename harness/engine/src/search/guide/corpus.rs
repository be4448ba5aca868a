//! Chooses the runs of a search whose runs can branch.
//!
//! For example, only seed 5 has sent `install_snapshot`, at 2.1 s, whereas 40 runs have sent `request_vote`. So the
//! next run is likely to be a [branch](crate::plan::lineage::Lineage) of seed 5 at that moment. The more runs reach a feature, the
//! less often it is chosen (after Go-Explore: Ecoffet and others, Nature 2021).
//!
//! *Goals* are features that the user has named. They are few, so they get their own share of the runs.
//!
//! Most runs are [warm](crate::run::warm), if the subject allows it. They come in batches with one warm-up each, so that few
//! snapshots are needed at a time.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use serde::{Deserialize, Serialize};
use tracing::debug;
use tribunal_core::draw::Draw;
use tribunal_histories::Digest;

use super::mutator::Choice;
use crate::plan::lineage::{
    DEPTHS, Lineage, MOMENT_US, ROOTS, SEEDS_PER_BLOCK, VARIATIONS, WARM_UPS,
};
use crate::plan::recipe::Recipe;
use crate::plan::stream::Stream;
use crate::run::fault_coverage::FaultCoverage;
use crate::run::feedback::{Feedback, Profile};
use crate::stored::Version;
use crate::util::log::GUIDE;

/// The newest format version of a stored [`Corpus`].
pub const CORPUS_VERSION: u32 = 2;

/// The share of branches at rare features among all runs, per million. It is half of this at first, when nearly every
/// feature is rare, and grows during the [`EARLY_RUNS`].
const BRANCHES_PPM: u64 = 500_000;
const EARLY_RUNS: u64 = 200;

/// If there are warm runs, one in this many starts with empty disks, for the bugs at the first entries of a log.
const COLD_EVERY: u64 = 3;

/// The most warm-ups in a row that are replaced because their first run has failed. After these, all runs probably fail.
const REPLACEMENTS_MAX: usize = 4;

/// The fewest and the most runs of a batch. Between these, a batch is half as long as the search before it.
const BATCH: (u64, u64) = (40, 512);

/// The runs of the first batch, whose warm-up is shallow.
const FIRST_BATCH: u64 = 12;

/// The share of runs that continue from a goal, per million, if at most half of all new seeds reach it.
const GOALS_PPM: u32 = 600_000;

/// The knowledge that a search has gathered. It can be stored, and a later search can continue from it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Corpus {
    /// Version 1 also listed basic blocks, which are not needed to continue from it.
    #[serde(default)]
    version: Version<CORPUS_VERSION>,
    /// The seed after the last new one that was run.
    pub next_seed: u64,
    runs: u64,
    #[serde(rename = "situations")]
    features: BTreeMap<u64, Known>,
    #[serde(default)]
    goals: BTreeMap<u64, Known>,
    /// The number of runs that were no branches.
    #[serde(default)]
    roots: u64,
    /// The branches that were run.
    tried: BTreeSet<u64>,
}

/// A feature that some run has reached.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
struct Known {
    /// The number of runs that have reached it, or have branched off at it.
    visits: u64,
    /// The plan, the seed and the moment of the run that has reached it soonest and can branch there.
    place: Option<(usize, u64, u8)>,
    /// For a goal, the number of runs that have reached it and were no branches.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    roots: Option<u64>,
}

impl Known {
    /// Counts a run that has reached it. The sooner a run does, the more time its branches have.
    fn visit(&mut self, place: Option<(usize, u64, u8)>, batch: Option<Batch>) {
        self.visits += 1;
        let places = self.place.into_iter().chain(place);
        self.place =
            places.min_by_key(|it| (batch.is_some_and(|batch| !batch.has(it.0, it.1)), it.2));
    }
}

impl Corpus {
    /// Adds what another search has learned.
    pub fn merge(&mut self, other: &Self) {
        self.next_seed = self.next_seed.max(other.next_seed);
        self.runs = self.runs.max(other.runs);
        self.roots = self.roots.max(other.roots);
        for (ours, others) in [
            (&mut self.features, &other.features),
            (&mut self.goals, &other.goals),
        ] {
            for (feature, theirs) in others {
                // Both may count the visits of a common ancestor.
                let known = ours.entry(*feature).or_insert(*theirs);
                known.visits = known.visits.max(theirs.visits);
                known.place = known.place.or(theirs.place);
                known.roots = known.roots.max(theirs.roots);
            }
        }
        self.tried.extend(other.tried.iter().copied());
    }
}

/// The statistics of a search.
#[derive(Clone, Debug, Default)]
pub struct Searched {
    /// The corpus after the last run.
    pub corpus: Corpus,
    /// The number of runs that branched off others.
    pub branches: u64,
    /// The places in the programs at which faults were aimed.
    pub aimed: BTreeSet<u64>,
    /// For each run, the number of features that it was the first to reach.
    pub news: Vec<u64>,
    /// The number and the measurements of each warm-up.
    pub profiles: Vec<(u64, Profile)>,
    /// The number of warm runs.
    pub warm_runs: u64,
    /// The operations of warm-ups that these have shared with an earlier run.
    pub shared_operations: u64,
    pub faults: FaultCoverage,
}

impl Searched {
    /// Returns the number of different features.
    pub fn features(&self) -> u64 {
        self.corpus.features.len() as u64
    }
}

/// Runs with the same warm-up.
#[derive(Clone, Copy, Debug)]
struct Batch {
    plan: usize,
    warm_up: u64,
    /// The number of the first run after it.
    end: u64,
    has_begun: bool,
}

impl Batch {
    fn has(self, plan: usize, seed: u64) -> bool {
        plan == self.plan && Lineage::of(seed).warm_up() == Some(self.warm_up)
    }
}

/// Chooses between new seeds and branches.
pub(super) struct Brancher {
    pub(super) searched: Searched,
    seeds: Range<u64>,
    plans: usize,
    /// The plans that allow warm runs.
    warm_plans: Vec<usize>,
    batch: Option<Batch>,
    /// The numbers of all runs, of new seeds, of batches and of continuations of warm-ups so far.
    chosen: u64,
    fresh: u64,
    batches: usize,
    continuations: u64,
    /// The number of batches in a row whose first run has failed.
    failed_batches: usize,
    draw: Draw,
}

impl Brancher {
    pub(super) fn new(corpus: Corpus, seeds: Range<u64>, can_warm: Vec<bool>) -> Self {
        Self {
            draw: Stream::BRANCHES.of(seeds.start),
            // Each search has its own block of continuations, in case two draw the same warm-up.
            continuations: seeds.start.wrapping_mul(SEEDS_PER_BLOCK),
            searched: Searched {
                corpus,
                ..Searched::default()
            },
            seeds,
            plans: can_warm.len(),
            warm_plans: (0..can_warm.len()).filter(|plan| can_warm[*plan]).collect(),
            batch: None,
            chosen: 0,
            fresh: 0,
            batches: 0,
            failed_batches: 0,
        }
    }

    pub(super) fn has_goals(&self) -> bool {
        !self.searched.corpus.goals.is_empty()
    }

    /// Chooses the next run. Returns `None` once all seeds were chosen.
    pub(super) fn choose(&mut self) -> Option<Choice> {
        if self.fresh >= self.seeds.end.saturating_sub(self.seeds.start) {
            return None;
        }

        // A search over a range is meant to get through it.
        let every = if self.seeds.end < u64::MAX {
            2
        } else {
            COLD_EVERY
        };
        let is_cold = self.chosen < self.plans as u64
            || !self.warm_plans.is_empty() && self.chosen.is_multiple_of(every);
        self.chosen += 1;
        if is_cold {
            return Some(self.new_seed());
        }

        self.renew_batch();
        if self.has_goals()
            && self.draw.chance(GOALS_PPM)
            && let Some(branch) = self.branch(true)
        {
            return Some(branch);
        }
        let age = EARLY_RUNS + self.searched.corpus.runs.min(EARLY_RUNS);
        if self
            .draw
            .chance((BRANCHES_PPM * age / (2 * EARLY_RUNS)) as u32)
            && let Some(branch) = self.branch(false)
        {
            return Some(branch);
        }

        let Some(batch) = self.batch else {
            return Some(self.new_seed());
        };
        let lineage = Lineage::warm(batch.warm_up, self.continuations);
        self.continuations += 1;
        debug!(target: GUIDE, seed = lineage.seed(), warm_up = batch.warm_up, "continue a warm-up");
        Some((batch.plan, Recipe(lineage.seed())))
    }

    /// Begins the next batch if one is due. Plans take turns, and each goes through all depths.
    fn renew_batch(&mut self) {
        if self.warm_plans.is_empty() || self.batch.is_some_and(|it| self.chosen < it.end) {
            return;
        }

        let (plans, depths) = (self.warm_plans.len(), DEPTHS.len() as u64);
        let depth = (self.batches / plans) as u64 % depths;
        let runs = if self.batches < plans {
            FIRST_BATCH
        } else {
            (self.chosen / 2).clamp(BATCH.0, BATCH.1)
        };
        self.batch = Some(Batch {
            plan: self.warm_plans[self.batches % plans],
            warm_up: self.draw.below(WARM_UPS / depths) * depths + depth,
            end: self.chosen + runs,
            has_begun: false,
        });
        self.batches += 1;
    }

    /// Records that a run was chosen. Returns whether it is the first of the current batch.
    pub(super) fn opens_batch(&mut self, (plan, Recipe(seed)): Choice) -> bool {
        let batch = self.batch.as_mut().filter(|it| it.has(plan, seed));
        batch.is_some_and(|it| !std::mem::replace(&mut it.has_begun, true))
    }

    /// Ends a batch after its first run if that has failed or has ended during the warm-up, as all others might.
    pub(super) fn check_warm_up(&mut self, feedback: &Feedback) {
        self.failed_batches = if feedback.has_failed {
            self.failed_batches + 1
        } else {
            0
        };
        if feedback.warm_up.is_none() || (1..=REPLACEMENTS_MAX).contains(&self.failed_batches) {
            self.batch = None;
        }
    }

    fn new_seed(&mut self) -> Choice {
        let (start, number) = (self.seeds.start, self.fresh);
        self.fresh += 1;
        let next_seed = &mut self.searched.corpus.next_seed;
        *next_seed = (*next_seed).max(start + self.fresh);
        // Large seeds leave no room for branches, so they stand for small ones.
        let seed = if number == 0 || start + number < ROOTS {
            start + number
        } else {
            Digest(start).then(&0).0.wrapping_add(number) % ROOTS
        };
        // Subjects may treat every eighth seed differently. Each plan gets its share of these.
        let plan = (number + number / (8 * self.plans as u64)) as usize % self.plans;
        debug!(target: GUIDE, seed, "new seed");
        (plan, Recipe(seed))
    }

    /// Picks a rare feature, and returns a branch just before or after it. A branch always comes after a goal.
    fn branch(&mut self, is_goal: bool) -> Option<Choice> {
        let Corpus {
            features,
            goals,
            tried,
            roots,
            ..
        } = &mut self.searched.corpus;
        let features = if is_goal { goals } else { features };
        // Only a goal is worth a run that has no snapshot to begin with.
        let is_usable = |plan: usize, seed| match self.batch {
            Some(batch) if !is_goal => batch.has(plan, seed),
            _ if Lineage::of(seed).warm_up().is_some() => self.warm_plans.contains(&plan),
            _ => plan < self.plans,
        };
        let weight = |known: &Known| match known.place {
            Some((plan, seed, _)) if is_usable(plan, seed) && known.roots <= Some(*roots / 2) => {
                (1 << 30) / known.visits.max(1).pow(2)
            }
            _ => 0,
        };
        let mut remaining = self.draw.below(features.values().map(weight).sum());
        let known = features.values_mut().find(|known| {
            let is_drawn = remaining < weight(known);
            remaining = remaining.saturating_sub(weight(known));
            is_drawn
        })?;

        known.visits += 1;
        let (plan, parent, moment) = known.place?;
        // A moment has few variations, so a goal that is chosen often needs more moments.
        let later = if is_goal {
            1 + self.draw.below(1 + known.visits / VARIATIONS)
        } else {
            self.draw.below(2)
        };
        let moment = moment.saturating_add(later as u8);
        let seed = Lineage::of(parent).branch(moment, self.draw.between(1, VARIATIONS))?;
        if !tried.insert(seed) {
            return None;
        }
        debug!(target: GUIDE, seed, parent, after_us = u64::from(moment) * MOMENT_US, is_goal, "branch");
        Some((plan, Recipe(seed)))
    }

    /// Learns what a run has reached.
    pub(super) fn learn(&mut self, (plan, Recipe(seed)): Choice, feedback: Feedback) {
        let lineage = Lineage::of(seed);
        self.learn_warm_up(&lineage, &feedback);

        let Searched {
            corpus,
            branches,
            aimed,
            news,
            faults,
            ..
        } = &mut self.searched;
        corpus.runs += 1;
        let is_root = lineage.branches().is_empty();
        corpus.roots += u64::from(is_root);
        *branches += u64::from(!is_root);
        aimed.extend(feedback.triggers);
        faults.merge(feedback.faults);

        let origin_us = feedback.warm_up.map_or(0, |it| it.0);
        let place = |at_us: u64| {
            let moment = u8::try_from(at_us.checked_sub(origin_us)? / MOMENT_US).ok();
            moment
                .filter(|_| at_us < feedback.branches_until)
                .map(|moment| (plan, seed, moment))
        };
        let (before, mut seen) = (corpus.features.len(), BTreeSet::new());
        for (feature, at_us) in feedback.features.into_iter().filter(|it| seen.insert(it.0)) {
            let known = corpus.features.entry(feature).or_default();
            known.visit(place(at_us), self.batch);
        }
        for (goal, at_us) in feedback.goals {
            let known = corpus.goals.entry(goal).or_default();
            known.visit(place(at_us), self.batch);
            *known.roots.get_or_insert(0) += u64::from(is_root);
        }
        news.push((corpus.features.len() - before) as u64);
        debug!(target: GUIDE, seed, new_features = news.last(), "learn");
    }

    fn learn_warm_up(&mut self, lineage: &Lineage, feedback: &Feedback) {
        let (Some(number), Some((_, profile))) = (lineage.warm_up(), feedback.warm_up) else {
            return;
        };

        let searched = &mut self.searched;
        searched.warm_runs += 1;
        if let Some((_, known)) = searched
            .profiles
            .iter_mut()
            .find(|it| (it.0, it.1.operations) == (number, profile.operations))
        {
            known.value_bytes_max = known.value_bytes_max.max(profile.value_bytes_max);
            searched.shared_operations += profile.operations;
        } else {
            searched.profiles.push((number, profile));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns a corpus in which seed 42 alone has reached something, at 2.1 s.
    fn corpus() -> Corpus {
        let mut brancher = Brancher::new(Corpus::default(), 0..0, vec![false]);
        for seed in 0..EARLY_RUNS {
            let rare = (0..20)
                .filter(|_| seed == 42)
                .map(|it| (100 + it, 2_100_000));
            let feedback = Feedback {
                features: [(1, 0), (2, 500_000)].into_iter().chain(rare).collect(),
                branches_until: u64::MAX,
                ..Feedback::default()
            };
            brancher.learn((0, Recipe(seed)), feedback);
        }
        brancher.searched.corpus
    }

    #[test]
    fn a_corpus_without_a_version_is_read_and_a_newer_one_is_refused() {
        let old = r#"{"next_seed":3,"runs":3,"situations":{"7":{"visits":2,"place":null}},"blocks":[1],"tried":[]}"#;
        let corpus: Corpus = serde_json::from_str(old).unwrap();
        assert_eq!((corpus.next_seed, corpus.features[&7].visits), (3, 2));

        let newer = old.replacen('{', r#"{"version":3,"#, 1);
        let error = serde_json::from_str::<Corpus>(&newer).unwrap_err();
        assert!(error.to_string().contains("format version 3"), "{error}");
    }

    #[test]
    fn a_young_search_continues_after_a_rare_goal() {
        let mut brancher = Brancher::new(Corpus::default(), 10..20, vec![false]);
        for seed in 0..10 {
            let rare = (seed == 3).then_some((2, 1_000_000));
            let feedback = Feedback {
                goals: [(1, 0)].into_iter().chain(rare).collect(),
                branches_until: u64::MAX,
                ..Feedback::default()
            };
            brancher.learn((0, Recipe(seed)), feedback);
        }

        let seeds = std::iter::from_fn(|| brancher.choose()).map(|(_, seed)| Lineage::of(seed.0));
        let branches: Vec<_> = seeds.filter(|it| it.root < 10).collect();
        assert!(branches.len() > 3);
        assert!(
            branches
                .iter()
                .all(|it| it.root == 3 && it.branches()[0].0 > 1_000_000)
        );
    }

    #[test]
    fn warm_runs_come_in_batches_and_branch_from_branches() {
        let mut brancher = Brancher::new(Corpus::default(), 0..u64::MAX, vec![true]);
        let mut lineages = Vec::new();
        for number in 0..60 {
            let choice = brancher.choose().unwrap();
            let lineage = Lineage::of(choice.1.0);
            let after_us = lineage.branches().last().map_or(0, |it| it.0);
            let feedback = Feedback {
                features: vec![(number, 41_000_000 + after_us)],
                branches_until: u64::MAX,
                warm_up: lineage.warm_up().map(|_| (40_000_000, Profile::default())),
                ..Feedback::default()
            };
            brancher.learn(choice, feedback);
            lineages.push(lineage);
        }

        let mut warm_ups: Vec<_> = lineages.iter().filter_map(Lineage::warm_up).collect();
        assert_eq!(warm_ups.len(), 40);
        warm_ups.dedup();
        assert_eq!(warm_ups.len(), 3);
        assert!(lineages.iter().any(|it| it.branches().len() > 1));
    }

    #[test]
    fn a_warm_up_whose_first_run_fails_is_replaced() {
        let warm_ups = |failures: usize| {
            let mut brancher = Brancher::new(Corpus::default(), 0..u64::MAX, vec![true]);
            let mut count = 0;
            for _ in 0..FIRST_BATCH {
                let choice = brancher.choose().unwrap();
                if brancher.opens_batch(choice) {
                    count += 1;
                    brancher.check_warm_up(&Feedback {
                        has_failed: count <= failures,
                        warm_up: Some((0, Profile::default())),
                        ..Feedback::default()
                    });
                }
            }
            count
        };
        assert_eq!([0, 1, 99].map(warm_ups), [1, 2, REPLACEMENTS_MAX + 1]);
    }

    #[test]
    fn a_stored_corpus_branches_where_something_rare_happened() {
        let stored = serde_json::to_string(&corpus()).unwrap();
        let mut merged = Corpus::default();
        merged.merge(&serde_json::from_str(&stored).unwrap());
        assert_eq!(merged, corpus());

        let mut brancher = Brancher::new(merged, 500..520, vec![false]);
        let seeds = std::iter::from_fn(|| brancher.choose()).map(|(_, seed)| Lineage::of(seed.0));
        let (branches, fresh): (Vec<_>, Vec<_>) = seeds.partition(|it| it.root < 500);
        assert!(fresh.iter().map(|it| it.root).eq(500..520));
        assert!(branches.len() > 5);
        for branch in branches {
            assert_eq!(branch.root, 42);
            assert!([2_000_000, 2_125_000].contains(&branch.branches()[0].0));
        }
    }
}
