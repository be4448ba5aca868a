//! Finds events in the output of a node.
//!
//! An event is recognised by its marker, here `"tribunal":"raft/1"`. It may be anywhere in a line:
//!
//! ```text
//! 12:00:01 INFO {"event":"commit","index":7,"tribunal":"raft/1"}
//! ```

use std::borrow::Cow;
use std::sync::LazyLock;

use memchr::memmem::Finder;

use super::fields::Fields;
use super::{
    NodeNames, PaxosEvent, Payload, Protocol, ProtocolEvent, RaftEvent, TieBreaker, VERSION,
    ZabEvent, spelling,
};

const MARKER_KEY: &str = "tribunal";

/// How many braces before the marker are tried as the start of its object. The limit keeps the time linear.
const STARTS_MAX: usize = 16;

/// How many markers an event may contain after its own. Without a limit, each unclosed event on a line would be parsed
/// to the end of that line.
const INNER_MARKERS_MAX: usize = 8;

/// An event, with the fields that any line may have.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EventLine<'a> {
    /// The protocol in its marker.
    pub protocol: Protocol,
    /// The event.
    pub event: ProtocolEvent,
    /// The name of the node that reports it.
    pub node: Option<Cow<'a, str>>,
    /// The consensus group that it belongs to. `7` and `"7"` are the same group.
    pub group: Option<Cow<'a, str>>,
    /// Its number among the events of this node since its start.
    pub seq: Option<u64>,
    /// The parts of its ballot after the round.
    pub tie_breaker: TieBreaker,
    /// The keys that Tribunal does not know, with their values as JSON.
    pub unknown: Vec<(Cow<'a, str>, &'a str)>,
    /// True for a configuration of Raft or ZAB whose `quorum` is not a majority.
    pub has_own_quorum: bool,
    /// Whether its term is a pair, unless it has none or term 0.
    pub has_term_pair: Option<bool>,
}

/// Why a line with a marker has no event.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LineError {
    /// It is not JSON, perhaps because the node was killed while it printed.
    Syntax(String),
    /// It is JSON, but not an event.
    Content(String),
}

/// Returns whether a line has the marker of an event.
pub fn has_event(line: &str) -> bool {
    find_marker(line).is_some() || misspelt_marker_key(line).is_some()
}

/// Returns a key such as `Tribunal` or `tribunl` that has the value of a marker.
fn misspelt_marker_key(line: &str) -> Option<&str> {
    static FINDER: LazyLock<Finder<'static>> =
        LazyLock::new(|| Finder::new(&format!("/{VERSION}\"")).into_owned());

    FINDER.find_iter(line.as_bytes()).find_map(|slash| {
        let mut parts = line[..slash].rsplit('"');
        let protocol = parts.next()?;
        let separator = parts.next()?;
        let key = parts.next()?;
        let is_marker = separator.trim() == ":"
            && spelling::is_misspelling(key, MARKER_KEY)
            && protocol.parse::<Protocol>().is_ok();
        is_marker.then_some(key)
    })
}

/// Returns the offset of the first marker. Near misses count too, so that they get an error instead of being skipped.
fn find_marker(line: &str) -> Option<usize> {
    static FINDER: LazyLock<Finder<'static>> = LazyLock::new(|| Finder::new(MARKER_KEY));
    const QUOTES: [char; 3] = ['"', '\'', '\\'];
    const USUAL: [&str; 3] = ["\":\"raft/1", "\":\"paxos/1", "\":\"zab/1"];

    let is_marker = |after: &str| {
        if USUAL.iter().any(|it| after.starts_with(it)) {
            return Some(());
        }

        let after = after.strip_prefix(QUOTES)?.trim_start_matches(QUOTES);
        let value = after.trim_start().strip_prefix(':')?.trim_start();
        let value = value.trim_start_matches(QUOTES);
        let rest =
            value.trim_start_matches(|it: char| it.is_ascii_alphabetic() || it == '-' || it == '_');
        let name = &value[..value.len() - rest.len()];

        let has_version = rest
            .trim_start_matches('\\')
            .strip_prefix('/')
            .is_some_and(|it| it.starts_with(|it: char| it.is_ascii_digit()));
        (has_version || name.parse::<Protocol>().is_ok()).then_some(())
    };
    FINDER
        .find_iter(line.as_bytes())
        .find(|at| is_marker(&line[at + MARKER_KEY.len()..]).is_some())
}

