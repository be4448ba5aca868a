//! The nodes that `[membership]` is about, and the limits that keep a cluster's majority.

use std::time::Duration;

use tribunal_engine::plan::nemesis::{FamilyKind, Selection, Targets};
use tribunal_histories::NodeSet;

use super::Settings;
use super::variables::{MemberVars, TemplateVars};
use crate::config::error::{ConfigError, ensure, wrong};
use crate::config::tables::membership::{Data, LIST, MembershipTable, REMOVE, Start};
use crate::config::tables::schedule::names;
use crate::config::topology::ProcessOwner;

/// The default of `min`.
const MEMBERS_MIN: usize = 2;

/// The wait for undecided changes after the faults, unless the file has `recovery_ms`.
const DECISION_WAIT: Duration = Duration::from_secs(30);

impl Settings {
    /// Returns the nodes that can be members. Without `[membership]`, there are none.
    pub(crate) fn member_pool(&self) -> NodeSet {
        match self.tables.membership.as_ref().map(|it| &it.of) {
            None => NodeSet::EMPTY,
            Some(None) => self.served.iter().copied().collect(),
            Some(Some(groups)) => names(groups)
                .filter_map(|it| self.nodes_named(it.0))
                .flatten()
                .collect(),
        }
    }

    pub(crate) fn first_members(&self) -> NodeSet {
        let pool = self.member_pool();
        let spares = self.tables.membership.as_ref().map_or(0, |it| it.spares);
        pool.iter()
            .take(pool.len().saturating_sub(spares))
            .collect()
    }

    pub(crate) fn first_spares(&self) -> NodeSet {
        self.member_pool().without(self.first_members())
    }

    pub(crate) fn members_min(&self) -> usize {
        let given = self
            .tables
            .membership
            .as_ref()
            .and_then(|it| it.min.as_ref());
        given.map_or(MEMBERS_MIN.min(self.first_members().len()), |it| {
            *it.get_ref()
        })
    }

    /// Returns the longest wait for undecided changes after the faults.
    pub(crate) fn decision_wait(&self) -> Duration {
        self.tables
            .faults
            .declared_recovery_us()
            .map_or(DECISION_WAIT, Duration::from_micros)
    }

    /// Returns the time that `[membership]` and `[bootstrap]` may add to a run.
    pub(super) fn operator_limit(&self) -> Duration {
        let bootstrap = self
            .tables
            .bootstrap
            .iter()
            .map(|it| Duration::from_millis(*it.timeout_ms.get_ref()));
        let membership = self.tables.membership.iter().map(|_| self.decision_wait());
        bootstrap
            .chain(membership)
            .map(|it| it + self.health_timeout())
            .sum()
    }

    /// Refuses a selected fault that `down_max` or the fewest members would always reduce.
    pub fn check_selection(&self, selection: &Selection) -> Result<(), String> {
        let nodes = self.exposed_nodes() - self.first_spares().len();
        let limit = self
            .tables
            .faults
            .down_max
            .map_or(nodes, |it| it.among(nodes));
        for family in selection.families() {
            let needed = match (family.kind, family.selected_targets()) {
                (FamilyKind::Kill | FamilyKind::Pause, Some(Targets::All)) => nodes,
                (FamilyKind::Kill | FamilyKind::Pause, Some(Targets::Majority)) => nodes / 2 + 1,
                _ if family.name == "membership:several"
                    && self.first_members().len() < self.members_min() + 2 =>
                {
                    return Err("`membership:several` needs two more members than membership.min; lower that, or add nodes".to_owned());
                }
                _ => continue,
            };
            if needed > limit {
                return Err(format!(
                    "`{}` takes down {needed} nodes, but faults.down_max allows {limit}; change one of them",
                    family.name
                ));
            }
        }
        Ok(())
    }

    /// Finds mistakes in `[membership]` that depend on the nodes.
    pub(super) fn check_membership(&self, vars: TemplateVars<'_>) -> Result<(), ConfigError> {
        let Some(table) = &self.tables.membership else {
            return Ok(());
        };
        for (name, place) in table.of.iter().flat_map(names) {
            self.index_of(name, place)?;
        }

        let (pool, first, place) = (self.member_pool(), self.first_members().len(), &table.list);
        let why = format!(
            "membership.spares must be fewer than the {} nodes, which include them",
            pool.len()
        );
        ensure(first > 0, place, why)?;
        if let Some(min) = &table.min {
            let why = format!("membership.min must be between 1 and the {first} first members");
            ensure((1..=first).contains(min.get_ref()), min, why)?;
        }
        let why = "no member can be added or removed; add a spare node, or lower membership.min";
        ensure(pool.len() > self.members_min(), place, why)?;
        let why = "members must take faults; name their groups in membership.of";
        ensure(
            pool.iter().all(|it| it.index() < self.exposed_nodes()),
            place,
            why,
        )?;

        let why = "the data of nodes on remote hosts cannot be erased; remove \"none\" from membership.data";
        ensure(
            self.remote_hosts.is_empty() || !table.allows(Data::None),
            place,
            why,
        )?;
        let why =
            "attached nodes are never started or stopped; set `start = \"always\"` in [membership]";
        ensure(
            !self.tables.is_attached() || table.start == Start::Always,
            place,
            why,
        )?;
        check_placeholders(table, vars)
    }
}

fn check_placeholders(table: &MembershipTable, vars: TemplateVars<'_>) -> Result<(), ConfigError> {
    let node = vars.settings.member_pool().iter().next();
    let list = table.list.get_ref();
    let with = |member, id| TemplateVars {
        owner: node.map(ProcessOwner::Node),
        members: MemberVars {
            current: None,
            member,
            id,
            items: 0,
        },
        ..vars
    };

    for word in table.join.iter().flatten() {
        with(None, None)
            .fill_word(word.get_ref())
            .map_err(|why| wrong(word, why))?;
    }
    if let Some(name) = &list.name {
        with(node, None)
            .fill(name.get_ref())
            .map_err(|why| wrong(name, why))?;
        let why = "`name` is the same for every node; use a placeholder such as {member.number} or {host.member}";
        ensure(with(None, None).fill(name.get_ref()).is_err(), name, why)?;
    }

    let has_ids = list.ids.is_some() || list.command.is_some();
    for (name, action) in table.actions() {
        let member = if name == LIST { None } else { node };
        let vars = with(member, (name == REMOVE && has_ids).then_some(""));
        for text in action.get_ref().texts() {
            let filled = match action.get_ref().command {
                Some(_) => vars.fill_word(text).map(drop),
                None => vars.fill(text).map(drop),
            };
            filled.map_err(|why| wrong(action, why))?;
        }
    }
    Ok(())
}
