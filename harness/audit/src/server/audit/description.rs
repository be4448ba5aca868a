//! Describes an audit in one line of its report.

use tribunal_engine::util::quantity::counted;
use tribunal_engine::util::secrets;

use super::Audit;
use crate::clock::Clock;
use crate::server::{NetworkKind, Plan};

impl Audit {
    /// Returns a line such as `store (store.toml), 3 nodes, workload kv, default faults, virtual time`.
    pub fn describe(&self, plans: &[Plan], clock: &Clock) -> String {
        let mut names: Vec<_> = plans.iter().map(|plan| plan.workload.name).collect();
        names.dedup();
        if let Some(url) = plans[0].settings.running_database() {
            let level = plans[0]
                .sql_isolation
                .map(|it| format!(" at {}", it.keywords()));
            let clients = counted(plans[0].options.concurrency as u64, "client");
            return format!(
                "{url}, workload {}{}, {clients}",
                names.join(","),
                level.unwrap_or_default()
            );
        }

        let parameters = plans[0].settings.parameters.iter();
        let parameters = parameters
            .map(|(name, values)| (name, values.join(" or ")))
            .filter(|(_, value)| !value.is_empty())
            .map(|(name, value)| {
                format!(
                    ", {name} {}",
                    secrets::hide_in_value(&name.to_string(), &value)
                )
            });
        format!(
            "{} ({}{}), {}{}, workload {}{}, {}, {clock}",
            plans[0].settings.name,
            plans[0].settings.path.display(),
            parameters.collect::<String>(),
            plans[0].settings.describe_nodes(),
            match (plans[0].settings.other_machines(), plans[0].network) {
                (Some(hosts), _) => format!(" on {hosts}"),
                (None, NetworkKind::Loopback) => String::new(),
                _ if plans[0].settings.has_containers() => String::new(),
                (None, NetworkKind::Namespaces) => " in network namespaces".to_owned(),
            },
            names.join(","),
            match &*plans[0].settings.template_names() {
                [] => String::new(),
                names => format!(", template {}", names.join(",")),
            },
            match &*plans[0].schedule {
                _ if self.options.self_test => "self-test".to_owned(),
                [] if plans[0].repeated.is_some() => {
                    format!("the faults of an earlier run ({})", plans[0].nemesis)
                }
                [] => match plans[0].selected_faults() {
                    faults if faults == "all" => "default faults".to_owned(),
                    faults => format!("faults {faults}"),
                },
                rounds => format!(
                    "{} from the file's schedule",
                    counted(rounds.len() as u64, "fault")
                ),
            },
        )
    }
}
