//! Runs programs in their own worlds.

#![cfg(has_worlds)]

use std::path::{Path, PathBuf};
use std::process::{Command, Output};
use std::time::Duration;

use tribunal_test_needs::needs;
use tribunal_virtual_time::threads::{Resource, ThreadState, WaitsFor};
use tribunal_virtual_time::{
    Branch, Difference, Ending, Error, FIRST_DIFFERENCE, REFUSED_CALLS, World,
};

/// Runs a program in virtual time.
fn run(seed: u32, program: &[&str]) -> Output {
    let mut command = Command::new(env!("CARGO_BIN_EXE_virtual-time"));
    command.args(["--seed", &seed.to_string()]).args(program);
    command.output().expect("a program that was built")
}

fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

fn program(name: &str) -> String {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/programs");
    folder.join(name).display().to_string()
}

fn compiled(folder: &Path, source: &str, flags: &[&str]) -> PathBuf {
    let binary = folder.join(format!("{source}{}", flags.concat()));
    let mut compiler = Command::new("cc");
    compiler
        .args(["-O1", "-pthread"])
        .args(flags)
        .arg("-o")
        .arg(&binary)
        .arg(program(source));
    let compiled = compiler.output().expect("there is a compiler");
    assert!(compiled.status.success(), "{}", text(&compiled.stderr));
    binary
}

/// Checks that a seed always gives the same run, and that another seed gives another.
fn assert_replays(program: &[&str]) {
    assert_ne!(run_twice(program).stderr, run(2, program).stderr);
}

/// Checks that a seed always gives the same run.
fn run_twice(program: &[&str]) -> Output {
    let first = run(1, program);
    assert!(first.status.success(), "{}", text(&first.stderr));
    assert!(!first.stdout.is_empty());
    // Standard error ends with the digest of all system calls.
    assert_eq!(first, run(1, program));
    first
}

#[needs(ptrace, cc)]
#[test]
fn threads_in_c_replay_whether_libraries_are_loaded_or_built_in() {
    let folder = tempfile::tempdir().unwrap();
    for flags in [&[][..], &["-static"]] {
        let binary = compiled(folder.path(), "threads.c", flags);
        assert_replays(&[&binary.display().to_string()]);
    }
}

#[needs(ptrace, cc)]
#[test]
fn shortcuts_answer_as_system_calls_do() {
    let folder = tempfile::tempdir().unwrap();
    let binary = compiled(folder.path(), "shortcuts.c", &[]);
    let output = run_twice(&[&binary.display().to_string()]);
    assert_eq!(text(&output.stdout), "100\n");
}

#[needs(ptrace, cc)]
#[test]
fn a_busy_loop_in_a_shutdown_makes_few_rounds() {
    let folder = tempfile::tempdir().unwrap();
    let binary = compiled(folder.path(), "shutdown.c", &[]);
    for (kind, expected) in [
        ("yield", 20..100),
        ("allocate", 20..100),
        ("work", 500..1000),
    ] {
        let output = run_twice(&[&binary.display().to_string(), kind]);
        let rounds: u32 = text(&output.stdout).parse().unwrap();
        assert!(expected.contains(&rounds), "{kind}: {rounds}");
    }
}

#[needs(ptrace, python3)]
#[test]
fn reserving_space_inside_a_file_takes_no_memory() {
    let script = "import os
file = os.open('/tmp/world/wal', os.O_RDWR | os.O_CREAT)
for megabytes in 8, 8, 4: os.posix_fallocate(file, 0, megabytes << 20)
print(os.fstat(file).st_size >> 20, os.fstat(file).st_blocks)";
    assert_eq!(text(&run(1, &["python3", "-ISc", script]).stdout), "8 0\n");
}

#[needs(ptrace, cc)]
#[test]
fn signals_are_read_from_a_descriptor() {
    let folder = tempfile::tempdir().unwrap();
    let binary = compiled(folder.path(), "signals.c", &[]);
    let output = run(1, &[&binary.display().to_string()]);
    assert_eq!(
        text(&output.stdout),
        "signal 23 of process 3\nsignal 17 of process 3\n0 more\n",
        "{}",
        text(&output.stderr)
    );
}

