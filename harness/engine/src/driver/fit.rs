//! Decides how a kept failure runs on today's subject, which may have changed since.
//!
//! For example, an entry has `setup --workload kv --nodes 2 --clients 6` and `groups api worker`. The audit now has
//! two clients and a third service. The entry then runs with its own six clients, and its faults follow their groups.

use tribunal_checkers::properties::properties_for;

use crate::investigate::regression::{Regression, Standing, State};
use crate::plan::script::{Layout, Script};
use crate::subject::{Repeat, Setup, Subject};

/// The facts about a subject file that decide whether its kept failures can run.
pub struct SubjectFile {
    /// The workloads that its client supports.
    pub workloads: Vec<&'static str>,
    pub layout: Layout,
    /// The length of the longest fault, if it limits that.
    pub fault_max_us: Option<u64>,
    /// The properties that every run checks, although its verdict names them only if they are violated.
    pub implicit_properties: &'static [&'static str],
    /// True if the size of the cluster comes from `--nodes`.
    pub has_nodes_flag: bool,
    /// True if the audit has fallen back to real time.
    pub lacks_virtual_time: bool,
    /// The flags that a failure may depend on, such as the level that a database is asked for. Each has its value, if this
    /// command has it.
    pub required_flags: Vec<(&'static str, Option<String>)>,
}

/// A requirement of an entry that the test does not meet.
pub(super) enum Obstacle {
    /// Another command would provide it.
    NotSelected(String),
    /// No command would.
    Missing(String),
}

impl Obstacle {
    pub(super) fn record(self, standing: &mut Standing) {
        match self {
            Self::NotSelected(what) => {
                (standing.state, standing.requires) = (State::Skipped, Some(what));
            }
            Self::Missing(lacks) => standing.state = State::NotRun { lacks },
        }
    }
}

/// The way in which an entry can run.
pub(super) struct Fit {
    /// The index of its subject.
    pub(super) plan: usize,
    pub(super) script: Option<Script>,
    /// The reason why a pass of its runs would prove nothing.
    pub(super) caveat: Option<Obstacle>,
}

/// Finds the subject that can run an entry, and adapts the entry's script to it.
pub(super) fn fit(
    entry: &Regression,
    subjects: &[&dyn Subject],
    file: Option<&SubjectFile>,
) -> Result<Fit, Obstacle> {
    let plan = plan_for(entry, subjects, file)?;
    let subject = subjects[plan];
    let description = subject.describe();
    let properties = properties_for(description.name).unwrap_or_default();
    if description.properties.is_empty()
        && let Some(violated) = properties.iter().find(|it| it.id == entry.symptom.property)
        && violated.id != "panic"
    {
        return Err(Obstacle::NotSelected(format!(
            "the property {}",
            violated.name
        )));
    }

    let parameters = other_parameters(entry, subject);
    let script = entry.script.clone().map(|it| Script {
        parameters: parameters.clone(),
        ..it.resolved(description.server_faults)
    });
    let mut fit = Fit {
        plan,
        script: script.clone(),
        caveat: file.and_then(|it| other_flag(entry, it)),
    };
    let Some(script) = &script else {
        if let Some((name, value)) = parameters.first() {
            return Err(Obstacle::NotSelected(format!("--set {name}={value}")));
        }
        if let Some(faults) = entry.faults.as_ref().filter(|it| !it.0.is_empty())
            && !description.has_faults
        {
            return Err(Obstacle::NotSelected(format!("faults ({faults})")));
        }
        return Ok(fit);
    };

    if let Some((_, fault)) = script.faults.iter().find(|it| !subject.can_inject(&it.1)) {
        return Err(Obstacle::NotSelected(format!("the fault `{fault}`")));
    }
    if !matches!(subject.repeat(), Repeat::Script(_)) {
        let what = "virtual time".to_owned();
        return Err(match file {
            Some(file) if file.lacks_virtual_time => Obstacle::Missing(what),
            _ => Obstacle::NotSelected(what),
        });
    }

    if let Some(now) = description.setup {
        let (script, caveat) = adapted(entry, script, &now, description.spare_clients, file)?;
        fit.script = script;
        fit.caveat = caveat.or(fit.caveat);
    }
    Ok(fit)
}

