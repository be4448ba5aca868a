//! Rules about the source of the workspace.

mod modules;
mod seeds;

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use tribunal_test_needs::slow;

/// The most sibling modules that may depend on each other.
const CYCLE_MAX: usize = 3;

/// Larger cycles that are inherent, each as the test prints its first line, and with a reason.
const ALLOWED_CYCLES: &[(&str, &str)] = &[];

fn workspace() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap()
}

/// Describes the large cycles of a workspace that are not allowed, and the exceptions that are stale.
fn cycle_errors(workspace: &Path, allowed: &[(&str, &str)]) -> Vec<String> {
    let mut errors = Vec::new();
    for src in modules::crates(workspace) {
        let name = src.strip_prefix(workspace).unwrap().display();
        let graph = modules::graph(&src);
        for cycle in modules::cycles(&graph) {
            if cycle.len() > CYCLE_MAX {
                errors.push(format!("{name}: {}", modules::describe(&graph, &cycle)));
            }
        }
    }

    for (cycle, reason) in allowed {
        match errors
            .iter()
            .position(|error| error.lines().next() == Some(cycle))
        {
            Some(index) => drop(errors.remove(index)),
            None => errors.push(format!("remove the stale exception `{cycle}` ({reason})")),
        }
    }
    errors
}

#[slow]
#[test]
fn no_cycle_has_more_than_three_modules() {
    let errors = cycle_errors(workspace(), ALLOWED_CYCLES);
    assert!(errors.is_empty(), "{}", errors.join("\n"));
}

#[test]
fn the_layers_of_audits_use_only_those_below() {
    let layers = ["config", "platform", "world", "server"];
    for (index, layer) in layers.iter().enumerate() {
        for (path, code) in modules::sources(&workspace().join("harness/audit/src").join(layer)) {
            for above in &layers[index + 1..] {
                assert!(
                    !code.contains(&format!("crate::{above}")),
                    "{} uses {above}",
                    path.display()
                );
            }
        }
    }
}

/// Returns the crates of the workspace that a crate depends on, directly or not, with any features. Tests count too.
fn dependencies(folder: &str) -> BTreeSet<String> {
    let manifest = |folder: &str| -> toml::Table {
        let text = fs::read_to_string(workspace().join(folder).join("Cargo.toml"));
        text.unwrap().parse().unwrap()
    };
    let (root, own) = (manifest("."), manifest(folder));

    let sections = ["dependencies", "dev-dependencies"].map(|it| own.get(it));
    let names = sections
        .into_iter()
        .flatten()
        .flat_map(|it| it.as_table().unwrap().keys());
    let paths = names.filter_map(|name| {
        root["workspace"]["dependencies"]
            .get(name)?
            .get("path")?
            .as_str()
    });

    let mut all = BTreeSet::new();
    for path in paths.filter(|it| *it != folder) {
        all.extend(dependencies(path));
        all.insert(path.to_owned());
    }
    all
}

#[test]
fn the_three_branches_do_not_know_each_other() {
    let checking = ["harness/check"];
    let simulating = ["protocols", "checkers/exploration", "harness/simulator"];
    let auditing = ["harness/virtual-time", "harness/audit"];
    let shared = [
        "checkers",
        "harness/engine",
        "harness/report",
        "harness/session",
    ];
    let above = [
        "harness/maelstrom",
        "harness/live",
        "harness/explore",
        "harness/campaign",
    ];

    let forbidden = [
        (
            &shared[..],
            [&checking[..], &simulating, &auditing, &above].concat(),
        ),
        (&checking, [&simulating[..], &auditing, &above].concat()),
        (&simulating, [&checking[..], &auditing, &above].concat()),
        (&auditing, [&checking[..], &simulating, &above].concat()),
    ];
    for (branch, others) in forbidden {
        for folder in branch {
            let mut used = dependencies(folder);
            used.retain(|it| others.contains(&it.as_str()));
            assert!(used.is_empty(), "{folder} depends on {used:?}");
        }
    }

    let used = dependencies("harness/maelstrom");
    assert!(used.contains("harness/audit") && used.contains("protocols/core"));
}

#[test]
fn the_plan_uses_no_later_stage() {
    let graph = modules::graph(&workspace().join("harness/engine/src"));
    let mut used = graph["plan"].clone();
    used.remove("util");
    assert!(used.is_empty(), "`plan` uses {used:#?}");
}

/// The sources that may write, rename or delete files without `tribunal_histories::file`, each with the reason why no
/// file of the user's can be among them.
const DIRECT_WRITERS: [(&str, &str); 14] = [
    ("histories/src/file.rs", "the one way"),
    (
        "checkers/exploration/src/levels/",
        "appends to files with its mark, and deletes only those",
    ),
    (
        "harness/virtual-time/",
        "the files of a world, and its results in a new folder",
    ),
    (
        "harness/audit/src/",
        "the logs, disks and images of nodes, in a new run folder or the cache",
    ),
    (
        "harness/live/src/",
        "the logs of nodes, in a new run folder",
    ),
    (
        "harness/maelstrom/src/",
        "the files of nodes, in a new run folder",
    ),
    (
        "harness/simulator/src/testing/asynchronous/",
        "a simulated disk",
    ),
    (
        "harness/report/src/folder.rs",
        "appends to the summary that GitHub provides",
    ),
    (
        "harness/src/audit/process.rs",
        "the last result in a test's own folder",
    ),
    (
        "harness/src/cli/files/clean.rs",
        "deletes folders that are recognised as runs",
    ),
    (
        "harness/session/src/",
        "moves and deletes within the new run folder, and collects the output of children",
    ),
    (
        "harness/simulator/src/exporting.rs",
        "deletes in a folder that was empty",
    ),
    (
        "harness/src/cli/setup/init/mod.rs",
        "deletes what it has just created",
    ),
    (
        "harness/src/cli/investigate/replay/trace.rs",
        "deletes its new folder",
    ),
];

