//! Reads and writes histories, either in files or, for `-`, on standard input and output.

use std::io::{self, BufRead, BufWriter, Read, Write};
use std::path::{Path, PathBuf};

use regex_lite::Regex;
use tribunal_engine::util::quantity::counted;
use tribunal_histories::format::{
    self, Alternatives, CannotWrite, Control, EDN_COMMENT, Hints, LoadError, ReadError, Reading,
    Rereading, decode,
};
use tribunal_histories::{
    BuildOptions, EventRecord, EventWriter, Format, History, Kind, Loaded, Synthesis, file,
};
use tribunal_report::exit::Failure;
use tribunal_report::progress::note;
use tribunal_session::input::allowance::Allowance;
use tribunal_session::input::{self, plain_name};

/// The most bytes that are written at a time.
const BUFFER_BYTES: usize = 256 << 10;

/// The fate of a native history whose writer died in mid-write.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub enum Torn {
    /// Check the complete lines
    Allow,
    /// Reject the file
    Reject,
}

/// Loads a history from a file, or from standard input for `-`, without the lines that match `skipped`.
pub fn load(
    path: &Path,
    from: Option<Format>,
    options: BuildOptions,
    torn: Torn,
    (hints, skipped): (&Hints, Option<&Regex>),
    allowance: &Allowance,
) -> Result<(Reading, Alternatives), Failure> {
    let files = located(path)?;
    let open = || -> Result<Box<dyn BufRead>, Failure> {
        let input = allowance.limit(open(path, &files)?);
        Ok(match skipped {
            Some(regex) => Box::new(io::Cursor::new(without_lines(input, regex)?)),
            None => Box::new(input),
        })
    };
    let reopen = || open().map_err(|failure| io::Error::other(failure.message));
    let is_stored = path.as_os_str() != "-" && files.iter().all(|file| file.is_file());
    let rereading = if is_stored {
        Rereading::Reopen(&reopen)
    } else {
        Rereading::Copy
    };

    let mut input = open()?;
    let (mut reading, alternatives) = format::read_with_hints(
        &mut input,
        from,
        options,
        hints,
        Control {
            rereading,
            stop: &|| allowance.is_late(),
        },
    )
    .map_err(|error| {
        let is_odd_line = matches!(
            error,
            LoadError::Read(ReadError::NotAnEvent { .. }) | LoadError::Rule(_)
        );
        let mut failure = Failure::from(error);
        if is_odd_line && skipped.is_none() {
            failure.message +=
                "\nif some lines are no operations, `check --skip-lines REGEX` leaves them out";
        }
        failure
    })?;
    add_final_polls(path, &mut reading.loaded, options)?;

    match (reading.loaded.truncated, torn) {
        (Some(truncation), Torn::Reject) => {
            let why = format!("{truncation}; use `--torn allow` to check them");
            Err(Failure::usage(why))
        }
        _ => Ok((reading, alternatives)),
    }
}

/// Empties the lines that match, so that the others keep their numbers.
fn without_lines(input: impl BufRead, regex: &Regex) -> Result<Vec<u8>, Failure> {
    let failed = |line, source| LoadError::from(ReadError::Io { line, source });
    let (mut text, mut count) = (Vec::new(), 0);
    let input = decode::log(input).map_err(|error| failed(1, error))?;
    for (number, line) in (1..).zip(input.split(b'\n')) {
        let line = line.map_err(|error| failed(number, error))?;
        if regex.is_match(&String::from_utf8_lossy(&line)) {
            count += 1;
        } else {
            text.extend(line);
        }
        text.push(b'\n');
    }

    note(&format!(
        "note: --skip-lines left out {}",
        counted(count, "line")
    ));
    Ok(text)
}

/// Completes the `history.edn` of a Kafka test of Maelstrom. Only `history.txt` has the results of its final polls.
fn add_final_polls(path: &Path, loaded: &mut Loaded, options: BuildOptions) -> Result<(), Failure> {
    let Some(file) = text_beside(path)
        .filter(|_| loaded.format == Format::Edn && loaded.history.has_blank_polls())
    else {
        return Ok(());
    };
    let wrong = |why: String| {
        Failure::usage(format!(
            "cannot take the final polls from {}: {why}",
            file.display()
        ))
    };

    let text = input::open(&file).map_err(|error| wrong(error.to_string()))?;
    let text = format::read_history(text, Some(Format::JepsenLog), options)
        .map_err(|error| wrong(error.to_string()))?;
    if !loaded.history.take_polls_from(&text.history) {
        return Err(wrong(
            "it has other events than history.edn; use the files of one run".to_owned(),
        ));
    }
    note(&format!(
        "{}: taking the final polls from {}",
        path.display(),
        file.display()
    ));
    Ok(())
}

