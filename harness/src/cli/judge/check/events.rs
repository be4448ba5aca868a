//! `tribunal check --model raft`: checks the protocol events of several nodes together.

use std::path::{Path, PathBuf};

use serde_json::json;
use tribunal_audit::log_check::{LogCheck, Reading, findings, notes};
use tribunal_audit::server::built_in;
use tribunal_checkers::properties::events::EventChecker;
use tribunal_checkers::properties::property;
use tribunal_checkers::{Answer, Verdict};
use tribunal_engine::conclude::verdict::Status;
use tribunal_histories::History;
use tribunal_histories::protocol_events::Protocol;
use tribunal_report::directory::kept;
use tribunal_report::exit::{Exit, Failure, interrupted};
use tribunal_report::explanation::Explanation;
use tribunal_report::summary::events;
use tribunal_report::{Checked, Fact, Report, pages};
use tribunal_session::files::outputs;
use tribunal_session::interrupt;
use tribunal_session::publish::Publisher;

use super::Args;
use super::stored::{DECIDING_FLAGS, StoredCheck};
use crate::cli::Resolved;

/// The flags that apply only to protocol events.
pub(super) const FLAGS: [&str; 3] = ["patterns", "node-from", "accept-untested-groups"];

pub(super) fn run(protocol: Protocol, args: &Args, resolved: &Resolved) -> anyhow::Result<Exit> {
    check_flags(resolved)?;
    interrupt::listen()?;

    let mut check = LogCheck::new(protocol, args.files.clone(), args.logs.clone())?;
    (check.sort, check.is_quiet) = (args.sort, args.report.quiet);

    let title = format!("check.{protocol}");
    let mut publisher = Publisher::begin(
        &args.report,
        &format!("check-{protocol}"),
        resolved,
        &args.files,
    );
    let (reading, verdict) = match check.run(&args.allowance(args.budget)) {
        Ok(judged) => judged,
        Err(failure) if matches!(failure.exit, Exit::Unknown | Exit::Interrupted) => {
            return Ok(publisher.finish(
                Report::new(title, Status::Unknown, &failure.message),
                failure.exit,
            ));
        }
        Err(failure) => return Err(failure.into()),
    };

    let (coverage, files) = (&reading.coverage, reading.files());
    let history = History::default();
    let stored = StoredCheck::of(
        if reading.has_folders() {
            &args.files
        } else {
            &files
        },
        args,
    );
    let (mut report, folder) = if verdict.answer() == Answer::Invalid {
        let mut failure = Explanation::of(&history, &verdict, None);
        failure
            .links
            .extend(stored.iter().map(|it| Fact::new("reproduce", it.command())));
        let folder = publisher.add_failure(&failure);
        publisher.write_failure(&mut failure, None, None);

        let mut report = Report::of_failure(title, failure);
        report.statistics = events::facts(coverage);
        (report, folder)
    } else {
        let (findings, hint) = findings(&reading, &check);
        let decision = findings.decide(&[]);
        publisher.conclusion = tribunal_report::json::limits(&decision);
        let headline = events::held(coverage).unwrap_or_else(|| "no violation".to_owned());
        let mut report = Report::of_decision(title, &decision, headline);
        report.add_events(coverage);
        report.facts.extend(hint);
        (report, publisher.path().map(Path::to_owned))
    };
    report.facts.extend(notes(&reading, &check));
    if report.status.answer() == Answer::Valid {
        report.facts.push(tribunal_check::coverage::next());
    }
    if let Some((stored, folder)) = stored.zip(folder) {
        kept(stored.write(&folder));
    }

    Ok(publish(publisher, report, &reading, &verdict, args))
}

fn publish(
    mut publisher: Publisher<'_>,
    mut report: Report<'_>,
    reading: &Reading,
    verdict: &Verdict,
    args: &Args,
) -> Exit {
    let coverage = &reading.coverage;
    let checked = coverage.rules().filter(|(_, count)| *count > 0);
    report.checked = checked
        .map(|(rule, _)| Checked::of(rule.property))
        .collect();
    if let Some(page) = &args.html {
        let text = pages::html::render(&report, &publisher.extra);
        if outputs::defer_error(outputs::write(page, outputs::PAGE, &text)).is_some() {
            report.add_link("page", page.display());
        }
    }

    let line = json_line(&reading.files(), &report, reading);
    publisher.json = Some(vec![line.clone()]);
    publisher.conclusion["protocol_events"] = json!(coverage);
    let exit = if interrupted() {
        Exit::Interrupted
    } else {
        verdict.answer().into()
    };
    let exit = publisher.finish(report, exit);

    outputs::defer_error(super::write_evidence(args, &[line]));
    exit
}

/// Returns those of [`FLAGS`] that were given, as `check.json` stores them.
pub(super) fn deciding_flags(args: &Args, resolved: &Resolved) -> Vec<String> {
    let mut flags = Vec::new();
    if let Some(path) = &args.logs.patterns {
        // A replay may run in another folder.
        let is_built_in = path.to_str().and_then(built_in::patterns).is_some();
        let path = match std::path::absolute(path) {
            Ok(absolute) if !is_built_in => absolute,
            _ => path.clone(),
        };
        flags.push(format!("--patterns={}", path.display()));
    }
    if let Some(setting) = resolved.flags.get("node-from") {
        flags.push(format!("--node-from={}", setting.value));
    }
    if args.logs.accept_untested_groups {
        flags.push("--accept-untested-groups".to_owned());
    }
    flags
}

fn check_flags(resolved: &Resolved) -> Result<(), Failure> {
    let for_histories = DECIDING_FLAGS
        .iter()
        .chain(&["negative-balances", "follow", "cycle"]);
    if let Some(flag) = for_histories
        .filter(|flag| !["model", "sort", "max-memory"].contains(flag))
        .find(|flag| resolved.is_typed(flag))
    {
        return Err(Failure::usage(format!(
            "--{flag} applies to histories, not to protocol events; remove it"
        )));
    }
    Ok(())
}

fn json_line(files: &[PathBuf], report: &Report<'_>, reading: &Reading) -> String {
    let failure = report.failures.first();
    let line = json!({
        "tribunal": "check-events",
        "version": 1,
        "files": Vec::from_iter(files.iter().map(|file| file.display().to_string())),
        "answer": report.status.answer(),
        "headline": report.headline,
        "violated": failure.and_then(|it| property(&it.property)).map(|info| info.name),
        "because": failure.map(|it| &it.reasons),
        "logs": failure.and_then(|it| it.verdict.log_diagram()),
        "group": reading.monitor.events().and_then(EventChecker::group),
        "protocol_events": reading.coverage,
    });
    line.to_string()
}
