//! Asks the machine what it has, and passes the answers to the macro. Nothing here runs Tribunal's own code.

use std::env;
use std::ffi::{c_int, c_long};
use std::fs::{self, File};
use std::process::{Command, ExitCode};

/// The programs that the shell scripts in tests may use.
const SHELL_PROGRAMS: &str = "bash cat cp dirname env grep mkfifo printf setsid sh sleep tar true";

/// The argument with which this program starts itself to try ptrace.
const TRACE_ME: &str = "--trace-me";

fn main() -> ExitCode {
    if env::args().any(|argument| argument == TRACE_ME) {
        return trace_me();
    }

    let has_shell = SHELL_PROGRAMS.split(' ').all(is_on_path);
    let has_namespaces = has_shell && succeeds("unshare -Urnmpf --mount-proc true");
    let required_in_ci = [
        ("cc", succeeds("cc --version")),
        ("chromium", is_on_path("chromium")),
        ("etcd", is_on_path("etcd")),
        ("go", is_on_path("go")),
        ("mariadb", succeeds("/usr/sbin/mariadbd --version")),
        ("namespaces", has_namespaces),
        ("npm", is_on_path("npm")),
        ("openssl", is_on_path("openssl")),
        ("postgres", has_namespaces && is_on_path("pg_isready")),
        ("ptrace", has_namespaces && can_trace()),
        ("shell", has_shell),
        ("python3", succeeds("python3 --version")),
    ];
    // A CI job cannot give itself these.
    let fuse = File::options().read(true).write(true).open("/dev/fuse");
    let optional = [
        ("fuse", fuse.is_ok()),
        ("landlock", has_landlock()),
        ("root", succeeds("unshare --mount true")),
    ];

    println!("cargo::rerun-if-changed=build.rs");
    if required_in_ci.iter().any(|(_, is_there)| !is_there) {
        println!("cargo::rerun-if-env-changed=CI");
        println!("cargo::rerun-if-changed=/usr/bin");
    }

    let is_ci = env::var("CI").is_ok_and(|value| !matches!(&*value, "" | "0" | "false"));
    let required = required_in_ci.map(|(name, is_there)| (name, is_there || is_ci));
    for (variable, wanted) in [("NEEDS_MET", true), ("NEEDS_UNMET", false)] {
        let needs = required.iter().chain(&optional);
        let needs = needs.filter(|(_, is_met)| *is_met == wanted);
        let names: Vec<_> = needs.map(|(name, _)| *name).collect();
        println!("cargo::rustc-env={variable}={}", names.join(","));
    }
    ExitCode::SUCCESS
}

fn succeeds(command: &str) -> bool {
    let output = Command::new("/bin/sh").args(["-c", command]).output();
    output.is_ok_and(|output| output.status.success())
}

fn is_on_path(program: &str) -> bool {
    let path = env::var_os("PATH").unwrap_or_default();
    env::split_paths(&path).any(|folder| folder.join(program).is_file())
}

/// Returns whether this is Linux 5.12 or later on x86-64 or arm64, and a process may trace its children through seccomp.
fn can_trace() -> bool {
    let setting = |name| fs::read_to_string(format!("/proc/sys/kernel/{name}")).unwrap_or_default();
    let release = setting("osrelease");
    let version = release
        .split(['.', '-'])
        .map_while(|part| part.parse::<u32>().ok());

    cfg!(any(target_arch = "x86_64", target_arch = "aarch64"))
        && version.ge([5, 12])
        && setting("seccomp/actions_avail").contains("trace")
        && child_can_be_traced()
}

/// Tries ptrace in a user namespace, as audits use it. A child makes the call, because a seccomp filter may kill the caller.
fn child_can_be_traced() -> bool {
    let program = env::current_exe().expect("the build script has a path");
    // With `--fork`, the tracer is in the namespace too.
    let output = Command::new("unshare")
        .args(["-Ur", "--fork"])
        .arg(program)
        .arg(TRACE_ME)
        .output();
    output.is_ok_and(|output| output.status.success())
}

/// Makes the parent the tracer of this process.
#[expect(unsafe_code, reason = "the standard library has no ptrace")]
fn trace_me() -> ExitCode {
    const PTRACE_TRACEME: c_int = 0;
    unsafe extern "C" {
        fn ptrace(request: c_int, ...) -> c_long;
    }

    // SAFETY: this request ignores the other arguments, and touches no memory.
    match unsafe { ptrace(PTRACE_TRACEME, 0, 0_usize, 0_usize) } {
        0 => ExitCode::SUCCESS,
        _ => ExitCode::FAILURE,
    }
}

/// Returns whether the kernel has Landlock as of Linux 6.12.
#[expect(unsafe_code, reason = "the standard library has no Landlock")]
fn has_landlock() -> bool {
    const LANDLOCK_CREATE_RULESET: c_long = 444;
    const ASK_FOR_VERSION: c_int = 1;
    unsafe extern "C" {
        fn syscall(number: c_long, ...) -> c_long;
    }

    // SAFETY: with this flag, the call only returns a number.
    cfg!(target_os = "linux")
        && unsafe { syscall(LANDLOCK_CREATE_RULESET, 0_usize, 0_usize, ASK_FOR_VERSION) } >= 6
}
