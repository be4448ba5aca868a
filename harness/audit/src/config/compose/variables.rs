//! Interpolates variables, as in `${TAG:-latest}`, and reads the files that define them.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use tribunal_engine::util::secrets;

use super::yaml::{Value, Yaml};
use crate::Sources;
use crate::config::error::ConfigError;
use crate::output::shown;

/// The most variables within each other, and the most bytes that all of them may expand to.
const DEPTH_MAX: usize = 32;
const BYTES_MAX: usize = 16 << 20;

/// The variables of a Compose file, in the order of their precedence.
#[derive(Debug, Default)]
pub(super) struct Variables {
    /// Those that the user has set on the command line.
    pub(super) given: BTreeMap<String, String>,
    /// Those of `.env`. The environment comes between the two.
    pub(super) defaults: BTreeMap<String, String>,
    /// The names that the file uses, those of them that the environment has, and those that nothing has.
    pub(super) used: BTreeSet<String>,
    pub(super) from_environment: BTreeSet<String>,
    pub(super) missing: BTreeSet<String>,
    /// The number of expansions under way, and the size of all so far.
    pub(super) depth: usize,
    pub(super) bytes: usize,
    /// The files of the subject, some of which define variables.
    pub(super) sources: Sources,
}

/// A variable in a file. One without a value is taken from the variables of the Compose file.
pub(super) type Assignment = (String, Option<String>);

/// Returns the length of the name at the start of a text.
fn name_length(text: &str) -> usize {
    if text.starts_with(|letter: char| letter.is_ascii_digit()) {
        return 0;
    }
    let end = text.find(|letter: char| !letter.is_ascii_alphanumeric() && letter != '_');
    end.unwrap_or(text.len())
}

/// Returns the position of the brace that closes a `${` before this text.
fn closing_brace(text: &str) -> Option<usize> {
    let mut depth = 0_usize;
    text.bytes().position(|byte| {
        let is_end = byte == b'}' && depth == 0;
        depth = (depth + usize::from(byte == b'{')).saturating_sub(usize::from(byte == b'}'));
        is_end
    })
}

impl Variables {
    pub(super) fn get(&mut self, name: &str) -> Option<String> {
        self.used.insert(name.to_owned());
        self.look_up(name)
            .inspect(|value| secrets::note_value(name, value))
    }

    fn look_up(&mut self, name: &str) -> Option<String> {
        if let Some(value) = self.given.get(name) {
            return Some(value.clone());
        }
        // Worlds do not inherit this variable of the shell.
        if name == "PWD" {
            return Some(std::env::current_dir().ok()?.display().to_string());
        }
        if let Ok(value) = std::env::var(name) {
            self.from_environment.insert(name.to_owned());
            return Some(value);
        }
        self.defaults.get(name).cloned()
    }

    /// Interpolates all values of a tree. Keys stay as they are.
    pub(super) fn fill(&mut self, yaml: &mut Yaml) -> Result<(), ConfigError> {
        match &mut yaml.value {
            Value::Null => {}
            Value::Scalar(text, _) => {
                *text = self
                    .interpolate(text, &[])
                    .map_err(|why| (yaml.place, why))?
            }
            Value::List(items) => items.iter_mut().try_for_each(|item| self.fill(item))?,
            Value::Map(entries) => entries.iter_mut().try_for_each(|it| self.fill(&mut it.1))?,
        }
        Ok(())
    }

    /// `earlier` has the previous lines, if the text is in a file of variables.
    fn interpolate(&mut self, text: &str, earlier: &[Assignment]) -> Result<String, String> {
        let (mut filled, mut rest) = (String::new(), text);
        while let Some((before, after)) = rest.split_once('$') {
            filled += before;
            if let Some(inside) = after.strip_prefix('{') {
                let end = closing_brace(inside);
                let end = end.ok_or_else(|| {
                    let text = shown(text);
                    format!("unclosed `${{` in `{text}`; write $$ for a literal $")
                })?;
                filled += &self.expand(&inside[..end], earlier)?;
                rest = &inside[end + 1..];
            } else if let length @ 1.. = name_length(after) {
                filled += &self.expand(&after[..length], earlier)?;
                rest = &after[length..];
            } else {
                filled.push('$');
                rest = after.strip_prefix('$').unwrap_or(after);
            }
        }
        Ok(filled + rest)
    }

