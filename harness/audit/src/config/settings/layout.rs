//! Numbers the nodes of all groups, and says which of them faults and clients reach.
//!
//! For example, a file has a proxy with `faults = false` and then three brokers. The brokers become n1 to n3, and the
//! proxy becomes n4. So the nodes that random faults may hit are always the first ones.

use tribunal_engine::plan::script::Layout;
use tribunal_engine::util::quantity::counted;
use tribunal_engine::util::spelling;
use tribunal_histories::NodeId;
use tribunal_report::exit::Failure;

use super::Settings;
use crate::config::error::{ConfigError, Text};
use crate::config::group::{Condition, Group, Probe, Restart};
use crate::config::placeholders::replace_placeholders;
use crate::config::tables::schedule::names;
use crate::config::topology::NODES_MAX;

/// The choices of the command line that change the nodes of a subject.
#[derive(Clone, Debug, Default)]
pub(crate) struct Choices {
    /// The number of nodes in the group of the clients.
    pub(crate) nodes: Option<usize>,
    /// The locations of images: `NAME=PATH`, or a path.
    pub(crate) images: Vec<String>,
    pub(crate) image_bytes_max: Option<u64>,
    /// The names of the test templates to run. All if there are none.
    pub(crate) templates: Vec<String>,
}

impl Group {
    /// Returns whether it does nothing but keep a container alive.
    fn is_idle(&self) -> bool {
        let words = self
            .command
            .iter()
            .flatten()
            .map(|word| word.get_ref().as_str());
        let line = words.collect::<Vec<_>>().join(" ");
        let line = line
            .split_once("sh -c ")
            .map_or(&*line, |(_, script)| script);
        line.ends_with("sleep infinity") || line.ends_with("tail -f /dev/null")
    }
}

impl Settings {
    /// Loads the images and the test templates, and numbers the nodes for good.
    pub(crate) fn prepare(
        &mut self,
        choices: Choices,
        load_images: fn(&mut Self) -> Result<(), Failure>,
    ) -> Result<(), Failure> {
        self.choices = choices;
        if let Some(count) = self.choices.nodes {
            self.resize(count).map_err(Failure::usage)?;
        }
        self.arrange().map_err(|error| self.failure(error))?;
        self.mount_templates()
            .map_err(|error| self.failure(error))?;
        load_images(self)?;
        self.find_templates().map_err(Failure::usage)?;

        // A container that only waits for test commands holds the test's own state, which faults must not damage.
        let is_spared =
            |group: &Group| group.is_job || group.is_idle() && self.templates.runs_on(&group.name);
        let mut spared: Vec<_> = self.groups.iter().map(is_spared).collect();
        if self
            .groups
            .iter()
            .zip(&spared)
            .all(|(group, is_spared)| !group.takes_faults.unwrap_or(!is_spared))
        {
            spared = self.groups.iter().map(|group| group.is_job).collect();
        }
        for (group, is_spared) in self.groups.iter_mut().zip(spared) {
            group.takes_faults.get_or_insert(!is_spared);
            group.may_be_job &= group.may_complete()
                && !group.is_job
                && group.nodes.len() == 1
                && group.restart != Restart::Always
                && !group.is_idle()
                && !self.templates.runs_on(&group.name);
        }

        let checked = self.arrange().and_then(|()| self.check_conditions());
        checked.map_err(|error| self.failure(error))?;
        self.check().map_err(Failure::usage)
    }

    /// Changes the number of nodes in the group of the clients.
    pub(crate) fn resize(&mut self, count: usize) -> Result<(), String> {
        let served = self.served.clone();
        let mut groups = self.groups.iter_mut();
        let Some(group) = groups.find(|group| group.ids().eq(served.iter().copied())) else {
            return Err(format!(
                "`--nodes` cannot choose among the groups of {}; change their counts in the file",
                self.path.display()
            ));
        };
        group.nodes = 0..count;
        self.arrange().map_err(|error| self.located(error))
    }

    /// Fills in `{here}` and the parameters, in a text that is needed before a run.
    pub(crate) fn fill_path(&self, text: &Text) -> Result<String, ConfigError> {
        let filled = replace_placeholders(text.get_ref(), &mut |name| match self
            .fixed_parameter(name)
        {
            Some(value) => value,
            None if name == "here" => Ok(self.here.display().to_string()),
            None => Err(format!(
                "{{{name}}} cannot be used here; only {{here}} and parameters can"
            )),
        });
        filled.map_err(|why| (text.span().start, why))
    }

