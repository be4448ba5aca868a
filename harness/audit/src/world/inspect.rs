//! Stops a replay at a moment, to look at a node.

use std::cell::Cell;
use std::fs::{self, File};
use std::io;
use std::os::unix::fs::PermissionsExt;
use std::os::unix::net::UnixListener;
use std::path::{Path, PathBuf};
use std::time::Duration;

use regex_lite::Regex;
use tribunal_engine::run::events::{Event, Kind, Timeline};
use tribunal_engine::util::moment::Moment;
use tribunal_histories::NodeId;
use tribunal_report::exit::Failure;
use tribunal_report::timeline::rows;
use tribunal_virtual_time::hosts::Host;
use tribunal_virtual_time::inspection::{At, CODE, Inspection, Notice, Target};
use tribunal_virtual_time::{Ending, Outcome};

use super::recipe::Recipe;
use super::replay::{in_scratch, refusal, timeline};
use crate::platform::hosts::{host_of_node, node_on};

/// When to stop a replay, and what to do there.
#[derive(Clone, Copy, Debug)]
pub struct Request<'a> {
    pub moment: &'a Moment,
    /// The name of the node, and the id or the program of its process.
    pub node: Option<&'a str>,
    pub process: Option<&'a str>,
    pub awaits_debugger: bool,
    /// True if core files are written to the working directory.
    pub writes_cores: bool,
    pub command: Option<&'a str>,
    /// Parameters of the subject file that get other values.
    pub parameters: &'a [(String, String)],
}

/// Something that the user has to know while a replay is inspected.
#[derive(Debug)]
pub enum Progress {
    /// The row of the timeline to which the replay is going.
    Step(String),
    Stopped {
        /// The time since the test began, if it has.
        time: Option<Duration>,
        /// The node that has brought the moment about, and what it does.
        cause: Option<(String, String)>,
        /// If the replay has differed from the recorded run so far: the variables and files that have changed.
        changes: Option<Vec<String>>,
    },
    /// A core file was written for a program. If this machine lacks that, it was copied to a folder with its libraries.
    Core {
        target: Target,
        file: String,
        program: PathBuf,
        copies: Option<PathBuf>,
    },
    /// gdb is awaited at a socket. `is_here` says whether this machine has the program and its libraries at their paths.
    AwaitsDebugger {
        target: Target,
        socket: PathBuf,
        is_here: bool,
    },
}

/// The outcome of an inspection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Inspected {
    /// All was done. The number is the exit code of the command, or 0.
    Done(i32),
    /// gdb has let the run continue to its end. Says whether it was the recorded run, if that can be known.
    Finished(Option<bool>),
    Interrupted,
}

/// The names of a run's nodes.
#[derive(Clone)]
struct Names(Vec<String>);

impl Names {
    /// Takes them from the logs of the nodes. If these lack a name that is `wanted`, the run's timeline has all names.
    fn of(folder: &Path, wanted: &[&str], stop: &dyn Fn() -> bool) -> Result<Self, Failure> {
        let numbered = (1..).map(|number| format!("n{number}"));
        let has_log = |name: &String| folder.join(name).with_extension("log").exists();
        let names = Self(numbered.take_while(has_log).collect());
        if !names.0.is_empty() && wanted.iter().all(|name| names.host(name).is_ok()) {
            return Ok(names);
        }
        let mut timeline = timeline(folder, stop)?;
        timeline.lanes.truncate(timeline.nodes);
        Ok(Self(timeline.lanes))
    }

    /// Returns the first name of a node. One in a group has two: `n2 (broker-2)`.
    fn name(&self, host: Host) -> Option<String> {
        let names = self.0.get(node_on(host)?.index())?;
        names.split(' ').next().map(str::to_owned)
    }

    fn host(&self, name: &str) -> Result<Host, Failure> {
        let has_it = |names: &String| names.split([' ', '(', ')']).any(|it| it == name);
        let index = self.0.iter().position(has_it).filter(|_| !name.is_empty());
        let host = index.map(|index| host_of_node(NodeId::from_index(index)));
        host.ok_or_else(|| {
            let names = self.0.join(", ");
            Failure::usage(format!(
                "this run has no node `{name}`; expected one of: {names}"
            ))
        })
    }
}

