//! Sequences: texts that say, line by line, what the nodes of a cluster do, and what the monitor reports.
//!
//! `sequences/` has a file for each property. For example:
//!
//! ```text
//! # a crash does not free from a promise
//! majorities of 3 nodes
//! n1 prepares ballot 1 with n1,n2
//! n1 proposes in ballot 1 value 5
//! n2 promises n3 ballot 3 with vote none
//! n2 restarts
//! n2 accepts in ballot 1 value 5
//! > PX3: Because n2 accepted 5 under ballot 1 after it had promised ballot 3: it must not vote below its promise, …
//! ```
//!
//! The line below the title boots a cluster. Each further line names a node and what it does, in words that the
//! protocol's script defines. If a node changes several things in one step, they follow a colon: `n2: follow term 2,
//! append c`. `given message from n1 in term 2` is the input of the next step. `tested PX3` shows how often a property
//! was tested. Lines that begin with `>` are the monitor's reports, and `UPDATE_GOLDEN=1 cargo test -p
//! tribunal-properties` writes them.
//!
//! # When a changed expectation may be committed
//!
//! - The same reason in other words: together with the change of those words.
//! - A violation that is new or gone, another property that sees it first, or another count: only together with a
//!   change of what the property demands, and the commit says why that is right.
//!
//! In any other change the sequence has found a bug.

use std::collections::BTreeSet;
use std::path::Path;
use std::str::{FromStr, SplitWhitespace};
use std::{env, fs};

use tribunal_histories::{InputView, MessageKind, NodeId, NodeSet};

use crate::PropertyInfo;
use crate::script::{Acted, Script};

/// Words that only make a line easier to read.
const FILLERS: &str = "about among and arbiter as at ballot by client epoch for from in index is it nodes number of \
    on operation participants promises slot slots state term the times to transaction under up value values view vote \
    votes with";

/// The words of a line, without the filler words.
pub(crate) struct Words<'a> {
    line: &'a str,
    words: SplitWhitespace<'a>,
}

impl<'a> Words<'a> {
    fn of(line: &'a str) -> Self {
        let words = line.split_whitespace();
        Self { line, words }
    }

    /// Takes the next word, if there is one.
    fn next_word(&mut self) -> Option<&'a str> {
        let is_filler = |word: &&str| FILLERS.split(' ').any(|filler| filler == *word);
        self.words.find(|word| !is_filler(word))
    }

    /// Takes the next word.
    pub(crate) fn word(&mut self) -> &'a str {
        let word = self.next_word();
        word.unwrap_or_else(|| panic!("a word is missing in `{}`", self.line))
    }

    fn parsed<T: FromStr>(&self, word: &str) -> T {
        let parsed = word.parse().ok();
        parsed.unwrap_or_else(|| panic!("`{word}` is out of place in `{}`", self.line))
    }

    /// Takes the next word, parsed as a node, a number or the like.
    pub(crate) fn take<T: FromStr>(&mut self) -> T {
        let word = self.word();
        self.parsed(word)
    }

    /// Takes the next word in the same way, or `none`.
    pub(crate) fn option<T: FromStr>(&mut self) -> Option<T> {
        let word = self.word();
        (word != "none").then(|| self.parsed(word))
    }

    /// Takes a list: `n1,n2`, or `none`.
    pub(crate) fn list<T: FromStr>(&mut self) -> Vec<T> {
        let word = self.word();
        let items = word.split(',').filter(|item| *item != "none");
        items.map(|item| self.parsed(item)).collect()
    }
}

/// A pair: `5@1` is the value 5 of ballot 1, and `1:2` is the second transaction of epoch 1.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Pair<A, B>(pub(crate) A, pub(crate) B);

impl<A: FromStr, B: FromStr> FromStr for Pair<A, B> {
    type Err = ();

    fn from_str(text: &str) -> Result<Self, ()> {
        let (first, second) = text.split_once(['@', ':']).ok_or(())?;
        let first = first.parse().map_err(|_| ())?;
        Ok(Self(first, second.parse().map_err(|_| ())?))
    }
}

