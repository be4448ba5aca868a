//! Writes a source file anew with all its changes behind the switch.

use std::ops::Range;

use crate::changes::Change;

/// Ends the line of a changed expression, followed by the number of the change.
const MARKER: &str = "// change ";

/// Returns the number of the change on a line of a rewritten source.
pub(crate) fn change_on(line: &str) -> Option<u32> {
    line.rsplit_once(MARKER)?.1.parse().ok()
}

/// Returns the source with all changes in it.
pub(crate) fn with(source: &str, changes: &[Change]) -> String {
    let mut changes = changes.to_vec();
    // What is around others comes first.
    changes.sort_by_key(|change| {
        let Range { start, end } = change.place;
        (
            start,
            std::cmp::Reverse(end),
            change.instead.is_some(),
            change.number,
        )
    });
    part(source, 0..source.len(), &changes)
}

/// Returns a part of the source with the changes in it.
fn part(source: &str, whole: Range<usize>, mut changes: &[Change]) -> String {
    let mut text = String::new();
    let mut written = whole.start;
    while let Some(Change { place, .. }) = changes.first() {
        // All changes of this place, and then those of places in it.
        let here = |change: &Change| {
            change.place == *place && change.instead.is_some() == changes[0].instead.is_some()
        };
        let same = changes.iter().take_while(|change| here(change)).count();
        let inside = changes[same..]
            .iter()
            .take_while(|change| change.place.start < place.end)
            .count();
        let (now, rest) = changes.split_at(same);
        let (inner, rest) = rest.split_at(inside);

        text += &source[written..place.start];
        text += &switched(now, &part(source, place.clone(), inner));
        written = place.end;
        changes = rest;
    }
    text + &source[written..whole.end]
}

/// Returns an expression or a statement that depends on the switch.
fn switched(changes: &[Change], unchanged: &str) -> String {
    let number = changes[0].number;
    if changes[0].instead.is_none() {
        return format!("if crate::mutant() != {number} {{ {unchanged} }}");
    }
    let arms = changes.iter().filter_map(|change| {
        let instead = change.instead.as_ref()?;
        Some(format!("\n{0} => {instead}, {MARKER}{0}\n", change.number))
    });
    let arms: String = arms.collect();
    let field = if changes[0].is_shorthand {
        format!("{unchanged}: ")
    } else {
        String::new()
    };

    format!("{field}(match crate::mutant() {{ {arms}_ => {unchanged} }})")
}
