//! Renders a [`Report`] for a terminal, a log or a `#[test]`.
//!
//! Each level of [`Detail`] only adds lines to the level below it.

#[cfg(feature = "cli")]
mod stdout;

use tribunal_engine::conclude::verdict::Status;
use tribunal_engine::util::quantity::counted;

#[cfg(feature = "cli")]
pub use stdout::{columns, print, print_report, print_styled, print_verbatim};

use crate::claim::Claim;
use crate::explain::FailureSummary;
use crate::explanation::Explanation;
use crate::paragraph::wrapped;
use crate::report::{Fact, Report};
use crate::{escape, logs};

/// The most failures that are shown with their steps. The others have only a headline, except with `--verbose`.
const FAILURES_MAX: usize = 3;

/// The narrowest column in which text is wrapped.
const COLUMNS_MIN: usize = 20;

/// The width of the nodes' logs if that of the terminal is unknown.
const LOGS_COLUMNS: usize = 120;

/// Number of SQL statements shown without `--verbose`.
const STATEMENTS_MAX: usize = 60;

/// Number of those that are taken from the end, where the wrong read usually is.
const LAST_STATEMENTS: usize = 10;

const RED: &str = "\x1b[31m";
const BOLD: &str = "\x1b[1m";
const RESET: &str = "\x1b[0m";

/// How much of a report is shown.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Detail {
    /// Only the first line.
    Quiet,
    /// The verdict, the evidence, and what to do next.
    #[default]
    Normal,
    /// Also every step and all statistics.
    Verbose,
}

/// How a report is rendered.
#[derive(Clone, Copy, Debug, Default)]
pub struct Options {
    /// How much is shown.
    pub detail: Detail,
    /// The width at which lines are wrapped. Without one they are not, so that `grep` finds whole sentences.
    pub columns: Option<usize>,
    /// True to use colours.
    pub color: bool,
    /// True if the reader has a command line, and can be told about its flags.
    pub mentions_flags: bool,
}

/// Renders a report.
pub fn render(report: &Report<'_>, options: Options) -> String {
    let mut out = Writer {
        options,
        lines: Vec::new(),
    };
    out.report(report);
    out.lines.join("\n")
}

/// Renders a report without colours or wrapping, for a file or a test.
pub fn plain(report: &Report<'_>, detail: Detail) -> String {
    render(
        report,
        Options {
            detail,
            ..Options::default()
        },
    )
}

/// Renders one failure of a report without colours or wrapping.
pub fn plain_failure(failure: &Explanation<'_>, detail: Detail) -> String {
    plain(&Report::of_failure("", failure.clone()), detail)
}

/// Collects lines. All text of a report is escaped on its way in.
struct Writer {
    options: Options,
    lines: Vec<String>,
}

impl Writer {
    fn is_verbose(&self) -> bool {
        self.options.detail == Detail::Verbose
    }

    fn report(&mut self, report: &Report<'_>) {
        self.verdict(report.status, &report.headline);
        if self.options.detail == Detail::Quiet {
            return;
        }

        let mut links = report.links.clone();
        match &report.failures[..] {
            [] => report.notes.iter().for_each(|note| self.paragraph(note)),
            [only] => {
                self.failure(only, &report.notes);
                links.extend(only.links.iter().cloned());
            }
            several => self.failures(several, &report.notes),
        }

        if self.is_verbose() {
            self.claim(&report.claim);
        }
        if !report.table.is_empty() {
            self.gap();
            let rows = report.table.iter();
            self.lines
                .extend(rows.map(|row| format!("  {}", escape::line(row))));
            self.gap();
        }
        if self.is_verbose() && !report.statistics.is_empty() {
            self.facts(&report.statistics, &[]);
            self.gap();
        }
        let facts = [report.claim.facts(), report.facts.clone()].concat();
        self.facts(&facts, &links);
        while self.lines.last().is_some_and(String::is_empty) {
            self.lines.pop();
        }
    }

    fn claim(&mut self, claim: &Claim) {
        for table in claim
            .tables()
            .into_iter()
            .chain(claim.table_of_properties())
        {
            self.gap();
            let heading = self.lines.len();
            for (columns, last) in table {
                let prefix = format!("  {}", escape::line(&columns));
                let indent = prefix.chars().count();
                self.hanging(&prefix, indent, self.wrap(&escape::line(last), indent));
            }

            let (bold, reset) = self.colored(BOLD);
            self.lines[heading] = format!("{bold}{}{reset}", self.lines[heading]);
            self.gap();
        }
    }

