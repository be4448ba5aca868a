//! Writes to standard output.
//!
//! A verdict does not depend on its reader. If the pipe is closed after the first line, or if the disk is full, the
//! exit code is still that of the verdict.

use std::io::{self, IsTerminal, Write};
use std::sync::atomic::{AtomicBool, Ordering};

use rustix::termios::tcgetwinsize;
use tribunal_engine::util::secrets;

use super::{Detail, Options, render};
use crate::progress::note;
use crate::report::Report;

/// True if nobody reads the output any more.
static IS_UNREAD: AtomicBool = AtomicBool::new(false);

/// Prints a report, wrapped for the terminal and with colours if they are wanted.
pub fn print_report(report: &Report<'_>, detail: Detail) {
    let options = Options {
        detail,
        columns: columns(),
        color: true,
        mentions_flags: true,
    };
    print_styled(&render(report, options));
}

/// Prints lines, with their control characters escaped.
pub fn print(text: &str) {
    print_styled(&crate::escape::text(text));
}

/// Prints lines that have colours. If that fails for another reason than a closed pipe, warns once.
pub fn print_styled(text: &str) {
    print_verbatim(&secrets::hide(text));
}

/// Prints a text of our own, such as a page of the manual, whose examples only look like secrets.
pub fn print_verbatim(text: &str) {
    if IS_UNREAD.load(Ordering::Relaxed) {
        return;
    }

    let text = crate::escape::workflow_commands(text);
    let mut out = anstream::stdout();
    let written = out.write_all(format!("{text}\n").as_bytes());
    if let Err(error) = written.and_then(|()| out.flush()) {
        IS_UNREAD.store(true, Ordering::Relaxed);
        if error.kind() != io::ErrorKind::BrokenPipe {
            note(&format!(
                "warning: cannot write to standard output ({error}); the exit code still gives the verdict"
            ));
        }
    }
}

/// Returns the width of the terminal, or the value of `COLUMNS`. Returns `None` for a file or a pipe. Lines are then
/// not wrapped, so that programs like grep find all words in them.
pub fn columns() -> Option<usize> {
    let named = std::env::var("COLUMNS").ok();
    let named = named.and_then(|columns| columns.parse().ok());
    let stdout = io::stdout();
    let size = || {
        stdout
            .is_terminal()
            .then(|| tcgetwinsize(&stdout).ok())
            .flatten()
    };
    let columns = named.or_else(|| Some(usize::from(size()?.ws_col)));
    columns.filter(|columns| *columns > 0)
}
