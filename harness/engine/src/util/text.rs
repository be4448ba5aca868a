//! Prepares text for display.

/// The maximum number of characters that are shown of a line.
const LETTERS_MAX: usize = 400;

/// Returns a line of an audited program in a form that is readable and safe.
pub fn shown(line: &str) -> String {
    // Once the line is cut short, a secret at its end can no longer be found.
    let line = super::secrets::hide_in_output(line.trim_end());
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

/// Joins names: `n1`, `n1 and n2`, `n1, n2 and n3`.
pub fn listed(names: impl Iterator<Item: ToString>) -> String {
    let names = Vec::from_iter(names.map(|name| name.to_string()));
    match &names[..] {
        [others @ .., last] if !others.is_empty() => format!("{} and {last}", others.join(", ")),
        _ => names.concat(),
    }
}
