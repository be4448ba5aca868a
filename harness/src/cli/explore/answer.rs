//! Shows the answer of a search, writes its report for CI, and keeps its trace.

use std::fmt::Write;
use std::path::Path;

use tribunal_histories::Trace;
use tribunal_protocols::any::Implementation;
use tribunal_report::directory::kept;
use tribunal_report::terminal::print;

use super::flags::Args;
use super::searched::FinishedSearch;
use super::text::{page_of, text_of};
use super::{brief, junit};
use crate::cli::{MessageFormat, replay};

/// Shows the result of a search with an additional line, and stores what it found.
pub(super) fn finish(args: &Args, searched: &FinishedSearch, message: Option<&str>) {
    let mut text = text_of(args, searched);
    if let Some(message) = message {
        let _ = write!(text, "\n  {message}");
    }
    match args.verbose || args.message_format == MessageFormat::Json {
        true => args.message_format.print(&text, &searched.json()),
        false => print(&brief::text(args, searched, message)),
    }
    if let Some(trace) = &searched.explored.counterexample {
        keep(&args.output, searched.steps, trace);
    }
    junit::write(args, junit::of_search(searched, &text));
}

/// Stores a trace, and a page that shows it.
pub(super) fn keep(output: &Path, protocol: &'static dyn Implementation, trace: &Trace) {
    kept(tribunal_report::folder::write_trace(output, trace));
    if let Some(page) = page_of(output) {
        kept(replay::draw(&page, protocol, trace));
    }
}
