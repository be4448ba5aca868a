//! Kills a node on loopback if this program ends first, even by `kill -9`.
//!
//! Beside the node with process 4711, a shell waits for a line:
//!
//! ```text
//! read ended || kill -9 -4711
//! ```
//!
//! If we have ended the node, we write that line. If we end before, the shell finds the end of its input instead.

use std::io::{self, Write};
use std::os::unix::process::CommandExt;
use std::process::{Child, Command, Stdio};

use super::owner::VARIABLE;

/// Daemons have left the process group, and are found by their mark.
const SCRIPT: &str = r#"
read ended && exit
kill -9 "-$1"
for process in /proc/[0-9]*; do
    grep -qsz "^$2$" "$process/environ" && kill -9 "${process#/proc/}"
done"#;

#[derive(Debug)]
pub(crate) struct Guard(Child);

impl Guard {
    /// Guards a process with its group, and everything that carries its mark.
    pub(crate) fn new(process: u32, mark: &str) -> io::Result<Self> {
        let marked = format!("{VARIABLE}={mark}");
        let mut shell = Command::new("sh");
        shell
            .args(["-c", SCRIPT, "guard", &process.to_string(), &marked])
            .stdin(Stdio::piped())
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            // Ctrl-C must not reach it.
            .process_group(0);
        shell.spawn().map(Self)
    }
}

impl Drop for Guard {
    /// Ends the guard of a process that has ended.
    fn drop(&mut self) {
        if let Some(mut stdin) = self.0.stdin.take() {
            // A guard that is gone needs no line.
            let _ = writeln!(stdin, "ended");
        }
        let _ = self.0.wait();
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::process::ExitStatusExt;

    use tribunal_test_needs::needs;

    use super::*;

    fn sleeper(mark: &str) -> Child {
        let mut command = Command::new("sleep");
        command.arg("60").env(VARIABLE, mark).process_group(0);
        command.spawn().unwrap()
    }

    #[needs(shell)]
    #[test]
    fn a_node_and_its_daemons_end_with_us() {
        let mark = format!("{}-guarded/n1", std::process::id());
        let (mut node, mut daemon) = (sleeper(&mark), sleeper(&mark));
        let mut other = sleeper(&format!("{mark}2"));
        let mut guard = Guard::new(node.id(), &mark).unwrap();
        // As when this program is killed.
        guard.0.stdin = None;
        assert_eq!(node.wait().unwrap().signal(), Some(9));
        assert_eq!(daemon.wait().unwrap().signal(), Some(9));
        drop(guard);
        assert!(other.try_wait().unwrap().is_none());

        drop(Guard::new(other.id(), "").unwrap());
        assert!(
            other.try_wait().unwrap().is_none(),
            "it was not ours to end"
        );
        other.kill().unwrap();
        other.wait().unwrap();
    }
}
