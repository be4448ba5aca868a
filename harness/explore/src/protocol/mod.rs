//! `tribunal explore PROTOCOL`: model-checks a built-in protocol.

mod all;
mod plan;
mod presets;
mod serve;

use std::convert::Infallible;
use std::time::Duration;

use tribunal_checkers::properties::{PropertyInfo, properties_for};
use tribunal_engine::conclude::Doubt;
use tribunal_engine::util::command::program;
use tribunal_exploration::Goal;
use tribunal_protocols::any::Implementation;
use tribunal_protocols::registry::Protocol;
use tribunal_report::claim::Claim;
use tribunal_report::exit::{Exit, Failure};
use tribunal_report::explain::labelled;
use tribunal_report::{DISABLED, Fact, NEXT, Report};
use tribunal_session::{Invocation, interrupt};
use tribunal_simulator::claim::Subject;
use tribunal_simulator::explore::deep::DeepSearch;
use tribunal_simulator::explore::plan::{Plan, Results, wider};
use tribunal_simulator::explore::{Conclusion, InProcess, properties_of};
use tribunal_simulator::names::{protocol_named, shown_name};
use tribunal_simulator::omissions::BOUNDS_TOO_SMALL;
use tribunal_simulator::runner::runner;

pub use self::serve::Listen;
use crate::TIME_MAX;
use crate::json::Json;
use crate::options::{Options, SearchOrder};
use crate::report::{Reporter, Violation};

/// The sizes of the clusters that lead to the deep states of the recommended searches.
const SIZES: [usize; 5] = [1, 2, 3, 4, 5];

pub(super) fn run(
    options: &Options,
    invocation: &Invocation,
    listen: Listen,
) -> anyhow::Result<Exit> {
    if options.all_searches {
        return all::run(options, invocation);
    }

    let protocol = protocol_of(options)?;
    let mut target = target_of(protocol)?;
    check_operations(options, protocol, target.protocol)?;
    target.goals = goals(options, protocol)?;

    let main = options.main_search(protocol)?;
    if options.is_one_search() {
        main.check_breaks()?;
    }
    if let Some(address) = options.serve {
        return serve::run(&main, protocol, address, listen);
    }
    if options.long.is_wanted()
        && (options.strategy != SearchOrder::Bfs || main.strategy == SearchOrder::Random)
    {
        let why =
            "--checkpoint, --shard and --worker need a breadth-first search; use `--strategy bfs`";
        return Err(Failure::usage(why).into());
    }

    // These errors must not leave a run folder.
    let request = main.request(protocol)?;
    main.options_with_storage(None)?;
    interrupt::listen()?;
    let reporter = Reporter::begin(options, invocation, &[]);

    // A protocol of another crate may recommend no searches.
    let is_recommended = !options.is_one_search() && !runner(protocol).grid().is_empty();
    let (mut plan, deep_request, sizes) = if is_recommended {
        (
            plan::recommended(options, protocol)?,
            options.request(protocol)?,
            SIZES.into(),
        )
    } else {
        let sizes = vec![request.nodes];
        (
            plan::one_search(options, &main, protocol, reporter.publisher.path())?,
            request,
            sizes,
        )
    };
    plan.conditions = Vec::from_iter(target.goals.iter().map(|(name, _)| name.clone()));

    // Recommended searches have bounds within which leases are safe without a clock.
    target.checks_assumptions =
        !options.has_no_bounds() || !is_recommended && options.search.is_none();
    if plan.deep_states.iter().any(|count| *count > 0) {
        let checks_liveness = is_recommended || main.finally.is_some();
        let deep = DeepSearch::new(
            target.protocol,
            &deep_request,
            &sizes,
            checks_liveness,
            options.seed,
        );
        target.deep = Some(deep.map_err(Failure::usage)?);
    }

    let results = plan.run(&mut target, &mut options.watcher(options.time));
    report(
        reporter,
        protocol,
        &target,
        &plan,
        &results.map_err(Failure::usage)?,
    )
}

/// Returns the time limit of the command, or of each recommended search.
pub(super) fn time_limit(options: &Options) -> Duration {
    match options.budget {
        Some(budget) => budget,
        None if options.long.is_wanted() => Duration::MAX,
        None if !options.is_one_search() || options.varies_default_search() => TIME_MAX,
        None => options.time,
    }
}

