//! The settings of a subject whose client has a `url`.

use tribunal_engine::plan::declarations::Effect;
use tribunal_histories::NodeId;

use super::Settings;
use super::variables::TemplateVars;
use crate::config::database::running::check_public;
use crate::config::database::statements::{Statements, has_own_rows};
use crate::config::database::url::{Protocol, Url, split_port};
use crate::config::error::{ConfigError, wrong};
use crate::config::placeholders::replace_placeholders;
use crate::config::sql_isolation::SqlIsolation;

impl Settings {
    /// Returns the protocol in which the built-in client performs a workload, if it does so for a database.
    pub(crate) fn database_protocol(&self, workload: &str) -> Option<Protocol> {
        let client = self.tables.client.get_ref();
        client.protocol().filter(|it| {
            it.performs(workload, &self.tables.own_workloads())
                && client.program(workload).is_none()
        })
    }

    /// Returns the URL of the database if the file has no nodes, because the database is already running.
    pub fn running_database(&self) -> Option<String> {
        let url = self.tables.client.get_ref().url.as_ref()?.get_ref();
        self.tables
            .is_running_database
            .then(|| self.fill_parameters(url).unwrap_or_else(|_| url.clone()))
    }

    /// Returns the workloads of an audit that names none. On a running database, these are all whose checks follow from
    /// the promise. `is_strict` is true unless a flag has weakened that.
    pub fn default_workloads(&self, is_strict: bool) -> Vec<&'static str> {
        let (tables, client) = (&self.tables, self.tables.client.get_ref());
        let mut names = Vec::from_iter(self.workloads.iter().map(|it| it.name));
        if !tables.is_running_database || client.workloads.is_some() || has_own_rows(&tables.sql) {
            return vec![names[0]];
        }

        let is_strict = is_strict
            && tables.level.is_none()
            && client.isolation.is_none()
            && client.replica.is_none();
        let first = names[0];
        names.retain(|name| is_strict || *name == first || name.starts_with("txn-"));
        names
    }

    /// Returns the other workloads that the built-in client could perform on a database.
    pub fn database_workloads_besides(&self, chosen: &[&str]) -> Vec<&'static str> {
        let all = self.workloads.iter().map(|it| it.name);
        all.filter(|name| self.database_protocol(name).is_some() && !chosen.contains(name))
            .collect()
    }

    pub(crate) fn fill_parameters(&self, text: &str) -> Result<String, String> {
        replace_placeholders(text, &mut |name| {
            let value = self.fixed_parameter(name);
            value.unwrap_or_else(|| Err(format!("{{{name}}} is not in [parameters]")))
        })
    }

    /// Checks that the built-in client can perform a workload with these settings.
    pub(super) fn check_database_workload(&self, workload: &str) -> Result<(), String> {
        if self.database_protocol(workload).is_none() {
            return Ok(());
        }

        let declarations = self.tables.declarations(workload);
        if declarations.needs_transactions
            && self
                .tables
                .sql
                .get("begin")
                .is_some_and(|it| it.all().is_empty())
        {
            return Err(format!(
                "workload `{workload}` needs transactions, but sql.begin is empty; choose another, as with `-w kv`"
            ));
        }

        // The user's workload may have reads that it does not declare.
        let may_read = self.tables.workload.contains_key(workload)
            || declarations.any(|it| matches!(it.effect, Effect::Read | Effect::Transaction));
        if !may_read && self.tables.client.get_ref().replica.is_some() {
            return Err(format!(
                "workload `{workload}` has no reads for a replica; choose another, or remove the replica"
            ));
        }
        Ok(())
    }

    /// Returns the level that the transactions of a workload request: that of the flag, that of the file, or else
    /// `default`. Returns `None` if they request none.
    pub fn sql_isolation(
        &self,
        workload: &str,
        flag: Option<SqlIsolation>,
        default: Option<SqlIsolation>,
    ) -> Result<Option<SqlIsolation>, String> {
        let of_file = self.tables.client.get_ref().isolation.as_ref().map(|text| {
            let level = self
                .fill_parameters(text.get_ref())
                .and_then(|it| it.parse());
            level.map_err(|why| self.located(wrong(text, why)))
        });
        let chosen = flag.or(of_file.transpose()?);

        match self.database_protocol(workload).filter(|it| it.is_sql()) {
            None if flag.is_some() => {
                Err("`--isolation` needs the built-in SQL client; to choose the level that is checked, use `--level`".to_owned())
            }
            Some(protocol) if Statements::new(protocol, &self.tables.sql).sets_isolation() => {
                Ok(chosen.or(default).or(Some(SqlIsolation::Serializable)))
            }
            Some(_) if chosen.is_some() => {
                Err("an isolation level is set, but neither sql.begin nor sql.session uses {isolation}".to_owned())
            }
            _ => Ok(None),
        }
    }

    /// Returns whether the transactions of a workload request a level that the file leaves to the flags.
    pub fn has_open_isolation(&self, workload: &str) -> bool {
        self.tables.client.get_ref().isolation.is_none()
            && matches!(self.sql_isolation(workload, None, None), Ok(Some(_)))
    }

    /// Returns whether a program or the built-in client names the leader. A SQL cluster has one unless every client
    /// writes at its own node.
    pub(crate) fn watches_leader(&self) -> bool {
        let client = self.tables.client.get_ref();
        let has_primary = client.url.as_ref().is_some_and(|url| {
            let url = url.get_ref();
            ["{all", "{peers", "{members", ","]
                .iter()
                .any(|list| url.contains(list))
                || client.replica.is_some()
        });
        let is_sql_cluster = client.protocol().is_some_and(Protocol::is_sql) && self.nodes > 1;
        self.tables.leader.is_some()
            || is_sql_cluster && (has_primary || self.tables.sql.contains_key("leader"))
    }
}

impl TemplateVars<'_> {
    /// Returns the URL of a client, and that of its replicas.
    pub(crate) fn database_urls(&self) -> Result<Vec<Url>, ConfigError> {
        let parse = |text: &str| {
            if !self.settings.tables.is_running_database {
                return Url::parse(&self.fill(text)?);
            }
            let filled = self.settings.fill_parameters(text);
            let url = Url::parse(
                &filled.map_err(|why| format!("{why}, and the file describes no nodes"))?,
            )?;
            check_public(&url).map(|()| url)
        };

        let texts = self.settings.tables.client.get_ref().urls();
        texts
            .map(|text| parse(text.get_ref()).map_err(|why| wrong(text, why)))
            .collect()
    }

    /// Returns the address of a node among those in the URLs, and the port on which it listens behind that address.
    pub(crate) fn database_address(&self, node: NodeId) -> Option<(String, Option<u16>)> {
        let index = node.index();
        let ip = self.addresses.hosts[index];
        let mut names = self.settings.host_names(node);
        names.push(ip.to_string());
        names.extend(ip.is_loopback().then(|| "localhost".to_owned()));

        let mut listed = self
            .database_urls()
            .ok()?
            .into_iter()
            .flat_map(|it| it.addresses);
        listed.find_map(|address| {
            let (host, port) = split_port(&address);
            let port = port.and_then(|it| it.parse().ok());
            let position = self.addresses.proxy_ports[index]
                .iter()
                .position(|it| Some(*it) == port);
            // On loopback, only the port identifies a node.
            let is_node =
                names.iter().any(|it| it == host) && (position.is_some() || !ip.is_loopback());
            is_node.then(|| {
                (
                    address,
                    position.map(|it| self.addresses.listen[index][it]).or(port),
                )
            })
        })
    }
}
