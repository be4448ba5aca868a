//! Keeps the seeds on which `assert_valid` has failed, and runs them first from then on.
//!
//! They are in `tribunal-regressions.txt`, next to the package's `Cargo.toml`. Each line has a seed, and the test with
//! the name of its binary:
//!
//! ```text
//! # format version 1
//! 17 store::tests::the_store_is_linearizable
//! ```

use std::fs::{self, File};
use std::io::{self, Write};
use std::path::PathBuf;

use tribunal_engine::stored::Version;

use super::seeds::{self, Seeds};
use super::{Failure, Reason};

/// The variable that names another file, or is `off`.
const VARIABLE: &str = "TRIBUNAL_REGRESSIONS";

const FILE: &str = "tribunal-regressions.txt";

const HEADER: &str = "# Seeds on which a test has failed. They run first. Commit this file.\n";

/// The start of the line with the format version. It is a comment, so that earlier releases can read the file.
const VERSION_PREFIX: &str = "# format version ";
const VERSION: u32 = 1;

/// Runs a test with some seeds.
pub type Run<'a> = &'a dyn Fn(&Seeds) -> Result<(), Failure>;

/// Runs the stored seeds of the current test, and then its own. Stores a seed that fails.
///
/// # Panics
/// If the test fails, with its report.
#[track_caller]
pub fn assert_valid(seeds: &Seeds, run: Run<'_>) {
    let outcome = seeds.resolve().and_then(|seeds| {
        // Whoever asks for one seed wants to see that one.
        match Regressions::of_this_test().filter(|_| seeds.single().is_none()) {
            Some(regressions) => regressions.around(&seeds, run),
            None => run(&seeds),
        }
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
struct Regressions {
    path: PathBuf,
    test: String,
}

impl Regressions {
    /// Returns `None` outside a `#[test]`, whose thread has its name.
    fn of_this_test() -> Option<Self> {
        let path = match std::env::var_os(VARIABLE) {
            Some(path) if path == "off" => return None,
            Some(path) if !path.is_empty() => path.into(),
            _ => PathBuf::from(std::env::var_os("CARGO_MANIFEST_DIR")?).join(FILE),
        };
        let thread = std::thread::current();
        let name = thread.name().filter(|name| *name != "main")?;
        let test = format!("{}::{name}", binary_name()?);
        Some(Self { path, test })
    }

    fn around(&self, seeds: &Seeds, run: Run<'_>) -> Result<(), Failure> {
        let path = self.path.display();
        for seed in self.read()? {
            // One run may cover too little for a valid verdict. The other seeds decide that.
            if let Err(failure) = run(&Seeds::only(seed))
                && (failure.has_undecided_run || matches!(failure.reason, Reason::Invalid { .. }))
            {
                return Err(failure.with_line(&format!("This seed is from {path}.")));
            }
        }

        run(seeds).map_err(|failure| {
            let Reason::Invalid { seed, .. } = failure.reason else {
                return failure;
            };
            failure.with_line(&match self.append(seed) {
                Ok(()) => format!("The seed was added to {path}, and will run first."),
                Err(error) => format!("warning: cannot add the seed to {path}: {error}"),
            })
        })
    }

    fn read(&self) -> Result<Vec<u64>, Failure> {
        let refused = |why: String| Failure::refused(format!("{}: {why}", self.path.display()));
        let text = match fs::read_to_string(&self.path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => String::new(),
            read => read.map_err(|error| refused(error.to_string()))?,
        };

        let mut own = Vec::new();
        for (index, line) in text.lines().map(str::trim).enumerate() {
            if let Some(version) = line.strip_prefix(VERSION_PREFIX) {
                let version = version.parse().map_err(anyhow::Error::from);
                let checked = version.and_then(|version| Ok(Version::<VERSION>::check(version)?));
                checked.map_err(|why| refused(format!("line {}: {why}", index + 1)))?;
            }
            if line.is_empty() || line.starts_with('#') {
                continue;
            }
            let (seed, test) = line.split_once(' ').unwrap_or((line, ""));
            let seed = seeds::seed(seed);
            let seed = seed.map_err(|why| refused(format!("line {}: {why}", index + 1)))?;
            if test.trim() == self.test && !own.contains(&seed) {
                own.push(seed);
            }
        }
        Ok(own)
    }

    fn append(&self, seed: u64) -> io::Result<()> {
        let before = fs::read_to_string(&self.path).unwrap_or_default();
        let start = match before.chars().last() {
            None => &format!("{HEADER}{VERSION_PREFIX}{VERSION}\n"),
            Some('\n') => "",
            Some(_) => "\n",
        };
        // Other tests may append at the same time, so the line is one write.
        let mut file = File::options().create(true).append(true).open(&self.path)?;
        file.write_all(format!("{start}{seed} {}\n", self.test).as_bytes())
    }
}

#[cfg(test)]
mod tests {
    use std::cell::RefCell;

    use super::*;

    #[test]
    fn a_stored_seed_must_reach_a_verdict() {
        let path = std::env::temp_dir().join(format!("tribunal-undecided-{}", std::process::id()));
        fs::write(&path, "17 a\n").unwrap();
        let stored = Regressions {
            path,
            test: "a".to_owned(),
        };

        let undecided = Failure {
            has_undecided_run: true,
            ..Failure::unknown(String::new())
        };
        let run = |seeds: &Seeds| seeds.single().map_or(Ok(()), |_| Err(undecided.clone()));
        assert!(stored.around(&Seeds::default(), &run).is_err());
        fs::remove_file(stored.path).unwrap();
    }

    #[test]
    fn a_failing_seed_runs_first_from_then_on() {
        let path = std::env::temp_dir().join(format!("tribunal-seeds-{}", std::process::id()));
        let ran = RefCell::new(Vec::new());
        let run = |test: &str, failing: u64| {
            let (path, test) = (path.clone(), test.to_owned());
            let outcome = Regressions { path, test }.around(&Seeds::default(), &|seeds| {
                ran.borrow_mut().push(seeds.single());
                let (seed, violated) = (failing, String::new());
                match seeds.single() {
                    Some(other) if other != seed => Err(Failure::new(Reason::Unknown, violated)),
                    _ if seed == 0 => Ok(()),
                    _ => Err(Failure::new(Reason::Invalid { seed, violated }, "".into())),
                }
            });
            (outcome.is_ok(), ran.take())
        };

        assert_eq!(run("a", 17), (false, vec![None]));
        assert_eq!(run("a", 17), (false, vec![Some(17)]));
        assert_eq!(run("a", 0), (true, vec![Some(17), None]), "after the fix");
        assert_eq!(run("b", 0), (true, vec![None]), "another test");
        assert_eq!(
            fs::read_to_string(&path).unwrap(),
            format!("{HEADER}# format version 1\n17 a\n")
        );
        fs::remove_file(&path).unwrap();
    }

    #[test]
    fn a_file_without_a_version_is_read_and_a_newer_one_is_refused() {
        let path = std::env::temp_dir().join(format!("tribunal-version-{}", std::process::id()));
        let read = |text: &str| {
            fs::write(&path, text).unwrap();
            let (path, test) = (path.clone(), "a".to_owned());
            Regressions { path, test }.read()
        };

        assert_eq!(read("17 a\n").unwrap(), [17]);
        let failure = read("# format version 2\n17 a\n").unwrap_err();
        assert!(failure.contains("upgrade Tribunal"), "{failure}");
        fs::remove_file(path).unwrap();
    }
}
