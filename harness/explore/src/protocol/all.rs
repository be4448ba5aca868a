//! `--all-searches`: runs the large recommended searches one after another.

use std::collections::BTreeMap;

use tribunal_checkers::Answer;
use tribunal_engine::conclude::{Doubt, Findings};
use tribunal_engine::util::deadline::Deadline;
use tribunal_engine::util::quantity::grouped;
use tribunal_protocols::explored::SearchPreset;
use tribunal_protocols::registry::{PROTOCOLS, Protocol};
use tribunal_report::Report;
use tribunal_report::exit::{Exit, Failure, interrupted};
use tribunal_report::progress::note;
use tribunal_report::terminal::print;
use tribunal_session::Invocation;
use tribunal_session::interrupt::{self, unless_interrupted};
use tribunal_session::options::MessageFormat;
use tribunal_session::publish::test_case;
use tribunal_simulator::explore::plan::{Plan, Results};
use tribunal_simulator::names::{protocol_named, shown_name};
use tribunal_simulator::runner::runner;

use super::{conclude, describe, target_of, tested};
use crate::options::Options;
use crate::report::{Reporter, Violation};
use crate::traces::property_label;

const HEADING: &str = "verdict  search                               distinct      generated  depth    CPU s  settings";

pub(super) fn run(options: &Options, invocation: &Invocation) -> anyhow::Result<Exit> {
    let presets = presets(&options.protocol)?;
    let clock = Deadline::in_time(options.time);
    interrupt::listen()?;
    let mut reporter = Reporter::begin(options, invocation, &[]);

    let (mut searched, mut doubts, mut cases) = (Vec::new(), Vec::new(), Vec::new());
    let (mut rows, mut complete, all) = (vec![HEADING.to_owned()], 0, presets.len());
    for (number, (protocol, preset)) in (1..).zip(presets).take_while(|_| !interrupted()) {
        let spent = options.is_budget_shared.then(|| clock.elapsed());
        let Some(time) = options.time.checked_sub(spent.unwrap_or_default()) else {
            break;
        };

        let search = options.with_preset(protocol.name, preset)?;
        let storage = search.options_with_storage(reporter.publisher.path())?;
        let plan = Plan {
            breaks: &[],
            checks_bounds: false,
            ..Plan::fixed(search.request(protocol)?, storage)
        };
        let mut target = target_of(protocol)?;
        let results = plan
            .run(&mut target, &mut options.watcher(time))
            .map_err(Failure::usage)?;

        let name = format!("{}/{}", protocol.name, preset.name);
        let conclusion = conclude(options, &plan, &results);
        let mut report = Report::of_exploration(&name, &conclusion.decision);
        if let Some(failed) = &results.failed {
            report.headline = format!(
                "{} is violated",
                property_label(protocol.name, failed.violated())
            );
        }
        let mut json = describe(protocol, &target, &conclusion, &mut report)?.with(&report);

        let answer = report.status.answer();
        if options.report.message_format == MessageFormat::Json {
            json["row"] = preset.name.into();
            print(&json.to_string());
        } else if !options.report.quiet {
            note(&format!(
                "search {number}/{all}: {} is {}",
                shown_name(&name),
                answer.name()
            ));
        }

        complete += usize::from(answer == Answer::Valid);
        doubts.extend(conclusion.decision.all_doubts());
        rows.push(row(&name, answer, &results));
        cases.push(test_case(&options.report, &name, &report));
        searched.push((protocol.name, results));
    }

    let violations = distinct_violations(&searched)?;
    let findings = match violations[..] {
        [] => findings(options, &searched, doubts, [complete, all]),
        _ => Findings::of_violation(),
    };
    let mut report = reporter.report(&violations, &findings.decide(&options.accept_untested));
    if report.status.answer() == Answer::Valid {
        report.headline = format!("no violation found; {all} of {all} searches completed");
    }
    report.table = rows;

    let mut publisher = reporter.publisher;
    publisher.runs = searched.len() as u64;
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

/// Returns one violation of each property of each protocol.
fn distinct_violations<'a>(searched: &'a [(&str, Results)]) -> Result<Vec<Violation<'a>>, Failure> {
    let mut distinct = BTreeMap::new();
    for (protocol, results) in searched {
        if let Some(failed) = &results.failed {
            distinct
                .entry((protocol, failed.violated()))
                .or_insert(results);
        }
    }
    distinct
        .into_values()
        .filter_map(|it| Violation::of(it).transpose())
        .collect()
}

/// Adds up searches without a violation.
fn findings(
    options: &Options,
    searched: &[(&str, Results)],
    of_each: Vec<Doubt>,
    [complete, all]: [usize; 2],
) -> Findings {
    let mut doubts = Vec::new();
    if complete < all || all == 0 {
        doubts.push(Doubt::Incomplete(format!(
            "only {complete} of {all} searches completed"
        )));
    }
    for doubt in of_each {
        if !doubts.contains(&doubt) {
            doubts.push(doubt);
        }
    }

    let results = searched.iter().map(|(_, results)| results);
    doubts.extend(options.unexercised(&Vec::from_iter(results.clone().flat_map(tested))));
    let states = results.filter_map(Results::main).map(|it| it.states());
    Findings::of_checks(states.sum()).doubting(doubts)
}

fn row(name: &str, answer: Answer, results: &Results) -> String {
    let progress = results
        .main()
        .map(|it| it.explored.progress)
        .unwrap_or_default();
    let settings = results.main().into_iter().flat_map(|it| &it.settings);
    let settings = Vec::from_iter(settings.filter_map(|it| it.flag.strip_prefix("--set ")));

    let row = format!(
        "{:8} {:32} {:>12} {:>14} {:>6} {:>8.1}  {}",
        answer.name(),
        shown_name(name),
        grouped(progress.distinct as u64),
        grouped(progress.generated as u64),
        progress.depth,
        progress.cpu.as_secs_f64(),
        settings.join(", "),
    );
    row.trim_end().to_owned()
}
