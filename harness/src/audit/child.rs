//! The work of a test binary that an audit has started again: the audit itself, its worlds, and the runs in them.

use clap::{Args, Command, FromArgMatches};
use serde::{Deserialize, Serialize};
use tribunal_audit::embedded::Host;
use tribunal_audit::server::Options;
use tribunal_audit::stored::Stored;
use tribunal_audit::world::{INNER_RUN, InnerRun, child};
use tribunal_engine::util::log;
use tribunal_report::exit::{Exit, Failure};
use tribunal_session::Invocation;
use tribunal_session::invocation::RustTest;
use tribunal_session::options::{SeedOptions, VerdictOptions};

/// The first argument of the process that runs the audit.
const AUDIT: &str = "audit";

/// The options of an audit, with the parts that they do not serialize themselves.
#[derive(Serialize, Deserialize)]
struct Request {
    options: Options,
    seeds: SeedOptions,
    verdict: VerdictOptions,
    invocation: Invocation,
}

/// Returns the arguments with which a child runs an audit.
pub(super) fn arguments(
    options: Options,
    invocation: Invocation,
) -> serde_json::Result<[String; 2]> {
    let request = Request {
        seeds: options.seeds.clone(),
        verdict: options.verdict.clone(),
        options,
        invocation,
    };
    Ok([AUDIT.to_owned(), serde_json::to_string(&request)?])
}

/// Does what these arguments ask for.
pub(super) fn run(
    host: &'static Host,
    test: RustTest,
    arguments: &[String],
) -> anyhow::Result<Exit> {
    match arguments {
        [role, json] if role == AUDIT => audit(serde_json::from_str(json)?, host, test),
        [role, json] if role == INNER_RUN => {
            let run: InnerRun = serde_json::from_str(json)?;
            let (mut options, _) = Options::from_json(&run.audit)?;
            options.test = Some(host);
            options.run_inner(&run).map(|()| Exit::Valid)
        }
        _ => {
            log::init().map_err(Failure::usage)?;
            let world = child::Args::augment_args(Command::new("world"));
            child::run(&child::Args::from_arg_matches(
                &world.try_get_matches_from(arguments)?,
            )?)
        }
    }
}

fn audit(mut request: Request, host: &'static Host, test: RustTest) -> anyhow::Result<Exit> {
    // The audit ends with its test, even if that is killed.
    #[cfg(target_os = "linux")]
    rustix::process::set_parent_process_death_signal(Some(rustix::process::Signal::KILL))?;
    log::init().map_err(Failure::usage)?;

    let options = Options {
        seeds: request.seeds,
        verdict: request.verdict,
        test: Some(host),
        ..request.options
    };
    request.invocation.command.test = Some(test);
    options.run(&request.invocation)
}