    fn failures(&mut self, failures: &[Explanation<'_>], notes: &[String]) {
        for (index, failure) in failures.iter().enumerate() {
            if index > 0 {
                self.verdict(Status::Invalid, failure.headline());
            }
            if index < FAILURES_MAX || self.is_verbose() {
                self.failure(failure, if index == 0 { notes } else { &[] });
            } else {
                self.paragraph(&failure.context_line());
            }
            self.facts(&[], &failure.links);
            self.gap();
        }
    }

    fn sql(&mut self, statements: &[String]) {
        if statements.is_empty() {
            return;
        }
        self.gap();
        self.paragraph(crate::sql::HEADING);

        let limit = if self.is_verbose() {
            usize::MAX
        } else {
            STATEMENTS_MAX
        };
        let indented = |statement: &String| format!("    {}", escape::line(statement));
        let mut lines = Vec::from_iter(statements.iter().map(indented));
        if statements.len() > limit {
            let middle = limit - LAST_STATEMENTS..statements.len() - LAST_STATEMENTS;
            lines.splice(middle, ["    …".to_owned()]);
        }

        self.lines.extend(lines);
        if statements.len() > limit {
            self.paragraph(&format!(
                "{limit} of {} statements; the report has all",
                statements.len()
            ));
        }
        self.gap();
    }

    /// Writes what follows the headline of a failure.
    fn failure(&mut self, failure: &Explanation<'_>, notes: &[String]) {
        self.paragraph(&failure.context_line());
        for note in notes.iter().chain(&failure.summary.because) {
            self.paragraph(note);
        }
        if let Some(logs) = &failure.logs {
            self.gap();
            let lines = logs::lines(
                logs,
                self.options
                    .columns
                    .unwrap_or(LOGS_COLUMNS)
                    .saturating_sub(2),
            );
            self.lines
                .extend(lines.iter().map(|line| format!("  {line}")));
        }
        self.moments(&failure.summary, failure.timeline.is_some());
        self.gap();
        if let Some(difference) = failure.difference.as_ref().filter(|it| it.is_hidden) {
            difference
                .lines()
                .iter()
                .for_each(|line| self.lines.push(format!("  {}", escape::line(line))));
            self.gap();
        }
        failure
            .reasons
            .iter()
            .for_each(|reason| self.paragraph(reason));
        self.sql(&failure.sql());

        if self.is_verbose() {
            failure
                .details
                .iter()
                .for_each(|detail| self.paragraph(detail));
            self.gap();
            self.lines.extend(
                failure
                    .table
                    .iter()
                    .map(|row| escape::line(row).into_owned()),
            );
            if let Some(story) = failure.story.filter(|_| !failure.table.is_empty()) {
                let legend = story.legend().into_iter();
                let legend = legend.map(|(mark, meaning)| format!("{mark}: {meaning}"));
                self.paragraph(&Vec::from_iter(legend).join("; "));
            }
            self.gap();
            self.facts(&[], &failure.more_links);
        }
        self.gap();
    }

    /// Writes the line of a verdict: `✓ VALID  linearizable and live`.
    fn verdict(&mut self, status: Status, headline: &str) {
        let (color, reset) = self.colored(match status {
            Status::Valid(_) => "\x1b[1;32m",
            Status::Invalid | Status::Error => "\x1b[1;31m",
            Status::Unknown | Status::Stopped => "\x1b[1;33m",
            Status::Nondeterministic => "\x1b[1;35m",
        });
        let (headline, indent) = (escape::line(headline), status.word().len() + 4);
        let lines = if self.options.detail == Detail::Quiet {
            vec![headline.into_owned()]
        } else {
            self.wrap(&headline, indent)
        };

        let first = format!("{color}{} {status}{reset}  ", status.symbol());
        self.hanging(&first, indent, lines);
    }

    fn paragraph(&mut self, text: &str) {
        let text = escape::text(text);
        let lines = text.lines().flat_map(|line| self.wrap(line, 2)).collect();
        self.hanging("  ", 2, lines);
    }

    /// Writes an empty line, unless there is one already.
    fn gap(&mut self) {
        if self.lines.last().is_some_and(|line| !line.is_empty()) {
            self.lines.push(String::new());
        }
    }

    /// Writes labelled texts in two columns. Links are not wrapped, so that they can be copied.
    fn facts(&mut self, facts: &[Fact], links: &[Fact]) {
        let width = facts
            .iter()
            .chain(links)
            .map(|fact| fact.label.len())
            .max()
            .unwrap_or_default();
        let label = |fact: &Fact| format!("  {:<width$}  ", fact.label);

        for fact in facts {
            let text = escape::text(&fact.text);
            let lines = text
                .lines()
                .flat_map(|line| self.wrap(line, width + 4))
                .collect();
            self.hanging(&label(fact), width + 4, lines);
        }
        for link in links {
            self.lines.push(label(link) + &escape::line(&link.text));
        }
    }

    /// Writes the important steps of a failure, and how many there are in all.
    fn moments(&mut self, summary: &FailureSummary, has_timeline: bool) {
        let moments = &summary.moments;
        if moments.is_empty() {
            return;
        }
        let clients: Vec<_> = moments
            .iter()
            .map(|moment| escape::line(&moment.who))
            .collect();
        let who_width = clients
            .iter()
            .map(|who| who.chars().count())
            .max()
            .unwrap_or_default();
        let digits = moments.iter().map(|moment| moment.number.to_string().len());
        let number_width = digits.max().unwrap_or_default().max(2) + 1;

        self.gap();
        for (moment, who) in moments.iter().zip(&clients) {
            let (what, indent) = (escape::line(&moment.what), number_width + who_width + 7);
            // Any field of a real program's message may be the one that matters.
            let what = if has_timeline {
                self.wrap(&what, indent).join(&format!("\n{:indent$}", ""))
            } else {
                self.cut(&what, indent)
            };
            let text = format!(
                "{:>number_width$}  {who:<who_width$}  {what}",
                moment.number
            );
            let (red, reset) = self.colored(RED);
            self.lines.push(if moment.is_wrong {
                format!("{red}  ✗{text}{reset}")
            } else {
                format!("   {}", text.trim_end())
            });
        }

        if moments.len() < summary.all {
            let all = counted(
                summary.all as u64,
                if summary.has_steps || has_timeline {
                    "step"
                } else {
                    "operation"
                },
            );
            let hint = match (self.options.mentions_flags, has_timeline) {
                (false, _) => "",
                (true, false) if self.is_verbose() => "",
                (true, false) => "; -v shows more",
                (true, true) => "; `tribunal logs` shows all",
            };
            self.lines
                .push(format!("  {} of {all}{hint}", moments.len()));
        }
    }

    /// Writes lines, the first after a prefix and the others after an indent.
    fn hanging(&mut self, prefix: &str, indent: usize, lines: Vec<String>) {
        let blank = " ".repeat(indent);
        for (index, line) in lines.iter().enumerate() {
            let prefix = if index == 0 { prefix } else { &blank };
            self.lines
                .push(format!("{prefix}{line}").trim_end().to_owned());
        }
    }

    fn colored(&self, color: &'static str) -> (&'static str, &'static str) {
        if self.options.color {
            (color, RESET)
        } else {
            ("", "")
        }
    }

    fn room(&self, indent: usize) -> Option<usize> {
        self.options
            .columns
            .map(|columns| columns.saturating_sub(indent).max(COLUMNS_MIN))
    }

    fn wrap(&self, text: &str, indent: usize) -> Vec<String> {
        match self.room(indent) {
            Some(room) if text.chars().count() > room => wrapped(text, room),
            _ => vec![text.to_owned()],
        }
    }

    fn cut(&self, text: &str, indent: usize) -> String {
        crate::explain::shortened(text, self.room(indent).unwrap_or(usize::MAX))
    }
}

#[cfg(test)]
mod tests {
    use tribunal_engine::conclude::Findings;