    /// Evaluates an expression within the limits.
    fn expand(&mut self, expression: &str, earlier: &[Assignment]) -> Result<String, String> {
        if self.depth == DEPTH_MAX {
            return Err(format!(
                "variables are nested more than {DEPTH_MAX} deep; use fewer defaults"
            ));
        }
        self.depth += 1;
        let value = self.evaluate(expression, earlier);
        self.depth -= 1;

        self.bytes += value.as_ref().map_or(0, String::len);
        if self.bytes > BYTES_MAX {
            return Err(
                "the variables expand to more than 16 MiB; mount large values as files".to_owned(),
            );
        }
        value
    }

    /// Returns the value of an expression such as `TAG:-latest`.
    fn evaluate(&mut self, expression: &str, earlier: &[Assignment]) -> Result<String, String> {
        let (name, rest) = expression.split_at(name_length(expression));
        let invalid = || {
            let expression = shown(expression);
            format!(
                "invalid interpolation `${{{expression}}}`; expected a name, and optionally one of :- - :? ? :+ +"
            )
        };
        if name.is_empty() || rest == ":" {
            return Err(invalid());
        }

        let own = || earlier.iter().rev().find(|it| it.0 == name)?.1.clone();
        let value = self.get(name).or_else(own);
        let (value, rest) = match rest.strip_prefix(':') {
            Some(rest) => (value.filter(|value| !value.is_empty()), rest),
            None => (value, rest),
        };
        let mut letters = rest.chars();
        match (letters.next(), value) {
            (None | Some('-' | '?'), Some(value)) => Ok(value),
            (Some('-'), None) | (Some('+'), Some(_)) => self.interpolate(letters.as_str(), earlier),
            (Some('+'), None) => Ok(String::new()),
            (Some('?'), None) => {
                let why = self.interpolate(letters.as_str(), earlier)?;
                let why = if why.is_empty() {
                    why
                } else {
                    format!(" ({why})")
                };
                Err(format!(
                    "the variable {name} is required{why}; set it, or pass `--set {name}=VALUE`"
                ))
            }
            (None, None) => {
                self.missing.insert(name.to_owned());
                Ok(String::new())
            }
            _ => Err(invalid()),
        }
    }

    /// Reads files such as `.env`. Later files override earlier ones, but none overrides the defaults so far.
    pub(super) fn add_defaults(&mut self, paths: &[PathBuf]) -> Result<(), String> {
        let outer = self.defaults.clone();
        for path in paths {
            let read = self
                .read(path, false)?
                .into_iter()
                .filter(|it| !outer.contains_key(&it.0));
            self.defaults
                .extend(read.filter_map(|(name, value)| Some((name, value?))));
        }
        Ok(())
    }

    /// Reads a file of variables. If it `is_raw`, quotes and `$` have no meaning.
    pub(super) fn read(&mut self, path: &Path, is_raw: bool) -> Result<Vec<Assignment>, String> {
        let text = self
            .sources
            .read(path)
            .map_err(|error| format!("cannot read {}: {error}", path.display()))?;
        secrets::note_file(&text);
        let text = super::plain(&text);
        self.assignments(&text, is_raw).map_err(|(rest, why)| {
            let line = 1 + text[..text.len() - rest].matches('\n').count();
            format!("{}, line {line}: {why}", path.display())
        })
    }

    /// An error has the number of bytes from its line to the end of the text.
    fn assignments(&mut self, text: &str, is_raw: bool) -> Result<Vec<Assignment>, ConfigError> {
        let (mut all, mut rest) = (Vec::new(), text.trim_start());
        while !rest.is_empty() {
            let (left, (line, mut next)) =
                (rest.len(), rest.split_once('\n').unwrap_or((rest, "")));
            if !line.starts_with('#') {
                let end = line.find(['=', ':']);
                let name = line[..end.unwrap_or(line.len())].trim();
                let name = name.strip_prefix("export ").unwrap_or(name).trim_start();
                if name.is_empty() || name.contains(char::is_whitespace) {
                    return Err((left, "expected NAME=VALUE".to_owned()));
                }

                let value = match end {
                    None => None,
                    Some(end) if is_raw => Some(line[end + 1..].to_owned()),
                    Some(end) => {
                        let (value, after) = self
                            .value(&rest[end + 1..], &all)
                            .map_err(|why| (left, why))?;
                        next = after.split_once('\n').unwrap_or_default().1;
                        Some(value)
                    }
                };
                all.push((name.to_owned(), value));
            }
            rest = next.trim_start();
        }
        Ok(all)
    }

