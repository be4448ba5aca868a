//! Describes the steps of an audit's trace, for a drawing and as a table with a line for each step and a column for
//! each node.

use tribunal_engine::story::{DOWN, Story, StoryStep};
use tribunal_histories::{EventRecord, Kind, Process, SortedMap, Trace, TraceLine, Value};

use super::members::Members;
use super::message::{Endpoint, MessageKey};
use super::step::Step;

/// The longest name of a step. The trace has the whole name.
const NAME_COLUMNS: usize = 100;

pub(super) fn table(story: &Story) -> Vec<String> {
    let names = story.lines[..story.nodes].iter();
    let names: Vec<_> = names.map(|name| format!("{name:<3}")).collect();
    let row = |(index, step): (usize, &StoryStep)| {
        let states = step.states.iter().enumerate();
        let marks = states.map(|(node, state)| match state == DOWN {
            true => "x  ",
            false if step.at == Some(node) => "*  ",
            false => "·  ",
        });
        let marks: Vec<_> = marks.collect();
        let changes = step.changes.iter().map(|change| format!("  ⇒ {change}"));
        let (number, changes) = (index + 1, changes.collect::<String>());
        format!(" {number:>5}  {} {}{changes}", marks.join(" "), step.name)
    };
    let heading = format!("  step  {} what happens", names.join(" "));
    let rows = story.steps.iter().enumerate().map(row);
    [heading].into_iter().chain(rows).collect()
}

/// Returns the steps of a trace. `sent` has the step that sent each message.
pub(super) fn story(trace: &Trace, members: Members, sent: &SortedMap<MessageKey, usize>) -> Story {
    let names = members.all().map(|node| node.to_string());
    let mut story = Story::of_nodes(names.collect());
    let mut states = vec![DOWN.to_owned(); members.count];
    for line in &trace.lines {
        match line {
            TraceLine::Step(name) => {
                let (mut at, mut from) = (None, None);
                match Step::parse(name, members) {
                    Some(Step::Start(node)) => {
                        states[node.index()] = "up".to_owned();
                        at = Some(Endpoint::Node(node));
                    }
                    Some(Step::Kill(node)) => {
                        states[node.index()] = DOWN.to_owned();
                        at = Some(Endpoint::Node(node));
                    }
                    Some(Step::Invoke { process, .. } | Step::GiveUp { process }) => {
                        at = Some(Endpoint::of_process(process));
                    }
                    Some(Step::Deliver(message) | Step::Duplicate(message)) => {
                        let sent = sent.get(&message.key()).copied().unwrap_or(1);
                        from = Some((story.line(&message.from.to_string()), sent));
                        at = Some(message.to);
                    }
                    _ => {}
                }
                let at = at.map(|at| story.line(&at.to_string()));
                story.steps.push(StoryStep {
                    name: cut(name),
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
    let client = Endpoint::of_process(process);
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
        Kind::Info => format!("{client} never learns the outcome of {what}{why}"),
    })
}
