//! The values of placeholders such as `{port}`, for one program in one run.

use std::path::Path;

use tribunal_engine::util::quantity::counted;
use tribunal_histories::{NodeId, NodeSet};

use super::Settings;
use super::lists::{ADDRESS, HOST, ListForm, NEXT_ARGUMENT, NODE, PORT};
use crate::config::error::Text;
use crate::config::group::container::DATA;
use crate::config::limits::{Expansion, check_items, check_nesting, check_sum};
use crate::config::placeholders::{
    LITERAL_BRACES, NAMES, Piece, SPREAD, is_node_name, is_taken, meant, pieces,
    replace_placeholders, split_braced, split_sum,
};
use crate::config::topology::{Addresses, ProcessOwner};

#[derive(Clone, Copy, Debug)]
pub(crate) struct TemplateVars<'a> {
    /// The node or client that the text belongs to. `None` for the setup.
    pub(crate) owner: Option<ProcessOwner>,
    pub(crate) seed: u64,
    pub(crate) workload: &'a str,
    /// The folder of the run, which contains a folder for each node.
    pub(crate) folder: &'a Path,
    pub(crate) settings: &'a Settings,
    pub(crate) addresses: &'a Addresses,
    pub(crate) members: MemberVars<'a>,
}

/// The values of the placeholders that `[membership]` adds, and the size of the lists that are being filled in.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct MemberVars<'a> {
    /// `None` stands for the first members.
    pub(crate) current: Option<NodeSet>,
    /// The node to add or remove, and its entry in the cluster's list.
    pub(crate) member: Option<NodeId>,
    pub(crate) id: Option<&'a str>,
    /// The number of items of the lists around the placeholder, if there are any.
    pub(crate) items: usize,
}

/// The name of the node to add or remove, as in `{host.member}`.
const MEMBER: &str = "member";

