//! Turns the trace of a Maelstrom program into a story.

use std::collections::BTreeMap;

use tribunal_engine::run::events::{DOWN, NOT_STARTED, Story, StoryStep};
use tribunal_histories::{EventRecord, Kind, Process, Trace, TraceLine, Value};

use super::members::Members;
use super::message::{Endpoint, MessageKey};
use super::step::Step;

/// The longest name of a step, which is more than an ordinary message needs. The trace has the whole name.
const NAME_COLUMNS: usize = 4_000;

/// Returns the steps of a trace. `sent` has the step that sent each message.
pub(super) fn story(trace: &Trace, members: Members, sent: &BTreeMap<MessageKey, usize>) -> Story {
    let names = members.all().map(|node| node.to_string());
    let mut story = Story::of_nodes(names.collect());
    let mut states = vec![NOT_STARTED.to_owned(); members.count];
    for line in &trace.lines {
        match line {
            TraceLine::Step(name) => {
                let (mut at, mut from) = (None, None);
                let step = Step::parse(name, members);
                let name = step.as_ref().map_or_else(|| name.clone(), Step::label);
                match step {
                    Some(Step::Start(node)) => {
                        states[node.index()] = "up".to_owned();
                        at = Some(Endpoint::Node(node));
                    }
                    Some(Step::Kill(node)) => {
                        states[node.index()] = DOWN.to_owned();
                        at = Some(Endpoint::Node(node));
                    }
                    Some(Step::Timeout(node) | Step::Wait(node, _)) => {
                        at = Some(Endpoint::Node(node))
                    }
                    Some(Step::Invoke { process, .. } | Step::GiveUp { process }) => {
                        at = Some(Endpoint::of_process(process));
                    }
                    Some(Step::Deliver(message) | Step::Duplicate(message)) => {
                        let sent = sent.get(&message.key()).copied().unwrap_or(1);
                        from = Some((story.line(&message.from.label()), sent));
                        at = Some(message.to);
                    }
                    _ => {}
                }
                let at = at.map(|at| story.line(&at.label()));
                story.steps.push(StoryStep {
                    name: cut(&name),
                    at,
                    from,
                    states: states.clone(),
                    ..StoryStep::default()
                });
            }
            TraceLine::Event(event) => {
                // What a client sees belongs to the step before it.
                if let Some(step) = story.steps.last_mut() {
                    step.events += 1;
                    step.changes.extend(seen(event));
                }
            }
            TraceLine::End(_) => {}
        }
    }
    story
}

fn cut(name: &str) -> String {
    match name.char_indices().nth(NAME_COLUMNS) {
        Some((end, _)) => format!("{}…", &name[..end]),
        None => name.to_owned(),
    }
}

fn seen(event: &EventRecord) -> Option<String> {
    let Process::Client(process) = event.process else {
        return None;
    };
    let client = Endpoint::of_process(process).label();
    let bare = |value: &Value| match value {
        Value::Nil => String::new(),
        other => format!(" {other}"),
    };
    let (key, value) = (bare(&event.key), bare(&event.value));
    let what = cut(&format!("{}{key}{value}", event.function));
    let why = bare(&event.error);
    Some(match event.kind {
        Kind::Invoke => return None,
        Kind::Ok => format!("{client} gets ok: {what}"),
        Kind::Fail => format!("{client}'s {what} failed{why}"),
        Kind::Info => format!("{client} gets no response to {what}{why}"),
    })
}
