//! `--all-searches`: runs the large recommended searches one after another.

use std::time::Duration;

use tribunal_checkers::Answer;
use tribunal_engine::conclude::Doubt;
use tribunal_engine::util::deadline::Deadline;
use tribunal_engine::util::quantity::grouped;
use tribunal_protocols::explored::SearchPreset;
use tribunal_protocols::registry::{PROTOCOLS, Protocol};
use tribunal_report::Report;
use tribunal_report::exit::{Exit, interrupted};
use tribunal_report::progress::note;
use tribunal_report::terminal::print;
use tribunal_session::Invocation;
use tribunal_session::interrupt::{self, unless_interrupted};
use tribunal_session::options::MessageFormat;
use tribunal_session::publish::test_case;
use tribunal_simulator::claim::Overview;
use tribunal_simulator::names::{protocol_named, shown_name};
use tribunal_simulator::runner::runner;

use super::facts;
use super::options::Options;
use super::report::{Reporter, Violation};
use super::searched::FinishedSearch;
use crate::traces::property_label;

const HEADING: &str = "verdict  search                               distinct      generated  depth    CPU s     MiB  settings";

pub(super) fn run(args: &Options, invocation: &Invocation) -> anyhow::Result<Exit> {
    let presets = presets(&args.protocol)?;
    let clock = Deadline::in_time(args.budget.unwrap_or(args.time));
    interrupt::listen()?;
    let mut reporter = Reporter::begin(args, invocation, &[]);

    let mut searches = Vec::new();
    let mut cases = Vec::new();
    let mut rows = vec![HEADING.to_owned()];
    for (number, (protocol, preset)) in (1..).zip(&presets).take_while(|_| !interrupted()) {
        let label = format!("search {number}/{}: ", presets.len());
        let mut search = args.with_preset(protocol.name, preset)?;
        let Some(time) = time_for_next(args, clock.elapsed()) else {
            break;
        };
        search.time = time;

        let options = search.options_with_storage(reporter.publisher.path())?;
        let mut watcher = args.watcher(time);
        watcher.begin_search(label.clone());
        let searched = FinishedSearch::run(&search, protocol, options, &mut watcher)?;
        watcher.finish();

        let name = format!("{}/{}", protocol.name, preset.name);
        if args.report.message_format == MessageFormat::Json {
            let mut json = searched.json();
            json["row"] = preset.name.into();
            print(&json.to_string());
        } else if !args.report.quiet {
            let verdict = searched.answer().name();
            note(&format!("{label}{} is {verdict}", shown_name(&name)));
        }

        rows.push(row(&name, &searched));
        let summary = summary(args, &name, &searched);
        cases.push(test_case(&args.report, &name, &summary));
        searches.push(searched);
    }

    let mut violations = Vec::new();
    for searched in distinct_failures(&searches) {
        violations.extend(Violation::of_search(&searched.explored)?);
    }
    let all = presets.len();
    let mut report = reporter.conclude(
        &violations,
        searches.iter().map(FinishedSearch::states).sum(),
        doubts(args, &searches, all),
    );
    if report.status.answer() == Answer::Valid {
        report.headline = format!("no violation found; {all} of {all} searches completed");
    }
    report.table = rows;

    let mut publisher = reporter.publisher;
    publisher.runs = searches.len() as u64;
    publisher.cases = Some(cases);
    publisher.json = Some(Vec::new());
    let exit = if all == 0 {
        Exit::NothingRan
    } else {
        report.status.answer().into()
    };
    Ok(publisher.finish(report, unless_interrupted(exit)))
}

/// Returns the large searches of a protocol, or of `all`.
fn presets(name: &str) -> anyhow::Result<Vec<(&'static Protocol, &'static SearchPreset)>> {
    let protocols = match name {
        "all" => PROTOCOLS.iter().collect(),
        name => vec![protocol_named(name)?],
    };
    let presets_of = |protocol| {
        runner(protocol)
            .grid()
            .iter()
            .map(move |preset| (protocol, preset))
    };
    Ok(protocols.into_iter().flat_map(presets_of).collect())
}

/// Returns the time limit of the next search, or `None` if the budget of the whole command is spent.
fn time_for_next(args: &Options, spent: Duration) -> Option<Duration> {
    let Some(budget) = args.budget.filter(|_| args.is_budget_shared) else {
        return Some(args.time);
    };

    budget.checked_sub(spent)
}

/// Returns one search for each property of a protocol that is violated.
fn distinct_failures(searches: &[FinishedSearch]) -> Vec<&FinishedSearch> {
    let mut failed: Vec<_> = searches
        .iter()
        .filter(|searched| searched.violated().is_some())
        .collect();
    failed.sort_by_key(|searched| (searched.protocol.name, searched.violated()));
    failed.dedup_by_key(|searched| (searched.protocol.name, searched.violated()));
    failed
}

/// Collects the doubts of all searches. `all` is the number that should have run.
fn doubts(args: &Options, searches: &[FinishedSearch], all: usize) -> Vec<Doubt> {
    let is_complete =
        |searched: &&FinishedSearch| searched.decision(args).status.answer() == Answer::Valid;
    let complete = searches.iter().filter(is_complete).count();

    let mut doubts = Vec::new();
    if complete < all || all == 0 {
        let why = format!("only {complete} of {all} searches completed");
        doubts.push(Doubt::Incomplete(why));
    }
    for doubt in searches.iter().flat_map(FinishedSearch::doubts) {
        if !doubts.contains(&doubt) {
            doubts.push(doubt);
        }
    }
    let tested = searches
        .iter()
        .flat_map(|searched| &searched.explored.tested);
    doubts.extend(args.unexercised(&Vec::from_iter(tested)));
    doubts
}

/// Returns the report for the JUnit test case of one search.
fn summary(args: &Options, name: &str, searched: &FinishedSearch) -> Report<'static> {
    let mut report = Report::of_exploration(name, &searched.decision(args));
    if let Some(id) = searched.violated() {
        report.headline = format!("{} is violated", property_label(searched.protocol.name, id));
    }
    facts::describe(searched, &[], &mut report);
    if searched.violated().is_none() {
        let mut overview = Overview::default();
        overview.list(&searched.summary(), searched.bounds());
        overview.describe(&mut report);
    }
    report
}

fn row(name: &str, searched: &FinishedSearch) -> String {
    let progress = &searched.explored.progress;
    let row = format!(
        "{:8} {:32} {:>12} {:>14} {:>6} {:>8.1} {:>7}  {}",
        searched.answer().name(),
        shown_name(name),
        grouped(progress.distinct as u64),
        grouped(progress.generated as u64),
        progress.depth,
        searched.cpu.as_secs_f64(),
        searched.peak_bytes >> 20,
        searched.scope.settings().join(", "),
    );
    row.trim_end().to_owned()
}
