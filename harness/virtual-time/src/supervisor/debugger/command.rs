//! Runs a user's command in the world, on the host of a node.
//!
//! No node runs until the command has to wait, so `cat log` shows the file of exactly this moment. A query does wait, and
//! the nodes then continue and answer it. The watching program never runs again, so there are no more operations and
//! faults.

use std::process::Command;

use nix::sys::stat::{Mode, umask};

use super::Debugger;
use super::moment::root_and_program;
use crate::hosts::Host;
use crate::inspection::{COMMAND_LIMIT, Notice};
use crate::kernel::{NEVER, Time};
use crate::nodes::NodeOrder;
use crate::supervisor::{Process, Supervisor, Thread, start};

#[derive(Debug)]
pub(super) struct RunningCommand {
    process: i32,
    /// The processes that are paused until the command waits.
    frozen: Vec<i32>,
    deadline: Time,
}

impl Supervisor {
    /// Returns whether a user's command is running, which may wait for the terminal for any time.
    pub(in crate::supervisor) fn runs_command(&self) -> bool {
        self.debugger
            .as_ref()
            .is_some_and(|it| it.command.is_some())
    }
}

impl Debugger {
    /// Starts the command, if there is one.
    pub(super) fn start_command(
        &mut self,
        supervisor: &mut Supervisor,
        host: Host,
    ) -> Result<(), String> {
        let Some(text) = &self.inspection.command else {
            return Ok(());
        };

        let processes = supervisor.processes_on(host);
        let ports = processes
            .iter()
            .flat_map(|it| supervisor.listening_ports(*it));
        let address = supervisor.kernel.network.server_address(host);
        let mut command = Command::new("/bin/sh");
        command
            .args(["-c", text])
            .env("NODE", self.name(host))
            .env("HOST", address.to_string())
            .env(
                "PORT",
                ports.min().map_or_else(String::new, |it| it.to_string()),
            );
        let root = processes.first().map(|it| root_and_program(*it).0);
        command.env("ROOT", root.unwrap_or_else(|| "/".into()));
        let working = processes.last().map(|it| format!("/proc/{it}/cwd").into());
        if let Some(folder) = supervisor.folder_of(host).or(working) {
            command.current_dir(folder);
        }

        let mask = umask(Mode::from_bits_truncate(0o022));
        let started = start::start_stopping_at(&mut command, &[]);
        umask(mask);
        let process = started.map_err(|error| format!("cannot start the command: {error}"))?;

        let mut frozen = Vec::new();
        for (id, other) in supervisor.processes.iter_mut() {
            if !std::mem::replace(&mut other.is_paused, true) && *id != supervisor.first {
                frozen.push(*id);
            }
        }
        let on_host = Process {
            host,
            ..Process::default()
        };
        supervisor.processes.insert(process, on_host);
        supervisor.add_thread(process, Thread::new(process, 0));
        supervisor.started_program(process);
        // This order cannot fail.
        let _ = supervisor.handle_node_order(NodeOrder::Calm);
        supervisor.limit = NEVER;

        self.command = Some(RunningCommand {
            process,
            frozen,
            deadline: supervisor.kernel.now + COMMAND_LIMIT.as_nanos() as Time,
        });
        Ok(())
    }

    /// Lets the nodes continue once the command waits, and gives the command up if it takes too long.
    pub(super) fn check_command(&mut self, supervisor: &mut Supervisor) {
        let Some(command) = &mut self.command else {
            return;
        };
        if !supervisor
            .waits
            .awake()
            .any(|thread| supervisor.can_run(thread))
        {
            for id in command.frozen.drain(..) {
                if let Some(process) = supervisor.processes.get_mut(&id) {
                    process.is_paused = false;
                }
            }
        }
        if supervisor.kernel.now > command.deadline {
            self.tell(&Notice::Failed(format!(
                "the command did not end within {} virtual seconds; the faults of this moment stay in place, so a \
                 node may never answer",
                COMMAND_LIMIT.as_secs()
            )));
        }
    }

    /// Ends the inspection if a process that has ended is the command.
    pub(super) fn end_command(&mut self, process: i32, code: i32, signal: i32) {
        if self.command.take_if(|it| it.process == process).is_some() {
            if let Some(session) = self.session.take() {
                session.say_goodbye("The command has ended, and so has the replay.", "W00");
            }
            self.tell(&Notice::Done(if signal == 0 { code } else { 128 + signal }));
        }
    }
}
