//! Resets the TCP connections between nodes, as a firewall or a proxy does when it loses its state.
//!
//! For example, n1 is cut off and sends three entries. If the partition simply heals, TCP delivers all three. After
//! `reset connections n1`, they never arrive, and both sides get `ECONNRESET`.

use tribunal_engine::plan::nemesis::{Capability, Effect, FaultSpec, Rounds, Targets};
use tribunal_histories::NodeSet;

use super::{Entry, Offer};
use crate::server::cluster::context::RunContext;
use crate::server::cluster::nodes::Nodes;

pub(super) static RESET: Entry = Entry {
    spec: FaultSpec {
        name: "reset",
        // No subject file can define a fault with this name.
        event: Some("reset connections"),
        noun: "connection reset",
        about: "Resets the TCP connections of one node (reset:one), the leader (reset:primaries) or all nodes (reset:all) to \
                the others, and drops the bytes that a partition has held back. Finds nodes that take a sent message for \
                delivered, or never reconnect. Only for servers.",
        needs: &[Capability::Partition],
        rounds: Rounds::At(&[Targets::One, Targets::All, Targets::Leaders]),
        has_named_variants: true,
        is_momentary: true,
        resets_connections: true,
        evidence: Some(Effect::LinksReset),
        without_effect: Some(
            "no reset found an open TCP connection between nodes; remove the fault `reset` if they keep none open",
        ),
        ..FaultSpec::DEFAULT
    },
    offer: Offer::OnRequest,
    begin: reset_connections,
    end: None,
};

fn reset_connections(_: &mut Nodes, run: &mut RunContext, targets: NodeSet) {
    let reset = run
        .network
        .reset(&targets.iter().collect())
        .map_err(|error| format!("cannot reset connections: {error}"));
    let links = run.ok_or_abort(reset).unwrap_or(0);

    run.evidence.count(Effect::LinksReset, links);
    if links == 0 {
        run.note_idle(RESET.spec.event_name());
    }
}
