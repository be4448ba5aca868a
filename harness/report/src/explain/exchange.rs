//! Finds what a node asks the others again and again, and what they answer.
//!
//! For example, of the hundred steps between two election timeouts of n2, only four matter:
//!
//! ```text
//! fire n2 election                            n2 asks whether it could win term 5,
//! deliver n2→n1 PreRequestVote t5 log 72@4    n1 is asked,
//! deliver n2→n3 PreRequestVote t5 log 72@4    and so is n3;
//! deliver n1→n2 PreVote t4 denied             n1 does not want that, and n3 never answers
//! ```

use std::ops::Range;

use tribunal_engine::run::events::{StepKind, Story, StoryStep};
use tribunal_engine::util::text::listed;

use super::operation::shortened;

/// How many rounds are searched for one in which the node asks something.
const ROUNDS_MAX: usize = 40;

/// How many such rounds are compared.
const FOUND_MAX: usize = 8;

/// Within how many steps after the round an answer must arrive.
const LATE_MAX: usize = 800;

/// How many asked nodes are shown.
const ASKED_MAX: usize = 3;

/// How many letters of a message are quoted.
const MESSAGE_MAX: usize = 48;

/// A request that a node repeats, and the answers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Exchange {
    /// The node that asks.
    pub(super) node: usize,
    /// How often the timer fired that begins a round.
    pub(super) times: usize,
    /// The first step of this round, and of the next one.
    pub(super) begins: usize,
    ends: usize,
    asked: Vec<Asked>,
}

/// A node that was asked.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Asked {
    node: usize,
    /// The steps in which the request was sent and arrived.
    sent: usize,
    at: usize,
    kind: String,
    text: String,
    /// The step in which the answer arrived, and its text.
    answer: Option<(usize, String)>,
}

impl Exchange {
    /// Finds the last request of a node to some of these others, within these steps.
    /// With `kind`, only requests of that kind count.
    pub(super) fn of(
        story: &Story,
        node: usize,
        others: &[usize],
        within: Range<usize>,
        kind: Option<&str>,
    ) -> Option<Self> {
        // The answers to the very last requests may not have arrived yet.
        let early = within.end.saturating_sub(LATE_MAX).max(within.start);
        let fired = (within.start..early).rev().chain((early..within.end).rev());
        let fired = fired.filter(|step| story.steps[*step].is_timer_of(node));
        let fires: Vec<_> = fired.take(ROUNDS_MAX).collect();
        let rounds = fires.iter().enumerate().filter_map(|(index, end)| {
            let name = &story.steps[*end].name;
            let mut before = fires[index + 1..].iter();
            let begins = before.find(|step| story.steps[**step].name == *name)?;
            (begins < end).then_some(*begins..*end)
        });

        let found = rounds.filter_map(|round| {
            let asked = asked(story, (node, others), kind, &round, within.end);
            // Another timer may fire during the round, and make the node ask.
            let first = asked.iter().map(|asked| asked.sent).min()?;
            let mut before = (round.start..=first).rev();
            let begins = before.find(|step| story.steps[*step].is_timer_of(node))?;
            Some((begins, round.end, asked))
        });
        // When a node asks for what it wants, such as votes, its own state changes, too. Other requests say less.
        let mut found: Vec<_> = found.take(FOUND_MAX).collect();
        let changes_state =
            |(begins, ..): &(usize, usize, _)| !story.steps[*begins].changes.is_empty();
        let (begins, ends, asked) = match found.iter().position(changes_state) {
            Some(place) => found.swap_remove(place),
            None => found.into_iter().next()?,
        };
        let name = &story.steps[begins].name;
        let times = within.filter(|step| story.steps[*step].name == *name);
        Some(Self {
            node,
            times: times.count(),
            begins,
            ends,
            asked,
        })
    }

    /// Finds the last request that a node asked within these steps, if it does not repeat anything.
    pub(super) fn once(story: &Story, node: usize, within: Range<usize>) -> Option<Self> {
        let others: Vec<_> = (0..story.nodes).collect();
        let asked = asked(story, (node, &others), None, &within, story.steps.len());
        (!asked.is_empty()).then_some(Self {
            node,
            times: 1,
            begins: within.start,
            ends: usize::MAX,
            asked,
        })
    }

