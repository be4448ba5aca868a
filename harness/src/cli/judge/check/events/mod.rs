//! `tribunal check --model raft`: checks the protocol events of several nodes together.

mod files;
mod reading;

use std::path::{Path, PathBuf};

use serde_json::json;
use tribunal_audit::log_patterns;
use tribunal_audit::server::built_in;
use tribunal_audit::stored_logs::LogPatterns;
use tribunal_checkers::properties::events::{ENTRY_EVENTS, EventChecker};
use tribunal_checkers::properties::property;
use tribunal_checkers::{Answer, Judgement, Verdict};
use tribunal_engine::conclude::verdict::Status;
use tribunal_engine::conclude::{Doubt, Findings, ledger};
use tribunal_engine::judge::Judged;
use tribunal_engine::judge::obligation::{Cause, Counts, EventSource, Need, Obligation, Row};
use tribunal_histories::History;
use tribunal_histories::protocol_events::Protocol;
use tribunal_report::directory::kept;
use tribunal_report::exit::{Exit, Failure, interrupted};
use tribunal_report::explanation::Explanation;
use tribunal_report::summary::events;
use tribunal_report::{Checked, Fact, Report, junit, pages};
use tribunal_session::files::outputs;
use tribunal_session::interrupt;
use tribunal_session::publish::Publisher;

use self::reading::Reading;
use super::options::Args;
use super::stored::{DECIDING_FLAGS, StoredCheck};
use crate::cli::Resolved;

/// The flags that apply only to protocol events.
pub(super) const FLAGS: [&str; 3] = ["patterns", "node-from", "accept-untested-groups"];

pub(super) fn run(protocol: Protocol, args: &Args, resolved: &Resolved) -> anyhow::Result<Exit> {
    check_flags(resolved)?;
    interrupt::listen()?;

    let patterns = match &args.patterns {
        Some(path) => log_patterns(path, protocol).map_err(Failure::usage)?,
        None => LogPatterns::default(),
    };

    let title = format!("check.{protocol}");
    let mut publisher = Publisher::begin(
        &args.report,
        &format!("check-{protocol}"),
        resolved,
        &args.files,
    );
    let (reading, verdict) = match judge(protocol, &patterns, args) {
        Ok(judged) => judged,
        Err(failure) if matches!(failure.exit, Exit::Unknown | Exit::Interrupted) => {
            return Ok(publisher.finish(
                Report::new(title, Status::Unknown, &failure.message),
                failure.exit,
            ));
        }
        Err(failure) => {
            store_error(publisher, &title, &failure);
            return Err(failure.into());
        }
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
        let (findings, hint) = findings(&reading, &patterns, args);
        let decision = findings.decide(&[]);
        publisher.conclusion = tribunal_report::json::limits(&decision);
        let headline = events::held(coverage).unwrap_or_else(|| "no violation".to_owned());
        let mut report = Report::of_decision(title, &decision, headline);
        report.add_events(coverage);
        report.facts.extend(hint);
        (report, publisher.path().map(Path::to_owned))
    };
    report.facts.extend(notes(&reading, &patterns));
    if let Some((stored, folder)) = stored.zip(folder) {
        kept(stored.write(&folder));
    }

    publish(publisher, report, &reading, &verdict, args)
}

