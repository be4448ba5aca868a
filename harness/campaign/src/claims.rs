//! Combines the claims of a campaign's searches.

use tribunal_checkers::Answer;
use tribunal_engine::util::quantity::{counted, grouped};
use tribunal_exploration::ShardSummary;
use tribunal_histories::SortedMap;
use tribunal_report::Report;
use tribunal_report::claim::{Claim, smoke_test};
use tribunal_session::outcome::Summary;

/// The claim of each setting. Shards of earlier releases have none.
#[derive(Clone, Debug, Default)]
pub(super) struct Claims {
    /// Searches that one process has judged as a whole. All workers of a search have the same claim.
    whole: SortedMap<usize, Claim>,
    /// The sums of independent shards.
    pub(super) divided: SortedMap<usize, Claim>,
    /// The number of states of each whole search that passed.
    states: SortedMap<usize, u64>,
}

impl Claims {
    /// Adds the claim of a part.
    pub(super) fn add(&mut self, cell: usize, summary: &Summary) {
        if let Some(claim) = summary.claim.clone() {
            self.whole.entry(cell).or_insert(claim);
            self.states.extend(summary.states.map(|it| (cell, it)));
        } else if let Some(claim) = summary.shard_claim.clone() {
            self.divided.entry(cell).or_default().add_shard(claim);
        }
    }

    /// Adds the claim and the sizes of the searches to a report. `shares` has the sums of the divided ones.
    pub(super) fn describe(
        &self,
        shares: &SortedMap<usize, ShardSummary>,
        report: &mut Report<'_>,
    ) {
        let answer = report.status.answer();
        if answer == Answer::Invalid {
            return;
        }
        report.claim = self.total(answer);

        let mut sizes = self.states.clone();
        for (cell, all) in shares.iter() {
            sizes.insert(*cell, all.distinct());
        }
        for (cell, distinct) in sizes.iter() {
            let mut text = counted(*distinct, "distinct state");
            if let Some(all) = shares.get(cell).filter(|it| !it.is_disjoint) {
                text = format!(
                    "about {text}; the shards visited {} in all, {:.1} times as many",
                    grouped(all.states),
                    all.states as f64 / (*distinct).max(1) as f64
                );
            }
            report.add_fact("searched", text);
        }

        if let (Answer::Valid, Some(largest)) = (answer, sizes.values().max()) {
            report.headline += &smoke_test(*largest as usize);
        }
    }

    /// Returns the claim of a campaign with this verdict.
    pub(super) fn total(&self, answer: Answer) -> Claim {
        let mut total = Claim::default();
        if answer == Answer::Invalid {
            return total;
        }

        self.divided.values().for_each(|it| total.add(it.clone()));
        if answer != Answer::Valid {
            total.mark_incomplete();
        }
        self.whole.values().for_each(|it| total.add(it.clone()));
        total
    }
}
