//! Lists what the searches of a program have not shown, although an audit would have to.
//!
//! For example, a store that rejects every `cas`, or whose n1 ignores its clients, has only correct histories.

use std::collections::{BTreeMap, BTreeSet};

use tribunal_engine::conclude::Doubt;
use tribunal_engine::judge::obligation::{Cause, Need, Obligation, Unmet};
use tribunal_exploration::{Asked, Budget, Cut};
use tribunal_histories::NodeId;
use tribunal_maelstrom::explore::{Explorer, Operations, Unavailable, named_timers};
use tribunal_report::exit::{Failure, interrupted};
use tribunal_simulator::claim::{Witness, reached};
use tribunal_simulator::explore;
use tribunal_simulator::explore::plan::Results;

use super::target::Program;
use crate::options::Options;

/// Adds the doubts that only a program has. This may execute it.
pub(super) fn add_doubts(
    options: &Options,
    workload: &str,
    program: &Program,
    results: &Results,
    doubts: &mut Vec<Doubt>,
) -> Result<(), Failure> {
    let (explorer, searches) = (&program.explorer, &results.searches);
    let timers = explorer.statistics().timers;
    let unknown =
        named_timers(&program.request.budget.timeouts).filter(|name| !timers.contains(*name));
    let why = |name| {
        format!(
            "no node had a timer `{name}`; a timer is named after the type of its first message"
        )
    };
    doubts.splice(
        ..0,
        unknown
            .map(why)
            .map(Doubt::Incomplete)
            .chain(program.reporting.doubt()),
    );
    doubts.extend(of_failover(results));

    // No waiver can make such a result pass.
    if doubts.iter().any(|it| matches!(it, Doubt::Incomplete(_))) {
        return Ok(());
    }

    let budget = options.budget();
    let nodes = options.bounds.nodes.into();
    let mut operations = budget.operations.concat();
    if budget.operations.is_empty() {
        operations.extend(
            Operations::of(workload)
                .tour()
                .into_iter()
                .map(str::to_owned),
        );
    }

    let unavailable = probe_nodes(
        explorer,
        &budget,
        nodes,
        &operations,
        program.restarts() > 0,
    )?;
    if interrupted() {
        return Ok(());
    }

    if searches.iter().all(|it| it.unanswered().is_empty()) {
        doubts.extend(of_operations(explorer, results, operations));
    }
    doubts.extend(
        unavailable
            .iter()
            .map(|(how, nodes)| of_nodes(workload, *how, nodes)),
    );
    if !unavailable.contains_key(&Unavailable::SilentAfterRestart) {
        doubts.extend(of_restarts(&budget, program, results));
    }

    let assertions = explorer.assertions();
    let missed = assertions.iter().filter(|it| it.is_missed());
    doubts.extend(missed.map(|it| Witness::never_held(&it.message)));
    Ok(())
}

/// Returns a doubt if the program never worked under a second leader. Fixed bounds may end with the second election, but
/// random runs go on after it.
fn of_failover(results: &Results) -> Option<Doubt> {
    let mut furthest = results.reached();
    furthest.add(results.sample.reached);

    let more = "allow more time (--budget), or give the steps to one (--begin)";
    reached::no_failover(furthest, more)
        .filter(|_| results.expects_failover || results.sample.reached.leaders > 1)
}

/// Returns a doubt for the operations that succeeded nowhere, or else for those at which a series got stuck.
fn of_operations(
    explorer: &Explorer,
    results: &Results,
    mut missing: Vec<String>,
) -> Option<Doubt> {
    let mut seen = BTreeSet::new();
    missing.retain(|it| !explorer.has_succeeded(it) && seen.insert(it.clone()));

    let mut place = String::new();
    if missing.is_empty() {
        let stuck = &results.unanswered.iter().find(|it| it.is_final)?.attempt;
        missing = stuck.unanswered().to_vec();
        place = format!(" among the clients `{}`", stuck.clients());
    }

    let why = format!(
        "`{}` never succeeded{place}; if that is intended, choose other operations with --client",
        missing.join("`, `")
    );
    Some(explore::doubt_of(&Cut::Unanswered(missing), why))
}

fn has_restarts(budget: &Budget) -> bool {
    budget.crashes > 0 && budget.restarts != Some(0)
}

/// Returns the nodes that do not serve these operations, also after one of their `restarts`.
fn probe_nodes(
    explorer: &Explorer,
    budget: &Budget,
    nodes: usize,
    operations: &[String],
    restarts: bool,
) -> Result<BTreeMap<Unavailable, Vec<NodeId>>, Failure> {
    let actors = budget.actors.unwrap_or(nodes).clamp(1, nodes);
    let is_asked = |node: NodeId| {
        let mut own_clients = budget.operations.iter().skip(node.index()).step_by(actors);
        let asks_any = budget.asked != Asked::Own || budget.operations.is_empty();
        node.index() < actors && (asks_any || own_clients.any(|it| !it.is_empty()))
    };

    // A node that no client asks may still crash.
    let mut unavailable = BTreeMap::<_, Vec<_>>::new();
    for node in
        NodeId::all(nodes).filter(|node| !operations.is_empty() && (restarts || is_asked(*node)))
    {
        match explorer.probe(node, operations, restarts)? {
            Some(Unavailable::Silent | Unavailable::Refuses) if !is_asked(node) => {}
            Some(how) => unavailable.entry(how).or_default().push(node),
            None => {}
        }
    }
    Ok(unavailable)
}

fn of_nodes(workload: &str, how: Unavailable, nodes: &[NodeId]) -> Doubt {
    let names = Vec::from_iter(nodes.iter().map(|node| format!("n{}", node.index()))).join(", ");
    let why = match how {
        Unavailable::Silent => format!(
            "no client of {names} got a result, even without faults; a node that cannot serve should reply with error 11"
        ),
        Unavailable::Ignores(function) => format!(
            "{names} never answered a {function}, even without faults; a node that cannot serve should reply with error 11"
        ),
        Unavailable::Refuses => {
            format!("{names} only refused requests, as followers or standbys do")
        }
        Unavailable::SilentAfterRestart => format!(
            "no client of {names} got a result after that node's restart; check its recovery"
        ),
        Unavailable::LostAfterRestart(function) => {
            format!("no {function} succeeded after a restart of {names}; check its recovery")
        }
    };

    let obligation = Obligation::Node {
        workload: workload.to_owned(),
        node: nodes[0],
    };
    let mut unmet = Unmet::new(obligation, Cause::Explained(why));
    if how == Unavailable::Refuses {
        unmet.need = Need::Reported;
    }
    Doubt::Unmet(unmet)
}

/// Returns a doubt if the crashes of the searches have tested no recovery.
fn of_restarts(budget: &Budget, program: &Program, results: &Results) -> Option<Doubt> {
    let has_rejoined = results.all().any(|it| program.notes(it).has_rejoined);
    (has_restarts(budget) && !has_rejoined).then(|| {
        let why = "no node took part in a search after its restart; check its recovery, or allow more timeouts (--timeouts)";
        let obligation = Obligation::AfterRestart { any_of: vec!["operation".to_owned()] };
        Doubt::Unmet(Unmet::new(obligation, Cause::Explained(why.to_owned())))
    })
}
