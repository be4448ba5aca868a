//! Worlds that stand still: a snapshot can be continued any number of times, and a dialogue once.

use std::io;
use std::time::Duration;

#[cfg(has_worlds)]
use crate::supervisor::{Caller, Holder};
use crate::{Error, Outcome, World};

/// A copy of a world at a moment. Resuming it gives the same outcome as running from the start, only sooner.
///
/// ```no_run
/// use std::time::Duration;
/// use tribunal_virtual_time::{Branch, World};
///
/// # fn main() -> Result<(), Box<dyn std::error::Error>> {
/// let (world, after) = (World::new("./cluster-test"), Duration::from_secs(30));
/// let snapshot = world.snapshot(after, &|| false)?;
/// for seed in 0..100 {
///     let branch = Branch { after, seed: Some(seed), ..Branch::default() };
///     let outcome = snapshot.resume(&world.clone().branch(branch), &|| false)?;
/// }
/// # Ok(())
/// # }
/// ```
#[derive(Debug)]
pub struct Snapshot {
    world: World,
    after: Duration,
    time: Duration,
    holder: Holder,
}

/// A running world whose program has [asked](crate::hosts::ask) its caller something. Dropping it ends the world.
#[derive(Debug)]
pub struct Dialogue(pub(crate) Box<Caller>);

/// The reason why a world has stopped running.
#[derive(Debug)]
pub enum Pause {
    /// A program waits for the answer to this question.
    Asked(String, Dialogue),
    /// The world has ended. It has no outcome if it was stopped.
    Ended(Option<Outcome>),
}

impl Dialogue {
    /// Answers with one line, and runs the world until its next question.
    ///
    /// # Errors
    ///
    /// If the supervisor has ended.
    pub fn answer(self, line: &str, stop: &dyn Fn() -> bool) -> Result<Pause, Error> {
        self.0.answer(line, stop)
    }
}

impl World {
    /// Runs the world until its first question, from its start or from a snapshot that [begins like](Self::begins_like) it.
    ///
    /// # Errors
    ///
    /// As for [`run`](Self::run) and [`Snapshot::resume`].
    pub fn run_until_asked(
        &self,
        from: Option<&Snapshot>,
        stop: &dyn Fn() -> bool,
    ) -> Result<Pause, Error> {
        Caller::start(self, from.map(|it| (&it.holder, it.after)), stop)
    }

    /// Runs the world until this long after a program has [begun](crate::hosts::begin) the test, and freezes it before
    /// the branches of that moment.
    ///
    /// # Errors
    ///
    /// If the world ends or `stop` returns true before that, or if the world has something that cannot be copied. If it
    /// has ended, the error's kind is [`UnexpectedEof`](io::ErrorKind::UnexpectedEof).
    pub fn snapshot(&self, after: Duration, stop: &dyn Fn() -> bool) -> io::Result<Snapshot> {
        let (holder, time) = Holder::start(self, None, after, stop)?;
        Ok(Snapshot {
            world: self.clone(),
            after,
            time,
            holder,
        })
    }

    /// Returns whether two worlds are the same until this long after the beginning of the test.
    #[must_use]
    pub fn begins_like(&self, other: &Self, after: Duration) -> bool {
        let earlier = |world: &Self| {
            let mut changes = world.changes();
            changes.retain(|change| change.after < after);
            changes
        };
        (self.seed, &self.program, &self.arguments)
            == (other.seed, &other.program, &other.arguments)
            && self.date == other.date
            && (&self.environment, &self.directory) == (&other.environment, &other.directory)
            && (&self.files, &self.shown, &self.expected)
                == (&other.files, &other.shown, &other.expected)
            && (self.first_watches, self.listens) == (other.first_watches, other.listens)
            && self.sees_call_sites() == other.sees_call_sites()
            && self.journal == other.journal
            && self.gaps == other.gaps
            && self.checksums == other.checksums
            && (&self.trace, &other.trace) == (&None, &None)
            && earlier(self) == earlier(other)
    }
}

impl Snapshot {
    /// Returns the virtual time of the snapshot, counted from the start of the world like its [limit](World::limit).
    #[must_use]
    pub fn time(&self) -> Duration {
        self.time
    }

    /// Continues the snapshot as `world` until a later moment, and freezes it there. The result is that of
    /// [`World::snapshot`], and may outlive this snapshot.
    ///
    /// # Errors
    ///
    /// As for [`resume`](Self::resume) and [`World::snapshot`]. Linux nests at most 32 PID namespaces, and each snapshot of
    /// a chain needs one.
    pub fn advance(
        &self,
        world: &World,
        after: Duration,
        stop: &dyn Fn() -> bool,
    ) -> io::Result<Self> {
        if after < self.after || !world.begins_like(&self.world, self.after) {
            return Err(io::Error::other(
                "the world does not pass through the snapshot before that moment",
            ));
        }
        let (holder, time) = Holder::start(world, Some((&self.holder, self.after)), after, stop)?;
        Ok(Self {
            world: world.clone(),
            after,
            time,
            holder,
        })
    }

    /// Continues the snapshot as a world that may have other late files, later branches, limits and results. Several
    /// threads can do that at the same time. Otherwise this is like [`World::run_until`].
    ///
    /// # Errors
    ///
    /// If the world does not [begin like](World::begins_like) the snapshot's, or if the copy cannot be restored.
    pub fn resume(&self, world: &World, stop: &dyn Fn() -> bool) -> Result<Option<Outcome>, Error> {
        if !world.begins_like(&self.world, self.after) || world.limit < self.time {
            return Err(Error::Start {
                program: world.program.to_string_lossy().into_owned(),
                error: "the world differs from the snapshot before the snapshot's moment"
                    .to_owned(),
            });
        }
        self.holder.resume(world, self.after, stop)
    }
}

/// Other systems have no snapshots.
#[cfg(not(has_worlds))]
#[derive(Debug)]
enum Holder {}

#[cfg(not(has_worlds))]
#[derive(Debug)]
pub(crate) enum Caller {}

#[cfg(not(has_worlds))]
impl Caller {
    fn start(
        _: &World,
        _: Option<(&Holder, Duration)>,
        _: &dyn Fn() -> bool,
    ) -> Result<Pause, Error> {
        Err(Error::OtherSystem)
    }

    fn answer(self, _: &str, _: &dyn Fn() -> bool) -> Result<Pause, Error> {
        match self {}
    }
}

#[cfg(not(has_worlds))]
impl Holder {
    fn start(
        _: &World,
        _: Option<(&Self, Duration)>,
        _: Duration,
        _: &dyn Fn() -> bool,
    ) -> io::Result<(Self, Duration)> {
        Err(io::Error::other(Error::OtherSystem))
    }

    fn resume(
        &self,
        _: &World,
        _: Duration,
        _: &dyn Fn() -> bool,
    ) -> Result<Option<Outcome>, Error> {
        match *self {}
    }
}
