//! Runs the commands of a test template.
//!
//! The rules of their prefixes are applied here, and not where commands are drawn, so that a shrunk run follows them too.
//! For example, a `serial_driver_` is invoked while another driver runs. It waits, and later drivers wait behind it.

use std::fs::File;
use std::io::Write;
use std::os::unix::process::ExitStatusExt;
use std::process::ExitStatus;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use rustix::process::Signal;
use tribunal_engine::plan::generator::{Call, Invocation};
use tribunal_engine::plan::stream::Stream;
use tribunal_engine::run::system::Completion;
use tribunal_histories::{Kind, NodeId, Value};
use tribunal_virtual_time::hosts;

use super::Clients;
use super::thread::client_name;
use crate::Time;
use crate::config::test_template::{Role, TestCommand};
use crate::config::topology::ProcessOwner;
use crate::output::end_of_log;
use crate::platform::process::program::{Program, ProgramStart, TICK};
use crate::server::cluster::context::RunContext;
use crate::server::cluster::nodes::Nodes;
use crate::server::failure::failed_with_log;
use crate::server::plan::turns::Turns;

/// The working directory of the commands that run as clients, in the folder of the run.
const SHARED_FOLDER: &str = "template";

/// A driver that has been running for this long is taken to have made an update.
const DRIVER_WORK: Duration = Duration::from_millis(500);

/// The test commands of a run.
#[derive(Default)]
pub(super) struct Commands {
    pub(super) turns: Turns,
    /// The commands that were invoked and have not ended, oldest first.
    open: Vec<OpenCommand>,
    has_started_driver: bool,
    /// The time since which all nodes have been healthy, if they are.
    healthy_since: Option<Instant>,
    /// True if a driver has done a share of its work in that time, until the nemesis learns of it.
    has_driven: bool,
    /// The number of branches that the run has taken.
    branches: usize,
}

struct OpenCommand {
    invocation: Invocation,
    command: TestCommand,
    node: NodeId,
    /// Its process and the time of its start, once it has been allowed to start.
    running: Option<(Program, Instant)>,
}

/// Returns the name of a command in the table of assertions.
fn row_name(template: &str, command: &TestCommand) -> String {
    format!("{template}/{} exits with 0", command.name)
}

impl Commands {
    pub(super) fn new(turns: Turns) -> Self {
        Self {
            turns,
            ..Self::default()
        }
    }

    fn open(&self, invocation: Invocation) -> Option<OpenCommand> {
        let choice = self
            .turns
            .all
            .iter()
            .find(|it| it.command.name == invocation.call.function)?;
        let node = invocation
            .call
            .key
            .as_name()?
            .parse()
            .ok()
            .filter(|node| choice.nodes.contains(node))?;
        Some(OpenCommand {
            invocation,
            command: choice.command.clone(),
            node,
            running: None,
        })
    }

    /// Returns whether a command has to wait for one that was invoked before it.
    fn must_wait(&self, role: Role) -> bool {
        let mut earlier = self.open.iter().map(|it| it.command.role);
        earlier.any(|other| {
            role.is_driver()
                && other.is_driver()
                && (role, other) != (Role::Parallel, Role::Parallel)
        })
    }

    /// Returns why a last command must not run, if that is so.
    fn obstacle(&self, role: Role) -> Option<&'static str> {
        let has_drivers = self.turns.has_drivers();
        match role {
            Role::Eventually | Role::Finally if has_drivers && !self.has_started_driver => {
                Some("no driver has run")
            }
            Role::Finally if self.turns.news.has_killed.load(Ordering::Relaxed) => {
                Some("a command was killed")
            }
            _ => None,
        }
    }

    /// Follows the health of the nodes. A driver exits with 0 even if they are down, so only its work in healthy time counts.
    fn follow_health(&mut self, run: &RunContext, nodes: &Nodes) {
        let outside = run.membership.outside();
        let mut needed = nodes
            .iter()
            .filter(|it| !it.has_completed && !outside.contains(it.id));
        if !needed.all(|it| it.is_healthy() && !it.is_paused) {
            self.healthy_since = None;
            return;
        }

        let since = self.healthy_since.get_or_insert_with(Instant::now);
        let drivers = self.open.iter().filter(|it| it.command.role.is_driver());
        let mut running = drivers.filter_map(|it| it.running.as_ref());
        if running.any(|(_, began)| (*since).max(*began).elapsed() >= DRIVER_WORK) {
            (self.has_driven, *since) = (true, Instant::now());
        }
    }

    /// Records that a command has exited with 0.
    fn note_success(&mut self, open: &OpenCommand) {
        let began = open.running.as_ref().map(|it| it.1);
        let was_healthy = self.healthy_since.is_some() && self.healthy_since <= began;
        self.has_driven |= open.command.role.is_driver() && was_healthy;
    }

    pub(super) fn kill_all(&mut self) {
        self.open.clear();
    }
}

