//! The outcome of exploring a protocol: its main search, the other recommended ones, and those around deep states.

use serde_json::{Value, json};
use tribunal_checkers::Answer;
use tribunal_engine::conclude::Doubt;
use tribunal_engine::util::command::program;
use tribunal_engine::util::quantity::counted;
use tribunal_exploration::{Atomicity, Budget, Shard};
use tribunal_protocols::registry::Protocol;
use tribunal_report::claim::{Claim, Coverage, Extent, SMOKE_TEST_STATES};
use tribunal_report::directory::write_json;
use tribunal_report::exit::Exit;
use tribunal_report::{Fact, Report};
use tribunal_session::publish::test_case;
use tribunal_simulator::claim::{Overview, of_guided_runs};
use tribunal_simulator::explore::deep::{DeepCoverage, DeepEnd};
use tribunal_simulator::names::shown_name;

use super::facts::{self, checkpoint_folder, not_reached};
use super::long::SHARD_FILE;
use super::options::Options;
use super::recommended::{SIZES, Totals};
use super::report::{Reporter, Violation};
use super::searched::FinishedSearch;
use super::sometimes::Witnesses;
use super::{broken, deep};

#[derive(Default)]
pub(super) struct Outcome {
    /// The search that the user chose, the one that found a violation, or else the default one.
    pub(super) main: Option<FinishedSearch>,
    /// The same with exchanges that break off, if that has found no violation.
    pub(super) broken: Option<FinishedSearch>,
    /// The same with finer grains, which had too many states.
    pub(super) too_large: Vec<FinishedSearch>,
    /// The name of the main search, if it is a recommended search with a violation.
    pub(super) name: Option<String>,
    /// The totals of the recommended searches, if none of them found a violation.
    pub(super) totals: Option<Totals>,
    pub(super) deep: Option<DeepCoverage>,
    /// A violation around a deep state, or the reason why searches are missing.
    pub(super) end: Option<DeepEnd>,
}

impl Outcome {
    pub(super) fn report(
        self,
        mut reporter: Reporter<'_>,
        protocol: &Protocol,
    ) -> anyhow::Result<Exit> {
        if let (Some(end), Some(coverage)) = (&self.end, &self.deep)
            && !matches!(end, DeepEnd::Stopped(_))
        {
            return deep::report_violation(reporter, protocol, end, coverage);
        }

        let mut violations = Vec::new();
        if let Some(main) = &self.main {
            violations.extend(Violation::of_search(&main.explored)?);
            if let (Some(folder), Some(shard)) = (reporter.publisher.path(), &main.explored.shard) {
                write_json(&folder.join(SHARD_FILE), shard)?;
            }
        }

        let args = reporter.args;
        let mut witnesses = Witnesses::default();
        if violations.is_empty() {
            let others = self.totals.iter().flat_map(Totals::side_searches);
            let searches = Vec::from_iter(
                self.main
                    .iter()
                    .chain(&self.broken)
                    .chain(others.map(|(_, it)| it)),
            );
            witnesses = Witnesses::find(args, protocol, &searches)?;
        }

        let doubts = [self.doubts(args), witnesses.doubts.clone()].concat();
        let mut report = reporter.conclude(&violations, self.states(), doubts);
        self.describe(args, protocol, &mut report);
        if violations.is_empty() {
            self.overview().describe(&mut report);
        }
        if let Some(main) = &self.main
            && report.status.answer() == Answer::Valid
        {
            match main.options.shard {
                Some(Shard { index, count }) => {
                    report.headline =
                        format!("shard {index}/{count} is complete; the search needs all {count}")
                }
                None => {
                    reporter.publisher.conclusion["states"] = main.states().into();
                    reporter.publisher.summary.states = Some(main.states() as u64);
                }
            }
        }

        let mut json = self.json(args, protocol);
        if !args.sometimes.is_empty() {
            json["sometimes"] = witnesses.publish(&reporter, &mut report).into();
        }

        if let (Some(totals), Some(_)) = (&self.totals, args.budget) {
            reporter.publisher.runs = totals.states.len() as u64;
            reporter.publisher.cases = Some(vec![test_case(&args.report, protocol.name, &report)]);
        } else if violations.is_empty() {
            report.add_link("next", self.next_command(protocol));
        }
        Ok(reporter.finish(report, &json))
    }

    /// Returns the search with broken exchanges if it includes all of the main one. A shard claims only its own part.
    fn complete_broken(&self) -> Option<&FinishedSearch> {
        let is_whole = self.main.as_ref()?.options.shard.is_none();
        self.broken
            .as_ref()
            .filter(|it| is_whole && it.summary().is_complete)
    }

