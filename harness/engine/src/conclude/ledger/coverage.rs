//! The obligations of a workload: its nodes, its operations and its faults.

use std::collections::{BTreeMap, BTreeSet};

use tribunal_histories::NodeId;

use crate::judge::obligation::{Cause, Need, Obligation, Row};
use crate::plan::nemesis::Family;
use crate::run::coverage::{Coverage, Demands, DescribeNode, Silence, TRIES, WRITING_TRANSACTION};

/// Returns the rows of a workload, most important first. `planned` may add nodes, operations and faults.
pub(crate) fn rows(
    covered: &Coverage,
    demands: &Demands,
    planned: &[(Obligation, Need)],
    describe_node: DescribeNode<'_>,
) -> Vec<Row> {
    let mut rows = Vec::new();
    if demands.clients_stay {
        let mut nodes =
            BTreeMap::from_iter(covered.nodes.keys().map(|node| (*node, Need::Required)));
        for (obligation, need) in planned {
            if let Obligation::Node { node, .. } = obligation {
                nodes.entry(*node).or_insert(*need);
            }
        }
        rows.extend(
            nodes
                .into_iter()
                .map(|node| of_node(covered, demands, node, describe_node)),
        );
    }
    rows.extend(of_operations(covered, demands, planned));
    rows.extend(of_faults(covered, demands, planned));

    if let Some(remedy) = demands.known_leaders
        && covered.aimed > 0
    {
        let leader = Row::new(Obligation::Leader, Need::Required, covered.aimed_well);
        rows.push(leader.or_because(Cause::Remedy(remedy.to_owned())));
    }
    rows
}

/// Returns the row of a node. One run in which it served nobody after the faults leaves it open.
fn of_node(
    covered: &Coverage,
    demands: &Demands,
    (node, need): (NodeId, Need),
    describe_node: DescribeNode<'_>,
) -> Row {
    let workload = demands.workload.name.to_owned();
    let obligation = Obligation::Node { workload, node };
    let Some(covered) = covered.nodes.get(&node) else {
        return Row::new(obligation, need, 0);
    };

    // If nobody asked the node at the end, only all runs together can tell.
    let is_silent = |silence: &Silence| silence.is_final || covered.all.ok == 0;
    let silent = covered.silence.filter(is_silent).map(|silence| {
        let (node, logs) = describe_node(silence.seed, node);
        Cause::Silent {
            node,
            since_us: silence.since_us,
            has_stopped: silence.has_stopped,
            error: covered.error.as_name().map(str::to_owned),
            logs,
        }
    });
    if covered.is_standby && covered.all.ok == 0 && silent.is_none() {
        return Row::new(obligation, Need::Reported, 0).or_because(Cause::Standby);
    }
    Row::new(obligation, need, covered.all.ok).unless(silent)
}

/// Returns a row for each kind of operation, except those that the system lacks.
fn of_operations(
    covered: &Coverage,
    demands: &Demands,
    planned: &[(Obligation, Need)],
) -> Vec<Row> {
    let (workload, refused) = (demands.workload, covered.refused(demands));
    let expected = Vec::from_iter(
        workload
            .expected
            .iter()
            .filter(|name| !refused.contains(name)),
    );

    // Every operation of a user's own workload was asked for: those of its list, and those that its program printed.
    let mut listed = BTreeSet::new();
    if workload.is_user_defined() {
        listed.extend(covered.operations.keys().copied());
    }
    for (obligation, _) in planned {
        if let Obligation::Operation { any_of, .. } = obligation {
            listed.extend(any_of.iter().map(String::as_str));
        }
    }
    listed.retain(|name| *name != WRITING_TRANSACTION && !workload.optional.contains(name));
    listed.retain(|name| !covered.ended(&[name]).is_lacking());

    let row = |names: &[&str], tries_min: u64| {
        let outcomes = covered.ended(names);
        // An operation may fail by chance. An audit has few runs, so its report says if that has happened.
        let need = if outcomes.total() >= tries_min {
            Need::Required
        } else if demands.clients_stay && outcomes.total() > 0 {
            Need::Reported
        } else {
            Need::Listed
        };
        let obligation = Obligation::Operation {
            workload: workload.name.to_owned(),
            any_of: names.iter().map(|name| (*name).to_owned()).collect(),
        };
        Row::new(obligation, need, outcomes.ok).or_because(Cause::Attempts {
            outcomes,
            is_optional: tries_min > 0
                && demands.may_refuse
                && workload.expected.contains(&names[0]),
        })
    };
    let needed = workload
        .evidence
        .iter()
        .map(|names| row(names, demands.tries_min));
    let expected = expected
        .into_iter()
        .filter(|it| !listed.contains(**it))
        .map(|name| row(&[name], TRIES));
    let listed = listed.iter().map(|name| row(&[name], 0));
    needed.chain(expected).chain(listed).collect()
}

