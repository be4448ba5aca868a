//! Explains why a cluster does not answer: who waits for whom, and since when.
//!
//! A run that is not live ends with thousands of steps that lead nowhere. For example, n3 asks for votes in term 7, in
//! term 8, and so on, and n1 and n2 deny them, because their logs are longer. The explanation has the step after which
//! no client was answered any more, what some node has asked again and again since then, and the answers.

use std::ops::Range;

use tribunal_engine::run::events::words::numbered;
use tribunal_engine::run::events::{Standing, Story};
use tribunal_engine::util::quantity::counted;
use tribunal_engine::util::text::listed;
use tribunal_histories::{History, Kind, Operation, Role};

use super::exchange::Exchange;
use super::waiting::Waiting;

/// If more nodes than this have become leader since a client was answered, leadership changes without end.
const LEADERS_MAX: usize = 3;

/// The kind of message by which a leader of the Paxos family proposes a value.
pub(super) const PROPOSAL: &str = "Accept";

/// Why a cluster does not answer.
#[derive(Clone, Debug)]
pub(super) struct Stall {
    /// Who waits for whom.
    pub(super) what: String,
    /// The steps that show it. They repeat again and again.
    pub(super) steps: Vec<usize>,
    /// An operation that was never answered.
    pub(super) waits: Option<Operation>,
}

impl Stall {
    /// Explains why nobody is answered in the last part of a run. Returns `None` if nodes do not show their state.
    pub(super) fn of(story: &Story, history: &History) -> Option<Self> {
        if story.steps.last()?.standings.is_empty() {
            return None;
        }
        if let Some(stall) = Self::of_ignored_operation(story, history) {
            return Some(stall);
        }

        // The other explanations are about leaders, which a user's protocol may not have.
        let mut standings = story.steps.iter().flat_map(|step| &step.standings);
        if !story.is_known_protocol && standings.all(|node| node.role == Role::Follower) {
            return None;
        }

        // The cluster may have recovered after a client had given up.
        let waiting = Waiting::of(history);
        let has_recovered = history
            .events()
            .last()
            .is_some_and(|last| last.kind == Kind::Ok);
        let late = waiting.and_then(|it| Some(it.operation.invoked..it.given_up?));
        let late = late.filter(|_| has_recovered && story.more == 0);
        let (steps, since) = silence(story, history, late.clone());
        // If it has, that was at the end of these steps.
        let stuck = match late {
            Some(_) => steps.start + steps.len() / 2,
            None => steps.end - 1,
        };
        let unanswered_steps = UnansweredSteps {
            story,
            stuck,
            nodes: &story.steps[stuck].standings,
            steps,
        };
        let (what, mut steps) = unanswered_steps.explain();
        if steps.is_empty() {
            steps = unanswered_steps.last_steps();
        }
        Some(Self {
            what: format!("{what}; {since}"),
            waits: waiting.map(|it| it.operation),
            steps,
        })
    }
}

/// Returns the longest time in which no operation succeeded between these events, or else at the end, as steps and in words.
fn silence(story: &Story, history: &History, late: Option<Range<usize>>) -> (Range<usize>, String) {
    let ends = story.event_ends();
    let number = |event: usize| ends.partition_point(|end| *end <= event) + 1;
    let all = story.steps.len();

    let is_ok = |event: &usize| history.events()[*event].kind == Kind::Ok;
    let Some(late) = late else {
        let last = (0..history.len()).rev().find(is_ok);
        let since = last.map_or(0, number).min(all - 1);
        let words = match since {
            0 => "no operation succeeded".to_owned(),
            _ => format!("no operation succeeded after step {since}"),
        };
        return (since..all, words);
    };
    let answered = (0..history.len())
        .filter(is_ok)
        .map(|event| number(event).min(all));
    let steps: Vec<_> = [0].into_iter().chain(answered).collect();
    let waits = number(late.start)..number(late.end);
    let gaps = steps.windows(2).map(|pair| pair[0]..pair[1]);
    let gaps = gaps.filter(|gap| gap.end > waits.start && gap.start < waits.end);
    let gap = gaps.max_by_key(ExactSizeIterator::len);
    let gap = gap.filter(|gap| !gap.is_empty()).unwrap_or(all - 1..all);
    let words = format!(
        "no operation succeeded from step {} to {}",
        gap.start, gap.end
    );
    (gap, words)
}

