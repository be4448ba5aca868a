//! Renders conclusions and findings as JSON. The fields in `docs/reference/output.md` are part of the interface.

use std::path::Path;

use serde_json::{Value, json};
use tribunal_engine::conclude::{Conclusion, Decision, Doubt};
use tribunal_engine::investigate::finding::{Finding, Replay};
use tribunal_engine::judge::anomaly::involved;
use tribunal_engine::judge::obligation::Obligation;
use tribunal_engine::run::events::Timeline;
use tribunal_engine::search::guide::Searched;

use crate::explanation::{Explanation, replay_command};
use crate::summary::never_seen;
use crate::{summary, timeline};

/// Returns the statistics of a search, and what it has measured.
pub fn search(searched: &Searched) -> Value {
    json!({
        "branches": searched.branches,
        "features": searched.features(),
        "warm_runs": searched.warm_runs,
        "shared_operations": searched.shared_operations,
        "untried_faults": searched.faults.untried(),
        "timers_us": searched.faults.timers_us,
        "longest_outages": searched.faults.outages,
        "warm_ups": Vec::from_iter(searched.profiles.iter().map(|it| it.1)),
    })
}

/// Renders an event of a timeline.
pub fn step(timeline: &Timeline, index: usize) -> Value {
    let event = &timeline.events[index];
    json!({
        "event": "step",
        "step": index + 1,
        "at_ns": event.at_ns,
        "kind": event.kind.group(),
        "place": event.lane.map(|lane| timeline.name(lane)),
        "to": event.to.map(|lane| timeline.name(lane)),
        "text": timeline::text(timeline, event),
        "delivery": timeline::fate(timeline, index),
        "is_recurring": event.is_heartbeat,
        "is_failure": timeline.failure == Some(index),
    })
}

/// Renders the conclusion of a sweep. `what` describes its runs.
pub fn conclusion(conclusion: &Conclusion, what: &str) -> Value {
    let (subjects, decision) = (&conclusion.subjects, &conclusion.decision);
    let evidence = &conclusion.totals.evidence;
    let bugs = subjects.iter().take(1).flat_map(|subject| &subject.bugs);
    let mut json = json!({
        "answer": conclusion.answer(),
        "headline": summary::headline(conclusion),
        "nondeterministic": conclusion.is_nondeterministic(),
        "internal": conclusion.has_unexpected_panic(),
        "reasons": Vec::from_iter(decision.doubts().iter().map(summary::reason)),
        "untested": Vec::from_iter(conclusion.untested.iter().cloned().chain(decision.tolerated()).map(|it| untested(&it))),
        "omissions": omissions(decision),
        "obligations": conclusion.ledger,
        "never_seen": {
            "faults": never_seen::faults(conclusion),
            "situations": never_seen::situations(conclusion),
        },
        "effects": evidence.effects,
        "error_lines": evidence.error_lines,
        "refused": conclusion.refused,
        "accepted": decision.accepted(),
        "finish": conclusion.finish,
        "what": what,
        "plain_checkers": conclusion.plain_checkers(),
        "bugs": Vec::from_iter(bugs.map(|bug| bug.id)),
        "elapsed_ms": u64::try_from(conclusion.elapsed.as_millis()).unwrap_or(u64::MAX),
        "totals": conclusion.totals,
    });

    let doubts = decision.all_doubts().into_iter();
    let advice = doubts.filter_map(|doubt| match doubt {
        Doubt::Omitted(omission) => omission.advice.as_deref().cloned(),
        _ => None,
    });
    json["advice"] = json!(Vec::from_iter(advice.chain(conclusion.declaration())));

    if let Some(disabled) = conclusion.disabled_faults() {
        json["disabled_faults"] = json!(disabled.names);
    }
    if let Some(coverage) = &evidence.events {
        json["protocol_events"] = json!(coverage);
    }
    if !evidence.fresh_copies.is_empty() {
        json["fresh_copies"] = json!(evidence.fresh_copies);
    }
    if !evidence.client_errors.is_empty() {
        json["client_errors"] = json!(evidence.client_errors);
    }
    if let Some(levels) = &evidence.isolation {
        json["isolation"] = json!({
            "requested": levels.requested,
            "promised": Vec::from_iter(levels.promised.all().iter().map(ToString::to_string)),
            "satisfied": Vec::from_iter(levels.satisfied.iter().map(ToString::to_string)),
        });
    }
    if !evidence.assertions.is_empty() {
        json["assertions"] = json!(evidence.assertions);
    }
    json
}