/// Says that no fault of some kind has followed an update.
pub(super) fn nothing_at_stake(fault: &str) -> Cause {
    Cause::Explained(format!(
        "no {fault} had anything at stake, because no update was acknowledged before it: see the errors, or leave \
         out --time-limit"
    ))
}

/// Returns the rows for the faults that must be injected, and for those that must last until the others continue.
fn of_faults(covered: &Coverage, demands: &Demands, planned: &[(Obligation, Need)]) -> Vec<Row> {
    let remedy = || demands.longer_faults.to_owned();
    let injected = |name: &str, family: Option<&Family>, need| {
        let kinds = family.iter().flat_map(|family| family.strikes);
        let tried = Vec::from_iter(kinds.filter_map(|kind| covered.faults.get(*kind)));
        // A fault without an effect has an entry, but is not counted.
        let cause = if tried.is_empty() {
            Cause::Remedy(remedy())
        } else if tried.iter().any(|it| it.count > 0) {
            nothing_at_stake(&format!("`{name}` fault"))
        } else {
            let why = format!("`{name}` was not tested, because no such fault had an effect");
            Cause::Explained(format!("{why}: {}", remedy()))
        };

        let (name, count) = (name.to_owned(), tried.iter().map(|it| it.tried()).sum());
        Row::new(Obligation::Fault { name }, need, count).or_because(cause)
    };

    let named = demands.families.iter();
    let mut rows = Vec::from_iter(named.map(|it| injected(it.name, Some(it), Need::Required)));
    for (obligation, need) in planned {
        if let Obligation::Fault { name } = obligation {
            rows.push(injected(name, demands.catalog.find(name), *need));
        }
    }

    for (kind, faults) in &covered.faults {
        let is_named = demands.families.iter().any(|it| it.strikes.contains(kind));
        // Otherwise no majority was left to continue, or there were too few faults to tell.
        let can_tell = faults.outlasted > 0 || faults.too_short >= demands.faults_min;
        if is_named && can_tell {
            let fault = (*kind).to_owned();
            let row = Row::new(
                Obligation::Progress { fault },
                Need::Required,
                faults.outlasted,
            );
            rows.push(row.or_because(Cause::TooShort {
                faults: faults.too_short,
                remedy: remedy(),
            }));
        }
    }
    rows
}

#[cfg(test)]
mod tests {
    use tribunal_histories::Value;

    use super::*;
    use crate::judge::obligation::Unmet;
    use crate::plan::nemesis::Selection;
    use crate::plan::workload::{Entry, System};
    use crate::run::coverage::{FaultCoverage, NodeCoverage, Operations};

    fn demands(workload: &str) -> Demands {
        Demands {
            clients_stay: true,
            may_refuse: true,
            faults_min: 1,
            longer_faults: "run longer",
            ..Demands::of_simulation(Entry::find_for(System::Program, workload).unwrap())
        }
    }

