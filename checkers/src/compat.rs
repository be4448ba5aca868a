//! Deprecated items that earlier releases exported.

use tribunal_histories::History;

use crate::request::{CheckRequest, Stop};
use crate::turns::deciding_option;
use crate::verdict::Verdict;

/// If an option would change the verdict, appends it to the headline.
#[deprecated(note = "use `deciding_option`, which returns the option as data")]
#[must_use]
pub fn with_turn(
    history: &History,
    request: &CheckRequest,
    mut verdict: Verdict,
    stop: Stop<'_>,
) -> Verdict {
    let turn = deciding_option(history, request, &verdict, stop);
    if let (Some(turn), Some(headline)) = (turn, verdict.sentences.first_mut()) {
        let answer = turn.answer.name().to_uppercase();
        *headline += &format!("; {answer} with `--{} {}`", turn.option, turn.value);
    }
    verdict
}