impl Clients {
    pub(crate) fn has_drivers(&self) -> bool {
        self.commands.turns.has_drivers()
    }

    /// Returns whether a driver has probably made an update since the last call.
    pub(crate) fn take_driver_update(&mut self) -> bool {
        std::mem::take(&mut self.commands.has_driven)
    }

    /// Runs the `first_` command, if the template has one.
    pub(crate) fn run_first(
        &mut self,
        run: &mut RunContext,
        nodes: &mut Nodes,
        stop: &dyn Fn() -> bool,
    ) {
        let turns = &self.commands.turns;
        let Some(first) = turns.first.map(|index| &turns.all[index]) else {
            return;
        };
        let call = first.call(&mut Stream::FIRST_COMMAND.of(run.seed));
        self.call_command(
            run,
            &Invocation {
                thread: 0,
                process: 0,
                call,
            },
        );
        while run.failure.is_none() && !stop() && self.poll_commands(run, nodes).is_empty() {
            std::thread::sleep(TICK / 2);
            nodes.poll(run);
        }
    }

    pub(super) fn call_command(&mut self, run: &mut RunContext, invocation: &Invocation) {
        let Call { function, key, .. } = &invocation.call;
        let open = self.commands.open(invocation.clone());
        let open = run.ok_or_abort(
            open.ok_or_else(|| format!("the template has no command {function} at {key}")),
        );
        self.commands.open.extend(open);
        if run.has_begun {
            self.log(run).invoke(invocation.process, &invocation.call);
        }
    }

    /// Starts the commands whose turn it is, and returns those that have ended.
    pub(crate) fn poll_commands(
        &mut self,
        run: &mut RunContext,
        nodes: &mut Nodes,
    ) -> Vec<Completion> {
        let commands = &mut self.commands;
        if run.plan.time == Time::Virtual && !commands.turns.all.is_empty() {
            while let Some(note) = hosts::branch_note(commands.branches) {
                commands
                    .turns
                    .news
                    .branch
                    .store(note.parse().unwrap_or_default(), Ordering::Relaxed);
                commands.branches += 1;
            }
        }

        if commands.turns.has_drivers() {
            commands.follow_health(run, nodes);
        }

        let mut completions = Vec::new();
        for mut open in std::mem::take(&mut self.commands.open) {
            let Some((kind, why)) = self.poll_command(run, nodes, &mut open) else {
                self.commands.open.push(open);
                continue;
            };
            let Invocation {
                thread,
                process,
                call,
            } = &open.invocation;
            let value = if kind == Kind::Ok {
                self.commands.note_success(&open);
                call.value.clone()
            } else {
                Value::text(&why)
            };
            if run.has_begun {
                self.log(run).complete(*process, kind, call, &value);
            }
            self.commands
                .turns
                .news
                .has_killed
                .fetch_or(kind == Kind::Info, Ordering::Relaxed);
            completions.push(Completion {
                thread: *thread,
                kind,
                value,
            });
        }
        completions
    }

    /// Returns the outcome of a command and its reason, once it has ended.
    fn poll_command(
        &mut self,
        run: &mut RunContext,
        nodes: &mut Nodes,
        open: &mut OpenCommand,
    ) -> Option<(Kind, String)> {
        let role = open.command.role;
        let timeout = run.plan.settings.tables.template.timeout();
        let limit = Duration::from_micros(run.profile.time_limit_us);
        let overtime = run
            .start
            .elapsed()
            .checked_sub(limit)
            .filter(|_| role.meets_faults());
        let has_crashed = role.meets_faults() && run.is_over.load(Ordering::Relaxed);

        let Some((program, began)) = &mut open.running else {
            let is_late = overtime.is_some_and(|it| it > TICK) || has_crashed;
            if let Some(why) = self
                .commands
                .obstacle(role)
                .or(is_late.then_some("the run has ended"))
            {
                return Some((Kind::Fail, format!("not started, because {why}")));
            }
            return self.try_to_start(run, nodes, open);
        };

        if let Some(status) = program.child.try_wait().ok().flatten() {
            return Some(self.command_ended(run, nodes, open, status));
        }
        if has_crashed || overtime.is_some_and(|it| self.commands.turns.cuts_short || it >= timeout)
        {
            return Some((Kind::Info, "killed at the end of the run".to_owned()));
        }
        if !role.meets_faults() && began.elapsed() >= timeout {
            let (name, timeout_ms) = (open.command.name, timeout.as_millis());
            let why = format!(
                "{name} did not finish within {timeout_ms} ms; if it needs longer, raise template.timeout_ms"
            );
            let failure = failed_with_log([why], &run.log_path(&log_name(open)));
            run.abort(failure);
            return Some((Kind::Info, "no exit in time".to_owned()));
        }
        None
    }

