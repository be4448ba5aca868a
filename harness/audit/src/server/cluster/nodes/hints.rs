//! Advice for nodes that do not start, from their open ports and their logs.

use tribunal_checkers::Verdict;
use tribunal_histories::NodeId;

use crate::config::group::{Group, Probe};
use crate::config::network_kind::NetworkKind;
use crate::config::settings::hints::OWN_ENTRY;
use crate::ending::{STARTUP_SCRIPTS, attributed_to};
use crate::output::end_of_log;
use crate::server::cluster::context::RunContext;
use crate::server::failure::failed;

fn open_ports(run: &RunContext, node: NodeId) -> Vec<String> {
    let open = run.processes.open_ports(node);
    open.iter().map(|it| it.number.to_string()).collect()
}

/// Lists the open ports of nodes: `n1: 8001, 9001; n2: none`.
pub(super) fn list_ports(run: &RunContext, nodes: impl Iterator<Item = NodeId>) -> String {
    let entries = nodes.map(|node| match &*open_ports(run, node) {
        [] => format!("{node}: none"),
        ports => format!("{node}: {}", ports.join(", ")),
    });
    Vec::from_iter(entries).join("; ")
}

/// Lists the open ports of a group, and the line that states them.
fn ports_advice(run: &RunContext, group: &Group) -> String {
    let open = Vec::from_iter(group.ids().map(|node| open_ports(run, node)));
    let count = open.iter().map(Vec::len).max().unwrap_or(0);
    let column = |index: usize| {
        let numbers = open
            .iter()
            .map(|it| it.get(index).map_or("…", String::as_str));
        format!("[{}]", Vec::from_iter(numbers).join(", "))
    };

    let line = if group.ports.len() > 1 {
        let names = group.ports.iter().map(|it| &run.plan.settings.ports[*it]);
        let entries = names
            .enumerate()
            .map(|(index, name)| format!("{name} = {}", column(index)));
        format!(
            "`ports = {{ {} }}`, with each list at the right name",
            Vec::from_iter(entries).join(", ")
        )
    } else {
        let lines = (0..count).map(|index| format!("`ports = {}`", column(index)));
        let choice = if count > 1 {
            ", whichever clients connect to"
        } else {
            ""
        };
        Vec::from_iter(lines).join(" or ") + choice
    };
    format!(
        "The open ports are {}. Beside the nodes' `command`, write {line}.",
        list_ports(run, group.ids())
    )
}

/// Returns the verdict on a node whose ports cannot be learned. Real time would not help.
pub(super) fn ambiguous_ports(run: &RunContext, node: NodeId) -> Verdict {
    let advice = ports_advice(run, run.plan.settings.group_of(node));
    attributed_to(
        STARTUP_SCRIPTS,
        failed(format!(
            "cannot tell which port {{port}} stands for. {advice}"
        )),
    )
}

/// Returns advice for a node that has exited before it was healthy.
pub(super) fn start_hint(run: &RunContext, node: NodeId) -> Option<String> {
    let (settings, network) = (&run.plan.settings, run.plan.network);
    let (group, has_proxies) = (settings.group_of(node), run.network.has_proxies());
    let usual = settings.start_hint(group, network, has_proxies);

    let log = end_of_log(&run.log_path(&node.to_string()));
    if !log.contains("already in use") || network != NetworkKind::Loopback {
        return usual;
    }
    if has_proxies
        && group.stated_ports.is_empty()
        && (group.mentions("{all") || group.mentions("{port}"))
    {
        return usual.or_else(|| Some(OWN_ENTRY.to_owned()));
    }
    Some("Its port is taken. If all nodes use the same port, give each its own address with `network = \"namespaces\"`.".to_owned())
}

/// Returns advice for a node whose health check has timed out.
pub(super) fn health_hint(run: &RunContext, node: NodeId) -> String {
    let group = run.plan.settings.group_of(node);
    let key = if group.is_service {
        "start_period in its healthcheck"
    } else {
        "timeout_ms in [health]"
    };
    let longer = format!("If it needs longer, raise {key}.");

    let open = run.processes.open_ports(node);
    let expected = &run.network.addresses.listen[node.index()];
    if matches!(group.health.probe, Probe::Port(_)) {
        if run.plan.network == NetworkKind::Namespaces
            && open
                .iter()
                .any(|it| it.ip.is_loopback() && expected.contains(&it.number))
        {
            return "It listens on loopback, which other network namespaces cannot reach. Listen on {host}, or use `--network loopback`.".to_owned();
        }
        if open.iter().any(|it| !expected.contains(&it.number)) {
            return format!(
                "Its ports may be fixed. {} {longer}",
                ports_advice(run, group)
            );
        }
    }
    match start_hint(run, node) {
        Some(hint) => format!("{hint} {longer}"),
        None => longer,
    }
}