    /// Returns the number of states that were checked.
    fn states(&self) -> usize {
        let main = self.main.as_ref().map(FinishedSearch::checks);
        let others = self.totals.as_ref().map(|it| it.distinct() + it.walked);
        [main, others, self.deep.as_ref().map(|it| it.states)]
            .into_iter()
            .flatten()
            .sum()
    }

    fn doubts(&self, args: &Options) -> Vec<Doubt> {
        let mut doubts = Vec::from_iter(self.main.iter().flat_map(FinishedSearch::doubts));
        let stopped = match &self.end {
            Some(DeepEnd::Stopped(why)) => Some(Doubt::Incomplete(why.clone())),
            _ => None,
        };

        if let Some(totals) = &self.totals {
            // The other doubts would only repeat that searches are missing.
            if let Some(stopped) = stopped {
                return vec![stopped];
            }
            doubts.splice(0..0, totals.doubts.iter().cloned());
        }
        doubts.extend(stopped);

        // Another shard may exercise what this one does not.
        if let Some(main) = self.main.as_ref().filter(|it| it.options.shard.is_none()) {
            let tested = [&main.explored.tested, self.tested_by_any()].concat();
            doubts.extend(args.unexercised(&tested));
            // A misspelt timer may be the cause of the other doubts.
            doubts.splice(0..0, args.unused_bounds(&main.summary().claim()));
        }
        doubts
    }

    /// Returns the properties that any recommended search has exercised.
    fn tested_by_any(&self) -> &[&'static str] {
        self.totals
            .as_ref()
            .map_or(&[], |it| it.tested.iter().as_slice())
    }

    /// Lists the main search, and the complete side search with the most leaders in turn if that has more.
    fn overview(&self) -> Overview {
        let mut overview = Overview::default();
        let main = self.complete_broken().or(self.main.as_ref());
        let others = self.totals.iter().flat_map(|it| &it.completed);
        let others = others.map(|(_, searched)| searched);

        let terms = |it: &FinishedSearch| it.explored.reached.terms_with_leader;
        let deepest = others.clone().max_by_key(|it| (terms(it), it.states()));
        let deepest = deepest.filter(|it| Some(terms(it)) > main.map(terms));
        for searched in main.into_iter().chain(deepest) {
            overview.list(&searched.summary(), searched.bounds());
        }
        for searched in others.filter(|it| deepest.is_none_or(|listed| !std::ptr::eq(listed, *it)))
        {
            overview.add(&searched.summary());
        }

        if let Some(totals) = &self.totals {
            cover_by_side_searches(&mut overview.claim, totals);
        }
        if let Some(deep) = &self.deep {
            let nodes = match self.totals {
                Some(_) => SIZES.last().copied(),
                None => self.main.as_ref().map(|it| it.request.nodes),
            };
            overview
                .claim
                .cover(of_guided_runs(deep, nodes.unwrap_or_default()));
        }
        overview
    }

    fn describe(&self, args: &Options, protocol: &Protocol, report: &mut Report<'_>) {
        if let Some(main) = &self.main {
            facts::describe(main, self.tested_by_any(), report);
        }
        let broken = self.broken.iter().map(broken::fact);
        match self.complete_broken() {
            Some(_) => report.statistics.extend(broken),
            None => report.facts.extend(broken),
        }
        for searched in &self.too_large {
            let states = counted(searched.states() as u64, "state");
            report.add_fact(
                "stopped",
                format!("after {states}: {}", searched.bounds().flags()),
            );
        }

        let of_all = self.totals.as_ref().map(|it| it.probes.iter().as_slice());
        if let Some(hit) = of_all.or(self.main.as_ref().map(|it| &it.explored.probes[..])) {
            report.statistics.extend(not_reached(protocol, hit));
        }

        if let Some(name) = &self.name {
            report.add_fact("search", name);
        }
        if let Some(totals) = &self.totals {
            self.describe_other_searches(args, totals, report);
        }
        report
            .statistics
            .extend(self.deep.iter().map(DeepCoverage::fact));
    }

