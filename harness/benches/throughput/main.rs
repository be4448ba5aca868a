//! Measures messages per CPU-second on one core. Compares our drivers with a bare event loop and with madsim's own
//! endpoint.
//!
//! All designs pass messages between five nodes. Twenty messages are always in flight, and each takes 1 to 10 ms of
//! simulated time. The last two designs are whole Raft runs under `swarm`, in which every property and every history is
//! checked. Times are the CPU time of the only working thread, so other load on the machine matters little.
//!
//! `cargo bench -p tribunal --bench throughput`

#![expect(
    clippy::print_stdout,
    unreachable_pub,
    reason = "a benchmark is a program that prints, not a library"
)]

mod echo;

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::hint::black_box;
use std::time::Duration;

use echo::{Echo, IN_FLIGHT};
use rustix::time::{ClockId, clock_gettime};
use tribunal_engine::plan::generator::{Call, Context, Generator, Next, Update, once};
use tribunal_engine::plan::nemesis::Nemesis;
use tribunal_engine::run::orchestrator::Orchestrator;
use tribunal_engine::subject::Subject;
use tribunal_histories::Value;
use tribunal_protocols::actor::Size;
use tribunal_protocols::cluster::{Setup, SyncMode};
use tribunal_protocols::draw::{Domain, Draw};
use tribunal_simulator::plan::{Driver, Plan};
use tribunal_simulator::runtime::sim::{Choice, End, Settings, Simulation, plain};

const NODES: usize = 5;
/// The number of messages in one iteration of the echo designs.
const MESSAGES: u64 = 100_000;
/// The number of seeds in one iteration of the Raft designs.
const SEEDS: u64 = 40;
/// The number of iterations of each design. The median counts.
const ROUNDS: usize = 21;

/// Returns the CPU time that this thread has used.
fn cpu_time() -> Duration {
    let used = clock_gettime(ClockId::ThreadCPUTime);
    Duration::try_from(used).expect("time goes forwards")
}

/// Runs a bare event loop, without async code, nodes or records. It is the reference for simulators in this style.
fn bare_heap_loop() -> u64 {
    let mut heap = BinaryHeap::new();
    let mut draw = Draw::keyed(1, Domain::Link, 0, 0);
    let mut now_ns = 0;
    for message in 0..IN_FLIGHT as u64 {
        heap.push(Reverse((
            draw.between(1_000_000, 9_999_999),
            message,
            message % NODES as u64,
        )));
    }

    for sent in 0..MESSAGES {
        let Some(Reverse((at_ns, message, node))) = heap.pop() else {
            break;
        };
        now_ns = at_ns;
        let latency_ns = draw.between(1_000_000, 9_999_999);
        heap.push(Reverse((
            at_ns + latency_ns,
            message + sent,
            (node + 1) % NODES as u64,
        )));
    }
    black_box(now_ns);
    MESSAGES
}

/// A generator that has a further operation only after another has completed, which never happens.
#[derive(Clone)]
struct Silence;

impl Generator for Silence {
    fn op(&mut self, _context: &mut Context) -> Next {
        Next::Pending { until_us: None }
    }

