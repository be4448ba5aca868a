//! Asynchronous code runs under faults, and whoever wrote it is told what is wrong.

use std::cell::RefCell;
use std::io::Result;
use std::ops::ControlFlow;
use std::sync::atomic::{AtomicU64, Ordering};

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tribunal_checkers::Spec;
use tribunal_engine::plan::lineage::Lineage;
use tribunal_engine::search::sweep;
use tribunal_engine::subject::Subject;

use super::*;
use crate::testing::Reason;

/// Ways to go wrong.
const RIGHT: u8 = 0;
const FORGETS: u8 = 1;
const PANICS: u8 = 2;
const STAYS_DOWN: u8 = 3;
const COUNTS_RUNS: u8 = 4;
const NEVER_LISTENS: u8 = 5;
const SELECTS: u8 = 6;
const AWAITS_A_PANIC: u8 = 7;
const IGNORES_A_PANIC: u8 = 8;
const YIELDS: u8 = 9;

/// A register: 0 reads it, and everything else is written.
#[derive(Clone, Default, PartialEq, Eq, Hash)]
struct Register(u64);

impl Spec for Register {
    type Op = u64;
    type Ret = u64;

    fn apply(&mut self, op: &u64) -> u64 {
        if *op > 0 {
            self.0 = *op;
        }
        self.0
    }
}

/// The first node has the register, and a file for it.
async fn serve<const WAY: u8>(node: Node) -> Result<()> {
    /// Whatever goes on beside the nodes.
    static RUNS: AtomicU64 = AtomicU64::new(0);

    let saved = madsim::fs::read("register").await;
    let mut register = saved.as_deref().map_or(0, |saved| {
        u64::from_be_bytes(saved.try_into().expect("it is written whole"))
    });
    if WAY == NEVER_LISTENS || WAY == STAYS_DOWN && register > 0 {
        return std::future::pending().await;
    }
    if WAY == COUNTS_RUNS {
        tokio::time::sleep(Duration::from_millis(RUNS.fetch_add(1, Ordering::Relaxed))).await;
    }

    if WAY == YIELDS {
        tokio::spawn(async {
            loop {
                tokio::task::yield_now().await;
            }
        });
    }

    let listener = TcpListener::bind((node.ip(), 80)).await?;
    let file = madsim::fs::File::create("register").await?;
    file.write_all_at(&register.to_be_bytes(), 0).await?;
    loop {
        let (mut stream, _) = listener.accept().await?;
        let Ok(op) = stream.read_u64().await else {
            continue;
        };
        assert!(WAY != PANICS || op % 7 != 3, "nobody writes {op}");
        if WAY == SELECTS {
            tokio::select! {
                () = async {} => {}
                () = async {} => tokio::time::sleep(Duration::from_millis(3)).await,
            }
        }
        if WAY == AWAITS_A_PANIC || WAY == IGNORES_A_PANIC {
            let task = tokio::spawn(async { panic!("a plug-in has failed") });
            assert!(WAY == IGNORES_A_PANIC || task.await.is_err());
        }
        if op > 0 {
            register = op;
        }
        if WAY != FORGETS {
            file.write_all_at(&register.to_be_bytes(), 0).await?;
        }
        stream.write_u64(register).await?;
        stream.flush().await?;
    }
}

async fn call(client: Client, op: u64) -> std::result::Result<u64, Failed> {
    let mut stream = TcpStream::connect((client.nodes()[0], 80)).await?;
    stream.write_u64(op).await?;
    stream.flush().await?;
    Ok(stream.read_u64().await?)
}

fn simulate<const WAY: u8>() -> SimulateAsync<Register> {
    let write_or_read = |random: &mut Random| {
        if random.chance(0.5) {
            random.unique()
        } else {
            0
        }
    };
    simulate_async()
        .nodes(3, serve::<WAY>)
        .clients(3, call)
        .workload(write_or_read)
        .faults("kill,partition")
        .seeds(0..40)
}

/// Returns the story of a failure.
fn story<const WAY: u8>(violated: &str) -> Failure {
    let failure = simulate::<WAY>().run().unwrap_err();
    let is_it =
        matches!(&failure.reason, Reason::Invalid { violated: what, .. } if what == violated);
    assert!(is_it, "{failure:?}");
    failure
}

#[test]
fn a_service_that_keeps_its_word_is_valid() {
    let covered = simulate::<RIGHT>().run().unwrap();
    assert_eq!((covered.runs, covered.repeated), (40, 3));
    assert!(covered.faults["kill"] > 20, "{covered}");
    let operations = covered.operations;
    assert!(operations.ok > 4 * operations.info, "{covered}");
}

