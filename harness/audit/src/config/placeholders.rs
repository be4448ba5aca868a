//! The syntax and names of placeholders, and suggestions for unknown names: `{lisen}` probably means `{listen}`, and
//! `{ip}` means `{host}`.

use tribunal_engine::util::spelling;

use super::limits::{Expansion, check_nesting};

/// The placeholders, as they are listed in messages.
pub(super) const NAMES: &str = "{node}, {index}, {nodes}, {seed}, {workload}, {here}, {data}, {host}, {hosts}, {listen}, {port}, {peers}, {all}";

pub(super) const LITERAL_BRACES: &str = "write {{ and }} for literal braces";

/// Replaces each placeholder in a text by what a function returns for its name.
pub(crate) fn replace_placeholders(
    text: &str,
    value: &mut dyn FnMut(&str) -> Result<String, String>,
) -> Result<String, String> {
    check_nesting(text)?;

    let (mut filled, mut expansion) = (String::new(), Expansion::default());
    let mut rest = text;
    while let Some(place) = rest.find(['{', '}']) {
        filled.push_str(&rest[..place]);
        rest = &rest[place..];
        // `{{` stands for a single brace, as in Rust's format strings.
        if let Some(after) = rest.strip_prefix("{{").or_else(|| rest.strip_prefix("}}")) {
            filled.push_str(&rest[..1]);
            rest = after;
            continue;
        }
        let Some((name, after)) = split_braced(rest) else {
            return Err(format!("unmatched brace in `{text}`; {LITERAL_BRACES}"));
        };
        filled.push_str(&expansion.add(value(name)?)?);
        rest = after;
    }
    Ok(filled + rest)
}

/// If a text begins with a brace, returns the parts before and after the brace that closes it.
pub(super) fn split_braced(text: &str) -> Option<(&str, &str)> {
    let inside = text.strip_prefix('{')?;
    let mut depth = 1;
    inside.split_once(|letter| {
        depth += i32::from(letter == '{') - i32::from(letter == '}');
        depth == 0
    })
}

/// A part of a text that has braces of its own.
pub(super) enum Piece<'a> {
    Literal(&'a str),
    Placeholder(&'a str),
}

/// Finds the placeholders in a text such as JSON. Other braces stay, as does `${name}`, and `{{name}}` stands for `{name}`.
pub(super) fn pieces(text: &str) -> Vec<Piece<'_>> {
    let mut pieces = Vec::new();
    let (mut done, mut next) = (0, 0);
    while let Some(place) = text[next..].find('{').map(|it| next + it) {
        next = place + 1;
        let braced = split_braced(&text[place..]).filter(|_| !text[..place].ends_with('$'));
        let Some((inside, after)) = braced else {
            continue;
        };

        let piece = match split_braced(inside) {
            Some((name, "")) if is_expression(name) => Piece::Literal(inside),
            _ if is_expression(name_of(inside)) => Piece::Placeholder(inside),
            _ => continue,
        };
        pieces.extend([Piece::Literal(&text[done..place]), piece]);
        next = text.len() - after.len();
        done = next;
    }
    pieces.push(Piece::Literal(&text[done..]));
    pieces
}

/// The words that give a list its pattern and its separator, and the ending that makes it several arguments.
pub(super) const AS: &str = " as ";
pub(super) const SEPARATOR: &str = " sep ";
pub(super) const SPREAD: &str = "...";

/// Returns a placeholder without the form of its list.
fn name_of(placeholder: &str) -> &str {
    let ends = [AS, SEPARATOR, SPREAD].map(|word| placeholder.find(word));
    let end = ends.into_iter().flatten().min();
    end.map_or(placeholder, |end| placeholder[..end].trim_end())
}

/// Returns whether a text looks like the name of a placeholder, or like a sum with one.
fn is_expression(text: &str) -> bool {
    let is_term = |term: &str| {
        term.starts_with(|it| matches!(it, 'a'..='z' | '0'..='9' | '_'))
            && term
                .chars()
                .all(|it| it.is_ascii_alphanumeric() || "._".contains(it))
    };
    text == text.trim()
        && text.contains(char::is_alphabetic)
        && text.split(['+', '-', '*']).map(str::trim).all(is_term)
}

