//! Starts the built-in client for the tasks of a database: its health check, and creating and removing its table.

use std::collections::BTreeSet;
use std::fs;
use std::io::Read;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use tribunal_engine::plan::generator::Call;
use tribunal_histories::{Kind, NodeId, Value};
use tribunal_report::progress::note;

use super::Cluster;
use crate::config::database::url::split_port;
use crate::config::settings::variables::TemplateVars;
use crate::config::topology::ProcessOwner;
use crate::ending::{STARTUP_SCRIPTS, attributed_to};
use crate::platform::process::node::HealthCheck;
use crate::platform::process::program::{Program, ProgramStart, TICK};
use crate::server::client::database::{OPTIONS, Options, Task};
use crate::server::codec;
use crate::server::failure::failed;
use crate::server::plan::Plan;
use crate::statement_log::{self, operation_id};

/// Delay before a slow task prints a progress message.
const SLOW_TASK: Duration = Duration::from_secs(3);

/// Time limit for the removal. S3 needs one request for each object.
const REMOVAL_MAX: Duration = Duration::from_secs(600);

/// The table of a run, or the prefix of its objects.
pub(super) struct Table {
    name: String,
    /// The process that removes it from a database that outlives the run, and its log. It waits for the end of its input,
    /// so it also works if the audit is killed.
    remover: Option<(Program, PathBuf)>,
    /// False if the setup has failed. Its error then explains that of the removal too.
    may_exist: bool,
}

impl Table {
    pub(super) fn new(plan: &Plan) -> Result<Self, String> {
        let mut name = "tribunal_run".to_owned();
        if plan.settings.tables.is_attached() {
            let mut bytes = [0; 8];
            let read = fs::File::open("/dev/urandom").and_then(|mut it| it.read_exact(&mut bytes));
            read.map_err(|error| format!("cannot read /dev/urandom: {error}"))?;
            name = format!("tribunal_{:016x}", u64::from_le_bytes(bytes));
        }
        Ok(Self {
            name,
            remover: None,
            may_exist: true,
        })
    }

    pub(super) fn remove(&mut self) {
        let Some((mut remover, log)) = self.remover.take() else {
            return;
        };
        remover.child.stdin = None;

        let status = remover.ended_within(SLOW_TASK).or_else(|| {
            self.may_exist.then(|| {
                note(&format!("removing {} from the database", self.name));
                remover.ended_within(REMOVAL_MAX)
            })?
        });
        if self.may_exist && !status.is_some_and(|it| it.success()) {
            note(&format!(
                "warning: {} is left in the database, so remove it yourself: {}",
                self.name,
                last_error(&log)
            ));
        }
    }
}

impl Drop for Table {
    fn drop(&mut self) {
        self.remove();
    }
}

/// Returns the error with which a task has ended.
fn last_error(log: &Path) -> String {
    let text = fs::read_to_string(log).unwrap_or_default();
    text.lines()
        .next_back()
        .unwrap_or("the database did not answer")
        .to_owned()
}

