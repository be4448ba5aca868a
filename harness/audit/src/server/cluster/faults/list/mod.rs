//! The built-in faults of servers. Each is one [`Entry`], after the packages of `jepsen.nemesis.combined`.
//!
//! To add a fault, copy `sync_error.rs`, and list its entry in [`ENTRIES`]. `--faults`, `survives`, the help, the
//! schema, the nouns in reports and the fault matrix all follow this list.

mod corruption;
mod reset;
mod restarts;
mod sync_error;

use std::sync::LazyLock;

use tribunal_engine::plan::nemesis::{FaultSpec, ServerFaults};
use tribunal_histories::{NodeId, NodeSet};

pub(super) use self::corruption::SECTOR;
use crate::config::settings::Settings;
use crate::server::cluster::context::RunContext;
use crate::server::cluster::nodes::Nodes;

/// The order decides which variant of a family a seed draws, so add new ones last.
static ENTRIES: &[&Entry] = &[
    &restarts::STOP,
    &restarts::UPGRADE,
    &SECTOR,
    &corruption::BIT_FLIP,
    &corruption::TRUNCATE,
    &reset::RESET,
    &sync_error::SYNC_ERROR,
];

/// A fault: its description for the search and for reports, and its effect.
pub(super) struct Entry {
    pub(super) spec: FaultSpec,
    offer: Offer,
    /// Injects it at some nodes. If that has no effect, it calls [`RunContext::note_idle`].
    pub(super) begin: fn(&mut Nodes, &mut RunContext, NodeSet),
    /// Ends it at one node. This is `None` if the fault [is momentary](FaultSpec::is_momentary).
    pub(super) end: Option<fn(&mut Nodes, &mut RunContext, NodeId)>,
}

/// The audits that have a fault.
#[derive(Clone, Copy)]
enum Offer {
    /// Those that name it, in `--faults`, `survives` or a schedule.
    OnRequest,
    /// All whose subject has a node for which this holds.
    Where(fn(&Settings, NodeId) -> bool),
}

impl Entry {
    pub(super) fn of(spec: &FaultSpec) -> &'static Self {
        let entry = ENTRIES.iter().find(|it| it.spec == *spec);
        entry.expect("every built-in fault comes from the list")
    }
}

/// Returns the descriptions of all entries.
pub fn server_faults() -> ServerFaults {
    static SPECS: LazyLock<Vec<&FaultSpec>> = LazyLock::new(|| {
        for Entry { spec, end, .. } in ENTRIES {
            // A fault whose end was never carried out would last into the final checks, and blame the server.
            assert_eq!(
                end.is_none(),
                spec.is_momentary,
                "the end of `{}`",
                spec.name
            );
        }
        ENTRIES.iter().map(|it| &it.spec).collect()
    });
    ServerFaults(&SPECS)
}

/// Lists the first fault of each family that an audit has only on request.
pub fn faults_on_request() -> impl Iterator<Item = &'static FaultSpec> {
    let is_on_request = |spec: &&FaultSpec| matches!(Entry::of(spec).offer, Offer::OnRequest);
    server_faults().families().filter(is_on_request)
}

/// Tells the settings which faults they may name, and checks the names in the file.
pub(crate) fn offer_faults(settings: &mut Settings) -> Result<(), String> {
    let all = server_faults();
    let on_request = faults_on_request().map(|it| all.family(it, &[]));
    settings.offer_faults(all, on_request.collect())
}

/// Adds the faults that apply to the nodes of a subject, unless its file has faults of its own with their names.
pub(crate) fn add_applicable_faults(settings: &mut Settings) {
    for spec in server_faults().families() {
        let Offer::Where(applies) = Entry::of(spec).offer else {
            continue;
        };

        let nodes = NodeId::all(settings.exposed_nodes()).filter(|node| applies(settings, *node));
        let nodes = Vec::from_iter(nodes);
        if !nodes.is_empty() && settings.tables.faults.own_named(spec.name).is_none() {
            let family = server_faults().family(spec, &nodes);
            settings.faults.catalog.add(family);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use tribunal_engine::plan::nemesis::{AllowedFaults, Catalog, Fault};
    use tribunal_engine::run::fault_coverage::FaultCoverage;

    use super::*;
    use crate::config::{claims, schema};

    #[test]
    fn each_fault_has_its_own_names_and_keeps_its_stored_form() {
        let mut events = BTreeSet::new();
        for spec in server_faults().iter() {
            let name = spec.event_name();
            assert!(events.insert(name), "{name}");
            assert!(Catalog::COMMON.find(spec.name).is_none(), "{name}");
            assert!(!spec.noun.is_empty() && !spec.about.is_empty(), "{name}");
            assert!(
                server_faults()
                    .families()
                    .any(|it| it.name == spec.family_name()),
                "{name}"
            );

            let stored = format!(r#"{{"Own":{{"fault":"{name}","nodes":[0]}}}}"#);
            let mut fault: Fault = serde_json::from_str(&stored).unwrap();
            server_faults().resolve(&mut fault);
            assert_eq!(fault, spec.fault().at([NodeId(0)].into()));
            assert_eq!(serde_json::to_string(&fault).unwrap(), stored);
        }

        let released = "corruption,corruption:bit-flip,corruption:truncate,reset connections,stop,sync-error,upgrade";
        assert!(
            released.split(',').all(|it| events.contains(it)),
            "{events:?}"
        );
    }

    #[test]
    fn a_single_variant_is_tried_under_the_name_of_its_family() {
        for spec in [&reset::RESET.spec, &SECTOR.spec] {
            let first = server_faults()
                .family(spec, &[])
                .single_variants()
                .next()
                .unwrap();
            let allowed =
                AllowedFaults::timed(vec![(first, first.variants.iter().collect())], 3, 1, 100);

            let mut coverage = FaultCoverage::default();
            coverage.add_run(&allowed, None, &[], &[]);
            assert_eq!(coverage.untried().len(), 1, "{}", first.name);

            coverage.add_run(
                &allowed,
                None,
                &[(7, spec.fault().at([NodeId(0)].into()))],
                &[],
            );
            assert!(coverage.untried().is_empty(), "{}", first.name);
        }
    }

    #[test]
    fn the_schema_and_the_keys_in_the_reference_are_up_to_date() {
        let on_request = faults_on_request().map(|it| it.name);
        schema::assert_reference_is_current(&claims::optional_names(on_request));
    }
}
