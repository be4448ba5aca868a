//! The command that has started a test. Run folders record it, and reports print variants of it.
//!
//! The runs of a test follow from its options alone. The command is only compared with those of kept failures.

use std::ffi::OsStr;

use serde::{Deserialize, Serialize};
use tribunal_engine::util::command::{program, quoted};
use tribunal_histories::SortedMap;

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Invocation {
    /// The values of all flags, by their long names.
    pub flags: SortedMap<String, Origin>,
    /// The command line, beginning with the program.
    pub arguments: Vec<String>,
    pub command: CommandLine,
}

/// The value of a flag, and where it comes from.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Origin {
    pub value: String,
    /// `command line`, `environment`, `profile ci` or `default`.
    pub origin: String,
}

/// The flag that says that a seed names a guided run. It has no value until it takes the place of `--seed`.
pub const GUIDED: &str = "guided-seed";

/// The flags that determine a test's runs, from which reports print their commands.
///
/// Of `simulate --bugs RD1 --seeds 0..9 -v`, only `simulate --bugs RD1` remains. A report adds `--seed 4`.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct CommandLine {
    /// The subcommand and its positional arguments.
    pub head: Vec<String>,
    /// The flags by their current names, in the user's order. A switch has no value.
    flags: Vec<(String, Option<String>)>,
    /// The command of an audited program, which follows two dashes.
    pub tail: Vec<String>,
    /// The Rust test that takes the place of this command.
    #[serde(skip)]
    pub test: Option<RustTest>,
}

impl CommandLine {
    pub fn push(&mut self, name: &str, value: Option<String>) {
        self.flags.push((name.to_owned(), value));
    }

    pub fn value(&self, name: &str) -> Option<&str> {
        self.flags.iter().find(|flag| flag.0 == name)?.1.as_deref()
    }

    /// Removes a flag, and returns whether it was there.
    pub fn remove(&mut self, name: &str) -> bool {
        self.flags.extract_if(.., |flag| flag.0 == name).count() > 0
    }

    /// Returns the command with other values for some flags. An empty value stands for a switch.
    pub fn with(&self, flags: &[(&str, String)]) -> String {
        if let Some(test) = &self.test {
            return test.command(flags);
        }

        let mut line = self.clone();
        line.flags
            .retain(|old| flags.iter().all(|new| old.0 != new.0));
        for (name, value) in flags {
            line.push(name, (!value.is_empty()).then(|| value.clone()));
        }
        if line.remove(GUIDED)
            && let Some(seed) = line.flags.iter_mut().find(|it| it.0 == "seed")
        {
            GUIDED.clone_into(&mut seed.0);
        }
        shell_line(line.words())
    }

    /// Returns the arguments that an entry of a regression file stores.
    pub fn words_for_entry(&self) -> Vec<String> {
        let mut line = self.clone();
        line.remove("regressions");
        line.remove(GUIDED);
        line.words()
    }

    fn words(self) -> Vec<String> {
        let mut words = self.head;
        for (name, value) in self.flags {
            match value {
                Some(value) if value.starts_with('-') => words.push(format!("--{name}={value}")),
                Some(value) => words.extend([format!("--{name}"), value]),
                None => words.push(format!("--{name}")),
            }
        }
        if !self.tail.is_empty() {
            words.push("--".to_owned());
            words.extend(self.tail);
        }
        words
    }
}

/// Returns a command of this program with these arguments, for a shell.
pub fn shell_line(words: impl IntoIterator<Item = impl AsRef<OsStr>>) -> String {
    let words = words
        .into_iter()
        .map(|word| quoted(&word.as_ref().to_string_lossy()));
    Vec::from_iter([program().to_owned()].into_iter().chain(words)).join(" ")
}

/// A `#[test]` that contains an audit.
#[derive(Clone, Debug)]
pub struct RustTest {
    /// Its name, or `None` in a program without a test harness.
    pub name: Option<String>,
}

impl RustTest {
    /// Returns the command that runs the test with flags such as `("seed", "4")`.
    fn command(&self, flags: &[(&str, String)]) -> String {
        let mut variables = String::new();
        for (name, value) in flags {
            if ["seed", "seeds", "budget", "date"].contains(name) {
                variables += &format!("TRIBUNAL_{}={value} ", name.to_uppercase());
            }
        }
        match &self.name {
            Some(test) => format!("{variables}cargo test {}", quoted(test)),
            None => format!("{variables}cargo run"),
        }
    }
}
