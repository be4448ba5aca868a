//! Makes text from audited programs safe to display.

/// The maximum number of characters that are shown of a line.
const LETTERS_MAX: usize = 400;

/// Returns a single line in readable form.
pub fn shown(line: &str) -> String {
    // Once the line is cut short, a secret at its end can no longer be found.
    let line = super::secrets::hide(line.trim_end());
    let visible = |letter: char| {
        if letter.is_control() {
            letter.escape_default().to_string()
        } else {
            letter.to_string()
        }
    };
    let text: String = line.chars().take(LETTERS_MAX).map(visible).collect();
    match line.chars().nth(LETTERS_MAX) {
        Some(_) => format!("{text}… ({} bytes)", line.len()),
        None => text,
    }
}
