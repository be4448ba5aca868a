//! Gives a healed node a long series of operations, because frequent restarts hide what a process accumulates.
//!
//! For example, each request leaks a connection from a pool of 700. A node is restarted after 200 requests or so, and gets a
//! new pool. In a soak, it runs out. The soak judges nothing: the exams after it follow up its errors.

use super::baseline::SAMPLE;
use super::probes::{self, client_nodes};
use super::record::Service;
use super::system::Recoverable;
use super::workload::Reply;

/// A soak ends after this many failures in a row.
const FAILURES_MAX: u32 = 3;

/// Makes this many operations at the node that has accepted the last update, of the kinds that a fresh copy never failed.
pub fn run(system: &mut dyn Recoverable, count: usize) {
    let (record, nodes) = (system.record(), client_nodes(system));
    let Some(&node) = record.by_last_update(nodes).first() else {
        return;
    };
    let kinds = record.baseline.kinds.iter();
    let services = kinds
        .filter(|it| it.successes == SAMPLE && probes::is_inexhaustible(system, &it.kind))
        .map(|it| Service::new(&it.kind, None));
    let services = Vec::from_iter(services.filter(|it| record.providers(it).contains(node)));

    let mut failures = 0;
    for service in services.iter().cycle().take(count) {
        match probes::attempt(system, node, service, 1).map(|it| it.reply()) {
            Some(Reply::Done) => failures = 0,
            Some(_) => failures += 1,
            None => return,
        }
        if failures == FAILURES_MAX || !system.can_probe() {
            return;
        }
    }
}
