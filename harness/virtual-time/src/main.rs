//! `virtual-time`: runs a program in virtual time.
//!
//! ```text
//! virtual-time --seed 7 python3 server.py --port 80
//! ```

use std::ffi::OsString;
use std::io::{Write, stderr, stdout};
use std::process::ExitCode;

use tribunal_virtual_time::{Ending, Outcome, World};

const USAGE: &str = "Usage: virtual-time [--seed N] [--results FOLDER] [--trace FILE] [--first-watches yes] PROGRAM [ARGUMENT…]";

/// The exit code if this program itself fails, as with `env` and `timeout`.
const FAILED: u8 = 125;

fn main() -> ExitCode {
    match run() {
        Ok(outcome) => show(&outcome),
        Err(error) => {
            // If standard error is closed, nobody misses the message.
            let _ = writeln!(stderr(), "virtual-time: {error}");
            ExitCode::from(FAILED)
        }
    }
}

fn run() -> Result<Outcome, Box<dyn std::error::Error>> {
    let mut arguments = std::env::args_os().skip(1).peekable();
    let (mut seed, mut results, mut trace) = (0, None::<OsString>, None::<OsString>);
    let mut first_watches = false;
    while let Some(flag) =
        arguments.next_if(|argument| argument.to_string_lossy().starts_with("--"))
    {
        let value = arguments.next().ok_or(USAGE)?;
        match flag.to_str() {
            Some("--seed") => {
                seed = value
                    .to_string_lossy()
                    .parse()
                    .map_err(|_| "--seed needs a number")?
            }
            Some("--results") => results = Some(value),
            Some("--trace") => trace = Some(value),
            Some("--first-watches") => first_watches = value == "yes",
            _ => return Err(USAGE.into()),
        }
    }
    let mut world = World::new(arguments.next().ok_or(USAGE)?)
        .args(arguments)
        .seed(seed);
    if let Some(results) = results {
        world = world.results(results);
    }
    if let Some(trace) = trace {
        world = world.trace(trace);
    }
    if first_watches {
        world = world.first_watches();
    }
    Ok(world.run()?)
}

fn show(outcome: &Outcome) -> ExitCode {
    let _ = stdout().write_all(&outcome.stdout);
    let _ = stderr().write_all(&outcome.stderr);
    let Outcome {
        ending,
        digest,
        calls,
        time,
        ..
    } = outcome;

    let seconds = time.as_secs_f64();
    let _ = writeln!(
        stderr(),
        "{ending}; {seconds:.3} virtual seconds, {calls} system calls, digest {digest}"
    );
    match ending {
        Ending::Exited { code, signal: 0 } => ExitCode::from(u8::try_from(*code).unwrap_or(FAILED)),
        // As in shells: 137 after `kill -9`.
        Ending::Exited { signal, .. } => ExitCode::from(128 + u8::try_from(*signal).unwrap_or(0)),
        _ => ExitCode::from(FAILED),
    }
}