fn protocol_of(options: &Options) -> Result<&'static Protocol, Failure> {
    if options.protocol == "all" {
        return Err(Failure::usage(
            "`all` needs --all-searches; add it, or name a protocol",
        ));
    }
    protocol_named(&options.protocol).map_err(|mut failure| {
        if options.protocol.contains(['.', '/']) {
            failure.message +=
                "; for your own program, use `tribunal explore maelstrom -w lin-kv -- COMMAND`";
        }
        failure
    })
}

fn target_of(protocol: &'static Protocol) -> Result<InProcess, Failure> {
    let steps = runner(protocol).stepped().map_err(Failure::usage)?;
    Ok(InProcess::new(steps, Subject::Protocol(protocol.name)))
}

/// Decides the verdict. Each property that the user has named must have been exercised.
fn conclude<'a>(options: &Options, plan: &'a Plan, results: &'a Results) -> Conclusion<'a> {
    let Ok(conclusion) =
        Conclusion::of::<Infallible>(plan, results, &options.accept_untested, |doubts| {
            // Another shard may exercise what this one does not.
            if options.long.shard.is_none() && !options.all_searches {
                doubts.extend(options.unexercised(&tested(results)));
            }
            Ok(())
        });
    conclusion
}

fn tested(results: &Results) -> Vec<&'static str> {
    let attempts = results.all().chain(results.main());
    Vec::from_iter(attempts.flat_map(|it| it.explored.tested.clone()))
}

fn report(
    mut reporter: Reporter<'_>,
    protocol: &Protocol,
    target: &InProcess,
    plan: &Plan,
    results: &Results,
) -> anyhow::Result<Exit> {
    let conclusion = conclude(reporter.options, plan, results);
    let violations = Vec::from_iter(Violation::of(results)?);
    let mut report = reporter.report(&violations, &conclusion.decision);
    let json = describe(protocol, target, &conclusion, &mut report)?;

    if results.failed.is_none() && plan.growth.is_none() {
        report.add_link(NEXT, next_command(protocol, plan, results));
    }
    reporter.finish_plan(report, &conclusion, json)
}

/// Adds the searches to a report, with the properties and probes that they have left out. Returns their JSON.
fn describe<'a>(
    protocol: &Protocol,
    target: &InProcess,
    conclusion: &Conclusion<'a>,
    report: &mut Report<'_>,
) -> anyhow::Result<Json<'a>> {
    let Conclusion { plan, results, .. } = *conclusion;
    let mut ran = shown_name(protocol.name).to_string();
    for bug in protocol.bugs_in(plan.request.bugs) {
        ran += &format!(", planted bug {}", labelled(bug.name, bug.id));
    }
    conclusion.describe(&ran, report);

    let mut json = Json::of(protocol.name, conclusion);
    let request = results.main().map_or(&plan.request, |it| &it.request);
    let enabled = properties_of(protocol.name, request.properties.as_deref())?;
    let all = properties_for(protocol.name)
        .unwrap_or_default()
        .iter()
        .copied();
    let disabled = Vec::from_iter(all.filter(|info| enabled.iter().all(|it| it.id != info.id)));

    let tested = tested(results);
    json.scope.settings = target.changed_fields(request)?;
    json.scope.disabled = Vec::from_iter(disabled.iter().map(|info| info.id));
    json.scope.unexercised = Vec::from_iter(
        enabled
            .iter()
            .map(|info| info.id)
            .filter(|id| !tested.contains(id)),
    );
    if results.failed.is_some() {
        return Ok(json);
    }

    let names = |list: &[&PropertyInfo]| {
        Vec::from_iter(list.iter().map(|it| labelled(it.name, it.id))).join(", ")
    };
    match enabled.len() {
        _ if disabled.is_empty() => {}
        0 => report.add_fact(DISABLED, "all properties of the protocol"),
        count if count >= disabled.len() => report.add_fact(DISABLED, names(&disabled)),
        _ => report.add_fact(DISABLED, format!("all but {}", names(&enabled))),
    }

    let mut missed = protocol.probes.to_vec();
    missed.retain(|probe| results.all().all(|it| !it.explored.probes.contains(probe)));
    if !missed.is_empty() {
        report
            .statistics
            .push(Fact::new("not reached", missed.join("; ")));
    }
    Ok(json)
}

