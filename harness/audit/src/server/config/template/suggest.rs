//! The names of placeholders, and suggestions for unknown names: `{lisen}` probably means `{listen}`, and `{ip}` means
//! `{host}`.

use strsim::damerau_levenshtein;
use tribunal_engine::spelling;

/// The placeholders, as they are listed in messages.
pub(super) const NAMES: &str = "{node}, {index}, {nodes}, {seed}, {workload}, {here}, {data}, {host}, {hosts}, {listen}, {port}, {peers}, {all}";

/// The word for a node's address in a list. Lists consist of addresses unless they say `as`.
pub(super) const ADDRESS: &str = "ADDRESS";

/// The word for a node's name in a list.
pub(super) const NODE: &str = "NODE";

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

/// Words that people may write for a part of an address in the pattern of a list.
const PARTS: [&str; 6] = ["HOST", "HOSTNAME", "IP", "NAME", "PORT", "SERVER"];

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

/// Explains what is wrong with the pattern of a list, as in `{all as rabbit@HOST}`. Returns `None` if nothing is.
pub(super) fn mistake_in_items(name: &str, pattern: &str) -> Option<String> {
    let is_ours = |word: &&str| [ADDRESS, NODE].contains(word);
    let is_meant = |word: &&str| {
        let is_near = |ours| word.len() > 3 && damerau_levenshtein(word, ours) <= 2;
        !is_ours(word) && (PARTS.contains(word) || is_near(ADDRESS) || is_near(NODE))
    };
    let words = || pattern.split(|letter: char| !letter.is_ascii_alphanumeric());
    let what = match words().find(is_meant) {
        Some(word) => format!("`{word}` stands for nothing in {{{name} as {pattern}}}"),
        None if !words().any(|word| is_ours(&word)) => {
            format!("{{{name} as {pattern}}} says the same of every node")
        }
        None => return None,
    };
    Some(format!(
        "{what}: there, ADDRESS is a node's host and port, and NODE its name; in {{hosts as ADDRESS}} it is the host alone"
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn words_of_others_and_misspelled_ones_are_understood() {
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

    #[test]
    fn items_of_lists_have_words_that_there_are() {
        let good = [
            "ADDRESS",
            "NODE=http://ADDRESS",
            "SASL_PLAINTEXT://ADDRESS",
            "NODE",
        ];
        for pattern in good {
            assert_eq!(mistake_in_items("all", pattern), None, "{pattern}");
        }
        for (pattern, part) in [
            ("rabbit@HOST", "`HOST` stands for nothing"),
            ("NODE=http://HOST:PORT", "`HOST` stands for nothing"),
            ("http://ADRESS", "`ADRESS` stands for nothing"),
            ("node=http://address", "says the same of every node"),
        ] {
            let mistake = mistake_in_items("all", pattern).unwrap();
            assert!(mistake.contains(part), "{mistake}");
        }
    }
}
