//! Lists what the searches of a program have not shown, although an audit would have to.
//!
//! For example, a store that rejects every `cas`, or whose n1 ignores its clients, has only correct histories.

use std::collections::{BTreeMap, BTreeSet};

use tribunal_engine::conclude::Doubt;
use tribunal_engine::judge::obligation::{Cause, Need, Obligation, Unmet};
use tribunal_exploration::{Asked, Budget, Cut};
use tribunal_histories::NodeId;
use tribunal_maelstrom::explore::{Explorer, Operations, Statistics, Unavailable, named_timers};
use tribunal_report::exit::{Failure, interrupted};
use tribunal_simulator::claim::{Witness, reached};
use tribunal_simulator::explore;

use super::target::{Attempt, Program, Results, Sample};
use crate::options::Options;
use crate::report::why_incomplete;

/// Returns the doubts about searches without a violation. This may execute the program.
pub(super) fn doubts(
    args: &Options,
    workload: &str,
    Program {
        explorer, sample, ..
    }: &Program<'_>,
    results: &Results,
) -> Result<Vec<Doubt>, Failure> {
    let statistics = explorer.statistics();
    let searches = &results.searches;
    let mut doubts = Vec::from_iter(searches.iter().flat_map(|it| of_search(it, &statistics)));
    doubts.dedup();
    doubts.extend(of_command(args, results, sample));

    // No waiver can make such a result pass.
    if doubts.iter().any(|it| matches!(it, Doubt::Incomplete(_))) {
        return Ok(doubts);
    }

    let budget = args.budget();
    let nodes = args.bounds.nodes.into();
    let mut operations = budget.operations.concat();
    if budget.operations.is_empty() {
        operations.extend(
            Operations::of(workload)
                .tour()
                .into_iter()
                .map(str::to_owned),
        );
    }

    let unavailable = probe_nodes(explorer, &budget, nodes, &operations)?;
    if interrupted() {
        return Ok(doubts);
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
        doubts.extend(of_restarts(&budget, searches));
    }
    doubts.extend(results.unused_bounds());

    let assertions = explorer.assertions();
    let missed = assertions.iter().filter(|it| it.is_missed());
    doubts.extend(missed.map(|it| Witness::never_held(&it.message)));
    Ok(doubts)
}

/// Lists what the command as a whole has not done.
fn of_command(args: &Options, results: &Results, sample: &Sample) -> Vec<Doubt> {
    let mut doubts = Vec::new();
    if results.searches.is_empty() {
        doubts.push(Doubt::Incomplete(
            "no search was completed; allow more time (--budget)".to_owned(),
        ));
    }

    let done = sample.deep_states;
    if let Some(wanted) = args.deep_states.filter(|wanted| done < *wanted as u64) {
        doubts.push(Doubt::Incomplete(format!(
            "only {done} of {wanted} deep states were searched (--budget)"
        )));
    }

    // Fixed bounds may end with the second election, but random runs go on after it.
    let mut furthest = results.reached();
    furthest.add(sample.reached);
    if results.expects_failover || sample.reached.leaders > 1 {
        doubts.extend(reached::no_failover(
            furthest,
            "allow more time (--budget), or give the steps to one (--begin)",
        ));
    }
    doubts
}

fn of_search(attempt: &Attempt, statistics: &Statistics) -> Vec<Doubt> {
    let (budget, explored) = (attempt.budget(), &attempt.explored);
    let mut doubts = Vec::new();
    for name in named_timers(&budget.timeouts) {
        if !statistics.timers.contains(name) {
            doubts.push(Doubt::Incomplete(format!(
                "no node had a timer `{name}`; a timer is named after the type of its first message"
            )));
        }
    }
    if budget.term.is_some() && explored.events.is_none() {
        doubts.push(Doubt::Incomplete(
            "--terms needs protocol events; print them, or use --timeouts".to_owned(),
        ));
    }

    let cut = attempt.explored.cut.as_ref();
    if cut.is_none() {
        doubts.extend(reached::unread_write(budget, explored.reached));
    }
    doubts.extend(explore::doubts(explored, |cut| match cut {
        Cut::Unanswered(operations) => format!(
            "`{}` never succeeded; allow more timeouts (--timeouts), or choose operations that can",
            operations.join("`, `")
        ),
        _ => why_incomplete(cut),
    }));
    doubts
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

/// Returns the nodes that do not serve these operations.
fn probe_nodes(
    explorer: &Explorer,
    budget: &Budget,
    nodes: usize,
    operations: &[String],
) -> Result<BTreeMap<Unavailable, Vec<NodeId>>, Failure> {
    let actors = budget.actors.unwrap_or(nodes).clamp(1, nodes);
    let is_asked = |node: NodeId| {
        let mut own_clients = budget.operations.iter().skip(node.index()).step_by(actors);
        let asks_any = budget.asked != Asked::Own || budget.operations.is_empty();
        node.index() < actors && (asks_any || own_clients.any(|it| !it.is_empty()))
    };

    // A node that no client asks may still crash.
    let restarts = has_restarts(budget);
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
fn of_restarts(budget: &Budget, searches: &[Attempt]) -> Option<Doubt> {
    let has_rejoined = searches.iter().any(|it| it.notes.has_rejoined);
    (has_restarts(budget) && !has_rejoined).then(|| {
        let why = "no node took part in a search after its restart; check its recovery, or allow more timeouts (--timeouts)";
        let obligation = Obligation::AfterRestart { any_of: vec!["operation".to_owned()] };
        Doubt::Unmet(Unmet::new(obligation, Cause::Explained(why.to_owned())))
    })
}
