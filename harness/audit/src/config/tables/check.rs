//! Finds mistakes in the tables of a subject file that their types allow.

use tribunal_engine::plan::nemesis::MEMBERSHIP;
use tribunal_engine::plan::workload::{Entry, System};
use tribunal_engine::util::secrets;

use super::Tables;
use super::workload::WorkloadTable;
use crate::config::database::statements;
use crate::config::error::{CommandLine, ConfigError, ensure, wrong};
use crate::config::placeholders::is_taken;
use crate::config::spanned::Spanned;
use crate::config::topology::NODES_MAX;

impl Tables {
    /// Finds mistakes in values that need no conversion.
    pub(crate) fn check(&self) -> Result<(), ConfigError> {
        let (client, own_workloads) = (self.client.get_ref(), self.own_workloads());
        if self.has_client() || !own_workloads.is_empty() || !self.operation.is_empty() {
            client.check(self.client.span().start, &self.operation, &own_workloads)?;
        } else if let Some(node) = self.node.as_ref().filter(|it| it.get_ref().image.is_none()) {
            let why = "nothing tests the nodes; add [client] with `command = [\"PROGRAM\", …]`, or [template] with `folder`";
            ensure(self.template.folder.is_some(), node, why)?;
        }
        statements::check(&self.sql, client.protocol())?;
        self.template.check()?;
        self.output
            .check(self.hosts.is_some(), |it| self.may_have_operation(it))?;
        if let Some(leader) = &self.leader {
            leader.get_ref().check(leader.span().start, client)?;
        }

        if let Some(dump) = self.events.as_ref().and_then(|events| events.dump.as_ref()) {
            ensure(
                self.logs.is_empty(),
                dump,
                "`dump` and [logs] both read the nodes' files; remove one",
            )?;
        }
        for (name, fault) in &self.faults.own {
            for command in [&fault.begin].into_iter().chain(&fault.end) {
                let why = format!("[faults.{name}] has an empty list; write `[\"PROGRAM\", …]`");
                ensure(!command.get_ref().is_empty(), command, why)?;
            }
        }
        for (_, command) in self.commands() {
            check_command(command)?;
        }

        let setup = self.setup.as_ref().map(|setup| &setup.timeout_ms);
        let checkers = self.checker.values().map(|checker| &checker.timeout_ms);
        let models = self.model.values().map(|model| &model.timeout_ms);
        let faults = self.faults.own.iter().map(|(_, fault)| &fault.timeout_ms);
        let all = [&self.client.get_ref().timeout_ms].into_iter().chain(setup);
        let dump = self.events.as_ref().map(|events| &events.timeout_ms);
        for timeout in all.chain(dump).chain(checkers).chain(models).chain(faults) {
            check_timeout(timeout)?;
        }

        self.check_parameters()?;
        self.check_faults()?;

        for table in self.checker.values().filter(|it| it.stable_ms.is_some()) {
            let why = "this checker has `stable_ms`, which needs `eventually_ms`";
            ensure(table.eventually_ms.is_some(), &table.command, why)?;
        }

        let repeats_finals = self.checker.values().any(|it| it.eventually_ms.is_some());
        for (name, table) in &self.workload {
            table.check_declarations(repeats_finals)?;

            let why = format!("`{name}` is a built-in workload; choose another name");
            // A synonym of a built-in workload is free: the file's own workload takes precedence.
            let is_free = Entry::all(System::Program).all(|entry| entry.name != name.get_ref());
            // Files defined their own `broadcast` before servers had one.
            ensure(is_free || name.get_ref() == "broadcast", name, why)?;
        }

        if let Some(nodes) = &self.nodes {
            let why = format!("`nodes` must be between 1 and {NODES_MAX}");
            ensure((1..=NODES_MAX).contains(nodes.get_ref()), nodes, why)?;
        }
        Ok(())
    }

    fn check_parameters(&self) -> Result<(), ConfigError> {
        for (name, values) in &self.parameters {
            let values = values.texts();
            let why = format!("the parameter `{name}` lists no value; give it at least one");
            ensure(!values.is_empty(), name, why)?;
            let has_secret = values
                .iter()
                .any(|it| secrets::has_secret(name.get_ref(), it));
            let why = format!(
                "the parameter `{name}` is a secret, so no report could name its value; give it only one"
            );
            ensure(values.len() == 1 || !has_secret, name, why)?;

            let why = format!(
                "invalid parameter name `{name}`; use only lowercase letters, digits and `_`, and do not begin with a digit"
            );
            ensure(is_word(name.get_ref()), name, why)?;
            let why = format!(
                "`{name}` is a built-in placeholder; choose another name for the parameter"
            );
            ensure(!is_taken(name.get_ref()), name, why)?;
        }
        Ok(())
    }

    /// Finds mistakes in `[faults]`, `[membership]` and `[bootstrap]`.
    fn check_faults(&self) -> Result<(), ConfigError> {
        if let Some(table) = &self.bootstrap {
            check_timeout(&table.timeout_ms)?;
        }
        if let Some(table) = &self.membership {
            let why =
                "[membership] and [faults.membership] define the same fault; rename the second";
            ensure(
                self.faults.own_named(MEMBERSHIP).is_none(),
                &table.list,
                why,
            )?;
            table.check(self.client.get_ref())?;
            check_timeout(&table.timeout_ms)?;
            table
                .actions()
                .flat_map(|it| &it.1.get_ref().command)
                .try_for_each(check_command)?;
        }
        self.faults
            .own
            .iter()
            .try_for_each(|(name, fault)| fault.check(name))
    }

    /// Returns false if the file shows that no workload has an operation.
    fn may_have_operation(&self, operation: &str) -> bool {
        let Some(names) = &self.client.get_ref().workloads else {
            return self.has_client();
        };
        let has_it =
            |own: &WorkloadTable| own.mix.is_empty() || own.mix.iter().any(|it| it.f == operation);
        names
            .get_ref()
            .iter()
            .any(|name| self.workload.get(name).is_none_or(has_it))
    }
}

/// Returns whether a port or a parameter may have this name.
pub(in crate::config) fn is_word(name: &str) -> bool {
    let is_letter = |it: char| it.is_ascii_lowercase() || it == '_';
    name.starts_with(is_letter) && name.chars().all(|it| is_letter(it) || it.is_ascii_digit())
}

pub(in crate::config) fn check_timeout(ms: &Spanned<u64>) -> Result<(), ConfigError> {
    ensure(*ms.get_ref() > 0, ms, "timeout_ms must be greater than 0")
}

/// Finds mistakes in a command that runs on this machine.
pub(in crate::config) fn check_command(command: &CommandLine) -> Result<(), ConfigError> {
    let none = || {
        wrong(
            command,
            "`command` is missing or empty; write `command = [\"PROGRAM\", …]`",
        )
    };
    let program = command.get_ref().first().ok_or_else(none)?;
    let name = program.get_ref();
    let why = format!(
        "`{name}` is not a program; no shell splits the command, so write one string for each word"
    );
    let first_word = name.split_once(' ').map(|(word, _)| word);
    ensure(
        first_word.is_none_or(|word| word.contains(['/', '{'])),
        program,
        why,
    )?;

    let why = format!(
        "`{name}` is a relative path; write `{{here}}/{name}` for a path relative to this file, or use an absolute path"
    );
    // `redis-server` is looked up in the PATH, and `/usr/bin/redis-server` is found from any folder. `./server`
    // is not, because each node is started in its own folder.
    ensure(
        !name.contains('/') || name.starts_with(['/', '{']),
        program,
        why,
    )
}
