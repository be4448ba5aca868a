//! Nodes. Delivers messages to them, and handles the lines that they write, which are messages, answers to the harness,
//! or violations.

use std::collections::VecDeque;

use serde_json::json;
use tribunal_audit::Time;
use tribunal_audit::output::{cannot_start, end_of_log, shown};
use tribunal_audit::platform::hosts::host_of_node;
use tribunal_protocols::draw::{Domain, Draw};

use super::assertions::Channel;
use super::explored::ExploredNode;
use super::{EarlyEnd, MaelstromWorld};
use crate::error_code::NODE_NOT_FOUND;
use crate::members::Node;
use crate::message::{BodyHeader, Endpoint, Envelope, HARNESS, Message};
use crate::process::{NodeProcess, START};
use crate::service;
use crate::violation::{NodeProblem, PROTOCOL};

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Progress {
    /// It was sent `init`.
    #[default]
    Starting,
    /// It has answered `init`, and was sent the workload's first message.
    Greeted,
    /// It takes part in the cluster.
    Ready,
}

/// Answers of the harness take no time. So a node that writes something after each of this many answers would never
/// become idle.
const ANSWERS_MAX: usize = 1_000;

/// The Python SDK of Antithesis prints this, because Tribunal tells it where to report assertions.
const SDK_BANNER: &str = "Assertion output will be sent to: ";

/// The place of a node, whose process can end and start again.
#[derive(Debug, Default)]
pub(super) struct Program {
    process: Option<NodeProcess>,
    pub(super) channel: Option<Channel>,
    pub(super) explored: ExploredNode,
    pub(super) progress: Progress,
    pub(super) last_given: Option<String>,
    to_give: VecDeque<String>,
    /// Why the program cannot be stepped, if that was noticed. The text follows the node's name.
    timer: Option<String>,
}

impl MaelstromWorld {
    pub(crate) fn is_up(&self, node: Node) -> bool {
        let program = &self.programs[node.index()];
        program.process.is_some() || program.explored.is_up()
    }

    /// Returns whether a node accepts messages from others.
    pub(crate) fn is_ready(&self, node: Node) -> bool {
        self.is_up(node) && self.programs[node.index()].progress == Progress::Ready
    }

    /// Returns the first node that has not answered its first messages yet.
    pub(crate) fn not_ready(&self) -> Option<Node> {
        let mut nodes = self.members().all();
        nodes.find(|node| self.is_up(*node) && !self.is_ready(*node))
    }

    pub(crate) fn processes(&mut self) -> impl Iterator<Item = &mut NodeProcess> {
        let programs = self.programs.iter_mut();
        programs.filter_map(|program| program.process.as_mut())
    }

    pub(crate) fn process(&mut self, node: Node) -> Option<&mut NodeProcess> {
        self.programs[node.index()].process.as_mut()
    }

    /// Returns why the program cannot be stepped, if one of them was seen to depend on real time.
    pub(crate) fn timer(&self) -> Option<String> {
        self.members().all().find_map(|node| {
            let program = &self.programs[node.index()];
            let seen = || program.process.as_ref()?.probe.timer.as_ref();
            let reason = program.timer.as_ref().or_else(seen)?;
            Some(format!("{node} {reason}"))
        })
    }

    pub(super) fn start(&mut self, node: Node) {
        let (channel, variables) =
            match Channel::create(&self.setup.folder.join(format!("{node}.sdk"))) {
                Ok(created) => created,
                Err(error) => {
                    return self.fail(format!("cannot create the file for assertions: {error}"));
                }
            };
        self.programs[node.index()].channel = Some(channel);

        let folder = self.setup.folder.join(node.to_string());
        let draw = Draw::keyed(self.setup.seed, Domain::Choice, node.index() as u64, 0).next_u64();
        let stderr = self.setup.stderr_path(node);
        let command = &self.setup.config.command;
        // Every language can read a number of 31 bits.
        let host = (self.setup.time == Time::Virtual).then(|| host_of_node(node.id));
        let started =
            NodeProcess::start(&self.setup, draw >> 33, &folder, &stderr, &variables, host);
        let program = &mut self.programs[node.index()];
        program.progress = Progress::Starting;
        match started {
            Ok(process) => program.process = Some(process),
            Err(error) => {
                let program = command.first().map_or("", String::as_str);
                return self.fail(cannot_start(program, &error));
            }
        }

        let names: Vec<_> = self.members().all().map(|node| node.to_string()).collect();
        let init =
            json!({"type": "init", "msg_id": 1, "node_id": node.to_string(), "node_ids": names});
        self.send_to(node, init.to_string());
        self.give_next(node);
    }

    /// Kills the process. What was noticed about it is kept.
    pub(super) fn kill(&mut self, node: Node) {
        self.poll_assertions(node);
        let program = &mut self.programs[node.index()];
        if let Some(process) = program.process.take() {
            let seen = || process.probe.timer.clone();
            program.timer = program.timer.take().or_else(seen);
        }
        self.events.restart(node.id, self.events.polled_at(), false);
    }

    /// Sends a node a message of the harness itself, which is delivered next.
    fn send_to(&mut self, node: Node, body: String) {
        self.numbered += 1;
        let message = Message {
            from: HARNESS,
            to: Endpoint::Node(node),
            ordinal: 0,
            id: self.numbered,
            body,
        };
        let to_give = &mut self.programs[node.index()].to_give;
        to_give.push_back(message.line());
    }

    pub(super) fn give(&mut self, node: Node, line: String) {
        self.programs[node.index()].to_give.push_back(line);
        self.give_next(node);
    }

