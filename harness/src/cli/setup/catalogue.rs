//! Everything that has a name, collected from the registries. `tribunal list` and `docs/reference/names.md` show it.
//!
//! To add a new kind of thing, add a line to [`SECTIONS`] and a function. A new thing of an existing kind only needs a
//! line in its own registry.

use tribunal_audit::server::server_faults;
use tribunal_audit::server::{built_in, operations};
use tribunal_checkers::model::Shape;
use tribunal_checkers::properties::{PropertyInfo, events, properties_for};
use tribunal_checkers::transactions::level::{LEVELS, LevelInfo};
use tribunal_engine::plan::nemesis::{FAMILIES, MEMBERSHIP_FAMILY, SELECTIONS};
use tribunal_engine::plan::workload::{self, System};
use tribunal_histories::{Format, SortedSet};
use tribunal_maelstrom::codec::WorkloadCodec;
use tribunal_protocols::registry::{Protocol, protocols};
use tribunal_protocols::scenario::{SCENARIOS, Scenario};
use tribunal_simulator::names::shown_name;
use tribunal_simulator::plan::{SCHEDULES, Schedule};
use tribunal_simulator::runner::runner;

/// All things of one kind.
#[derive(Debug)]
pub struct Section {
    /// The name of the kind in `tribunal list`.
    pub name: &'static str,
    /// A description of such things, and the option that selects one.
    pub about: &'static str,
    entries: fn() -> Vec<Entry>,
}

impl Section {
    /// Returns the things of this kind.
    pub fn entries(&self) -> Vec<Entry> {
        (self.entries)()
    }

    /// Returns whether such things belong to protocols, whose pages then list them.
    pub(crate) fn is_of_protocols(&self) -> bool {
        ["properties", "bugs", "scenarios", "searches"].contains(&self.name)
    }

    /// Returns the kind with this name.
    pub(crate) fn named(name: &str) -> Option<&'static Self> {
        SECTIONS.iter().find(|section| section.name == name)
    }
}

/// A thing that has a name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Entry {
    /// Its short name, if it has one, such as `RF1`.
    pub id: Option<&'static str>,
    /// Its name on the command line.
    pub name: String,
    /// Its description, in one or a few sentences.
    pub about: String,
    /// Further facts about it.
    pub facts: Vec<Fact>,
}

/// A fact about a thing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Fact {
    /// What the fact is about, such as `source`.
    pub label: &'static str,
    /// The fact, or several of the same kind.
    pub texts: Vec<String>,
}

/// All kinds of things.
pub const SECTIONS: &[Section] = &[
    Section {
        name: "protocols",
        about: "Built-in protocols for `tribunal simulate` and `tribunal explore`. `tribunal list properties raft` and \
                `tribunal list bugs raft` give the details of one.",
        entries: known_protocols,
    },
    Section {
        name: "servers",
        about: "Built-in servers for `tribunal audit`. The server itself must be installed.",
        entries: servers,
    },
    Section {
        name: "workloads",
        about: "What clients do, and how their history is checked (--workload).",
        entries: || workloads(System::Cluster, |_| Vec::new()),
    },
    Section {
        name: "maelstrom-workloads",
        about: "Workloads for programs that speak Maelstrom's protocol, with their requests and replies (tribunal \
                audit maelstrom --workload).",
        entries: || {
            workloads(System::Maelstrom, |entry| {
                WorkloadCodec::of(entry).bodies.to_vec()
            })
        },
    },
    Section {
        name: "file-workloads",
        about: "Workloads for servers that a subject file describes, with the operations that the client receives and \
                its replies (tribunal audit --workload).",
        entries: || workloads(System::Program, operations),
    },
    Section {
        name: "faults",
        about: "Faults to inject (--faults). Separate several with commas, and select a variant with a colon: partition:halves.",
        entries: faults,
    },
    Section {
        name: "schedules",
        about: "How the simulator chooses what happens next (--schedule).",
        entries: || {
            let entry = |schedule: &Schedule| Entry::new(schedule.name, schedule.about);
            SCHEDULES.iter().map(entry).collect()
        },
    },
    Section {
        name: "models",
        about: "What a history is checked against (tribunal check --model). Queues, stacks, lists and logs start empty, \
                or with the list given by --initial: the top of a stack comes last, and the front of a deque first. \
                The models raft, paxos and zab check protocol events instead.",
        entries: models,
    },
    Section {
        name: "levels",
        about: "Isolation levels of transactions, weakest first (tribunal check --level). See \
                docs/concepts/transactions.md.",
        entries: levels,
    },
    Section {
        name: "properties",
        about: "Properties that must hold at every step of every run.",
        entries: properties,
    },
    Section {
        name: "bugs",
        about: "Planted bugs, from real systems and papers or derived by us (--bugs). Separate several with commas.",
        entries: bugs,
    },
    Section {
        name: "scenarios",
        about: "Scripted runs from papers and bug reports (tribunal replay NAME).",
        entries: scenarios,
    },
    Section {
        name: "searches",
        about: "Recommended searches (tribunal explore --search). Without bounds, `explore` begins the small ones and \
                completes the first large one.",
        entries: searches,
    },
    Section {
        name: "formats",
        about: "History formats. They are detected from the content, or set by tribunal check --format.",
        entries: formats,
    },
];

