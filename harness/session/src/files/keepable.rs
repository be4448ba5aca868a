//! The files in a failure's folder from which `tribunal keep` makes an entry of a regression file.

use std::fs;
use std::path::{Path, PathBuf, absolute};

use serde::{Deserialize, Serialize};
use tribunal_engine::investigate::regression::{Regression, file};
use tribunal_report::directory::write_text;
use tribunal_report::exit::Failure;

use super::REGRESSION_FILE;

/// The file in a failure's folder with the path of the regression file that its test reads.
const DESTINATION_FILE: &str = "regression-path.txt";

/// The file in the folder of a kept failure's run with its entry, once the faults that it needs are known.
pub const REFINED_FILE: &str = "regression-refined.txt";

/// The subfolder of a replay's failure with the entry of the run that was replayed.
pub const REPLAYED: &str = "replayed";

/// A failure that can be kept: its entry, and the file to which that belongs.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Keepable {
    pub entry: String,
    pub destination: String,
}

impl Keepable {
    pub fn read(folder: &Path) -> Option<Self> {
        let read = |name| fs::read_to_string(folder.join(name)).ok();
        Some(Self {
            entry: read(REGRESSION_FILE)?,
            destination: read(DESTINATION_FILE).unwrap_or(file::NAME.to_owned()),
        })
    }

    pub fn write(&self, folder: &Path) -> Result<(), Failure> {
        fs::create_dir_all(folder).map_err(Failure::cannot("create", folder))?;
        write_text(&folder.join(REGRESSION_FILE), &self.entry)?;
        write_text(&folder.join(DESTINATION_FILE), &self.destination)
    }
}

/// Returns the folder from which the command of an entry finds its subject file: this one, or one above its `file`.
pub fn folder_of(entry: &Regression, file: &Path) -> Option<PathBuf> {
    let (words, file) = (
        shell_words::split(&entry.command).ok()?,
        absolute(file).ok()?,
    );
    let subject = words.iter().find(|word| word.ends_with(&entry.test))?;
    let mut folders = [Path::new(".")].into_iter().chain(file.ancestors());
    folders
        .find(|it| it.join(subject).is_file())
        .map(Path::to_owned)
}

/// Returns a word of a command without the folders of this machine, where the command can do without them.
pub fn portable(word: &str) -> String {
    let (flag, value) = word.split_at(word.find("=/").map_or(0, |index| index + 1));
    let (path, here) = (
        Path::new(value),
        std::env::current_dir().unwrap_or_default(),
    );
    match path.strip_prefix(here) {
        _ if path.is_relative() || !path.exists() => word.to_owned(),
        Ok(inside) => format!("{flag}./{}", inside.display()),
        // Programs are found on `PATH`, and subject files beside the regression file. Folders are not.
        Err(_) if path.is_dir() => word.to_owned(),
        Err(_) => format!("{flag}{}", path.file_name().unwrap_or_default().display()),
    }
}
