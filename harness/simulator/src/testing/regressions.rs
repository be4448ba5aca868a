//! Keeps the failures of `assert_valid` in the [regression file](mod@file) next to the package's `Cargo.toml`.

use std::path::PathBuf;

use tribunal_engine::driver::Kept;
use tribunal_engine::investigate::regression::file;

use super::seeds::Seeds;
use super::{Failure, Reason};

/// The variable that names another file, or is `off`.
const VARIABLE: &str = "TRIBUNAL_REGRESSIONS";

/// Runs a test with some seeds, after its stored failures.
pub type Run<'a> = &'a dyn Fn(&Seeds, Option<&Regressions>) -> Result<(), Failure>;

/// Runs the stored seeds of the current test, and then its own. Stores a seed that fails.
///
/// # Panics
/// If the test fails, with its report.
#[track_caller]
pub fn assert_valid(seeds: &Seeds, run: Run<'_>) {
    let stored = Regressions::of_this_test();
    let outcome = seeds.resolve().and_then(|seeds| {
        run(&seeds, stored.as_ref()).map_err(|failure| match &stored {
            Some(stored) if seeds.single().is_none() => stored.add(failure),
            _ => failure,
        })
    });
    if let Err(failure) = outcome {
        panic!("{failure}");
    }
}

/// Returns the name of this test binary, without Cargo's hash.
pub fn binary_name() -> Option<String> {
    let binary = std::env::current_exe().ok()?;
    let name = binary.file_stem()?.to_str()?;
    Some(name.rsplit_once('-').map_or(name, |(name, _)| name).into())
}

/// The stored seeds of one test.
#[derive(Debug)]
pub struct Regressions {
    /// The regression file.
    pub path: PathBuf,
    /// The name of the test.
    pub test: String,
}

impl Regressions {
    /// Returns `None` outside a `#[test]`, whose thread has its name.
    pub fn of_this_test() -> Option<Self> {
        let path = match std::env::var_os(VARIABLE) {
            Some(path) if path == "off" => return None,
            Some(path) if !path.is_empty() => path.into(),
            _ => PathBuf::from(std::env::var_os("CARGO_MANIFEST_DIR")?).join(file::NAME),
        };
        let thread = std::thread::current();
        let name = thread.name().filter(|name| *name != "main")?;
        let test = format!("{}::{name}", binary_name()?);
        Some(Self { path, test })
    }

    /// Stores a failure, and says so in its text.
    fn add(&self, failure: Failure) -> Failure {
        let path = self.path.display();
        let Reason::Invalid { seed, .. } = failure.reason else {
            return failure;
        };
        let entry = failure
            .entry
            .clone()
            .unwrap_or(format!("{seed} {}", self.test));
        let what = if failure.entry.is_some() {
            "failure"
        } else {
            "seed"
        };
        failure.with_line(&match file::add(&self.path, &entry, None) {
            Ok(true) => format!("The {what} was added to {path}, and will run first."),
            Ok(false) => format!("This {what} is from {path}."),
            Err(error) => format!("warning: cannot add the {what} to {path}: {error}"),
        })
    }

    /// Reads the plain seeds of the test. An audit reads its entries itself.
    pub(super) fn read(&self) -> Result<Kept, Failure> {
        let mut entries =
            file::read(&self.path).map_err(|error| Failure::refused(format!("{error:#}")))?;
        entries.retain(|entry| entry.test == self.test && entry.id.is_empty());
        Ok(Kept {
            test: self.test.clone(),
            entries,
            ..Kept::default()
        })
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    fn seeds(stored: &Regressions) -> Result<Vec<u64>, Failure> {
        Ok(stored.read()?.entries.iter().map(|it| it.seed).collect())
    }

    #[test]
    fn a_failing_seed_is_stored_once_for_its_test() {
        let path = std::env::temp_dir().join(format!("tribunal-seeds-{}", std::process::id()));
        let [a, b] = ["a", "b"].map(|test| Regressions {
            path: path.clone(),
            test: test.to_owned(),
        });
        let reason = Reason::Invalid {
            seed: 17,
            violated: String::new(),
        };
        let failure = Failure::new(reason, String::new());

        assert!(a.add(failure.clone()).contains("was added"));
        assert!(a.add(failure).contains("is from"));
        b.add(Failure::unknown(String::new()));

        assert_eq!((seeds(&a), seeds(&b)), (Ok(vec![17]), Ok(vec![])));
        assert!(
            fs::read_to_string(&path)
                .unwrap()
                .ends_with(".\n# format version 1\n17 a\n")
        );
        fs::remove_file(&path).unwrap();
    }

    #[test]
    fn a_file_without_a_version_is_read_and_a_newer_one_is_refused() {
        let path = std::env::temp_dir().join(format!("tribunal-version-{}", std::process::id()));
        let read = |text: &str| {
            fs::write(&path, text).unwrap();
            let (path, test) = (path.clone(), "a".to_owned());
            seeds(&Regressions { path, test })
        };

        assert_eq!(read("17 a\n").unwrap(), [17]);
        let failure = read("# format version 999\n17 a\n").unwrap_err();
        assert!(failure.contains("upgrade Tribunal"), "{failure}");
        fs::remove_file(path).unwrap();
    }
}
