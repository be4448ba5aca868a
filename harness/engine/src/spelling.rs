//! Finds names that are misspelled: `rfat` means `raft`.

use strsim::damerau_levenshtein;

/// Returns the known name that is closest to a misspelled one, if there is one.
pub fn near<'a>(name: &str, known: impl Iterator<Item = &'a str>) -> Option<&'a str> {
    // Of a short word, too little would be left after two mistakes.
    let mistakes_max = if name.chars().count() < 5 { 1 } else { 2 };
    let distances = known.map(|known| (damerau_levenshtein(name, known), known));
    let near = distances.filter(|(distance, _)| *distance <= mistakes_max);
    near.min().map(|(_, known)| known)
}

/// Returns the error message for an unknown name, with the name that was probably meant, and all known ones.
pub fn unknown<'a>(what: &str, name: &str, known: impl Iterator<Item = &'a str>) -> String {
    let known: Vec<_> = known.collect();
    let all = known.join(", ");
    match near(name, known.into_iter()) {
        Some(meant) => {
            format!("there is no {what}`{name}`: did you mean `{meant}`? There are: {all}")
        }
        None => format!("there is no {what}`{name}`; there are: {all}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn who_mistypes_a_name_is_told_the_right_one() {
        let known = ["raft", "paxos", "zab"];
        assert_eq!(
            unknown("protocol ", "rfat", known.into_iter()),
            "there is no protocol `rfat`: did you mean `raft`? There are: raft, paxos, zab"
        );
        assert_eq!(near("pxaos9", known.into_iter()), Some("paxos"));
        assert_eq!(near("gossip", known.into_iter()), None);
        assert_eq!(near("", known.into_iter()), None);
    }
}
