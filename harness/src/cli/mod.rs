//! The command line: parses the arguments, calls the library, shows the result, and returns an exit code.
//!
//! The verdict goes to standard output, and progress to standard error. Subcommands are grouped by their stage.

pub(crate) mod files;
mod investigate;
mod judge;
pub(crate) mod plan;
mod report;
pub(crate) mod run;
mod setup;
mod subjects;

use std::ffi::OsString;
use std::path::PathBuf;
use std::process::ExitCode;

use anstream::ColorChoice;
use clap::{CommandFactory, FromArgMatches, Parser, Subcommand};
use tribunal_audit::server::{NetworkKind, TRIAL};
use tribunal_audit::world::{INNER_RUN, InnerRun, child};
use tribunal_campaign::plan::Defaults;
use tribunal_engine::util::command::program;
use tribunal_engine::util::log;
use tribunal_explore::mutation::score;
use tribunal_histories::file::Mark;
use tribunal_live::node_process;
use tribunal_live::node_process::NodeArgs;
use tribunal_maelstrom as maelstrom;
use tribunal_protocols::registry::Protocol;
use tribunal_report::exit::{Exit, Failure};
use tribunal_report::progress::note;
use tribunal_session::files::outputs;
use tribunal_session::options::MessageFormat;
use tribunal_session::options::values::named;
use tribunal_simulator::runner::runner;

use files::clean;
use investigate::{keep, logs, replay, shrink};
use judge::{check, convert, generate};
use plan::pinned::{profile_of, without_variables};
pub(crate) use plan::profile::Resolved;
use plan::profile::without_empty_variables;
use plan::{help, profile, secrets, tips};
use report::{errors, panics, serve};
use run::audit::AuditPlan;
use run::job::{Job, RUN_JOB};
use run::{audit, bugs, campaign, explore, simulate, spread};
pub use setup::catalogue;
pub use setup::manual::PAGES;
use setup::{completions, doctor, init, list, manual};
pub use tribunal_report::exit;

/// The output of `--version`, after the program's name. Scripts compare its first line with what runs have stored.
const LONG_VERSION: &str = concat!(env!("CARGO_PKG_VERSION"), "\ncommit ", env!("BUILD_COMMIT"));

/// Find consistency bugs in distributed systems, and reduce them to small counterexamples
#[derive(Debug, Parser)]
#[command(name = "tribunal", version, long_version = LONG_VERSION)]
struct Cli {
    /// When to use colours. Respects NO_COLOR and CLICOLOR_FORCE
    #[arg(long, global = true, value_name = "WHEN", default_value = "auto", value_parser = named(COLORS))]
    #[arg(hide_short_help = true)]
    color: ColorChoice,

    /// Take defaults from this profile of the configuration file
    #[arg(long, global = true, value_name = "NAME", env = "TRIBUNAL_PROFILE")]
    #[arg(hide_short_help = true)]
    profile: Option<String>,

    /// The configuration file [default: tribunal.toml, if it exists]
    #[arg(long, global = true, value_name = "FILE", env = "TRIBUNAL_CONFIG")]
    #[arg(hide_short_help = true)]
    config: Option<PathBuf>,

    #[command(subcommand)]
    command: CliCommand,
}

#[derive(Debug, Subcommand)]
enum CliCommand {
    Init(init::Args),
    Simulate(simulate::Args),
    Audit(audit::Args),
    Check(check::Args),
    Convert(convert::Args),
    Generate(generate::Args),
    Replay(replay::Args),
    Keep(keep::Args),
    Logs(logs::Args),
    Shrink(shrink::Args),
    Explore(explore::Args),
    Bugs(bugs::Args),
    Spread(spread::Args),
    Campaign(campaign::Args),
    Serve(serve::Args),
    Clean(clean::Args),
    List(list::Args),
    Doctor(doctor::Args),
    Completions(completions::Args),
    Manual(manual::Args),
    /// Run a node of a live cluster (internal)
    #[command(hide = true)]
    Node(NodeArgs),
    /// Test whether an audit can use namespaces (internal)
    #[command(name = TRIAL, hide = true)]
    TryNamespaces {
        network: NetworkKind,
    },
    #[command(hide = true)]
    World(child::Args),
}