    /// Returns the steps that matter.
    pub(super) fn steps(&self) -> Vec<usize> {
        let shown = self.asked.iter().take(ASKED_MAX);
        let ends = shown.flat_map(|asked| {
            let answered = asked.answer.as_ref().map(|(step, _)| *step);
            [Some(asked.at), answered]
        });
        let mut steps: Vec<_> = [self.begins].into_iter().chain(ends.flatten()).collect();
        steps.sort();
        steps.dedup();
        steps
    }

    /// Returns what the node tells the others, if it is not a request: all nodes tell each other the same kind of
    /// thing.
    pub(super) fn news(&self, others: &[Self]) -> Option<&str> {
        let is_same = |other: &Self| other.kind() == self.kind();
        let is_answered = self.asked.iter().any(|asked| asked.answer.is_some());
        (!is_answered && others.len() > 1 && others.iter().all(is_same))
            .then_some(&*self.asked[0].text)
    }

    /// Returns the text of the first request.
    pub(super) fn request(&self) -> String {
        shortened(&self.asked[0].text, MESSAGE_MAX)
    }

    /// Returns the step in which the first request arrived.
    pub(super) fn arrives(&self) -> usize {
        self.asked[0].at
    }

    /// Describes the answers: "n1 answers `PreVote t4 denied`, n3 never answers".
    pub(super) fn answers(&self, story: &Story) -> String {
        let answers = self.asked.iter().filter_map(|asked| asked.answer.as_ref());
        let same = common(answers.map(|(_, text)| &**text));
        let told = |text: &str| match same {
            // The answers have nothing in common, so each is quoted.
            "" => shortened(text, MESSAGE_MAX),
            same if same == text => shortened(same, MESSAGE_MAX),
            same => format!("{} …", shortened(same, MESSAGE_MAX)),
        };
        let answered = self.asked.iter().filter_map(|asked| asked.answer.as_ref());
        let first = answered.map(|(step, _)| *step).min();
        let is_late = first.is_some_and(|first| first > self.ends);
        let late = if is_late {
            " only after its next request"
        } else {
            ""
        };

        let groups = self.grouped(told);
        let told = groups.iter().map(|(nodes, answer)| {
            let names = listed(nodes.iter().map(|node| &*story.lines[*node]));
            let one = nodes.len() == 1;
            match answer {
                Some(text) if one => format!("{names} answers `{text}`{late}"),
                Some(text) => format!("{names} answer `{text}`{late}"),
                None if one => format!("{names} never answers its {}", self.kind()),
                None => format!("{names} never answer its {}", self.kind()),
            }
        });
        told.collect::<Vec<_>>().join(", ")
    }

    /// Groups the nodes by their answers.
    fn grouped(&self, told: impl Fn(&str) -> String) -> Vec<(Vec<usize>, Option<String>)> {
        let mut groups: Vec<(Vec<usize>, Option<String>)> = Vec::new();
        for asked in &self.asked {
            let answer = asked.answer.as_ref().map(|(_, text)| told(text));
            match groups.iter_mut().find(|(_, other)| *other == answer) {
                Some((nodes, _)) => nodes.push(asked.node),
                None => groups.push((vec![asked.node], answer)),
            }
        }
        groups
    }

    fn kind(&self) -> &str {
        &self.asked[0].kind
    }
}