#[test]
fn a_search_branches_runs_and_a_branch_repeats_by_its_seed() {
    let plan = Plan {
        is_search: true,
        ..simulate::<RIGHT>().plan
    };
    let mut branches = Vec::new();
    let options = sweep::Options::of(0..30, Duration::from_secs(600));
    sweep::sweep(&[&plan], &options, &false.into(), &mut |ended, _| {
        branches.extend(ended.outcomes.iter().filter(|it| it.seed >= 30).cloned());
        ControlFlow::Continue(())
    });

    let run = |seed| simulate::<RIGHT>().plan.run(seed, false, &|| false);
    assert!(branches.iter().all(|it| run(it.seed).digest == it.digest));
    assert!(
        branches
            .iter()
            .any(|it| run(Lineage::of(it.seed).root).digest != it.digest)
    );
}

#[test]
fn the_report_says_what_disk_faults_did() {
    let elsewhere = simulate::<RIGHT>()
        .faults("all")
        .seeds(0..8)
        .run()
        .unwrap()
        .to_string();
    assert!(
        elsewhere.contains("power failures reach only"),
        "{elsewhere}"
    );

    let with_log = |node| {
        tokio::spawn(async {
            loop {
                _ = fs::write("log", "unsynced").await;
                tokio::time::sleep(Duration::from_millis(100)).await;
            }
        });
        serve::<RIGHT>(node)
    };
    let simulation = simulate::<RIGHT>()
        .nodes(3, with_log)
        .faults("disk,full-disk");
    let text = simulation.seeds(0..8).run().unwrap().to_string();
    assert!(
        text.contains("discarded data") && !text.contains("(0 writes)"),
        "{text}"
    );
    assert!(text.contains("refused"), "{text}");
}

#[test]
fn a_lost_write_is_told_in_few_lines() {
    let failure = story::<FORGETS>("linearizability");
    assert!(failure.contains("nothing more can be removed"), "{failure}");
    assert!(
        failure.starts_with("✗ INVALID  ") && failure.contains("kill n1"),
        "{failure}"
    );
    assert!(failure.lines().count() < 24, "{failure}");
    let again = simulate::<FORGETS>().run().unwrap_err();
    assert_eq!(failure, again, "a seed names a run");
}

#[test]
fn a_failure_can_be_seen_in_a_browser() {
    let folder = std::env::temp_dir().join(format!("tribunal-drawn-{}", std::process::id()));
    let failure = simulate::<FORGETS>().trace_dir(&folder).run().unwrap_err();
    let file = folder.join("failure.html");
    assert!(failure.contains(&*file.to_string_lossy()), "{failure}");

    let page = std::fs::read_to_string(file).unwrap();
    assert!(page.contains("<svg") && page.contains("kill n1"), "{page}");
    std::fs::remove_dir_all(folder).unwrap();
}

#[test]
fn a_panic_has_its_place() {
    let failure = story::<PANICS>("panic");
    assert!(failure.contains("nobody writes"), "{failure}");
    assert!(failure.contains("asynchronous/tests.rs:"), "{failure}");
}

#[test]
fn only_a_panic_that_nobody_awaits_fails_the_test() {
    let awaits = || simulate::<AWAITS_A_PANIC>().faults("none").seeds(..=1);
    let covered = awaits().run().unwrap();
    assert!(covered.to_string().contains("a task panicked"), "{covered}");

    let ignores = || simulate::<IGNORES_A_PANIC>().faults("none").seeds(..=1);
    ignores().allow_panics("plug-in").run().unwrap();

    for test in [ignores().allow_panics("other"), awaits().deny_panics()] {
        let failure = test.operations(4).run().unwrap_err();
        assert!(failure.contains("n1 panicked at"), "{failure}");
    }
}

#[cfg(target_os = "linux")]
#[test]
fn the_seed_decides_the_branch_of_a_select() {
    let run = || simulate::<SELECTS>().faults("none").seeds(0..1).run();
    assert_eq!(run().unwrap(), run().unwrap());
}

#[test]
fn a_task_that_only_yields_lets_time_pass() {
    let test = simulate::<YIELDS>().faults("none").operations(10);
    test.seeds(1..2).run().unwrap();
}

#[test]
fn any_error_can_end_an_operation() {
    let fail = |error: Box<dyn std::error::Error + Send + Sync>| Failed::from(error);
    assert_eq!(fail("gone".into()), Failed::maybe("gone"));
    let error = anyhow::anyhow!("gone").context("cannot read");
    assert_eq!(Failed::from(error), Failed::maybe("cannot read: gone"));
}

#[test]
fn a_service_that_does_not_come_back_is_not_live() {
    story::<STAYS_DOWN>("liveness");
}

#[derive(Clone, Default, PartialEq, Eq, Hash)]
struct Nothing;

impl Spec for Nothing {
    type Op = Option<u64>;
    type Ret = ();

    fn apply(&mut self, _: &Option<u64>) {}
}

