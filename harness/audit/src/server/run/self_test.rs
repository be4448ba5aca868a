//! `tribunal audit --self-test`: runs the negative controls, and reports which were caught.

use std::fs;
use std::ops::{ControlFlow, Range};
use std::path::Path;

use serde::Serialize;
use serde_json::json;
use tribunal_checkers::Answer;
use tribunal_engine::conclude::{Doubt, Findings};
use tribunal_engine::judge::obligation::{Cause, Obligation, Unmet};
use tribunal_engine::run::coverage::Topic;
use tribunal_engine::search::sweep::{self, Sweep};
use tribunal_engine::subject::{Subject, erased};
use tribunal_engine::util::quantity::counted;
use tribunal_report::directory::kept;
use tribunal_report::exit::{Exit, Failure, INTERRUPTED, interrupted};
use tribunal_report::explain::violation_label;
use tribunal_report::progress::Progress;
use tribunal_report::{NEXT, Report, summary};
use tribunal_session::Invocation;
use tribunal_session::interrupt::{self, unless_interrupted};
use tribunal_session::parallel::audit_jobs;
use tribunal_session::publish::Publisher;

use crate::clock::Clock;
use crate::server::self_test::{Control, Outcome, Reason, Trial};
use crate::server::{Audit, Options, Plan};
use crate::world::{AuditInput, in_virtual_time};

/// How many seeds each control gets by default.
const SEEDS: u64 = 4;

/// The subfolders of the run folder for the runs in progress, and for one that failed without a planted bug.
const SCRATCH: &str = "scratch";
const UNMODIFIED: &str = "unmodified";

#[derive(Serialize)]
struct Row {
    workload: &'static str,
    control: Control,
    #[serde(skip_serializing_if = "Option::is_none")]
    group: Option<String>,
    #[serde(flatten)]
    outcome: Outcome,
}

/// Runs the trials of a self-test.
struct Trials<'a> {
    plans: &'a [Plan],
    /// The subject of each plan.
    subjects: Vec<&'a dyn Subject>,
    options: sweep::Options,
    folder: &'a Path,
    runs: u64,
}

impl Trials<'_> {
    /// Runs the controls of each workload, until the user interrupts.
    fn run_all(&mut self, is_quiet: bool) -> Vec<Row> {
        let plans: Vec<_> = self
            .plans
            .iter()
            .filter(|plan| plan.trial == Some(Trial::Plain))
            .collect();
        let progress = Progress::towards(0, is_quiet);
        let (mut rows, seeds) = (Vec::new(), self.options.seeds.clone());
        for plan in plans {
            let workload = plan.workload.name;
            let plain = self.run(
                workload,
                Trial::Plain,
                seeds.start..seeds.start.saturating_add(1),
            );
            let mut caught = Vec::new();
            for control in plan.controls() {
                let outcome = plan.try_control(
                    control,
                    seeds.clone(),
                    &plain,
                    &caught,
                    &mut |trial, seeds| self.run(workload, trial, seeds),
                );
                if interrupted() {
                    break;
                }
                if matches!(outcome, Outcome::Caught { .. }) {
                    caught.push(control);
                }

                let row = Row {
                    workload,
                    control,
                    group: plan.group_of_control(control).map(str::to_owned),
                    outcome,
                };
                progress.say(&format!("{}: {}", name(&row), label(&row.outcome)));
                rows.push(row);
            }
        }
        progress.finish();
        rows
    }

    /// Runs some seeds of a trial. Nothing remains of a run with a planted bug, so it cannot be taken for a finding.
    fn run(&mut self, workload: &str, trial: Trial, seeds: Range<u64>) -> Sweep {
        let is_wanted = |plan: &Plan| (plan.workload.name, plan.trial) == (workload, Some(trial));
        let subject = self.subjects[self
            .plans
            .iter()
            .position(is_wanted)
            .expect("each trial has a plan")];
        let options = sweep::Options {
            seeds,
            ..self.options.clone()
        };
        let swept = sweep::sweep(&[subject], &options, &INTERRUPTED, &mut |_, _| {
            ControlFlow::Continue(())
        });
        self.runs += swept.totals.runs;

        let (scratch, unmodified) = (self.folder.join(SCRATCH), self.folder.join(UNMODIFIED));
        let is_planted = matches!(trial, Trial::Planted(_) | Trial::ForgedDuplicates);
        let is_evidence = !is_planted && swept.totals.answer() != Answer::Valid;
        if scratch.exists() {
            let cleared = if is_evidence && !unmodified.exists() {
                fs::rename(&scratch, unmodified)
            } else {
                fs::remove_dir_all(&scratch)
            };
            kept(cleared.map_err(Failure::cannot("remove", &scratch)));
        }
        swept
    }
}