    /// Describes the searches from the initial state besides the main one.
    fn describe_other_searches(&self, args: &Options, totals: &Totals, report: &mut Report<'_>) {
        let searches = totals.states.len() - usize::from(self.main.is_some());
        let complete = totals.completed.len();
        let states = totals.distinct() - self.main.as_ref().map_or(0, FinishedSearch::states);
        let text = format!(
            "{complete} of {searches} smaller searches to their end ({}), and {} at random",
            counted(states as u64, "state"),
            counted(
                (totals.walked + self.deep.as_ref().map_or(0, |it| it.states)) as u64,
                "state"
            )
        );
        report.add_fact("also", text);

        let cut_off = totals.cut_off.iter().filter(|(_, it)| !it.is_random());
        let cut_off = Vec::from_iter(cut_off.map(|(name, _)| name.as_str()));
        if !cut_off.is_empty() && args.budget.is_none() {
            report
                .statistics
                .push(Fact::new("stopped", cut_off.join(", ")));
        }
        let lines = totals.completed.iter();
        let lines = lines.map(|(name, searched)| format!("{name}: {}", searched.bounds().flags()));
        let text = lines.collect::<Vec<_>>().join("\n");
        report.statistics.push(Fact::new("completed", text));
        if args.budget.is_none() {
            return;
        }

        let main = self.main.iter().filter(|it| it.answer() == Answer::Valid);
        let completed = totals.completed.iter().map(|(_, searched)| searched);
        if let Some(largest) = completed.chain(main).max_by_key(|it| it.states()) {
            let states = counted(largest.states() as u64, "state");
            let text = format!("complete with {states}: {}", largest.bounds().flags());
            report.add_fact("largest", text);
        }
        if !totals.open.is_empty() {
            report.add_fact("incomplete", totals.open.join(", "));
        }
    }

    fn next_command(&self, protocol: &Protocol) -> String {
        let unfinished = self.main.as_ref().filter(|it| it.explored.cut.is_some());
        if unfinished.and_then(checkpoint_folder).is_some() {
            let has_workers = unfinished.is_some_and(|it| it.options.has_workers());
            return format!(
                "the same command with --resume{}",
                if has_workers { ", on all workers" } else { "" }
            );
        }
        if unfinished.is_some_and(|it| it.options.has_workers()) {
            return "the same command on all workers, with --checkpoint DIR --resume".to_owned();
        }
        if self.totals.is_none()
            && unfinished.is_some_and(|it| {
                it.request
                    .limits
                    .time
                    .is_some_and(|limit| it.elapsed >= limit)
            })
        {
            return "the same command with a longer --budget, or with smaller bounds".to_owned();
        }

        let protocol = shown_name(protocol.name);
        format!("{} explore {protocol} --budget 10m", program())
    }

    fn json(&self, args: &Options, protocol: &Protocol) -> Value {
        let mut json = match &self.main {
            Some(main) => main.json(),
            None => json!({"protocol": protocol.name}),
        };
        if let Some(searched) = &self.broken {
            json["broken_exchanges"] = json!({
                "breaks": Some(searched.request.budget.breaks).filter(|it| *it != Budget::ANY_BREAKS),
                "states": searched.states(),
                "is_complete": searched.summary().is_complete,
            });
        }
        if let Some(coverage) = &self.deep {
            json["deep"] = json!(coverage);
        }
        let Some(totals) = &self.totals else {
            return json;
        };

        if self.main.is_some() {
            json["exploration"]["probes"] = json!(totals.probes);
            json["exploration"]["tested"] = json!(totals.tested);
        }

        let completed = totals.completed.iter().map(|(name, searched)| {
            json!({
                "name": name,
                "nodes": searched.request.nodes,
                "bounds": searched.request.budget,
                "states": searched.states(),
            })
        });
        json["completed"] = completed.collect();
        json["not_exhausted"] = json!(totals.open);
        if args.budget.is_some() {
            json["searches"] = totals.presets.into();
            json["distinct"] = totals.distinct().into();
            json["sampled"] = totals.walked.into();
            json["probes"] = json!(totals.probes);
        }
        json
    }
}

/// Names the largest side search for each aspect that the main search covers less.
fn cover_by_side_searches(claim: &mut Claim, totals: &Totals) {
    for (name, searched) in totals.side_searches() {
        let nodes = counted(searched.request.nodes as u64, "node");
        let states = counted(searched.states() as u64, "state");
        let mut detail = format!("in the smaller search `{name}` ({nodes}, {states})");
        if searched.request.budget.grain != Atomicity::Packets {
            detail += ", which skips some message orders";
        }
        if searched.states() < SMOKE_TEST_STATES {
            detail += "; a smoke test";
        }

        let rows = searched.summary().coverage().into_iter();
        claim.cover(rows.map(|row| match row.extent {
            Extent::Untested => row,
            _ => Coverage {
                detail: detail.clone(),
                ..row
            },
        }));
    }
}
