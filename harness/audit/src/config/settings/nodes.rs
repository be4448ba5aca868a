//! The files and the fixed ports of a node, and the ports that programs are given.

use std::path::PathBuf;

use tribunal_engine::util::quantity::counted;
use tribunal_histories::NodeId;

use super::Settings;
use super::variables::TemplateVars;
use crate::config::error::{ConfigError, Text, ensure, wrong};
use crate::config::group::files::{NodeFile, inner_path};
use crate::config::group::{Group, Probe};
use crate::config::topology::{Addresses, ProcessOwner};

/// A path in a node's folder with its text, or with `None` for a link to the project.
pub(crate) type FilledFile = (PathBuf, Option<String>);

impl Settings {
    /// Replaces the chosen ports by those that the file states.
    pub(crate) fn apply_stated_ports(&self, addresses: &mut Addresses) {
        for group in &self.groups {
            for (position, numbers) in group.ports.iter().zip(&group.stated_ports) {
                for (node, number) in group.ids().zip(numbers.as_slice().iter().cycle()) {
                    addresses.fix_port(node, *position, number.get());
                }
            }
        }
    }

    /// Returns whether some nodes must open a port that Tribunal does not choose.
    pub fn has_fixed_ports(&self) -> bool {
        self.groups.iter().any(|group| {
            let is_told = ["{listen", "{port}", "{all", "{members"]
                .iter()
                .any(|it| group.mentions(it));
            !group.stated_ports.is_empty()
                || matches!(group.health.probe, Probe::Port(_)) && !is_told
        })
    }
}