#[needs(ptrace, cc)]
#[test]
fn processes_that_wait_in_loops_replay() {
    let folder = tempfile::tempdir().unwrap();
    let binary = compiled(folder.path(), "spin.c", &[]);
    let output = run_twice(&[&binary.display().to_string()]);
    assert!(text(&output.stdout).ends_with("turn 7 of process 3\n"));
}

#[needs(ptrace, go)]
#[test]
fn a_select_loop_in_go_lets_others_run_and_replays() {
    let folder = tempfile::tempdir().unwrap();
    let binary = folder.path().join("select").display().to_string();
    let mut compiler = Command::new("go");
    compiler.args(["build", "-o", &binary, &program("select.go")]);
    assert!(compiler.status().unwrap().success());

    assert_eq!(text(&run_twice(&[&binary]).stdout), "done\n");
}

#[needs(ptrace, python3)]
#[test]
fn a_server_in_python_replays() {
    assert_replays(&["python3", &program("server.py")]);
}

#[needs(ptrace)]
#[test]
fn descriptors_that_were_left_open_change_nothing() {
    let run_after = |opens: &str| {
        let command = Command::new("bash")
            // Bash stores in `_` what it ran before, and programs see that.
            .args(["-c", &format!("{opens} exec env -u _ \"$@\""), "bash"])
            .args([env!("CARGO_BIN_EXE_virtual-time"), "ls", "/proc/self/fd"])
            .output();
        command.expect("there is bash")
    };
    let usual = run_after("");
    assert_eq!(text(&usual.stdout), "0\n1\n2\n3\n");
    assert_eq!(usual, run_after("exec 3<&0 4<&0;"));
}

#[needs(ptrace)]
#[test]
fn what_the_kernel_tells_is_the_same_in_each_run() {
    let program = [
        "cat",
        "/proc/sys/kernel/random/uuid",
        "/proc/self/mountinfo",
    ];
    let first = run_twice(&program);
    assert_ne!(first.stdout, run(2, &program).stdout);
}

#[needs(ptrace, python3)]
#[test]
fn clients_hear_that_a_server_closed_their_connection() {
    let output = run(1, &["python3", &program("refusing.py")]);
    assert_eq!(
        text(&output.stdout),
        "reset\nb''\n",
        "{}",
        text(&output.stderr)
    );
}

#[needs(ptrace)]
#[test]
fn shells_wait_for_children_signals_and_pipes() {
    let script = "trap 'echo term' TERM
        (sleep 5; kill -TERM $$) &
        sleep 100 & child=$!
        wait $child; echo $?
        kill -9 $child; wait $child; echo $?
        yes | head -1; echo ${PIPESTATUS[@]}
        timeout 2 sleep 10; echo $?
        date -u +%T";
    let output = run(1, &["bash", "-c", script]);
    assert_eq!(
        text(&output.stdout),
        "term\n143\n137\ny\n141 0\n124\n08:00:07\n"
    );
}

#[needs(ptrace, python3)]
#[test]
fn system_calls_behave_as_in_linux_and_replay() {
    let script = program("conformance.py");
    let native = Command::new("python3").arg(&script).output().unwrap();
    assert!(native.status.success(), "{}", text(&native.stderr));
    assert_eq!(
        text(&run_twice(&["python3", &script]).stdout),
        text(&native.stdout)
    );
}

#[needs(ptrace, python3)]
#[test]
fn an_unknown_call_fails_is_recorded_and_explains_a_failure() {
    let folder = tempfile::tempdir().unwrap();
    let run = |code: i32| {
        let script =
            format!("import ctypes; print(ctypes.CDLL(None).fanotify_init(0, 0)); exit({code})");
        World::new("python3")
            .args(["-c", &script])
            .results(folder.path())
            .run()
            .unwrap()
    };

    let survived = run(0);
    assert_eq!(survived.ending, Ending::Exited { code: 0, signal: 0 });
    assert_eq!(survived.stdout, b"-1\n");
    let refused = std::fs::read_to_string(folder.path().join(REFUSED_CALLS)).unwrap();
    assert!(refused.contains("fanotify_init: ENOSYS"), "{refused}");
    assert!(matches!(run(1).ending, Ending::UnknownCall { call, .. } if call == "fanotify_init"));
}

