//! The [stored form](super::super::stored) of the audit of a Maelstrom program.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use tribunal_audit::load::Load;
use tribunal_maelstrom::{Distribution, Faults, Topology};
use tribunal_session::options::{SeedOptions, VerdictOptions};

use super::super::Nodes;
use super::Args;

#[derive(Serialize, Deserialize)]
pub(in super::super) struct StoredMaelstrom {
    command: Vec<String>,
    bin: Option<String>,
    workload: Vec<String>,
    nodes: Vec<Nodes>,
    faults: Faults,
    fault_interval: Option<Duration>,
    load: Load,
    rate: Option<f64>,
    time_limit: Option<Duration>,
    latency: Duration,
    latency_dist: Distribution,
    topology: Topology,
    real_time: bool,
    virtual_time: bool,
    log_stderr: bool,
    log_net_send: bool,
    log_net_recv: bool,
    test_count: Option<u64>,
    run_timeout: Duration,
    max_events: u64,
    node_timeout: Duration,
    jobs: Option<u16>,
    check_determinism: u64,
}

impl From<Args> for StoredMaelstrom {
    fn from(args: Args) -> Self {
        Self {
            command: args.command,
            bin: args.bin,
            workload: args.workload,
            nodes: args.nodes,
            faults: args.faults,
            fault_interval: args.fault_interval,
            load: args.load,
            rate: args.rate,
            time_limit: args.time_limit,
            latency: args.latency,
            latency_dist: args.latency_dist,
            topology: args.topology,
            real_time: args.real_time,
            virtual_time: args.virtual_time,
            log_stderr: args.log_stderr,
            log_net_send: args.log_net_send,
            log_net_recv: args.log_net_recv,
            test_count: args.test_count,
            run_timeout: args.run_timeout,
            max_events: args.max_events,
            node_timeout: args.node_timeout,
            jobs: args.jobs,
            check_determinism: args.check_determinism,
        }
    }
}

impl From<StoredMaelstrom> for Args {
    fn from(stored: StoredMaelstrom) -> Self {
        Self {
            command: stored.command,
            bin: stored.bin,
            workload: stored.workload,
            nodes: stored.nodes,
            faults: stored.faults,
            fault_interval: stored.fault_interval,
            load: stored.load,
            rate: stored.rate,
            time_limit: stored.time_limit,
            latency: stored.latency,
            latency_dist: stored.latency_dist,
            topology: stored.topology,
            real_time: stored.real_time,
            virtual_time: stored.virtual_time,
            log_stderr: stored.log_stderr,
            log_net_send: stored.log_net_send,
            log_net_recv: stored.log_net_recv,
            test_count: stored.test_count,
            run_timeout: stored.run_timeout,
            max_events: stored.max_events,
            node_timeout: stored.node_timeout,
            jobs: stored.jobs,
            check_determinism: stored.check_determinism,
            seeds: SeedOptions::default(),
            answer: VerdictOptions::default(),
        }
    }
}