    /// Reads the value at the start of a text, and returns it with the rest. A quoted one may have several lines.
    fn value<'a>(
        &mut self,
        text: &'a str,
        earlier: &[Assignment],
    ) -> Result<(String, &'a str), String> {
        let mut letters = text.trim_start_matches([' ', '\t']).chars();
        let Some(quote @ ('"' | '\'')) = letters.next() else {
            let (line, rest) = text.split_at(text.find('\n').unwrap_or(text.len()));
            let value = line.split(" #").next().unwrap_or_default().trim();
            return Ok((self.interpolate(value, earlier)?, rest));
        };

        let (mut value, unclosed) = (String::new(), || format!("the closing {quote} is missing"));
        loop {
            match letters.next().ok_or_else(unclosed)? {
                '\'' if quote == '\'' => return Ok((value, letters.as_str())),
                '"' if quote == '"' => {
                    return Ok((self.interpolate(&value, earlier)?, letters.as_str()));
                }
                '\\' => match (letters.next().ok_or_else(unclosed)?, quote) {
                    (letter, _) if letter == quote => value.push(letter),
                    ('n', '"') => value.push('\n'),
                    ('r', '"') => value.push('\r'),
                    ('t', '"') => value.push('\t'),
                    ('\\', '"') => value.push('\\'),
                    ('$', '"') => value += "$$",
                    (letter, _) => value.extend(['\\', letter]),
                },
                letter => value.push(letter),
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn variables() -> Variables {
        let given = [("V_SET", "1"), ("V_EMPTY", "")]
            .map(|(name, value)| (name.to_owned(), value.to_owned()));
        Variables {
            given: given.into(),
            ..Variables::default()
        }
    }

    #[test]
    fn each_form_of_interpolation_is_expanded() {
        for (text, filled) in [
            ("$V_SET.${V_SET}0 $V_NONE", "1.10 "),
            ("${V_EMPTY:-a} ${V_EMPTY-a} ${V_NONE-a}", "a  a"),
            ("${V_SET:+a} ${V_EMPTY:+a} ${V_EMPTY+a}", "a  a"),
            ("${V_NONE:-${V_EMPTY:-{x}}}!", "{x}!"),
            ("$$V_SET $1 a$ ${V_EMPTY?no}", "$V_SET $1 a$ "),
        ] {
            assert_eq!(
                variables().interpolate(text, &[]).unwrap(),
                filled,
                "{text}"
            );
        }
        for (text, why) in [
            ("${V_EMPTY:?no}", "required (no)"),
            ("${V_SET/a/b}", "invalid"),
            ("${V_SET", "unclosed"),
        ] {
            assert!(
                variables()
                    .interpolate(text, &[])
                    .unwrap_err()
                    .contains(why),
                "{text}"
            );
        }
    }

    #[test]
    fn variables_cannot_nest_or_grow_without_end() {
        let nested = |depth| {
            variables().interpolate(
                &format!("{}x{}", "${V_NONE:-".repeat(depth), "}".repeat(depth)),
                &[],
            )
        };
        assert_eq!(nested(DEPTH_MAX).unwrap(), "x");
        assert!(nested(10_000).unwrap_err().contains("nested"));

        let doubling = format!("V_A=x\n{}", "V_A=$V_A$V_A\n".repeat(60));
        assert!(
            variables()
                .assignments(&doubling, false)
                .unwrap_err()
                .1
                .contains("16 MiB")
        );
    }

    #[test]
    fn files_have_quotes_comments_and_escapes() {
        let text = "# a\nV_A=x # b\nexport B=x#y\nC=\"$V_A\\t# \\\"\n\\$\" # c\nD='it\\'s $V_A\\t'\nE=\nF\n";
        let read = variables().assignments(text, false).unwrap();
        let values: Vec<_> = read.iter().map(|(_, value)| value.as_deref()).collect();
        let expected = [
            Some("x"),
            Some("x#y"),
            Some("x\t# \"\n$"),
            Some("it's $V_A\\t"),
            Some(""),
            None,
        ];
        assert_eq!(values, expected);
        assert_eq!(read[1].0, "B");
        assert_eq!(
            variables().assignments("A='$B'", true).unwrap()[0]
                .1
                .as_deref(),
            Some("'$B'")
        );
    }
}