fn publish(
    mut publisher: Publisher<'_>,
    mut report: Report<'_>,
    reading: &Reading,
    verdict: &Verdict,
    args: &Args,
) -> anyhow::Result<Exit> {
    let coverage = &reading.coverage;
    let checked = coverage.rules().filter(|(_, count)| *count > 0);
    report.checked = checked
        .map(|(rule, _)| Checked::of(rule.property))
        .collect();
    if let Some(page) = &args.html {
        outputs::write(
            page,
            outputs::PAGE,
            &pages::html::render(&report, &publisher.extra),
        )?;
        report.add_link("page", page.display());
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

    outputs::warn_unless_written(super::write_evidence(args, &[line]));
    Ok(exit)
}

/// Reads the files. Fails if they have no events, or an error in the instrumentation.
fn judge(
    protocol: Protocol,
    patterns: &LogPatterns,
    args: &Args,
) -> Result<(Reading, Verdict), Failure> {
    let (patterns, own) = (patterns.clone(), args.clone());
    let reading = args
        .allowance(args.budget)
        .run(move |allowance| reading::read(protocol, &patterns, &own, allowance))?;

    let verdict = Verdict::merge(
        protocol.name(),
        Judged::of_cluster(Some(&reading.monitor)).parts,
    );
    if let Judgement::Unknown { why, .. } = &verdict.judgement {
        return Err(Failure::usage(why));
    }
    if reading.stopped.is_some() || reading.logs.iter().any(|(_, events)| *events > 0) {
        return Ok((reading, verdict));
    }

    Err(Failure::usage(match &args.patterns {
        Some(path) => format!(
            "found no protocol events: no line matched the patterns of {}; check them, and the log level",
            path.display()
        ),
        None => format!(
            r#"found no protocol events; expected lines of text such as {{"tribunal":"{protocol}/1","event":"start"}}, or --patterns for a server's own lines"#
        ),
    }))
}

/// Writes an error to the run folder and to the JUnit file. The caller prints it.
fn store_error(mut publisher: Publisher<'_>, title: &str, failure: &Failure) {
    let why = failure.to_string();
    publisher.cases = Some(vec![junit::judged(title, Answer::Unknown, &why, "")]);
    publisher.json = Some(Vec::new());
    publisher.store(&mut Report::new(title, Status::Error, why), failure.exit);
}

/// Returns those of [`FLAGS`] that were given, as `check.json` stores them.
pub(super) fn deciding_flags(args: &Args, resolved: &Resolved) -> Vec<String> {
    let mut flags = Vec::new();
    if let Some(path) = &args.patterns {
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
    if args.accept_untested_groups {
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

/// Returns the evidence for a pass, and how to accept its gaps if that is possible.
fn findings(reading: &Reading, patterns: &LogPatterns, args: &Args) -> (Findings, Option<Fact>) {
    let mut rows = obligations(reading, patterns);
    let mut hint = None;
    match rows.iter_mut().find(|row| lacks_some_groups(row)) {
        Some(row) if args.accept_untested_groups => row.need = Need::Reported,
        Some(_) => {
            hint = Some(Fact::new(
                "note",
                "to accept such groups, add --accept-untested-groups",
            ))
        }
        None => {}
    }

    let findings = Findings::of_checks(reading.logs.iter().filter(|it| it.1 > 0).count());
    match &reading.stopped {
        Some(why) => (findings.doubting([Doubt::Incomplete(why.clone())]), hint),
        None => (findings.requiring(&rows), hint),
    }
}

/// Returns the obligations of a check: each file has events, and those of several nodes were compared.
fn obligations(reading: &Reading, patterns: &LogPatterns) -> Vec<Row> {
    let of_files = reading.logs.iter().map(|(log, events)| {
        let node = log.path.display().to_string();
        let remedy =
            "a node must show at least its `start`; leave a file out if it is not a node's output"
                .to_owned();
        Row::new(Obligation::NodeEvents { node }, Need::Required, *events)
            .or_because(Cause::Remedy(remedy))
    });

    let coverage = &reading.coverage;
    let has_patterns = !coverage.patterns.is_empty();
    let followers = reading.only_started.iter().filter(|_| {
        coverage.groups.len() <= usize::from(has_patterns) && (has_patterns || coverage.nodes == 1)
    });
    let mut counts = Counts::default();
    // The ledger compares the replicas of named groups itself.
    if coverage.groups.is_empty() {
        let nodes = Vec::from_iter(coverage.reporting.keys().chain(followers.clone()).cloned());
        ledger::replicas::count(coverage, &nodes, EventSource::Log, &mut counts);
    }

    let required = patterns.required.iter().cloned();
    // A node that has started, and never says that it leads, agrees with the one that does.
    let mut planned =
        Vec::from_iter((followers.count() == 0).then_some(Obligation::EventsCompared));
    planned.extend(required.map(|name| Obligation::EventProperty { name }));
    let mut rows = ledger::events::rows(Some(coverage), &planned, &counts);

    // If a pattern for entries finds none, it does not fit the log, and replicas may have diverged unseen.
    let is_missing = |regex: &str| {
        patterns
            .event_of(regex)
            .is_some_and(|it| ENTRY_EVENTS.contains(&it) && !coverage.events.contains_key(it))
    };
    for row in rows
        .iter_mut()
        .filter(|row| has_patterns && row.need == Need::Reported)
    {
        match &row.obligation {
            Obligation::EventPattern { regex } if is_missing(regex) => row.need = Need::Required,
            Obligation::NodeEntries {
                event: Some(event), ..
            } if ENTRY_EVENTS.contains(&&**event) => row.need = Need::Required,
            _ => {}
        }
    }
    of_files.chain(rows).collect()
}

/// Returns whether a row says that some groups lack evidence, but not all.
fn lacks_some_groups(row: &Row) -> bool {
    row.obligation == Obligation::EventGroups
        && row.need == Need::Required
        && !row.is_met()
        && row.count > 0
}

/// Returns what a user should know about how the files were read.
fn notes(reading: &Reading, patterns: &LogPatterns) -> Vec<Fact> {
    let coverage = &reading.coverage;
    let mut notes = Vec::from_iter(reading.notes.iter().map(String::as_str));
    let started = format!(
        "only a start was found for {}",
        reading.only_started.join(", ")
    );

    if reading.monitor.violation().is_none() {
        notes.extend((!reading.only_started.is_empty()).then_some(&*started));
    } else if coverage.groups.is_empty() && !coverage.patterns.is_empty() {
        notes.push("all lines were read as one consensus group; if there are several, the patterns must capture `group`");
    }
    if reading.monitor.violation().is_some() && !coverage.patterns.is_empty() {
        notes.push("if the cluster's storage was formatted again between two starts, check only the lines after that");
    }
    if reading.logs.len() == 1 && coverage.nodes + reading.only_started.len() == 1 {
        notes.push(r"all lines were read as one node's; if they name several, add --node-from with a regular expression, such as 'host=(\w+)'");
    }
    if patterns.has_dump {
        notes.push("the subject's `dump` and `require` apply only to audits");
    }
    notes.into_iter().map(|it| Fact::new("note", it)).collect()
}
