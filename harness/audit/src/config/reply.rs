//! A server's reply, and the paths that select a part of it.
//!
//! In `{"kvs":[{"value":"Mw=="}]}`, the path `reply.kvs?.0.value as base64` selects 3. In `{}` it selects null,
//! because the question mark allows `kvs` to be missing.

use base64::prelude::{BASE64_STANDARD, Engine};
use serde_json::Value as Json;

use crate::output::shown;

/// The beginning of the error for a path that selects nothing. Histories store it.
pub(crate) const MISSING_PART: &str = "the reply has no";

const HEADERS: &str = "headers";

pub(crate) enum Reply {
    Success(Json),
    /// An HTTP status other than 2xx with its body, or an error of Redis.
    Error {
        status: Option<i64>,
        message: String,
    },
}

pub(crate) struct ReplyPath<'a> {
    /// The fields and indexes after `reply`, each with a dot before it.
    steps: &'a str,
    is_base64: bool,
    /// True if it begins with `headers` instead, as in `headers.etag`.
    pub(crate) is_of_headers: bool,
}

/// A condition on a reply: `reply.is_leader`, `reply.0 == master`, or `reply.leader == reply.id`.
pub(crate) struct Condition<'a> {
    path: ReplyPath<'a>,
    other: Option<&'a str>,
}

impl<'a> Condition<'a> {
    pub(crate) fn parse(text: &'a str) -> Result<Self, String> {
        let (path, other) = text
            .split_once(" == ")
            .map_or((text, None), |(path, other)| (path, Some(other)));
        if let Some(other) = other.filter(|other| other.starts_with("reply")) {
            ReplyPath::parse(other)?;
        }
        Ok(Self {
            path: ReplyPath::parse(path)?,
            other,
        })
    }

    pub(crate) fn holds(&self, reply: &Json) -> Result<bool, String> {
        let value = self.path.select(reply)?;
        Ok(match self.other {
            None => is_set(&value),
            Some(other) if other.starts_with("reply") => {
                !value.is_null() && value == ReplyPath::parse(other)?.select(reply)?
            }
            Some(other) => {
                value == other
                    || serde_json::from_str::<Json>(other).is_ok_and(|other| other == value)
            }
        })
    }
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
        if text.contains(char::is_uppercase) {
            return Err(format!(
                "write the name of a header in lower case: `{}`",
                text.to_lowercase()
            ));
        }
        Self::parse_after(HEADERS, text)
    }

    fn parse_after(root: &str, text: &'a str) -> Result<Self, String> {
        let encoded = text.strip_suffix(" as base64");
        let steps = encoded.unwrap_or(text).strip_prefix(root);
        let is_path = |steps: &&str| {
            let has_dots = steps.is_empty() || steps.starts_with('.');
            has_dots && !steps.contains([' ', '['])
        };
        let steps = steps.filter(is_path).ok_or_else(|| {
            format!(
                "cannot parse `{text}`; expected a path such as `reply`, `reply.value` or `reply.items?.0 as base64`"
            )
        })?;
        Ok(Self {
            steps,
            is_base64: encoded.is_some(),
            is_of_headers: root == HEADERS,
        })
    }

    /// Returns the selected part of a reply. Strings that are integers become numbers.
    pub(crate) fn select(&self, reply: &Json) -> Result<Json, String> {
        let steps = Vec::from_iter(self.steps.split('.').skip(1));
        let mut part = follow(&steps, reply, reply)?;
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
