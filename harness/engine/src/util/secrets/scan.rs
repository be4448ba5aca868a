//! Finds the secrets in a text by their form, or by the name in front of them.
//!
//! ```text
//! postgres://app:hunter2@db/shop?sslpassword=abcd     --api-key abcd     "token": "abcd"
//!                ^^^^^^^                     ^^^^               ^^^^               ^^^^
//! ```

use std::ops::Range;

use super::is_reference;

/// The ends of the words that make a name that of a secret, as in `PGPASSWORD`.
const SECRET_ENDINGS: [&str; 18] = [
    "accesskey",
    "apikey",
    "authkey",
    "authorization",
    "cookie",
    "credential",
    "credentials",
    "licensekey",
    "masterauth",
    "masterkey",
    "passphrase",
    "passwd",
    "password",
    "privatekey",
    "requirepass",
    "secret",
    "secretkey",
    "token",
];

/// Short forms, as in `dbpass`, and the ordinary words that end like them.
const SHORT_ENDINGS: [&str; 3] = ["pass", "pw", "pwd"];
const ORDINARY_WORDS: [&str; 4] = ["bypass", "compass", "multipass", "oldpwd"];

/// These count only as whole words, unlike in `monkey`.
const SECRET_WORDS: [&str; 2] = ["auth", "key"];

/// The words that make a following `key` one of a store, as in `sort_key`.
const KINDS_OF_KEYS: [&str; 10] = [
    "cache",
    "foreign",
    "hash",
    "lock",
    "partition",
    "per",
    "primary",
    "routing",
    "shard",
    "sort",
];

/// The last words of names that only say something about a secret, as in `password_file` and `key_count`.
const PUBLIC_ENDINGS: [&str; 18] = [
    "bits", "bytes", "count", "dir", "file", "format", "length", "method", "mode", "ms", "name",
    "path", "prefix", "size", "space", "timeout", "ttl", "type",
];

/// Values that are settings, whatever their name.
const SWITCHES: [&str; 7] = ["false", "no", "none", "off", "on", "true", "yes"];

/// The words in front of the credentials in a header of HTTP.
const SCHEMES: [&str; 3] = ["Basic ", "Bearer ", "Token "];

/// The longest URL that is examined, so that a scan takes linear time.
const URL_BYTES_MAX: usize = 4096;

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

/// Splits `dbPassword` and `DB_PASSWORD` into `db` and `password`.
fn words(name: &str) -> Vec<String> {
    let mut spaced = String::new();
    let mut follows_lowercase = false;
    for letter in name.chars() {
        if follows_lowercase && letter.is_ascii_uppercase() {
            spaced.push(' ');
        }
        spaced.push(letter.to_ascii_lowercase());
        follows_lowercase = letter.is_ascii_lowercase();
    }

    let words = spaced.split(|it: char| !it.is_ascii_alphabetic());
    Vec::from_iter(words.filter(|it| !it.is_empty()).map(str::to_owned))
}

pub(super) fn is_secret_name(name: &str) -> bool {
    let words = words(name);
    let previous = [""].into_iter().chain(words.iter().map(String::as_str));
    let is_secret = |(previous, word): (&str, &String)| {
        let mut endings = SECRET_ENDINGS.iter().chain(&SHORT_ENDINGS);
        SECRET_WORDS.contains(&&**word) && !KINDS_OF_KEYS.contains(&previous)
            || endings.any(|it| word.ends_with(it)) && !ORDINARY_WORDS.contains(&&**word)
    };
    previous.zip(&words).any(is_secret)
        && words
            .last()
            .is_none_or(|it| !PUBLIC_ENDINGS.contains(&&**it))
}

/// Lists the parameters and variables that a file puts where a secret belongs: `login` in `PASSWORD = "{login}"`.
pub(super) fn secret_placeholders(text: &str) -> Vec<&str> {
    // With each placeholder in the form of a plain value, the usual rules find it.
    let plain = text.replace("${", "((").replace('{', "(").replace('}', ")");
    let places = all(&plain, Syntax::Lines)
        .into_iter()
        .map(|it| &text[it.place]);
    let names = places.filter_map(|it| {
        it.trim_start_matches('$')
            .strip_prefix('{')?
            .strip_suffix('}')
    });
    names
        .filter_map(|it| it.split([':', '?', '-']).next())
        .collect()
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

/// Returns whether the value of a secret's name is worth hiding.
pub(super) fn is_secret_value(value: &str) -> bool {
    let is_small_number = value.len() <= 3 && value.bytes().all(|it| it.is_ascii_digit());
    !is_placeholder(value)
        && !is_small_number
        && !SWITCHES.iter().any(|it| value.eq_ignore_ascii_case(it))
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

/// Returns the value that follows a secret's name, as a range in `after`. `before` is the text in front of the name.
fn value_after(before: &str, name: &str, after: &str, syntax: Syntax) -> Option<Range<usize>> {
    let blanks = [' ', '\t'];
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
        return is_secret_value(value.trim()).then_some(1..1 + value.len());
    } else if let Some(rest) = spaced.strip_prefix(['=', ':']) {
        (rest.trim_start_matches(blanks), is_first)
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
    (!is_code && !is_variable && is_secret_value(&rest[..length])).then_some(start..start + length)
}

/// Finds the values that follow the names of secrets.
fn after_names(text: &str, syntax: Syntax) -> Vec<Found<'_>> {
    let (mut found, mut next) = (Vec::new(), 0);
    while let Some(start) = text[next..].find(is_in_name).map(|it| next + it) {
        let length = text[start..].find(|it| !is_in_name(it));
        next = length.map_or(text.len(), |it| start + it);

        let name = &text[start..next];
        if is_secret_name(name)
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
    found.extend(after_names(text, syntax));
    found.sort_by_key(|it| it.place.start);

    let mut end = 0;
    found.retain(|it| {
        let is_apart = it.place.start >= end;
        end = if is_apart { it.place.end } else { end };
        is_apart
    });
    found
}
