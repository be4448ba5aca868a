//! Finds what background workers did with a job, without knowing their protocol.
//!
//! For example, order 7 is lost. The message `job 7` to a worker and its line `took 7` have the key as a word, and the
//! line `07:00:07 idle for 7.5 s` does not.

use tribunal_engine::run::events::{Event, Kind, Timeline};

/// The most lines, and the most messages, that are shown for a job.
const MENTIONS_MAX: usize = 2;

pub(super) fn mentions(text: &str, key: &str) -> bool {
    fn continues(mut letters: impl Iterator<Item = char>) -> bool {
        match letters.next() {
            Some('.' | ':' | ',') => letters.next().is_some_and(|it| it.is_ascii_digit()),
            next => next.is_some_and(char::is_alphanumeric),
        }
    }

    let is_word = |(at, _)| {
        !continues(text[..at].chars().rev()) && !continues(text[at + key.len()..].chars())
    };
    !key.is_empty() && text.match_indices(key).any(is_word)
}

/// Returns the lanes of the nodes that no client talks to.
pub(super) fn without_clients(timeline: &Timeline) -> Vec<usize> {
    let requests = || timeline.events.iter().filter(|it| it.kind == Kind::Request);
    Vec::from_iter((0..timeline.nodes).filter(|node| requests().all(|it| it.to != Some(*node))))
}

/// Returns the first lines of `workers`, and the first messages to them, that mention a key from an event on. If there are
/// none, returns their last line, which may say why.
pub(super) fn part_in(events: &[Event], workers: &[usize], key: &str, from: usize) -> Vec<usize> {
    let is_worker = |lane: Option<usize>| lane.is_some_and(|it| workers.contains(&it));
    let is_line = |it: &Event| it.kind == Kind::Log && is_worker(it.lane);
    let is_message = |it: &Event| it.kind.is_message() && !it.is_heartbeat && is_worker(it.to);

    let about = || (from..events.len()).filter(|it| mentions(&events[*it].text, key));
    let lines = about()
        .filter(|it| is_line(&events[*it]))
        .take(MENTIONS_MAX);
    let messages = about()
        .filter(|it| is_message(&events[*it]))
        .take(MENTIONS_MAX);

    let mut part = Vec::from_iter(lines.chain(messages));
    if part.is_empty() {
        part.extend(events.iter().rposition(is_line));
    }
    part
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_is_mentioned_only_as_a_word() {
        for text in ["7", "took job:7.", "{\"order\":7,\"a\":1}"] {
            assert!(mentions(text, "7"), "{text}");
        }
        assert!(!mentions("7:00:07 n7 idle for 7.5 s, 0.7 or 17", "7"));
    }
}