/// Returns the offset before which the event with this marker must end.
fn end_limit(line: &str, marker: usize) -> usize {
    let next = |marker: &usize| {
        let after = marker + MARKER_KEY.len();
        Some(after + find_marker(&line[after..])?)
    };
    let mut markers = std::iter::successors(Some(marker), next);
    markers.nth(INNER_MARKERS_MAX + 1).unwrap_or(line.len())
}

/// Parses the first event in `text`, and advances `text` past it. Two threads may have printed on the same line.
pub fn next_event<'a>(
    text: &mut &'a str,
    names: &mut NodeNames,
) -> Option<Result<EventLine<'a>, LineError>> {
    let line = *text;
    let Some(marker) = find_marker(line) else {
        let key = misspelt_marker_key(line)?;
        *text = "";
        return Some(Err(LineError::Content(format!(
            "unknown field `{key:.40}`; did you mean `{MARKER_KEY}`?"
        ))));
    };
    let end = end_limit(line, marker);

    let mut syntax_error = None;
    for (start, _) in line[..marker].match_indices('{').take(STARTS_MAX) {
        let mut objects =
            serde_json::Deserializer::from_str(&line[start..end]).into_iter::<Fields<'_>>();
        match objects.next()? {
            Ok(fields) if fields.has(MARKER_KEY) => {
                *text = &line[start + objects.byte_offset()..];
                return Some(event_line(fields, names).map_err(LineError::Content));
            }
            Ok(_) => {}
            Err(error) => syntax_error = syntax_error.or(Some((start, error))),
        }
    }

    *text = &line[marker + MARKER_KEY.len()..];
    if text.starts_with('\\') {
        let why = "the event is inside a string, and so not valid JSON; print it directly, or as the fields of a log record";
        return Some(Err(LineError::Syntax(why.to_owned())));
    }

    let place = syntax_error.map(|(start, error)| format!(" (column {})", start + error.column()));
    Some(Err(LineError::Syntax(format!(
        "the event is not valid JSON{}; print each event as one object on one line, with one write",
        place.unwrap_or_default()
    ))))
}

fn event_line<'a>(fields: Fields<'a>, names: &mut NodeNames) -> Result<EventLine<'a>, String> {
    let marker = fields.text(MARKER_KEY)?;
    let (protocol, version) = marker.split_once('/').unwrap_or((&marker, ""));
    let protocol: Protocol = protocol.parse()?;
    if version.parse() != Ok(VERSION) {
        return Err(format!(
            "unknown format `{marker:.40}`; this version of Tribunal reads `{protocol}/{VERSION}`"
        ));
    }

    let mut name = fields.text("event")?;
    if name.bytes().any(|byte| byte.is_ascii_uppercase()) {
        name.to_mut().make_ascii_lowercase();
    }

    let mut tie_breaker = TieBreaker::default();
    let event = match protocol {
        _ if name == "start" => ProtocolEvent::Start {
            wiped: fields.optional("wiped", Fields::flag)?.unwrap_or_default(),
        },
        Protocol::Raft => raft_event(&name, &fields, names)?.into(),
        Protocol::Paxos => paxos_event(&name, &fields, names, &mut tie_breaker)?.into(),
        Protocol::Zab => zab_event(&name, &fields, names)?.into(),
    };

    let has_own_quorum = match event {
        ProtocolEvent::Raft(RaftEvent::Configuration { voters, .. })
        | ProtocolEvent::Zab(ZabEvent::Configuration { voters, .. }) => {
            let majority = voters.len() as u64 / 2 + 1;
            fields
                .optional("quorum", Fields::number)?
                .is_some_and(|size| size != majority)
        }
        _ => false,
    };
    Ok(EventLine {
        tie_breaker,
        has_own_quorum,
        has_term_pair: fields
            .has_term_pair()
            .filter(|_| protocol == Protocol::Raft),
        protocol,
        event,
        node: fields.optional("node", Fields::text)?,
        group: fields.optional("group", Fields::text)?,
        seq: fields.optional("seq", Fields::number)?,
        unknown: fields.unknown,
    })
}

