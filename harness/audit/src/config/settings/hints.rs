//! Recognises the usual mistakes in a subject file. Most of them could also be intended, so they are not errors: they
//! are mentioned only after a node has failed to start.

use std::path::Path;

use super::Settings;
use crate::config::error::Text;
use crate::config::group::{Group, Probe};
use crate::config::network_kind::NetworkKind;

impl Settings {
    /// Returns advice for a node that has not started, if its command has one of the usual mistakes.
    pub(crate) fn start_hint(&self, node: &Group) -> Option<String> {
        if node.container.is_some() {
            return None;
        }
        let mut texts: Vec<&Text> = node.command.iter().flatten().collect();
        texts.extend(node.first.iter().chain(&node.others));
        if let Some(hint) = texts.iter().find_map(|word| self.path_hint(word.get_ref())) {
            return Some(hint);
        }

        texts.extend(node.environment.values());
        let has = |part| texts.iter().any(|text| text.get_ref().contains(part));
        // Without a proxy, a node may look up its address in the list of members.
        let has_own_address = self.network == NetworkKind::Namespaces && has("{all");

        let hint = if texts.is_empty()
            || node.ports.is_empty()
            || matches!(node.health.probe, Probe::None)
        {
            return None;
        } else if has("{port}") && !has("{listen") {
            "node.command has {port}, where others reach the node, but not {listen}. The server must listen on {listen}."
        } else if !has("{listen") && !has("{port") && !has_own_address {
            "node.command has no {listen}. Tribunal chooses the port of each node, and the server must listen on {listen}."
        } else if self.network == NetworkKind::Namespaces && (has("127.0.0.1") || has("localhost"))
        {
            "In network namespaces, each node has its own address. The server must listen on {host}, not on 127.0.0.1."
        } else {
            return None;
        };
        Some(hint.to_owned())
    }

    /// Returns advice for a node whose health check has timed out.
    pub(crate) fn health_hint(&self, node: &Group) -> String {
        let key = if node.is_service {
            "start_period in its healthcheck"
        } else {
            "timeout_ms in [health]"
        };
        self.start_hint(node)
            .unwrap_or_else(|| format!("If it needs longer, raise {key}."))
    }

    /// Returns advice if a word of a command, such as `server.py` or `--config=node.conf`, names a file beside the
    /// subject file.
    pub(crate) fn path_hint(&self, word: &str) -> Option<String> {
        let path = word.rsplit('=').next()?;
        let is_beside = Path::new(path).is_relative() && self.here.join(path).is_file();
        let name = path.trim_start_matches("./");
        is_beside.then(|| {
            format!(
                "`{path}` is beside the subject file, but the command runs in another folder. Write `{{here}}/{name}`."
            )
        })
    }
}

/// Returns advice for a line that does not fit its table, if it has a command as one string.
pub(super) fn syntax_hint(text: &str, place: usize) -> Option<&'static str> {
    let (before, value) = text.split_at_checked(place)?;
    let key = before.lines().last()?.trim_end_matches([' ', '=']).trim();
    let is_list = ["command", "request", "first", "others", "workloads"].contains(&key);
    (is_list && value.starts_with(['"', '\''])).then_some(
        "Write a list with one string for each word, as in [\"python3\", \"{here}/server.py\"].",
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_usual_mistakes_get_hints() {
        let folder = tempfile::tempdir().unwrap();
        std::fs::write(folder.path().join("server.py"), "").unwrap();
        let parse = |command: &str| {
            let text = format!(
                "network = 'namespaces'\n[node]\ncommand = {command}\n[client]\ncommand = ['client']"
            );
            Settings::parse(folder.path().join("a.toml"), text)
        };

        for (command, hint) in [
            (
                "['python3', 'server.py', '{listen}']",
                "Write `{here}/server.py`",
            ),
            (
                "['run', '--file=./server.py', '{listen}']",
                "Write `{here}/server.py`",
            ),
            ("['run', '{port}']", "has {port}"),
            ("['run', '{node}', '{all}']", "raise timeout_ms"),
            ("['run', '8080']", "has no {listen}"),
            ("['run', '127.0.0.1:{listen}']", "must listen on {host}"),
            (
                "['run', '{here}/server.py', '{listen}']",
                "raise timeout_ms",
            ),
        ] {
            let settings = parse(command).unwrap();
            let given = settings.health_hint(&settings.groups[0]);
            assert!(given.contains(hint), "{command}: {given}");
        }
        for command in ["'run {listen}'", "['run {listen}']"] {
            let error = parse(command).unwrap_err();
            assert!(error.contains("one string for each word"), "{error}");
        }
    }
}