/// Returns the nodes that another node asked in a round, with their answers. Of several requests to one node, the last
/// counts, because the node that asks already had the answers to the earlier ones. Nodes that only exchange their
/// states do not ask.
fn asked(
    story: &Story,
    (node, others): (usize, &[usize]),
    wanted: Option<&str>,
    round: &Range<usize>,
    end: usize,
) -> Vec<Asked> {
    let horizon = end.min(round.end + LATE_MAX);
    // The messages of this node that arrived: when each was sent, where and when it arrived, and its text.
    let mut sent: Vec<(usize, usize, usize, &str)> = Vec::new();
    for at in round.start..horizon {
        let step = &story.steps[at];
        let (Some(to), Some((from, number)), Some(message)) = (step.at, step.from, step.message())
        else {
            continue;
        };
        let number = number.saturating_sub(1);
        if from == node && to != node && to < story.nodes && round.contains(&number) {
            sent.push((number, to, at, message));
        }
    }

    let mut all: Vec<Asked> = Vec::new();
    for (number, to, at, text) in &sent {
        let kind = kind(text);
        let to_others = sent.iter().any(|(other_number, other, _, other_text)| {
            number == other_number && to != other && kind == self::kind(other_text)
        });
        // A message that goes to a single node, and not because of a timer, is itself an answer.
        let is_request = to_others || is_by_timer(story, node, *number);
        let is_new = || !all.iter().any(|one| (one.node, &*one.kind) == (*to, kind));
        if is_request && others.contains(to) && wanted.is_none_or(|it| it == kind) && is_new() {
            let asked = Asked {
                node: *to,
                sent: *number,
                at: *at,
                kind: kind.to_owned(),
                text: (*text).to_owned(),
                answer: answer(story, (node, *to), *at, end),
            };
            all.push(asked);
        }
    }

    let is_news = |one: &&Asked| {
        let answer = one.answer.as_ref();
        answer.is_some_and(|(_, text)| kind(text) == one.kind)
    };
    let requests = all.iter().filter(|one| !is_news(one));
    let last = requests.max_by_key(|one| one.sent);
    let last = last.or_else(|| all.iter().max_by_key(|one| one.sent));
    let last = last.map(|one| one.kind.clone());
    all.retain(|one| Some(&one.kind) == last.as_ref());
    all.sort_by_key(|one| one.node);
    all
}

/// Returns whether a node sent a message because of a timer: in the step of the timeout, or after its disk had written.
fn is_by_timer(story: &Story, node: usize, sent: usize) -> bool {
    let before = (0..=sent).rev().map(|step| &story.steps[step]);
    let mut own = before.filter(|step| step.at == Some(node) && step.kind() != StepKind::Sync);
    own.next().is_some_and(|step| step.is_timer_of(node))
}

/// Returns what a node answers to a message: in the same step, or after its disk has written.
fn answer(
    story: &Story,
    (node, asked): (usize, usize),
    at: usize,
    horizon: usize,
) -> Option<(usize, String)> {
    let is_sync = |step: &StoryStep| step.at == Some(asked) && step.kind() == StepKind::Sync;
    let mut after = at + 1..horizon;
    let written = after.find(|step| is_sync(&story.steps[*step]));
    let mut after = at + 1..horizon;
    after.find_map(|step| {
        let (from, sent) = story.steps[step].from?;
        let sent = sent.saturating_sub(1);
        let is_answer = story.steps[step].at == Some(node)
            && from == asked
            && (sent == at || Some(sent) == written);
        let text = story.steps[step].message().filter(|_| is_answer)?;
        // A message that others get as well is not an answer.
        let mut later = story.steps[at + 1..horizon].iter();
        let is_for_all = later.any(|other| {
            other.from == story.steps[step].from
                && other.at != Some(node)
                && other
                    .message()
                    .is_some_and(|other| kind(other) == kind(text))
        });
        (!is_for_all).then(|| (step, text.to_owned()))
    })
}

/// Returns the words with which all texts begin.
fn common<'a>(mut texts: impl Iterator<Item = &'a str>) -> &'a str {
    let first = texts.next().unwrap_or_default();
    texts.fold(first, |same, text| {
        let pairs = same.split(' ').zip(text.split(' '));
        let words = pairs.take_while(|(one, other)| one == other);
        let letters: usize = words.map(|(word, _)| word.len() + 1).sum();
        same[..letters.saturating_sub(1).min(same.len())].trim_end()
    })
}

/// Returns the kind of a message, which is its first word.
fn kind(message: &str) -> &str {
    message.split(' ').next().unwrap_or_default()
}
