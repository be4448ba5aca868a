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
group=
while read line; do
    [ "$line" = ended ] && exit
    group=$line
done
[ -z "$group" ] || kill -9 "-$group"
for process in /proc/[0-9]*; do
    grep -qsz "^$1$" "$process/environ" && kill -9 "${process#/proc/}"
done"#;

#[derive(Debug)]
pub(crate) struct Guard(Child);

impl Guard {
    /// Guards everything that carries a mark. Call this before the node starts, because we may be killed at any time.
    pub(crate) fn new(mark: &str) -> io::Result<Self> {
        let marked = format!("{VARIABLE}={mark}");
        let mut shell = Command::new("sh");
        shell
            .args(["-c", SCRIPT, "guard", &marked])
            .stdin(Stdio::piped())
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            // Ctrl-C must not reach it.
            .process_group(0);
        shell.spawn().map(Self)
    }

    /// Also guards the process group of the node.
    pub(crate) fn set_group(&mut self, group: u32) -> io::Result<()> {
        let stdin = self.0.stdin.as_mut().ok_or(io::ErrorKind::BrokenPipe)?;
        stdin.write_all(format!("{group}\n").as_bytes())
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
    fn a_node_ends_with_us_before_its_group_is_known() {
        let mark = format!("{}-starting/n1", std::process::id());
        let mut guard = Guard::new(&mark).unwrap();
        let mut node = sleeper(&mark);

        guard.0.stdin = None;
        assert_eq!(node.wait().unwrap().signal(), Some(9));
    }

    #[needs(shell)]
    #[test]
    fn a_node_and_its_daemons_end_with_us() {
        let mark = format!("{}-guarded/n1", std::process::id());
        let (mut node, mut daemon) = (sleeper(""), sleeper(&mark));
        let mut other = sleeper(&format!("{mark}2"));
        let mut guard = Guard::new(&mark).unwrap();
        guard.set_group(node.id()).unwrap();
        // As when this program is killed.
        guard.0.stdin = None;
        assert_eq!(node.wait().unwrap().signal(), Some(9));
        assert_eq!(daemon.wait().unwrap().signal(), Some(9));
        drop(guard);
        assert!(other.try_wait().unwrap().is_none());

        let mut guard = Guard::new(&mark).unwrap();
        guard.set_group(other.id()).unwrap();
        drop(guard);
        assert!(
            other.try_wait().unwrap().is_none(),
            "it was not ours to end"
        );
        other.kill().unwrap();
        other.wait().unwrap();
    }
}
