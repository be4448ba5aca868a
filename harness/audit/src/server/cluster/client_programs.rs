//! Describes how to start a client: the user's program, or this program as the built-in client.

use std::collections::BTreeMap;

use tribunal_histories::NodeId;

use super::Cluster;
use crate::config::topology::ProcessOwner;
use crate::platform::process::program::ProgramStart;
use crate::server::client::database::{Options, Task};
use crate::server::client::{CLIENT, leader};

impl Cluster {
    pub(super) fn client_program(&self, thread: usize, log: &str) -> Result<ProgramStart, String> {
        let node = self.node_of_client(thread);
        let owner = Some(ProcessOwner::Client(node));
        let table = self.plan.settings.tables.client.get_ref();
        let Some(command) = table.program(self.plan.workload.name) else {
            let options = Options {
                number: thread,
                ..self.database_options(node, Task::Operations)
            };
            let arguments = self.client_arguments(node, &options)?;
            return self.built_in_client(owner, arguments, log);
        };
        self.program(owner, command.get_ref(), &table.environment, log)
    }

    pub(super) fn built_in_client(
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
    pub(super) fn built_in_leader(&self) -> Result<ProgramStart, String> {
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
