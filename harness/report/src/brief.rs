//! The short answer on a terminal: what happened, the important steps, where the report is, and what to do next.
//! `--verbose` prints everything instead.
//!
//! ```text
//! ✗ INVALID  an acknowledged write is gone: read x found nothing after write x 6; n1 gave the wrong answer
//!   19 of 225 runs fail so, first seed 4 · planted bug RD1 · not linearizable
//!
//!      1  client 2  write x 6
//!      …
//!   ✗ 26  client 9  nil, from n1
//!   7 of 26 steps; -v shows all
//!
//!   report  target/tribunal/latest/index.html
//!   again   tribunal simulate --bugs RD1 --properties off --seed 4
//! ```

use anstream::adapter::strip_str;
use anstyle::AnsiColor;
use tribunal_engine::conclusion::Conclusion;
use tribunal_engine::finding::Finding;
use tribunal_engine::quantity::{counted, grouped};

use crate::explain::{Glance, Moment};
use crate::paragraph::wrapped;
use crate::terminal::style_of;

/// The most failures that are shown with their steps. For the others, only a headline is shown.
const FAILURES_TOLD: usize = 3;

/// An answer that is being written. It wraps lines if it is for a terminal.
pub struct Brief {
    columns: Option<usize>,
    lines: Vec<String>,
}

impl Brief {
    pub fn new(columns: Option<usize>) -> Self {
        Self {
            columns,
            lines: Vec::new(),
        }
    }

    pub fn text(&self) -> String {
        self.lines.join("\n")
    }

    /// Writes the line of the verdict: `✓ VALID  linearizable and live`.
    pub fn verdict(&mut self, word: &str, what: &str) {
        let mark = match word {
            "VALID" => "✓",
            "INVALID" => "✗",
            "UNKNOWN" => "?",
            _ => "!",
        };
        let (style, indent) = (style_of(word), word.chars().count() + 4);
        let mut texts = self.fitted(what, indent).into_iter();
        let first = texts.next().unwrap_or_default();
        self.lines.push(
            format!("{style}{mark} {word}{style:#}  {first}")
                .trim_end()
                .to_owned(),
        );
        self.lines
            .extend(texts.map(|line| format!("{:indent$}{line}", "")));
    }

    /// Writes a paragraph below the verdict.
    pub fn paragraph(&mut self, text: &str) {
        let lines = text.lines().flat_map(|line| self.fitted(line, 2));
        let lines: Vec<_> = lines
            .map(|line| format!("  {line}").trim_end().to_owned())
            .collect();
        self.lines.extend(lines);
    }

    pub fn gap(&mut self) {
        self.lines.push(String::new());
    }

    /// Writes facts, each after its label.
    pub fn facts(&mut self, facts: &[(&str, String)]) {
        let labels = facts.iter().map(|(label, _)| label.chars().count());
        let width = labels.max().unwrap_or_default();
        for (label, text) in facts {
            let texts = match *label {
                // These are not wrapped, so that people can copy them.
                "report" | "again" | "next" | "logs" | "trace" => vec![text.clone()],
                "ran" | "covered" => vec![self.cut(text, width + 4)],
                _ => self.fitted(text, width + 4),
            };
            for (index, text) in texts.iter().enumerate() {
                let label = if index == 0 { *label } else { "" };
                let line = format!("  {label:<width$}  {text}");
                self.lines.push(line.trim_end().to_owned());
            }
        }
    }

    /// Writes the important steps of a failure, and how many others there are.
    pub fn moments(&mut self, glance: &Glance) {
        let moments = &glance.moments;
        if moments.is_empty() {
            return;
        }
        self.gap();
        let who = moments.iter().map(|moment| moment.who.chars().count());
        let who = who.max().unwrap_or_default();
        let number = moments.iter().map(|moment| moment.number.to_string().len());
        let number = number.max().unwrap_or_default().max(2) + 2;
        for moment in moments {
            let line = self.moment(moment, number, who);
            self.lines.push(line);
        }

        if moments.len() < glance.all {
            let all = counted(
                glance.all as u64,
                if glance.has_steps {
                    "step"
                } else {
                    "operation"
                },
            );
            self.lines
                .push(format!("  {} of {all}; -v shows all", moments.len()));
        }
    }

    fn moment(&self, moment: &Moment, number: usize, who: usize) -> String {
        let what = self.cut(&moment.what, number + who + 6);
        let text = format!("{:>number$}  {:<who$}  {what}", moment.number, moment.who);
        if !moment.is_wrong {
            return format!("  {text}").trim_end().to_owned();
        }
        let style = AnsiColor::Red.on_default();
        format!(
            "{style}  ✗{}{style:#}",
            text.strip_prefix(' ').unwrap_or(&text)
        )
    }

    /// Splits a text into lines that fit after an indent.
    fn fitted(&self, text: &str, indent: usize) -> Vec<String> {
        match self.columns {
            Some(columns) => wrapped(text, columns.saturating_sub(indent).max(20)),
            None => vec![text.to_owned()],
        }
    }

    /// Shortens a text to one line after an indent. If possible, the text is cut at a comma.
    fn cut(&self, text: &str, indent: usize) -> String {
        let room = self
            .columns
            .map(|columns| columns.saturating_sub(indent).max(20));
        let Some(room) = room.filter(|room| text.chars().count() > *room) else {
            return text.to_owned();
        };
        let kept: String = text.chars().take(room - 1).collect();
        let end = kept.rfind(", ").filter(|end| *end > room / 2);
        format!("{}…", &kept[..end.map_or(kept.len(), |end| end + 2)])
    }
}