    /// Checks the dependencies, orders the groups, and numbers their nodes.
    pub(super) fn arrange(&mut self) -> Result<(), ConfigError> {
        for dependency in Vec::from_iter(self.groups.iter().flat_map(|it| it.after.clone())) {
            let index = self.index_of(&dependency.group, dependency.place)?;
            self.groups[index].is_job |= dependency.condition == Condition::Completed;
        }
        let mut ready: Vec<&str> = Vec::new();
        while let Some(waiting) = self.groups.iter().find(|it| !ready.contains(&&*it.name)) {
            let can_start =
                |it: &&Group| it.after.iter().all(|other| ready.contains(&&*other.group));
            let next = self
                .groups
                .iter()
                .filter(|it| !ready.contains(&&*it.name))
                .find(can_start);
            let why = format!(
                "`{}` can never start, because the dependencies form a cycle",
                waiting.name
            );
            ready.push(&next.ok_or((waiting.place, why))?.name);
        }

        // Services that may complete come last among those that take faults, so that they can drop out.
        let order = |group: &Group| {
            (
                group.takes_faults == Some(false),
                group.may_complete(),
                group.place,
            )
        };
        self.groups.sort_by_key(order);
        self.nodes = 0;
        for group in &mut self.groups {
            let nodes = self.nodes..self.nodes + group.nodes.len();
            group.change_versions(|version| version.nodes = nodes.clone());
            self.nodes = group.nodes.end;
            if self.nodes > NODES_MAX {
                return Err((
                    group.place,
                    format!("the groups have more than {NODES_MAX} nodes together; use fewer"),
                ));
            }
        }
        self.served = self.find_served()?;
        Ok(())
    }

    fn check_conditions(&self) -> Result<(), ConfigError> {
        let services = self.groups.iter().filter(|it| it.is_service);
        for it in services.flat_map(|group| &group.after) {
            let probe = &self.groups[self.index_of(&it.group, it.place)?]
                .health
                .probe;
            if it.condition == Condition::Healthy && matches!(probe, Probe::None) {
                let why = format!(
                    "`{}` has no health check, so it cannot be `service_healthy`; add `healthcheck`",
                    it.group
                );
                return Err((it.place, why));
            }
        }
        Ok(())
    }

    /// Returns the nodes of `client.on`. By default, those are the first group, or all services that take faults.
    fn find_served(&self) -> Result<Vec<NodeId>, ConfigError> {
        let mut served = Vec::new();
        for (name, place) in self.tables.client.get_ref().on.iter().flat_map(names) {
            served.extend(self.groups[self.index_of(name, place)?].ids());
        }
        if served.is_empty() {
            let services = self
                .groups
                .iter()
                .filter(|it| it.is_service && it.takes_faults != Some(false));
            served.extend(services.flat_map(Group::ids));
        }
        if served.is_empty()
            && let Some(first) = self
                .groups
                .iter()
                .min_by_key(|it| (it.is_dependency, it.place))
        {
            served.extend(first.ids());
        }
        Ok(served)
    }

    /// Returns the position of a group whose name is at a place in the file.
    pub(crate) fn index_of(&self, name: &str, place: usize) -> Result<usize, ConfigError> {
        if let Some(index) = self.groups.iter().position(|group| group.name == name) {
            return Ok(index);
        }

        let names = self.groups.iter().map(|it| &*it.name);
        let why = match &*self.groups {
            [only] if only.name.is_empty() => {
                format!("there is no group `{name}`; the file has only [node]")
            }
            [first, ..] if first.is_service => spelling::unknown("service ", name, names),
            _ => spelling::unknown("group ", name, names),
        };
        Err((place, why))
    }

    pub(crate) fn group_of(&self, node: NodeId) -> &Group {
        let mut groups = self.groups.iter();
        groups
            .find(|it| it.nodes.contains(&node.index()))
            .expect("each node is in a group")
    }

    /// Returns the groups of the nodes, and those with clients.
    pub fn layout(&self) -> Layout {
        let groups = NodeId::all(self.nodes).map(|node| self.group_of(node).name.clone());
        Layout {
            groups: groups.collect(),
            served: self.served.clone(),
            ..Layout::default()
        }
    }

    /// Returns the length of the longest fault, if the file limits that.
    pub fn fault_max_us(&self) -> Option<u64> {
        let is_limited = self.tables.faults.last_ms.is_some();
        is_limited.then_some(self.pace.fault_us.1)
    }

    /// Returns whether the file describes a second version of a node.
    pub fn has_upgrade(&self, node: NodeId) -> bool {
        self.group_of(node).upgrade.is_some()
    }

    /// Returns the nodes with a name such as `n2`, `broker` or `broker-2`.
    pub(crate) fn nodes_named(&self, name: &str) -> Option<Vec<NodeId>> {
        if let Some(group) = self
            .groups
            .iter()
            .find(|it| it.name == name && !name.is_empty())
        {
            return Some(group.ids().collect());
        }
        let is_it = |node: &NodeId| {
            node.to_string() == name || self.group_of(*node).numbered(*node) == name
        };
        NodeId::all(self.nodes).find(is_it).map(|node| vec![node])
    }