/// Returns the `history.txt` of the test whose `history.edn` a path stands for.
pub fn text_beside(path: &Path) -> Option<PathBuf> {
    let is_of_test = BESIDE
        .iter()
        .chain(&HISTORIES[..1])
        .any(|name| plain_name(path).ends_with(name));
    let folder = if is_of_test { path.parent()? } else { path };
    input::find(folder.join(HISTORIES[1]))
}

/// Opens the files that a path stands for, one after another.
fn open(path: &Path, files: &[PathBuf]) -> Result<Box<dyn BufRead>, Failure> {
    let mut all: Box<dyn BufRead> = Box::new(io::empty());
    for file in files {
        let opened = match input::open(file) {
            Err(error) if error.kind() == io::ErrorKind::InvalidData => Err(Failure::usage(error)),
            // Callers put the path before the message.
            Err(error) if file == path => {
                Err(Failure::io(format!("cannot open the file: {error}")))
            }
            other => other.map_err(Failure::cannot("open", file)),
        };
        all = Box::new(all.chain(opened?));
    }
    Ok(all)
}

/// The files in which a Jepsen test stores its history, beginning with the best.
const HISTORIES: [&str; 3] = ["history.edn", "history.txt", "jepsen.log"];

/// Other files of a Jepsen test that people may mistake for the history: its binary formats, and the verdict.
const BESIDE: [&str; 3] = ["test.jepsen", "test.fressian", "results.edn"];

/// Returns the files that a path stands for. Usually that is the path itself. The directory of a Jepsen test, and files
/// in it without events, stand for the test's history. Reports of etcd's tests stand for the reports of all clients.
fn located(path: &Path) -> Result<Vec<PathBuf>, Failure> {
    if path.as_os_str() == "-" {
        return Ok(vec![path.to_owned()]);
    }
    if let Some(folder) = folder_of_reports(path) {
        let files = reports_of_clients(folder).map_err(Failure::cannot("read", folder))?;
        // The report of a single client lacks the writes of the others, but has reads that returned their values.
        if files.len() > 1 {
            let (path, count) = (path.display(), files.len());
            note(&format!(
                "{path}: checking all {count} reports of its test together"
            ));
            return Ok(files);
        }
    }

    let is_beside = plain_name(path)
        .file_name()
        .is_some_and(|name| BESIDE.iter().any(|other| name == *other));
    let folder = match (path.is_dir(), is_beside) {
        (true, _) => path,
        (false, true) => path.parent().unwrap_or(Path::new("")),
        (false, false) => return Ok(vec![path.to_owned()]),
    };
    let history = HISTORIES.iter().find_map(|it| input::find(folder.join(it)));
    let mut files = Vec::from_iter(history);
    if files.is_empty() && path.is_dir() {
        files = reports_of_clients(folder).map_err(Failure::cannot("read", folder))?;
    }

    let Some(first) = files.first() else {
        return Err(match path.is_dir() {
            true => Failure::io("the directory has neither a history.edn nor etcd client reports"),
            false => Failure::usage(
                "the file has no readable events, and there is no history.edn next to it",
            ),
        });
    };
    note(&match files.len() {
        1 => format!("{}: reading {}", path.display(), first.display()),
        count => format!("{}: reading {count} reports of clients", path.display()),
    });
    Ok(files)
}

/// Returns the directory with the reports of all clients, if a path is one of these reports.
fn folder_of_reports(path: &Path) -> Option<&Path> {
    let client = path
        .parent()
        .filter(|_| plain_name(path).ends_with("operations.json"))?;
    let name = client.file_name()?.to_str()?;
    client.parent().filter(|_| name.starts_with("client-"))
}