fn unknown_event(protocol: Protocol, name: &str) -> String {
    format!(
        "{protocol} has no event `{name:.40}`; expected {}",
        protocol.events().join(", ")
    )
}

fn raft_event(name: &str, fields: &Fields<'_>, names: &mut NodeNames) -> Result<RaftEvent, String> {
    let (index, term) = (|| fields.number("index"), || fields.term("term"));
    Ok(match name {
        "term" => RaftEvent::Term { term: term()? },
        "vote" => RaftEvent::Vote {
            term: term()?,
            candidate: names.resolve(&fields.text("candidate")?)?,
        },
        "follow" => RaftEvent::Follow {
            term: term()?,
            leader: names.resolve(&fields.text("leader")?)?,
        },
        "role" => RaftEvent::Role {
            term: term()?,
            role: fields.role("role")?,
        },
        "append" => RaftEvent::Append {
            index: index()?,
            term: term()?,
            value: fields
                .optional("value", |fields, _| fields.payload())?
                .unwrap_or(Payload::UNKNOWN),
        },
        "truncate" => RaftEvent::Truncate { index: index()? },
        "commit" => RaftEvent::Commit { index: index()? },
        "commit-index" => RaftEvent::CommitIndex {
            term: term()?,
            index: fields.last_index("index")?,
        },
        "progress" => RaftEvent::Progress {
            term: term()?,
            follower: names.resolve(&fields.text("follower")?)?,
            match_index: fields.last_index("match_index")?,
            next_index: fields.optional("next_index", Fields::last_index)?,
        },
        "apply" => RaftEvent::Apply {
            index: index()?,
            value: fields.payload()?,
        },
        "snapshot" if fields.is_before_log("index") => RaftEvent::Snapshot {
            index: 0,
            term: None,
        },
        "snapshot" => RaftEvent::Snapshot {
            index: index()?,
            term: fields.optional("term", Fields::term)?,
        },
        "configuration" => RaftEvent::Configuration {
            voters: fields.nodes("voters", names)?,
            outgoing: fields.outgoing(names)?,
        },
        _ => return Err(unknown_event(Protocol::Raft, name)),
    })
}

fn paxos_event(
    name: &str,
    fields: &Fields<'_>,
    names: &mut NodeNames,
    tie_breaker: &mut TieBreaker,
) -> Result<PaxosEvent, String> {
    // Otherwise, a promise for one slot would be taken for a promise for all.
    if fields.has("index") && !fields.has("slot") {
        return Err("Paxos events have a `slot`, not an `index`".to_owned());
    }

    let slot = || fields.number("slot");
    let mut ballot = || {
        fields.ballot().map(|(ballot, parts)| {
            *tie_breaker = parts;
            ballot
        })
    };
    Ok(match name {
        "promise" => PaxosEvent::Promise {
            slot: fields.optional("slot", Fields::number)?,
            ballot: ballot()?,
        },
        "accept" => PaxosEvent::Accept {
            slot: slot()?,
            ballot: ballot()?,
            value: fields.payload_if_present()?,
        },
        "learn" => PaxosEvent::Learn {
            slot: slot()?,
            value: fields.payload()?,
        },
        "apply" => PaxosEvent::Apply {
            slot: slot()?,
            value: fields.payload()?,
        },
        "role" => PaxosEvent::Role {
            role: fields.role("role")?,
        },
        "snapshot" => PaxosEvent::Snapshot {
            slot: fields.last_index("slot")?,
        },
        "commit-index" => PaxosEvent::CommitIndex {
            slot: fields.last_index("slot")?,
        },
        "configuration" => PaxosEvent::Configuration {
            voters: fields.nodes("voters", names)?,
            quorum: fields
                .optional("quorum", Fields::number)?
                .map(|size| size as usize),
        },
        _ => return Err(unknown_event(Protocol::Paxos, name)),
    })
}