impl CliCommand {
    /// Returns the argument that names the file which the command produces, and the kind of that file.
    fn main_output(&self) -> Option<(&'static str, Mark)> {
        match self {
            Self::Convert(_) => Some(("out", outputs::HISTORY)),
            Self::Generate(_) => Some(("output", outputs::HISTORY)),
            Self::Explore(_) | Self::Shrink(_) => Some(("output", outputs::TRACE)),
            _ => None,
        }
    }
}

const COLORS: [(&str, ColorChoice); 3] = [
    ("auto", ColorChoice::Auto),
    ("always", ColorChoice::Always),
    ("never", ColorChoice::Never),
];

/// Returns the definition of all commands and flags.
fn command() -> clap::Command {
    help::with_overview(Cli::command())
}

/// Runs the command line of this process.
pub fn main() -> ExitCode {
    let arguments = Vec::from_iter(std::env::args_os());
    let format = errors::requested_format(&arguments);
    reporting_errors(format, |format| run(arguments, format)).into()
}

/// Does the work of this process, and prints the error or the panic that ends it. The work may change the `format`.
pub(crate) fn reporting_errors(
    mut format: MessageFormat,
    work: impl FnOnce(&mut MessageFormat) -> anyhow::Result<Exit>,
) -> Exit {
    panics::report();
    tribunal_report::build::COMMIT.get_or_init(|| env!("BUILD_COMMIT"));
    outputs::require_written(work(&mut format))
        .unwrap_or_else(|error| errors::report(&error, format))
}

/// Runs a command. Sets the `format` of errors once the arguments and the profile have been read.
fn run(arguments: Vec<OsString>, format: &mut MessageFormat) -> anyhow::Result<Exit> {
    // An audit starts many clients, which need neither the parser nor the user's profile.
    #[cfg(target_os = "linux")]
    if std::env::args_os()
        .nth(1)
        .is_some_and(|first| first == tribunal_audit::server::CLIENT)
    {
        use std::io::Write;

        use tribunal_audit::Sources;
        use tribunal_audit::server::{CLIENT, Settings, run_client};

        let arguments: Vec<String> = std::env::args().skip(2).collect();
        let [file, workload, variables @ ..] = &arguments[..] else {
            anyhow::bail!("`{CLIENT}` is started by `tribunal audit`");
        };
        let settings = Settings::read(file, &[], &Sources::of_client()?)?;
        if let Err(error) = run_client(&settings, workload, variables) {
            // The audit quotes this line.
            writeln!(std::io::stderr(), "{error:#}")?;
            return Ok(Exit::Unknown);
        }
        return Ok(Exit::Valid);
    }

    if arguments
        .get(1)
        .is_some_and(|first| first == maelstrom::DRIVER)
    {
        maelstrom::run_driver()?;
        return Ok(Exit::Valid);
    }

    // These get a plan, which neither the environment nor a profile may change.
    if let [_, command, json] = &arguments[..] {
        if command == INNER_RUN {
            let run: InnerRun = serde_json::from_slice(json.as_encoded_bytes())?;
            return AuditPlan::from_json(&run.audit)?.0.run_inner(&run);
        }
        if command == RUN_JOB {
            return run_job(serde_json::from_slice(json.as_encoded_bytes())?, format);
        }
    }

    let parsed = parse(arguments.clone(), None);
    let expanded = audit::with_kind(arguments.iter().cloned());
    let reports = report::outputs::reports(&expanded, parsed.as_ref().map(|it| &it.1));
    report::named::replacing(reports, || {
        #[cfg(target_os = "linux")]
        audit::connection_strings::refuse_connection_strings(&arguments)?;

        run_command(parsed?, format)
    })
}

