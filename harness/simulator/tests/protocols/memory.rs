//! A campaign makes many runs in one process, so no run may leave memory behind.

use tribunal_engine::plan::workload::Options;
use tribunal_simulator::plan::{Driver, Plan};

use super::{plan, run};

const RUNS: u64 = 2_000;
/// The most bytes that a run may leave behind on average. A single task that is never freed takes several kilobytes.
const LEFT_MAX: u64 = 512;
/// Set if the test is the only one in its process.
const ALONE: &str = "TRIBUNAL_TEST_ALONE";

/// Returns the memory of this process without mapped files, because how much of these is in memory depends on other
/// processes.
fn resident_bytes() -> u64 {
    let this = procfs::process::Process::myself().expect("the kernel knows this process");
    let pages = this.statm().expect("the kernel tells its size");
    (pages.resident - pages.shared) * procfs::page_size()
}

/// Other tests in the same process would affect the measurement, so this test starts itself again in a separate
/// process.
#[test]
fn runs_leave_no_memory_behind() {
    if std::env::var_os(ALONE).is_none() {
        let this = std::env::current_exe().expect("this program has a file");
        let thread = std::thread::current();
        let name = thread.name().expect("a test's thread has its name");
        let output = std::process::Command::new(this)
            .args([name, "--exact"])
            .env(ALONE, "1")
            .output();
        let output = output.expect("this program starts");
        let text = String::from_utf8_lossy(&output.stdout);
        assert!(
            output.status.success() && text.contains(" 1 passed"),
            "{text}"
        );
        return;
    }

    let plan = Plan {
        options: Options {
            operations: 10,
            time_limit_us: 100_000,
            ..Options::default()
        },
        ..plan("register", Driver::Madsim)
    };
    let runs = |seeds: std::ops::Range<u64>| seeds.for_each(|seed| drop(run(&plan, seed)));
    runs(0..RUNS / 10);
    let before = resident_bytes();
    runs(RUNS / 10..RUNS);
    let left = resident_bytes().saturating_sub(before);
    assert!(left < LEFT_MAX * RUNS, "{RUNS} runs left {left} bytes");
}
