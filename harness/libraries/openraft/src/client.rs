//! The clients of an openraft cluster. Each operation is a task.

use std::time::Duration;

use openraft::{BasicNode, LogIdOptionExt};
use tribunal_histories::NodeId;
use tribunal_protocols::actor::{Answer, Request};
use tribunal_protocols::contract::Configuration;
use tribunal_protocols::draw::{Domain, Draw};
use tribunal_protocols::state_machine::{Action, Output};

use crate::types::node_of;
use crate::world::Shared;

/// Carries out a client's request. It is repeated until it is done, and the session ensures that it happens only once.
pub(crate) async fn operate(world: Shared, thread: usize, request: Request) {
    let (seed, config) = {
        let world = world.lock();
        (world.seed, world.config.clone())
    };
    let (patience_us, (least, most)) = (config.patience_us(), config.latency_us);
    let mut hint = None;
    // A client that asks again too soon only makes the delay worse, because every attempt is an entry.
    let mut patience = Duration::from_micros(patience_us);

    for tried in 0.. {
        let mut draw = Draw::keyed(seed, Domain::Client, request.sequence.into(), tried);
        let to = hint.unwrap_or_else(|| NodeId::from_index(draw.index(config.nodes)));
        let (there, back) = (draw.between(least, most), draw.between(least, most));
        madsim::time::sleep(Duration::from_micros(there)).await;
        if !world.lock().awaits(thread, request) {
            return;
        }
        match madsim::time::timeout(patience, ask(&world, to, request)).await {
            Ok(Answer::Done(output)) => {
                madsim::time::sleep(Duration::from_micros(back)).await;
                let mut world = world.lock();
                world.ended.push((thread, request, output));
                return world.news.notify_one();
            }
            Ok(Answer::Elsewhere(leader)) => {
                hint = leader;
                madsim::time::sleep(Duration::from_micros(back + patience_us / 10)).await;
            }
            Err(_) => {
                hint = None;
                patience = (2 * patience).min(Duration::from_micros(4 * patience_us));
            }
        }
    }
}

/// Sends a request to a node once.
async fn ask(world: &Shared, to: NodeId, request: Request) -> Answer {
    let (raft, life, reads_by_index) = {
        let mut world = world.lock();
        let reads_by_index = world.config.reads_by_index;
        let site = world.site(to);
        (site.raft.clone(), site.life, reads_by_index)
    };
    let Some(raft) = raft else {
        return Answer::Elsewhere(None);
    };

    let leader = if reads_by_index && request.command.action == Action::Read {
        match raft.get_read_log_id().await {
            Ok((upto, _)) => return read(world, to, life, request, upto.index()).await,
            Err(error) => error
                .forward_to_leader::<BasicNode>()
                .and_then(|to| to.leader_id),
        }
    } else {
        match raft.client_write(request).await {
            Ok(written) => return written.data.map_or(Answer::Elsewhere(None), Answer::Done),
            Err(error) => error
                .forward_to_leader::<BasicNode>()
                .and_then(|to| to.leader_id),
        }
    };
    Answer::Elsewhere(leader.map(node_of))
}

/// Reads after the node has applied everything up to an index, like `ensure_linearizable`. That function waits on one
/// of tokio's channels, which wakes waiting tasks in an order that no seed controls.
async fn read(
    world: &Shared,
    from: NodeId,
    life: u64,
    request: Request,
    upto: Option<u64>,
) -> Answer {
    loop {
        {
            let mut world = world.lock();
            let site = world.site(from);
            if site.life != life {
                // The node was killed in the meantime. After a restart, it has not confirmed that a read is allowed.
                return Answer::Elsewhere(None);
            }
            if site.service.last.index() >= upto {
                let object = site.service.machine.read(request.command.key);
                return Answer::Done(Output::Value(object));
            }
        }
        madsim::time::sleep(Duration::from_millis(1)).await;
    }
}
