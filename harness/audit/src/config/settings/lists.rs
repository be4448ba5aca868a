//! Lists of nodes in placeholders.
//!
//! For example, `{peers as {index+1}=ADDRESS sep ';'}` is `1=10.0.0.1:7001;3=10.0.0.3:7001` at n2. The argument
//! `{peers as --peer PORT...}` becomes four arguments.

use strsim::damerau_levenshtein;

use crate::config::limits::{Expansion, check_placeholder};
use crate::config::placeholders::{AS, Piece, SEPARATOR, SPREAD, pieces};

/// The words of a pattern.
pub(super) const ADDRESS: &str = "ADDRESS";
pub(super) const NODE: &str = "NODE";
pub(super) const HOST: &str = "HOST";
pub(super) const PORT: &str = "PORT";
const WORDS: [&str; 4] = [ADDRESS, NODE, HOST, PORT];

/// Words that people may write instead.
const OTHER_WORDS: [&str; 5] = ["HOSTNAME", "INDEX", "IP", "NAME", "SERVER"];

/// Separates the arguments of a spread list. No argument can contain it.
pub(super) const NEXT_ARGUMENT: &str = "\0";

/// The way in which a list is written.
pub(super) struct ListForm<'a> {
    pattern: &'a str,
    pub(super) separator: String,
}

impl<'a> ListForm<'a> {
    /// Splits a placeholder into its name and its form.
    pub(super) fn parse(placeholder: &'a str) -> Result<(&'a str, Self), String> {
        check_placeholder(placeholder)?;

        let spread = placeholder.strip_suffix(SPREAD);
        let last = placeholder.rsplit_once(SEPARATOR);
        // A nested list may have a separator too.
        let own = last.filter(|(rest, _)| rest.matches('{').count() == rest.matches('}').count());
        let (rest, separator) = match (own, spread) {
            (Some((rest, quoted)), _) => (rest, unquoted(quoted).ok_or_else(|| {
                format!("{{{placeholder}}} must end with its separator in quotes, as in {{all as ADDRESS sep ';'}}")
            })?),
            (None, Some(rest)) => (rest.trim_end(), NEXT_ARGUMENT.to_owned()),
            (None, None) => (placeholder, ",".to_owned()),
        };

        let is_list = matches!(
            rest.split(['.', ' ']).next(),
            Some("all" | "peers" | "hosts" | "members")
        );
        if rest != placeholder && !is_list {
            return Err(format!(
                "{{{rest}}} is not a list; only {{all}}, {{peers}}, {{hosts}} and {{members}} take `sep` or `...`"
            ));
        }

        let (name, pattern) = rest.split_once(AS).unwrap_or((rest, ADDRESS));
        check_pattern(rest, pattern)?;
        Ok((name, Self { pattern, separator }))
    }

    pub(super) fn is_spread(&self) -> bool {
        self.separator == NEXT_ARGUMENT
    }

    /// Fills in the pattern for one node. `value` returns the value of a word or a placeholder.
    pub(super) fn item(
        &self,
        value: impl Fn(&str) -> Result<String, String>,
    ) -> Result<String, String> {
        let (mut item, mut expansion) = (String::new(), Expansion::default());
        for token in tokens(self.pattern) {
            match token {
                Piece::Placeholder(name) => item += &expansion.add(value(name)?)?,
                Piece::Literal(" ") if self.is_spread() => item += NEXT_ARGUMENT,
                // These two count even within a longer word.
                Piece::Literal(text) => {
                    item += &text
                        .replace(NODE, &value(NODE)?)
                        .replace(ADDRESS, &value(ADDRESS)?);
                }
            }
        }
        Ok(item)
    }
}

fn unquoted(text: &str) -> Option<String> {
    let quote = text.chars().next().filter(|it| ['\'', '"'].contains(it))?;
    let inside = text[1..].strip_suffix(quote)?;
    Some(inside.replace("\\n", "\n").replace("\\t", "\t"))
}

/// Splits a pattern into placeholders, words and single other characters. The [`WORDS`] count as placeholders.
fn tokens(pattern: &str) -> Vec<Piece<'_>> {
    let mut tokens = Vec::new();
    for piece in pieces(pattern) {
        let Piece::Literal(mut rest) = piece else {
            tokens.push(piece);
            continue;
        };

        while let Some(first) = rest.chars().next() {
            let end = rest.find(|it: char| !it.is_ascii_alphanumeric());
            let (word, after) = rest.split_at(end.unwrap_or(rest.len()).max(first.len_utf8()));
            tokens.push(if WORDS.contains(&word) {
                Piece::Placeholder(word)
            } else {
                Piece::Literal(word)
            });
            rest = after;
        }
    }
    tokens
}

/// Refuses a pattern with a misspelt word, or with nothing to fill in.
fn check_pattern(placeholder: &str, pattern: &str) -> Result<(), String> {
    let is_meant = |word: &str| {
        let is_near = |ours| word.len() > 3 && damerau_levenshtein(word, ours) <= 2;
        OTHER_WORDS.contains(&word) || is_near(ADDRESS) || is_near(NODE)
    };
    let tokens = tokens(pattern);
    let unknown = tokens
        .iter()
        .find(|it| matches!(it, Piece::Literal(word) if is_meant(word)));

    let what = if let Some(Piece::Literal(word)) = unknown {
        format!("unknown word `{word}` in {{{placeholder}}}")
    } else if tokens.iter().all(|it| matches!(it, Piece::Literal(_))) {
        format!("{{{placeholder}}} is the same for every node")
    } else {
        return Ok(());
    };
    Err(format!(
        "{what}; use NODE, ADDRESS, HOST, PORT, or a placeholder such as {{index+1}}"
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn mistakes_in_the_form_of_a_list_are_refused() {
        ListForm::parse("all as SASL_PLAINTEXT://ADDRESS").unwrap();

        for (placeholder, part) in [
            ("all as rabbit@IP", "unknown word `IP`"),
            ("all as INDEX=ADDRESS", "such as {index+1}"),
            ("all as http://ADRESS", "unknown word `ADRESS`"),
            ("all as node=http://address", "is the same for every node"),
            ("all sep ;", "in quotes"),
            ("all sep ';'...", "must end with"),
            ("port sep ';'", "is not a list"),
        ] {
            let error = ListForm::parse(placeholder).err().unwrap();
            assert!(error.contains(part), "{error}");
        }
    }
}
