//! Asks the machine what it has, and passes the answers to the macro. Nothing here runs Tribunal's own code.

use std::env;
use std::fs::{self, File};
use std::process::Command;

/// The programs that the shell scripts in tests may use.
const SHELL_PROGRAMS: &str = "bash cat cp dirname env grep mkfifo printf setsid sh sleep tar true";

fn main() {
    let has_shell = SHELL_PROGRAMS.split(' ').all(is_on_path);
    let has_namespaces = has_shell && succeeds("unshare -Urnmpf --mount-proc true");
    let required_in_ci = [
        ("cc", succeeds("cc --version")),
        ("chromium", is_on_path("chromium")),
        ("etcd", is_on_path("etcd")),
        ("mariadb", succeeds("/usr/sbin/mariadbd --version")),
        ("namespaces", has_namespaces),
        ("npm", is_on_path("npm")),
        ("postgres", has_namespaces && is_on_path("pg_isready")),
        ("ptrace", has_namespaces && can_trace()),
        ("shell", has_shell),
        ("python3", succeeds("python3 --version")),
    ];
    // A CI job cannot give itself these.
    let fuse = File::options().read(true).write(true).open("/dev/fuse");
    let optional = [
        ("fuse", fuse.is_ok()),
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
        && setting("yama/ptrace_scope").trim() != "3"
}