    /// Returns the number of nodes that random faults may hit.
    pub fn exposed_nodes(&self) -> usize {
        let exposed = self
            .groups
            .iter()
            .filter(|it| it.takes_faults != Some(false));
        exposed.map(|group| group.nodes.len()).sum()
    }

    /// Returns the number of nodes that have clients.
    pub fn served_nodes(&self) -> usize {
        self.served.len()
    }

    /// Returns the node of a client.
    pub(crate) fn node_of_client(&self, thread: usize) -> NodeId {
        self.served[thread % self.served.len()]
    }

    pub fn has_containers(&self) -> bool {
        self.groups.iter().any(|group| group.container.is_some())
    }

    /// Returns whether any node has a root of its own, which only virtual time can give it.
    pub fn has_mounts(&self) -> bool {
        self.has_containers() || self.groups.iter().any(|it| it.data_path.is_some())
    }

    pub(crate) fn has_names(&self) -> bool {
        !self.groups[0].name.is_empty()
    }

    /// Returns a node's name for a message: `n2`, or `n2 (broker-2)`.
    pub(crate) fn label(&self, node: NodeId) -> String {
        if self.has_names() {
            format!("{node} ({})", self.group_of(node).name_of(node))
        } else {
            node.to_string()
        }
    }

    /// Describes the nodes: `3 nodes`, or `n1–n3 broker, n4 proxy (no faults)`.
    pub fn describe_nodes(&self) -> String {
        if !self.has_names() {
            return counted(self.nodes as u64, "node");
        }
        let groups = self.groups.iter().map(|group| {
            let (first, last) = (group.nodes.start + 1, group.nodes.end);
            let until = if first == last {
                String::new()
            } else {
                format!("–n{last}")
            };
            let spared = if group.takes_faults == Some(false) {
                " (no faults)"
            } else {
                ""
            };
            format!("n{first}{until} {}{spared}", group.name)
        });
        groups.collect::<Vec<_>>().join(", ")
    }
}

#[cfg(test)]
mod tests {
    use tribunal_engine::plan::nemesis::Target;

    use super::*;

    const FILE: &str = r#"
[group.proxy]
command = ["proxy", "{listen}", "{all.broker.data}", "{port.broker-2}"]
after = ["broker"]
faults = false

[group.broker]
count = 3
command = ["broker", "{index}/{nodes}", "{peers.raft}"]
ports = ["data", "raft"]

[client]
command = ["client", "{port}"]

[[schedule]]
at = "1s"
fault = "disk:torn"
of = ["proxy", "broker-3"]
for = "1s"
"#;

    fn prepared(text: &str, nodes: Option<usize>) -> Result<Settings, String> {
        let mut settings = Settings::parse("a.toml", text.to_owned())?;
        let prepared = settings.prepare(
            Choices {
                nodes,
                ..Choices::default()
            },
            |_| Ok(()),
        );
        prepared
            .map(|()| settings)
            .map_err(|error| error.to_string())
    }

    #[test]
    fn the_nodes_that_take_faults_come_first() {
        let settings = prepared(FILE, Some(2)).unwrap();
        assert_eq!(
            settings.describe_nodes(),
            "n1–n3 broker, n4–n5 proxy (no faults)"
        );
        assert_eq!(
            (settings.exposed_nodes(), settings.node_of_client(3)),
            (3, NodeId(4))
        );
        let aimed = [3, 4, 2].map(NodeId).to_vec();
        assert_eq!(
            settings.schedule(&mut Default::default()).unwrap()[0].target,
            Target::Nodes(aimed)
        );
    }

    #[test]
    fn mistakes_in_groups_name_their_line() {
        let errors = [
            ("[\"broker\"]", "[\"brokr\"]"),
            ("count = 3", "after = [\"proxy\"]"),
            ("count = 3", "count = 16"),
            ("broker.data", "proxy.data"),
            ("count = 3", "user = \"root\""),
            ("[group.proxy]", "[group.raft]"),
        ];
        let errors =
            errors.map(|(part, other)| prepared(&FILE.replace(part, other), None).unwrap_err());
        insta::assert_snapshot!(errors.join("\n"), @r#"
        a.toml, line 4: unknown group `brokr`; did you mean `broker`? Expected one of: proxy, broker
        a.toml, line 2: `proxy` can never start, because the dependencies form a cycle
        a.toml, line 2: the groups have more than 16 nodes together; use fewer
        a.toml, line 3: unknown port `data` in {all.proxy.data}; add it to group.proxy.ports, or use one of: client
        a.toml, line 7: `entrypoint` and `user` need an `image`
        a.toml, line 2: `raft` is also the name of a port, so {all.raft} would be ambiguous; rename one of them
        "#);
    }
}