#[needs(ptrace, python3)]
#[test]
fn an_unknown_call_does_not_explain_an_exit_after_a_stop_signal() {
    let script = "import ctypes, os, signal
ctypes.CDLL(None).fanotify_init(0, 0)
signal.signal(signal.SIGTERM, lambda *_: exit(1))
os.kill(os.getpid(), signal.SIGTERM)
signal.pause()";
    let stopped = World::new("python3").args(["-c", script]).run().unwrap();
    assert_eq!(stopped.ending, Ending::Exited { code: 1, signal: 0 });
}

#[needs(ptrace)]
#[test]
fn dirty_pages_are_the_same_in_every_run() {
    let output = run_twice(&["grep", "Private_Dirty", "/proc/self/smaps"]);
    assert_eq!(text(&output.stdout), "Private_Dirty: 40960 kB\n");
}

#[needs(ptrace)]
#[test]
fn worlds_run_from_several_threads_at_once() {
    let world = World::new("bash").args(["-c", "sleep 60; echo $RANDOM"]);
    let [first, second] = std::thread::scope(|scope| {
        [(); 2]
            .map(|()| scope.spawn(|| world.run().unwrap()))
            .map(|thread| thread.join().unwrap())
    });
    assert!(first.time.as_secs() == 60 && !first.stdout.is_empty());
    assert_eq!(first, second);
    assert!(matches!(
        World::new("/no/such/program").run(),
        Err(Error::Start { .. })
    ));
}

#[needs(ptrace)]
#[test]
fn nothing_outside_the_world_is_written() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("file").display().to_string();
    let script = format!("echo 1 > {path} && cat {path}; echo 1 > /etc/x; echo $?");
    let world = World::new("bash").args(["-c", &script]);
    let output = world.directory(folder.path()).run().unwrap();
    assert_eq!(text(&output.stdout), "1\n1\n", "{}", text(&output.stderr));
    assert!(!Path::new(&path).exists());
}

#[needs(ptrace, python3)]
#[test]
fn what_others_do_does_not_depend_on_how_much_the_first_program_watches() {
    let told = |looks: u32| {
        let script = program("watcher.py");
        let output = run(
            1,
            &[
                "--first-watches",
                "yes",
                "python3",
                &script,
                &looks.to_string(),
            ],
        );
        assert!(output.status.success(), "{}", text(&output.stderr));
        text(&output.stdout)
    };
    assert_eq!(told(1), told(200));
}

#[needs(ptrace, python3)]
#[test]
fn a_snapshot_continues_like_a_run_from_the_start() {
    let world = World::new("python3").args(["-S", &program("snapshot.py")]);
    let after = Duration::from_secs(1);
    let snapshot = world.snapshot(after, &|| false).unwrap();
    let [first, second] = [1, 2].map(|seed| {
        let branched = world.clone().branch(Branch {
            after,
            seed: Some(seed),
            note: format!("note {seed}"),
        });
        let resumed = snapshot.resume(&branched, &|| false).unwrap().unwrap();
        assert!(
            text(&resumed.stdout).contains(&format!("note {seed}")),
            "{}",
            text(&resumed.stderr)
        );
        assert_eq!(resumed, branched.run().unwrap());
        resumed
    });
    assert_ne!(first.digest, second.digest);
    assert!(snapshot.resume(&world.seed(5), &|| false).is_err());
}

#[needs(ptrace, python3)]
#[test]
fn a_snapshot_of_a_continuation_outlives_its_origin() {
    let mut world = World::new("python3").args(["-S", &program("snapshot.py")]);
    let mut after = Duration::from_millis(400);
    let mut snapshot = world.snapshot(after, &|| false).unwrap();
    for seed in 1..4 {
        world = world.branch(Branch {
            after,
            seed: Some(seed),
            note: seed.to_string(),
        });
        after += Duration::from_millis(300);
        snapshot = snapshot.advance(&world, after, &|| false).unwrap();
    }
    let resumed = snapshot.resume(&world, &|| false).unwrap().unwrap();
    assert_eq!(resumed.ending, Ending::Exited { code: 0, signal: 0 });
    assert_eq!(resumed, world.run().unwrap());
    assert!(snapshot.advance(&world, after / 2, &|| false).is_err());
}

#[needs(ptrace)]
#[test]
fn a_folder_is_shown_at_a_path_that_the_machine_lacks() {
    let folder = tempfile::tempdir().unwrap();
    std::fs::write(folder.path().join("file"), "moved").unwrap();
    for at in [
        "/no-such-folder/app",
        "/usr/no-such-folder",
        "/tmp/no-such-folder/app",
    ] {
        let world = World::new("cat")
            .args(["file"])
            .directory(at)
            .show(folder.path(), at);
        assert_eq!(text(&world.run().unwrap().stdout), "moved");
        assert!(!Path::new(at).exists());
    }
}

