//! A server's reply, and the paths that select a part of it.
//!
//! In `{"kvs":[{"value":"Mw=="}]}`, the path `reply.kvs?.0.value as base64` selects 3. In `{}` it selects null,
//! because the question mark allows `kvs` to be missing. In `VALUE 3`, the path `reply ~ VALUE (.*)` selects 3.

use base64::prelude::{BASE64_STANDARD, Engine};
use regex_lite::Regex;
use serde_json::Value as Json;

use crate::output::shown;

/// The beginning of the error for a path that selects nothing. Histories store it.
pub(crate) const MISSING_PART: &str = "the reply has no";

/// The placeholder that the `result` of an operation may have.
pub(crate) const KEY: &str = "{key}";

const HEADERS: &str = "headers";
const EQUALS: &str = " == ";
const MATCHES: &str = " ~ ";

pub(crate) enum Reply {
    Success(Json),
    /// An HTTP status other than 2xx with its body, or an error of Redis.
    Error(String),
}

/// Reads the body of a reply as JSON, or else as text.
pub(crate) fn parse_body(text: &str) -> Json {
    serde_json::from_str(text).unwrap_or_else(|_| text.into())
}

/// Returns a string without its quotes, and anything else as JSON.
pub(crate) fn text_of(part: &Json) -> String {
    part.as_str()
        .map_or_else(|| part.to_string(), str::to_owned)
}

pub(crate) struct ReplyPath<'a> {
    /// The fields and indexes after `reply`, each with a dot before it.
    steps: &'a str,
    is_base64: bool,
    /// The pattern whose first group is taken from the selected text.
    pattern: Option<Regex>,
    /// True if it begins with `headers` instead, as in `headers.etag`.
    pub(crate) is_of_headers: bool,
}

/// A condition on a reply: `reply.is_leader`, `reply.0 == master`, `reply.leader == reply.id`, or `reply ~ ^OK`.
pub(crate) struct Condition<'a> {
    pub(crate) path: ReplyPath<'a>,
    test: Test<'a>,
}