    fn ended(ok: u64, fail: u64, info: u64) -> Operations {
        Operations {
            ok,
            fail,
            info,
            unsent: 0,
        }
    }

    /// Builds the coverage of a run of `kv` in which every operation succeeds and every node serves.
    fn healthy() -> Coverage {
        let node = NodeCoverage {
            all: ended(40, 0, 0),
            last: ended(3, 0, 0),
            succeeded_us: Some(9_000_000),
            error: Value::text("timeout"),
            is_standby: false,
            silence: None,
        };
        let operations = ["read", "write", "cas", "delete"];
        Coverage {
            nodes: NodeId::all(3).map(|id| (id, node.clone())).collect(),
            operations: operations.map(|name| (name, ended(30, 5, 0))).into(),
            ..Coverage::default()
        }
    }

    /// Returns the required obligations that these runs leave open.
    fn gaps(demands: &Demands, runs: &[Coverage]) -> Vec<Unmet> {
        let mut sum = Coverage::default();
        (0..).zip(runs).for_each(|(seed, run)| sum.add(seed, run));
        let describe_node = |seed, node: NodeId| (node.to_string(), format!("see {seed}"));
        let mut open = Unmet::among(&rows(&sum, demands, &[], &describe_node));
        open.retain(|unmet| unmet.need == Need::Required);
        open
    }

    fn silent(index: u16, since_us: u64, error: &str, seed: u64) -> Unmet {
        let node = NodeId(index);
        let cause = Cause::Silent {
            node: node.to_string(),
            since_us: Some(since_us),
            has_stopped: false,
            error: Some(error.to_owned()),
            logs: format!("see {seed}"),
        };
        let workload = "kv".to_owned();
        Unmet::new(Obligation::Node { workload, node }, cause)
    }

    #[test]
    fn a_healthy_run_lacks_nothing() {
        assert_eq!(gaps(&demands("kv"), &[healthy()]), []);
    }

    #[test]
    fn nodes_that_answer_nobody_in_one_run_are_named() {
        let mut hung = healthy();
        let node = hung.nodes.entry(NodeId(1)).or_default();
        (node.last, node.succeeded_us) = (ended(0, 0, 4), Some(3_200_000));
        hung.nodes.entry(NodeId(2)).or_default().all = ended(0, 0, 9);
        hung.nodes.entry(NodeId(2)).or_default().last = ended(0, 0, 0);

        assert_eq!(
            gaps(&demands("kv"), &[healthy(), hung.clone()]),
            [silent(1, 3_200_000, "timeout", 1)]
        );
        assert_eq!(
            gaps(&demands("kv"), &[hung]),
            [
                silent(1, 3_200_000, "timeout", 0),
                silent(2, 9_000_000, "timeout", 0)
            ]
        );
    }

    #[test]
    fn a_silent_node_has_the_error_of_its_own_run() {
        let mut dead = healthy();
        let node = dead.nodes.entry(NodeId(1)).or_default();
        (node.last, node.error) = (ended(0, 0, 4), Value::text("no cluster"));

        let mut stopped = silent(1, 9_000_000, "no cluster", 0);
        if let Cause::Silent { has_stopped, .. } = &mut stopped.cause {
            *has_stopped = true;
        }
        assert_eq!(gaps(&demands("kv"), &[dead, healthy()]), [stopped]);
    }

