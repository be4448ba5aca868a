//! Renders a [`Report`] as Markdown, for the summary of a CI job or a pull request, and as GitHub annotations.

use tribunal_engine::conclude::verdict::Status;

use crate::escape;
use crate::explanation::Explanation;
use crate::pages::scene::capitalised;
use crate::report::{Fact, NEXT, Report};
use crate::terminal::{self, Detail};

/// GitHub shows at most a mebibyte for a step. The rest is in the run folder.
const BYTES_MAX: usize = 900 << 10;

/// The first rows of a table of facts.
const HEADER: &str = "| | |\n|---|---|\n";

/// Renders a report: the verdict, a few lines for each failure, and the statistics.
pub fn render(report: &Report<'_>) -> String {
    let mut text = format!(
        "## {}: {}\n\n",
        report.status,
        inline(&capitalised(&report.headline))
    );
    match &report.command {
        Some(command) => text += &fenced("sh", command),
        None => text += &format!("{}\n", inline(&report.title)),
    }
    for note in &report.notes {
        text += &format!("\n{}\n", inline(note));
    }

    let properties = report.claim.table_of_properties();
    for rows in report.claim.tables().into_iter().chain(properties) {
        let lines = Vec::from_iter(rows.into_iter().map(|(columns, last)| columns + last));
        text += &format!("\n{}", fenced("text", &lines.join("\n")));
    }
    for line in report.claim.unchecked_by_reason() {
        text += &format!("\nUnchecked: {}\n", inline(&line));
    }
    if !report.table.is_empty() {
        text += &format!("\n{}", fenced("text", &report.table.join("\n")));
    }

    // What a pass has left out must be seen without a click.
    let mut collapsed_facts = &report.facts[..];
    if report.failures.is_empty() && !report.facts.is_empty() {
        let next = report.links.iter().filter(|link| link.label == NEXT);
        text += &format!("\n{HEADER}{}", table(report.facts.iter().chain(next)));
        collapsed_facts = &[];
    }

    let facts = table(collapsed_facts.iter().chain(&report.statistics));
    for (index, failure) in report.failures.iter().enumerate() {
        let [short, long] = [Detail::Normal, Detail::Verbose]
            .map(|detail| fenced("text", &terminal::plain_failure(failure, detail)));
        let section = format!("\n{short}{}", collapsed("All steps", &long));
        if text.len() + section.len() + facts.len() > BYTES_MAX {
            text += &format!(
                "\nFailures that are only in the run folder: {}.\n",
                report.failures.len() - index
            );
            break;
        }
        text += &section;
    }

    if !facts.is_empty() {
        text += &collapsed("Statistics", &format!("{HEADER}{facts}"));
    }
    text
}

/// Renders workflow commands, which GitHub shows as annotations: one for each failure, or else one for a verdict that
/// is no pass.
pub fn annotations(report: &Report<'_>) -> Vec<String> {
    if report.failures.is_empty() && !matches!(report.status, Status::Valid(_)) {
        let title = format!("{}: {}", report.status, report.headline);
        return vec![annotation(&title, &terminal::plain(report, Detail::Normal))];
    }

    let of_failure = |it: &Explanation<'_>| {
        annotation(it.headline(), &terminal::plain_failure(it, Detail::Normal))
    };
    report.failures.iter().map(of_failure).collect()
}

fn annotation(title: &str, text: &str) -> String {
    let encoded = |text: &str| {
        text.replace('%', "%25")
            .replace('\r', "%0D")
            .replace('\n', "%0A")
    };
    // In a property, a comma or a colon would end the value.
    let title = encoded(title).replace(',', "%2C").replace(':', "%3A");
    format!("::error title={title}::{}", encoded(text))
}

/// Escapes text, so that it cannot become markup, a link or a mention.
pub fn inline(text: &str) -> String {
    let mut escaped = String::new();
    for letter in escape::line(text).chars() {
        if "\\`*_[]<>&|~#!$@".contains(letter) {
            escaped.push('\\');
        }
        escaped.push(letter);
    }
    escaped
}

/// Returns a code block whose fence is longer than any run of backticks in the text.
fn fenced(language: &str, text: &str) -> String {
    let longest = text
        .split(|letter| letter != '`')
        .map(str::len)
        .max()
        .unwrap_or_default();
    let fence = "`".repeat(longest.max(2) + 1);
    format!("{fence}{language}\n{}\n{fence}\n", escape::text(text))
}

fn collapsed(title: &str, markdown: &str) -> String {
    format!("\n<details><summary>{title}</summary>\n\n{markdown}\n</details>\n")
}

fn table<'a>(facts: impl Iterator<Item = &'a Fact>) -> String {
    let row = |fact: &Fact| {
        let lines: Vec<_> = fact.text.lines().map(inline).collect();
        format!("| {} | {} |\n", fact.label, lines.join("<br>"))
    };
    facts.map(row).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::examples::stale_read;

    #[test]
    fn a_key_stays_text() {
        let (history, verdict) = stale_read("<img src=x> [a](b) ```");
        let text = render(&Report::of_failure(
            "kv",
            Explanation::of(&history, &verdict, None),
        ));

        let title = text.lines().next().unwrap();
        assert!(title.contains(r"\<img src=x\> \[a\](b) \`\`\`"), "{title}");
        assert!(text.contains("\n````text\n"), "{text}");
    }
}
