//! Turns the listed steps of a simulation or an exploration into a timeline, for the same picture as that of an audit.
//!
//! Each step is one event, so the numbers agree. For example, n2 gets a vote from n3 in step 20. That is an arrow from n3
//! to n2 with the label `Vote t4 granted ⇒ n2 becomes leader in term 4`.

use tribunal_engine::run::events::{Event, Kind, Story, Timeline, lane};

use crate::explain::Moment;

/// Returns the timeline, and the events that are listed.
pub(super) fn timeline(story: &Story, moments: &[Moment]) -> (Timeline, Vec<usize>) {
    let mut timeline = Timeline {
        lanes: story.lines[..story.nodes].to_vec(),
        nodes: story.nodes,
        events: vec![Event::default(); story.steps.len()],
        ..Timeline::default()
    };

    for moment in moments {
        let index = moment.number - 1;
        let (step, event) = (&story.steps[index], &mut timeline.events[index]);
        if moment.is_wrong {
            timeline.failure = Some(index);
        }
        if !event.text.is_empty() {
            event.text += &format!("; {} {}", moment.who, moment.what);
            continue;
        }

        let at = step.at.map(|_| lane(&mut timeline.lanes, &moment.who));
        let sender = step.from.map(|(line, _)| line);
        let sender = sender.filter(|line| *line < story.nodes && Some(*line) != at);
        (event.kind, event.lane, event.text) = (Kind::Log, at, moment.what.clone());
        if at.is_none() {
            event.kind = Kind::Remedy;
        } else if let (Some(sender), Some(message)) = (sender, step.message()) {
            (event.kind, event.lane, event.to) = (Kind::Message, Some(sender), at);
            event.text = if moment.what.starts_with("gets ") {
                format!("{} {}", moment.who, moment.what)
            } else {
                format!("{message} ⇒ {} {}", moment.who, moment.what)
            };
        }
    }

    let listed = moments.iter().map(|moment| moment.number - 1);
    (timeline, listed.collect())
}