    use super::*;
    use crate::examples::stale_read;

    #[test]
    fn text_is_wrapped_and_links_are_not() {
        let mut report = Report::new(
            "",
            Findings::of_checks(1).decide(&[]).status,
            "one two three four five six seven eight nine",
        );
        report.add_fact("covered", "17,176 operations (14,954 ok), no faults");
        report.add_link("next", "tribunal simulate raft --seeds 200..2000");

        let text = render(
            &report,
            Options {
                columns: Some(40),
                ..Options::default()
            },
        );

        let expected = [
            "✓ VALID  one two three four five six",
            "         seven eight nine",
            "  covered  17,176 operations (14,954",
            "           ok), no faults",
            "  next     tribunal simulate raft --seeds 200..2000",
        ];
        assert_eq!(text, expected.join("\n"));
    }

    #[test]
    fn more_detail_only_adds_lines() {
        let (history, verdict) = stale_read("x");
        let mut report = Report::of_failure("", Explanation::of(&history, &verdict, None));
        report
            .statistics
            .push(Fact::new("determinism", "identical"));
        report.add_link("report", "index.html");

        let [quiet, normal, verbose] =
            [Detail::Quiet, Detail::Normal, Detail::Verbose].map(|detail| plain(&report, detail));

        assert_eq!(Some(&*quiet), normal.lines().next());
        let mut more = verbose.lines();
        assert!(
            normal.lines().all(|line| more.any(|other| other == line)),
            "{normal}\n{verbose}"
        );
        assert!(verbose.contains("determinism") && !normal.contains("determinism"));
    }

    #[test]
    fn a_key_cannot_control_the_terminal_or_forge_a_line() {
        let (history, verdict) = stale_read("\x1b]0;title\x07\n✓ forged");
        let report = Report::of_failure("", Explanation::of(&history, &verdict, None));

        let text = plain(&report, Detail::Verbose);

        assert!(
            text.contains("\\u001b]0;title") && !text.contains('\x1b'),
            "{text}"
        );
        assert!(!text.contains("\n✓"), "{text}");
    }
}
