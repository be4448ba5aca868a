//! A panic is a bug in this tool. Its message should make a useful bug report.

use std::{panic, thread};

use tribunal_engine::search::sweep::WORKER;
use tribunal_report::progress::note;

use crate::cli::plan::command_line;

/// Reports panics from now on. A panic inside a run is a result of the sweep, and is only recorded there.
pub(crate) fn report() {
    panic::set_hook(Box::new(|info| {
        let place = info
            .location()
            .map_or_else(String::new, |location| format!(" at {location}"));
        let message = info.payload_as_str().unwrap_or("no message");
        if thread::current().name() == Some(WORKER) {
            note(&format!("a run panicked{place}: {message}"));
        } else {
            ask_for_report(&format!("panicked{place}: {message}"));
        }
    }));
}

pub(crate) fn ask_for_report(what: &str) {
    note(&format!(
        "---- this is a bug in tribunal; please report it ----\n\
         what      {what}\n\
         version   {} on {} {}\n\
         command   {}\n\
         -----------------------------------------------------",
        env!("CARGO_PKG_VERSION"),
        std::env::consts::OS,
        std::env::consts::ARCH,
        command_line::typed()
    ));
}