    /// Delivers the waiting messages of the harness to a node. In a stepped run, continues until the node is idle and
    /// there are no more.
    fn give_next(&mut self, node: Node) {
        let mut answered = 0;
        while !self.is_over() {
            let program = &mut self.programs[node.index()];
            let (Some(process), Some(line)) = (&mut program.process, program.to_give.pop_front())
            else {
                return;
            };
            // In a stepped run, a node idle writes nothing until it gets a message. If it did write something, its
            // own clock must have been the reason.
            if self.setup.is_stepped() && process.read() {
                let why = "uses a timer (it wrote a message without receiving one)";
                program.timer.get_or_insert_with(|| why.to_owned());
            }
            process.write(&line);
            program.last_given = Some(line);
            if self.setup.is_stepped() {
                let patience = match program.progress {
                    Progress::Starting => START.max(self.setup.patience),
                    _ => self.setup.patience,
                };
                let settled = process.settle(patience, program.progress == Progress::Ready);
                let lines = std::mem::take(&mut process.lines);
                self.poll_assertions(node);
                self.accept_all(node, &lines);
                self.events.after_step(node.id);
                if let Err(problem) = settled {
                    self.blame(node, problem);
                }
                answered += usize::from(!lines.is_empty());
                if answered > ANSWERS_MAX {
                    self.blame(node, NodeProblem::floods(answered, lines.last()));
                }
            }
        }
    }

    /// Records that a node cannot continue. The first such node ends the run.
    pub(crate) fn blame(&mut self, node: Node, problem: NodeProblem) {
        let stderr = end_of_log(&self.setup.stderr_path(node));
        let is_over = self.is_over();
        let program = &mut self.programs[node.index()];
        let (what, because) = match problem {
            // This is no mistake of the program. The run continues in real time.
            NodeProblem::AwaitsTime(why) => {
                program.timer.get_or_insert(why);
                self.end.get_or_insert(EarlyEnd::NeedsTime);
                return;
            }
            _ if is_over => return,
            NodeProblem::Ended(status) if program.progress == Progress::Starting => {
                let command = self.setup.config.command.join(" ");
                let mut why = format!("`{command}` exited before it answered init ({status})");
                if !stderr.is_empty() {
                    why += &format!("; last lines of its standard error:{stderr}");
                }
                return self.fail(why);
            }
            NodeProblem::Ended(status) => (
                format!("exited unexpectedly ({status})"),
                "No fault killed it, so it should have run until its standard input was closed."
                    .to_owned(),
            ),
            NodeProblem::Violation(what, because) => (what, because),
        };
        let mut sentences = vec![format!("{node} {what}"), because];
        if let Some(line) = &program.last_given {
            let line = shown(line);
            sentences.push(format!("Last message to {node}: {line}"));
        }

        if !stderr.is_empty() {
            sentences.push(format!("Last lines of its standard error:{stderr}"));
        }
        self.end = Some(EarlyEnd::Violation {
            node,
            property: PROTOCOL.to_owned(),
            sentences,
        });
    }

    /// Ends the run because of a failure for which the program may not be to blame.
    pub(crate) fn fail(&mut self, why: String) {
        self.end.get_or_insert(EarlyEnd::Failure(why));
    }

    pub(crate) fn accept_all(&mut self, node: Node, lines: &[Vec<u8>]) {
        for line in lines {
            if self.is_over() {
                return;
            }
            if let Err(problem) = self.accept(node, line) {
                self.blame(node, problem);
            }
        }
        if !self.setup.is_stepped() {
            self.give_next(node);
        }
    }

    fn accept(&mut self, node: Node, line: &[u8]) -> Result<(), NodeProblem> {
        let malformed = |why: String| NodeProblem::malformed(line, &why);
        let text = str::from_utf8(line).map_err(|error| malformed(error.to_string()))?;
        if text.trim().is_empty() || text.starts_with(SDK_BANNER) {
            return Ok(());
        }

        let written = Envelope::parse(text).map_err(malformed)?;
        // A node may forward a message with the original sender's name, so that the answer goes there.
        let Some(from) = Endpoint::named(&written.src, self.members()) else {
            return Err(NodeProblem::wrong_sender(text, &written.src, node));
        };
        let body = written.body.get();
        match Endpoint::named(&written.dest, self.members()) {
            Some(HARNESS) => return self.handle_setup_reply(node, body),
            Some(to) => self.send(from, to, body.to_owned()),
            None => {
                if let Some(msg_id) = BodyHeader::of(body).msg_id {
                    let text = format!("there is no {:?}", written.dest);
                    self.send_to(node, service::error(&msg_id, NODE_NOT_FOUND, text));
                }
            }
        }
        Ok(())
    }

    /// Handles a node's answer to `init` or to the workload's first message.
    fn handle_setup_reply(&mut self, node: Node, body: &str) -> Result<(), NodeProblem> {
        let header = BodyHeader::of(body);
        let greeting = (self.setup.codec).greeting(self.setup.config.topology, self.members());
        let program = &mut self.programs[node.index()];
        match (program.progress, header.in_reply_to.as_deref()) {
            (Progress::Starting, Some("1")) if header.kind != "init_ok" => {
                return Err(NodeProblem::no_init(&format!("it answered {body}")));
            }
            (Progress::Starting, Some("1")) if let Some(greeting) = greeting => {
                program.progress = Progress::Greeted;
                self.send_to(node, greeting.to_string());
            }
            (Progress::Greeted, Some("2")) if !header.kind.ends_with("_ok") => {
                let greeting = program.last_given.as_deref().unwrap_or_default();
                let why = "every node must acknowledge this message before the workload starts";
                return Err(NodeProblem::not_a_reply(greeting, body, why));
            }
            (Progress::Starting, Some("1")) | (Progress::Greeted, Some("2")) => {
                program.progress = Progress::Ready;
            }
            _ => {}
        }
        Ok(())
    }
}