/// Repeats the run whose recipe is in a folder up to a moment, and does there what is requested.
pub fn inspect(
    folder: &Path,
    request: &Request<'_>,
    tell: &dyn Fn(Progress),
    stop: &dyn Fn() -> bool,
) -> Result<Inspected, Failure> {
    let mut recipe = Recipe::read(folder)?;
    recipe.set(request.parameters);
    let mut wanted = Vec::from_iter(request.node);
    if let Moment::Line { node, .. } = request.moment {
        wanted.extend(node.as_deref());
    }
    let names = Names::of(folder, &wanted, stop)?;
    let host = request.node.map(|node| names.host(node)).transpose()?;

    let attempt = Attempt {
        recipe,
        request,
        names,
        host,
    };
    let mut end = Duration::ZERO;
    for at in attempt.places(folder, tell, stop)? {
        match attempt.run(at, tell, stop)? {
            Ok(inspected) => return Ok(inspected),
            Err(outcome) => end = outcome.time,
        }
    }

    Err(Failure::usage(match request.moment {
        Moment::Line { node, pattern } => format!(
            "no line in the output of {} matches `{pattern}`; `tribunal logs` shows the lines",
            node.as_deref().unwrap_or("any node")
        ),
        Moment::Step(_) | Moment::Failure => {
            "the replay has not reached that step; `tribunal replay` says whether the run still repeats".to_owned()
        }
        moment => format!(
            "the run ends before {moment}: it takes {:.3}s, including the start of the nodes",
            end.as_secs_f64()
        ),
    }))
}

/// Returns where to stop for an event. If a node has caused it, that is inside the call by which it did.
fn place_of(timeline: &Timeline, index: usize) -> Result<At, Failure> {
    let (earlier, mut event) = (&timeline.events[..index], &timeline.events[index]);
    if let (Kind::Response, Some(request)) = (event.kind, event.began) {
        let is_reply =
            |it: &&Event| it.kind.is_message() && (it.lane, it.to) == (event.lane, event.to);
        event = earlier
            .iter()
            .skip(request)
            .rfind(is_reply)
            .unwrap_or(event);
    }
    let node = event.lane.filter(|lane| *lane < timeline.nodes);
    let host = node.map(|node| host_of_node(NodeId::from_index(node)));
    let time = u64::try_from(event.at_ns).ok().map(Duration::from_nanos);

    Ok(match (event.kind, host, time) {
        (Kind::Log, Some(host), _) => {
            // Before the test, only the order of lines is known.
            let comes_first = |it: &&Event| {
                (it.kind, it.lane) == (Kind::Log, event.lane)
                    && (time.is_none() || it.at_ns == event.at_ns)
            };
            let mut left = 1 + earlier.iter().filter(comes_first).count();
            At::Line(Box::new(move |from, now, line| {
                left -= usize::from(from == host && now >= time && !line.trim().is_empty());
                left == 0
            }))
        }
        (Kind::Exit, Some(host), _) => At::Crash(host, time),
        // A message has the time at which its call ends, and a change of the disk that at which it begins.
        (Kind::Message | Kind::Blocked | Kind::Delayed | Kind::Lost, Some(host), Some(time)) => {
            At::Call(host, time)
        }
        (Kind::Disk | Kind::Name, Some(host), Some(time)) => {
            At::Call(host, time + Duration::from_nanos(1))
        }
        (.., Some(time)) => At::Time(time),
        (.., None) => {
            let why = "that step comes before the test begins, where only log lines can be stopped at; choose one nearby";
            return Err(Failure::usage(why));
        }
    })
}

struct Attempt<'a> {
    recipe: Recipe,
    request: &'a Request<'a>,
    names: Names,
    host: Option<Host>,
}

