//! Takes the [secrets] out of a command line, before anything can print or store them.

use std::ffi::OsString;

use tribunal_engine::util::secrets;

/// Returns a command line with references in place of its secrets.
pub(crate) fn conceal(arguments: &[OsString]) -> Vec<OsString> {
    let words = Vec::from_iter(arguments.iter().map(|it| it.to_string_lossy().into_owned()));
    let has = |name: &str| words.iter().any(|it| it.split('=').next() == Some(name));
    // Elsewhere, `--set` names the settings of a built-in protocol.
    let is_simulated = has("--seed") || has("--guided-seed");
    if !(has("audit") || has("maelstrom") || has("replay") && !is_simulated) {
        return arguments.to_vec();
    }

    // A campaign has two dashes in front of its command too.
    let kind = words.iter().position(|it| it == "maelstrom");
    let dashes = kind.and_then(|kind| (kind..words.len()).find(|it| words[*it] == "--"));
    let (own, program) = words.split_at(dashes.unwrap_or(words.len()));

    let previous = [""].into_iter().chain(own.iter().map(String::as_str));
    let own = previous.zip(own).map(|(previous, word)| {
        match word.split_once('=').filter(|_| word.starts_with("--")) {
            Some((flag, value)) => format!("{flag}={}", conceal_value(&flag[2..], value)),
            None => conceal_value(previous.strip_prefix("--").unwrap_or_default(), word),
        }
    });
    let concealed = Vec::from_iter(own.chain(secrets::conceal_arguments(program)));

    // A path need not be UTF-8.
    let pairs = concealed.into_iter().zip(&words).zip(arguments);
    let argument = |((new, old), raw): ((String, &String), &OsString)| {
        if new == *old { raw.clone() } else { new.into() }
    };
    pairs.map(argument).collect()
}

/// Conceals the secrets in the value of a flag, which is given without its dashes.
pub(super) fn conceal_value(flag: &str, value: &str) -> String {
    if flag == "set" {
        return secrets::conceal_assignment(value);
    }
    if let Some(list) = value.strip_prefix("set=").filter(|_| flag == "grid") {
        let values = Vec::from_iter(list.split(',').map(secrets::conceal_assignment));
        return format!("set={}", values.join(","));
    }

    conceal_url(flag, value)
}

/// Removes the password from the value of a flag, if that is a URL. It needs no reference, because the client of a
/// database also finds its password in the usual places.
#[cfg(target_os = "linux")]
fn conceal_url(flag: &str, value: &str) -> String {
    use tribunal_audit::server::{REPLICA_PASSWORD, URL_PASSWORD, is_url, split_password};

    match split_password(value) {
        (public, Some(password)) if is_url(value) => {
            let variable = match flag {
                "replica" => REPLICA_PASSWORD,
                _ => URL_PASSWORD,
            };
            secrets::conceal_as(variable, &password);
            public
        }
        _ => value.to_owned(),
    }
}

/// Hides the password of a URL, which no audit can use here.
#[cfg(not(target_os = "linux"))]
fn conceal_url(_: &str, value: &str) -> String {
    secrets::hide(value).into_owned()
}

/// Returns the arguments of this process, after the program's name, without their secrets.
pub(crate) fn own_arguments() -> Vec<OsString> {
    conceal(&Vec::from_iter(std::env::args_os().skip(1)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[cfg(target_os = "linux")]
    #[test]
    fn only_secrets_are_replaced() {
        let lines = [
            "audit a.toml --set one=a://u:p@h --set=two_token=abcd --set keys=3000",
            "audit postgres://u:p@h/d --replica=postgres://u:q@r/d",
            "campaign plan n --grid set=api_key=abcd,api_key=efgh -- audit a.toml",
            "campaign plan n -- audit maelstrom -- env A_SECRET=abcd node --pass abcd --keys 3",
            "check a.csv --column token=ignore",
            "simulate --set token=ring",
        ];
        let concealed = lines.map(|line| {
            let words = conceal(&Vec::from_iter(line.split(' ').map(OsString::from)));
            assert_eq!(conceal(&words), words);
            words.join(" ".as_ref()).display().to_string()
        });
        insta::assert_snapshot!(concealed.join("\n"), @r"
        audit a.toml --set one=a://u:$TRIBUNAL_SECRET_ONE@h --set=two_token=$TRIBUNAL_SECRET_TWO_TOKEN --set keys=3000
        audit postgres://u@h/d --replica=postgres://u@r/d
        campaign plan n --grid set=api_key=$TRIBUNAL_SECRET_API_KEY,api_key=$TRIBUNAL_SECRET_API_KEY_2 -- audit a.toml
        campaign plan n -- audit maelstrom -- env A_SECRET=$TRIBUNAL_SECRET_A_SECRET node --pass $TRIBUNAL_SECRET_PASS --keys 3
        check a.csv --column token=ignore
        simulate --set token=ring
        ");
    }
}
