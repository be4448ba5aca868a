//! Finds the secrets in a text by their form, or by the name in front of them.
//!
//! ```text
//! postgres://app:hunter2@db/shop?sslpassword=abcd     --api-key abcd     "token": "abcd"
//!                ^^^^^^^                     ^^^^               ^^^^               ^^^^
//! ```

use std::ops::Range;

use super::is_reference;
use super::names::Secrecy;

/// The words in front of the credentials in a header of HTTP.
const SCHEMES: [&str; 3] = ["Basic ", "Bearer ", "Token "];

/// The longest URL that is examined, so that a scan takes linear time.
const URL_BYTES_MAX: usize = 4096;

/// The longest words in front of `PRIVATE KEY`, as in `-----END ENCRYPTED PRIVATE KEY-----`.
const PEM_LABEL_BYTES_MAX: usize = 16;

/// The kind of text, which decides where a value ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Syntax {
    /// A single argument or value.
    Word,
    /// Lines of a file or of a report.
    Lines,
}

/// A secret, with the name that it has in the text. The password of a URL has none.
#[derive(Debug)]
pub(super) struct Found<'a> {
    pub(super) name: Option<&'a str>,
    pub(super) place: Range<usize>,
}

/// Returns whether a value stands for another one, or is hidden already.
fn is_placeholder(value: &str) -> bool {
    let is_name = |text: &str| {
        text.chars()
            .all(|it| it.is_alphanumeric() || "_.".contains(it))
    };
    let braced = value.trim_start_matches('$').strip_prefix('{');
    value.is_empty()
        || value == super::HIDDEN
        || is_reference(value)
        || braced
            .and_then(|it| it.strip_suffix('}'))
            .is_some_and(is_name)
}

/// Returns whether a value with a name or a place of this secrecy is worth hiding.
pub(super) fn is_secret_value(secrecy: Secrecy, value: &str) -> bool {
    !is_placeholder(value) && secrecy.covers(value)
}

/// Finds the private keys in PEM, between their first and last lines.
fn in_pem(text: &str) -> impl Iterator<Item = Found<'_>> {
    const END: &str = "-----END";
    let mut done = 0;

    text.match_indices("PRIVATE KEY-----")
        .filter_map(move |(at, line)| {
            let start = (at >= done).then_some(at + line.len())?;
            let length = text[start..].find(END).unwrap_or(text.len() - start);
            let key = text[start..start + length].trim();
            let start = start + text[start..].find(key)?;
            // The last line ends like the first.
            done = start + key.len() + END.len() + PEM_LABEL_BYTES_MAX;
            (!is_placeholder(key)).then(|| Found {
                name: None,
                place: start..start + key.len(),
            })
        })
}

/// Finds the passwords of URLs. People often forget to escape `@`, `/` or `?` in them.
pub(super) fn in_urls(text: &str, syntax: Syntax) -> impl Iterator<Item = Found<'_>> {
    let ends_url =
        move |it: char| it.is_whitespace() || syntax == Syntax::Lines && "\"<>".contains(it);

    text.match_indices("://").filter_map(move |(at, scheme)| {
        let start = at + scheme.len();
        let rest = &text[start..text.floor_char_boundary(start + URL_BYTES_MAX)];
        let url = rest.split(ends_url).next()?.split("://").next()?;

        let (user, after) = url.split_once(':')?;
        let (password, _) = after.rsplit_once('@')?;
        // In `http://host:80/to?a@b`, the colon belongs to a port.
        let (port, _) = password.split_once(['/', '?', ',']).unwrap_or_default();
        let has_port = port.parse::<u16>().is_ok() || port.starts_with('{') && port.ends_with('}');
        let is_login = !user.contains(['/', '?', '[']) && !has_port;

        let start = start + user.len() + 1;
        (is_login && !is_placeholder(password)).then(|| Found {
            name: None,
            place: start..start + password.len(),
        })
    })
}

/// Finds the passwords of Go's `user:password@tcp(host)/database`.
fn in_go_logins(text: &str) -> impl Iterator<Item = Found<'_>> {
    let ends = text
        .match_indices("@tcp(")
        .chain(text.match_indices("@unix("));
    ends.filter_map(|(end, _)| {
        let before = &text[text.ceil_char_boundary(end.saturating_sub(URL_BYTES_MAX))..end];
        let login = before.rsplit([' ', '\n', '"', '\'']).next()?;
        let (_, password) = login.split_once(':')?;
        (!is_placeholder(password)).then(|| Found {
            name: None,
            place: end - password.len()..end,
        })
    })
}

fn is_in_name(letter: char) -> bool {
    letter.is_ascii_alphanumeric() || "_-".contains(letter)
}

/// Skips the header of a block scalar of YAML, such as `|-`, if a value begins with one.
fn in_block(value: &str) -> &str {
    let header = value.strip_prefix(['|', '>']);
    let block = header.map(|it| it.trim_start_matches(['+', '-', ' ', '\r']));
    block
        .filter(|it| it.starts_with('\n'))
        .map_or(value, str::trim_start)
}