    fn update(&mut self, _context: &mut Context, _event: &Update<'_>) {}
}

fn echo_cluster() -> Simulation {
    let settings = Settings {
        seed: 1,
        choice: Choice::Latency,
        latency_us: (1_000, 9_999),
        sync_us: (100, 1_000),
        retry_us: 300_000,
        redirect_us: 30_000,
        operation_timeout_us: 1_500_000,
        liveness_us: 6_000_000,
        events_max: MESSAGES,
    };
    let never = once(Call::new("nothing", Value::Nil, Value::Nil)).limit(0);
    let nemesis = Nemesis::default();
    let orchestrator = Orchestrator::new(Silence.boxed(), never.boxed(), 1, 1, nemesis);
    Simulation::new(
        &Setup::of::<Echo>(Size { nodes: NODES }, SyncMode::Explicit),
        settings,
        orchestrator,
        false,
    )
}

fn echo_on_the_plain_loop() -> u64 {
    let mut cluster = echo_cluster();
    assert_eq!(plain::run(&mut cluster, &|| false), End::EventsMax);
    cluster.stats.packets
}

#[cfg(madsim)]
fn echo_on_madsim() -> u64 {
    let (cluster, end) =
        tribunal_simulator::runtime::sim::madsim::run(echo_cluster(), 1, &|| false);
    assert_eq!(end, End::EventsMax);
    cluster.stats.packets
}

/// Runs on madsim's own network. Every node is an endpoint, and each send is awaited in the node's task.
#[cfg(madsim)]
fn madsim_endpoint() -> u64 {
    use std::net::SocketAddr;
    use std::sync::Arc;
    use std::sync::atomic::{AtomicU64, Ordering};

    use madsim::net::{Endpoint, Payload};

    let mut config = madsim::Config::default();
    config.net.send_latency = Duration::from_millis(1)..Duration::from_millis(10);
    let runtime = madsim::runtime::Runtime::with_seed_and_config(1, config);
    let address = |node: usize| SocketAddr::from(([10, 0, 0, 1 + node as u8], 1));
    let received = Arc::new(AtomicU64::new(0));
    let nodes: Vec<_> = (0..NODES)
        .map(|me| {
            let node = runtime.create_node().ip(address(me).ip()).build();
            let received = received.clone();
            node.spawn(async move {
                let endpoint = Endpoint::bind(address(me))
                    .await
                    .expect("the address is free");
                madsim::time::sleep(Duration::from_millis(1)).await;
                for ball in 0..IN_FLIGHT / NODES {
                    let to = address((me + 1 + ball % (NODES - 1)) % NODES);
                    let sent = endpoint
                        .send_to_raw(to, 0, Box::new(0_u64) as Payload)
                        .await;
                    sent.expect("nothing is cut");
                }
                while let Ok((payload, _)) = endpoint.recv_from_raw(0).await {
                    received.fetch_add(1, Ordering::Relaxed);
                    let count = *payload.downcast::<u64>().expect("a number was sent");
                    let to = address((me + 1 + usize::from(count % 2 == 1)) % NODES);
                    let sent = endpoint.send_to_raw(to, 0, Box::new(count + 1)).await;
                    sent.expect("nothing is cut");
                }
            });
            node.id()
        })
        .collect();
    let counted = received.clone();
    runtime.block_on(async move {
        while counted.load(Ordering::Relaxed) < MESSAGES {
            madsim::time::sleep(Duration::from_millis(100)).await;
        }
        let handle = madsim::runtime::Handle::current();
        nodes.into_iter().for_each(|node| handle.kill(node));
        madsim::time::sleep(Duration::from_millis(1)).await;
    });
    received.load(Ordering::Relaxed)
}

fn raft_under_swarm(driver: Driver) -> u64 {
    let plan = Plan {
        nodes: NODES,
        driver,
        ..Plan::named("raft", "register")
    };
    let packets = |seed| plan.run(seed, false, &|| false).stats.packets;
    (0..SEEDS).map(packets).sum()
}

/// A design: its name, and a function that runs it and returns how many messages arrived.
type Design = (&'static str, fn() -> u64);

/// The design with which the others are compared.
const REFERENCE: &str = "madsim's endpoint";

const DESIGNS: &[Design] = &[
    ("bare heap loop", bare_heap_loop),
    ("echo, plain loop", echo_on_the_plain_loop),
    #[cfg(madsim)]
    ("echo, madsim", echo_on_madsim),
    #[cfg(madsim)]
    (REFERENCE, madsim_endpoint),
    ("raft under swarm, plain loop", || {
        raft_under_swarm(Driver::Plain)
    }),
    #[cfg(madsim)]
    ("raft under swarm, madsim", || {
        raft_under_swarm(Driver::Madsim)
    }),
];

fn main() {
    // The designs take turns, so that other load on the machine affects all of them equally.
    let rounds = (0..ROUNDS).flat_map(|_| DESIGNS);
    let rates = rounds.map(|(name, design)| {
        let start = cpu_time();
        let messages = design();
        (*name, messages as f64 / (cpu_time() - start).as_secs_f64())
    });
    print_table(&rates.collect::<Vec<_>>());
}

/// Prints the median rate of each design, and its ratio to the reference.
fn print_table(rates: &[(&str, f64)]) {
    let median = |name: &str| {
        let of_name = rates.iter().filter(|(other, _)| *other == name);
        let mut sorted: Vec<f64> = of_name.map(|(_, rate)| *rate).collect();
        sorted.sort_by(f64::total_cmp);
        sorted.get(sorted.len() / 2).copied()
    };
    let reference = median(REFERENCE);
    println!("{:<30} {:>16} {:>8}", "design", "messages/CPU-s", "ratio");
    for (name, _) in DESIGNS {
        let Some(rate) = median(name) else { continue };
        let ratio =
            reference.map_or_else(String::new, |reference| format!("{:.2}", rate / reference));
        println!("{name:<30} {rate:>16.0} {ratio:>8}");
    }
}