/// The steps in which nobody is answered, and the state of the nodes after them.
struct UnansweredSteps<'a> {
    story: &'a Story,
    steps: Range<usize>,
    /// The step after which the nodes are in the state `nodes`.
    stuck: usize,
    nodes: &'a [Standing],
}

impl UnansweredSteps<'_> {
    fn explain(&self) -> (String, Vec<usize>) {
        if let Some(explained) = self.transactions() {
            return explained;
        }
        let leading = self.leading();
        if leading.len() > LEADERS_MAX && self.story.words.is_some_and(|words| words.has_terms()) {
            return self.explain_leader_chain(&leading);
        }
        let leaders = (0..self.nodes.len()).filter(|node| self.nodes[*node].role == Role::Leader);
        match leaders.max_by_key(|node| self.nodes[*node].term) {
            Some(leader) => self.led_by(leader),
            None => self.leaderless(),
        }
    }

    /// Explains why no transaction commits: some stay in doubt and keep their locks, or all abort.
    fn transactions(&self) -> Option<(String, Vec<usize>)> {
        let later = self.steps.start.midpoint(self.steps.end)..self.steps.end;
        let in_doubt = |step: usize, node: usize| self.story.progress(step, node).in_doubt;
        let is_blocked = |node: &usize| {
            let is_up = |step: &usize| self.story.steps[*step].standings[*node].is_up;
            let last = in_doubt(self.stuck, *node);
            last.is_some()
                && later
                    .clone()
                    .filter(is_up)
                    .all(|step| in_doubt(step, *node) == last)
        };
        let decisions = self
            .story
            .decisions
            .iter()
            .filter(|it| self.steps.contains(&it.0));
        let (commits, aborts): (Vec<_>, Vec<_>) = decisions.partition(|it| it.1);
        let aborts: Vec<_> = aborts.into_iter().map(|it: &(usize, bool)| it.0).collect();
        let aborted = counted(aborts.len() as u64, "attempt");

        let all: Vec<_> = (0..self.nodes.len()).collect();
        if commits.is_empty() && aborts.len() > LEADERS_MAX && !all.iter().any(is_blocked) {
            let what = format!("the coordinators abort every transaction ({aborted})");
            return Some((what, self.with_causes(aborts[aborts.len() - 1])));
        }

        let blocked = all.iter().copied().find(is_blocked)?;
        let exchange = self.asks(blocked, &all);
        let others = match aborts.len() {
            0 => String::new(),
            _ => format!("; {aborted} of others abort"),
        };
        let what = format!(
            "{} stays prepared for {} and keeps its locks, because it never learns the outcome{}{others}",
            self.name(blocked),
            in_doubt(self.stuck, blocked)?,
            self.answers(exchange.as_ref())
        );
        Some((what, steps_of(exchange.as_ref())))
    }

    /// Returns a step, and the last messages that its node received before it.
    fn with_causes(&self, step: usize) -> Vec<usize> {
        let steps = &self.story.steps;
        let received =
            |other: &usize| steps[*other].at == steps[step].at && steps[*other].from.is_some();
        let mut causes: Vec<_> = (0..step)
            .rev()
            .filter(received)
            .take(self.nodes.len() - 1)
            .collect();
        causes.reverse();
        causes.push(step);
        causes
    }

    /// Returns the steps in which a node becomes leader, each with the node.
    fn leading(&self) -> Vec<(usize, usize)> {
        let mut turns = Vec::new();
        for step in self.steps.start + 1..self.steps.end {
            let [before, after] = [step - 1, step].map(|step| &self.story.steps[step].standings);
            let nodes = before.iter().zip(after).enumerate();
            let new = nodes.filter(|(_, (before, after))| {
                after.role == Role::Leader
                    && (before.role != Role::Leader || before.term != after.term)
            });
            turns.extend(new.map(|(node, _)| (step, node)));
        }
        turns
    }

    /// Explains a run in which one leader follows another, and none gets anything done.
    fn explain_leader_chain(&self, leading: &[(usize, usize)]) -> (String, Vec<usize>) {
        // The last leader may not have had enough time.
        let of = |(step, node): &(usize, usize)| {
            let mut steps = *step..self.steps.end;
            let is_over =
                |step: &usize| self.story.steps[*step].standings[*node].role != Role::Leader;
            let end = steps.find(is_over)?;
            Exchange::once(self.story, *node, *step..end)
        };
        let exchange = leading.iter().rev().find_map(of);
        let count = leading.len();
        let answers = exchange.as_ref().map(|exchange| {
            let who = self.name(exchange.node);
            format!("; when {who} leads, {}", exchange.answers(self.story))
        });
        let what = format!(
            "the leader changes {count} times without progress{}",
            answers.unwrap_or_default()
        );
        (what, steps_of(exchange.as_ref()))
    }

    /// Returns what a node asks these others again and again.
    fn asks(&self, node: usize, others: &[usize]) -> Option<Exchange> {
        Exchange::of(self.story, node, others, self.steps.clone(), None)
    }

    /// Describes the answers, as the end of a sentence.
    fn answers(&self, exchange: Option<&Exchange>) -> String {
        exchange.map_or_else(String::new, |exchange| {
            format!(": {}", exchange.answers(self.story))
        })
    }

    /// Explains why a leader does not commit the end of its log. `who` is what the text calls the leader.
    fn never_commits(&self, leader: usize, who: &str) -> (String, Vec<usize>) {
        let own = self.nodes[leader];
        let (next, last) = (own.commit_index + 1, own.last_index);
        let others = (0..self.nodes.len()).filter(|node| *node != leader);
        let (behind, level): (Vec<_>, Vec<_>) =
            others.partition(|node| self.nodes[*node].last_index < last);
        let exchange = self.asks(leader, if behind.is_empty() { &level } else { &behind });

        let entries = self.story.words.and_then(|words| words.entries);
        let entry = entries.map_or("entry", |[one, _]| one);
        let what = match &behind[..] {
            [] => format!("{who} never commits {entry} {next}, although all nodes have it"),
            _ if behind.len() * 2 < self.nodes.len() => {
                format!("{who} never commits {entry} {next}, although a majority has it")
            }
            _ => {
                let names = listed(behind.iter().map(|node| self.name(*node)));
                let answers = self.answers(exchange.as_ref());
                format!("{who} cannot replicate {entry} {last} to {names}{answers}")
            }
        };
        (what, steps_of(exchange.as_ref()))
    }

    /// Explains a leader whose state does not show its open proposals. Only its messages do.
    fn never_decides(&self, leader: usize, who: &str, others: &[usize]) -> (String, Vec<usize>) {
        let steps = self.steps.clone();
        let proposal = Exchange::of(self.story, leader, others, steps, Some(PROPOSAL));
        let how = if proposal.is_some() {
            "never gets enough votes for"
        } else {
            "decides nothing, and keeps sending"
        };
        let exchange = proposal.or_else(|| self.asks(leader, others));
        let what = match &exchange {
            Some(it) => format!("{who} {how} `{}`: {}", it.request(), it.answers(self.story)),
            None => format!("{who} decides nothing, and retries nothing"),
        };
        (what, steps_of(exchange.as_ref()))
    }

    /// Explains a run in which there is a leader, but no progress.
    fn led_by(&self, leader: usize) -> (String, Vec<usize>) {
        let own = self.nodes[leader];
        let words = self.story.words;
        let leads = words.map_or_else(|| "leader".to_owned(), |words| words.leader(own.term));
        let who = format!("{} ({leads})", self.name(leader));
        if own.commit_index < own.last_index {
            return self.never_commits(leader, &who);
        }

        let others = (0..self.nodes.len()).filter(|node| *node != leader);
        let everybody: Vec<_> = others.clone().collect();
        if words.is_some_and(|words| !words.shows_proposals())
            || !self.story.is_known_protocol && own.last_index == 0
        {
            return self.never_decides(leader, &who, &everybody);
        }

        let is_apart = |node: &usize| {
            let node = self.nodes[*node];
            node.is_up && (node.role != Role::Follower || node.term != own.term)
        };
        let apart = others
            .filter(is_apart)
            .find_map(|node| self.asks(node, &[leader]));
        if let Some(exchange) = apart {
            let node = self.name(exchange.node);
            let answers = self.answers(Some(&exchange));
            let what = format!("{node} cannot follow {who}{answers}");
            return (what, exchange.steps());
        }

        // A node that redirects clients does not follow the leader yet.
        let turned = self.turns_away().filter(|node| *node != leader);
        if let Some((node, exchange)) = turned.map(|node| (node, self.asks(node, &[leader]))) {
            let what = format!(
                "{} never finishes synchronising with {who}, and rejects clients{}",
                self.name(node),
                self.answers(exchange.as_ref())
            );
            return (what, steps_of(exchange.as_ref()));
        }
        let what = format!("{who} has committed its whole log, but responds to no client");
        (what, steps_of(self.asks(leader, &everybody).as_ref()))
    }

    /// Returns the node that redirects clients most often.
    fn turns_away(&self) -> Option<usize> {
        let mut counts = vec![0; self.story.nodes];
        for step in &self.story.steps[self.steps.clone()] {
            if let (Some(at), Some((from, _))) = (step.at, step.from)
                && at >= self.story.nodes
                && from < self.story.nodes
            {
                counts[from] += 1;
            }
        }
        let most = (0..counts.len()).max_by_key(|node| counts[*node])?;
        (counts[most] > 0).then_some(most)
    }

    /// Explains a run without a leader: who wants to lead, and what the others answer.
    fn leaderless(&self) -> (String, Vec<usize>) {
        let all: Vec<_> = (0..self.nodes.len()).collect();
        let asks = |node: &usize| self.asks(*node, &all);
        let exchanges: Vec<_> = all.iter().filter_map(asks).collect();
        if let Some(told) = self.undecided(&exchanges) {
            return told;
        }
        let Some(exchange) = exchanges
            .into_iter()
            .max_by_key(|exchange| (self.seeks(exchange).is_some(), exchange.times))
        else {
            return (
                "there is no leader, and no node starts an election".to_owned(),
                Vec::new(),
            );
        };
        let who = self.name(exchange.node);
        let seeks = self
            .seeks(&exchange)
            .unwrap_or("polls the other nodes".to_owned());
        let longer = (0..self.nodes.len())
            .filter(|node| self.nodes[*node].last_index > self.nodes[exchange.node].last_index);
        let longer = listed(longer.map(|node| self.name(node)));
        let why = match &*longer {
            "" => String::new(),
            longer => format!(", and the log of {longer} is longer"),
        };
        let times = match exchange.times {
            0 | 1 => String::new(),
            times => format!(", {times} times"),
        };
        let answers = exchange.answers(self.story);
        let what = format!("there is no leader: {who} {seeks}{times}; {answers}{why}");
        (what, exchange.steps())
    }

    /// Explains a run in which nodes do not ask each other, but tell each other whom they want, and do not agree.
    fn undecided(&self, exchanges: &[Exchange]) -> Option<(String, Vec<usize>)> {
        let news = exchanges.iter().map(|exchange| exchange.news(exchanges));
        let news: Option<Vec<_>> = news.collect();
        let news = news.filter(|news| !news.is_empty())?;
        let told = exchanges
            .iter()
            .zip(news)
            .map(|(one, text)| format!("{} sends `{text}`", self.name(one.node)));
        let told: Vec<_> = told.collect();
        let what = format!(
            "there is no leader, and the votes do not converge: {}",
            told.join(", ")
        );
        let mut steps: Vec<_> = exchanges.iter().map(Exchange::arrives).collect();
        steps.sort_unstable();
        Some((what, steps))
    }

    /// Describes what a node wants: `asks for votes in term 7`, and if it repeats that, `… in term 7 … 412`.
    fn seeks(&self, exchange: &Exchange) -> Option<String> {
        let words = self.story.words?;
        let at = |step: usize| self.story.steps[step].standings[exchange.node];
        let asks = at(exchange.begins);
        let text = match asks.role {
            Role::Candidate => words.campaigns,
            Role::PreCandidate => words.requests_pre_votes,
            _ => return None,
        };
        let mut same = self
            .steps
            .clone()
            .map(at)
            .filter(|then| then.role == asks.role);
        let first = same.next().map_or(asks.term, |then| then.term);
        let last = same.next_back().map_or(asks.term, |then| then.term);
        let from = numbered(text, first);
        Some(if text.ends_with('}') && first < last {
            let number = if text.ends_with("{next}") {
                last + 1
            } else {
                last
            };
            format!("{from} … {number}")
        } else {
            from
        })
    }

    /// Returns the last steps, for a run in which nobody asks anything.
    fn last_steps(&self) -> Vec<usize> {
        let first = self.steps.end.saturating_sub(STEPS_MAX);
        (first.max(self.steps.start)..self.steps.end).collect()
    }

    fn name(&self, node: usize) -> &str {
        &self.story.lines[node]
    }
}