fn run_command(
    (cli, resolved): (Cli, Resolved),
    format: &mut MessageFormat,
) -> anyhow::Result<Exit> {
    *format = errors::resolved_format(&resolved);
    cli.color.write_global();
    log::init().map_err(Failure::usage)?;
    tribunal_checkers::validate_skipped_methods().map_err(Failure::usage)?;
    report::outputs::check_all(&resolved, cli.command.main_output())?;
    match &cli.command {
        CliCommand::Init(args) => init::run(args),
        CliCommand::Simulate(args) => simulate::run(args, &resolved),
        CliCommand::Audit(args) => args.plan.clone().run(&resolved),
        CliCommand::Check(args) => check::run(args, &resolved),
        CliCommand::Convert(args) => convert::run(args),
        CliCommand::Generate(args) => generate::run(args),
        CliCommand::Replay(args) => replay::run(args, &resolved),
        CliCommand::Shrink(args) => shrink::run(args, &resolved),
        CliCommand::Explore(args) => explore::run(args, &resolved),
        CliCommand::Bugs(args) => score::run(&args.options, &resolved),
        CliCommand::Spread(args) => spread::run(args, &resolved),
        CliCommand::Campaign(args) => campaign::run(args, &resolved),
        CliCommand::Serve(args) => serve::run(args),
        CliCommand::Keep(args) => keep::run(args, &resolved),
        CliCommand::Logs(args) => logs::run(args),
        CliCommand::Clean(args) => clean::run(args),
        CliCommand::Completions(args) => completions::run(args, command()),
        CliCommand::Manual(args) => manual::run(args, command()),
        CliCommand::List(args) => list::run(args),
        CliCommand::Doctor(args) => doctor::run(args),
        CliCommand::Node(args) => node(args),
        CliCommand::TryNamespaces { network } => Ok(try_namespaces(*network)),
        CliCommand::World(args) => child::run(args),
    }
}

fn run_job(job: Job, format: &mut MessageFormat) -> anyhow::Result<Exit> {
    *format = job.verdict.message_format;
    let color = job.flags.get("color").map(|it| &*it.value);
    if let Some((_, choice)) = COLORS.into_iter().find(|it| Some(it.0) == color) {
        choice.write_global();
    }
    log::init().map_err(Failure::usage)?;
    job.run()
}

/// Checks that this process may set up the network or the disks of an audit in its current namespaces.
fn try_namespaces(network: NetworkKind) -> Exit {
    match tribunal_audit::server::try_namespaces(network) {
        Ok(()) => Exit::Valid,
        Err(why) => {
            note(&why);
            Exit::Unavailable
        }
    }
}

/// Runs as a node of a live cluster until standard input is closed.
fn node(args: &NodeArgs) -> anyhow::Result<Exit> {
    let unknown = || Failure::usage(format!("unknown protocol `{}`", args.protocol));
    let protocol = Protocol::named(&args.protocol).ok_or_else(unknown)?;
    let protocol = runner(protocol).stepped().map_err(Failure::usage)?;
    let ended = node_process::run(protocol, args);
    ended.map_err(|error| Failure::unavailable(format!("{error:#}")))?;
    Ok(Exit::Valid)
}

/// Parses the arguments. If a profile changes any defaults, they are parsed again with those. Defaults that are
/// `pinned` replace the profile and the variables.
fn parse(arguments: Vec<OsString>, pinned: Option<&Defaults>) -> anyhow::Result<(Cli, Resolved)> {
    let first = parse_concealed(&arguments, pinned)?;

    // Only the whole subject shows which of its parameters are secrets.
    let Some(sources) = subjects::learn_secrets(&first.0.command, &first.1) else {
        return Ok(first);
    };
    let (mut cli, resolved) = parse_concealed(&arguments, pinned)?;
    if let CliCommand::Audit(audit::Args {
        plan: AuditPlan::File(args),
    }) = &mut cli.command
    {
        args.options.sources = sources;
    }
    Ok((cli, resolved))
}