impl TemplateVars<'_> {
    fn of(&self, owner: ProcessOwner) -> Self {
        Self {
            owner: Some(owner),
            ..*self
        }
    }

    /// Checks the stated ports, the environment and the files of a group.
    pub(super) fn check_group(&self, group: &Group) -> Result<(), ConfigError> {
        let nodes = group.nodes.len();
        for count in group.stated_ports.iter().map(|it| it.as_slice().len()) {
            let is_reduced = count > nodes && self.settings.choices.nodes.is_some();
            if count != 1 && count != nodes && !is_reduced {
                let why = format!(
                    "`ports` lists {} for {}; list one for each node, or change the number of nodes. \
                     For several ports per node, write `ports = {{ client = […], peer = […] }}`",
                    counted(count as u64, "port"),
                    counted(nodes as u64, "node")
                );
                return Err((group.place, why));
            }
        }

        for node in group.ids() {
            let vars = self.of(ProcessOwner::Node(node));
            for text in group.environment.values() {
                vars.fill(text.get_ref()).map_err(|why| wrong(text, why))?;
            }
            self.files_of(node)?;
        }
        Ok(())
    }

    /// Fills in the files of a node.
    pub(crate) fn files_of(&self, node: NodeId) -> Result<Vec<FilledFile>, ConfigError> {
        let vars = self.of(ProcessOwner::Node(node));
        let mut files: Vec<FilledFile> = Vec::new();
        for NodeFile { name, template } in &self.settings.group_of(node).files {
            let path = vars.fill(name.get_ref()).and_then(|it| inner_path(&it));
            let path = path.map_err(|why| wrong(name, why))?;

            // A file below a link would be written into the project.
            let overlaps = files
                .iter()
                .any(|it| it.0.starts_with(&path) || path.starts_with(&it.0));
            let why = format!(
                "`{name}` overlaps with another entry of `files` or `links`; list single files instead of their folder"
            );
            ensure(!overlaps, name, why)?;
            let why = format!(
                "cannot link `{}`, because it is not beside the subject file",
                path.display()
            );
            ensure(
                template.is_some() || self.settings.here.join(&path).exists(),
                name,
                why,
            )?;

            let text = template.as_ref().map(|it| vars.fill_file(it)).transpose();
            files.push((
                path,
                text.map_err(|why| wrong(name, format!("in `{name}`: {why}")))?,
            ));
        }
        Ok(files)
    }

    /// Fills in texts. Those with a mistake, which is reported elsewhere, are left out.
    fn fill_all<'t>(&self, texts: impl Iterator<Item = &'t Text>) -> Vec<String> {
        texts
            .flat_map(|it| self.fill_word(it.get_ref()))
            .flatten()
            .collect()
    }

    /// Returns the arguments, the variables and the files with which a node starts.
    pub(crate) fn given_to_node(&self, node: NodeId) -> Vec<String> {
        let group = self.settings.group_of(node);
        let texts = group.command_of(node).chain(group.environment.values());
        let mut given = self.of(ProcessOwner::Node(node)).fill_all(texts);
        given.extend(
            self.files_of(node)
                .into_iter()
                .flatten()
                .filter_map(|it| it.1),
        );
        given
    }

    /// Returns the texts from which the clients of a node learn where to connect.
    pub(crate) fn given_to_clients(&self, node: NodeId) -> Vec<String> {
        let client = self.settings.tables.client.get_ref();
        let command = client.command.iter().flat_map(|it| it.get_ref());
        let texts = command
            .chain(client.environment.values())
            .chain(client.address())
            .chain(client.urls());
        self.of(ProcessOwner::Client(node)).fill_all(texts)
    }

    /// Returns the texts of all programs.
    pub(crate) fn given_to_any(&self) -> Vec<String> {
        let mut given = Vec::new();
        for node in NodeId::all(self.settings.nodes) {
            let vars = self.of(ProcessOwner::Node(node));
            given.extend(self.given_to_node(node));
            given.extend(vars.fill_all(self.settings.group_of(node).texts()));
            if self.settings.served.contains(&node) {
                given.extend(self.given_to_clients(node));
                given.extend(vars.fill_all(self.settings.tables.templates().map(|it| it.1)));
            }
        }
        given
    }

    /// Returns whether some texts change with the port of a node at this position.
    pub(crate) fn depends_on_port(
        &self,
        node: NodeId,
        position: usize,
        texts: impl Fn(&TemplateVars<'_>) -> Vec<String>,
    ) -> bool {
        let mut addresses = self.addresses.clone();
        addresses.fix_port(node, position, 0);
        texts(self)
            != texts(&TemplateVars {
                addresses: &addresses,
                ..*self
            })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(line: &str) -> Result<Settings, String> {
        let text = format!("[client]\ncommand = ['client']\n[node]\ncommand = ['server']\n{line}");
        let settings = Settings::parse("a.toml", text)?;
        settings.check().map(|()| settings)
    }

    #[test]
    fn stated_ports_keep_the_order_of_the_file() {
        let settings = read("ports = { web = [1, 2, 3], raft = 9 }").unwrap();
        let mut addresses = Addresses::direct(Vec::new(), vec![vec![0; 2]; 3]);
        settings.apply_stated_ports(&mut addresses);
        assert_eq!(addresses.proxy_ports, [[1, 9], [2, 9], [3, 9]]);
    }

    #[test]
    fn mistakes_in_ports_and_files_are_refused() {
        for (line, part) in [
            ("ports = [1, 2]", "2 ports for 3 nodes"),
            ("ports = [1, 'peer']", "a list of names"),
            ("ports = 70000", "from 1 to 65535"),
            ("files.'../a' = ''", "not inside"),
            ("files.a = '{lisen}'", "did you mean {listen}"),
            ("files.a = 'Cargo.toml'", "would be the text"),
            ("files.a.template = 'gone'", "cannot read"),
            ("files.'src/a' = ''\nlinks = ['./src']", "overlaps"),
            ("links = ['gone']", "cannot link"),
            ("working_dir = '{here}'", "links = "),
            ("environment.A = '{all...}'", "a whole argument"),
        ] {
            let error = read(line).unwrap_err();
            assert!(error.contains(part), "{error}");
        }
    }
}