impl Options {
    pub(super) fn run_self_test(
        &self,
        audit: &Audit,
        plans: Vec<Plan>,
        input: Option<&AuditInput>,
        clock: &Clock,
        invocation: &Invocation,
    ) -> anyhow::Result<Exit> {
        interrupt::listen()?;
        // A number of runs from a profile is meant for searches.
        let mut seeds = self.seeds.clone();
        seeds.runs = None;

        let options = sweep::Options {
            jobs: if clock.is_real() {
                1
            } else {
                audit_jobs(self.jobs)
            },
            until: Some(Answer::Invalid),
            ..seeds.sweep(SEEDS, clock.wall_timeout(audit.run_limit()), &self.verdict)?
        };
        let title = format!("self-test-{}", audit.settings.name);
        let mut publisher = Publisher::begin(&self.verdict, &title, invocation, &[]);
        let why = "a self-test needs a run folder; choose a writable one with `--out-dir`";
        let folder = &publisher.path().ok_or(Failure::io(why))?.to_owned();

        let scratch = folder.join(SCRATCH);
        let plans = &super::in_folder(plans, &scratch);
        let worlds =
            input.map(|it| in_virtual_time(it, plans.clone(), &scratch, audit.run_limit()));
        let subjects = worlds
            .as_ref()
            .map_or_else(|| erased(plans), |it| erased(it));
        let mut trials = Trials {
            plans,
            subjects,
            options,
            folder,
            runs: 0,
        };
        let rows = trials.run_all(self.verdict.quiet);

        let mut report = report(title, &rows, folder, &self.verdict.accept_untested);
        let ran = format!(
            "{}: {}",
            counted(trials.runs, "run"),
            audit.describe(plans, clock)
        );
        report.add_fact("ran", ran);
        if folder.join(UNMODIFIED).exists() {
            report.add_link("logs", folder.join(UNMODIFIED).display());
        }

        publisher.runs = trials.runs;
        publisher.conclusion = json!({ "controls": rows });
        let exit = unless_interrupted(report.status);
        Ok(publisher.finish(report, exit))
    }
}

/// Returns the verdict on the test, and a line for each control. It is enough if one workload catches a control.
fn report<'a>(title: String, rows: &[Row], folder: &Path, accepted: &[Topic]) -> Report<'a> {
    if let Some(why) = shared_obstacle(rows).filter(|_| !interrupted()) {
        let moved = |name| {
            format!(
                "/{}/{name}/",
                folder.file_name().unwrap_or_default().display()
            )
        };
        let why = why.replace(&moved(SCRATCH), &moved(UNMODIFIED));
        let doubt = Doubt::Incomplete(format!("the self-test could not run: {why}"));
        return Report::of_decision(
            title,
            &Findings::of_checks(0).doubting([doubt]).decide(accepted),
            "",
        );
    }

    let is_caught = |control| {
        rows.iter()
            .any(|row| row.control == control && matches!(row.outcome, Outcome::Caught { .. }))
    };
    let mut applicable: Vec<&Row> = Vec::new();
    for row in rows {
        let is_new = applicable.iter().all(|it| it.control != row.control);
        if is_new && !matches!(row.outcome, Outcome::NotApplicable { .. }) {
            applicable.push(row);
        }
    }
    let (caught, open): (Vec<&Row>, Vec<&Row>) =
        applicable.iter().partition(|row| is_caught(row.control));

    let mut doubts = Vec::new();
    if interrupted() {
        doubts.push(Doubt::Incomplete("not all controls were run".to_owned()));
    }
    // One sentence names all controls that prevent a pass, and another those that the user has waived.
    let (waived, required): (Vec<&Row>, Vec<&Row>) = open
        .iter()
        .partition(|row| accepted.contains(&topic(row.control)));
    doubts.extend([required, waived].iter().filter_map(|it| not_caught(it)));
    // Nodes that are down make operations fail, which does not show that a checker can.
    let is_outage = |row: &&Row| matches!(row.control, Control::NodesDown | Control::IdleGroup(_));
    if caught.iter().all(is_outage) {
        doubts.push(Doubt::Incomplete(
            "no checker caught a planted bug".to_owned(),
        ));
    }

    let applicable = counted(applicable.len() as u64, "applicable control");
    let headline = format!("the test caught {} of {applicable}", caught.len());
    let mut report = Report::of_decision(
        title,
        &Findings::of_checks(caught.len())
            .doubting(doubts)
            .decide(accepted),
        headline,
    );
    let has_several_workloads = rows.iter().any(|row| row.workload != rows[0].workload);
    for row in rows {
        let mut what = name(row);
        if has_several_workloads {
            what += &format!(" ({})", row.workload);
        }
        report.add_fact(label(&row.outcome), format!("{what}: {}", details(row)));
    }
    if report.status.answer() == Answer::Valid {
        report.add_fact(
            NEXT,
            "run the audit without --self-test, which does not judge your system",
        );
    }
    report
}