fn steps_of(exchange: Option<&Exchange>) -> Vec<usize> {
    exchange.map(Exchange::steps).unwrap_or_default()
}

/// How many steps are shown if nothing is known about them.
const STEPS_MAX: usize = 7;

#[cfg(test)]
mod tests {
    use tribunal_engine::run::events::StoryStep;
    use tribunal_engine::run::events::words::FamilyWords;

    use super::*;

    #[test]
    fn a_leader_of_multi_paxos_waits_for_the_votes_on_its_proposal() {
        let mut story = Story::of_nodes(["n1", "n2", "n3"].map(str::to_owned).to_vec());
        (story.words, story.is_known_protocol) = (Some(FamilyWords::of("multi_paxos")), true);
        let standing = |role| Standing {
            is_up: true,
            role,
            term: 4,
            ..Standing::default()
        };
        for round in 0..3 {
            let sent = 5 * round + 1;
            for (name, at, from) in [
                ("fire n1 heartbeat", 0, None),
                ("deliver n1→n2 Accept b4 [1: write x 1]", 1, Some((0, sent))),
                ("deliver n1→n3 Accept b4 [1: write x 1]", 2, Some((0, sent))),
                ("deliver n1→n2 Heartbeat b4", 1, Some((0, sent))),
                ("deliver n1→n3 Heartbeat b4", 2, Some((0, sent))),
            ] {
                story.steps.push(StoryStep {
                    name: name.to_owned(),
                    at: Some(at),
                    from,
                    standings: [Role::Leader, Role::Follower, Role::Follower]
                        .map(standing)
                        .to_vec(),
                    ..StoryStep::default()
                });
            }
        }

        assert_eq!(
            Stall::of(&story, &History::default()).unwrap().what,
            "n1 (leader, ballot 4) never gets enough votes for `Accept b4 [1: write x 1]`: n2 and n3 never answer its \
             Accept; no operation succeeded"
        );
    }
}
