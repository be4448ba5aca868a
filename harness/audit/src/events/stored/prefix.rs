//! Finds the words at the start of a line that could name a node.
//!
//! | line | names |
//! |---|---|
//! | `n1-1  \| 2025-01-02T03:04:05Z INFO raft: {…}` | `n1`, before a bar; `raft` |
//! | `[pod/etcd-0/etcd] {…}` | `etcd-0/etcd`, a pod |
//! | `Jan 02 03:04:05 alpha store[71]: {…}` | `alpha`; `store` |

use std::net::{Ipv4Addr, SocketAddr};

use tribunal_histories::protocol_events::Scope;

/// How many words of a line are examined.
const WORDS_MAX: usize = 12;

const LEVELS: &[&str] = &[
    "trace", "debug", "info", "notice", "warn", "warning", "error", "fatal", "critical", "trc",
    "dbg", "inf", "wrn", "err", "stdout", "stderr",
];

const MONTHS: [&str; 12] = [
    "Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec",
];
const DATE_WORDS: &[&str] = &[
    "Mon", "Tue", "Wed", "Thu", "Fri", "Sat", "Sun", "AM", "PM", "UTC",
];

/// Parts of the names of threads and processes.
const LOGGER_PARTS: &[&str] = &[
    "thread",
    "threadid",
    "mainthread",
    "goroutine",
    "pid",
    "tid",
];
const SOURCE_FILES: &[&str] = &[".go:", ".rs:", ".py:", ".java:", ".c:", ".cc:", ".cpp:"];
const LOG_FILES: &[&str] = &[".log", ".jsonl", ".ndjson", ".txt", ".out", ".err", ".gz"];

/// How a name stands in its line.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Style {
    /// As `kubectl logs --prefix` writes it.
    Pod,
    /// Before a bar, as Docker Compose and Foreman write it.
    Bar,
    Plain,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Name<'a> {
    pub(super) text: &'a str,
    pub(super) style: Style,
    /// The line after the name and its bar.
    pub(super) rest: &'a str,
}

/// Returns the words before the first brace, except for times, levels, threads and places in the source.
pub(super) fn names(line: &str) -> impl Iterator<Item = Name<'_>> {
    let mut rest = line;
    let words = std::iter::from_fn(move || {
        let text = rest.trim_start_matches(is_separator);
        let end = name_end(text)?;
        rest = &text[end..];
        Some((&text[..end], rest))
    });
    words
        .take(WORDS_MAX)
        .enumerate()
        .filter_map(|(index, (word, rest))| name(word, rest, index == 0))
}

fn is_separator(character: char) -> bool {
    character.is_whitespace() || character == '|'
}

fn first_word(text: &str) -> Option<&str> {
    let end = text.find(|it| is_separator(it) || it == '{')?;
    (end > 0).then(|| &text[..end])
}

/// Returns the length of the first word. `[node 1]` is one word, and so is the file in grep's `n1.log:17:INFO`.
fn name_end(text: &str) -> Option<usize> {
    let word = first_word(text)?;
    if let Some((file, _)) = word.split_once(':')
        && LOG_FILES.iter().any(|it| file.ends_with(it))
    {
        return Some(file.len() + 1);
    }

    if word.ends_with(char::is_alphabetic)
        && let Some(number) = text[word.len()..].strip_prefix(' ').and_then(first_word)
        && number
            .trim_end_matches([']', ')', ':'])
            .parse::<u64>()
            .is_ok()
        && Scope::suggested_by(word) == Some(Scope::Node)
    {
        return Some(word.len() + 1 + number.len());
    }
    Some(word.len())
}

