//! Recognises the usual mistakes in a subject file. Most of them could also be intended, so they are not errors: they
//! are mentioned only after a node has failed to start.

use std::path::Path;

use super::Settings;
use crate::config::error::Text;
use crate::config::group::{Group, Probe};
use crate::config::network_kind::NetworkKind;

/// Advice for a node that looks up its own address in a list.
pub(crate) const OWN_ENTRY: &str = "In real time, proxies have the ports in {all}. If a node listens at its own entry \
                                    of that list, use `--virtual-time` or `--network namespaces`.";

impl Settings {
    /// Returns advice for a node that has not started, if its command has one of the usual mistakes.
    pub(crate) fn start_hint(
        &self,
        node: &Group,
        network: NetworkKind,
        has_proxies: bool,
    ) -> Option<String> {
        if node.container.is_some() {
            return None;
        }
        let words = node
            .command
            .as_ref()?
            .iter()
            .chain(&node.first)
            .chain(&node.others);
        let is_provided = |word: &&Text| {
            node.files
                .iter()
                .any(|it| word.get_ref().contains(it.name.get_ref()))
        };
        if let Some(hint) = words
            .filter(|it| !is_provided(it))
            .find_map(|word| self.path_hint(word.get_ref()))
        {
            return Some(hint);
        }

        let has = |part| node.mentions(part);
        let may_bind_proxy = has_proxies && node.stated_ports.is_empty() && !has("{listen");
        let hint = if node.ports.is_empty() || matches!(node.health.probe, Probe::None) {
            return None;
        } else if may_bind_proxy && has("{port}") {
            "node.command has {port}, where others reach the node, but not {listen}. In real time, a proxy has that port. \
             Listen on {listen}, or use `--virtual-time` or `--network namespaces`."
        } else if may_bind_proxy && (has("{all") || has("{members")) {
            OWN_ENTRY
        } else if network == NetworkKind::Namespaces && (has("127.0.0.1") || has("localhost")) {
            "In network namespaces, each node has its own address. The server must listen on {host}, not on 127.0.0.1."
        } else if !node.others.is_empty() && !node.in_order {
            "If the other nodes can join only once the first is up, add `in_order = true`. If it must lead first, add `wait_for_first = true`."
        } else if self.has_fixed_ports() && node.stated_ports.is_empty() && has("{peers") {
            "{peers} is right only once all nodes have opened their ports. State them, as in `ports = [9001, 9002, 9003]`."
        } else {
            return None;
        };
        Some(hint.to_owned())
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
            ("['run', '{node}', '{all}']", "its own entry"),
            ("['run', '8080']", "none"),
            ("['run', '127.0.0.1:{listen}']", "must listen on {host}"),
            ("['run', '{here}/server.py', '{listen}']", "none"),
        ] {
            let settings = parse(command).unwrap();
            let given = settings.start_hint(&settings.groups[0], settings.network, true);
            let given = given.as_deref().unwrap_or("none");
            assert!(given.contains(hint), "{command}: {given}");
        }
        for command in ["'run {listen}'", "['run {listen}']"] {
            let error = parse(command).unwrap_err();
            assert!(error.contains("one string for each word"), "{error}");
        }
    }
}
