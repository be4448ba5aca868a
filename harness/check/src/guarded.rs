//! Requires of a followed history what [`answers`](super::answers) and the coverage require of a whole one.

use tribunal_checkers::{
    Answer, CheckRequest, Follow, FollowError, GrowingCoverage, Verdict, Violation, follower,
};
use tribunal_histories::format::{GrowingAnswers, Hints};
use tribunal_histories::{EventRecord, Format, Kind, ProcessReuse};
use tribunal_report::exit::Failure;

use super::answers::{discards_nil_reads, hints, strict};

/// A follower whose pass needs evidence.
pub(super) struct GuardedFollower {
    as_read: Box<dyn Follow>,
    /// Follows the history in which discarded answers count, from the first of them on.
    strict: Option<Box<dyn Follow>>,
    /// The line at which that history has failed.
    doubtful_line: Option<u64>,
    discards_nil_reads: bool,
    hints: Hints,
    origin: Format,
    answers: GrowingAnswers,
    /// The last error that was taken for an answer.
    suspect: Option<EventRecord>,
    coverage: GrowingCoverage,
}

impl GuardedFollower {
    pub(super) fn new(
        request: &CheckRequest,
        origin: Format,
        reuse: ProcessReuse,
    ) -> Result<Self, Failure> {
        let (hints, discards_nil_reads) = (hints(request), discards_nil_reads(request, origin));
        let needs_other_model = discards_nil_reads && hints.absent().is_nil();

        Ok(Self {
            as_read: follower(request, reuse).map_err(Failure::usage)?,
            strict: needs_other_model
                .then(|| follower(&strict(request), reuse).ok())
                .flatten(),
            doubtful_line: None,
            discards_nil_reads,
            hints,
            origin,
            answers: GrowingAnswers::default(),
            suspect: None,
            coverage: GrowingCoverage::new(request, origin),
        })
    }

    fn answer(&self, event: &EventRecord) -> Option<EventRecord> {
        self.answers
            .answer(event, &self.hints, self.origin.is_from_jepsen())
    }

    fn follow_strictly(&mut self, event: &EventRecord) {
        let is_nil_read = event.kind == Kind::Ok
            && event.value.is_nil()
            && matches!(&*event.function, "read" | "r" | "get");
        let answer = if is_nil_read && self.discards_nil_reads {
            Some(EventRecord {
                value: self.hints.absent(),
                ..event.clone()
            })
        } else {
            self.answer(event)
                .inspect(|_| self.suspect = Some(event.clone()))
        };

        if answer.is_some() && self.strict.is_none() {
            self.strict = self.as_read.fork();
        }
        match self
            .strict
            .as_mut()
            .map(|it| it.event(answer.as_ref().unwrap_or(event)))
        {
            Some(Ok(violation)) => self.doubtful_line = violation.map(|it| it.line),
            Some(Err(_)) => self.strict = None,
            None => {}
        }
    }
}

impl Follow for GuardedFollower {
    fn event(&mut self, event: &EventRecord) -> Result<Option<Violation>, FollowError> {
        self.coverage.event(event);
        self.answers.observe(event);

        // A later event may show that the error is no answer.
        if self.doubtful_line.is_some()
            && !self.discards_nil_reads
            && event.kind != Kind::Invoke
            && self
                .suspect
                .as_ref()
                .is_some_and(|it| self.answer(it).is_none())
        {
            (self.doubtful_line, self.strict, self.suspect) = (None, None, None);
        }
        if self.doubtful_line.is_none() {
            self.follow_strictly(event);
        }
        self.as_read.event(event)
    }

    fn look(&self) -> Option<Violation> {
        self.as_read.look()
    }

    fn events(&self) -> u64 {
        self.as_read.events()
    }

    fn finish(&mut self) -> Result<Verdict, Violation> {
        let verdict = self.coverage.finish().qualify(self.as_read.finish()?);
        let line = self
            .doubtful_line
            .or_else(|| Some(self.strict.as_mut()?.finish().err()?.line));
        let Some(line) = line.filter(|_| verdict.answer() == Answer::Valid) else {
            return Ok(verdict);
        };

        let why = format!(
            "the history fails at line {line} if reads that found nothing count; check it without --follow to choose"
        );
        Ok(Verdict::unknown(verdict.checker, why, Vec::new()).with_statistics(verdict.statistics))
    }
}
