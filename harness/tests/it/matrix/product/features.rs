//! One function for each feature of the product. Each also checks that its feature was in effect.

use std::fs;

use super::project::Project;
use crate::matrix::cell::{Outcome, Verdict};
use crate::matrix::subjects::server::{compose_arguments, run_pytest};

const REGRESSIONS: &str = "tribunal-regressions.txt";

/// Far more seeds than fit into the budget.
const SHORT_BUDGET: &str = "--seeds=0..1000 --budget=200ms";

/// Runs an ordinary audit. This also shows that the other cells can recognise the mistake in a run's files.
pub(super) fn plain(project: &Project) -> Option<Outcome> {
    let outcome = project.audit("");
    let is_invalid = outcome.verdict == Verdict::Invalid;
    assert_eq!(is_invalid, project.shows_mistake(), "{}", outcome.text);
    Some(outcome)
}

/// Accepts the failure of a server that has only the mistake `known`.
fn accept(project: &Project, known: &str, changes: &str) -> Option<()> {
    project.install(known);
    if project.audit(changes).verdict != Verdict::Invalid {
        return None;
    }
    project.succeed("keep --accept known");
    project.forget_runs();
    Some(())
}

/// Audits a server with these mistakes, and requires that the audit has read the accepted failure.
fn audit_with_accepted(project: &Project, mistakes: &str) -> Outcome {
    project.install(mistakes);
    let outcome = project.audit("--nearby-runs=1");

    let verdict = project.place.json("verdict.json");
    let entry = &verdict["conclusion"]["regressions"][0];
    assert_eq!(entry["accepted"], "known", "{}", outcome.text);
    outcome
}

/// Accepts a mistake that needs no fault, and that the server then makes in the same runs as its other one.
fn beside_accepted(project: &Project, known: &str) -> Option<Outcome> {
    accept(project, known, "--faults=none --time-limit=1")?;
    let outcome = audit_with_accepted(project, &format!("{known},{}", project.version()));
    let was_made = project.has_printed(&format!("made the mistake {known}"));
    was_made.then_some(outcome)
}

pub(super) fn accepted_line(project: &Project) -> Option<Outcome> {
    beside_accepted(project, "known-line")
}

pub(super) fn accepted_assertion(project: &Project) -> Option<Outcome> {
    beside_accepted(project, "known-assertion")
}

pub(super) fn accepted_loss(project: &Project) -> Option<Outcome> {
    beside_accepted(project, "known-lost")
}

/// Accepts a repeated ticket after a pause, which must not excuse one after any other fault.
pub(super) fn accepted_duplicate(project: &Project) -> Option<Outcome> {
    accept(
        project,
        "pause",
        "--faults=pause --shrink=on --shrink-runs=4",
    )?;
    let entry = project.place.read(REGRESSIONS);
    assert!(entry.contains("needs delay"), "{entry}");

    Some(audit_with_accepted(project, project.version()))
}

/// Lets the broken server fail. For the twin, the mistake is then fixed.
fn find_failure(project: &Project) -> Option<()> {
    // The runs near a failure end at the first that fails, so only the twin would make all of them.
    if !project.is_broken {
        project
            .place
            .write("tribunal.toml", "profile.default.nearby-runs = 2");
    }

    project.install(project.mistake.name);
    let verdict = project.audit("").verdict;
    project.install(project.version());
    (verdict == Verdict::Invalid).then_some(())
}

/// Keeps the failure, and audits nothing else. The subject file has this name by then.
fn run_kept(project: &Project, file: &str, changes: &str) -> Option<Outcome> {
    find_failure(project)?;
    project.succeed("keep");
    let folder = project.place.path();
    fs::rename(folder.join("subject.toml"), folder.join(file)).unwrap();

    let flags = project.flags(&format!("--runs=0 {changes}"));
    let outcome = project.run(&format!("audit {file} {flags}"));
    let verdict = project.place.json("verdict.json");
    let entry = &verdict["conclusion"]["regressions"][0];
    assert!(
        entry["id"].is_string(),
        "the kept failure is not listed:\n{}",
        outcome.text
    );
    Some(outcome)
}

pub(super) fn kept(project: &Project) -> Option<Outcome> {
    run_kept(project, "subject.toml", "")
}

pub(super) fn kept_after_edit(project: &Project) -> Option<Outcome> {
    run_kept(project, "renamed.toml", "--clients=4")
}

pub(super) fn replay(project: &Project) -> Option<Outcome> {
    find_failure(project)?;
    Some(project.run("replay"))
}

fn run_campaign(project: &Project, changes: &str) -> Outcome {
    let flags = project.flags(changes);
    project.succeed(&format!(
        "campaign plan plan --shards 2 -- audit subject.toml {flags}"
    ));
    project.succeed("campaign run-shard plan 0");
    project.succeed("campaign run-shard plan 1");

    // The merged report only lists a failure. Its command must lead to the details.
    let mut merged = project.run("campaign merge plan");
    if merged.verdict == Verdict::Invalid {
        let mut lines = merged.text.lines();
        let link = lines.find_map(|line| line.trim().strip_prefix("reproduce"));
        let (_, arguments) = link
            .and_then(|it| it.trim().split_once(' '))
            .expect(&merged.text);
        let details = project.run(&format!("{arguments} --shrink=off"));
        merged.text += &details.text;
    }
    merged
}

pub(super) fn campaign(project: &Project) -> Option<Outcome> {
    // A shard keeps no logs, so an audit shows whether the first seed makes the mistake.
    if project.is_broken {
        find_failure(project)?;
    }
    Some(run_campaign(
        project,
        &format!("--seeds={}..+2", project.batch),
    ))
}