/// Returns the value that follows a secret's name, as a range in `after`. `before` is the text in front of the name.
fn value_after(before: &str, name: &str, after: &str, syntax: Syntax) -> Option<Range<usize>> {
    let blanks = [' ', '\t'];
    let is_secret = |value| is_secret_value(Secrecy::of(name), value);
    let unquoted = after.strip_prefix(['"', '\'']).unwrap_or(after);
    let spaced = unquoted.trim_start_matches(blanks);
    let is_first = before
        .trim_end_matches(blanks)
        .chars()
        .next_back()
        .is_none_or(|it| "\n\"'".contains(it));

    let (rest, is_whole_line) = if let Some(rest) = after.strip_prefix('=') {
        (rest.trim_start_matches(blanks), is_first)
    } else if name == "key" {
        // Most keys in a subject file are those of a store.
        return None;
    } else if let Some(rest) = after.strip_prefix('>').filter(|_| before.ends_with('<')) {
        let value = rest.split('<').next()?;
        return is_secret(value.trim()).then_some(1..1 + value.len());
    } else if let Some(rest) = spaced.strip_prefix(['=', ':']) {
        (in_block(rest.trim_start_matches(blanks)), is_first)
    } else if name.starts_with('-') {
        // `--password abcd`, or `"--password", "abcd"` in a list.
        let rest = spaced.trim_start_matches([',', ' ', '\n']);
        (
            Some(rest).filter(|it| it.len() < after.len() && !it.starts_with(['-', ']']))?,
            false,
        )
    } else if name.eq_ignore_ascii_case("password") && after.starts_with(" '") {
        // SQL's `WITH PASSWORD 'abcd'`.
        (spaced, false)
    } else if is_first && after.starts_with(blanks) {
        // `requirepass abcd` in a server's configuration.
        let line = spaced.split('\n').next()?.trim_end();
        ((!line.contains(' ')).then_some(spaced)?, false)
    } else {
        return None;
    };

    let quote = ["\"\"\"", "'''", "\"", "'"]
        .into_iter()
        .find(|it| rest.starts_with(it));
    let rest = &rest[quote.map_or(0, str::len)..];
    let rest = SCHEMES
        .iter()
        .find_map(|it| rest.strip_prefix(it))
        .unwrap_or(rest);

    let mut is_escaped = false;
    let mut ends = rest.char_indices().filter(|(at, letter)| {
        let was_escaped = std::mem::replace(&mut is_escaped, *letter == '\\');
        is_escaped &= !was_escaped;
        match quote {
            Some(quote) if quote.len() > 1 => rest[*at..].starts_with(quote),
            Some(quote) => !was_escaped && (quote.starts_with(*letter) || *letter == '\n'),
            None if syntax == Syntax::Word => letter.is_whitespace() || "&;".contains(*letter),
            None if is_whole_line => "\r\n\"'".contains(*letter),
            None => letter.is_whitespace() || "&;,\"'`".contains(*letter),
        }
    });
    let length = ends.next().map_or(rest.len(), |(at, _)| at);

    // In an argument, `token = next()` is the code of a script.
    let is_code = syntax == Syntax::Word && quote.is_none() && after.starts_with(" =");
    let is_variable = quote.is_none() && rest.starts_with('$');
    let start = after.len() - rest.len();
    (!is_code && !is_variable && is_secret(&rest[..length])).then_some(start..start + length)
}

/// Finds the values that follow the names of secrets.
fn after_names(text: &str, syntax: Syntax) -> Vec<Found<'_>> {
    let (mut found, mut next) = (Vec::new(), 0);
    while let Some(start) = text[next..].find(is_in_name).map(|it| next + it) {
        let length = text[start..].find(|it| !is_in_name(it));
        next = length.map_or(text.len(), |it| start + it);

        let name = &text[start..next];
        if Secrecy::of(name) > Secrecy::Ordinary
            && !text[..start].ends_with(['$', '{'])
            && let Some(value) = value_after(&text[..start], name, &text[next..], syntax)
        {
            found.push(Found {
                name: Some(name),
                place: next + value.start..next + value.end,
            });
            next += value.end;
        }
    }
    found
}

/// Finds all secrets, in the order of the text. They do not overlap.
pub(super) fn all(text: &str, syntax: Syntax) -> Vec<Found<'_>> {
    let mut found = Vec::from_iter(in_urls(text, syntax).chain(in_go_logins(text)));
    found.extend(in_pem(text).chain(after_names(text, syntax)));
    found.sort_by_key(|it| it.place.start);

    let mut end = 0;
    found.retain(|it| {
        let is_apart = it.place.start >= end;
        end = if is_apart { it.place.end } else { end };
        is_apart
    });
    found
}