/// Parses the arguments without the secrets that are known so far.
fn parse_concealed(
    arguments: &[OsString],
    pinned: Option<&Defaults>,
) -> anyhow::Result<(Cli, Resolved)> {
    let arguments = secrets::conceal(arguments);
    let typed = arguments
        .iter()
        .map(|it| it.to_string_lossy().into_owned())
        .collect();
    let arguments = audit::with_kind(arguments.into_iter());
    let definition = || match pinned {
        Some(_) => without_empty_variables(without_variables(command())),
        None => without_empty_variables(command()),
    };
    let mut parser = match pinned {
        Some(pinned) => profile_of(pinned).defaults_of(definition())?,
        None => definition(),
    };
    let plain = parser.try_get_matches_from_mut(&arguments);

    // A profile may supply a required flag.
    let is_incomplete =
        |error: &clap::Error| error.kind() == clap::error::ErrorKind::MissingRequiredArgument;
    let partial = match plain {
        Ok(ref matches) => matches.clone(),
        Err(ref error) if is_incomplete(error) => definition()
            .ignore_errors(true)
            .try_get_matches_from(&arguments)?,
        Err(error) => return Err(tips::correct(error, &parser, &arguments).into()),
    };
    let (config, name) = (
        partial.get_one::<PathBuf>("config"),
        partial.get_one::<String>("profile"),
    );
    let profile = match pinned {
        Some(pinned) => profile_of(pinned),
        None => profile::load(config.map(PathBuf::as_path), name.map(String::as_str))?,
    };

    let matches = if pinned.is_none() && !profile.is_empty() {
        parser = profile.defaults_of(definition())?;
        match parser.try_get_matches_from_mut(&arguments) {
            Err(error) if plain.is_ok() || !is_incomplete(&error) => {
                return Err(profile.blame(&error).into());
            }
            again => again?,
        }
    } else {
        plain?
    };

    let mut cli = Cli::from_arg_matches(&matches)?;
    let mut resolved = Resolved::of(typed, &parser, &matches, &profile);
    if let CliCommand::Audit(args) = &mut cli.command {
        args.plan.resolve(&mut resolved);
    }
    Ok((cli, resolved))
}

/// Like [`parse`], for arguments without the name of the program.
fn parse_words(
    words: impl IntoIterator<Item = impl Into<OsString>>,
) -> anyhow::Result<(Cli, Resolved)> {
    let words = words.into_iter().map(Into::into);
    parse([program().into()].into_iter().chain(words).collect(), None)
}

/// Like [`parse_words`], with the defaults of a campaign.
fn parse_pinned(words: &[String], pinned: Option<&Defaults>) -> anyhow::Result<(Cli, Resolved)> {
    let words = words.iter().map(Into::into);
    parse(
        [program().into()].into_iter().chain(words).collect(),
        pinned,
    )
}

/// Parses arguments that begin with `audit`.
pub(crate) fn parse_audit(
    words: impl IntoIterator<Item = impl Into<OsString>>,
) -> anyhow::Result<(AuditPlan, Resolved)> {
    let (cli, resolved) = parse_words(words)?;
    match cli.command {
        CliCommand::Audit(args) => Ok((args.plan, resolved)),
        _ => anyhow::bail!("the command is not an audit"),
    }
}

#[cfg(test)]
mod tests {
    use super::plan::flag_reference::{self, assert_is_current};
    use super::*;

    /// Returns all commands that users can run, with their full names.
    fn public_commands(name: String, command: &clap::Command) -> Vec<(String, clap::Command)> {
        let subcommands = command.get_subcommands();
        let subcommands = subcommands.filter(|sub| !sub.is_hide_set() && sub.get_name() != "help");
        let below =
            subcommands.flat_map(|sub| public_commands(format!("{name} {}", sub.get_name()), sub));
        let mut all: Vec<_> = below.collect();
        all.insert(0, (name, command.clone()));
        all
    }

