//! `--sometimes`: shows the shortest trace to a condition.

use serde_json::{Value, json};
use tribunal_engine::conclude::Doubt;
use tribunal_engine::util::command;
use tribunal_exploration::Goal;
use tribunal_protocols::registry::Protocol;
use tribunal_report::Report;
use tribunal_report::directory::kept;
use tribunal_report::exit::Failure;
use tribunal_report::folder::write_trace;
use tribunal_simulator::claim::Witness;
use tribunal_simulator::names::shown_name;
use tribunal_simulator::runner::runner;

use super::options::Options;
use super::report::Reporter;
use super::searched::FinishedSearch;

/// Returns the probes that `--sometimes` names, each by its text or a unique part of it.
pub(super) fn probes(args: &Options, protocol: &Protocol) -> Result<Vec<&'static str>, Failure> {
    let find = |text: &String| {
        let mut matches = protocol.probes.to_vec();
        matches.retain(|probe| probe.to_lowercase().contains(&text.to_lowercase()));
        if let Some(exact) = matches.iter().find(|it| it.eq_ignore_ascii_case(text)) {
            return Ok(*exact);
        }

        let (count, choices) = match matches[..] {
            [only] => return Ok(only),
            [] => ("no condition", protocol.probes),
            _ => ("several conditions", &matches[..]),
        };
        Err(Failure::usage(format!(
            "`{text}` matches {count} of {}; choose one of:\n  {}",
            shown_name(protocol.name),
            choices.join("\n  ")
        )))
    };
    args.sometimes.iter().map(find).collect()
}

/// The results for all conditions.
#[derive(Default)]
pub(super) struct Witnesses {
    /// Each trace, with the flags of the bounds within which it is the shortest.
    pub(super) found: Vec<(Witness, String)>,
    pub(super) doubts: Vec<Doubt>,
}

impl Witnesses {
    /// Looks for each condition within the bounds of the first of these searches that has reached it.
    pub(super) fn find(
        args: &Options,
        protocol: &Protocol,
        searches: &[&FinishedSearch],
    ) -> anyhow::Result<Self> {
        let mut all = Self::default();
        let mut watcher = args.watcher(args.time);
        for probe in probes(args, protocol)? {
            let Some(searched) = searches
                .iter()
                .find(|it| it.explored.probes.contains(&probe))
            else {
                all.doubts.push(Witness::never_held(probe));
                continue;
            };

            let steps = runner(searched.protocol).stepped()?;
            let (mut request, mut options) = (searched.request.clone(), searched.options.clone());
            request.limits.states = args.max_states;
            options.storage = None;

            watcher.begin_search(format!("{probe}: "));
            let goal = (probe, Goal::Probe(probe));
            match Witness::find(steps, request, options, goal, &mut |it| watcher.look(it))? {
                Ok(witness) => all.found.push((witness, searched.bounds().flags())),
                Err(doubt) => all.doubts.push(doubt),
            }
        }
        watcher.finish();
        Ok(all)
    }

    /// Lists the traces in a report, and stores them in the run folder. Returns their JSON.
    pub(super) fn publish(&self, reporter: &Reporter<'_>, report: &mut Report<'_>) -> Vec<Value> {
        report.table = Witness::table(self.found.iter().map(|(witness, _)| witness));

        let mut entries = Vec::new();
        for (number, (Witness { name, trace, .. }, flags)) in (1..).zip(&self.found) {
            if !reporter.args.is_one_search() {
                report.add_fact("sometimes", format!("“{name}”, within {flags}"));
            }

            let folder = reporter.publisher.path();
            let file = folder.map(|it| it.join(format!("sometimes-{number}.jsonl")));
            let file = file.filter(|file| kept(write_trace(file, trace)).is_some());
            if let Some(file) = &file {
                report.add_link("replay", command::of_trace(file) + " -v");
            }
            let file = file.as_ref().map(|it| it.to_string_lossy());
            entries.push(
                json!({"name": name, "steps": trace.end.steps, "bounds": flags, "trace": file}),
            );
        }
        entries
    }
}
