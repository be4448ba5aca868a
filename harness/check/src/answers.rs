//! Withholds a pass if an answer that the checker has discarded could reverse it.
//!
//! For example, `write 1` succeeds, and a read then fails with "key not found". A failed read says nothing, so the
//! history is linearizable. But if the error is the answer, the write was lost. Only the user knows which it is.

use tribunal_checkers::{Answer, CheckRequest, CheckerEntry, Coverage, NilRead, check_history};
use tribunal_histories::format::{DiscardedAnswer, Hints, Mapping};
use tribunal_histories::{Format, History, Loaded};
use tribunal_report::exit::Failure;

use super::options::Options;

/// The most messages whose meanings are tried one by one.
const SINGLY_MAX: usize = 8;

/// The most entries that describe an option in a refusal.
const DIFFERENCES_MAX: usize = 6;

/// Returns whether reads of nil say nothing only because there is an initial value. Knossos's own histories, in EDN,
/// are known to mean that.
pub(super) fn discards_nil_reads(request: &CheckRequest, origin: Format) -> bool {
    request.nil_read.is_none() && !request.initial().is_nil() && origin != Format::Edn
}

/// Returns the request in which a read of nil has found nothing.
pub(super) fn strict(request: &CheckRequest) -> CheckRequest {
    CheckRequest {
        nil_read: Some(NilRead::Absent),
        ..request.clone()
    }
}

pub(super) fn hints(request: &CheckRequest) -> Hints {
    Hints {
        initial: request.initial.clone(),
        ..Hints::default()
    }
}

/// A history in which the checker has found no violation.
pub(super) struct Doubts<'a> {
    pub(super) loaded: &'a Loaded,
    pub(super) mapping: &'a Mapping,
    pub(super) request: &'a CheckRequest,
    pub(super) options: &'a Options,
    pub(super) stop: &'a dyn Fn() -> bool,
}

impl Doubts<'_> {
    /// Tries the other meanings. `answer` is the verdict so far. Returns a reason if it must become unknown.
    ///
    /// # Errors
    /// If another meaning gives another verdict. The message has an option for each.
    pub(super) fn resolve(&self, answer: Answer) -> Result<Option<&'static str>, Failure> {
        let worst = self.try_nil_reads()?.max(self.try_errors(answer)?);
        let why = "the check was not completed for all meanings of errors and nil (state them with `--column` and `--nil-read`)";
        Ok((answer == Answer::Valid && worst == Answer::Unknown).then_some(why))
    }

    /// Returns `None` if the history does not fit the model, so that its meaning is not plausible.
    fn answer(&self, history: &History, request: &CheckRequest) -> Option<Answer> {
        Some(check_history(history, request, self.stop).ok()?.answer())
    }

    fn try_nil_reads(&self) -> Result<Answer, Failure> {
        let (history, request) = (&self.loaded.history, self.request);
        let has_nil_reads = || {
            CheckerEntry::named(&request.checker)
                .is_some_and(|it| it.meanings(history, request).nil_reads > 0)
        };
        if !discards_nil_reads(request, self.loaded.origin) || !has_nil_reads() {
            return Ok(Answer::Valid);
        }

        // With an initial 0 or "", nil may be another spelling of that value.
        let from_nil = CheckRequest {
            initial: None,
            ..request.clone()
        };
        match self.answer(history, &strict(request)) {
            Some(Answer::Invalid)
                if !hints(request).absent().is_nil()
                    && self.answer(history, &from_nil) == Some(Answer::Valid) =>
            {
                Ok(Answer::Valid)
            }
            Some(Answer::Invalid) => Err(Failure::usage(
                "the verdict depends on what a read of nil means; add the option that fits your recorder\n\
                 invalid if the value was missing:\n  --nil-read absent\n\
                 no violation if the result was not recorded:\n  --nil-read unconstrained",
            )),
            other => Ok(other.unwrap_or(Answer::Valid)),
        }
    }

    fn try_errors(&self, as_read: Answer) -> Result<Answer, Failure> {
        let mut all = self.loaded.history.discarded_answers(self.mapping);
        all.retain(|it| it.is_explicit || !self.loaded.origin.is_from_jepsen());
        all.retain(|it| !(it.is_failed_cas && self.options.has_failed_cas));
        if all.is_empty() {
            return Ok(Answer::Valid);
        }

        // Each answer only adds constraints. So if all of them together change nothing, neither does one.
        let together = self.with_answers(&all);
        if together == Some(as_read) {
            return Ok(Answer::Valid);
        }

        let mut choices = Vec::from_iter(
            (0..all.len().min(SINGLY_MAX))
                .filter(|_| all.len() > 1)
                .map(|it| (self.with_answers(&all[it..=it]), it..it + 1)),
        );
        choices.push((together, 0..all.len()));
        let Some((Some(other), chosen)) = choices.into_iter().find(|it| {
            it.0 == Some(Answer::Invalid) || it.0 == together && together == Some(Answer::Valid)
        }) else {
            return Ok(together.unwrap_or(Answer::Valid));
        };

        let mapping = |chosen: std::ops::Range<usize>| {
            let entries = all.iter().enumerate().flat_map(|(index, it)| {
                if chosen.contains(&index) {
                    &it.as_answer
                } else {
                    &it.as_read
                }
            });
            Mapping(self.mapping.0.iter().chain(entries).cloned().collect())
        };
        let mut why = disagreement(&[(as_read, mapping(0..0)), (other, mapping(chosen))], false);
        if self.is_nil_unconstrained() {
            why += " --nil-read absent";
        }
        Err(Failure::usage(why))
    }

    fn is_nil_unconstrained(&self) -> bool {
        self.request.semantics().nil_read == NilRead::Unconstrained
            && hints(self.request).absent().is_nil()
    }

    fn with_answers(&self, answers: &[DiscardedAnswer]) -> Option<Answer> {
        let is_unconstrained = self.is_nil_unconstrained();
        let request = if is_unconstrained {
            &strict(self.request)
        } else {
            self.request
        };
        let history = self
            .loaded
            .history
            .with_answers(answers, &hints(request), is_unconstrained);

        let verdict = check_history(&history, request, self.stop).ok()?;
        Some(
            Coverage::of(&history, request, self.loaded.origin)
                .qualify(verdict)
                .answer(),
        )
    }
}

/// Lists readings with their verdicts, and with the entries in which they differ.
pub(super) fn disagreement(readings: &[(Answer, Mapping)], may_have_others: bool) -> String {
    let mut why =
        "the verdict depends on what some fields mean; add the option that fits your recorder"
            .to_owned();
    for (answer, mapping) in readings {
        let differing = mapping
            .0
            .iter()
            .filter(|column| !readings.iter().all(|(_, other)| other.0.contains(column)));
        let differing: Vec<_> = differing
            .take(DIFFERENCES_MAX)
            .map(ToString::to_string)
            .collect();
        let with = if differing.is_empty() { "" } else { " with " };
        why += &format!(
            "\n{}{with}{}:\n  {mapping}",
            answer.name(),
            differing.join(", ")
        );
    }
    if may_have_others {
        why += "\nif none fits, edit one: a word can mean ok, absent, fail or info";
    }
    why
}
