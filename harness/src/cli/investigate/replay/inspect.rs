//! `tribunal replay --at MOMENT`: stops an audit in virtual time for gdb, a core file or a command.

use std::fs;
use std::path::Path;

use tribunal_audit::world::{self, Inspected, Progress, Request, Target};
use tribunal_engine::util::command::quoted;
use tribunal_engine::util::moment::Moment;
use tribunal_engine::util::quantity::counted;
use tribunal_report::exit::{Exit, Failure, interrupted};
use tribunal_report::progress::note;
use tribunal_session::files::outputs;
use tribunal_session::interrupt;

// A doc comment would replace the description of the command.
#[derive(Debug, clap::Args)]
#[command(next_help_heading = "Debugging an audit in virtual time")]
#[command(group = clap::ArgGroup::new("inspection").args(["debug", "core", "exec"]).multiple(true)
    .conflicts_with_all(["seed", "guided_seed", "until", "html", "junit"]))]
pub(super) struct InspectArgs {
    /// Where to stop: a step (17), a time (2.5s), or a pattern for a log line [default: failure]
    ///
    /// A pattern is a regular expression, and stops the thread that writes the first matching line. The lines of the
    /// chosen node come first. n1/PATTERN/ looks only at the lines of n1, and /17/ is a pattern instead of a step.
    /// `failure` is the step that the report marks: a node sends the wrong answer, or crashes.
    #[arg(long, value_name = "MOMENT", requires = "inspection")]
    at: Option<Moment>,

    /// Stop the cluster, and wait for gdb to attach to this node
    #[arg(long, value_name = "NODE")]
    debug: Option<String>,

    /// Write core files to the current directory, such as n2.core, instead of waiting for gdb
    #[arg(long)]
    core: bool,

    /// Run a shell command in a node's data folder, with its address in $HOST and $PORT
    ///
    /// The nodes stand still until the command waits for them. Clients and faults do not continue. With --debug, the
    /// command starts when gdb continues.
    #[arg(long, value_name = "COMMAND")]
    exec: Option<String>,

    /// The node for --core and --exec [default: all for --core; the one that logged, or the first, for --exec]
    #[arg(
        long,
        value_name = "NODE",
        requires = "inspection",
        conflicts_with = "debug"
    )]
    node: Option<String>,

    /// The process for --debug and --core, if the node has several [default: the one that logged, or that listens]
    #[arg(long, value_name = "NAME|PID", requires = "inspection")]
    process: Option<String>,
}

impl InspectArgs {
    pub(super) fn is_given(&self) -> bool {
        self.debug.is_some() || self.core || self.exec.is_some()
    }

    pub(super) fn run(
        &self,
        folder: &Path,
        parameters: &[(String, String)],
    ) -> anyhow::Result<Exit> {
        if self.process.is_some() && self.debug.is_none() && !self.core {
            return Err(Failure::usage("--process needs --debug or --core").into());
        }
        let request = Request {
            moment: self.at.as_ref().unwrap_or(&Moment::Failure),
            node: self.debug.as_deref().or(self.node.as_deref()),
            process: self.process.as_deref(),
            awaits_debugger: self.debug.is_some() && !self.core,
            writes_cores: self.core,
            command: self.exec.as_deref(),
            parameters,
        };

        if self.core {
            check_cores(request.node)?;
        }

        interrupt::listen()?;
        let tell = |progress| describe(progress).iter().for_each(|line| note(line));
        match world::inspect(folder, &request, &tell, &interrupted)? {
            Inspected::Done(0) | Inspected::Finished(None) => {}
            Inspected::Done(code) => {
                let why = format!("the command exited with code {code}");
                return Err(Failure::unavailable(why).into());
            }
            Inspected::Finished(Some(true)) => {
                note("the run has ended, and was identical to the recorded one")
            }
            Inspected::Finished(Some(false)) => {
                note("the run has ended, and differed from the recorded one")
            }
            Inspected::Interrupted => return Err(interrupt::failure().into()),
        }
        Ok(Exit::Valid)
    }
}

/// Checks that the core file of this node, or those of all nodes, would replace only earlier ones.
fn check_cores(node: Option<&str>) -> Result<(), Failure> {
    // A node in a group has a second name, but its file has the numbered one.
    let is_numbered = |name: &str| {
        name.strip_prefix('n')
            .is_some_and(|it| it.parse::<u32>().is_ok())
    };
    let only = node.filter(|name| is_numbered(name));

    let here = Path::new(".");
    for entry in fs::read_dir(here)
        .map_err(Failure::cannot("read", here))?
        .flatten()
    {
        let file = entry.file_name();
        if let Some(name) = file.to_str().and_then(|it| it.strip_suffix(".core"))
            && only.map_or(is_numbered(name), |only| only == name)
        {
            outputs::check(Path::new(&file), outputs::CORE, [])?;
        }
    }
    Ok(())
}

/// Returns the lines for the user. They go to standard error, because standard output is that of `--exec`.
fn describe(progress: Progress) -> Vec<String> {
    match progress {
        Progress::Step(row) => vec![format!(
            "replaying up to step {}",
            row.trim_start_matches([' ', '✗'])
        )],
        Progress::Stopped {
            time,
            cause,
            changes,
        } => {
            let when = time.map_or("before the test began".to_owned(), |time| {
                format!("at {:.6}s", time.as_secs_f64())
            });
            let why = cause.map(|(node, what)| format!(", as {node} {what}"));
            let warning = changes.map(|changes| match &changes[..] {
                [] => "warning: the replay has differed from the recorded run".to_owned(),
                _ => format!(
                    "warning: the replay has differed from the recorded run; changed: {}",
                    changes.join(", ")
                ),
            });
            let stopped = format!("stopped the cluster {when}{}", why.unwrap_or_default());
            [stopped].into_iter().chain(warning).collect()
        }
        Progress::Core {
            target,
            file,
            program,
            copies,
        } => {
            let libraries = copies.map(|folder| {
                let folder = word(&folder);
                format!(" -iex 'set sysroot {folder}' -iex 'set solib-search-path {folder}'")
            });
            let mut lines = about(&target);
            lines.push(format!("wrote {file}; open it with:"));
            lines.push(format!(
                "  gdb {} {file}{}",
                word(&program),
                libraries.unwrap_or_default()
            ));
            lines
        }
        Progress::AwaitsDebugger {
            target,
            socket,
            is_here,
        } => {
            // Otherwise gdb fetches the program and its libraries from the node, which is slower.
            let local = is_here.then(|| format!(" {} -ex 'set sysroot /'", word(&target.program)));
            let connect = quoted(&format!("target remote {}", socket.display()));
            let mut lines = about(&target);
            lines.push("waiting for gdb (Ctrl-C to stop); in another terminal, run:".to_owned());
            lines.push(format!("  gdb{} -ex {connect}", local.unwrap_or_default()));
            lines
        }
    }
}

fn word(path: &Path) -> String {
    quoted(&path.display().to_string())
}

/// Describes a process, and lists the other ones of its node.
fn about(target: &Target) -> Vec<String> {
    let mut lines = vec![format!(
        "{} runs {} as process {}, with {}",
        target.node,
        target.program.display(),
        target.process,
        counted(target.threads as u64, "thread")
    )];
    if !target.others.is_empty() {
        let others = target.others.iter();
        let others: Vec<_> = others.map(|(id, name)| format!("{name} ({id})")).collect();
        lines.push(format!(
            "  `--process` chooses another: {}",
            others.join(", ")
        ));
    }
    lines
}