impl Attempt<'_> {
    /// Returns where to stop. Each is tried if the run has ended without the one before.
    fn places(
        &self,
        folder: &Path,
        tell: &dyn Fn(Progress),
        stop: &dyn Fn() -> bool,
    ) -> Result<Vec<At>, Failure> {
        Ok(match self.request.moment {
            Moment::Time(time) => vec![At::Time(*time)],
            moment @ (Moment::Step(_) | Moment::Failure) => {
                let timeline = timeline(folder, stop)?;
                let index = crate::timeline::find(&timeline, moment);
                let index = index.map_err(|why| {
                    Failure::usage(format!("{why}; choose another moment with `--at`"))
                })?;
                rows(&timeline, &[index], false)
                    .into_iter()
                    .map(Progress::Step)
                    .for_each(tell);
                vec![place_of(&timeline, index)?]
            }
            Moment::Line { node, pattern } => {
                let pattern = Regex::new(pattern).map_err(|error| {
                    Failure::usage(format!(
                        "`{pattern}` is not a regular expression: {error}; write \\( and \\[ for literal brackets"
                    ))
                })?;
                // All nodes tend to write the same lines, and those of the chosen node come first.
                let hosts = match (node, self.host) {
                    (Some(node), _) => vec![Some(self.names.host(node)?)],
                    (None, Some(host)) => vec![Some(host), None],
                    (None, None) => vec![None],
                };
                let line_of = |wanted: Option<Host>| {
                    let pattern = pattern.clone();
                    At::Line(Box::new(move |host, _, line| {
                        wanted.is_none_or(|wanted| wanted == host) && pattern.is_match(line)
                    }))
                };
                hosts.into_iter().map(line_of).collect()
            }
        })
    }

    /// Runs the world once. The inner error is its outcome if it has ended without reaching the moment.
    fn run(
        &self,
        at: At,
        tell: &dyn Fn(Progress),
        stop: &dyn Fn() -> bool,
    ) -> Result<Result<Inspected, Outcome>, Failure> {
        let (request, names) = (self.request, self.names.clone());
        let socket = request.awaits_debugger.then(Socket::open).transpose()?;
        let (socket, listener) = socket.unzip();
        let here = Path::new(".");
        let cores = request.writes_cores.then(|| File::open(here)).transpose();
        let inspection = Inspection {
            at,
            name_of: Box::new(move |host| names.name(host)),
            host: self.host,
            process: request.process.map(str::to_owned),
            cores: cores.map_err(Failure::cannot("read", here))?,
            command: request.command.map(str::to_owned),
            debugger: listener,
        };

        let (is_reached, last) = (Cell::new(false), Cell::new(None));
        let pass_on = |notice| match notice {
            Notice::Done(code) => last.set(Some(Ok(Inspected::Done(code)))),
            Notice::Failed(why) => last.set(Some(Err(Failure::unavailable(why)))),
            notice => {
                is_reached.set(true);
                self.progress(notice, socket.as_ref())
                    .into_iter()
                    .for_each(tell);
            }
        };
        let mut recipe = self.recipe.clone();
        let outcome = in_scratch(&self.recipe, |scratch| {
            recipe.hide_foreign_home(&scratch.with_file_name("home"));
            recipe.world(scratch).inspect(inspection, &pass_on, stop)
        })?;

        match (last.take(), outcome.map_err(Failure::unavailable)?) {
            (Some(last), _) => last.map(Ok),
            (None, None) => Ok(Ok(Inspected::Interrupted)),
            (None, Some(outcome)) => self.ended(outcome, is_reached.get()),
        }
    }

    /// Interprets a world that has ended by itself.
    fn ended(
        &self,
        outcome: Outcome,
        is_reached: bool,
    ) -> Result<Result<Inspected, Outcome>, Failure> {
        let ending = &outcome.ending;
        if is_reached && self.request.command.is_some() {
            return Err(Failure::unavailable(format!(
                "the command cannot finish: {ending}"
            )));
        }
        if is_reached {
            let recorded = self.recipe.outcome.as_ref();
            let is_same = recorded.map(|recorded| recorded.digest == outcome.digest);
            return Ok(Ok(Inspected::Finished(is_same)));
        }
        match ending {
            Ending::Exited { code: 1.., .. } => Err(refusal(&outcome.stderr)),
            _ => Ok(Err(outcome)),
        }
    }

    fn progress(&self, notice: Notice, socket: Option<&Socket>) -> Option<Progress> {
        Some(match notice {
            Notice::Reached {
                time,
                cause,
                differs,
            } => Progress::Stopped {
                time,
                cause,
                changes: differs.then(|| self.recipe.changed(false)),
            },
            Notice::Core(target, file) => {
                let copies = target
                    .has_own_root
                    .then(|| Path::new(&file).with_extension(CODE));
                let program = match &copies {
                    Some(copies) => copies.join(target.program.file_name()?),
                    None => self.recipe.path_now(&target.program),
                };
                Progress::Core {
                    target,
                    file,
                    program,
                    copies,
                }
            }
            Notice::AwaitsDebugger(target) => {
                let is_here = !target.has_own_root
                    && target.program.is_file()
                    && self.recipe.path_now(&target.program) == target.program;
                Progress::AwaitsDebugger {
                    target,
                    socket: socket?.path.clone(),
                    is_here,
                }
            }
            Notice::Done(_) | Notice::Failed(_) => return None,
        })
    }
}

/// The socket for gdb. Whoever connects controls the node, so it is in a folder that only this user can enter.
struct Socket {
    path: PathBuf,
    _folder: tempfile::TempDir,
}

impl Socket {
    fn open() -> Result<(Self, UnixListener), Failure> {
        let open = || -> io::Result<_> {
            let folder = tempfile::Builder::new()
                .prefix("tribunal-")
                .permissions(fs::Permissions::from_mode(0o700))
                .tempdir()?;
            let path = folder.path().join("gdb");
            let listener = UnixListener::bind(&path)?;
            let _folder = folder;
            Ok((Self { path, _folder }, listener))
        };
        open().map_err(|error| {
            Failure::io(format!(
                "cannot create a socket for gdb: {error}; set TMPDIR to a writable folder with a short path"
            ))
        })
    }
}
