//! A running subject that a file describes. [`Cluster::run`] shows the phases of a run in order.
//!
//! Each part owns its state, and uses only the parts above it in this table. They are passed to it as arguments.
//!
//! | part | state |
//! |---|---|
//! | [`RunContext`] | the plan, the network and the members; the history, the violations and the evidence |
//! | [`Nodes`] | the nodes' processes, disks, clocks and output |
//! | [`Clients`] | the clients' processes, their operations in flight, and test commands |
//! | [`Faults`] | the active faults, changes of members, and bootstraps |

mod checkpoints;
mod clients;
mod context;
mod faults;
mod nodes;
mod outcome;
mod phases;
mod polling;
mod recovery;
mod sabotage;
mod system;
mod triggers;
mod vacancy;
mod values;
mod workload;

use std::time::Instant;

use self::clients::Clients;
use self::context::RunContext;
use self::faults::Faults;
pub(super) use self::faults::{add_applicable_faults, offer_faults};
pub use self::faults::{faults_on_request, server_faults};
use self::nodes::Nodes;
pub(super) use self::recovery::IDLE_MAX_US;
use self::recovery::Recovered;
use self::sabotage::Sabotage;
use self::triggers::CallTriggers;
use crate::server::plan::Plan;
use crate::world::RunInput;
use crate::world::{Spool, Steering};

pub(super) struct Cluster {
    run: RunContext,
    nodes: Nodes,
    clients: Clients,
    faults: Faults,

    recovered: Recovered,
    sabotage: Sabotage,

    /// In virtual time, once the workload has started.
    triggers: Option<CallTriggers>,
    steering: Steering,
    values: values::Values,
    spool: Spool,
    checks: checkpoints::Checks,
    last_poll: Instant,
}

impl Cluster {
    /// Prepares the cluster of a seed. Apart from the network, nothing runs yet.
    fn new(plan: &Plan, seed: u64, input: RunInput) -> Result<Self, String> {
        let mut run = RunContext::new(plan, seed, input)?;
        vacancy::check(&run)?;
        Ok(Self {
            last_poll: Instant::now(),
            nodes: Nodes::new(&mut run)?,
            clients: Clients::new(&run),
            run,
            faults: Faults::default(),
            recovered: Recovered::default(),
            sabotage: Sabotage::default(),
            triggers: None,
            steering: Steering::default(),
            values: values::Values::default(),
            spool: Spool::default(),
            checks: checkpoints::Checks::default(),
        })
    }
}
