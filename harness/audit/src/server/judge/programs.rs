//! Runs the user's programs that judge a run: models and checkers.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::path::PathBuf;
use std::time::Duration;

use tribunal_checkers::{CheckRequest, CheckerEntry, Verdict};
use tribunal_engine::judge::level::{self, Promise};
use tribunal_histories::History;

use crate::config::error::{CommandLine, Text};
use crate::config::settings::variables::TemplateVars;
use crate::config::topology::{Addresses, ProcessOwner};
use crate::platform::process::owner::Processes;
use crate::platform::process::program::{Inside, ProgramStart};
use crate::server::failure::failed;
use crate::server::plan::Plan;
use crate::server::plugins::{checker, model};

pub(super) struct Programs<'a> {
    pub(super) plan: &'a Plan,
    pub(super) seed: u64,
    pub(super) folder: PathBuf,
    pub(super) addresses: &'a Addresses,
    /// `None` apart from a run. Checkers that must hold eventually then see all rounds of final operations.
    pub(super) waits: Option<&'a BTreeMap<String, checker::Wait>>,
}

pub(super) fn request(plan: &Plan) -> CheckRequest {
    CheckRequest {
        isolation: plan.level.as_ref().and_then(Promise::levels),
        limits: plan.limits,
        initial: plan.lagging_bank(),
        ..CheckRequest::new(plan.workload.model)
    }
}

/// Has one checker judge a history, apart from its run. The nodes have ended, so their ports are 0.
pub(crate) fn check_again(
    plan: &Plan,
    seed: u64,
    checker: &str,
    history: &History,
    stop: &dyn Fn() -> bool,
) -> Option<Verdict> {
    let ports = vec![vec![0; plan.settings.ports.len()]; plan.nodes];
    let addresses = &Addresses::direct(vec![Ipv4Addr::UNSPECIFIED; plan.nodes], ports);
    let folder = plan.directory.join(seed.to_string()).canonicalize();
    let folder = folder.or(plan.directory.canonicalize()).ok()?;

    let programs = Programs {
        plan,
        seed,
        folder,
        addresses,
        waits: None,
    };
    match programs.check(history, &|name| name == checker, stop).pop() {
        Some((_, verdict)) => Some(verdict),
        None => CheckerEntry::named(plan.workload.model)
            .map(|_| level::check(history, &request(plan), plan.level.as_ref(), stop))
            .filter(|it| it.checker == checker),
    }
}

impl Programs<'_> {
    /// Returns the names and the verdicts of the programs that are wanted.
    pub(super) fn check(
        &self,
        history: &History,
        is_wanted: &dyn Fn(&str) -> bool,
        stop: &dyn Fn() -> bool,
    ) -> Vec<(String, Verdict)> {
        let (tables, name) = (&self.plan.settings.tables, self.plan.workload.model);
        let mut verdicts = Vec::new();
        if let Some(table) = tables.model.get(name).filter(|_| is_wanted(name)) {
            let timeout = Duration::from_millis(*table.timeout_ms.get_ref());
            let start = self.program(None, &table.command, &format!("model-{name}"));
            let check =
                |start| model::check(name, &start, timeout, history, self.plan.limits, stop);
            verdicts.push((name.to_owned(), start.map_or_else(failed, check)));
        }

        for (name, table) in tables.checker.iter().filter(|it| is_wanted(it.0)) {
            let timeout = Duration::from_millis(*table.timeout_ms.get_ref());
            let start = self.program(None, &table.command, &format!("checker-{name}"));
            let check = |start| match table.eventually_ms.and(self.waits) {
                Some(waits) => {
                    checker::check_eventually(name, &start, timeout, history, waits.get(name))
                }
                None => checker::check(name, &start, timeout, history),
            };
            verdicts.push((name.clone(), start.map_or_else(failed, check)));
        }
        verdicts
    }

    /// Prepares the built-in client for a running database.
    pub(super) fn built_in_client(
        &self,
        arguments: &[String],
        log: &str,
    ) -> Result<ProgramStart, String> {
        let mut start = self.program(None, &CommandLine::new(0..0, Vec::new()), log)?;
        let program = std::env::current_exe().map_err(|error| error.to_string())?;
        start.command = [
            &[
                program.display().to_string(),
                crate::server::client::CLIENT.to_owned(),
            ],
            arguments,
        ]
        .concat();
        // As for the clients of the run: paths may be relative, and this variable would replace the URL's host.
        start.folder = ".".into();
        start
            .environment
            .extend(self.plan.private.client_variables());
        start
            .environment
            .insert("PGHOSTADDR".to_owned(), String::new());
        Ok(start)
    }

    /// Prepares a program that runs in the folder of the run. `log` is the name of its log.
    pub(super) fn program(
        &self,
        owner: Option<ProcessOwner>,
        command: &CommandLine,
        log: &str,
    ) -> Result<ProgramStart, String> {
        Ok(ProgramStart {
            command: self.vars(owner).fill_command(command.get_ref())?,
            environment: BTreeMap::new(),
            owner: None,
            processes: Processes::new(false),
            folder: self.folder.clone(),
            log: self.folder.join(format!("{log}.log")),
            host: None,
            sandbox: None,
            remote: None,
            inside: Inside::default(),
        })
    }

    /// Returns a text of the file with its placeholders filled in.
    pub(super) fn filled(
        &self,
        owner: Option<ProcessOwner>,
        text: &Text,
    ) -> Result<String, String> {
        self.vars(owner).fill(text.get_ref())
    }

    fn vars(&self, owner: Option<ProcessOwner>) -> TemplateVars<'_> {
        TemplateVars {
            members: Default::default(),
            owner,
            seed: self.seed,
            workload: self.plan.workload.name,
            folder: &self.folder,
            settings: &self.plan.settings,
            addresses: self.addresses,
        }
    }
}