/// A node that the lines of a sequence can control. Methods return `None` for words that they do not know.
pub(crate) trait Directed: Acted {
    /// Boots a cluster.
    fn boot(kind: &str, words: &mut Words<'_>) -> Option<Script<Self>>;

    /// Plays a step. If a node does it, its name is the first word.
    fn act(script: &mut Script<Self>, verb: &str, words: &mut Words<'_>) -> Option<()>;

    /// Changes the node, as one part of a step.
    fn change(&mut self, _verb: &str, _words: &mut Words<'_>) -> Option<()> {
        None
    }
}

/// Plays the sequences of a protocol.
///
/// # Panics
///
/// If the result of a sequence differs from its text, or if no sequence breaks one of these properties.
#[track_caller]
pub(crate) fn play<A: Directed>(protocol: &str, properties: &[&PropertyInfo]) {
    let update = env::var_os("UPDATE_GOLDEN").is_some();
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("sequences");
    let mut broken = BTreeSet::new();
    for file in fs::read_dir(root.join(protocol)).unwrap() {
        let path = file.unwrap().path();
        let text = fs::read_to_string(&path).unwrap();
        let sequences = text.trim_end().split("\n\n");
        let played = sequences.map(|sequence| played::<A>(sequence, &mut broken));
        let played = played.collect::<Vec<_>>().join("\n\n") + "\n";
        if update && played != text {
            fs::write(&path, played).unwrap();
        } else {
            let path = path.display();
            assert_eq!(
                played, text,
                "{path}: UPDATE_GOLDEN=1 rewrites it; the module `sequence` says when to commit that"
            );
        }
    }

    for property in properties.iter().filter(|info| is_scripted(info.id)) {
        let id = property.id;
        assert!(broken.contains(id), "no sequence breaks {id}");
    }
}

/// Returns whether a sequence can test a property. Scripted nodes have no step rules.
fn is_scripted(property: &str) -> bool {
    property != crate::step_rules::INFO.id
}

/// Plays a sequence. Returns its text with the actual results, and adds the properties that it breaks to `broken`.
fn played<A: Directed>(sequence: &str, broken: &mut BTreeSet<&'static str>) -> String {
    let mut text: Vec<String> = Vec::new();
    let mut script: Option<Script<A>> = None;
    for line in sequence.lines().filter(|line| !line.starts_with('>')) {
        text.push(line.to_owned());
        if line.starts_with('#') {
            continue;
        }

        let Some(script) = &mut script else {
            let mut words = Words::of(line);
            let kind = words.word();
            script = A::boot(kind, &mut words);
            assert!(script.is_some(), "`{line}` is not understood");
            continue;
        };
        // The monitor judges nothing after a violation.
        assert!(
            script.monitor.violation().is_none(),
            "`{line}` comes too late"
        );
        match line.strip_prefix("tested ") {
            Some(property) => text.push(format!("> {}", tested(script, property))),
            None => assert!(take(script, line).is_some(), "`{line}` is not understood"),
        }

        for violation in script.monitor.violations() {
            broken.insert(violation.property);
            text.push(format!("> {}: {}", violation.property, violation.sentence));
        }
    }
    if script.is_some_and(|script| script.monitor.violation().is_none()) {
        text.push("> holds".to_owned());
    }
    text.join("\n")
}

/// Describes how often a property was tested or, for `all`, which properties were not.
fn tested<A: Acted>(script: &Script<A>, property: &str) -> String {
    if property != "all" {
        return match script.monitor.times_exercised(property) {
            0 => "never".to_owned(),
            1 => "once".to_owned(),
            times => format!("{times} times"),
        };
    }
    let never = script
        .monitor
        .exercised()
        .filter(|exercise| exercise.count == 0 && is_scripted(exercise.property));
    let never: Vec<_> = never.map(|exercise| exercise.property).collect();
    match &never[..] {
        [] => "every property was".to_owned(),
        some => format!("not {}", some.join(", ")),
    }
}

/// Plays the step of a line. Returns `None` if the line is not understood.
fn take<A: Directed>(script: &mut Script<A>, line: &str) -> Option<()> {
    if let Some(words) = line.strip_prefix("given ") {
        script.give(input(&mut Words::of(words))?);
        return Some(());
    }

    if let Some((node, changes)) = line.split_once(": ") {
        let node: NodeId = node.parse().ok()?;
        let mut is_known = true;
        script.step(node, |actor| {
            for change in changes.split(", ") {
                let mut words = Words::of(change);
                let verb = words.word();
                is_known &= actor.change(verb, &mut words).is_some();
            }
        });
        return is_known.then_some(());
    }

    // In `n1 restarts` the verb is the second word. In a step of no node, such as `slot 4`, it is the first.
    let (first, rest) = line.split_once(' ')?;
    if !first.split(',').all(|node| node.parse::<NodeId>().is_ok()) {
        return A::act(script, first, &mut Words::of(rest));
    }
    let (verb, rest) = rest.split_once(' ').unwrap_or((rest, ""));
    let words = format!("{first} {rest}");
    A::act(script, verb, &mut Words::of(&words))
}

/// Parses an input: `timeout`, or `answer 3 from n2 in term 1`.
fn input(words: &mut Words<'_>) -> Option<InputView> {
    let kind = match words.word() {
        "timeout" => return Some(InputView::Other),
        "quorum-check" => return Some(InputView::QuorumCheck),
        "read" => return Some(InputView::Read),
        "grant-expiry" => return Some(InputView::GrantExpires),
        "removal" => {
            let (add, remove) = (NodeSet::EMPTY, NodeSet::of(words.take()));
            return Some(InputView::Change { add, remove });
        }
        "heartbeat" => MessageKind::LeaseRequest,
        "prepare" => MessageKind::Candidacy,
        "message" => MessageKind::Other,
        "pong" => MessageKind::Gossip {
            is_pong: true,
            suspects: NodeSet::EMPTY,
        },
        "suspicion" => MessageKind::Gossip {
            is_pong: false,
            suspects: NodeSet::of(words.take()),
        },
        "support" => MessageKind::Supports(words.take()),
        "answer" => MessageKind::Answer {
            round: words.take(),
        },
        "pre-vote-request" => {
            let Pair(index, term) = words.take();
            MessageKind::PreVoteRequest {
                last: (term, index),
            }
        }
        _ => return None,
    };

    let from = words.take();
    let term = words.next_word().map_or(0, |term| words.parsed(term));
    Some(InputView::Message { from, term, kind })
}