    fn built() -> Vec<(String, clap::Command)> {
        let mut program = command();
        program.build();
        public_commands("tribunal".to_owned(), &program)
    }

    #[test]
    fn short_help_has_examples_first_and_at_most_twelve_flags() {
        for (name, command) in built() {
            let text = command.clone().term_width(60).render_help().to_string();
            let examples = command.get_before_help().expect(&name).to_string();
            let place = text
                .find(&examples)
                .unwrap_or_else(|| panic!("{name} wraps its examples:\n{text}"));
            assert!(
                text[place..].contains("Usage:") && !text[..place].contains("Usage:"),
                "{name}"
            );

            let flags = command.get_arguments().filter(|arg| !arg.is_positional());
            let shown = flags.filter(|arg| !arg.is_hide_set() && !arg.is_hide_short_help_set());
            assert!(shown.count() <= 12, "{name}:\n{text}");
        }
    }

    #[test]
    fn the_flag_reference_is_up_to_date() {
        assert_is_current("flags.md", &flag_reference::markdown(&built()));
    }

    #[test]
    fn the_reference_of_names_is_up_to_date() {
        assert_is_current("names.md", &setup::reference::markdown());
    }

    #[test]
    fn every_setting_has_a_flag() {
        fn assert_has_flags<T: clap::ValueEnum + Ord>(name: &str) {
            let program = command();
            let flags = program.find_subcommand(name).unwrap();
            let has = |flag: &str| flags.get_arguments().any(|it| it.get_long() == Some(flag));
            assert_eq!(
                profile::settings::<T>(has).len(),
                T::value_variants().len(),
                "{name}"
            );
        }

        assert_has_flags::<tribunal_explore::Setting>("explore");
        assert_has_flags::<tribunal_simulator::options::Setting>("simulate");
    }

    #[test]
    fn every_example_parses() {
        for (_, documented) in built() {
            let examples = documented.get_before_help().unwrap().to_string();
            for line in examples
                .lines()
                .filter(|line| line.starts_with("  tribunal "))
            {
                let words = shell_words::split(line).unwrap().into_iter();
                let words = words.take_while(|word| word != "|" && word != ">");
                let parsed =
                    command().try_get_matches_from(audit::with_kind(words.map(Into::into)));
                assert!(parsed.is_ok(), "{line}: {}", parsed.unwrap_err());
            }
        }
    }

    #[test]
    fn every_command_with_a_verdict_has_the_same_flags() {
        let names = [
            "simulate",
            "audit file",
            "audit maelstrom",
            "check",
            "explore",
            "replay",
            "shrink",
            "bugs",
            "spread",
            "campaign run",
            "campaign merge",
        ];
        let commands = built();
        for name in names {
            let (_, command) = commands
                .iter()
                .find(|(full, _)| *full == format!("tribunal {name}"))
                .unwrap();
            for flag in [
                "quiet",
                "verbose",
                "expect",
                "fail-on",
                "junit",
                "message-format",
                "out-dir",
            ] {
                assert!(
                    command
                        .get_arguments()
                        .any(|arg| arg.get_long() == Some(flag)),
                    "{name} --{flag}"
                );
            }
        }
    }

    #[test]
    fn no_subcommand_takes_a_global_flag_for_its_own() {
        Cli::command().debug_assert();
        // If a subcommand has a flag with the same name as a global one, clap treats them as the same flag.
        let globals = ["color", "profile", "config"];
        let bare = Cli::command();
        for subcommand in bare.get_subcommands() {
            let taken = |id: &&str| subcommand.get_arguments().any(|own| own.get_id() == *id);
            let taken: Vec<_> = globals.iter().filter(|id| taken(id)).collect();
            assert!(taken.is_empty(), "{}: {taken:?}", subcommand.get_name());
        }
    }
}