/// The places that an answer refers to.
pub struct Places {
    /// The page of the report.
    pub report: String,
    /// A command that tells more, if nothing is wrong.
    pub next: String,
}

/// Returns the answer of a sweep. For each kind of failure, it has the command that reproduces it. If there are none,
/// it says what held and how well that was tested.
pub fn answer(
    conclusion: &Conclusion,
    failures: &[(&Finding, &Glance, String)],
    places: &Places,
    columns: Option<usize>,
) -> String {
    let mut brief = Brief::new(columns);
    let report = || ("report", places.report.clone());
    for (finding, glance, again) in failures.iter().take(FAILURES_TOLD) {
        failure(&mut brief, (finding, glance), conclusion.totals.runs);
        brief.gap();
        let again = ("again", again.clone());
        match failures.len() {
            1 => {
                let mut facts = logs(finding);
                facts.extend([report(), again]);
                facts.extend(conclusion.caveats());
                brief.facts(&facts);
            }
            _ => {
                brief.facts(&[again]);
                brief.gap();
            }
        }
    }

    for (finding, glance, _) in failures.iter().skip(FAILURES_TOLD) {
        let what = &glance.headline.what;
        brief.paragraph(&format!("✗ {what}, first seed {}", finding.seed));
    }
    // With a single failure, everything was already said.
    if failures.len() == 1 {
        return brief.text();
    }

    let first = conclusion.first_line();
    let word = first.split_whitespace().next().unwrap_or_default();
    brief.verdict(word, &conclusion.headline());
    let mut facts = conclusion.caveats();
    facts.extend(conclusion.evidence());
    facts.push(report());
    if failures.is_empty() {
        facts.push(("next", places.next.clone()));
    }
    brief.facts(&facts);
    brief.text()
}

/// Writes what happened, how often, and the important steps.
fn failure(brief: &mut Brief, (finding, glance): (&Finding, &Glance), runs: u64) {
    let headline = &glance.headline;
    brief.verdict("INVALID", &headline.what);
    brief.paragraph(&facts_of(finding, glance, runs));
    if let Some(because) = &glance.because {
        brief.paragraph(because);
    }
    brief.moments(glance);
    if finding.replays == Some(false) {
        brief.gap();
        brief.paragraph("Its steps, taken again, did NOT give the same run: -v says more.");
    }

    // For an audited program, the steps alone do not show what was promised, or what the program wrote before it ended.
    if !finding.is_ours && !finding.because.is_empty() {
        brief.gap();
        let because = finding.because.iter();
        let because = because.filter(|sentence| !sentence.starts_with(OF_THE_OTHERS));
        because.for_each(|sentence| brief.paragraph(sentence));
    }
}

/// Returns a failure without colours: what happened, how often, and the important steps.
pub fn plain_summary(finding: &Finding, glance: &Glance, runs: u64) -> String {
    let mut brief = Brief::new(None);
    failure(&mut brief, (finding, glance), runs);
    strip_str(&brief.text()).to_string()
}

/// Says how many of the runs had this failure, and gives the details behind its headline.
pub fn facts_of(finding: &Finding, glance: &Glance, runs: u64) -> String {
    let seed = finding.seed;
    let mut facts = vec![match (finding.seeds.len(), runs) {
        (_, 0 | 1) => format!("seed {seed}"),
        (failing, runs) => {
            let fail = if failing == 1 { "fails" } else { "fail" };
            let (failing, runs) = (grouped(failing as u64), counted(runs, "run"));
            format!("{failing} of {runs} {fail} so, first seed {seed}")
        }
    }];
    facts.extend(match &finding.bugs[..] {
        [] => None,
        [bug] => Some(format!("planted bug {bug}")),
        bugs => Some(format!("planted bugs {}", bugs.join(", "))),
    });
    facts.push(match &*glance.headline.violated {
        "" => format!("property {}", finding.violated),
        violated => violated.to_owned(),
    });
    facts.join(" · ")
}

/// How a verdict refers to the operations that it does not list. `--verbose` shows them.
const OF_THE_OTHERS: &str = "No other operation helps";

/// Returns where to find the nodes' output.
fn logs(finding: &Finding) -> Vec<(&'static str, String)> {
    let folder = finding.stderr.as_ref();
    folder
        .map(|folder| ("logs", folder.display().to_string()))
        .into_iter()
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_fit_the_terminal_and_what_is_copied_stays_whole() {
        let mut brief = Brief::new(Some(40));
        brief.verdict("VALID", "one two three four five six seven eight nine");
        let command = "tribunal simulate --protocol raft --seeds 200..2000";
        brief.facts(&[
            (
                "covered",
                "ops 17,176 (14,954 ok), faults: kill 3, packet 4".to_owned(),
            ),
            ("next", command.to_owned()),
        ]);
        let lines: Vec<_> = brief
            .lines
            .iter()
            .map(|line| strip_str(line).to_string())
            .collect();

        assert_eq!(
            lines,
            [
                "✓ VALID  one two three four five six",
                "         seven eight nine",
                "  covered  ops 17,176 (14,954 ok), …",
                "  next     tribunal simulate --protocol raft --seeds 200..2000",
            ]
        );
    }
}