impl Entry {
    fn new(name: impl Into<String>, about: impl Into<String>) -> Self {
        Self {
            id: None,
            name: name.into(),
            about: about.into(),
            facts: Vec::new(),
        }
    }

    fn of_pair((name, about): &(&str, &str)) -> Self {
        Self::new(*name, *about)
    }

    fn with_id(self, id: &'static str) -> Self {
        Self {
            id: Some(id),
            ..self
        }
    }

    /// Returns whether the thing belongs to this protocol.
    pub fn is_of(&self, protocol: &str) -> bool {
        let mut facts = self.facts.iter().filter(|fact| fact.label == "protocol");
        facts.any(|fact| fact.texts.iter().any(|name| name == protocol))
    }

    /// Returns the name, followed by the short name if there is one: `log-matching (RI4)`.
    pub fn title(&self) -> String {
        let id = self.id.map_or_else(String::new, |id| format!(" ({id})"));
        // Only the names of protocols and of their searches have underscores.
        shown_name(&self.name) + &id
    }

    /// Returns the facts for people, with names instead of codes. JSON has [`facts`](Self::facts) as they are.
    pub(crate) fn shown_facts(&self) -> Vec<Fact> {
        let own = || {
            protocols().filter(|protocol| self.name == protocol.name || self.is_of(protocol.name))
        };
        let property = |id: &str| {
            let mut all =
                own().flat_map(|protocol| properties_for(protocol.name).unwrap_or_default());
            all.find(|info| info.id == id).map(|info| info.name)
        };
        let bug = |id: &str| {
            let mut all = own().flat_map(|protocol| protocol.bugs);
            all.find(|bug| bug.id == id).map(|bug| bug.name)
        };
        let text = |label: &str, text: &str| match label {
            "protocol" => shown_name(text),
            "properties" | "breaks" => property(text).unwrap_or(text).to_owned(),
            "planted bugs" | "broken by" => bug(text).unwrap_or(text).to_owned(),
            _ => text.to_owned(),
        };

        let shown = |fact: &Fact| Fact {
            label: match fact.label {
                "also called" => "aliases",
                "explored by" => "explore",
                "judged by" => "model",
                "must be seen" => "probes",
                "needs to" => "requires",
                "says" => "messages",
                label => label,
            },
            texts: fact.texts.iter().map(|one| text(fact.label, one)).collect(),
        };
        self.facts.iter().map(shown).collect()
    }

    /// Returns the entry with another fact, unless the fact is empty.
    fn with<T: ToString>(
        mut self,
        label: &'static str,
        texts: impl IntoIterator<Item = T>,
    ) -> Self {
        let texts: Vec<_> = texts.into_iter().map(|text| text.to_string()).collect();
        if !texts.is_empty() {
            self.facts.push(Fact { label, texts });
        }
        self
    }
}

fn known_protocols() -> Vec<Entry> {
    let entry = |protocol: &Protocol| {
        let properties = properties_for(protocol.name).unwrap_or_default();
        Entry::new(protocol.name, protocol.about)
            .with("properties", properties.iter().map(|info| info.id))
            .with("planted bugs", protocol.bugs.iter().map(|bug| bug.id))
    };
    protocols().map(entry).collect()
}

fn servers() -> Vec<Entry> {
    let names = built_in::names();
    let entry = |(server, about): &(&str, &str)| {
        let prefix = format!("{server}/");
        let variants = names.iter().filter(|name| name.starts_with(&prefix));
        Entry::new(*server, *about).with("variants", variants)
    };
    built_in::SERVERS.iter().map(entry).collect()
}

fn workloads(system: System, messages: fn(&workload::Entry) -> Vec<&'static str>) -> Vec<Entry> {
    workload::Entry::all(system)
        .map(|it| workload_entry(it, messages(it)))
        .collect()
}

pub(super) fn workload_entry(workload: &workload::Entry, messages: Vec<&str>) -> Entry {
    Entry::new(workload.name, workload.about)
        .with("says", messages)
        .with("judged by", [workload.model])
        .with("must be seen", workload.probes.iter().map(|it| it.name))
}

