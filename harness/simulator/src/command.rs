//! The commands that reports print: how to rerun, replay or check something. They can be pasted into a shell.

use std::path::Path;
use std::sync::OnceLock;

use tribunal_checkers::transactions::level::RequiredLevels;

use crate::plan::Plan;

/// The name of the program, if it is not `tribunal`.
static PROGRAM: OnceLock<&'static str> = OnceLock::new();

/// Sets the name of the program, for programs that bring their own protocols. Only the first call counts.
pub fn program_is(name: &'static str) {
    // An error means that the name was set before.
    let _ = PROGRAM.set(name);
}

/// Returns the name of the program.
pub fn program() -> &'static str {
    PROGRAM.get().copied().unwrap_or("tribunal")
}

/// Returns the command that replays a trace.
pub fn of_trace(path: &Path) -> String {
    format!(
        "{} replay {}",
        program(),
        quoted(&path.display().to_string())
    )
}

/// Returns the command that checks a history again.
pub fn of_history(path: &Path, model: &str, isolation: Option<&RequiredLevels>) -> String {
    let level = isolation.map_or_else(String::new, |isolation| format!(" --level {isolation}"));
    format!(
        "{} check {} --model {model}{level}",
        program(),
        quoted(&path.display().to_string())
    )
}

/// Returns the command that reruns a seed. It spells out everything that determines the run, so that neither the
/// environment nor a profile can change it.
pub fn of_seed(plan: &Plan, seed: u64) -> String {
    let length = format!("--ops {}", plan.options.operations);
    of_run(plan, plan.driver.name(), &length, seed)
}

/// Returns the command that reruns a seed on this runtime. `length` is the flag that limits the run, such as `--ops
/// 150`.
pub fn of_run(plan: &Plan, runtime: &str, length: &str, seed: u64) -> String {
    let options = &plan.options;
    let (clients, keys, rate) = (options.concurrency, options.keys, options.rate_per_s);
    let mut parts = vec![
        format!("{} simulate --protocol {}", program(), plan.protocol.name),
        format!("--nodes {}", plan.nodes),
        format!("--workload {}", plan.workload.name),
        format!("--nemesis {}", plan.nemesis),
        format!("--schedule {}", plan.schedule.name),
        format!("--runtime {}", runtime),
        format!("--concurrency {clients} --keys {keys} --rate {rate}"),
        format!("--events-max {}", plan.events_max),
    ];
    parts.extend(options.transactions.flags());
    parts.push(length.to_owned());
    let bugs: Vec<_> = plan.protocol.bugs_in(plan.bugs).map(|bug| bug.id).collect();
    if !bugs.is_empty() {
        parts.push(format!("--bugs {}", bugs.join(",")));
    }

    let set = plan.set.iter();
    // A value may contain blanks or quotes.
    parts.extend(set.map(|(name, value)| format!("--set {}", quoted(&format!("{name}={value}")))));
    if plan.stay_down {
        parts.push("--stay-down".to_owned());
    }
    if plan.is_guided {
        parts.push("--aimed".to_owned());
    }
    if !plan.properties {
        parts.push("--properties off".to_owned());
    }

    parts.push(format!("--seed {seed}"));
    parts.join(" ")
}

/// Quotes an argument for the shell, if it needs quotes.
pub fn quoted(text: &str) -> String {
    let plain = |letter: char| letter.is_ascii_alphanumeric() || "/._-+:@=".contains(letter);
    if !text.is_empty() && text.chars().all(plain) {
        return text.to_owned();
    }
    format!("'{}'", text.replace('\'', r"'\''"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths_survive_the_shell() {
        assert_eq!(
            of_trace(Path::new("a/b.jsonl")),
            "tribunal replay a/b.jsonl"
        );
        assert_eq!(
            of_trace(Path::new("it's here")),
            r"tribunal replay 'it'\''s here'"
        );
    }
}