    /// Starts a command, unless it has to wait. Returns its outcome if it cannot start at all.
    fn try_to_start(
        &mut self,
        run: &mut RunContext,
        nodes: &mut Nodes,
        open: &mut OpenCommand,
    ) -> Option<(Kind, String)> {
        let group = &run.plan.settings.group_of(open.node).name;
        let places = &open.command.places;
        let on_node = places.iter().find(|it| it.0.as_ref() == Some(group));
        let node = &nodes[open.node];
        if on_node.is_some() && node.has_completed {
            let name = run.plan.settings.label(open.node);
            run.ok_or_abort::<()>(Err(format!("{name} has test commands, but has exited; keep it running, as with `sleep infinity`")));
        }
        if run.failure.is_some() {
            return Some((Kind::Fail, "not started".to_owned()));
        }
        let node = &nodes[open.node];
        if self.commands.must_wait(open.command.role)
            || on_node.is_some() && (!node.is_up() || node.is_paused)
        {
            return None;
        }

        let (_, path) = on_node.or(places.iter().find(|it| it.0.is_none()))?;
        let started = command_program(run, nodes, open, on_node.is_some()).and_then(|mut start| {
            nodes.connect_assertions(on_node.map(|_| open.node), &mut start)?;
            start.command = vec![path.display().to_string()];
            start.inside.identity.seed =
                open.invocation.call.value.as_int().map(i64::cast_unsigned);
            // Without this line, the log only lacks a heading.
            let log = File::options().create(true).append(true).open(&start.log);
            let _ =
                log.and_then(|mut log| log.write_all(format!("$ {}\n", path.display()).as_bytes()));
            start.spawn(None)
        });
        open.running = run
            .ok_or_abort(started)
            .map(|program| (program, Instant::now()));
        self.commands.has_started_driver |= open.command.role.is_driver();
        None
    }

    /// Judges a command that has exited. Only a fault kills with SIGKILL.
    fn command_ended(
        &self,
        run: &mut RunContext,
        nodes: &mut Nodes,
        open: &OpenCommand,
        status: ExitStatus,
    ) -> (Kind, String) {
        if status.signal() == Some(Signal::KILL.as_raw()) {
            return (Kind::Info, "killed with its node".to_owned());
        }
        let has_failed_assertion = nodes.poll_assertions(run);
        let name = row_name(&self.commands.turns.template, &open.command);
        nodes.note_command(&name, Some(status.success()));
        if status.success() {
            return (Kind::Ok, String::new());
        }

        // An assertion of the command says more than its exit code.
        if has_failed_assertion {
            return (Kind::Fail, status.to_string());
        }

        let (log, node) = (log_name(open), run.plan.settings.label(open.node));
        let sentences = vec![
            format!(
                "{}/{} failed at {node} ({status})",
                self.commands.turns.template, open.command.name
            ),
            format!(
                "A test command must exit with 0. Last lines of {log}.log:{}",
                end_of_log(&run.log_path(&log))
            ),
        ];
        run.record_assertion(&name, Some(open.node), sentences);
        (Kind::Fail, status.to_string())
    }
}

/// Lists the commands of all templates as assertions, so that one which never succeeds is named.
pub(crate) fn declare_commands(run: &RunContext, nodes: &mut Nodes) {
    for template in run.plan.settings.templates.0.values() {
        for command in &template.commands {
            let name = row_name(&template.name, command);
            nodes.note_command(&name, None);
        }
    }
}

/// Describes how to start a command on its node, or as a client of it.
fn command_program(
    run: &RunContext,
    nodes: &Nodes,
    open: &OpenCommand,
    is_on_node: bool,
) -> Result<ProgramStart, String> {
    let owner = if is_on_node {
        ProcessOwner::Node(open.node)
    } else {
        ProcessOwner::Client(open.node)
    };
    let own = run.program(
        Some(owner),
        &[],
        &run.plan.settings.tables.template.environment,
        &log_name(open),
    )?;
    let mut start = if is_on_node {
        ProgramStart {
            log: own.log.clone(),
            ..nodes[open.node].start.clone()
        }
    } else {
        ProgramStart {
            folder: run.folder.join(SHARED_FOLDER),
            environment: nodes.assertion_variables(),
            ..own.clone()
        }
    };
    start.environment.extend(own.environment);
    Ok(start)
}

fn log_name(open: &OpenCommand) -> String {
    match open.command.role {
        Role::First => "first".to_owned(),
        _ => client_name(open.invocation.process as usize),
    }
}
