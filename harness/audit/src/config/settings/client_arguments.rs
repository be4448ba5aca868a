//! The arguments that tell the built-in client what its placeholders stand for.

use tribunal_histories::NodeId;

use super::Settings;
use super::variables::TemplateVars;
use crate::config::database::statements::is_of_statement;
use crate::config::error::ConfigError;
use crate::config::placeholders::{KEY_AS_NUMBER, is_id, is_of_operation, replace_placeholders};
use crate::config::tables::client::{REDIRECTS, templates};
use crate::config::topology::ProcessOwner;

impl TemplateVars<'_> {
    /// Returns the arguments of the built-in client. Fails if a placeholder has no meaning.
    pub(crate) fn client_arguments(&self) -> Result<Vec<String>, ConfigError> {
        let Settings {
            tables, path, here, ..
        } = self.settings;
        let file = here.join(path.file_name().unwrap_or_default());
        let mut arguments = vec![file.display().to_string(), self.workload.to_owned()];

        let client = tables.client.get_ref();
        let mut texts = Vec::new();
        for text in client.address().into_iter().chain(client.urls()) {
            texts.push((text.span().start, text.get_ref().as_str(), false));
        }
        for text in client.headers.values() {
            // A parameter may be called `key`.
            let is_request = self.fill(text.get_ref()).is_err();
            texts.push((text.span().start, text.get_ref(), is_request));
        }
        self.check_request_ids()?;
        for (name, operation) in &tables.operation {
            for text in operation.headers.values() {
                texts.push((text.span().start, text.get_ref(), true));
            }
            for text in templates(&operation.request, operation.content()) {
                texts.push((name.span().start, text, true));
            }
        }
        if let Some(leader) = tables.leader.as_ref().map(|leader| leader.get_ref())
            && let Some(request) = &leader.request
        {
            for text in templates(request, &leader.body) {
                texts.push((request.span().start, text, false));
            }
        }

        for (place, text, is_request) in texts {
            let checked = replace_placeholders(text, &mut |name| {
                let name = name.split_once(" is ").map_or(name, |(name, _)| name);
                if name == KEY_AS_NUMBER && !tables.workload.is_empty() {
                    let why =
                        "is for built-in workloads: give your own integer keys, and write {key}";
                    return Err(format!("{{{name}}} {why}"));
                }
                let is_own_id = is_id(name) && self.value(name).is_err();
                if !(is_request && (is_own_id || is_of_operation(name)?)) {
                    arguments.extend([name.to_owned(), self.value(name)?]);
                }
                Ok(String::new())
            });
            checked.map_err(|why| (place, why))?;
        }
        for (statement, forms) in &tables.sql {
            let checked = replace_placeholders(&forms.all().join("\n"), &mut |name| {
                if !is_of_statement(statement.get_ref(), name) {
                    arguments.extend([name.to_owned(), self.value(name)?]);
                }
                Ok(String::new())
            });
            checked.map_err(|why| (statement.span().start, why))?;
        }

        if client.http.is_some() {
            arguments.extend([REDIRECTS.to_owned(), self.redirects()]);
        }
        Ok(arguments)
    }

    /// Refuses retries of a request that sends a value without its id. Even a correct server would apply it twice.
    fn check_request_ids(&self) -> Result<(), ConfigError> {
        let client = self.settings.tables.client.get_ref();
        for (name, operation) in self
            .settings
            .tables
            .operation
            .iter()
            .filter(|_| client.retry)
        {
            let headers = operation.headers.values().chain(client.headers.values());
            let mut texts = templates(&operation.request, operation.content());
            texts.extend(headers.map(|it| it.get_ref().as_str()));
            let has = |start: &str| texts.iter().any(|it| it.contains(start));

            let mut workloads = self
                .settings
                .workloads
                .iter()
                .map(|it| self.settings.tables.declarations(it.name));
            let is_read = workloads.any(|it| it.of(name.get_ref()).never_updates());
            if (has("{value") || has("{new")) && !has("{call") && !is_read {
                let why = format!(
                    "[operation.{}] sends no id, so the server cannot recognise a retry; add {{call}}, or remove client.retry",
                    name.get_ref()
                );
                return Err((name.span().start, why));
            }
        }
        Ok(())
    }

    /// Lists the ways to name a node in a URL, each with the place to connect to: `db=10.0.0.1` for all ports of a host, or
    /// `localhost:7001=127.0.0.1:8001` for one port, which is reached through its proxy.
    fn redirects(&self) -> String {
        let mut entries = Vec::new();
        for (index, host) in self.addresses.hosts.iter().enumerate() {
            let node = NodeId::from_index(index);
            for name in self.settings.host_aliases(node, *host) {
                if host.is_loopback() {
                    let routes = self.addresses.routes(node).into_iter();
                    entries.extend(routes.map(|(port, to)| format!("{name}:{port}={host}:{to}")));
                } else {
                    entries.push(format!("{name}={host}"));
                }
            }

            // The file may give its clients ports that the audit has not chosen.
            let of_client = Self {
                owner: Some(ProcessOwner::Client(node)),
                ..*self
            };
            if self.settings.served.contains(&node)
                && let Some(text) = &self.settings.tables.client.get_ref().http
                && let Ok(addresses) = of_client.fill(text.get_ref())
            {
                entries.extend(addresses.split(',').map(|it| format!("{it}={it}")));
            }
        }
        entries.dedup();
        entries.join(" ")
    }
}