impl TemplateVars<'_> {
    /// Returns a text with its placeholders filled in.
    pub(crate) fn fill(&self, text: &str) -> Result<String, String> {
        replace_placeholders(text, &mut |name| self.value(name))
    }

    /// Fills in the text of a configuration file, whose own braces need no escaping.
    pub(crate) fn fill_file(&self, text: &str) -> Result<String, String> {
        check_nesting(text)?;

        let mut expansion = Expansion::default();
        let filled = pieces(text).into_iter().map(|piece| match piece {
            Piece::Literal(text) => Ok(text.to_owned()),
            Piece::Placeholder(name) => expansion.add(self.value(name)?),
        });
        filled.collect()
    }

    /// Fills in a word of a command. A list that ends in `...` becomes any number of arguments.
    pub(crate) fn fill_word(&self, word: &str) -> Result<Vec<String>, String> {
        check_nesting(word)?;

        match split_braced(word) {
            Some((placeholder, "")) if placeholder.ends_with(SPREAD) => {
                let (name, form) = ListForm::parse(placeholder)?;
                let list = self.lookup(name, &form)?;
                let arguments = list.split(NEXT_ARGUMENT).filter(|it| !it.is_empty());
                Ok(arguments.map(str::to_owned).collect())
            }
            _ => Ok(vec![self.fill(word)?]),
        }
    }

    /// Fills in a program and its arguments.
    pub(crate) fn fill_command<'t>(
        &self,
        words: impl IntoIterator<Item = &'t Text>,
    ) -> Result<Vec<String>, String> {
        let mut command = Vec::new();
        for word in words {
            if command.is_empty() {
                command.push(self.fill(word.get_ref())?);
            } else {
                command.extend(self.fill_word(word.get_ref())?);
            }
        }
        Ok(command)
    }

    /// Returns the value of a placeholder, which is given without its braces.
    pub(crate) fn value(&self, placeholder: &str) -> Result<String, String> {
        let (name, form) = ListForm::parse(placeholder)?;
        if form.is_spread() {
            return Err(format!(
                "{{{placeholder}}} must be a whole argument of a command; elsewhere, replace `...` by a separator such as `sep ' '`"
            ));
        }
        let Some((left, operator, right)) = split_sum(name) else {
            return self.lookup(name, &form);
        };

        check_sum(name)?;
        let number = |term: &str| {
            term.parse().or_else(|_| {
                let value = self.value(term)?;
                value.parse().map_err(|_| {
                    format!(
                        "cannot compute {{{name}}}: {{{term}}} is `{value}`, which is not a number"
                    )
                })
            })
        };
        let result = operator(number(left)?, number(right)?);
        result
            .map(|it| it.to_string())
            .ok_or_else(|| format!("{{{name}}} is too large"))
    }

    fn lookup(&self, name: &str, form: &ListForm<'_>) -> Result<String, String> {
        let parts: Vec<_> = name.split('.').collect();
        let (first, parts) = (parts[0], &parts[1..]);
        let Addresses {
            hosts,
            listen,
            proxy_ports,
            ..
        } = self.addresses;
        let own = self.owner.map(ProcessOwner::place);
        let is_node = matches!(self.owner, Some(ProcessOwner::Node(_)));
        // Without a name, a list has the node's own group, or the nodes that have clients.
        let nodes: Vec<NodeId> = match own.filter(|_| is_node) {
            Some(own) => self.settings.group_of(own).ids().collect(),
            None => self.settings.served.clone(),
        };
        let is_name = |name: &str| is_node_name(name) || self.nodes_named(name).is_some();
        // No parameter has one of the names below, because that was checked when the file was read.
        if let Some(value) = self.settings.parameter(name, self.seed) {
            return Ok(value);
        }

        Ok(match (first, parts, own) {
            ("nodes", [], _) => nodes.len().to_string(),
            ("nodes", [group], _) if is_name(group) => self.named(name, group)?.len().to_string(),
            ("seed", [], _) => self.seed.to_string(),
            ("workload", [], _) => self.workload.to_owned(),
            ("here", [], _) => self.settings.here.display().to_string(),
            ("host", [], _) => hosts[own.unwrap_or(nodes[0]).index()].to_string(),
            ("host", [node], _) if is_name(node) => {
                hosts[self.named(name, node)?[0].index()].to_string()
            }
            ("node", [], Some(own)) => own.to_string(),
            ("index", [], Some(own)) => nodes
                .iter()
                .position(|it| *it == own)
                .unwrap_or(0)
                .to_string(),
            ("data", [], Some(own)) if is_node => self.data(own),
            ("data", [node], _) if is_name(node) => self.data(self.named(name, node)?[0]),
            ("listen", port @ ([] | [_]), Some(own)) if is_node => {
                self.port(name, port, own, listen)?.to_string()
            }
            ("port", [node, port @ ..], _) if is_name(node) && port.len() < 2 => self
                .port(name, port, self.named(name, node)?[0], proxy_ports)?
                .to_string(),
            ("port", port @ ([] | [_]), Some(own)) => {
                self.port(name, port, own, proxy_ports)?.to_string()
            }
            ("hosts", [], _) => self.list(name, form, None, &nodes)?,
            ("hosts", [group], _) if is_name(group) => {
                self.list(name, form, None, &self.named(name, group)?)?
            }
            ("all", [group, port @ ..], _) if is_name(group) && port.len() < 2 => {
                self.list(name, form, Some(port), &self.named(name, group)?)?
            }
            ("all", port @ ([] | [_]), _) => self.list(name, form, Some(port), &nodes)?,
            ("peers", port @ ([] | [_]), Some(own)) => {
                self.port(name, port, own, proxy_ports)?;
                let others: Vec<_> = nodes.into_iter().filter(|node| *node != own).collect();
                self.list(name, form, Some(port), &others)?
            }
            _ => self.member_value(name, form, first, parts)?,
        })
    }

    /// Returns the value of a placeholder that begins with `member` or `members`.
    fn member_value(
        &self,
        name: &str,
        form: &ListForm<'_>,
        first: &str,
        parts: &[&str],
    ) -> Result<String, String> {
        let MemberVars {
            current,
            member,
            id,
            ..
        } = self.members;
        let pool = self.settings.member_pool();
        let index = |member| pool.iter().take_while(|it| *it != member).count();

        match (first, parts, member) {
            ("members", [] | [_], _) if !pool.is_empty() => {
                let current = current.unwrap_or_else(|| self.settings.first_members());
                self.list(name, form, Some(parts), &Vec::from_iter(current.iter()))
            }
            (MEMBER, [], Some(member)) => Ok(member.to_string()),
            (MEMBER, ["index"], Some(member)) => Ok(index(member).to_string()),
            (MEMBER, ["number"], Some(member)) => Ok((index(member) + 1).to_string()),
            (MEMBER, ["id"], Some(_)) => id.map(str::to_owned).ok_or_else(|| {
                "{member.id} is only for [membership.remove], and needs `ids` or a command in [membership.list]".to_owned()
            }),
            (MEMBER, _, Some(_)) => Err(format!(
                "unknown placeholder {{{name}}}; expected {{member}}, {{member.number}}, {{member.index}}, {{member.id}}, \
                 {{host.member}}, {{port.member}} or {{data.member}}"
            )),
            _ => Err(self.unknown(name, first)),
        }
    }

    fn nodes_named(&self, name: &str) -> Option<Vec<NodeId>> {
        match self.members.member {
            Some(member) if name == MEMBER => Some(vec![member]),
            _ => self.settings.nodes_named(name),
        }
    }

    fn data(&self, node: NodeId) -> String {
        let mut folder = self.folder.join(node.to_string());
        if self.settings.group_of(node).container.is_some() {
            folder.push(DATA);
        }
        folder.display().to_string()
    }

    fn unknown(&self, name: &str, first: &str) -> String {
        if is_taken(first) {
            let why = match self.owner {
                Some(ProcessOwner::Node(_)) => "remove or correct the part after the dot",
                Some(ProcessOwner::Client(_)) => {
                    "clients have no {listen} or {data}; use {port} to reach a node"
                }
                None if first == "data" => {
                    "this program does not belong to a node; name one, as in {data.n1}"
                }
                None => "this program does not belong to a node; name one, as in {port.n1}",
            };
            return format!("{{{name}}} cannot be used here: {why}");
        }

        let own = || {
            self.settings
                .parameters
                .keys()
                .map(|name| &**name.get_ref())
        };
        let usual = NAMES.split(", ").map(|name| name.trim_matches(['{', '}']));
        let meant = meant(first, usual.chain(own()));
        let meant = meant.map_or(".".to_owned(), |ours| format!("; did you mean {{{ours}}}?"));
        let own: String = own().map(|name| format!(", {{{name}}}")).collect();
        format!(
            "unknown placeholder {{{name}}}{meant} The placeholders are {NAMES}{own}; {LITERAL_BRACES}"
        )
    }

    /// Returns the nodes with a name, which are at least one.
    fn named(&self, whole: &str, node: &str) -> Result<Vec<NodeId>, String> {
        self.nodes_named(node).ok_or_else(|| {
            let (number, nodes) = (&node[1..], counted(self.settings.nodes as u64, "node"));
            format!(
                "{{{whole}}} refers to {node}, but the cluster has {nodes}; set `nodes = {number}` or use `--nodes {number}`"
            )
        })
    }

    /// Returns the named port of a node, or its first port if none is named. `numbers` has those of all nodes.
    fn port(
        &self,
        whole: &str,
        name: &[&str],
        node: NodeId,
        numbers: &[Vec<u16>],
    ) -> Result<u16, String> {
        let group = self.settings.group_of(node);
        let ports: Vec<&str> = group
            .ports
            .iter()
            .map(|port| &*self.settings.ports[*port])
            .collect();
        let found = match (name, group.fixed_port) {
            ([name, ..], _) => ports.iter().position(|port| port == name),
            ([], Some(port)) => return Ok(port),
            ([], None) => ports.first().map(|_| 0),
        };

        let table = if group.name.is_empty() {
            "node".to_owned()
        } else {
            format!("group.{}", group.name)
        };
        found.map(|index| numbers[node.index()][group.ports[index]]).ok_or_else(|| match name {
            _ if group.is_service => format!("{{{whole}}} needs a port of `{}`; write its number instead", group.name),
            [name, ..] => format!(
                "unknown port `{name}` in {{{whole}}}; add it to {table}.ports, or use one of: {}",
                ports.join(", ")
            ),
            [] => format!("{{{whole}}} needs a port, but {table}.ports is empty"),
        })
    }

    /// Returns the addresses of nodes, with or without a port, each inserted into a pattern.
    fn list(
        &self,
        whole: &str,
        form: &ListForm<'_>,
        port: Option<&[&str]>,
        nodes: &[NodeId],
    ) -> Result<String, String> {
        let items = self.members.items.max(1) * nodes.len();
        check_items(items)?;
        let members = MemberVars {
            items,
            ..self.members
        };

        let mut expansion = Expansion::default();
        let item = |&node: &NodeId| {
            let host = self.addresses.hosts[node.index()];
            let number = || {
                self.port(
                    whole,
                    port.unwrap_or_default(),
                    node,
                    &self.addresses.proxy_ports,
                )
            };
            let owner = Some(ProcessOwner::Node(node));
            expansion.add(form.item(|word| {
                match word {
                    NODE => Ok(node.to_string()),
                    ADDRESS if port.is_some() => Ok(format!("{host}:{}", number()?)),
                    ADDRESS | HOST => Ok(host.to_string()),
                    PORT => Ok(number()?.to_string()),
                    placeholder => Self {
                        owner,
                        members,
                        ..*self
                    }
                    .value(placeholder),
                }
            })?)
        };
        let items: Result<Vec<_>, _> = nodes.iter().map(item).collect();
        Ok(items?.join(&form.separator))
    }
}

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;

    use super::*;

    const FILE: &str = r#"