    #[test]
    fn kinds_of_operations_are_missed_unless_they_were_rare_or_are_refused() {
        let run = |cas| {
            let mut run = healthy();
            run.operations.insert("cas", cas);
            run
        };
        let demands = demands("kv");
        let strict = Demands {
            may_refuse: false,
            ..demands.clone()
        };
        assert_eq!(gaps(&demands, &[run(ended(0, 50, 0))]), []);
        assert_eq!(run(ended(0, 50, 0)).refused(&demands), ["cas"]);
        assert_eq!(gaps(&strict, &[run(ended(0, 8, 0))]), [], "by chance");

        let no_cas = |outcomes, is_optional| {
            let obligation = Obligation::Operation {
                workload: "kv".to_owned(),
                any_of: vec!["cas".to_owned()],
            };
            [Unmet::new(
                obligation,
                Cause::Attempts {
                    outcomes,
                    is_optional,
                },
            )]
        };
        assert_eq!(
            gaps(&strict, &[run(ended(0, 15, 0)), run(ended(0, 15, 0))]),
            no_cas(ended(0, 30, 0), false)
        );
        assert_eq!(
            gaps(&demands, &[run(ended(0, 20, 4))]),
            no_cas(ended(0, 20, 4), true)
        );
    }

    #[test]
    fn a_planned_node_that_nobody_asked_is_open() {
        let node = |index| Obligation::Node {
            workload: "kv".to_owned(),
            node: NodeId(index),
        };
        let planned = [(node(0), Need::Required), (node(3), Need::Required)];
        let rows = rows(&healthy(), &demands("kv"), &planned, &|_, _| {
            Default::default()
        });
        let open = rows
            .iter()
            .filter(|row| !row.is_met())
            .map(|row| &row.obligation);
        assert!(open.eq([&node(3)]));
    }

    #[test]
    fn faults_have_to_strike_and_to_last() {
        let run = |count, outlasted, too_short| {
            let mut run = healthy();
            let fault = FaultCoverage {
                count,
                outlasted,
                too_short,
                at_stake: None,
            };
            run.faults.insert("partition", fault);
            run
        };
        let asked: Selection = "partition".parse().unwrap();
        let demands = Demands {
            families: asked.families(),
            ..demands("kv")
        };
        assert_eq!(gaps(&demands, &[run(2, 1, 1)]), []);

        let (partition, remedy) = ("partition".to_owned(), "run longer".to_owned());
        let missing = |cause| {
            [Unmet::new(
                Obligation::Fault {
                    name: partition.clone(),
                },
                cause,
            )]
        };
        assert_eq!(
            gaps(&demands, &[healthy()]),
            missing(Cause::Remedy(remedy.clone()))
        );

        let why = "`partition` was not tested, because no such fault had an effect: run longer";
        assert_eq!(
            gaps(&demands, &[run(0, 0, 0)]),
            missing(Cause::Explained(why.to_owned()))
        );

        let progress = Obligation::Progress { fault: partition };
        assert_eq!(
            gaps(&demands, &[run(2, 0, 2)]),
            [Unmet::new(progress, Cause::TooShort { faults: 2, remedy })]
        );
    }

    #[test]
    fn a_fault_counts_only_if_something_was_at_stake() {
        let run = |at_stake| {
            let mut run = healthy();
            let kills = run.faults.entry("kill").or_default();
            (kills.count, kills.at_stake) = (30, Some(at_stake));
            run
        };
        let asked: Selection = "kill".parse().unwrap();
        let demands = Demands {
            families: asked.families(),
            ..demands("kv")
        };

        let name = "kill".to_owned();
        let open = Unmet::new(Obligation::Fault { name }, nothing_at_stake("`kill` fault"));
        assert_eq!(gaps(&demands, &[run(0), run(0)]), [open]);
        assert_eq!(gaps(&demands, &[run(0), run(1)]), []);
    }

    #[test]
    fn faults_for_leaders_need_leaders() {
        let run = |aimed_well| Coverage {
            aimed: 3,
            aimed_well,
            ..healthy()
        };
        let demands = Demands {
            known_leaders: Some("name them"),
            ..demands("kv")
        };
        assert_eq!(gaps(&demands, &[run(1)]), []);

        let cause = Cause::Remedy("name them".to_owned());
        assert_eq!(
            gaps(&demands, &[run(0)]),
            [Unmet::new(Obligation::Leader, cause)]
        );
    }
}
