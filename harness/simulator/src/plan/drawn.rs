//! Lists plans from which seeds draw, so that everything that a protocol promises is tried without being asked for.
//!
//! For example, `tribunal simulate raft --guided off` makes two runs of each seed. The first always has the default
//! workload, and the second has a plan that the seed draws:
//!
//! | seed | first run | second run |
//! |---|---|---|
//! | 0 | `register` on 5 nodes | `lock` on 3 nodes |
//! | 1 | `register` on 5 nodes | `kv` on 4 nodes, with `lease_reads=true` |
//! | 2 | `register` on 5 nodes | `append` on 3 nodes, of which one stays down after the faults |

use super::Plan;
use crate::runner::runner;

impl Plan {
    /// Returns all plans from which seeds draw: each workload of the protocol on clusters of these sizes, without
    /// options, with each [option](tribunal_protocols::contract::Configuration::options), and with nodes that [stay
    /// down](Self::stay_down). Fields that are set keep their values.
    pub fn drawn(&self, sizes: &[usize]) -> Vec<Self> {
        let runner = runner(self.protocol);
        let Some(protocol) = runner.protocol() else {
            return Vec::new();
        };
        let config = protocol.config(self.nodes);
        let is_free = |field: &str| self.set.iter().all(|(name, _)| name != field);
        let options = config.options().iter().filter(|(name, _)| is_free(name));
        let sets = options.map(|(name, value)| vec![((*name).to_owned(), (*value).to_owned())]);
        let sets = std::iter::once(Vec::new()).chain(sets);
        let mut variants: Vec<_> = sets.map(|set| (set, self.stay_down)).collect();
        if !self.stay_down {
            variants.push((Vec::new(), true));
        }

        let mut plans = Vec::new();
        for name in runner.workloads {
            let workload = tribunal_engine::plan::workload::Entry::find(name)
                .expect("a protocol's workloads exist");
            // What gossip does not promise of a cluster still holds of a single node.
            let is_promised = !protocol.not_promised().contains(name);
            for nodes in sizes.iter().filter(|nodes| is_promised || **nodes == 1) {
                plans.extend(variants.iter().map(|(set, stay_down)| Self {
                    workload,
                    nodes: *nodes,
                    set: [&self.set[..], set].concat(),
                    stay_down: *stay_down,
                    is_drawn: true,
                    ..self.clone()
                }));
            }
        }
        // Some options do not go with some faults, and some change nothing: isolation of transactions, without any.
        let promises = |plan: &Self| {
            let config = plan.configuration(protocol, 0).ok()?;
            Some((
                config.trusts_clocks(),
                protocol.configured_model(plan.workload.model, &config),
            ))
        };
        let is_new = |plan: &Self| {
            let usual = Self {
                set: self.set.clone(),
                ..plan.clone()
            };
            if plan.set.len() == self.set.len() {
                let differs = |plan: &Self| (plan.workload.name, plan.nodes, plan.stay_down);
                differs(plan) != differs(self)
            } else {
                promises(plan) != promises(&usual)
            }
        };
        plans.retain(|plan| runner.check(plan).is_ok() && is_new(plan));
        plans
    }

    /// Returns this plan as one of those among which the [guide](tribunal_engine::search::guide) chooses.
    #[must_use]
    pub fn guided(&self) -> Self {
        Self {
            is_drawn: true,
            is_guided: true,
            ..self.clone()
        }
    }

    /// Returns the flags that this plan needs besides those of the command, if seeds draw it. The value of
    /// `guided-seed` is left to the run.
    pub(super) fn drawn_flags(&self) -> Vec<(&'static str, String)> {
        if !self.is_drawn {
            return Vec::new();
        }

        let mut flags = vec![
            ("workload", self.workload.name.to_owned()),
            ("nodes", self.nodes.to_string()),
        ];
        flags.extend(
            self.set
                .iter()
                .map(|(name, value)| ("set", format!("{name}={value}"))),
        );
        flags.extend(self.stay_down.then(|| ("stay-down", String::new())));
        flags.extend(self.is_guided.then(|| ("guided-seed", String::new())));
        flags
    }
}

