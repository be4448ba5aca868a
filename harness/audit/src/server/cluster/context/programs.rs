//! Describes how to start the programs of a run: the user's commands, and this program as the built-in client.

use std::collections::BTreeMap;

use tribunal_engine::util::secrets;
use tribunal_histories::NodeId;

use super::RunContext;
use crate::config::error::Text;
use crate::config::settings::variables::{MemberVars, TemplateVars};
use crate::config::topology::ProcessOwner;
use crate::platform::process::program::{Inside, ProgramStart};
use crate::server::client::database::Task;
use crate::server::client::{CLIENT, leader};

impl RunContext {
    pub(crate) fn vars(&self, owner: Option<ProcessOwner>) -> TemplateVars<'_> {
        TemplateVars {
            owner,
            seed: self.seed,
            workload: self.plan.workload.name,
            folder: &self.folder,
            settings: &self.plan.settings,
            addresses: &self.network.addresses,
            members: MemberVars {
                current: Some(self.membership.members().current),
                ..MemberVars::default()
            },
        }
    }

    /// Describes how to start a program for a node, for one of its clients, or for the cluster as a whole. `log` is
    /// the name of its log.
    pub(crate) fn program<'t>(
        &self,
        owner: Option<ProcessOwner>,
        command: impl IntoIterator<Item = &'t Text>,
        environment: &'t BTreeMap<String, Text>,
        log: &str,
    ) -> Result<ProgramStart, String> {
        let reveal = |text: &String| secrets::reveal(text).map_err(|error| error.to_string());
        let fill = |text: &Text| reveal(&self.vars(owner).fill(text.get_ref())?);
        let variables = environment.iter();
        let variables = variables.map(|(name, text)| Ok((name.clone(), fill(text)?)));
        Ok(ProgramStart {
            command: self
                .vars(owner)
                .fill_command(command)?
                .iter()
                .map(reveal)
                .collect::<Result<_, _>>()?,
            environment: variables.collect::<Result<_, String>>()?,
            owner,
            processes: self.processes.clone(),
            folder: match owner {
                Some(ProcessOwner::Node(node)) => self.data_dir(node),
                Some(ProcessOwner::Client(_)) => self.plan.settings.here.clone(),
                None => self.folder.clone(),
            },
            log: self.log_path(log),
            host: self.network.host(owner),
            remote: match owner {
                Some(ProcessOwner::Node(node)) => {
                    self.plan.settings.remote_hosts.get(node.index()).cloned()
                }
                _ => None,
            },
            inside: Inside::default(),
            sandbox: self.sandbox.clone(),
        })
    }

    pub(crate) fn built_in_client(
        &self,
        owner: Option<ProcessOwner>,
        arguments: Vec<String>,
        log: &str,
    ) -> Result<ProgramStart, String> {
        let mut start = self.program(owner, &[], &BTreeMap::new(), log)?;
        let program = std::env::current_exe().map_err(|error| error.to_string())?;
        start.command = [
            vec![program.display().to_string(), CLIENT.to_owned()],
            arguments,
        ]
        .concat();
        start.environment.clone_from(&self.plan.settings.variables);
        start
            .environment
            .extend(self.plan.private.client_variables());

        let settings = &self.plan.settings;
        if settings.tables.client.get_ref().url.is_some() {
            // This variable would replace the URL's host.
            start
                .environment
                .insert("PGHOSTADDR".to_owned(), String::new());
            // Paths in the URL and in variables such as PGPASSFILE may be relative.
            start.folder = if settings.tables.is_running_database {
                ".".into()
            } else {
                settings.here.clone()
            };
        }
        Ok(start)
    }

    /// Describes how to start the built-in client so that it names the leader.
    pub(crate) fn built_in_leader(&self) -> Result<ProgramStart, String> {
        let settings = &self.plan.settings;
        let nodes = if settings.tables.leader.is_some() {
            settings.served.clone()
        } else {
            self.database_nodes()
        };
        if nodes.is_empty() {
            return Err("cannot find the primary, because client.url names no node by {host} and {port}; add a [leader] command".to_owned());
        }

        let mut all = Vec::new();
        let names: Vec<_> = nodes.iter().map(NodeId::to_string).collect();
        for node in &nodes {
            let own = self.client_arguments(*node, &self.database_options(*node, Task::Leader))?;
            if all.is_empty() {
                all = vec![own[0].clone(), leader::WATCH.to_owned(), names.join(",")];
            }
            all.extend_from_slice(&own[2..]);
        }
        self.built_in_client(None, all, "leader")
    }
}