fn zab_event(name: &str, fields: &Fields<'_>, names: &mut NodeNames) -> Result<ZabEvent, String> {
    Ok(match name {
        "epoch" => ZabEvent::Epoch {
            epoch: fields.number("epoch")?,
            role: fields.role("role")?,
        },
        "propose" => {
            let ((epoch, counter), value) = (fields.zxid()?, fields.payload()?);
            ZabEvent::Propose {
                epoch,
                counter,
                value,
            }
        }
        "deliver" => {
            let ((epoch, counter), value) = (fields.zxid()?, fields.payload()?);
            ZabEvent::Deliver {
                epoch,
                counter,
                value,
            }
        }
        "snapshot" => {
            let (epoch, counter) = fields.zxid()?;
            ZabEvent::Snapshot { epoch, counter }
        }
        "ack" => {
            let (epoch, counter) = fields.zxid()?;
            ZabEvent::Ack { epoch, counter }
        }
        "apply" => {
            let (epoch, counter) = fields.zxid()?;
            ZabEvent::Apply {
                epoch,
                counter,
                value: fields.payload()?,
            }
        }
        "progress" => {
            let (epoch, counter) = fields.zxid()?;
            ZabEvent::Progress {
                epoch,
                counter,
                follower: names.resolve(&fields.text("follower")?)?,
            }
        }
        "configuration" => ZabEvent::Configuration {
            voters: fields.nodes("voters", names)?,
            outgoing: fields.outgoing(names)?,
        },
        _ => return Err(unknown_event(Protocol::Zab, name)),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns each event of a line as Tribunal prints it, or its error.
    fn parsed(mut line: &str) -> Vec<String> {
        let mut names = NodeNames::numbered(3);
        let events = std::iter::from_fn(|| next_event(&mut line, &mut names));
        let texts = events.map(|event| match event {
            Ok(line) => line.event.to_json(line.protocol),
            Err(LineError::Syntax(why) | LineError::Content(why)) => why,
        });
        texts.collect()
    }

    #[test]
    fn events_survive_a_round_trip() {
        for line in [
            r#"{"tribunal":"raft/1","event":"start","wiped":true}"#,
            r#"{"tribunal":"raft/1","event":"vote","term":2,"candidate":"n3"}"#,
            r#"{"tribunal":"raft/1","event":"follow","term":2,"leader":"n3"}"#,
            r#"{"tribunal":"raft/1","event":"role","term":2,"role":"pre-candidate"}"#,
            r#"{"tribunal":"raft/1","event":"append","index":1,"term":2}"#,
            r#"{"tribunal":"raft/1","event":"configuration","voters":["n1","n2"],"outgoing":["n3"]}"#,
            r#"{"tribunal":"raft/1","event":"progress","term":2,"follower":"n3","match_index":4,"next_index":6}"#,
            r#"{"tribunal":"raft/1","event":"commit-index","term":2,"index":4}"#,
            r#"{"tribunal":"paxos/1","event":"commit-index","slot":4}"#,
            r#"{"tribunal":"zab/1","event":"progress","epoch":1,"counter":2,"follower":"n3"}"#,
            r#"{"tribunal":"paxos/1","event":"promise","ballot":[3,1]}"#,
            r#"{"tribunal":"paxos/1","event":"accept","slot":0,"ballot":[3,1]}"#,
            r#"{"tribunal":"zab/1","event":"configuration","voters":["n1"],"outgoing":["n3"]}"#,
            r#"{"tribunal":"zab/1","event":"deliver","epoch":1,"counter":2,"value":"é \"x\""}"#,
        ] {
            assert_eq!(parsed(line), [line]);
        }
    }

    #[test]
    fn loggers_and_encoders_do_not_change_an_event() {
        let plain = r#"{"tribunal":"raft/1","event":"apply","index":16,"value":{"a":1,"b":[2]}}"#;
        for line in [
            &format!("12:00 INFO node{{id=1}}: {plain} (raft.go:7)\r"),
            &plain.replace("apply", "APPLY"),
            &plain.replacen(
                '{',
                r#"{"@level":"info","@module":"raft","level_value":2,"#,
                1,
            ),
            &plain.replacen(
                '{',
                r#"{"v":0,"name":"kv","hostname":"a","req":{"id":1},"code":7,"#,
                1,
            ),
            &format!(r#"{{"level":"INFO","fields":{plain}}}"#),
            r#"{"event": "apply", "value": {"b": [2], "a": 1}, "index": "0x10", "tribunal": "raft\/1", "ts": 1}"#,
        ] {
            assert_eq!(parsed(line), parsed(plain), "{line}");
        }
        assert_eq!(
            parsed(&plain.repeat(2)),
            [parsed(plain), parsed(plain)].concat()
        );
    }

    #[test]
    fn a_group_is_a_name_or_a_number() {
        for (json, expected) in [("7", Some("7")), ("\"7\"", Some("7")), ("null", None)] {
            let line = format!(r#"{{"tribunal":"raft/1","event":"start","group":{json}}}"#);
            let event = next_event(&mut &*line, &mut NodeNames::default());
            assert_eq!(event.unwrap().unwrap().group.as_deref(), expected);
        }
    }

    #[test]
    fn an_event_is_parsed_past_only_a_few_markers() {
        let nested = |markers| {
            let inner = r#"{"tribunal":"raft/1"},"#.repeat(markers);
            parsed(&format!(
                r#"{{"tribunal":"raft/1","event":"start","note":[{inner}0]}}"#
            ))
        };
        assert_eq!(nested(INNER_MARKERS_MAX), nested(0));
        assert!(nested(INNER_MARKERS_MAX + 1)[0].contains("not valid JSON"));
    }

    #[test]
    fn other_output_is_not_an_event() {
        for line in [
            r#"{"event":"apply"}"#,
            r#"{"tribunal":"history"}"#,
            r#"{"path":"raft/1"}"#,
            "/srv/tribunal: raft/1 is up",
        ] {
            assert_eq!(parsed(line), [""; 0], "{line}");
        }
    }

    #[test]
    fn errors_name_their_cause() {
        for (line, cause) in [
            ("{'tribunal': 'raft/1'}", "not valid JSON (column 2)"),
            (r#"{"msg":"{\"tribunal\":\"raft/1\"}"}"#, "inside a string"),
            (r#"{"Tribunal":"raft/1"}"#, "did you mean `tribunal`"),
            (r#"{"tribunl": "zab/1"}"#, "did you mean `tribunal`"),
            (r#"{"tribunal":"raft/2"}"#, "reads `raft/1`"),
            (r#"{"tribunal":"Raft/1"}"#, "unknown protocol `Raft`"),
            (
                r#"{"tribunal":"raft/1","event":"learn"}"#,
                "raft has no event `learn`",
            ),
            (
                r#"{"tribunal":"raft/1","event":"commit","index":-1}"#,
                "`index` is -1",
            ),
            (
                r#"{"tribunal":"raft/1","event":"apply","index":1}"#,
                "`value` is missing",
            ),
            (
                r#"{"tribunal":"raft/1","event":"append","index":1,"term":1,"vaule":1}"#,
                "unknown field `vaule`",
            ),
            (
                r#"{"tribunal":"paxos/1","event":"accept","slot":1,"ballot":1,"val":1}"#,
                "did you mean `value`",
            ),
            (
                r#"{"tribunal":"raft/1","event":"progress","term":1,"follower":2,"match_index":0,"nextIndex":1}"#,
                "did you mean `next_index`",
            ),
            (
                r#"{"tribunal":"raft/1","event":"start","gruop":1}"#,
                "did you mean `group`",
            ),
        ] {
            assert!(parsed(line)[0].contains(cause), "{:?}", parsed(line));
        }
    }
}