enum Test<'a> {
    IsSet,
    Equals(&'a str),
    EqualsPart(ReplyPath<'a>),
    Matches(Regex),
}

impl<'a> Condition<'a> {
    /// Returns whether an entry of a list such as `definite` is a condition, and not a part of a message.
    pub(crate) fn is_comparison(text: &str) -> bool {
        text.starts_with("reply") && (text.contains(EQUALS) || text.contains(MATCHES))
    }

    pub(crate) fn parse(text: &'a str) -> Result<Self, String> {
        Self::parse_with(text, ReplyPath::parse)
    }

    /// Parses a condition on the body or the headers of a reply.
    pub(crate) fn parse_with_headers(text: &'a str) -> Result<Self, String> {
        Self::parse_with(text, ReplyPath::parse_with_headers)
    }

    fn parse_with(
        text: &'a str,
        parse_path: fn(&'a str) -> Result<ReplyPath<'a>, String>,
    ) -> Result<Self, String> {
        let (path, other) = split(text, EQUALS);
        let mut path = parse_path(path)?;
        let test = match other {
            Some(other) if other.starts_with("reply") => Test::EqualsPart(ReplyPath::parse(other)?),
            Some(other) => Test::Equals(other),
            None => path.pattern.take().map_or(Test::IsSet, Test::Matches),
        };
        Ok(Self { path, test })
    }

    /// Returns whether it is only a path.
    pub(crate) fn is_flag(&self) -> bool {
        matches!(self.test, Test::IsSet)
    }

    pub(crate) fn holds(&self, reply: &Json) -> Result<bool, String> {
        self.accepts(&self.path.select(reply)?, reply)
    }

    /// Returns whether it holds for the part that its path has selected.
    pub(crate) fn accepts(&self, part: &Json, reply: &Json) -> Result<bool, String> {
        Ok(match &self.test {
            Test::IsSet => is_set(part),
            Test::Equals(other) => part == other || *part == parse_body(other),
            Test::EqualsPart(other) => !part.is_null() && *part == other.select(reply)?,
            Test::Matches(pattern) => !part.is_null() && pattern.is_match(&text_of(part)),
        })
    }
}

fn split<'a>(text: &'a str, operator: &str) -> (&'a str, Option<&'a str>) {
    text.split_once(operator)
        .map_or((text, None), |(left, right)| (left, Some(right)))
}

/// Returns the first group of a pattern that has matched, or the whole match if it has no groups.
fn extract(pattern: &Regex, part: &Json) -> Result<Json, String> {
    let text = text_of(part);
    let missing = || format!("{MISSING_PART} match for `{pattern}`: {}", shown(&text));
    let groups = pattern.captures(&text).ok_or_else(missing)?;

    let found = groups
        .iter()
        .skip(usize::from(groups.len() > 1))
        .flatten()
        .next();
    Ok(found.map_or(Json::Null, |it| parse_body(it.as_str())))
}

/// Returns whether a part of a reply means yes.
pub(crate) fn is_set(flag: &Json) -> bool {
    !(flag.is_null() || flag == false || flag == 0)
}

/// Follows the steps of a path from a part of a reply. `*` continues with each item of a list.
fn follow(steps: &[&str], part: &Json, reply: &Json) -> Result<Json, String> {
    let Some((step, rest)) = steps.split_first() else {
        return Ok(part.clone());
    };

    let name = step.trim_end_matches('?');
    let next = match (part, name.parse::<usize>()) {
        (Json::Array(items), _) if name == "*" => {
            return items.iter().map(|item| follow(rest, item, reply)).collect();
        }
        (Json::Array(items), Ok(index)) => items.get(index),
        _ => part.get(name),
    };
    match next {
        None | Some(Json::Null) if *step != name => Ok(Json::Null),
        Some(next) => follow(rest, next, reply),
        None => {
            let reply = shown(&reply.to_string());
            Err(format!(
                "{MISSING_PART} `{name}` (write `{name}?` if it may be missing): {reply}"
            ))
        }
    }
}

impl<'a> ReplyPath<'a> {
    pub(crate) fn parse(text: &'a str) -> Result<Self, String> {
        Self::parse_after("reply", text)
    }

    /// Parses a path into the body or the headers of a reply.
    pub(crate) fn parse_with_headers(text: &'a str) -> Result<Self, String> {
        if !text.starts_with(HEADERS) {
            return Self::parse(text);
        }
        if split(text, MATCHES).0.contains(char::is_uppercase) {
            return Err(format!(
                "write the name of a header in lower case: `{}`",
                text.to_lowercase()
            ));
        }
        Self::parse_after(HEADERS, text)
    }

    fn parse_after(root: &str, text: &'a str) -> Result<Self, String> {
        let encoded = text.strip_suffix(" as base64");
        let (path, pattern) = split(encoded.unwrap_or(text), MATCHES);
        let pattern = pattern.map(Regex::new).transpose();
        let pattern =
            pattern.map_err(|why| format!("cannot parse the pattern in `{text}`: {why}"))?;

        let steps = path.strip_prefix(root);
        let is_path = |steps: &&str| {
            let has_dots = steps.is_empty() || steps.starts_with('.');
            has_dots && !steps.contains([' ', '['])
        };
        let steps = steps.filter(is_path).ok_or_else(|| {
            format!(
                "cannot parse `{text}`; expected a path such as `reply`, `reply.value`, `reply.items?.0 as base64` or `reply ~ VALUE (.*)`"
            )
        })?;
        if steps.contains('{') {
            return Err(format!(
                "cannot fill in `{text}`; the only placeholder in a path is `{KEY}`, in the `result` of an operation"
            ));
        }

        Ok(Self {
            steps,
            pattern,
            is_base64: encoded.is_some(),
            is_of_headers: root == HEADERS,
        })
    }

    /// Returns the selected part of a reply. Strings that are integers become numbers.
    pub(crate) fn select(&self, reply: &Json) -> Result<Json, String> {
        let steps = Vec::from_iter(self.steps.split('.').skip(1));
        let mut part = follow(&steps, reply, reply)?;
        if let Some(pattern) = self.pattern.as_ref().filter(|_| !part.is_null()) {
            part = extract(pattern, &part)?;
        }
        self.decode(&mut part)?;
        Ok(part)
    }

    fn decode(&self, value: &mut Json) -> Result<(), String> {
        match value {
            Json::String(text) => {
                if self.is_base64 {
                    let bytes = BASE64_STANDARD.decode(text.as_bytes());
                    let bytes = bytes.map_err(|_| format!("`{}` is not base64", shown(text)))?;
                    *text = String::from_utf8_lossy(&bytes).into_owned();
                }
                // "007" and "7" are different identifiers.
                if let Ok(number) = text.parse::<i64>()
                    && number.to_string() == *text
                {
                    *value = number.into();
                }
                Ok(())
            }
            Json::Array(items) => items.iter_mut().try_for_each(|item| self.decode(item)),
            Json::Object(fields) => fields.values_mut().try_for_each(|field| self.decode(field)),
            _ => Ok(()),
        }
    }
}