impl Cluster {
    /// Returns the placeholders of a node's clients. A node without clients gets those of the first that has some.
    fn client_vars(&self, node: NodeId) -> TemplateVars<'_> {
        let served = &self.plan.settings.served;
        let node = if served.contains(&node) {
            node
        } else {
            served[0]
        };
        self.vars(Some(ProcessOwner::Client(node)))
    }

    /// Returns the nodes that the URLs name.
    pub(super) fn database_nodes(&self) -> Vec<NodeId> {
        let nodes = NodeId::all(self.plan.nodes);
        nodes
            .filter(|it| self.client_vars(*it).database_address(*it).is_some())
            .collect()
    }

    /// Returns the options for the client beside a node.
    pub(super) fn database_options(&self, node: NodeId, task: Task) -> Options {
        let address = self.client_vars(node).database_address(node);
        let spares = self.plan.settings.first_spares();
        let is_logged = matches!(task, Task::Operations | Task::Create);
        Options {
            task,
            table: self.table.name.clone(),
            seed: self.seed,
            isolation: self.plan.sql_isolation,
            node_address: address.map(|it| it.0),
            spares: spares
                .iter()
                .filter_map(|it| Some(self.client_vars(it).database_address(it)?.0))
                .collect(),
            number: 0,
            statement_log: is_logged
                .then(|| self.folder.join(statement_log::FILE).display().to_string()),
        }
    }

    /// Returns the arguments of the built-in client beside a node.
    pub(super) fn client_arguments(
        &self,
        node: NodeId,
        options: &Options,
    ) -> Result<Vec<String>, String> {
        let mut arguments = self
            .client_vars(node)
            .client_arguments()
            .map_err(|(_, why)| why)?;
        if self.plan.settings.tables.client.get_ref().url.is_some() {
            arguments.extend([
                OPTIONS.to_owned(),
                serde_json::to_string(options).map_err(|it| it.to_string())?,
            ]);
        }
        Ok(arguments)
    }

    /// Describes how to start a task. It has no owner, so no partition applies to it.
    fn task(&self, node: NodeId, options: &Options, log: &str) -> Result<ProgramStart, String> {
        self.built_in_client(None, self.client_arguments(node, options)?, log)
    }

    /// Extends the check of a node's port by a query, if the node is a server of the database.
    pub(super) fn with_query(
        &self,
        node: NodeId,
        accepts: HealthCheck,
    ) -> Result<HealthCheck, String> {
        let address = self.client_vars(node).database_address(node);
        let Some((address, port)) = address else {
            return Ok(accepts);
        };

        let direct = port.map(|port| format!("{}:{port}", split_port(&address).0));
        let options = Options {
            node_address: direct.or(Some(address)),
            ..self.database_options(node, Task::Health)
        };
        let start = self.task(node, &options, &format!("{node}.health"))?;
        Ok(Arc::new(move |timeout| {
            accepts(timeout)?;
            start.run(timeout).map_err(|_| last_error(&start.log))
        }))
    }

    /// Creates the table or the bucket, if the built-in client needs one.
    pub(super) fn create_table(&mut self, stop: &dyn Fn() -> bool) {
        if self.failure.is_none()
            && self.plan.database_protocol().is_some()
            && let Err(why) = self.try_create_table(stop)
        {
            self.table.may_exist = false;
            self.failure = Some(attributed_to(STARTUP_SCRIPTS, failed(why)));
        }
    }

    fn try_create_table(&mut self, stop: &dyn Fn() -> bool) -> Result<(), String> {
        let node = self.plan.settings.served[0];
        if self.plan.settings.tables.is_attached() {
            let start = self.task(node, &self.database_options(node, Task::Remove), "cleanup")?;
            self.table.remover = Some((start.spawn_piped()?.0, start.log));
        }

        self.run_task(node, Task::Create, stop)?;

        // The clients of other nodes may have other servers, which the table must reach first.
        let servers = |node| {
            let urls = self.client_vars(node).database_urls();
            urls.into_iter().flatten().flat_map(|it| it.addresses)
        };
        let mut checked = BTreeSet::from_iter(servers(node));
        for &other in &self.plan.settings.served {
            if !self.membership.outside().contains(other)
                && servers(other).any(|it| !checked.contains(&it))
            {
                self.run_task(other, Task::AwaitTable, stop)?;
                checked.extend(servers(other));
            }
        }
        Ok(())
    }

    /// Runs a task that has its own time limits.
    fn run_task(&self, node: NodeId, task: Task, stop: &dyn Fn() -> bool) -> Result<(), String> {
        let start = self.task(node, &self.database_options(node, task), "create")?;
        let mut program = start.spawn(None)?;
        let began = Instant::now();
        // A statement of a killed task could create the table after its removal.
        while !stop() || began.elapsed() < SLOW_TASK {
            match program.ended_within(TICK * 5) {
                Some(status) if status.success() => break,
                Some(_) => return Err(last_error(&start.log)),
                None => {}
            }
        }
        Ok(())
    }

    /// Ends a run whose database has stopped working, once its time is over. The final reads could take minutes.
    pub(super) fn check_outage(&mut self, error: &Value) {
        if !self.plan.settings.tables.is_running_database || !self.recovery.lock().has_begun() {
            return;
        }

        let last_success = self.run_log.events().iter().rfind(|it| it.kind == Kind::Ok);
        let since =
            Duration::from_nanos(last_success.and_then(|it| it.time_ns).unwrap_or_default());
        let outage = self.start.elapsed().saturating_sub(since);
        if outage >= 2 * Duration::from_micros(self.plan.settings.timeout_us()) {
            let error = error.as_name().unwrap_or_default();
            let why = format!(
                "no operation succeeded in the last {} s ({error}); check the database",
                outage.as_secs()
            );
            self.failure.get_or_insert_with(|| failed(why));
        }
    }

    /// Returns the line that sends an operation to a client. That of a database has some more fields.
    pub(super) fn request(&self, process: u32, call: &Call) -> String {
        let line = codec::request(self.plan.declarations(), call);
        if self.plan.database_protocol().is_none() {
            return line;
        }

        let id = if self.has_begun {
            operation_id(process, self.run_log.now_ns.unwrap_or_default())
        } else {
            String::new()
        };
        let is_replica = self.plan.reads_replica(call.function, &call.value);
        // Equal operations of different clients may use different statements.
        let salt = u64::from(crc32fast::hash(line.as_bytes()))
            + (process as usize % self.clients.len()) as u64;
        format!(
            r#"{{"id":"{id}","replica":{is_replica},"salt":{salt},{}"#,
            &line[1..]
        )
    }
}
