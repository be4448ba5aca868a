//! `--budget`: divides a time limit among all recommended searches of a protocol.
//!
//! Each search is made once, within its part of the time. Those that are completed are not repeated. The rest of the
//! time is for random walks, with wider bounds in each round. At first they explore what was too large for a complete
//! search. After that, they continue wherever they still hit new probes.

use std::collections::VecDeque;
use std::time::Duration;

use serde_json::json;
use tribunal_checkers::Answer;
use tribunal_engine::quantity::counted;
use tribunal_histories::SortedSet;
use tribunal_protocols::explored::SearchPreset;
use tribunal_protocols::registry::Protocol;
use tribunal_report::{Fact, Report};
use tribunal_simulator::explore::config_of;
use tribunal_simulator::runner::runner;

use super::flags::{Args, SearchOrder};
use super::report::{self, Reporter, not_reached};
use super::searched::FinishedSearch;
use crate::cli::publish::test_case;
use crate::cli::{Exit, Resolved, interrupt, interrupted, unless_interrupted};

/// One part in this many of the time is reserved for random walks.
const WALKS: u32 = 4;

/// How long a random walk runs before another search gets its turn.
const TURN: Duration = Duration::from_secs(5);

/// A recommended search that was made.
struct SearchRow {
    preset: &'static SearchPreset,
    args: Args,
    is_exhausted: bool,
    /// True if the cluster is correct only as long as its clocks run at nearly the same speed.
    trusts_clocks: bool,
}

/// The remaining time, and what the searches have achieved so far.
struct SearchBudget {
    protocol: &'static Protocol,
    left: Duration,
    probes: SortedSet<&'static str>,
    /// The number of distinct states in complete searches, and of states in random walks.
    exhausted: usize,
    walked: usize,
}

/// Divides the time among the searches of a protocol, until one finds a violation.
pub(super) fn run(
    args: &Args,
    resolved: &Resolved,
    protocol: &'static Protocol,
    total: Duration,
) -> anyhow::Result<Exit> {
    args.request(protocol)?;
    interrupt::listen()?;
    let reporter = Reporter::begin(args, resolved, &[]);
    let mut budget = SearchBudget {
        protocol,
        left: total,
        probes: SortedSet::new(),
        exhausted: 0,
        walked: 0,
    };

    let presets = runner(protocol).quick().iter();
    let presets: Vec<_> = presets.chain(runner(protocol).grid()).collect();
    let mut rows = Vec::new();
    for (index, preset) in presets.iter().enumerate() {
        let args = args.with_preset(protocol.name, preset)?;
        let rest = u32::try_from(presets.len() - index).unwrap_or(u32::MAX);
        let share = budget.left.saturating_sub(total / WALKS) / rest;
        let searched = budget.search(
            &args,
            share,
            format!("search {}/{}: ", index + 1, presets.len()),
        )?;
        if searched.answer() == Answer::Invalid {
            return reporter.finish(&searched, vec![report::preset(preset)]);
        }
        rows.push(SearchRow {
            preset,
            is_exhausted: searched.explored.cut.is_none(),
            trusts_clocks: config_of(searched.steps, &searched.request)?.trusts_clocks(),
            args,
        });
    }

    let mut next: VecDeque<_> = rows.iter().map(|row| (row, 0)).collect();
    let is_last = |row: &SearchRow| row.is_exhausted || row.args.strategy == SearchOrder::Random;
    next.make_contiguous().sort_by_key(|(row, _)| is_last(row));
    while !budget.left.is_zero()
        && !interrupted()
        && let Some((row, width)) = next.pop_front()
    {
        // No clock ends a lease in these searches, so with more elections a lease would be violated.
        let mut args = row.args.widened(if row.trusts_clocks { 0 } else { width });
        args.strategy = SearchOrder::Random;
        args.seed = args.seed.wrapping_add(u64::from(width) + 1);
        let known = budget.probes.len();
        let searched = budget.search(
            &args,
            TURN,
            format!("random walks in {}: ", row.preset.name),
        )?;
        if searched.answer() == Answer::Invalid {
            return reporter.finish(&searched, vec![report::preset(row.preset)]);
        }

        // A search that has just hit a new probe continues at once.
        if budget.probes.len() > known {
            next.push_front((row, width + 1));
        } else {
            next.push_back((row, width + 1));
        }
    }
    Ok(budget.finish(reporter, args, &rows))
}

impl SearchBudget {
    /// Runs a search for at most this time.
    fn search(
        &mut self,
        args: &Args,
        time: Duration,
        label: String,
    ) -> anyhow::Result<FinishedSearch> {
        let args = &Args {
            time: time.min(self.left),
            ..args.clone()
        };
        let searched = FinishedSearch::of(args, self.protocol, label)?;
        self.left = self.left.saturating_sub(searched.elapsed);
        match args.strategy {
            SearchOrder::Random => self.walked += searched.explored.progress.distinct,
            _ => self.exhausted += searched.explored.progress.distinct,
        }
        self.probes.extend(searched.explored.probes.iter().copied());
        Ok(searched)
    }

    /// Reports what was searched completely, and what was only sampled.
    fn finish(&self, reporter: Reporter<'_>, args: &Args, rows: &[SearchRow]) -> Exit {
        let searches = rows
            .iter()
            .filter(|row| row.args.strategy != SearchOrder::Random);
        let count = searches.clone().count();
        let open: Vec<_> = searches
            .filter(|row| !row.is_exhausted)
            .map(|row| row.preset.name)
            .collect();
        let verdict = if open.is_empty() {
            Answer::Valid
        } else {
            Answer::Unknown
        };
        let headline = format!(
            "no violation found; recommended searches completed: {} of {count}",
            count - open.len()
        );

        let mut report = Report::new(reporter.title, verdict, headline);
        if !open.is_empty() {
            report.facts.push(Fact::new("incomplete", open.join(", ")));
        }
        let sampled = counted(self.walked as u64, "state")
            + " on random walks, within these bounds and wider ones";
        report.facts.push(Fact::new(
            "searched",
            counted(self.exhausted as u64, "distinct state"),
        ));
        report.facts.push(Fact::new("sampled", sampled));
        report.facts.extend(not_reached(
            self.protocol,
            &Vec::from_iter(self.probes.iter().copied()),
        ));

        let json = json!({
            "protocol": self.protocol.name,
            "searches": count,
            "not_exhausted": open,
            "distinct": self.exhausted,
            "sampled": self.walked,
            "probes": self.probes,
        });
        let mut publisher = reporter.publisher;
        publisher.runs = rows.len() as u64;
        publisher.json = Some(vec![json.to_string()]);
        publisher.cases = Some(vec![test_case(&args.report, self.protocol.name, &report)]);
        publisher.finish(report, unless_interrupted(verdict))
    }
}