#[test]
fn a_service_whose_writes_stop_working_is_not_live() {
    let writes_until = |last: u64| {
        let call = move |_, op: Option<u64>| async move {
            if op.is_some_and(|number| number > last) {
                Err(Failed::maybe("stuck"))
            } else {
                Ok(())
            }
        };
        let test = simulate_async::<Nothing>()
            .nodes(1, |_| std::future::pending::<()>())
            .clients(2, call);
        test.workload(|random| random.chance(500_000).then(|| random.unique()))
            .operations(20)
            .faults("none")
            .seeds(0..1)
            .run()
    };

    assert!(writes_until(u64::MAX).is_ok());
    let stuck = writes_until(8).unwrap_err();
    assert!(
        matches!(stuck.reason, Reason::Invalid { .. }) && stuck.contains("no progress"),
        "{stuck}"
    );
    let never = writes_until(0).unwrap_err();
    assert!(
        never.reason == Reason::Unknown && never.contains("no `Some` succeeded"),
        "{never}"
    );
}

/// Simulates nodes that answer all reads. `accepts` decides on a write by its number, its node and that node's starts.
fn with_writes(accepts: fn(u64, usize, u64) -> bool) -> std::result::Result<Covered, Failure> {
    thread_local! {
        static STARTS: RefCell<[u64; 3]> = RefCell::default();
    }

    let serve = |node: Node| async move {
        STARTS.with_borrow_mut(|it| it[node.id.index()] += 1);
        std::future::pending::<()>().await;
    };
    let call = move |client: Client, op: Option<u64>| async move {
        let starts = STARTS.with_borrow(|it| it[client.node]);
        let is_accepted = op.is_none_or(|it| accepts(it, client.node, starts));
        is_accepted.then_some(()).ok_or(Failed::surely("no"))
    };
    simulate_async::<Nothing>()
        .nodes(3, serve)
        .clients(2, call)
        .workload(|random| random.chance(0.5).then(|| random.unique()))
        .faults("kill")
        .seeds(0..4)
        .run()
}

#[test]
fn a_node_that_refuses_writes_after_its_restart_is_not_live() {
    let one = with_writes(|_, node, starts| node != 1 || starts == 1);
    let primary = with_writes(|_, node, starts| node == 0 && starts == 1);

    for (result, who) in [(one, "n2"), (primary, "the cluster")] {
        let failure = result.unwrap_err();
        assert!(
            matches!(failure.reason, Reason::Invalid { .. }),
            "{failure}"
        );
        assert!(
            failure.contains(&format!("{who} completed no `Some`")),
            "{failure}"
        );
    }
}

#[test]
fn refusals_that_need_no_fault_are_no_violation() {
    with_writes(|_, node, _| node == 0).expect("followers may refuse");
    with_writes(|number, _, _| number % 3 > 0).expect("a key may exist");
    with_writes(|number, _, starts| starts == 1 || number % 7 == 0).expect("some writes succeed");

    let sold_out = with_writes(|number, _, _| number < 50).unwrap_err();
    assert_eq!(sold_out.reason, Reason::Unknown, "{sold_out}");

    // The fresh copy ends before the stock does, so only a worn copy shows that.
    let worn = with_writes(|number, _, starts| starts == 1 && number < 900).unwrap_err();
    assert_eq!(worn.reason, Reason::Unknown, "{worn}");
}

#[test]
fn runs_that_differ_are_told_so() {
    let failure = simulate::<COUNTS_RUNS>().run().unwrap_err();
    assert!(
        matches!(failure.reason, Reason::NotDeterministic { .. }),
        "{failure:?}"
    );
}

#[test]
fn nothing_shown_is_not_valid() {
    let failure = simulate::<NEVER_LISTENS>().seeds(0..2).run().unwrap_err();
    assert_eq!(failure.reason, Reason::Unknown);
    assert!(failure.contains("connection refused"), "{failure}");

    // madsim brings no packet twice.
    let calm = simulate::<RIGHT>().faults("packet:duplicate").seeds(0..1);
    let failure = calm.run().unwrap_err();
    assert_eq!(failure.reason, Reason::Unknown, "{failure}");
    assert!(failure.contains("none was injected"), "{failure}");
}

#[test]
fn what_cannot_be_run_is_refused() {
    let register = simulate_async::<Register>;
    for simulate in [
        register(),
        register().clients(3, call),
        simulate::<RIGHT>().nodes(0, serve::<RIGHT>),
        simulate::<RIGHT>().clients(100, call),
        simulate::<RIGHT>().operations(0),
        simulate::<RIGHT>().faults("wipe"),
    ] {
        assert_eq!(simulate.run().unwrap_err().reason, Reason::Refused);
    }
}

/// Users' regression files store seeds, so a seed must keep naming the same run.
#[test]
fn seeds_keep_their_digests() {
    let digests = |test: SimulateAsync<Register>| {
        let plan = test.faults("all").plan;
        let digests = (0..3).map(|seed| plan.run(seed, false, &|| false).digest.to_string());
        Vec::from_iter(digests).join(" ")
    };

    assert_eq!(
        [
            digests(simulate::<RIGHT>()),
            digests(simulate::<STAYS_DOWN>())
        ],
        [
            "1dde11b9ae5b36b4 e9e6f70c3d57c999 15ffcc1f0546b8b2",
            "e74aa99888b09cbb 01439af6e68808d8 35149dc820e51b53"
        ]
    );
}
