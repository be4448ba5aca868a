//! The commands that reports print: how to rerun, replay or check something. They can be pasted into a shell.

use std::path::Path;
use std::sync::OnceLock;

use tribunal_checkers::transactions::level::RequiredLevels;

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

/// Writes flags as `--nodes 3 --stay-down`. An empty value stands for a switch.
pub fn flags_text(flags: &[(&str, String)]) -> String {
    let text = |(name, value): &(_, _)| format!("--{name} {value}").trim_end().to_owned();
    Vec::from_iter(flags.iter().map(text)).join(" ")
}

/// Quotes an argument for the shell, if it needs quotes. `shell_words::quote` would leave `{a,b}` and `!` to an interactive
/// shell, and quote each `name=value`.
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
