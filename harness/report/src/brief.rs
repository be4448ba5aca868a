//! The layout of commands that do not use a `Report`.

use anstyle::AnsiColor;
use tribunal_engine::quantity::counted;

use crate::explain::{Glance, Moment};
use crate::paragraph::wrapped;
use crate::terminal::style_of;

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