fn next_command(protocol: &Protocol, plan: &Plan, results: &Results) -> String {
    let unfinished = results
        .main()
        .filter(|it| it.explored.cut.is_some())
        .map(|it| &it.options);
    let has_checkpoints = unfinished
        .and_then(|it| it.storage.as_ref()?.checkpoint_every)
        .is_some();
    let has_workers = unfinished.is_some_and(|it| it.has_workers());
    let is_out_of_time = plan
        .request
        .limits
        .time
        .is_some_and(|limit| results.elapsed >= limit);

    match (has_checkpoints, has_workers) {
        (true, true) => "the same command with --resume, on all workers".to_owned(),
        (true, false) => "the same command with --resume".to_owned(),
        (false, true) => {
            "the same command on all workers, with --checkpoint DIR --resume".to_owned()
        }
        _ if unfinished.is_some() && is_out_of_time => {
            "the same command with a longer --budget, or with smaller bounds".to_owned()
        }
        _ => format!(
            "{} explore {} --budget 10m",
            program(),
            shown_name(protocol.name)
        ),
    }
}

/// Rejects operations that the protocol does not have, with examples of those that it has.
fn check_operations(
    options: &Options,
    protocol: &'static Protocol,
    steps: &dyn Implementation,
) -> Result<(), Failure> {
    let mut given = options.operations().chain(options.finally.clone());
    let Some(unknown) = given.find(|operation| steps.request(operation).is_none()) else {
        return Ok(());
    };

    let presets = runner(protocol)
        .quick()
        .iter()
        .chain(runner(protocol).grid());
    let searches = presets.filter_map(|preset| options.with_preset(protocol.name, preset).ok());
    let mut examples = Vec::from_iter(
        wider::requests(&Vec::from_iter(searches.map(|it| it.budget()))).into_values(),
    );
    examples.retain(|example| steps.request(example).is_some());

    let mut why = format!("{} has no operation `{unknown}`", shown_name(protocol.name));
    if !examples.is_empty() {
        why += &format!(
            "; it accepts operations such as `{}`",
            examples.join("`, `")
        );
    }
    Err(Failure::usage(why))
}

/// Returns the probes that `--sometimes` names, each by its text or a unique part of it.
fn goals(options: &Options, protocol: &Protocol) -> Result<Vec<(String, Goal)>, Failure> {
    let find = |text: &String| {
        let mut matches = protocol.probes.to_vec();
        matches.retain(|probe| probe.to_lowercase().contains(&text.to_lowercase()));
        let exact = matches.iter().find(|it| it.eq_ignore_ascii_case(text));

        let (count, choices) = match (exact, &matches[..]) {
            (Some(probe), _) | (None, [probe]) => {
                return Ok(((*probe).to_owned(), Goal::Probe(probe)));
            }
            (None, []) => ("no condition", protocol.probes),
            (None, several) => ("several conditions", several),
        };
        let (name, choices) = (shown_name(protocol.name), choices.join("\n  "));
        Err(Failure::usage(format!(
            "`{text}` matches {count} of {name}; choose one of:\n  {choices}"
        )))
    };
    options.sometimes.iter().map(find).collect()
}

impl Options {
    /// Returns the doubts for faults and timers that the user asked for, and that never occurred.
    pub fn unused_bounds(&self, claim: &Claim) -> Vec<Doubt> {
        if self.has_no_bounds() {
            return Vec::new();
        }
        claim.unused_bounds()
    }

    /// Returns the doubt if `--properties` names some that are not among these.
    pub fn unexercised(&self, tested: &[impl AsRef<str>]) -> Option<Doubt> {
        let is_missing = |info: &&&PropertyInfo| {
            let mut names = self.properties.iter().map(|name| name.trim());
            names.any(|name| info.id.eq_ignore_ascii_case(name) || info.name == name)
                && tested.iter().all(|id| id.as_ref() != info.id)
        };

        let all = properties_for(protocol_named(&self.protocol).ok()?.name)?;
        let missing = all.iter().filter(is_missing);
        let properties = Vec::from_iter(missing.map(|info| labelled(info.name, info.id)));
        (!properties.is_empty()).then_some(Doubt::from(BOUNDS_TOO_SMALL.case(
            "properties-not-exercised",
            format!(
                "no state exercised {}: widen the bounds",
                properties.join(", ")
            ),
        )))
    }
}
