//! Replaces the reports that flags name, however a command ends.
//!
//! For example, `audit --junit j.xml` first writes a failing `j.xml` that says that the command has not finished, which
//! is all that remains after SIGKILL. Then the verdict replaces that, or else the error that ends the command.

use std::fs;
use std::path::PathBuf;

use maud::html;
use tribunal_engine::conclude::verdict::Status;
use tribunal_histories::file::{self, Mark};
use tribunal_report::exit::{Exit, Failure};
use tribunal_report::pages::page::plain;
use tribunal_report::{Report, junit};
use tribunal_session::files::outputs;

use super::errors;

const UNFINISHED: &str = "the command has not finished; it is still running, or was stopped";
const UNWRITTEN: &str = "the command has ended without writing this report; see its output";

/// A kind of report that a flag names, in all commands that have the flag.
pub(crate) struct Kind {
    pub(crate) flag: &'static str,
    pub(crate) mark: Mark,
    /// Renders a report that says why there is no verdict. A picture cannot, and is emptied instead.
    without_verdict: Option<fn(&str) -> String>,
}

pub(crate) static KINDS: [Kind; 5] = [
    Kind {
        flag: "cycle",
        mark: outputs::CYCLE,
        without_verdict: None,
    },
    Kind {
        flag: "evidence",
        mark: outputs::EVIDENCE,
        without_verdict: Some(evidence),
    },
    Kind {
        flag: "html",
        mark: outputs::PAGE,
        without_verdict: Some(page),
    },
    JUNIT,
    Kind {
        flag: "plot",
        mark: outputs::PLOT,
        without_verdict: None,
    },
];

pub(crate) const JUNIT: Kind = Kind {
    flag: "junit",
    mark: outputs::JUNIT,
    without_verdict: Some(junit_xml),
};

fn evidence(why: &str) -> String {
    // The mark needs this order of the fields.
    format!(
        "{{\"tribunal\":\"error\",\"error\":{}}}\n",
        serde_json::Value::from(why)
    )
}

fn page(why: &str) -> String {
    plain("No verdict", &html! { pre { (why) } })
}

fn junit_xml(why: &str) -> String {
    let report = Report::new("tribunal", Status::Error, why);
    junit::render(&report, junit::cases(&report, false))
}

/// A file for a report.
pub(crate) struct NamedReport {
    pub(crate) path: PathBuf,
    pub(crate) kind: &'static Kind,
}

impl NamedReport {
    /// Returns whether the file may be replaced. A stream has no earlier report, and must not get several.
    fn is_replaceable(&self) -> bool {
        !file::is_stream(&self.path) && self.kind.mark.check(&self.path).is_ok()
    }

    fn content(&self) -> Option<Vec<u8>> {
        fs::read(&self.path).ok()
    }

    /// Replaces the report by one that says why there is no verdict.
    fn withdraw(&self, why: &str) -> Result<(), Failure> {
        let (
            path,
            Kind {
                mark,
                without_verdict,
                ..
            },
        ) = (&self.path, self.kind);
        let written = without_verdict.map(|render| outputs::write(path, *mark, &render(why)));

        // An empty file fits even on a full disk.
        if !matches!(written, Some(Ok(()))) && mark.is_on(path) {
            file::write(path, "").map_err(Failure::cannot("write", path))?;
        }
        written.unwrap_or(Ok(()))
    }
}

/// Does the work of a command, and makes sure that none of its reports keeps an earlier verdict.
pub(crate) fn replacing(
    mut reports: Vec<NamedReport>,
    work: impl FnOnce() -> anyhow::Result<Exit>,
) -> anyhow::Result<Exit> {
    reports.retain(NamedReport::is_replaceable);
    let before = Vec::from_iter(reports.iter().map(|report| {
        // Only an error at the end counts, because the work may create the folder.
        let _ = report.withdraw(UNFINISHED);
        report.content()
    }));

    let ended = work();

    // A child process may have written the report, so only its content can tell.
    for (report, before) in reports.iter().zip(before) {
        match &ended {
            Err(error) => outputs::defer_error(report.withdraw(&errors::text(error))),
            Ok(_) if report.content() == before => outputs::defer_error(report.withdraw(UNWRITTEN)),
            Ok(_) => continue,
        };
    }
    ended
}