#[cfg(test)]
mod tests {
    use std::ops::ControlFlow;
    use std::sync::atomic::AtomicBool;
    use std::time::Duration;

    use tribunal_engine::search::sweep::{Options, sweep};
    use tribunal_engine::subject::erased;
    use tribunal_histories::SortedSet;
    use tribunal_protocols::registry::PROTOCOLS;

    use super::*;

    /// Returns the usual plan of a protocol, and those that seeds draw.
    fn plans_of(protocol: &str) -> Vec<Plan> {
        let protocol = PROTOCOLS.iter().find(|known| known.name == protocol);
        let protocol = protocol.expect("it is one of ours");
        let mut plan = Plan::named(protocol.name, runner(protocol).workloads[0]);
        plan.options.operations = 5;
        let drawn = plan.drawn(&[3, 5]);
        [vec![plan], drawn].concat()
    }

    #[test]
    fn seeds_draw_from_all_workloads_and_options() {
        for protocol in PROTOCOLS {
            let drawn = plans_of(protocol.name).split_off(1);
            let workloads: SortedSet<_> = drawn.iter().map(|plan| plan.workload.name).collect();
            let served = runner(protocol).workloads.iter().copied();
            // Gossip is no register.
            let promised = served.filter(|name| (protocol.name, *name) != ("gossip", "register"));
            assert!(drawn.iter().all(|plan| !plan.set.iter().any(|(name, _)| {
                name == "snapshot_isolation" && !plan.workload.name.starts_with("txn-")
            })));
            assert_eq!(workloads, promised.collect(), "{}", protocol.name);
        }

        let raft = plans_of("raft").split_off(1);
        let leases = ("lease_reads".to_owned(), "true".to_owned());
        assert!(raft.iter().any(|plan| plan.set.contains(&leases)));
        let mut pinned = plans_of("raft").remove(0);
        pinned.set = vec![("lease_reads".to_owned(), "false".to_owned())];
        assert!(
            pinned
                .drawn(&[3])
                .iter()
                .all(|plan| !plan.set.contains(&leases))
        );
    }

    #[test]
    fn each_seed_draws_the_same_plan_on_any_number_of_threads() {
        let plans = plans_of("raft");
        let runs = |jobs| {
            let options = Options {
                jobs,
                ..Options::of(0..6, Duration::from_secs(60))
            };
            let mut runs = SortedSet::new();
            let never = AtomicBool::new(false);
            let swept = sweep(&erased(&plans), &options, &never, &mut |ended, _| {
                runs.insert(ended.run);
                ControlFlow::Continue(())
            });
            assert_eq!(swept.totals.runs, 12);
            runs
        };

        let alone = runs(1);
        assert_eq!(alone, runs(3));
        let drawn: SortedSet<_> = alone.iter().map(|run| run.plan).collect();
        assert!(drawn.len() > 3, "{drawn:?}");
    }

    #[test]
    fn the_guide_chooses_the_same_runs_on_any_number_of_threads() {
        let mut plans = plans_of("raft");
        let guided = plans.split_off(1);
        plans.extend(guided.iter().map(Plan::guided));
        let runs = |jobs| {
            let options = Options {
                jobs,
                ..Options::of(0..4, Duration::from_secs(60))
            };
            let mut runs = SortedSet::new();
            let never = AtomicBool::new(false);
            sweep(&erased(&plans), &options, &never, &mut |ended, _| {
                runs.insert((ended.run, ended.outcomes.as_ref().unwrap().digest));
                ControlFlow::Continue(())
            });
            runs
        };

        let alone = runs(1);
        assert_eq!(alone.len(), 100);
        assert_eq!(alone, runs(5));
    }
}