#[needs(ptrace)]
#[test]
fn the_first_call_that_differs_is_named() {
    let folder = tempfile::tempdir().unwrap();
    let world = |seconds| {
        World::new("sh")
            .args(["-c", &format!("sleep {seconds}; true")])
            .results(folder.path())
    };
    world(1).checksums("sums").run().unwrap();
    let difference = |seconds| {
        world(seconds)
            .expect(std::fs::read(folder.path().join("sums")).unwrap())
            .run()
            .unwrap();
        let text = std::fs::read(folder.path().join(FIRST_DIFFERENCE)).ok()?;
        serde_json::from_slice::<Difference>(&text).ok()
    };
    assert_eq!(difference(1), None);
    let Difference { program, call, .. } = difference(2).unwrap();
    assert_eq!((&*program, &*call), ("sleep", "clock_nanosleep"));
}

#[needs(ptrace)]
#[test]
fn a_world_that_is_stopped_leaves_its_files() {
    let folder = tempfile::tempdir().unwrap();
    let world = World::new("sh")
        .args(["-c", "echo started >/tmp/world/log; while :; do cd .; done"])
        .results(folder.path());
    // The wait is in real time, so it is repeated until the program has come far enough.
    for checks in (0..10).map(|round| 2 << round) {
        let left = std::cell::Cell::new(checks);
        assert_eq!(
            world
                .run_until(&|| left.replace(left.get() - 1) == 0)
                .unwrap(),
            None
        );
        if std::fs::read(folder.path().join("log")).is_ok_and(|log| log == b"started\n") {
            return;
        }
    }
    panic!("the log was never copied");
}

#[needs(ptrace, python3)]
#[test]
fn programs_can_change_their_root_and_calibrate_against_the_clock() {
    let script = "import os, time
os.makedirs('/tmp/image/etc'); open('/tmp/image/etc/name', 'w').write('inside')
os.chroot('/tmp/image'); print(open('/etc/name').read())
while -time.monotonic_ns() + time.monotonic_ns() < 1000: pass";
    let output = run(1, &["python3", "-Sc", script]);
    assert_eq!(text(&output.stdout), "inside\n", "{}", text(&output.stderr));
}

#[needs(ptrace, cc)]
#[test]
fn logging_changes_nothing_else() {
    let folder = tempfile::tempdir().unwrap();
    let binary = compiled(folder.path(), "logging.c", &[]);
    for seed in [0, 1, 3] {
        let run = |level| World::new(&binary).args([level]).seed(seed).run().unwrap();
        let (quiet, verbose) = (run("0"), run("1"));
        assert_eq!(text(&verbose.stdout).lines().count(), 300);
        assert_eq!(text(&quiet.stderr), text(&verbose.stderr));
        assert_eq!((quiet.time, quiet.digest), (verbose.time, verbose.digest));
    }
}

#[needs(ptrace, cc)]
#[test]
fn waiting_threads_are_listed_with_their_functions() {
    let folder = tempfile::tempdir().unwrap();
    let binary = compiled(folder.path(), "deadlock.c", &[]);
    let outcome = World::new(binary).run().unwrap();
    let [_, locker, poller]: [ThreadState; 3] = serde_json::from_slice(&outcome.stdout).unwrap();

    assert!(matches!(locker.waits_for, WaitsFor::Futex(_)));
    assert_eq!((locker.waited_us / 1_000_000, locker.timeout_us), (2, None));
    assert!(
        locker.functions.contains(&"take_twice".into()),
        "{locker:?}"
    );
    assert_eq!(
        poller.waits_for,
        WaitsFor::Descriptors(vec![Resource::Pipe])
    );
    assert_eq!(poller.timeout_us.map(|it| it / 1_000_000), Some(4));
}