/// Returns the reports of etcd's clients in a directory: `client-3/operations.json` and `client-3/watch.json`.
fn reports_of_clients(folder: &Path) -> io::Result<Vec<PathBuf>> {
    let mut files = Vec::new();
    for entry in folder.read_dir()? {
        let client = entry?.path();
        let name = client.file_name().and_then(|name| name.to_str());
        if name.is_some_and(|name| name.starts_with("client-")) {
            let reports = ["operations.json", "watch.json"].map(|report| client.join(report));
            files.extend(reports.into_iter().filter_map(input::find));
        }
    }
    files.sort();
    Ok(files)
}

/// Returns the format in which a file with this name is written. Refuses a name that promises other content.
fn format_of_name(path: &Path) -> Result<Format, Failure> {
    let extension = path
        .extension()
        .unwrap_or_default()
        .to_string_lossy()
        .to_lowercase();
    let why = match Format::of_extension(&extension) {
        Some(format) if format.is_written() => return Ok(format),
        Some(format) => CannotWrite::OnlyRead(format).to_string(),
        None if ["gz", "zst"].contains(&&*extension) => {
            "histories are written without compression".to_owned()
        }
        None => return Ok(Format::Jsonl),
    };
    Err(Failure::usage(format!(
        "{}: {why}; choose another name, or a format with --to",
        path.display()
    )))
}

pub struct HistoryOutput {
    /// The file, or `None` for standard output.
    pub file: Option<PathBuf>,
    pub format: Format,
}

impl HistoryOutput {
    /// Returns an output to a file, or to standard output for `-`. If no format is given, the file's name decides, and
    /// the default is JSON Lines.
    pub fn new(path: &Path, format: Option<Format>) -> Result<Self, Failure> {
        Ok(Self {
            file: (path.as_os_str() != "-").then(|| path.to_owned()),
            format: format.map_or_else(|| format_of_name(path), Ok)?,
        })
    }

    /// Writes a history that was read from a file of the format `origin`.
    pub fn write_history(&self, history: &History, origin: Format) -> anyhow::Result<()> {
        // If an invocation was not recorded, writing it would claim to know when its operation began.
        let is_recorded = |event: &EventRecord| !history.is_untimed() || event.kind != Kind::Invoke;
        self.write(origin, |writer| {
            let mut events = history.records().filter(is_recorded);
            events.try_for_each(|event| writer.write(&event))
        })
    }

    /// Writes a synthetic history, and returns the number of its operations. Now and then, `goes_on` gets that number.
    pub fn write_synthesis(
        &self,
        synthesis: Synthesis,
        goes_on: &mut dyn FnMut(u64) -> bool,
    ) -> anyhow::Result<u64> {
        // Reading the clock takes longer than creating an event.
        const ASK_EVERY: u64 = 1 << 14;

        let mut invoked = 0;
        self.write(self.format, |writer| {
            for event in synthesis.events() {
                let is_invocation = event.kind == Kind::Invoke;
                invoked += u64::from(is_invocation);
                if is_invocation && invoked.is_multiple_of(ASK_EVERY) && !goes_on(invoked) {
                    break;
                }
                writer.write(&event)?;
            }
            Ok(())
        })?;
        Ok(invoked)
    }

    /// Passes a writer to `write`, and completes the output. `origin` is the format that defines the meaning of the
    /// values.
    fn write(
        &self,
        origin: Format,
        write: impl FnOnce(&mut dyn EventWriter) -> io::Result<()>,
    ) -> anyhow::Result<()> {
        // If the format cannot be written, no file must be created.
        self.format.writer(io::sink()).map_err(Failure::usage)?;
        let whole = |out: &mut (dyn Write + Send)| {
            let out = BufWriter::with_capacity(BUFFER_BYTES, out);
            let writer = self.format.writer_of(out, origin);
            let mut writer = writer.map_err(io::Error::other)?;
            write(&mut *writer)?;
            writer.finish()
        };

        match &self.file {
            None => whole(&mut io::stdout())?,
            Some(path) => {
                let marked = |out: &mut (dyn Write + Send)| {
                    // EDN has no header, and the next command must be able to tell this file from Jepsen's own.
                    if (self.format, origin) == (Format::Edn, Format::Edn) {
                        writeln!(out, "{EDN_COMMENT}{origin}")?;
                    }
                    whole(out)
                };
                file::write_with(path, marked).map_err(Failure::cannot("write", path))?;
            }
        }
        Ok(())
    }
}
