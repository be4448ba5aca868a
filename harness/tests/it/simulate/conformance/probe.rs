//! The probe: a node that does what it is told.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};
use tribunal_histories::{LogView, MessageView, NodeId, Value, View};
use tribunal_protocols::actor::Size;
use tribunal_protocols::contract::Recorded;
use tribunal_protocols::explored::Explored;
use tribunal_protocols::scenario::Staged;
use tribunal_protocols::{Context, Durable, Input, Node, Reply, TimerRange};

/// A node that does what a client tells it. Each word of the request is an effect:
///
/// `write:x` writes a line. `send:x` makes the other node send x back. `arm:1:40` arms timer 1 for 40 ms, and
/// `cancel:1` cancels it. `reply` answers `done`, `disk` answers the lines on disk, and `show` answers everything that
/// the node knows.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Probe {
    heard: Vec<String>,
    fired: Vec<u8>,
}

/// The configuration of a cluster of probes, which has only a size.
pub(crate) type Probes = Size;

/// A client's request.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(crate) struct Text(pub(crate) String);

impl fmt::Display for Text {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl FromStr for Text {
    type Err = std::convert::Infallible;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        Ok(Self(text.to_owned()))
    }
}

impl Recorded for Text {
    fn record(&self) -> (&'static str, Value, Value) {
        ("do", Value::Nil, Value::text(&self.0))
    }

    fn from_record(_function: &str, _key: &Value, value: &Value) -> Option<Self> {
        value.as_name().map(|text| Self(text.to_owned()))
    }
}

/// The lines on a probe's disk.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(crate) struct Lines(Vec<String>);

impl fmt::Display for Lines {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "disk [{}]", self.0.join(", "))
    }
}

impl Durable for Lines {
    type Write = String;

    fn apply(&mut self, line: &String) {
        self.0.push(line.clone());
    }

    fn torn(_line: &String) -> Option<String> {
        None
    }

    fn log(&self) -> LogView<'_> {
        LogView::default()
    }

    fn view(&self) -> View<'_> {
        View::default()
    }
}

/// The node that only returns what it receives.
const OTHER: usize = 1;
/// How it answers clients.
const ELSEWHERE: &str = "elsewhere";

impl Staged for Probe {}

impl Explored for Probe {}

impl Node for Probe {
    const NAME: &'static str = "probe";

    type Config = Probes;
    type Message = String;
    type Timer = u8;
    type Request = Text;
    type Response = String;
    type Durable = Lines;
    type Bug = u8;

    fn boot(_context: &mut Context<'_, Self>) -> Self {
        Self::default()
    }

    fn step(&mut self, input: Input<Self>, context: &mut Context<'_, Self>) {
        let is_other = context.me().index() == OTHER;
        match input {
            Input::Timer { timer, .. } => self.fired.push(timer),
            Input::Synced => self.heard.push("synced".to_owned()),
            Input::Message { from, message } if is_other => context.send(from, message),
            Input::Message { message, .. } => {
                let place = match context.synced().0.contains(&message) {
                    true => "on disk",
                    false => "not on disk",
                };
                self.heard.push(format!("{message} {place}"));
            }
            Input::Request {
                client, sequence, ..
            } if is_other => context.reply(client, sequence, ELSEWHERE.to_owned()),
            Input::Request {
                client,
                sequence,
                request,
            } => {
                for word in request.0.split(' ') {
                    let parts: Vec<_> = word.split(':').collect();
                    match parts[..] {
                        ["write", line] => context.write(line.to_owned()),
                        ["send", text] => context.send(NodeId::from_index(OTHER), text.to_owned()),
                        ["arm", timer, ms] => {
                            let us = ms.parse::<u64>().expect("a duration") * 1_000;
                            let after = TimerRange {
                                min_us: us,
                                max_us: us,
                            };
                            context.set_timer(timer.parse().expect("a timer"), after);
                        }
                        ["cancel", timer] => context.cancel_timer(timer.parse().expect("a timer")),
                        ["reply"] => context.reply(client, sequence, "done".to_owned()),
                        ["disk"] => {
                            let lines = context.durable().to_string();
                            context.reply(client, sequence, lines);
                        }
                        ["show"] => {
                            let (lines, heard) = (context.durable(), self.heard.join(", "));
                            let shown = format!("{lines} heard [{heard}] fired {:?}", self.fired);
                            context.reply(client, sequence, shown);
                        }
                        _ => panic!("a probe cannot `{word}`"),
                    }
                }
            }
        }
    }

    fn view<'a>(&'a self, _durable: &'a Lines) -> View<'a> {
        View::default()
    }

    fn message_view(to: NodeId, _message: &String) -> MessageView {
        MessageView {
            to,
            term: 0,
            grants_vote: false,
            claims: Vec::new(),
        }
    }

    fn reply(_request: &Text, response: &String) -> Reply {
        match &**response {
            ELSEWHERE => Reply::Elsewhere(Some(NodeId::from_index(0))),
            answer => Reply::Ok(Value::text(answer)),
        }
    }
}