/// Renders what limits a verdict, in the fields that a [`conclusion`] has for it.
pub fn limits(decision: &Decision) -> Value {
    json!({
        "reasons": Vec::from_iter(decision.doubts().iter().map(summary::reason)),
        "untested": Vec::from_iter(decision.tolerated().map(|it| untested(&it))),
        "omissions": omissions(decision),
        "accepted": decision.accepted(),
    })
}

fn omissions(decision: &Decision) -> Vec<Value> {
    let all = decision.all_doubts();
    let omissions = all.iter().filter_map(|doubt| match doubt {
        Doubt::Omitted(omission) => Some(json!(omission)),
        Doubt::Unmet(unmet) => Some(json!({ "kind": "unmet", "unmet": unmet })),
        _ => None,
    });
    omissions.collect()
}

/// Renders something that was not tested. Programs identify a property by its code.
pub fn untested(doubt: &Doubt) -> String {
    if let Doubt::Unmet(unmet) = doubt
        && let Obligation::ClusterProperty { id, .. } = unmet.obligation()
    {
        return id.clone();
    }
    summary::untested(doubt)
}

/// Renders a finding whose files are in `folder`.
pub fn finding(finding: &Finding, explanation: &Explanation<'_>, folder: &Path) -> Value {
    let (run, history) = (&finding.run, &finding.history);
    let record = if finding.trace.is_some() {
        json!({ "trace": folder.join("trace.jsonl").to_string_lossy() })
    } else {
        json!({ "history": folder.join("history.jsonl").to_string_lossy() })
    };
    let replays = match finding.replay {
        Replay::Identical => Some(true),
        Replay::Different(_) => Some(false),
        Replay::NotTried | Replay::Impossible => None,
    };

    let wrong = finding.anomaly.wrong_operation();
    let operations = involved(history, &finding.verdict)
        .into_iter()
        .filter_map(|invoked| history.operation(invoked));
    let operations = operations.map(|operation| {
        json!({
            "invoked": operation.invoked,
            "returned": operation.returned,
            "client": operation.process.to_string(),
            "f": history.function(operation.function),
            "key": history.value(operation.key),
            "input": history.value(operation.input),
            "output": history.value(operation.output),
            "is_wrong": wrong == Some(operation.invoked),
        })
    });
    let faults = finding.faults().into_iter();
    let faults = faults.map(|fault| json!({ "kind": fault.kind, "what": fault.what, "began": fault.began, "ended": fault.ended }));

    json!({
        "fingerprint": explanation.id,
        "protocol": finding.subject.name,
        "workload": finding.subject.workload().name,
        "bugs": Vec::from_iter(finding.subject.bugs.iter().map(|bug| bug.id)),
        "violated": run.violated,
        "kind": finding.anomaly.kind(),
        "symptom": finding.symptom.to_string(),
        "needs": finding.needs.as_ref().map(|needs| &needs.0),
        "operations": Vec::from_iter(operations),
        "nodes": Vec::from_iter(finding.nodes().iter().map(|node| node.index())),
        "faults": Vec::from_iter(faults),
        "sentence": explanation.headline(),
        "because": Vec::from_iter(explanation.reasons.iter().chain(&explanation.details)),
        "sql": explanation.sql(),
        "seed": run.seed,
        "digest": run.digest,
        "seeds": finding.seeds,
        "shrinking": finding.shrinking,
        "smaller": finding.smaller,
        "odds": finding.timeline.as_ref().map(|timeline| &timeline.odds),
        "stderr": finding.artifacts.logs.as_deref().map(Path::to_string_lossy),
        "replays": replays,
        "table": crate::table::of_finding(finding),
        "record": record,
        "replay_command": replay_command(finding, folder),
        "seed_command": finding.command,
    })
}