/// Returns why the run without a planted bug has no verdict, if that has prevented every control.
fn shared_obstacle(rows: &[Row]) -> Option<&str> {
    let reasons = rows.iter().map(|row| match &row.outcome {
        Outcome::Inconclusive {
            reason: Reason::Undecided(why),
        } => Some(why.as_str()),
        _ => None,
    });
    reasons.collect::<Option<Vec<_>>>()?.first().copied()
}

/// Returns the doubt about controls that no workload has caught, if there are any.
fn not_caught(rows: &[&Row]) -> Option<Doubt> {
    let topic = topic(rows.first()?.control);
    let names: Vec<_> = rows.iter().map(|row| name(row)).collect();
    let text = format!("the test did not catch: {}", names.join(", "));
    let unmet = Unmet::new(Obligation::Controls { topic }, Cause::Explained(text));
    Some(Doubt::Unmet(unmet))
}

/// Returns the topic under which `--accept-untested` waives a control.
fn topic(control: Control) -> Topic {
    match control {
        Control::IdleGroup(_) => Topic::Nodes,
        _ if control.is_about_disks() => Topic::Faults,
        _ => Topic::Operations,
    }
}

fn name(row: &Row) -> String {
    let name = match row.control {
        Control::IgnoredSyncs => "ignored syncs",
        Control::OlderData => "restart from older data",
        Control::DroppedWrite => "dropped write",
        Control::RepeatedWrite => "repeated write",
        Control::StaleRead => "stale read",
        Control::OldKeysLost => "old keys lost",
        Control::NodesDown => "all nodes down",
        Control::IdleGroup(_) => &format!("idle {}", row.group.as_deref().unwrap_or_default()),
    };
    name.to_owned()
}

fn label(outcome: &Outcome) -> &'static str {
    match outcome {
        Outcome::Caught { .. } => "caught",
        Outcome::Missed { .. } => "missed",
        Outcome::Inconclusive { .. } => "inconclusive",
        Outcome::NotApplicable { .. } => "not applicable",
    }
}

fn details(row: &Row) -> String {
    let reason = match &row.outcome {
        Outcome::Caught {
            lost: Some(lost), ..
        } => return format!("`{lost}` no longer succeeds"),
        Outcome::Caught { violated: None, .. } => return "no read succeeded".to_owned(),
        Outcome::Caught {
            seed,
            violated: Some(violated),
            ..
        } => return format!("by {}, seed {seed}", violation_label(violated)),
        Outcome::Missed { reason }
        | Outcome::Inconclusive { reason }
        | Outcome::NotApplicable { reason } => reason,
    };

    let text = match reason {
        Reason::NoClients => "the subject has no client",
        Reason::NoKills => "the audit may not kill these nodes",
        Reason::NoSuitableOperation => "the runs had no operation that this could change",
        Reason::Allowed => &format!("workload {} allows this", row.workload),
        Reason::AtLeastOnce => "the checkers do not reject duplicates, so they check at-least-once",
        Reason::DuplicatesHidden => {
            "the checkers reject duplicates, but no read showed one; does the read remove them?"
        }
        Reason::GroupUnobserved => {
            "the test passes while this group does nothing; read and check the results of its work, or use \
             `--accept-untested nodes`"
        }
        Reason::MayBeStandby => "the test passes without this group, which may be a standby",
        Reason::Completed => "it exits before the run begins",
        Reason::NotDurable => {
            "the system fails a crash of all nodes anyway, and `survives` lacks `disk`"
        }
        Reason::NoFiles => "the nodes write no files",
        Reason::NothingLost => {
            "the nodes wrote nothing to their folders; is their data outside {data}?"
        }
        Reason::Omitted(omission) => &summary::reason(&Doubt::from(omission.clone())),
        Reason::ClientAnswers => {
            "reads succeed without any node; does the client verdict from its own memory?"
        }
        Reason::OwnChecker => {
            "the subject's own checks passed every run; can they fail, and do they see reads?"
        }
        Reason::NotObserved => "no result showed it; try another workload or a longer --time-limit",
        Reason::FailsAnyway(why) => {
            &format!("the run fails without a planted bug too, so audit it first ({why})")
        }
        Reason::Undecided(why) => &format!(
            "a run has no verdict ({})",
            why.lines().next().unwrap_or_default()
        ),
    };
    text.to_owned()
}
