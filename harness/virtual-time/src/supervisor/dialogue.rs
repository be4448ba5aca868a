//! Both ends of a [dialogue](crate::Dialogue). A question is a report, and its answer is a line on the same socket.

use std::fs;
use std::io::{BufRead, BufReader, Write};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use super::launch::{Reporter, launch};
use super::link::{Link, Report, lost};
use super::snapshot::{Holder, Namespace};
use super::{Supervisor, system, watchdog};
use crate::hosts::ANSWER_FILE;
use crate::{Dialogue, Error, FOLDER, Pause, World};

/// The caller's end.
#[derive(Debug)]
pub(crate) struct Caller {
    link: Link,
    /// The holder of the world's snapshot. Dropping it waits for its continuations, so it comes after the link.
    _holder: Option<Arc<Namespace>>,
    world: World,
}

impl Caller {
    /// Starts a world, perhaps `from` a snapshot and its moment.
    pub(crate) fn start(
        world: &World,
        from: Option<(&Holder, Duration)>,
        stop: &dyn Fn() -> bool,
    ) -> Result<Pause, Error> {
        let (link, _holder) = match from {
            Some((holder, after)) => {
                let (link, holder) = holder.continuation(world, after).map_err(lost)?;
                (link, Some(holder))
            }
            None => (launch(world, None, None)?, None),
        };
        Self {
            link,
            _holder,
            world: world.clone(),
        }
        .listen(stop)
    }

    pub(crate) fn answer(self, line: &str, stop: &dyn Fn() -> bool) -> Result<Pause, Error> {
        (&self.link.socket)
            .write_all(format!("{line}\n").as_bytes())
            .map_err(lost)?;
        self.listen(stop)
    }

    fn listen(mut self, stop: &dyn Fn() -> bool) -> Result<Pause, Error> {
        match self.link.report(stop)? {
            Some(Report::Asked(question)) => Ok(Pause::Asked(question, Dialogue(Box::new(self)))),
            last => self.link.conclude(&self.world, last).map(Pause::Ended),
        }
    }
}

impl Supervisor {
    /// Passes a program's question on, if there is one, and waits for the answer.
    pub(super) fn ask_caller(&mut self, reporter: &Reporter) {
        let Some(question) = self.question.take() else {
            return;
        };

        // A world may wait for minutes, and its watchdog would wake it all the time.
        let _ = system::set_alarm(Duration::ZERO, Duration::ZERO);
        reporter.send(&Report::Asked(question));
        let mut answer = String::new();
        if !matches!(
            BufReader::new(&reporter.socket).read_line(&mut answer),
            Ok(1..)
        ) {
            system::exit();
        }

        // If the folder is full, the program finds no answer.
        let _ = fs::write(Path::new(FOLDER).join(ANSWER_FILE), answer);
        let _ = system::set_alarm(watchdog::TICK, watchdog::TICK);
    }
}
