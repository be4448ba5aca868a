//! A subject is not blamed for the limits of the machine, or for a kill from outside.

use std::fs;
use std::process::{Command, Stdio};
use std::time::Duration;

use procfs::process::Process;
use rustix::process::Signal;
use tribunal_engine::util::machine::Cgroup;
use tribunal_test_needs::{needs, slow};

use super::{audits, compiled, endings};
use crate::support::invocation::{Ended, Place, send_signal};

/// Writes the files of cgroups, whose paths and contents are given in lines. `;` stands for a line break.
fn write_cgroups(place: &Place, files: &str) {
    for line in files.lines() {
        let (path, text) = line.trim().split_once(' ').unwrap();
        let path = place.path().join("cgroup").join(path);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, text.replace(';', "\n") + "\n").unwrap();
    }
}

#[test]
fn the_tightest_limits_count_in_both_versions() {
    let first = "memory/a/b/memory.limit_in_bytes 9223372036854771712
                 memory/a/b/memory.oom_control oom_kill_disable 0;oom_kill 2
                 memory/a/memory.limit_in_bytes 4000
                 pids/pids.max 40";
    let second = "a/b/memory.max 8000
                  a/b/memory.events oom 5;oom_kill 2
                  a/b/pids.max max
                  a/memory.max 4000
                  a/memory.events oom_kill 7
                  a/pids.max 40";

    for (table, files) in [
        ("8:pids:/hidden\n4:memory:/a/b\n0::/", first),
        ("0::/a/b", second),
    ] {
        let place = Place::new();
        write_cgroups(&place, files);
        let cgroup = Cgroup::below(&place.path().join("cgroup"), table);

        assert_eq!(cgroup.memory_limit(), Some(4000));
        assert_eq!(cgroup.thread_limit(), Some(40));
        assert_eq!((cgroup.kills(), cgroup.parallel_runs()), (2, 1));
        assert_eq!([100, 5000].map(|it| cgroup.search_bytes(it)), [100, 3000]);
    }
}

/// Runs the program in a mount namespace, in which ordinary files stand in for the cgroups of either version.
fn in_container(place: &Place, arguments: &str) -> Ended {
    write_cgroups(
        place,
        "memory.max 4194304\nmemory.events oom_kill 3\npids.max 40\npids.events max 3",
    );
    let script = format!(
        "ln -sfn . cgroup/memory && ln -sfn . cgroup/pids && mount --bind cgroup /sys/fs/cgroup && exec \"$0\" {arguments}"
    );
    let output = Command::new("unshare")
        .args(["-Urm", "sh", "-c", &script, env!("CARGO_BIN_EXE_tribunal")])
        .current_dir(place.path())
        .env("NO_COLOR", "1")
        .output();
    Ended::from(output.unwrap())
}

#[needs(shell, namespaces)]
#[test]
fn a_limit_that_was_enforced_is_named_and_cannot_be_waived() {
    let place = endings::place();
    let folder = place.path().display();
    for (count, file, code, text) in [
        ("oom_kill 3", "memory", 1, "exited unexpectedly"),
        ("oom_kill 4", "memory", 2, "limit of 4 MiB"),
        ("max 4", "pids", 2, "limit of 40 threads"),
    ] {
        let audit = format!(
            "audit node.toml --real-time --faults none --time-limit 3 --rate 10 --accept-untested nodes,operations,faults \
             --set 'running=sleep 1; echo {count} >{folder}/cgroup/{file}.events; kill -9 $$'"
        );
        in_container(&place, &audit).with(code).says(text);
    }
}

#[needs(shell, namespaces)]
#[test]
fn a_search_stays_below_the_memory_limit() {
    let search =
        "explore raft --terms 3 --timeouts any --client 'write x 1' --strategy dfs --budget 20s";
    in_container(&Place::new(), search)
        .with(2)
        .says("memory limit of 3 MiB");
}

/// A program that takes the name `victim`, after starting a second thread if it has an argument.
const VICTIM: &str = r#"
#include <pthread.h>
#include <sys/prctl.h>
#include <unistd.h>
static void *idle(void *unused) { pause(); return unused; }
int main(int count, char **words) {
    pthread_t thread;
    if (count > 1) pthread_create(&thread, 0, idle, 0);
    usleep(1000);
    prctl(PR_SET_NAME, "victim");
    for (;;) usleep(100);
}"#;

/// Finds that program among the descendants of a process.
fn victim_below(ancestor: u32) -> Option<u32> {
    let all = procfs::process::all_processes().unwrap();
    let mut all = all.filter_map(|it| it.ok()?.stat().ok());
    let parent = |pid: &i32| Some(Process::new(*pid).ok()?.stat().ok()?.ppid);
    let is_below =
        |pid| std::iter::successors(Some(pid), parent).any(|it| it.unsigned_abs() == ancestor);
    let victim = all.find(|it| it.comm == "victim" && is_below(it.pid))?;
    Some(victim.pid.unsigned_abs())
}

#[needs(cc, ptrace)]
#[slow]
#[test]
#[expect(clippy::disallowed_methods, reason = "the kill comes in real time")]
fn only_a_kill_from_outside_is_excused_in_virtual_time() {
    let (place, program) = (endings::place(), compiled("sleeper", VICTIM));
    audits(
        &place,
        "node.toml --virtual-time --faults none",
        "1 --set 'running=kill -9 $$' => exited unexpectedly",
    );

    for argument in ["", "threads"] {
        let mut command = place.command(&format!(
            "audit node.toml --faults none --time-limit 60 --rate 10 --set 'running=exec {}/sleeper {argument}'",
            program.path().display()
        ));
        let mut audit = command.stdout(Stdio::piped()).spawn().unwrap();
        // The first victim is in the copy that chooses the date, which is started again.
        let mut victims = Vec::new();
        while victims.len() < 2 && audit.try_wait().unwrap().is_none() {
            if let Some(victim) = victim_below(audit.id()).filter(|it| !victims.contains(it)) {
                send_signal(victim, Signal::KILL);
                victims.push(victim);
            }
            std::thread::sleep(Duration::from_millis(20));
        }

        Ended::from(audit.wait_with_output().unwrap())
            .with(2)
            .says("killed from outside");
    }
}
