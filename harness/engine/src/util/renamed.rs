//! Translates the flags in stored files to their current names.
//!
//! The command line knows only current names. Regression files, plans of campaigns, `check.json` and old worlds have the
//! flags of the build that wrote them, so their readers pass them through this module.

/// The commands whose flags are stored.
const COMMANDS: [&str; 4] = ["audit", "check", "explore", "simulate"];

/// The old and the current name of each flag, whichever command has it.
const NAMES: [(&str, &str); 25] = [
    ("concurrency", "clients"),
    ("consistency-models", "level"),
    ("cuts", "partitions"),
    ("depth", "max-depth"),
    ("events-max", "max-events"),
    ("grid", "all-searches"),
    ("in-virtual-time", "virtual-time"),
    ("key-count", "keys"),
    ("learn", "guided"),
    ("live-time", "time-limit"),
    ("memory", "max-memory"),
    ("memory-max", "max-memory"),
    ("nemesis", "faults"),
    ("nemesis-interval", "fault-interval"),
    ("node-count", "nodes"),
    ("node-patience", "node-timeout"),
    ("op", "client"),
    ("out", "out-dir"),
    ("row", "search"),
    ("run-limit", "run-timeout"),
    ("states", "max-states"),
    ("states-max", "max-states"),
    ("threads", "jobs"),
    ("virtual", "virtual-time"),
    ("wall-clock", "real-time"),
];

/// Returns a stored command line with current names. The words after `--` belong to the audited program, and stay as they
/// are.
pub fn arguments(stored: &[String]) -> Vec<String> {
    let end = stored.iter().position(|word| word == "--");
    let (own, program) = stored.split_at(end.unwrap_or(stored.len()));
    let command = own.iter().find(|word| COMMANDS.contains(&word.as_str()));
    let command = command.map_or("", String::as_str);
    let has = |flag| own.iter().any(|word| word.split('=').next() == Some(flag));

    let mut current = Vec::new();
    let mut words = own.iter();
    while let Some(word) = words.next() {
        let Some(flag) = word.strip_prefix("--") else {
            current.push(word.clone());
            continue;
        };
        let (name, attached) = flag
            .split_once('=')
            .map_or((flag, None), |(name, value)| (name, Some(value)));
        let name = current_name(command, name);
        let mut value = || {
            let value = attached.or_else(|| words.next().map(String::as_str));
            value.unwrap_or_default()
        };
        let mut push = |name: &str, value: &str| match attached {
            Some(_) => current.push(format!("--{name}={value}")),
            None => current.extend([format!("--{name}"), value.to_owned()]),
        };

        match (name, attached) {
            ("aimed", _) if has("--guided") || attached == Some("false") => {}
            ("aimed", _) => push("guided", "on"),
            // It limited each search, and `--budget` limits all of them.
            ("time", _) if has("--budget") => _ = value(),
            ("time", _) => push("budget", value()),
            // It also had the values of `--sort`, and overrode that flag.
            ("order", _) => value().split(',').map(str::trim).for_each(|it| {
                push(if sorts_lines(it) { "sort" } else { "order" }, it);
            }),
            ("sort", _) if own.iter().any(|it| overrides_sort(it)) => _ = value(),
            ("level" | "properties" | "reduce", _) => push(name, &current_value(name, value())),
            (_, Some(value)) => push(name, value),
            (_, None) => current.push(format!("--{name}")),
        }
    }

    current.extend_from_slice(program);
    current
}

/// Returns the `setup` line of a regression file with current names.
pub(crate) fn setup(stored: &str) -> String {
    match stored.strip_suffix(" --aimed") {
        Some(rest) => format!("{rest} --guided-seed"),
        None => stored.to_owned(),
    }
}

fn current_name<'a>(command: &str, name: &'a str) -> &'a str {
    match (command, name) {
        ("check", "from") => "format",
        ("explore", "from") => "near",
        ("explore", "order") => "delivery",
        _ => NAMES.iter().find(|it| it.0 == name).map_or(name, |it| it.1),
    }
}

fn current_value(name: &str, value: &str) -> String {
    match (name, value) {
        ("level", _) => value.replace("plain-", ""),
        ("properties", "on") | ("reduce", "-clients") => "all".to_owned(),
        ("properties", "off") | ("reduce", "clients") => "none".to_owned(),
        // The reduction `clients` had no effect.
        ("reduce", _) => {
            let names = value.split(',');
            let names = names.filter(|it| it.trim().trim_start_matches('-') != "clients");
            Vec::from_iter(names).join(",")
        }
        _ => value.to_owned(),
    }
}

/// Returns whether a value of `--order` is now one of `--sort`.
fn sorts_lines(order: &str) -> bool {
    matches!(order.trim(), "time" | "file")
}

/// Returns whether a word of `check.json` is an `--order` with such a value.
fn overrides_sort(word: &str) -> bool {
    word.strip_prefix("--order=")
        .is_some_and(|orders| orders.split(',').any(sorts_lines))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stored_commands_get_current_names() {
        for (stored, current) in [
            (
                "audit a.toml --nemesis kill --concurrency=2n --virtual --set op=1",
                "audit a.toml --faults kill --clients=2n --virtual-time --set op=1",
            ),
            (
                "--color never audit maelstrom --node-count 3 -- ./node --threads 4 --level x",
                "--color never audit maelstrom --nodes 3 -- ./node --threads 4 --level x",
            ),
            (
                "audit a.toml --consistency-models plain-serializable",
                "audit a.toml --level serializable",
            ),
            (
                "simulate --properties off --aimed --live-time 3s",
                "simulate --properties none --guided on --time-limit 3s",
            ),
            (
                "explore --op read --order fifo --from t --time 5m --properties -ZI8",
                "explore --client read --delivery fifo --near t --budget 5m --properties -ZI8",
            ),
            (
                "explore --time 5m --budget 1h --reduce nodes,clients",
                "explore --budget 1h --reduce nodes",
            ),
            ("explore --reduce -clients", "explore --reduce all"),
            (
                "check --from=edn --order=file,session --sort=time --states-max=9",
                "check --format=edn --sort=file --order=session --max-states=9",
            ),
            (
                "check --order=session --sort=time",
                "check --order=session --sort=time",
            ),
        ] {
            let words = Vec::from_iter(stored.split(' ').map(str::to_owned));
            let renamed = arguments(&words);

            assert_eq!(renamed.join(" "), current);
            assert_eq!(arguments(&renamed), renamed);
        }
    }

    #[test]
    fn the_setup_of_a_guided_run_gets_the_current_flag() {
        assert_eq!(setup("--nodes 2 --aimed"), "--nodes 2 --guided-seed");
        assert_eq!(setup("--nodes 2"), "--nodes 2");
    }
}
