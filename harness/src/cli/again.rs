//! The command of this process with other seeds. It is short, because it contains only what the user typed.

use tribunal_engine::command::{program, quoted};

/// Flags with a value that select the runs or describe how the answer is shown.
const LEFT_OUT: [&str; 14] = [
    "--seed",
    "--seeds",
    "--test-count",
    "--budget",
    "--jobs",
    "--out",
    "--message-format",
    "--expect",
    "--fail-on",
    "--shrink",
    "--shrink-budget",
    "--check-determinism",
    "--color",
    "--accept-untested",
];

/// Flags without a value that describe how the answer is shown.
const BARE: [&str; 4] = ["-v", "--verbose", "-q", "--quiet"];

/// Returns the command of this process with these seeds, such as `--seed 4`. They may come with other flags, which replace
/// those of the command.
pub(super) fn with_seeds(seeds: &str) -> String {
    let arguments = std::env::args_os().skip(1);
    command(
        arguments.map(|argument| argument.to_string_lossy().into_owned()),
        seeds,
    )
}

fn command(arguments: impl Iterator<Item = String>, seeds: &str) -> String {
    let mut parts = vec![program().to_owned()];
    let mut arguments = arguments.peekable();
    while let Some(argument) = arguments.next_if(|argument| argument != "--") {
        let name = argument.split('=').next().unwrap_or_default();
        let is_replaced = seeds
            .split(' ')
            .any(|word| word.starts_with("--") && word == name);
        if is_replaced || LEFT_OUT.contains(&name) {
            if name == argument {
                arguments.next();
            }
        } else if !BARE.contains(&&*argument) {
            parts.push(quoted(&argument));
        }
    }
    parts.push(seeds.to_owned());
    // After two dashes comes the command of the audited program.
    parts.extend(arguments.map(|argument| quoted(&argument)));
    parts.join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_command_is_repeated_with_other_seeds() {
        let again = |typed: &str| {
            let arguments = typed.split(' ').map(str::to_owned);
            command(arguments, "--seed 4")
        };
        assert_eq!(
            again("simulate --bugs RD1 --seeds 0..9 -v --properties=off"),
            "tribunal simulate --bugs RD1 --properties=off --seed 4"
        );
        let drawn = "simulate raft --workload any --nodes=3 --budget 5s";
        let drawn = command(
            drawn.split(' ').map(str::to_owned),
            "--workload kv --nodes 3 --seed 4",
        );
        assert_eq!(
            drawn,
            "tribunal simulate raft --workload kv --nodes 3 --seed 4"
        );
        assert_eq!(
            again("audit maelstrom --workload echo --seeds=0..2 -- ./echo -v"),
            "tribunal audit maelstrom --workload echo --seed 4 -- ./echo -v"
        );
    }
}