[node]
command = ["server"]
ports = ["client", "bus"]
[health]
tcp = "client"
[client]
command = ["client"]
workloads = ["set"]
[parameters]
reads = "old"
"#;

    fn at_n2(test: impl FnOnce(TemplateVars<'_>)) {
        let settings = Settings::parse(Path::new("/here/a.toml"), FILE.to_owned()).unwrap();
        let addresses = Addresses {
            listen: vec![vec![1, 2], vec![3, 4], vec![5, 6]],
            proxy_ports: vec![vec![11, 12], vec![13, 14], vec![15, 16]],
            hosts: [1, 2, 3].map(|last| Ipv4Addr::new(10, 0, 0, last)).to_vec(),
            opened: Default::default(),
        };
        let vars = TemplateVars {
            owner: Some(ProcessOwner::Node(NodeId(1))),
            seed: 7,
            workload: "set",
            folder: Path::new("/run"),
            settings: &settings,
            addresses: &addresses,
            members: Default::default(),
        };
        test(vars);
    }

    #[test]
    fn lists_are_spread_over_arguments() {
        at_n2(|vars| {
            assert_eq!(
                vars.fill_word("{peers...}").unwrap(),
                ["10.0.0.1:11", "10.0.0.3:15"]
            );
            assert_eq!(
                vars.fill_word("{peers as -p {index + 1}...}").unwrap(),
                ["-p", "1", "-p", "3"]
            );
            vars.fill_word("-p={peers...}").unwrap_err();
        });
    }

    #[test]
    fn files_keep_their_own_braces() {
        at_n2(|vars| {
            for (text, filled) in [
                (r#"{"a":{"id":{index+1}}}"#, r#"{"a":{"id":2}}"#),
                (
                    "{port: 1} {} { a } ${port} {{port}} x{3} {",
                    "{port: 1} {} { a } ${port} {port} x{3} {",
                ),
                (r#"{{peers as "NODE":PORT}}"#, r#"{"n1":11,"n3":15}"#),
                (
                    r"{peers as - {id: {index}} sep '\n'}",
                    "- {id: 0}\n- {id: 2}",
                ),
            ] {
                assert_eq!(vars.fill_file(text).unwrap(), filled);
            }
            vars.fill_file("port: {lisen}").unwrap_err();
        });
    }

    #[test]
    fn placeholders_stand_for_ports_and_places() {
        at_n2(|vars| {
            for (text, filled) in [
                ("{index+1} {9001 + index*10} {nodes-1-1+5}", "2 9011 6"),
                (
                    "{peers as {index+1}=HOST:PORT:{port.bus} sep ';'}",
                    "1=10.0.0.1:11:12;3=10.0.0.3:15:16",
                ),
                (
                    "[{peers.bus as {\"EXPORT\":PORT}}]",
                    "[{\"EXPORT\":12},{\"EXPORT\":16}]",
                ),
                ("{node} {index} {nodes} {seed} {workload}", "n2 1 3 7 set"),
                ("{listen} {listen.bus} {port.bus}", "3 4 14"),
                ("{port.n3} {port.n1.bus}", "15 12"),
                ("{host}:{host.n1}", "10.0.0.2:10.0.0.1"),
                ("{peers.bus} {reads}", "10.0.0.1:12,10.0.0.3:16 old"),
                ("{all}", "10.0.0.1:11,10.0.0.2:13,10.0.0.3:15"),
                ("{hosts}", "10.0.0.1,10.0.0.2,10.0.0.3"),
                ("{hosts as a@ADDRESS}", "a@10.0.0.1,a@10.0.0.2,a@10.0.0.3"),
                (
                    "{peers as NODE=ADDRESS/x}",
                    "n1=10.0.0.1:11/x,n3=10.0.0.3:15/x",
                ),
                ("{{\"a\": {here} {data}}}", "{\"a\": /here /run/n2}"),
            ] {
                assert_eq!(vars.fill(text).unwrap(), filled);
            }
            let wrong = |owner, text| TemplateVars { owner, ..vars }.fill(text).unwrap_err();
            assert_eq!(
                wrong(vars.owner, "{port.raft}"),
                "unknown port `raft` in {port.raft}; add it to node.ports, or use one of: client, bus"
            );
            assert!(wrong(vars.owner, "{").contains("unmatched brace"));
            assert!(wrong(None, "{port}").contains("name one, as in {port.n1}"));
            assert!(wrong(vars.owner, "{node+1}").contains("not a number"));
        });
    }
}
