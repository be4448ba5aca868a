//! The programs of a subject. Each is started with a mark and a log, and runs to its end within a time limit, or is
//! killed.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io;
use std::os::unix::process::CommandExt;
use std::path::PathBuf;
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::Arc;
use std::time::{Duration, Instant};

use rustix::fs::{Access, access};
use rustix::process::{Pid, Signal, WaitId, WaitIdOptions, kill_process_group, waitid};
use tribunal_histories::NodeId;
use tribunal_virtual_time::containers::{self, Identity};
use tribunal_virtual_time::nodes::NO_EXITS;

use super::guard::Guard;
use super::lines::LineReader;
use super::netns::{self, NetworkHost};
use super::owner::{Processes, VARIABLE};
use super::remote;
use crate::config::topology::{ProcessOwner, RemoteHost};
use crate::output::cannot_start;
use crate::platform::sandbox::Sandbox;

/// The time between two checks of the programs, and of whether the run should stop.
pub(crate) const TICK: Duration = Duration::from_millis(20);

/// Receives each line of a program's standard output, and `None` when the output is closed.
pub(crate) type Listener = Box<dyn FnMut(Option<String>) + Send>;

#[derive(Clone, Debug)]
pub(crate) struct ProgramStart {
    pub(crate) command: Vec<String>,
    pub(crate) environment: BTreeMap<String, String>,
    /// The node or client that it belongs to. `None` for the setup and for health checks.
    pub(crate) owner: Option<ProcessOwner>,
    pub(crate) processes: Processes,
    pub(crate) folder: PathBuf,
    /// The file to which its output is appended.
    pub(crate) log: PathBuf,
    pub(crate) host: Option<Arc<NetworkHost>>,
    /// The other machine on which it runs, if it does.
    pub(crate) remote: Option<RemoteHost>,
    pub(crate) inside: Inside,
    /// The sandbox of its run in real time, if that has one.
    pub(crate) sandbox: Option<Arc<Sandbox>>,
}

/// The view of a program in a world. In real time, only the host name applies.
#[derive(Clone, Debug, Default)]
pub(crate) struct Inside {
    /// Its own root. The program's folder is then in that.
    pub(crate) root: Option<PathBuf>,
    /// True if that is the root of an image. The program then inherits no variables.
    pub(crate) has_image: bool,
    pub(crate) identity: Identity,
}

impl ProgramStart {
    /// Returns the command for a message, without the secrets that were filled into it.
    pub(crate) fn shown_command(&self) -> String {
        tribunal_engine::util::secrets::hide_in_filled(&self.command.join(" "))
    }