fn faults() -> Vec<Entry> {
    let families = FAMILIES.iter().map(|family| {
        let variants = family.variants.iter();
        let variants = variants.map(|variant| format!("{}: {}", variant.name, variant.about));
        Entry::new(family.name, family.about)
            .with("needs to", family.needs)
            .with("variants", variants)
    });
    let of_servers = server_faults()
        .families()
        .map(|it| Entry::new(it.name, it.about));
    let of_servers =
        of_servers.chain([Entry::new(MEMBERSHIP_FAMILY.name, MEMBERSHIP_FAMILY.about)]);
    let selections = SELECTIONS.iter().map(Entry::of_pair);
    families.chain(of_servers).chain(selections).collect()
}

fn models() -> Vec<Entry> {
    let entry = |checker: &tribunal_checkers::CheckerEntry| {
        Entry::new(checker.name, checker.about)
            .with("also called", checker.aliases)
            .with("operations", checker.operations.iter().map(operation))
    };
    tribunal_checkers::registry().iter().map(entry).collect()
}

fn levels() -> Vec<Entry> {
    let entry =
        |info: &LevelInfo| Entry::new(info.name, info.about).with("also called", info.aliases);
    LEVELS.iter().map(entry).collect()
}

/// Describes an operation: `read (r) → value`, `cas [from to]`.
fn operation(shape: &Shape) -> String {
    let mut text = shape.names[0].to_owned();
    if shape.names.len() > 1 {
        text = format!("{text} ({})", shape.names[1..].join(", "));
    }
    if !shape.input.is_empty() {
        text = format!("{text} {}", shape.input);
    }
    if !shape.output.is_empty() {
        text = format!("{text} → {}", shape.output);
    }
    text
}

fn properties() -> Vec<Entry> {
    let of = |protocol: &Protocol| properties_for(protocol.name).unwrap_or_default().iter();
    let name = |info: &PropertyInfo| (info.id, info.name);
    let entry = |info: &PropertyInfo| {
        let has = |protocol: &&Protocol| of(protocol).any(|other| name(other) == name(info));
        let sharing = protocols().filter(has).map(|protocol| protocol.name);
        Entry::new(info.name, info.statement)
            .with_id(info.id)
            .with("protocol", sharing)
            .with("source", [info.source])
            .with("broken by", info.gated_by)
    };

    // A property that several protocols share is listed only once.
    let mut listed = SortedSet::new();
    let properties = protocols()
        .flat_map(of)
        .copied()
        .chain(events::properties());
    properties
        .filter(|info| listed.insert(name(info)))
        .map(entry)
        .collect()
}

fn bugs() -> Vec<Entry> {
    let of = |protocol: &'static Protocol| {
        protocol.bugs.iter().map(move |bug| {
            let found_by = bug.found_by.iter().map(|by| by.name());
            let (name, bug_name) = (shown_name(protocol.name), bug.name);
            let explore = |flags| format!("tribunal explore {name} --bugs {bug_name} {flags}");
            Entry::new(bug.name, bug.wrong)
                .with_id(bug.id)
                .with("protocol", [protocol.name])
                .with("breaks", bug.breaks)
                .with("minimum", [bug.minimum])
                .with("source", [bug.source])
                .with("found by", found_by)
                .with("explored by", bug.explored.map(explore))
        })
    };
    protocols().flat_map(of).collect()
}

fn scenarios() -> Vec<Entry> {
    let entry = |scenario: &Scenario<'static>| {
        Entry::new(scenario.name, scenario.about)
            .with_id(scenario.id)
            .with("protocol", [scenario.protocol])
            .with("verdict", [scenario.verdict])
    };
    SCENARIOS.iter().map(entry).collect()
}

fn searches() -> Vec<Entry> {
    let of = |protocol: &'static Protocol| {
        let runner = runner(protocol);
        let rows = runner.quick().iter().chain(runner.grid());
        rows.map(|row| {
            Entry::new(format!("{}/{}", protocol.name, row.name), row.about)
                .with("protocol", [protocol.name])
                .with("flags", [row.flags])
        })
    };
    protocols().flat_map(of).collect()
}

fn formats() -> Vec<Entry> {
    let entry = |format: Format| {
        let info = format.info();
        let extensions = info.extensions.iter().map(|name| format!(".{name}"));
        Entry::new(info.name, format!("{}.", info.description))
            .with("also called", info.aliases)
            .with("extensions", extensions)
    };
    Format::ALL.into_iter().map(entry).collect()
}
