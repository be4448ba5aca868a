//! The host names and fixed addresses of nodes.
//!
//! A name from the file always wins. For example, the services `control` and `n1` are the nodes n1 and n2. The host name `n1`
//! then leads only to the second.

use std::net::Ipv4Addr;

use tribunal_histories::NodeId;

use super::Settings;
use crate::config::group::Group;
use crate::config::group::container::{Attachment, ContainerSpec};
use crate::config::placeholders::is_node_name;

impl Group {
    fn networks(&self) -> impl Iterator<Item = &Attachment> {
        self.container.iter().flat_map(|it| &it.networks)
    }

    /// Returns the names that the file gives it in all networks.
    fn given_names(&self) -> impl Iterator<Item = &String> {
        let own = self.container.iter().flat_map(|it| &it.hostname);
        own.chain([&self.name]).chain(&self.aliases)
    }
}

impl Settings {
    /// Returns the host names of a node, its own first.
    pub(crate) fn host_names(&self, node: NodeId) -> Vec<String> {
        self.names_in(node, &self.group_of(node).networks().collect::<Vec<_>>())
    }

    /// Returns all names and IP addresses that may stand for a node whose address is `host`.
    pub(crate) fn host_aliases(&self, node: NodeId, host: Ipv4Addr) -> Vec<String> {
        let mut names = Vec::new();
        if host == Ipv4Addr::LOCALHOST {
            names.extend(["localhost", "0.0.0.0"].map(str::to_owned));
        } else if !host.is_loopback() {
            names.extend(self.host_names(node));
            names.extend(self.fixed_addresses(node).iter().map(Ipv4Addr::to_string));
        }

        names.push(host.to_string());
        let remote = self.remote_hosts.get(node.index());
        names.extend(remote.map(|it| it.name.clone()));
        names
    }

    fn names_in(&self, node: NodeId, networks: &[&Attachment]) -> Vec<String> {
        if !self.has_names() {
            return vec![node.to_string()];
        }
        let is_free = |name: &String| {
            let mut given = self.groups.iter().flat_map(|it| {
                it.given_names()
                    .chain(it.networks().flat_map(|it| &it.aliases))
            });
            !given.any(|it| it.eq_ignore_ascii_case(name) || is_node_name(it) && is_node_name(name))
        };

        let group = self.group_of(node);
        let numbered = [
            group.numbered(node),
            format!("{}{}", group.prefix, group.numbered(node)),
            node.to_string(),
        ];
        let numbered: Vec<_> = numbered.into_iter().filter(is_free).collect();
        let own = group.container.as_ref().and_then(|it| it.hostname.as_ref());
        let own = own.or(numbered.first().filter(|_| group.nodes.len() > 1));

        let mut names = Vec::new();
        for name in own
            .into_iter()
            .chain(group.given_names())
            .chain(&numbered)
            .chain(networks.iter().flat_map(|it| &it.aliases))
        {
            if !names.contains(name) {
                names.push(name.clone());
            }
        }
        names
    }

    /// Returns the addresses that a node must have.
    pub(crate) fn fixed_addresses(&self, node: NodeId) -> Vec<Ipv4Addr> {
        let group = self.group_of(node);
        group
            .networks()
            .filter_map(|it| it.addresses.get(node.index() - group.nodes.start))
            .copied()
            .collect()
    }

    /// Returns the address and the names of each node that a container knows, beginning with its own. `hosts` has the first
    /// address of every node.
    pub(crate) fn known_hosts(
        &self,
        viewer: NodeId,
        spec: &ContainerSpec,
        hosts: &[Ipv4Addr],
    ) -> Vec<(Ipv4Addr, Vec<String>)> {
        let mut known = Vec::new();
        for index in (viewer.index()..self.nodes).chain(0..viewer.index()) {
            let node = NodeId::from_index(index);
            let group = self.group_of(node);
            let shared: Vec<_> = group
                .networks()
                .filter(|it| spec.networks.iter().any(|own| own.network == it.network))
                .collect();
            if shared.is_empty() && !spec.networks.is_empty() {
                continue;
            }

            let mut names = self.names_in(node, &shared);
            for attachment in &shared {
                for name in group.given_names() {
                    names.push(format!("{name}.{}", attachment.network));
                }
            }
            names.retain(|name| !spec.links.iter().any(|it| it.1 == *name));
            for (_, alias) in spec.links.iter().filter(|it| it.0 == group.name) {
                names.push(alias.clone());
            }
            names.retain(|name| !spec.extra_hosts.iter().any(|it| it.0 == *name));

            let fixed = shared
                .iter()
                .find_map(|it| it.addresses.get(index - group.nodes.start));
            known.push((*fixed.unwrap_or(&hosts[index]), names));
        }
        known
    }
}