/// Puts the issuer into a group without clients, behind a group of relays.
pub(super) fn groups(project: &Project) -> Option<Outcome> {
    let nodes = project.mistake.nodes;
    let subject = project.place.read("subject.toml");
    let command = subject.lines().find(|line| line.starts_with("command"))?;

    // A relay takes faults only if the mistake needs that, because it would draw them away from the issuer.
    let (relays, faults) = (1.max(nodes - 1), nodes > 1);
    project.edit(&format!("nodes = {nodes}\n"), "");
    project.edit("[node]", "[group.issuer]");
    project.edit(
        "[client]",
        &format!("[group.relay]\ncount = {relays}\nfaults = {faults}\n{command}\n\n[client]\non = 'relay'"),
    );

    let outcome = project.audit("");
    assert!(outcome.text.contains("relay"), "{}", outcome.text);
    Some(outcome)
}

/// Runs services that exit at their first start, so that nothing works without the restart policy.
pub(super) fn compose(project: &Project) -> Option<Outcome> {
    let mistakes = format!("give-up,{}", project.version());
    let subject = compose_arguments(&mistakes, project.mistake.nodes);
    let outcome = project.run(&format!(
        "audit {subject} --set restart=always {}",
        project.flags("")
    ));
    project.has_printed("giving up").then_some(outcome)
}

/// Runs nodes of a subject file that exit at their first start.
pub(super) fn restart_policy(project: &Project) -> Option<Outcome> {
    project.install(&format!("give-up,{}", project.version()));
    project.edit("[node]", "[node]\nrestart = 'on-failure'");
    let outcome = project.audit("");
    project.has_printed("giving up").then_some(outcome)
}

pub(super) fn real_time(project: &Project) -> Option<Outcome> {
    let flags = project.flags("").replace("--virtual-time", "--real-time");
    let outcome = project.run(&format!("audit subject.toml {flags}"));
    outcome.text.contains("real time").then_some(outcome)
}

/// Upgrades to the broken version. A short run upgrades only some nodes of a cluster, so there both versions are broken.
pub(super) fn upgrade(project: &Project) -> Option<Outcome> {
    let new = project.version();
    project.install(if project.mistake.nodes == 1 {
        "none"
    } else {
        new
    });

    let subject = project.place.read("subject.toml");
    let command = subject.lines().find(|line| line.starts_with("command"))?;
    let upgraded = command.replace("{mistake}", &format!("upgraded,{new}"));
    project.edit(command, &format!("{command}\nupgrade.{upgraded}"));

    let faults = format!("upgrade,{}", project.mistake.faults).replace(",none", "");
    let outcome = project.audit(&format!("--faults={faults} --time-limit=8"));
    project
        .has_printed("started with upgraded")
        .then_some(outcome)
}

pub(super) fn down_max(project: &Project) -> Option<Outcome> {
    project.edit("[faults]", "[faults]\ndown_max = 1");
    Some(project.audit(""))
}

pub(super) fn tolerates(project: &Project) -> Option<Outcome> {
    project.edit("[faults]", "[faults]\ntolerates = 'minority'");
    Some(project.audit(""))
}

/// Lets a relay join and leave. The members are the files in a folder.
pub(super) fn membership(project: &Project) -> Option<Outcome> {
    let nodes = project.mistake.nodes;
    let tables = r#"
        setup.command = ["sh", "-c", "mkdir members; cd members; touch $(echo {members as NODE} | tr , ' ')"]
        [membership]
        spares = 1
        list.command = ["ls", "../members"]
        add.command = ["touch", "../members/{member}"]
        remove.command = ["rm", "-f", "../members/{member}"]"#;
    project.edit(
        &format!("nodes = {nodes}"),
        &format!("nodes = {}{tables}", nodes + 1),
    );

    let faults = format!("membership:add,{}", project.mistake.faults).replace(",none", "");
    let outcome = project.audit(&format!("--faults={faults}"));
    project
        .has_printed(&format!("add n{} at", nodes + 1))
        .then_some(outcome)
}

/// Lets an operator restart all nodes after the mistake's faults, or after pauses if it needs none.
pub(super) fn bootstrap(project: &Project) -> Option<Outcome> {
    let fault = project.mistake.faults.replace("none", "pause");
    let family = fault.split(':').next()?;
    let table = "[bootstrap]\ncommand = ['echo', 'bootstrapped']\noffline = true";
    project.edit(
        "[faults]",
        &format!("{table}\n[faults]\nneeds_operator = ['{family}']"),
    );

    let outcome = project.audit(&format!("--faults={fault}"));
    // A failed assertion ends the run before that.
    (project.has_printed("bootstrapped") || project.shows_mistake()).then_some(outcome)
}

/// Requires that a test whose budget has ended is not valid, even if no run has made the mistake.
fn out_of_time(outcome: Outcome) -> Option<Outcome> {
    assert_ne!(
        outcome.verdict,
        Verdict::Valid,
        "most seeds have not run:\n{}",
        outcome.text
    );
    Some(outcome)
}

pub(super) fn budget(project: &Project) -> Option<Outcome> {
    out_of_time(project.audit(SHORT_BUDGET))
}

pub(super) fn campaign_budget(project: &Project) -> Option<Outcome> {
    out_of_time(run_campaign(project, SHORT_BUDGET))
}

pub(super) fn pytest(project: &Project) -> Option<Outcome> {
    let outcome = run_pytest(&project.place, &project.flags(""));
    assert_ne!(outcome.verdict, Verdict::Refused, "{}", outcome.text);
    Some(outcome)
}
