//! The settings of an audit, as a subject file and options.

use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::ensure;
use serde_json::json;
use tribunal_audit::load::Clients;
use tribunal_audit::server::{NODES_MAX, Options};
use tribunal_engine::util::secrets;
use tribunal_histories::SortedMap;
use tribunal_session::Invocation;
use tribunal_session::options::MessageFormat;
use tribunal_simulator::calls;
use tribunal_simulator::testing::Topic;
use tribunal_simulator::testing::seeds::Seeds;

use crate::cli::run::audit::AuditPlan;
use crate::cli::{Resolved, parse_audit};

/// The additional time that a client has to report its own timeout, before it is replaced.
const GRACE: Duration = Duration::from_millis(100);

/// The length of the search, unless the test or the environment says otherwise.
const USUAL_BUDGET: Duration = Duration::from_secs(60);

/// The number of attempts to shrink a failure.
const SHRINK_RUNS: usize = 24;

/// All settings that do not depend on the types of the `Spec`.
#[derive(Clone, Debug)]
pub(super) struct Settings {
    pub(super) program: PathBuf,
    pub(super) nodes: usize,
    pub(super) arguments: Vec<String>,
    pub(super) environment: SortedMap<String, String>,
    pub(super) ports: Vec<String>,
    pub(super) survives: Vec<String>,
    pub(super) timeout: Duration,
    pub(super) tables: Vec<String>,
    pub(super) clients: Option<usize>,
    pub(super) faults: Option<String>,
    pub(super) runs: Option<u64>,
    pub(super) time_limit: Option<Duration>,
    pub(super) accept_untested: Vec<Topic>,
    /// Flags of `tribunal audit`, which override the other settings.
    pub(super) flags: Vec<String>,
}

/// Protects the braces of a text that has no placeholders.
pub(super) fn literal(text: &str) -> String {
    text.replace('{', "{{").replace('}', "}}")
}

impl Settings {
    pub(super) fn new(program: PathBuf) -> Self {
        Self {
            program,
            nodes: 3,
            arguments: Vec::new(),
            environment: SortedMap::new(),
            ports: vec!["client".to_owned()],
            survives: Vec::new(),
            timeout: Duration::from_secs(5),
            tables: Vec::new(),
            clients: None,
            faults: None,
            runs: None,
            time_limit: None,
            accept_untested: Vec::new(),
            flags: Vec::new(),
        }
    }

    /// Returns the subject file. A relative path of the program begins at `package`.
    pub(super) fn file(&self, package: &Path, client: &[String]) -> String {
        // A bare name is looked up in the `PATH`.
        let program = match self.program.components().count() {
            1 => self.program.clone(),
            _ => package.join(&self.program),
        };
        let name = program.file_stem().unwrap_or_default().to_string_lossy();
        let mut command = vec![literal(&program.to_string_lossy())];
        // A text with placeholders is no literal secret.
        let unless_filled = |text: &String, concealed| {
            if text.contains('{') {
                text.clone()
            } else {
                concealed
            }
        };
        let arguments = self
            .arguments
            .iter()
            .zip(secrets::conceal_arguments(&self.arguments));
        command.extend(arguments.map(|(text, concealed)| unless_filled(text, concealed)));
        let environment = self.environment.iter();
        let environment = BTreeMap::from_iter(
            environment
                .map(|(name, text)| (name, unless_filled(text, secrets::conceal(name, text)))),
        );

        let mut tables = vec![json!({
            "name": name,
            "nodes": self.nodes,
            "client": { "command": client, "timeout_ms": (self.timeout + GRACE).as_millis() as i64 },
            "node": { "command": command, "ports": self.ports, "environment": environment },
        })];
        // This comes last, so that the user's text can continue it.
        if !self.survives.is_empty() {
            tables.push(json!({ "faults": { "survives": self.survives } }));
        }

        let texts = tables
            .iter()
            .map(|it| toml::to_string(it).expect("TOML has all these types"));
        Vec::from_iter(texts.chain(self.tables.iter().cloned())).join("\n") + "\n"
    }

    /// Returns the options that audit the subject `file`, and put its results into `folder`.
    pub(super) fn options(
        &self,
        file: &Path,
        folder: &Path,
        seeds: &Seeds,
    ) -> anyhow::Result<(Options, Invocation)> {
        let subject = [OsStr::new("audit"), OsStr::new("file"), file.as_os_str()];
        let flags = self.flags.iter().map(OsStr::new);
        let (AuditPlan::File(args), resolved) = parse_audit(subject.into_iter().chain(flags))?
        else {
            unreachable!("the subcommand is `file`");
        };
        for flag in ["real-time", "regressions"] {
            ensure!(
                !resolved.is_typed(flag),
                "the audit of a test cannot use --{flag}"
            );
        }
        ensure!(self.clients != Some(0), "at least one client is needed");
        ensure!(
            (1..=NODES_MAX).contains(&self.nodes),
            "an audit needs 1 to {NODES_MAX} nodes"
        );

        args.check_self_test(&resolved)?;

        let (mut options, overrides) = (args.options, Overrides(&resolved));
        (options.virtual_time, options.real_time) = (true, false);
        options.has_default_faults &= self.faults.is_none();
        overrides.set(
            "workload",
            &mut options.workload,
            Some(vec![calls::NAME.to_owned()]),
        );
        overrides.set("nodes", &mut options.nodes, Some(self.nodes));
        overrides.set(
            "clients",
            &mut options.load.clients,
            self.clients.map(Clients::Total),
        );
        overrides.set("faults", &mut options.faults, self.faults.as_deref());
        overrides.set("time-limit", &mut options.time_limit, self.time_limit);

        let has_end = seeds.range.is_some() || self.runs.is_some() || resolved.is_typed("runs");
        let budget = seeds.budget.or((!has_end).then_some(USUAL_BUDGET));
        overrides.set("runs", &mut options.seeds.runs, self.runs);
        overrides.set("budget", &mut options.seeds.budget, budget);
        overrides.set("seed", &mut options.seeds.seed, seeds.single());
        if !resolved.is_typed("seeds") {
            options
                .seeds
                .set_range(seeds.range.clone().unwrap_or(0..u64::MAX));
        }

        let verdict = &mut options.verdict;
        verdict.accept_untested.extend(&self.accept_untested);
        overrides.set("out-dir", &mut verdict.report.out, Some(folder));
        overrides.set(
            "message-format",
            &mut verdict.report.message_format,
            Some(MessageFormat::Human),
        );
        overrides.set("shrink-runs", &mut verdict.shrink_runs, Some(SHRINK_RUNS));
        Ok((options, resolved.0))
    }
}

/// Applies the settings of a test. They override the environment and the profile, but not the test's own flags.
struct Overrides<'a>(&'a Resolved);

impl Overrides<'_> {
    fn set<T>(&self, flag: &str, field: &mut T, value: Option<impl Into<T>>) {
        if let Some(value) = value
            && !self.0.is_typed(flag)
        {
            *field = value.into();
        }
    }
}
