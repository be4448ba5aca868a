//! Collects the messages between nodes in a failing run, so that the run can be described and drawn.
//!
//! Messages are not recorded in normal runs. If a run fails, the same run is repeated, and this time its world keeps
//! the messages. The description shows clients and nodes up to the wrong answer:
//!
//! ```text
//! client 3: write 78
//! n3→n1 MsgApp, term 2, log (2, 41), 1 entry, commit 40
//! client 3: ok
//! ```

use std::time::Duration;

use tribunal_checkers::Verdict;
use tribunal_engine::fault_spans::fault_spans;
use tribunal_engine::story::{Story, StoryStep};
use tribunal_histories::{EventRecord, History, Kind, Process, Value};
use tribunal_virtual_time::hosts::Message;

use super::describe::describe;
use super::places::node_on;
use crate::moment::last_answer_us;

/// Describes a run up to its wrong answer. `names` are the names of the nodes.
pub(super) fn story(
    history: &History,
    verdict: &Verdict,
    messages: &[Message],
    names: &[String],
) -> Option<Story> {
    // The answer came within this microsecond.
    let end = Duration::from_micros(last_answer_us(verdict, history)? + 1);
    let mut writer = StoryWriter {
        story: Story::of_nodes(names.to_vec()),
        states: vec!["up".to_owned(); names.len()],
    };
    let mut messages = messages
        .iter()
        .take_while(|message| message.at <= end)
        .peekable();
    for event in history.records() {
        let at = Duration::from_nanos(event.time_ns.unwrap_or_default());
        if at > end {
            break;
        }
        while let Some(message) = messages.next_if(|message| message.at <= at) {
            writer.add_message(message);
        }
        writer.add_event(&event);
    }
    messages.for_each(|message| writer.add_message(message));

    // Anything at the same time as the answer, or later, did not contribute to it.
    let mut story = writer.story;
    let is_answer = |step: &StoryStep| step.at >= Some(story.nodes) && step.events > 0;
    let answer = story.steps.iter().rposition(is_answer)?;
    story.steps.truncate(answer + 1);
    story.steps[answer].is_wrong = true;
    story.faults = fault_spans(history);
    Some(story)
}

struct StoryWriter {
    story: Story,
    /// For each node, its state.
    states: Vec<String>,
}

impl StoryWriter {
    fn step(&mut self, step: StoryStep) {
        let states = self.states.clone();
        self.story.steps.push(StoryStep { states, ..step });
    }

    /// Adds an event of a client or of the nemesis.
    fn add_event(&mut self, event: &EventRecord) {
        let bare = |value: &Value| match value {
            Value::Nil => String::new(),
            other => format!(" {other}"),
        };
        let (key, value, error) = (bare(&event.key), bare(&event.value), bare(&event.error));
        let (name, at) = match event.process {
            Process::Client(process) => {
                let client = format!("client {process}");
                let what = match event.kind {
                    Kind::Invoke => format!("{}{key}{value}", event.function),
                    Kind::Ok if event.value.is_nil() && &*event.function == "read" => {
                        "nil".to_owned()
                    }
                    Kind::Ok => format!("ok{value}"),
                    Kind::Fail => format!("failed{error}"),
                    Kind::Info => format!("no response{error}"),
                };
                let line = self.story.line(&client);
                (format!("{client}: {what}"), Some(line))
            }
            _ => (
                event.value.as_name().unwrap_or(&event.function).to_owned(),
                None,
            ),
        };
        self.step(StoryStep {
            name,
            at,
            events: 1,
            ..StoryStep::default()
        });
    }

    /// Adds a message between nodes, if it has a description.
    fn add_message(&mut self, message: &Message) {
        let ends = (node_on(message.from), node_on(message.to));
        let (Some(from), Some(to)) = ends else {
            return;
        };
        let (from, to) = (from.index(), to.index());
        let Some(words) = describe(message) else {
            return;
        };
        let names = &self.story.lines;
        let fate = if message.is_held {
            ", blocked by the partition"
        } else {
            ""
        };
        let name = format!("{}→{} {words}{fate}", names[from], names[to]);
        // Only the time of arrival is known, so the arrow is horizontal.
        let number = self.story.steps.len() + 1;
        self.step(StoryStep {
            name,
            at: Some(to),
            from: Some((from, number)),
            ..StoryStep::default()
        });
    }
}