#[needs(ptrace, cc)]
#[test]
fn threads_that_wait_without_blocking_let_others_run_and_replay() {
    let folder = tempfile::tempdir().unwrap();
    let binary = compiled(folder.path(), "waiting.c", &[]);
    for way in "widths toggle mutex spinlock register memory limit in-vain yield counter log send"
        .split(' ')
    {
        let world = World::new(&binary)
            .args([way])
            .patience(Duration::from_secs(5));
        let outcome = world.run().unwrap();
        assert_eq!(
            outcome.ending,
            Ending::Exited { code: 0, signal: 0 },
            "{way}"
        );
        assert!(outcome.calls < 30_000, "{way}: {}", outcome.calls);
        assert_eq!(outcome.stdout == b"2000000000\n", way == "in-vain");
        assert_eq!(outcome, world.run().unwrap(), "{way}");
    }
}

#[needs(ptrace, cc)]
#[test]
fn mutexes_stops_and_handlers_behave_as_in_linux() {
    let folder = tempfile::tempdir().unwrap();
    let binary = compiled(folder.path(), "conformance.c", &[]);
    let file = folder.path().join("file");
    assert!(Command::new(&binary).arg(&file).status().unwrap().success());
    run_twice(&[binary.to_str().unwrap(), file.to_str().unwrap()]);
}

#[needs(ptrace, cc)]
#[test]
fn timers_behave_as_in_linux_and_follow_the_date() {
    let folder = tempfile::tempdir().unwrap();
    let binary = compiled(folder.path(), "timers.c", &[]);
    assert!(Command::new(&binary).status().unwrap().success());
    run_twice(&[binary.to_str().unwrap(), "set-date"]);
}

#[cfg(target_arch = "aarch64")]
#[needs(ptrace, cc)]
#[test]
fn a_loop_with_exclusive_stores_is_parked() {
    let folder = tempfile::tempdir().unwrap();
    let binary = compiled(folder.path(), "waiting.c", &["-mno-outline-atomics"]);
    run_twice(&[binary.to_str().unwrap(), "toggle"]);
}

#[cfg(target_arch = "aarch64")]
#[needs(ptrace, cc)]
#[test]
fn arm64_hides_features_and_restores_all_registers() {
    let folder = tempfile::tempdir().unwrap();
    let world = World::new(compiled(folder.path(), "arm64.c", &[]));
    let snapshot = world
        .snapshot(Duration::from_micros(100), &|| false)
        .unwrap();

    let resumed = snapshot.resume(&world, &|| false).unwrap().unwrap();
    assert_eq!(text(&resumed.stderr), "");
    assert_eq!(resumed.ending, Ending::Exited { code: 0, signal: 0 });
    assert_eq!(resumed, world.run().unwrap());
}

#[cfg(target_arch = "x86_64")]
#[needs(ptrace, cc)]
#[test]
fn rdrand_is_hidden_or_reported() {
    const HIDDEN: &str = "0 90a20f90\n";
    let folder = tempfile::tempdir().unwrap();
    let build = |flags| {
        compiled(folder.path(), "rdrand.c", flags)
            .display()
            .to_string()
    };
    let preload = format!("LD_PRELOAD={}", build(&["-shared", "-fPIC"]));
    for command in [build(&[]), build(&["-static"]), preload] {
        assert_eq!(text(&run(1, &["env", &command, "true"]).stdout), HIDDEN);
    }

    let world = World::new(build(&["-fno-asynchronous-unwind-tables"]));
    let outcome = world.gaps("gaps").results(folder.path()).run().unwrap();
    let gaps = std::fs::read_to_string(folder.path().join("gaps"));
    assert!(text(&outcome.stdout) == HIDDEN || gaps.unwrap().contains("Rdrand"));
}

#[needs(ptrace, cc)]
#[test]
fn every_timer_obeys_its_clock_under_drift_jumps_and_pauses() {
    let folder = tempfile::tempdir().unwrap();
    let clocks = compiled(folder.path(), "clocks.c", &[]);
    let drifts_ppm = [0, 1, 50, 500, 1000, 20_000, 100_000, 500_000];
    let rates_ppm = drifts_ppm
        .into_iter()
        .flat_map(|it| [1_000_000 - it, 1_000_000 + it]);

    for (seed, rate_ppm) in (0..48).zip(rates_ppm.cycle()) {
        let world = World::new(&clocks).args([seed.to_string(), rate_ppm.to_string()]);
        let outcome = world.seed(seed).run().unwrap();
        let said = text(&outcome.stdout) + &text(&outcome.stderr);
        assert_eq!(
            said, "the law holds\n",
            "seed {seed}, rate {rate_ppm}: {}",
            outcome.ending
        );
    }
}
