//! The groups of a subject's nodes, by which a script finds its nodes again after the subject has changed.
//!
//! For example, a script kills n2 of `api worker`. A mailer is then added, so that the groups are `api mailer worker`.
//! The script now kills n3.

use tribunal_histories::NodeId;

use super::Script;
use crate::plan::nemesis::{Fault, Grudge, ServerFaults};

/// The nodes and the built-in faults of a subject, against which a stored script is read.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Layout {
    /// The name of each node's group. It is empty if the subject has no groups.
    pub groups: Vec<String>,
    /// The nodes that clients are assigned to in turn.
    pub served: Vec<NodeId>,
    /// The number of threads after the clients', which run test commands.
    pub commands: usize,
    pub faults: ServerFaults,
}

impl Layout {
    /// Returns the layout of nodes that all have clients and the same role.
    pub fn uniform(nodes: usize) -> Self {
        Self {
            groups: vec![String::new(); nodes],
            served: NodeId::all(nodes).collect(),
            ..Self::default()
        }
    }

    pub fn has_several_groups(&self) -> bool {
        self.groups.iter().any(|it| *it != self.groups[0])
    }

    /// Returns the group of a node, if there are several.
    pub(crate) fn group_of(&self, node: NodeId) -> Option<&str> {
        if !self.has_several_groups() {
            return None;
        }
        self.groups.get(node.index()).map(String::as_str)
    }

    /// Returns whether a group of an earlier layout now has another number of nodes.
    pub fn has_resized(&self, earlier: &[String]) -> bool {
        earlier.iter().any(|group| {
            let now = members(&self.groups, self.current_name(earlier, group)).count();
            now != 0 && now != members(earlier, group).count()
        })
    }

    /// Returns the name of an earlier group. One that is gone was renamed if a new one has taken its place.
    fn current_name<'a>(&'a self, earlier: &[String], group: &'a String) -> &'a String {
        let first = members(earlier, group).next();
        match first.and_then(|node| self.groups.get(node.index())) {
            Some(new) if !self.groups.contains(group) && !earlier.contains(new) => new,
            _ => group,
        }
    }

    /// Returns a node of an earlier layout by its number in this one.
    fn find(&self, earlier: &[String], node: NodeId) -> Option<NodeId> {
        let group = earlier.get(node.index())?;
        let rank = members(earlier, group).position(|it| it == node)?;
        members(&self.groups, self.current_name(earlier, group)).nth(rank)
    }

    /// Translates a script of an earlier layout with this many clients. Its clients stay with their nodes.
    ///
    /// # Errors
    /// Returns a node that the script needs, and that no longer exists.
    pub fn adapt(
        &self,
        script: &Script,
        earlier: &[String],
        clients: usize,
    ) -> Result<Script, NodeId> {
        let find = |node: NodeId| self.find(earlier, node).ok_or(node);
        let mut script = script.clone();

        let known = NodeId::all(earlier.len()).filter_map(|old| Some((old, find(old).ok()?)));
        let (old, new): (Vec<_>, Vec<_>) = known.unzip();
        for (_, fault) in &mut script.faults {
            if let Fault::Partition(grudge) = fault {
                *grudge = Grudge::between(&new, |at, from| grudge.drops(old[at], old[from]));
            } else if let Some(nodes) = fault.nodes_mut() {
                *nodes = nodes.iter().copied().map(find).collect::<Result<_, _>>()?;
            }
        }
        for hold in &mut script.holds {
            hold.node = find(hold.node)?;
        }

        let served = self.served_earlier(earlier);
        let (before, now) = (served.len(), self.served.len());
        if before == 0 {
            script.clients = Some(clients);
            return Ok(script);
        }

        let count = if before == now {
            clients
        } else {
            clients.div_ceil(before) * now
        };
        for operation in &mut script.operations {
            let thread = operation.thread;
            operation.thread = if thread < clients || self.commands == 0 {
                let node = served[thread % before];
                let place = self.served.iter().position(|it| find(node) == Ok(*it));
                thread / before * now + place.ok_or(node)?
            } else {
                thread - clients + count
            };
        }
        script.clients = Some(count);
        Ok(script)
    }

    /// Returns the nodes of an earlier layout whose groups have clients in this one.
    fn served_earlier(&self, earlier: &[String]) -> Vec<NodeId> {
        let mut groups = Vec::from_iter(self.served.iter().map(|it| &self.groups[it.index()]));
        groups.dedup();

        let mut served = Vec::new();
        for group in groups {
            let is_member =
                |node: &NodeId| self.current_name(earlier, &earlier[node.index()]) == group;
            served.extend(NodeId::all(earlier.len()).filter(is_member));
        }
        served
    }
}

fn members<'a>(groups: &'a [String], group: &'a str) -> impl Iterator<Item = NodeId> + 'a {
    NodeId::all(groups.len()).filter(move |node| groups[node.index()] == group)
}
