//! Faults that are injected only into servers that claim to survive them. The server's file lists them in `survives`,
//! or the user adds them to a selection, as in `--faults all,disk`.

use std::collections::BTreeSet;

use tribunal_engine::plan::nemesis::{
    Capability, Catalog, FAMILIES, Family, FamilyKind, MEMBERSHIP, Selection,
};
use tribunal_engine::util::spelling;

/// The capabilities for these faults. They are used if the server claims to survive them, or if the user names them.
const CLAIMED: [Capability; 4] = [
    Capability::Clock,
    Capability::Disk,
    Capability::Space,
    Capability::Wipe,
];

/// Returns the optional capabilities that a run needs. The faults are those that the user named or, if none
/// were named, those that the subject claims to survive.
pub(crate) fn claimed(nemesis: &Selection, survives: &[&'static Family]) -> BTreeSet<Capability> {
    let families = match nemesis {
        Selection::None => &[],
        Selection::All | Selection::Swarm => survives,
        Selection::Families(families) => &**families,
    };
    let needs = families.iter().flat_map(|family| family.needs);
    let claimed = needs.filter(|need| CLAIMED.contains(need));
    claimed.copied().collect()
}

/// Returns whether any of these capabilities needs a disk.
pub(crate) fn needs_disks(claimed: &BTreeSet<Capability>) -> bool {
    claimed.contains(&Capability::Disk) || claimed.contains(&Capability::Space)
}

/// Lists the names of all optional faults, the most important first.
pub(crate) fn optional_names(on_request: impl Iterator<Item = &'static str>) -> Vec<&'static str> {
    const BY_IMPORTANCE: [&str; 4] = ["disk", "clock", "full-disk", "wipe"];

    BY_IMPORTANCE.into_iter().chain(on_request).collect()
}

/// The faults of a subject: those that it has, and those that it gets once they are named.
#[derive(Clone, Debug, Default)]
pub(crate) struct OfferedFaults {
    pub(crate) catalog: Catalog,
    pub(super) on_request: Vec<&'static Family>,
}

impl OfferedFaults {
    fn names_on_request(&self) -> impl Iterator<Item = &'static str> {
        self.on_request.iter().map(|it| it.name)
    }

    /// Lists the optional faults that are not among these families, the most important first.
    pub(crate) fn names_besides(&self, families: &[&Family]) -> Vec<&'static str> {
        let mut names = optional_names(self.names_on_request());
        names.retain(|name| families.iter().all(|it| it.base_name() != *name));
        names
    }

    /// Adds the optional fault with this name, and returns it. The error lists all of them.
    pub(crate) fn claim(&mut self, name: &str) -> Result<&'static Family, String> {
        if let Some(family) = self.request(name)? {
            return Ok(family);
        }

        let is_optional = |family: &&Family| family.needs.iter().any(|need| CLAIMED.contains(need));
        let families = || FAMILIES.iter().filter(is_optional);
        families().find(|it| it.name == name).ok_or_else(|| {
            let names = families().map(|it| it.name).chain(self.names_on_request());
            spelling::unknown("optional fault ", name, names)
        })
    }

    /// Parses a list of faults, and adds those that exist only on request.
    pub(crate) fn select(&mut self, text: &str) -> Result<Selection, String> {
        let names = || text.split(',').map(str::trim);
        for name in names() {
            self.request(name)?;
        }

        Selection::parse(text, &self.catalog).map_err(|error| {
            let is_unknown = |name: &&str| {
                Selection::parse(name, &self.catalog).is_err()
                    && !name.contains(':')
                    && *name != MEMBERSHIP
            };
            let unknown = names().find(is_unknown);
            unknown.map_or(error.to_string(), |name| self.unknown_fault(name))
        })
    }

    /// Parses the `--faults` of an audit. Also returns the optional faults that it adds to `all` or `swarm`.
    pub(crate) fn parse_flag(
        &mut self,
        text: &str,
    ) -> Result<(Selection, Vec<&'static Family>), String> {
        let names = || text.split(',').map(str::trim);
        let base = names().find_map(|name| match name.parse() {
            Ok(selection @ (Selection::All | Selection::Swarm)) => Some((name, selection)),
            _ => None,
        });
        let Some((base, selection)) = base else {
            return Ok((self.select(text)?, Vec::new()));
        };

        let added = names()
            .filter(|name| *name != base)
            .map(|it| self.claim(it));
        Ok((selection, added.collect::<Result<_, _>>()?))
    }

    /// Returns the error for a name that is none of the faults of audits.
    fn unknown_fault(&self, name: &str) -> String {
        // Only simulations have late copies.
        let usual = self
            .catalog
            .families()
            .filter(|it| it.kind != FamilyKind::Late);
        let names = BTreeSet::from_iter(usual.map(|it| it.name).chain(self.names_on_request()));

        let unknown = spelling::unknown("fault ", name, names.into_iter());
        format!("{unknown}; or all, none or swarm")
    }

    /// Adds a fault that exists only on request, unless a fault has its name already. Returns `None` for other names.
    pub(crate) fn request(&mut self, name: &str) -> Result<Option<&'static Family>, String> {
        let base = name.split_once(':').map_or(name, |it| it.0);
        let Some(&whole) = self.on_request.iter().find(|it| it.name == base) else {
            return Ok(None);
        };
        if let Some(known) = self.catalog.find(name) {
            return Ok(Some(known));
        }
        if self.catalog.find(base).is_some_and(Family::is_user_defined) {
            return Err(format!(
                "`{name}` is a built-in fault, but the subject file defines its own `{base}`; use `{base}`, or rename that"
            ));
        }

        let mut families = vec![whole];
        if whole.spec().is_some_and(|it| it.has_named_variants) {
            families.extend(whole.single_variants());
        }
        let Some(&family) = families.iter().find(|it| it.name == name) else {
            return Err(spelling::unknown(
                "fault ",
                name,
                families.iter().map(|it| it.name),
            ));
        };

        self.catalog.add(family);
        Ok(Some(family))
    }
}