fn name<'a>(word: &'a str, rest: &'a str, is_first: bool) -> Option<Name<'a>> {
    // Syslog adds a process id in brackets.
    let text = word
        .trim_matches(|it: char| !it.is_alphanumeric())
        .split('[')
        .next()?;
    let ends_label = word.ends_with([']', ':']) || rest.starts_with('|');
    let rest = rest.trim_start();
    let named = |style, text, rest| Some(Name { text, style, rest });
    if let Some(pod) = text.strip_prefix("pod/") {
        return named(Style::Pod, pod, rest);
    }
    // Launchers label their processes `[0]`, `0:` or `0|`.
    let is_label = text.len() <= 2 && text.parse::<u8>().is_ok() && ends_label;
    if is_from_logger(text) && !(is_first && is_label) {
        return None;
    }

    match rest.strip_prefix('|') {
        Some(rest) => named(Style::Bar, service(text), rest.trim_start()),
        None => named(Style::Plain, text, rest),
    }
}

/// Removes the task from Swarm's `db.2.x7k1@host`, which changes at a restart, and the replica from Compose's `n2-1`.
fn service(container: &str) -> &str {
    if let Some((slot, _)) = container
        .split_once('@')
        .and_then(|(task, _)| task.rsplit_once('.'))
        && slot.contains('.')
    {
        return slot;
    }
    let service = container
        .strip_suffix("-1")
        .or(container.strip_suffix("_1"));
    service.filter(|it| is_numbered(it)).unwrap_or(container)
}

pub(super) fn is_numbered(name: &str) -> bool {
    name.ends_with(|it: char| it.is_ascii_digit())
}

/// Returns whether one of the runs of letters in a name is in a list.
pub(super) fn has_part(name: &str, list: &[&str]) -> bool {
    let mut parts = name.split(|it: char| !it.is_alphabetic());
    parts.any(|part| list.iter().any(|it| part.eq_ignore_ascii_case(it)))
}

/// Returns the only one of `nodes` that a container is named after, such as `alpha` for `shop-alpha-1`.
pub(super) fn only_part<'a>(container: &str, nodes: &'a [String]) -> Option<&'a str> {
    let is_part = |node: &&String| {
        container.split_once(*node).is_some_and(|(before, after)| {
            !before.ends_with(char::is_alphanumeric) && !after.starts_with(char::is_alphanumeric)
        })
    };
    let mut parts = nodes.iter().filter(is_part);
    let first = parts.next()?;
    (parts.next().is_none() && first.contains(char::is_alphabetic)).then_some(first)
}

fn is_from_logger(word: &str) -> bool {
    let value = word.rsplit(['=', '"']).next().unwrap_or(word);
    // glog begins with the level and the date, as in `I0102`.
    let is_glog = word.len() == 5 && word.strip_prefix(['I', 'W', 'E']).is_some_and(is_time);
    let is_address = || value.parse::<Ipv4Addr>().is_ok() || value.parse::<SocketAddr>().is_ok();

    is_time(value) && !is_address() && !has_part(word, &["node", "id"])
        || is_glog
        || MONTHS.contains(&word)
        || DATE_WORDS.contains(&word)
        || LEVELS.iter().any(|it| value.eq_ignore_ascii_case(it))
        || has_part(word, LOGGER_PARTS)
        || SOURCE_FILES.iter().any(|it| word.contains(it))
}

/// Returns whether a word is a number, a date, a time or a duration.
fn is_time(word: &str) -> bool {
    !word.starts_with(char::is_alphabetic)
        && word
            .chars()
            .all(|it| !it.is_alphabetic() || "TZms".contains(it))
}

/// Returns what the node may have printed: the line without its prefix, also without the time of `--timestamps`, and
/// the whole line. So a pattern may begin with `^`.
pub(super) fn forms<'a>(line: &'a str, after_prefix: Option<&'a str>) -> Vec<&'a str> {
    let tool = || names(line).next().filter(|it| it.style != Style::Plain);
    let mut forms = Vec::new();
    if let Some(rest) = after_prefix.or_else(|| Some(tool()?.rest)) {
        forms.push(rest.trim());
        if let Some((time, rest)) = rest.split_once(' ')
            && is_time(time)
        {
            forms.push(rest.trim_end());
        }
    }
    forms.push(line.trim_end());
    forms
}

/// Returns the file in a heading that `tail` and `head` print, such as `==> n1.log <==`.
pub(super) fn heading(line: &str) -> Option<&str> {
    line.strip_prefix("==> ")?.trim_end().strip_suffix(" <==")
}