/// Returns whether code, outside its comments, has one of these calls.
fn calls_any(code: &str, calls: &[&str]) -> bool {
    let mut lines = code.lines().filter(|it| !it.trim_start().starts_with("//"));
    lines.any(|line| calls.iter().any(|it| line.contains(it)))
}

#[test]
fn files_are_written_in_one_way() {
    let writes = [
        "fs::write(",
        "fs::copy(",
        "File::create(",
        "File::options(",
        "OpenOptions::new(",
    ];
    let removals = ["fs::rename(", "fs::remove_"];

    for (path, code) in modules::crates(workspace())
        .iter()
        .flat_map(|it| modules::sources(it))
    {
        let path = path.strip_prefix(workspace()).unwrap().to_str().unwrap();
        // These rewrite expected outputs, when a test asks for that.
        if ["cli/plan/flag_reference.rs", "properties/src/sequence.rs"]
            .iter()
            .any(|it| path.ends_with(it))
        {
            continue;
        }

        let is_listed = DIRECT_WRITERS.iter().any(|it| path.starts_with(it.0));
        // The others only delete or move.
        let only_deletes = [
            "harness/src/",
            "harness/session/",
            "harness/simulator/src/exporting.rs",
        ];
        let may_write = is_listed && !only_deletes.iter().any(|it| path.starts_with(it))
            || path.ends_with("session/src/interrupt.rs");

        assert!(
            may_write || !calls_any(&code, &writes),
            "{path} writes a file"
        );
        assert!(
            is_listed || !calls_any(&code, &removals),
            "{path} removes a file"
        );
    }
}

const PLANTED_CYCLE: &str = "app/src: net::a, net::b, net::c, net::d, net::e";

/// Returns a workspace with a nested cycle, in which each edge is written in a different way.
fn workspace_with_cycle() -> tempfile::TempDir {
    let workspace = tempfile::tempdir().unwrap();
    let manifest = "[workspace]\nmembers = [\n\"app\",\n]";
    fs::write(workspace.path().join("Cargo.toml"), manifest).unwrap();

    let src = workspace.path().join("app/src");
    fs::create_dir_all(src.join("net/b")).unwrap();
    for (file, code) in [
        ("lib.rs", "pub use net::Renamed;"),
        ("net/mod.rs", "pub use a::Thing as Renamed; pub use e::*;"),
        ("net/a.rs", "use crate::net::{leaf::{x, y}, b::{self, z}};"),
        ("net/b.rs", "mod inner;"),
        ("net/b/inner.rs", "use super::super::c;"),
        ("net/c.rs", "use crate::net; fn f() { g('\"', net::d::X) }"),
        ("net/d.rs", "mod inline { use super::super::Globbed; }"),
        ("net/e.rs", "pub struct Globbed(crate::Renamed);"),
        (
            "net/leaf.rs",
            "// super::a\nm!(\"super::a\");\nmod tests {\nuse crate::net::a;\n}",
        ),
    ] {
        fs::write(src.join(file), code).unwrap();
    }
    workspace
}

#[test]
fn a_planted_cycle_is_found() {
    let errors = cycle_errors(workspace_with_cycle().path(), &[]);
    let cycles: Vec<_> = errors
        .iter()
        .filter_map(|error| error.lines().next())
        .collect();
    assert_eq!(cycles, [PLANTED_CYCLE]);
}

#[test]
fn an_exception_fails_once_its_cycle_is_gone() {
    let workspace = workspace_with_cycle();
    let allowed = [(PLANTED_CYCLE, "planted")];
    assert!(cycle_errors(workspace.path(), &allowed).is_empty());

    fs::write(workspace.path().join("app/src/net/c.rs"), "").unwrap();
    assert!(cycle_errors(workspace.path(), &allowed)[0].contains("stale"));
}

fn has_verdict_in_literal(code: &str) -> bool {
    let mut literals = modules::tokens(code)
        .into_iter()
        .filter(|token| token.contains('"'));
    literals.any(|literal| {
        literal
            .replace(r"\n", " ")
            .split(|letter| !modules::is_word_char(letter))
            .any(|word| ["VALID", "INVALID", "UNKNOWN"].contains(&word))
    })
}

#[test]
fn the_verdict_words_are_in_one_file() {
    let files: Vec<_> = modules::crates(workspace())
        .iter()
        .filter(|src| src.starts_with(workspace().join("harness")))
        .flat_map(|src| modules::sources(src))
        .filter(|(_, code)| has_verdict_in_literal(code))
        .map(|(path, _)| path)
        .collect();
    assert_eq!(files.len(), 1, "{files:#?}");
}
