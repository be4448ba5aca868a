//! Stores a check in its run folder, so that `tribunal replay` can repeat it.
//!
//! `check.json` has the history's file and the flags that say how to check it:
//!
//! ```json
//! {"file": "input.edn", "flags": ["--model=register", "--initial=0"]}
//! ```

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use clap::{Args as _, Command, FromArgMatches};
use serde::{Deserialize, Serialize};
use tribunal_check::files::text_beside;
use tribunal_engine::util::command::{program, quoted};
use tribunal_engine::util::renamed;
use tribunal_report::directory::write_json;
use tribunal_report::exit::Failure;
use tribunal_session::files::read_json;
use tribunal_session::input::plain_name;

use super::Args;
use crate::cli::Resolved;
use crate::cli::files::recording::CHECK_FILE;

/// The largest file that is copied. A larger one is referred to by its path.
const COPY_BYTES_MAX: u64 = 1 << 20;

/// The flags that decide the verdict, besides `--negative-balances`.
pub(super) const DECIDING_FLAGS: [&str; 17] = [
    "model",
    "initial",
    "level",
    "order",
    "format",
    "column",
    "rename",
    "skip-lines",
    "partition-by",
    "sort",
    "process-reuse",
    "torn",
    "equal-times",
    "nil-read",
    "failed-cas",
    "max-states",
    "max-memory",
];

#[derive(Serialize, Deserialize)]
pub(super) struct StoredCheck {
    /// The history, relative to the folder of `check.json` or absolute.
    file: PathBuf,
    /// For protocol events, the files of the other nodes.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    others: Vec<PathBuf>,
    flags: Vec<String>,
}

impl StoredCheck {
    /// Describes the check of a history, or of the protocol events in several files. Returns `None` if an input cannot
    /// be read twice, such as a pipe.
    pub(super) fn of(files: &[PathBuf], args: &Args) -> Option<Self> {
        let (first, others) = files.split_first()?;
        let is_stored = |file: &PathBuf| file.is_file() || file.is_dir();
        files.iter().all(is_stored).then(|| Self {
            file: first.clone(),
            others: others.to_vec(),
            flags: args.deciding_flags.clone(),
        })
    }

    fn files(&self) -> impl Iterator<Item = &PathBuf> {
        [&self.file].into_iter().chain(&self.others)
    }

    /// Returns the flags that decide the verdict and do not have their defaults.
    pub(super) fn flags_in(resolved: &Resolved, args: &Args) -> Vec<String> {
        let given = DECIDING_FLAGS
            .iter()
            .filter(|flag| !resolved.is_default(flag));
        let given =
            given.filter_map(|flag| Some(format!("--{flag}={}", resolved.flags.get(*flag)?.value)));
        given
            .chain(
                args.negative_balances
                    .then(|| "--negative-balances".to_owned()),
            )
            .collect()
    }

    /// Returns the command that checks the original file again.
    pub(super) fn command(&self) -> String {
        let flags: Vec<_> = self
            .flags
            .iter()
            .map(|flag| match flag.split_once('=') {
                Some((name, value)) if !value.starts_with('-') => {
                    format!("{name} {}", quoted(value))
                }
                _ => quoted(flag),
            })
            .collect();
        format!(
            "{} check {} {}",
            program(),
            Vec::from_iter(self.files().map(|file| quoted(&file.to_string_lossy()))).join(" "),
            flags.join(" ")
        )
    }

    pub(super) fn write(mut self, folder: &Path) -> Result<(), Failure> {
        // Jepsen's and etcd's files stand for others beside them, so they only work in their place.
        let needs_text = self.flags.iter().any(|flag| flag == "--model=kafka")
            && text_beside(&self.file).is_some();
        let is_self_contained = ![
            "operations.json",
            "results.edn",
            "test.jepsen",
            "test.fressian",
        ]
        .iter()
        .any(|name| plain_name(&self.file).ends_with(name))
            && !needs_text;
        let is_small = |file: &PathBuf| {
            file.metadata()
                .is_ok_and(|it| it.is_file() && it.len() <= COPY_BYTES_MAX)
        };
        // Nodes are named after their files, so their copies keep the names.
        let names: BTreeSet<_> = self.files().map(|file| file.file_name()).collect();
        let is_copied =
            is_self_contained && self.files().all(is_small) && names.len() == self.files().count();

        let is_alone = self.others.is_empty();
        for file in [&mut self.file].into_iter().chain(&mut self.others) {
            if !is_copied {
                *file = fs::canonicalize(&file).map_err(Failure::cannot("read", file))?;
                continue;
            }

            let name = if is_alone {
                Path::new("input").with_extension(file.extension().unwrap_or_default())
            } else {
                Path::new("input").join(file.file_name().unwrap_or_default())
            };
            let copy = folder.join(&name);
            let copied = fs::create_dir_all(copy.parent().unwrap_or(folder))
                .and_then(|()| tribunal_histories::file::copy(file, &copy));
            copied.map_err(Failure::cannot("write", &copy))?;
            *file = name;
        }
        write_json(&folder.join(CHECK_FILE), &self)
    }

    /// Returns the arguments of the check that is stored in a folder.
    pub(super) fn read(folder: &Path) -> Result<Args, Failure> {
        let path = folder.join(CHECK_FILE);
        let damaged = || {
            Failure::usage(format!(
                "{} is damaged; run `check` on the history again",
                path.display()
            ))
        };
        let stored: Self = serde_json::from_value(read_json(&path)).map_err(|_| damaged())?;

        let command = renamed::arguments(&[&["check".to_owned()], &stored.flags[..]].concat());
        let words = command
            .iter()
            .map(PathBuf::from)
            .chain(["--".into()])
            .chain(stored.files().map(|file| folder.join(file)));
        let matches = Args::augment_args(Command::new("check")).try_get_matches_from(words);
        let mut args = matches
            .and_then(|matches| Args::from_arg_matches(&matches))
            .map_err(|_| damaged())?;
        args.set_deciding_flags(command[1..].to_vec());
        Ok(args)
    }
}
