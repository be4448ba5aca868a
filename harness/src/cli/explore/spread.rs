//! `--budget`: divides a time limit among all recommended searches of a protocol.
//!
//! Each search is made once, within its part of the time. Those that are completed are not repeated. The rest of the
//! time is for random walks, with wider bounds in each round. At first they explore what was too large for a complete
//! search. After that, they continue wherever they still hit new probes.

use std::collections::VecDeque;
use std::time::Duration;

use serde_json::json;
use tribunal_checkers::Answer;
use tribunal_engine::quantity::grouped;
use tribunal_histories::SortedSet;
use tribunal_protocols::explored::SearchPreset;
use tribunal_protocols::registry::Protocol;
use tribunal_simulator::explore::config_of;
use tribunal_simulator::runner::runner;

use super::answer::finish;
use super::flags::{Args, SearchOrder};
use super::junit;
use super::searched::FinishedSearch;
use super::text::not_seen;
use crate::cli::{Exit, interrupt, interrupted, unless_interrupted};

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
    spent: Duration,
    probes: SortedSet<&'static str>,
    /// The number of distinct states in complete searches, and of states in random walks.
    exhausted: usize,
    walked: usize,
}

/// Divides the time among the searches of a protocol, until one finds a violation.
pub(super) fn run(
    args: &Args,
    protocol: &'static Protocol,
    budget: Duration,
) -> anyhow::Result<Exit> {
    interrupt::listen()?;
    let mut spread = SearchBudget {
        protocol,
        left: budget,
        spent: Duration::ZERO,
        probes: SortedSet::new(),
        exhausted: 0,
        walked: 0,
    };
    let presets = runner(protocol).quick().iter();
    let presets: Vec<_> = presets.chain(runner(protocol).grid()).collect();
    let mut rows = Vec::new();
    for (index, preset) in presets.iter().enumerate() {
        let args = args.with_row(protocol.name, preset)?;
        let rest = u32::try_from(presets.len() - index).unwrap_or(u32::MAX);
        let share = spread.left.saturating_sub(budget / WALKS) / rest;
        let Some((searched, _)) = spread.search(&args, preset, share)? else {
            return Ok(Exit::Invalid);
        };
        rows.push(SearchRow {
            preset,
            is_exhausted: searched.explored.cut.is_none(),
            trusts_clocks: config_of(searched.steps, &searched.request)?.trusts_clocks(),
            args,
        });
    }

    let mut next: VecDeque<_> = { rows.iter() }.map(|row| (row, 0)).collect();
    let is_last = |row: &SearchRow| row.is_exhausted || row.args.strategy == SearchOrder::Random;
    next.make_contiguous().sort_by_key(|(row, _)| is_last(row));
    while !spread.left.is_zero()
        && !interrupted()
        && let Some((row, width)) = next.pop_front()
    {
        // No clock ends a lease in these searches, so with more elections a lease would be violated.
        let mut args = row.args.widened(if row.trusts_clocks { 0 } else { width });
        args.strategy = SearchOrder::Random;
        args.seed = args.seed.wrapping_add(u64::from(width) + 1);
        let Some((_, is_new)) = spread.search(&args, row.preset, TURN)? else {
            return Ok(Exit::Invalid);
        };
        // A search that has just hit a new probe continues at once.
        match is_new {
            true => next.push_front((row, width + 1)),
            false => next.push_back((row, width + 1)),
        }
    }
    Ok(spread.end(args, &rows))
}

impl SearchBudget {
    /// Makes a search for a limited time. Returns whether it hit new probes. Returns `None` if it found a violation,
    /// which it also reports.
    fn search(
        &mut self,
        args: &Args,
        preset: &SearchPreset,
        time: Duration,
    ) -> anyhow::Result<Option<(FinishedSearch, bool)>> {
        let args = &Args {
            time: time.min(self.left),
            ..args.clone()
        };
        let searched = FinishedSearch::of(args, self.protocol)?;
        self.left = self.left.saturating_sub(searched.elapsed);
        self.spent += searched.elapsed;
        if searched.answer() == Answer::Invalid {
            let text = format!("search    {} ({})", preset.name, preset.about);
            finish(args, &searched, Some(&text));
            return Ok(None);
        }

        match args.strategy {
            SearchOrder::Random => self.walked += searched.explored.progress.distinct,
            _ => self.exhausted += searched.explored.progress.distinct,
        }

        let known = self.probes.len();
        self.probes.extend(searched.explored.probes.iter().copied());
        Ok(Some((searched, self.probes.len() > known)))
    }

    /// Reports what was searched completely, and what was only sampled.
    fn end(&self, args: &Args, rows: &[SearchRow]) -> Exit {
        let mut searches: Vec<_> = rows.iter().collect();
        searches.retain(|row| row.args.strategy != SearchOrder::Random);
        let count = searches.len();
        searches.retain(|row| !row.is_exhausted);
        let open: Vec<_> = searches.iter().map(|row| row.preset.name).collect();
        let names = open.join(", ");
        let mut lines = vec![match open.len() {
            0 => format!("VALID  each of the {count} recommended searches was exhausted"),
            some => format!(
                "UNKNOWN  nothing wrong so far, but {some} of {count} recommended searches were not exhausted: {names}"
            ),
        }];

        let [searched, walked] = [self.exhausted, self.walked].map(|count| grouped(count as u64));
        lines.push(format!("  searched  {searched} distinct states"));
        lines.push(format!(
            "  sampled   {walked} states, on random walks within these bounds and wider ones"
        ));
        let hit: Vec<_> = self.probes.iter().copied().collect();
        let not_seen = not_seen(self.protocol, &hit);
        lines.extend(not_seen.map(|line| format!("  {line}")));
        let text = lines.join("\n");
        let json = json!({
            "protocol": self.protocol.name,
            "searches": count,
            "not_exhausted": open,
            "distinct": self.exhausted,
            "sampled": self.walked,
            "probes": self.probes,
        });

        args.message_format.print(&text, &json);
        let answer = match open.len() {
            0 => Answer::Valid,
            _ => Answer::Unknown,
        };

        let why = format!("not exhausted: {names}");
        let mut case = tribunal_report::junit::judged(self.protocol.name, answer, &why, &text);
        case.set_time(self.spent);
        junit::write(args, vec![case]);
        unless_interrupted(answer)
    }
}
