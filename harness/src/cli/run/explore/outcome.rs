//! The outcome of exploring a protocol: its main search, the other recommended ones, and those around deep states.

use serde_json::{Value, json};
use tribunal_checkers::Answer;
use tribunal_engine::conclude::Doubt;
use tribunal_engine::util::command::program;
use tribunal_engine::util::quantity::{counted, grouped};
use tribunal_exploration::Shard;
use tribunal_protocols::registry::Protocol;
use tribunal_report::directory::write_json;
use tribunal_report::{Fact, Report};
use tribunal_simulator::explore::deep::{DeepCoverage, DeepEnd};

use super::deep;
use super::facts::{self, bounds_of, checkpoint_folder, not_reached};
use super::flags::Args;
use super::long::SHARD_FILE;
use super::recommended::Totals;
use super::report::{Reporter, Violation};
use super::searched::FinishedSearch;
use crate::cli::report::publish::test_case;
use crate::cli::{Exit, shown_name};

/// The property for which a protocol is known, and its usual name.
const KNOWN_FOR: [(&str, &str); 3] = [
    ("PX1", "Paxos safety"),
    ("ZI4", "ZAB total order"),
    ("RI4", "Raft log matching"),
];

#[derive(Default)]
pub(super) struct Outcome {
    /// The search that the user chose, the one that found a violation, or else the default one.
    pub(super) main: Option<FinishedSearch>,
    /// Its name, if it is a recommended search with a violation.
    pub(super) name: Option<String>,
    /// The totals of the recommended searches, if none of them found a violation.
    pub(super) totals: Option<Totals>,
    pub(super) deep: Option<DeepCoverage>,
    /// A violation around a deep state, or the reason why searches are missing.
    pub(super) end: Option<DeepEnd>,
}

impl Outcome {
    pub(super) fn report(
        mut self,
        mut reporter: Reporter<'_>,
        protocol: &Protocol,
    ) -> anyhow::Result<Exit> {
        if let (Some(end), Some(coverage)) = (&self.end, &self.deep)
            && !matches!(end, DeepEnd::Stopped(_))
        {
            return deep::report_violation(reporter, protocol, end, coverage);
        }

        // The headline is about the main search alone, but the coverage is that of all searches.
        let headline = self.headline();
        if let (Some(main), Some(totals)) = (&mut self.main, &self.totals) {
            main.explored.probes = totals.probes.iter().copied().collect();
            main.explored.tested = totals.tested.iter().copied().collect();
        }

        let mut violations = Vec::new();
        if let Some(main) = &self.main {
            violations.extend(Violation::of_search(&main.explored)?);
            if let (Some(folder), Some(shard)) = (reporter.publisher.path(), &main.details.shard) {
                write_json(&folder.join(SHARD_FILE), shard)?;
            }
        }

        let args = reporter.args;
        let mut report = reporter.conclude(&violations, self.doubts(args));
        if let (Answer::Valid, Some(headline)) = (report.status.answer(), headline) {
            report.headline = headline;
        }
        self.describe(args, protocol, &mut report);

        if let (Some(totals), Some(_)) = (&self.totals, args.budget) {
            reporter.publisher.runs = totals.states.len() as u64;
            reporter.publisher.cases = Some(vec![test_case(&args.report, protocol.name, &report)]);
        } else if violations.is_empty() {
            report.add_link("next", self.next_command(protocol));
        }
        Ok(reporter.finish(report, &self.json(args, protocol)))
    }

    fn doubts(&self, args: &Args) -> Vec<Doubt> {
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
            doubts.extend(args.unexercised(&main.explored.tested));
        }
        doubts
    }

    /// Returns the headline of a valid verdict, if there is more to say than that the search was complete.
    fn headline(&self) -> Option<String> {
        let main = self.main.as_ref()?;
        if let Some(Shard { index, count }) = main.options.shard {
            return Some(format!(
                "shard {index}/{count} is complete; the search needs all {count}"
            ));
        }
        if self.totals.is_none() || main.explored.cut.is_some() {
            return None;
        }

        let tested = &main.explored.tested;
        let known = KNOWN_FOR.iter().find(|(id, _)| tested.contains(id));
        let claim = match (known, tested.len()) {
            (_, 0) => return None,
            (Some((_, name)), 1) => format!("{name} holds"),
            (Some((_, name)), 2) => format!("{name} and 1 other property hold"),
            (Some((_, name)), count) => format!("{name} and {} other properties hold", count - 1),
            (None, 1) => "1 property holds".to_owned(),
            (None, count) => format!("{count} properties hold"),
        };
        Some(format!("{claim} in every state within these bounds"))
    }

    fn describe(&self, args: &Args, protocol: &Protocol, report: &mut Report<'_>) {
        if let Some(main) = &self.main {
            facts::describe(main, report);
        } else if let Some(totals) = &self.totals {
            let hit = totals.probes.iter().as_slice();
            report.statistics.extend(not_reached(protocol, hit));
        }
        if let Some(name) = &self.name {
            report.add_fact("search", name);
        }
        if let Some(totals) = &self.totals {
            self.describe_other_searches(args, totals, report);
        }
        report
            .facts
            .extend(self.deep.iter().map(DeepCoverage::fact));
    }

    /// Describes the searches from the initial state besides the main one.
    fn describe_other_searches(&self, args: &Args, totals: &Totals, report: &mut Report<'_>) {
        let searches = totals.states.len() - usize::from(self.main.is_some());
        let complete = totals.completed.len();
        let states = totals.distinct() - self.main.as_ref().map_or(0, FinishedSearch::states);
        let mut text = format!("{complete} of {searches} complete");
        if complete < searches {
            text += ", the rest cut off at a depth or a limit";
        }
        text += &format!(
            " ({}, and {} on random walks)",
            counted(states as u64, "state"),
            grouped(totals.walked as u64)
        );
        report.add_fact("other bounds", text);

        let lines = totals.completed.iter();
        let lines = lines.map(|(name, searched)| format!("{name}: {}", bounds_of(searched)));
        let text = lines.collect::<Vec<_>>().join("\n");
        report.statistics.push(Fact::new("completed", text));
        if args.budget.is_none() {
            return;
        }

        let main = self.main.iter().filter(|it| it.answer() == Answer::Valid);
        let completed = totals.completed.iter().map(|(_, searched)| searched);
        if let Some(largest) = completed.chain(main).max_by_key(|it| it.states()) {
            let states = counted(largest.states() as u64, "state");
            let text = format!("complete with {states}: {}", bounds_of(largest));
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
        let protocol = shown_name(protocol.name);
        format!("{} explore {protocol} --budget 10m", program())
    }

    fn json(&self, args: &Args, protocol: &Protocol) -> Value {
        let mut json = match &self.main {
            Some(main) => main.json(),
            None => json!({"protocol": protocol.name}),
        };
        if let Some(coverage) = &self.deep {
            json["deep"] = json!(coverage);
        }
        let Some(totals) = &self.totals else {
            return json;
        };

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
