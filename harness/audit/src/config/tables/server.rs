//! Gives a group that names a built-in server the command, the ports and the checks of that server's subject.
//!
//! For example, `server = "postgres"` gets the script that creates the database, and that removes an empty `postmaster.pid`
//! after a crash. The script becomes a part of the command, so that no file has to exist.

use std::ops::Range;

use tribunal_engine::util::spelling;

use super::node::Ports;
use super::{NodeTable, Tables};
use crate::config::built_in;
use crate::config::error::{ConfigError, Text, ensure, wrong};
use crate::config::spanned::Spanned;

/// The servers that a group can name, each with whether its nodes form a cluster. The others listen on loopback.
const SERVERS: [(&str, bool); 4] = [
    ("etcd", true),
    ("mariadb", false),
    ("postgres", false),
    ("redis", false),
];

impl Tables {
    /// Completes the groups that name a server.
    pub(crate) fn add_servers(&mut self) -> Result<(), ConfigError> {
        if let Some(name) = self
            .node
            .as_ref()
            .and_then(|it| it.get_ref().server.as_ref())
        {
            let why = "`server` is for a [group.NAME] that your own programs depend on; to audit the server itself, name it in the command";
            return Err(wrong(name, why));
        }

        let has_own_addresses = self
            .network
            .as_ref()
            .is_some_and(|it| it.get_ref() != "loopback");
        let mut groups = self.group.values_mut();
        groups.try_for_each(|it| it.add_server(has_own_addresses))
    }

    fn with_parameters(&self, word: &str) -> String {
        let parameters = self.parameters.iter();
        parameters.fold(word.to_owned(), |word, (name, values)| {
            word.replace(&format!("{{{name}}}"), &values.texts()[0])
        })
    }
}

impl NodeTable {
    fn add_server(&mut self, has_own_addresses: bool) -> Result<(), ConfigError> {
        let Some(name) = self.server.clone() else {
            return Ok(());
        };
        let Some((_, is_cluster)) = SERVERS.iter().find(|it| it.0 == name.get_ref()) else {
            let names = SERVERS.iter().map(|it| it.0);
            return Err(wrong(
                &name,
                spelling::unknown("server ", name.get_ref(), names),
            ));
        };

        let has_own = self.command.is_some() || self.image.is_some() || self.ports.is_some();
        ensure(
            !has_own,
            &name,
            "`server` replaces `command`, `image` and `ports`; remove them",
        )?;
        let why = format!("several nodes of `{name}` would not be replicas; remove `count`");
        ensure(*is_cluster || self.count.unwrap_or(1) == 1, &name, why)?;

        let why = format!(
            "`{name}` listens only on 127.0.0.1; remove `network`, or give the group a `command`"
        );
        ensure(*is_cluster || !has_own_addresses, &name, why)?;

        let subject = built_in::subject_text(name.get_ref()).expect("it is a built-in subject");
        let mut subject: Tables = toml::from_str(subject).expect("built-in subjects are valid");
        let node = subject.node.take().expect("it has [node]").into_inner();

        // Errors point to the key, because the other file is not the user's.
        let span = name.span();
        let words = |words: &[Text]| {
            let words = words.iter().map(|it| subject.with_parameters(it.get_ref()));
            texts(with_script(name.get_ref(), words.collect()), &span)
        };
        self.command = node
            .command
            .map(|it| Spanned::new(span.clone(), words(it.get_ref())));

        let ports = match node.ports {
            Some(Ports::Names(names)) => words(&names),
            _ => texts(vec!["client".to_owned()], &span),
        };
        self.ports = Some(Ports::Names(ports));

        let probe = subject
            .health
            .get_ref()
            .command
            .as_ref()
            .map(|it| words(it.get_ref()));
        let mut health = subject.health.into_inner();
        health.command = probe.map(|it| Spanned::new(span.clone(), it));
        self.health.get_or_insert(Spanned::new(span, health));
        self.stop.get_or_insert(subject.stop);
        Ok(())
    }
}

fn texts(words: Vec<String>, span: &Range<usize>) -> Vec<Text> {
    words
        .into_iter()
        .map(|it| Text::new(span.clone(), it))
        .collect()
}

/// Replaces the path of a server's script in a command with its text.
fn with_script(server: &str, mut words: Vec<String>) -> Vec<String> {
    if let Some(file) = words[0].strip_prefix("{here}/") {
        let script = built_in::file_text(&format!("{server}/{file}")).expect("it is built in");
        let script = script.replace('{', "{{").replace('}', "}}");
        words.splice(..1, ["bash", "-c", &script, server].map(str::to_owned));
    }
    words
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::settings::Settings;

    fn parse(group: &str) -> Result<Settings, String> {
        let text = format!(
            "[client]\ncommand = ['client']\n[group.api]\ncommand = ['api', '{{listen}}', '{{port.db}}']\n[group.db]\n{group}"
        );
        let settings = Settings::parse("a.toml", text)?;
        settings.check().map(|()| settings)
    }

    #[test]
    fn a_group_gets_the_command_of_its_server() {
        for (name, _) in SERVERS {
            let settings = parse(&format!("server = '{name}'")).unwrap();
            let db = settings.groups.iter().find(|it| it.name == "db").unwrap();
            assert!(db.mentions("{listen") && !db.mentions("{here"), "{name}");
        }
    }

    #[test]
    fn mistakes_are_named() {
        for (group, error) in [
            ("server = 'postgress'", "did you mean `postgres`"),
            ("server = 'redis'\ncount = 3", "remove `count`"),
            (
                "server = 'redis'\ncommand = ['redis']",
                "replaces `command`",
            ),
        ] {
            let message = parse(group).unwrap_err();
            assert!(message.contains(error), "{message}");
        }
    }
}