/// Returns a required flag that the entry was found with, if this command lacks it or has another value.
fn other_flag(entry: &Regression, file: &SubjectFile) -> Option<Obstacle> {
    file.required_flags.iter().find_map(|(flag, value)| {
        let (_, rest) = entry.command.split_once(&format!(" --{flag} "))?;
        let recorded = rest.split(" --").next()?;
        let is_same = value.as_deref() == Some(recorded.trim_matches('\''));
        (!is_same).then(|| Obstacle::NotSelected(format!("--{flag} {recorded}")))
    })
}

/// Lists the parameters that the entry was found with, as far as its seed now takes other values from their lists.
fn other_parameters(entry: &Regression, subject: &dyn Subject) -> Vec<(String, String)> {
    // A value is quoted together with its name, and the last one counts.
    let command = entry.command.replace(" --set '", " --set ");
    let drawn = subject.drawn_parameters(entry.seed).into_iter();
    let other = drawn.filter_map(|(name, value)| {
        let (_, rest) = command.rsplit_once(&format!(" --set {name}="))?;
        let then = rest.split(" --").next()?.trim_end_matches('\'');
        (then != value).then(|| (name, then.to_owned()))
    });
    other.collect()
}

/// Returns the index of the subject with the entry's setup, or else with its workload.
fn plan_for(
    entry: &Regression,
    subjects: &[&dyn Subject],
    file: Option<&SubjectFile>,
) -> Result<usize, Obstacle> {
    let has_setup =
        |it: &&dyn Subject| entry.setup.is_empty() || it.describe().setup_flags() == entry.setup;
    if let Some(plan) = subjects.iter().position(has_setup) {
        return Ok(plan);
    }

    let not_selected = Obstacle::NotSelected(entry.setup.clone());
    let Some(Setup { workload, .. }) = Setup::parse(&entry.setup) else {
        return Err(not_selected);
    };
    // In any other setup, the seed of a simulation names an unrelated run.
    if entry.script.is_none() && file.is_none() {
        return Err(not_selected);
    }
    if file.is_some_and(|it| !it.workloads.contains(&&*workload)) {
        return Err(Obstacle::Missing(format!("the workload `{workload}`")));
    }

    let has_workload = |it: &&dyn Subject| it.describe().workload().name == workload;
    subjects.iter().position(has_workload).ok_or(not_selected)
}

/// Returns the script of an entry for the nodes that exist `now`, and why it may miss its failure.
fn adapted(
    entry: &Regression,
    script: &Script,
    now: &Setup,
    spare_clients: usize,
    file: Option<&SubjectFile>,
) -> Result<(Option<Script>, Option<Obstacle>), Obstacle> {
    let then = Setup::parse(&entry.setup);
    let then = then.as_ref().unwrap_or(now);
    let (threads, nodes) = (script.client_count(), script.node_count());
    let with_spares = if spare_clients == 0 {
        0
    } else {
        now.threads + spare_clients
    };
    if threads > then.threads.max(with_spares) {
        return Err(Obstacle::Missing(format!("{threads} clients")));
    }
    if nodes > then.nodes {
        return Err(Obstacle::Missing(format!("{nodes} nodes")));
    }

    let layout = file.map_or_else(|| Layout::uniform(now.nodes), |it| it.layout.clone());
    let (mut groups, mut caveat) = (entry.groups.clone(), None);
    if groups.is_empty() && layout.has_several_groups() {
        // The entry is older than the groups, or than the line for them. Services are usually added at the end.
        groups.clone_from(&layout.groups);
        groups.resize(then.nodes, String::new());
        if then.nodes != now.nodes {
            let what = "a line `groups` with the group of each of its nodes";
            caveat = Some(Obstacle::Missing(what.to_owned()));
        }
    } else if groups.is_empty() {
        groups = vec![layout.groups[0].clone(); then.nodes];
    }

    let has_nodes_flag = file.is_none_or(|it| it.has_nodes_flag)
        || entry.command.contains(" --nodes")
        || entry.command.contains(" --node-count");
    let other_size = || Obstacle::NotSelected(entry.setup.clone());
    let has_other_size = has_nodes_flag && layout.has_resized(&groups);
    if has_other_size {
        caveat = Some(other_size());
    }

    let clients = then.threads.saturating_sub(layout.commands).max(1);
    let mut script = layout.adapt(script, &groups, clients).map_err(|node| {
        match groups.get(node.index()).map_or("", String::as_str) {
            _ if has_other_size => other_size(),
            "" => Obstacle::Missing(format!("the node {node}")),
            group => Obstacle::Missing(format!("the node {node} of `{group}`")),
        }
    })?;
    script
        .clients
        .take_if(|clients| *clients + layout.commands == now.threads);
    Ok((Some(script), caveat))
}