/// An operation on two numbers, which returns `None` if it overflows.
type Operator = fn(i128, i128) -> Option<i128>;

/// Splits `9001+index*10` at the operator that is applied last. The hyphen in `port.broker-2` is none.
pub(super) fn split_sum(text: &str) -> Option<(&str, Operator, &str)> {
    let operators: [(char, Operator); 3] = [
        ('+', i128::checked_add),
        ('-', i128::checked_sub),
        ('*', i128::checked_mul),
    ];
    operators.into_iter().find_map(|(sign, operator)| {
        let (left, right) = text.rsplit_once(sign)?;
        let is_hyphen = sign == '-' && left.contains('.') && !left.ends_with(' ');
        (!is_hyphen).then_some((left.trim(), operator, right.trim()))
    })
}

pub(super) fn is_node_name(name: &str) -> bool {
    let digits = name.strip_prefix('n').unwrap_or_default();
    !digits.is_empty() && digits.bytes().all(|byte| byte.is_ascii_digit())
}

pub(crate) const KEY_AS_NUMBER: &str = "key as number";

/// Returns whether a placeholder stands for a part of the operation. Fails if it does, but is malformed.
pub(crate) fn is_of_operation(placeholder: &str) -> Result<bool, String> {
    let (name, encoding) = placeholder
        .split_once(" as ")
        .unwrap_or((placeholder, "text"));
    if !["key", "value", "old", "new"].contains(&name) && !name.starts_with("value.") {
        return Ok(false);
    }
    if !["text", "base64"].contains(&encoding) && placeholder != KEY_AS_NUMBER {
        return Err(format!(
            "unknown encoding in {{{placeholder}}}; expected `as text`, `as base64`, or for a key `as number`"
        ));
    }
    Ok(true)
}

/// Returns whether a placeholder stands for the id of a call or of its client, unless a parameter has that name.
pub(super) fn is_id(placeholder: &str) -> bool {
    let name = placeholder.strip_suffix(" as text").unwrap_or(placeholder);
    ["call", "client"].contains(&name)
}

/// Names that other tools use for our placeholders.
const OTHERS: &[(&str, &[&str])] = &[
    ("all", &["addresses", "cluster", "members", "servers"]),
    ("data", &["datadir", "data_dir", "dir", "folder"]),
    ("here", &["cwd", "pwd"]),
    ("host", &["addr", "address", "hostname", "ip"]),
    ("hosts", &["hostnames", "ips"]),
    ("index", &["i", "number"]),
    ("node", &["id", "name", "nodename"]),
    ("nodes", &["count", "size"]),
    ("peers", &["others", "seeds"]),
];

/// Returns whether no parameter may have this name, because it is the name of a placeholder. `{hosts}` is an exception,
/// because files have had parameters with that name.
pub(crate) fn is_taken(name: &str) -> bool {
    name != "hosts" && NAMES.contains(&format!("{{{name}}}"))
}

/// Returns the known name that was probably meant by an unknown one, if there is one.
pub(super) fn meant<'a>(
    name: &str,
    known: impl Iterator<Item = &'a str> + Clone,
) -> Option<&'a str> {
    let name = name.to_lowercase();
    let other = OTHERS.iter().find(|(_, others)| others.contains(&&*name));
    let usual = other.map_or(&*name, |(ours, _)| ours);
    let exact = known.clone().find(|known| *known == usual);
    exact.or_else(|| spelling::near(&name, known))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn synonyms_and_typos_get_suggestions() {
        let known = ["node", "listen", "host", "hosts", "peers", "all", "reads"];
        for (name, ours) in [
            ("lisen", Some("listen")),
            ("HOST", Some("host")),
            ("ip", Some("host")),
            ("pears", Some("peers")),
            ("read", Some("reads")),
            ("password", None),
        ] {
            assert_eq!(meant(name, known.into_iter()), ours, "{name}");
        }
    }
}
