//! Markdown for the summary of a pull request or a CI job. What happened comes first, and the statistics are collapsed.

use tribunal_engine::conclusion::{Conclusion, word};
use tribunal_engine::finding::Finding;

use crate::brief;
use crate::explain::Glance;
use crate::pages::scene::capitalised;

/// GitHub shows at most a mebibyte for a step. The rest is in the run's directory.
const BYTES_MAX: usize = 900 << 10;

/// Returns the summary of a sweep, with a few lines for each failure.
pub fn summary(name: &str, conclusion: &Conclusion, findings: &[(&Finding, String)]) -> String {
    let (word, numbers) = (
        word(conclusion.answer),
        folded("All numbers", &conclusion.text()),
    );
    let headline = match findings.first() {
        Some((finding, _)) => capitalised(&finding.sentence),
        None => capitalised(&conclusion.headline()),
    };
    let mut text = format!("## {word}: {headline}\n\n`tribunal {name}`\n");

    for (index, (finding, brief)) in findings.iter().enumerate() {
        let steps = folded("Every step, and how to see it again", &finding.text());
        let section = format!("\n```text\n{brief}\n```\n{steps}");
        if text.len() + section.len() + numbers.len() > BYTES_MAX {
            let left = findings.len() - index;
            text += &format!("\n{left} more failures are in the run's directory.\n");
            break;
        }
        text.push_str(&section);
    }
    text + &numbers
}

/// Returns a text that is collapsed until the reader opens it.
fn folded(title: &str, text: &str) -> String {
    format!("\n<details><summary>{title}</summary>\n\n```text\n{text}\n```\n\n</details>\n")
}

/// Returns a failure as a GitHub annotation. This is a workflow command, in which line breaks are encoded.
pub fn annotation(finding: &Finding, glance: &Glance, runs: u64) -> String {
    let text = escaped(&brief::plain_summary(finding, glance, runs));
    // In the title, a comma would begin the next property.
    let title = escaped(&finding.sentence)
        .replace(',', "%2C")
        .replace(':', "%3A");
    format!("::error title={title}::{text}")
}

fn escaped(text: &str) -> String {
    text.replace('%', "%25")
        .replace('\r', "%0D")
        .replace('\n', "%0A")
}