    /// Lets the program survive the signals that a scheduler sends to all processes of a job, so that it can clean up.
    pub(crate) fn ignoring_termination(mut self) -> Self {
        let shell = ["sh", "-c", r#"trap '' HUP INT TERM; exec "$@""#, "sh"];
        self.command.splice(0..0, shell.map(str::to_owned));
        self
    }

    /// Starts the program. If it has a listener, it also gets an input. Otherwise it reads nothing, and its output goes
    /// only to its log.
    pub(crate) fn spawn(&self, listener: Option<Listener>) -> Result<Program, String> {
        let Some(mut listener) = listener else {
            return self.launch(false);
        };

        let (program, mut output) = self.spawn_piped()?;
        std::thread::spawn(move || {
            while !output.is_closed {
                output.read(&mut listener);
            }
        });
        Ok(program)
    }

    /// Starts the program with an input, and with an output that the caller reads.
    pub(crate) fn spawn_piped(&self) -> Result<(Program, LineReader), String> {
        let mut program = self.launch(true)?;
        let output = program.child.stdout.take().expect("its output is a pipe");
        Ok((program, LineReader::new(output)))
    }

    fn launch(&self, has_pipes: bool) -> Result<Program, String> {
        let guard = self
            .owner
            .filter(|owner| matches!(owner, ProcessOwner::Node(_)) && self.outlives_us())
            .map(|owner| Guard::new(&self.processes.mark(owner)))
            .transpose()
            .map_err(|error| cannot_start("sh", &error))?;

        let program = &self.command[0];
        let child = self.start_child(has_pipes);
        let mut child = child.map_err(|error| match (self.inside.has_image, error.kind()) {
            (true, io::ErrorKind::NotFound) => {
                format!(
                    "`{program}` or its interpreter is not in the image; check the command and PATH"
                )
            }
            _ => cannot_start(program, &error),
        })?;
        if self.remote.is_some() {
            let (folder, pid) = (&self.folder, self.pid_file());
            let script = remote::script(&self.command, &self.environment, folder, &pid);
            // If the shell has exited, the caller notices that.
            let _ = remote::tell(&mut child, &script);
        }
        if let Some(owner) = self.owner {
            self.processes.began(child.id(), owner);
        }
        let Identity {
            host_name,
            ids,
            seed,
            ..
        } = &self.inside.identity;
        if self.processes.in_world && (host_name.is_some() || ids.is_some() || seed.is_some()) {
            // This fails only if the program has ended.
            let _ = containers::identify(child.id(), self.inside.identity.clone());
        }

        let mut program = Program {
            child,
            guard,
            processes: self.processes.clone(),
        };
        if let Some(guard) = &mut program.guard {
            guard
                .set_group(program.child.id())
                .map_err(|error| cannot_start("sh", &error))?;
        }
        Ok(program)
    }

    fn start_child(&self, has_pipes: bool) -> io::Result<Child> {
        let log = File::options().create(true).append(true).open(&self.log)?;
        let (stdin, stdout) = if has_pipes {
            (Stdio::piped(), Stdio::piped())
        } else {
            (Stdio::null(), log.try_clone()?.into())
        };
        let mut command = match &self.remote {
            Some(remote) => remote.shell(),
            None => {
                let mut command = Command::new(&self.command[0]);
                if self.inside.has_image {
                    command.env_clear();
                }
                command
                    .args(&self.command[1..])
                    .envs(&self.environment)
                    .stdin(stdin);
                command
            }
        };
        command
            .stdout(stdout)
            .stderr(log)
            // Ctrl-C must reach only us, and we then end the programs.
            .process_group(0);
        self.place(&mut command)?;

        let (host, name) = (self.host.clone(), self.inside.identity.host_name.clone());
        let spawn = move |command: &mut Command| {
            NetworkHost::enter(host.as_deref(), || {
                if let (Some(_), Some(name)) = (&host, &name) {
                    netns::set_host_name(name)?;
                }
                command.spawn()
            })
        };
        match &self.sandbox {
            Some(sandbox) => sandbox.spawn(command, spawn),
            None => spawn(&mut command),
        }
    }

    /// Makes a command start in its folder, so that its owner can be found.
    fn place(&self, command: &mut Command) -> io::Result<()> {
        if let Some(root) = &self.inside.root {
            let is_root = matches!(self.inside.identity.ids, Some([[0, ..], _]));
            return tribunal_virtual_time::confine(command, root, &self.folder, is_root);
        }
        if let Some(owner) = self.owner {
            command.env(VARIABLE, self.processes.mark(owner));
        }
        command.current_dir(&self.folder);
        fs::create_dir_all(&self.folder)
    }

    /// Returns whether the program could continue without us. On other hosts, and in virtual time, it cannot.
    fn outlives_us(&self) -> bool {
        self.host.is_none() && self.remote.is_none() && !self.processes.in_world
    }

    /// Returns the file with its number, if it runs on another machine.
    fn pid_file(&self) -> PathBuf {
        self.log.with_extension("pid")
    }

    /// Sends a signal to it and to all that it has started, if it is a node.
    pub(crate) fn signal(&self, node: NodeId, signal: Signal) -> Result<(), String> {
        match &self.remote {
            Some(remote) => remote.signal(&self.pid_file(), signal),
            None => {
                self.processes.signal(node, signal);
                Ok(())
            }
        }
    }

    /// Runs the program to its end. It must succeed, and in time.
    pub(crate) fn run(&self, timeout: Duration) -> Result<(), String> {
        let ended = self.spawn(None)?.ended_within(timeout);
        let (words, timeout_ms) = (self.shown_command(), timeout.as_millis());
        match ended {
            Some(status) if status.success() => Ok(()),
            Some(status) => Err(format!("`{words}` failed ({status})")),
            None => Err(format!("`{words}` did not finish within {timeout_ms} ms")),
        }
    }
}

/// Returns whether a program that this process has started has ended, and was not waited for. Works only in a world.
pub(crate) fn has_ended_child() -> bool {
    // Unlike `waitid`, this call does not stop for the supervisor.
    if access(NO_EXITS, Access::EXISTS).is_ok() {
        return false;
    }

    let peek = WaitIdOptions::EXITED | WaitIdOptions::NOHANG | WaitIdOptions::NOWAIT;
    let has_ended = waitid(WaitId::All, peek).is_ok_and(|status| status.is_some());
    if !has_ended {
        // No other program runs in between. Without the file, the next check is only slower.
        let _ = File::create(NO_EXITS);
    }
    has_ended
}

/// A running program. When this is dropped, the program is killed with its process group.
#[derive(Debug)]
pub(crate) struct Program {
    pub(crate) child: Child,
    /// Ends a node if we are killed.
    guard: Option<Guard>,
    processes: Processes,
}

impl Program {
    /// Returns how it ended, if it ends within this time.
    pub(crate) fn ended_within(&mut self, timeout: Duration) -> Option<ExitStatus> {
        let began = Instant::now();
        loop {
            let status = self.child.try_wait().ok().flatten();
            if status.is_some() || began.elapsed() >= timeout {
                return status;
            }
            std::thread::sleep((began.elapsed() / 8).clamp(TICK / 10, TICK * 5));
        }
    }
}

impl Drop for Program {
    fn drop(&mut self) {
        // A program that has already ended needs no signal.
        let _ = kill_process_group(Pid::from_child(&self.child), Signal::KILL);
        let _ = self.child.wait();
        self.guard = None;
        self.processes.ended(self.child.id());
    }
}

#[cfg(test)]
mod tests {
    use tribunal_test_needs::needs;

    use super::*;

    #[needs(shell)]
    #[test]
    fn the_listener_gets_every_line() {
        let folder = tempfile::tempdir().unwrap();
        let start = ProgramStart {
            command: ["printf", "one\\ntwo"].map(str::to_owned).to_vec(),
            environment: BTreeMap::new(),
            owner: None,
            processes: Processes::new(true),
            folder: folder.path().to_owned(),
            log: folder.path().join("log"),
            host: None,
            remote: None,
            inside: Inside::default(),
            sandbox: None,
        };
        let (sender, receiver) = std::sync::mpsc::channel();
        let listener = Box::new(move |line| sender.send(line).unwrap());
        let _program = start.spawn(Some(listener)).unwrap();
        let lines: Vec<Option<String>> = receiver.iter().collect();
        assert_eq!(lines, [Some("one\n".into()), Some("two".into()), None]);
    }
}
