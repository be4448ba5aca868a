//! Fills in the placeholders of a request. For the operation `{"f":"cas","key":"x","value":[3,4]}`:
//!
//! | text | becomes |
//! |---|---|
//! | `/keys/{key}` | `/keys/x` |
//! | `{old}`, as a whole string of a JSON body | the number `3` |
//! | `{new as text}` | the string `"4"` |
//! | `{key as base64}` | `eA==` |
//! | `{key as number}` | `33` |
//! | `{reads is stale}` | `true` if the parameter `reads` has that value |

use std::collections::BTreeMap;

use base64::prelude::{BASE64_STANDARD, Engine};
use serde_json::Value as Json;
use tribunal_histories::Value;

use crate::config::error::{CommandLine, Text};
use crate::config::placeholders::{KEY_AS_NUMBER, replace_placeholders};
use crate::config::tables::client::OperationTable;
use crate::output::shown;

/// A request as the subject file describes it.
pub(super) struct Template<'a> {
    pub(super) words: &'a CommandLine,
    pub(super) headers: &'a BTreeMap<String, Text>,
    pub(super) body: &'a Value,
    pub(super) is_form: bool,
}

impl<'a> Template<'a> {
    pub(super) fn of(operation: &'a OperationTable) -> Self {
        Self {
            words: &operation.request,
            headers: &operation.headers,
            body: operation.content(),
            is_form: !operation.form.is_nil(),
        }
    }

    /// Returns its words and its body, separated by spaces.
    pub(super) fn line(&self, placeholders: &Placeholders<'_>) -> Result<String, String> {
        let mut words = Vec::new();
        for word in self.words.get_ref() {
            words.push(placeholders.fill(word.get_ref())?);
        }
        if !self.body.is_nil() {
            words.push(placeholders.fill_json(self.body)?.to_string());
        }
        Ok(words.join(" "))
    }

    /// Returns the request for a message. Headers are left out, because they may hold secrets.
    pub(super) fn describe(&self, placeholders: &Placeholders<'_>) -> Option<String> {
        Some(shown(&self.line(placeholders).ok()?))
    }
}

/// The values of the placeholders for one operation.
pub(super) struct Placeholders<'a> {
    pub(super) call: &'a Json,
    /// The name of the workload, which is the key of operations that have none.
    pub(super) workload: &'a str,
    /// The names of the subject file's placeholders, each followed by its value.
    pub(super) variables: &'a [String],
}

impl Placeholders<'_> {
    pub(super) fn fill(&self, text: &str) -> Result<String, String> {
        replace_placeholders(text, &mut |name| self.text(name))
    }

    /// Returns the value of a placeholder as text.
    pub(super) fn text(&self, placeholder: &str) -> Result<String, String> {
        Ok(match self.value(placeholder)? {
            Json::String(text) => text,
            other => other.to_string(),
        })
    }

    /// Fills in a JSON body. A string that is a single placeholder takes the type of its value.
    pub(super) fn fill_json(&self, template: &Value) -> Result<Json, String> {
        Ok(match template {
            Value::Text(text) => {
                let inside = text
                    .strip_prefix('{')
                    .and_then(|rest| rest.strip_suffix('}'));
                match inside.filter(|name| !name.contains(['{', '}'])) {
                    Some(name) => self.value(name)?,
                    None => self.fill(text)?.into(),
                }
            }
            Value::List(items) => {
                let filled = items.iter().map(|item| self.fill_json(item));
                filled.collect::<Result<_, _>>()?
            }
            Value::Map(fields) => {
                let mut filled = serde_json::Map::new();
                for (name, field) in fields.iter() {
                    let name = self.fill(name.as_name().unwrap_or_default())?;
                    filled.insert(name, self.fill_json(field)?);
                }
                filled.into()
            }
            scalar => {
                serde_json::from_str(&scalar.to_string()).map_err(|error| error.to_string())?
            }
        })
    }

    fn value(&self, placeholder: &str) -> Result<Json, String> {
        if let Some([_, value]) = self.variables.chunks(2).find(|pair| pair[0] == placeholder) {
            return Ok(value.as_str().into());
        }
        if let Some((name, wanted)) = placeholder.split_once(" is ") {
            return Ok((self.text(name)? == wanted).into());
        }
        if placeholder == KEY_AS_NUMBER {
            return number_of(&self.call["key"]);
        }
        if let Some((name, encoding)) = placeholder.split_once(" as ") {
            let text = self.text(name)?;
            return Ok(match encoding {
                "base64" => BASE64_STANDARD.encode(text).into(),
                _ => text.into(),
            });
        }

        let pointer = match placeholder {
            "key" if self.call["key"].is_null() => return Ok(self.workload.into()),
            "old" => "/value/0".to_owned(),
            "new" => "/value/1".to_owned(),
            name => format!("/{}", name.replace('.', "/")),
        };
        let missing = || format!("the operation has no {{{placeholder}}}: {}", self.call);
        self.call.pointer(&pointer).cloned().ok_or_else(missing)
    }
}

/// Returns the integer for a key of a built-in workload. These keys are all integers, or all short names such as `x` and
/// `w12`, which are read as numerals in base 36.
fn number_of(key: &Json) -> Result<Json, String> {
    match key {
        Json::Null => Ok(0.into()),
        Json::String(name) => {
            let number = u64::from_str_radix(name, 36);
            number
                .map(Json::from)
                .map_err(|why| format!("{key} has no number: {why}"))
        }
        _ => Ok(key.clone()),
    }
}
