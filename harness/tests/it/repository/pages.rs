//! Tests the files and names on the pages in `docs/`. `ci/tests/samples.py` compares the pages' samples with the output.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use tribunal_histories::format::load;
use tribunal_histories::{BuildOptions, Format};

use crate::support::invocation::Place;

const FORMATS: &str = include_str!("../../../../docs/reference/history-formats.md");
const OUTPUT: &str = include_str!("../../../../docs/reference/output.md");
const EXPLORATION: &str = include_str!("../../../../docs/guides/exploration.md");
pub(crate) const SERVERS: &str = include_str!("../../../../docs/guides/servers.md");
const SUBJECTS: &str = include_str!("../../../../docs/reference/subject-file.md");

/// A fenced block: its language, the name after it, and its text.
struct Block<'a> {
    language: &'a str,
    name: Option<&'a str>,
    text: String,
}

fn blocks(page: &str) -> Vec<Block<'_>> {
    let mut blocks = Vec::new();
    let mut lines = page.lines();
    while let Some(line) = lines.next() {
        let Some(head) = line.strip_prefix("```") else {
            continue;
        };
        let named = head.split_once(' ');
        let (language, name) = named.map_or((head, None), |(head, name)| (head, Some(name)));
        let inside = lines.by_ref().take_while(|line| *line != "```");
        let text = inside.map(|line| format!("{line}\n")).collect();
        blocks.push(Block {
            language,
            name,
            text,
        });
    }
    blocks
}

/// Writes the files of a page into a folder.
pub(crate) fn write_files(page: &str, folder: &Path) {
    for block in blocks(page) {
        // A path names a file of the repository, which the block quotes.
        if let Some(name) = block.name.filter(|name| !name.contains('/')) {
            fs::write(folder.join(name), block.text).unwrap();
        }
    }
}

#[test]
fn the_page_has_an_example_of_every_format() {
    let folder = tempfile::tempdir().unwrap();
    write_files(FORMATS, folder.path());
    let data = ["json", "clojure", "text", "csv"];
    let mut formats = BTreeSet::from([Format::Parquet]);
    for block in blocks(FORMATS) {
        if data.contains(&block.language) {
            let name = block.name.unwrap();
            let loaded = load(folder.path().join(name), None, BuildOptions::default());
            formats.insert(loaded.expect(name).format);
        }
    }
    assert_eq!(formats, BTreeSet::from(Format::ALL));
}

#[test]
fn the_profile_on_the_page_is_one() {
    let place = Place::new();
    write_files(OUTPUT, place.path());
    let lines = place
        .run("simulate --profile ci --quiet --message-format json")
        .json();
    let runs = lines.iter().filter(|line| line["event"] == "run");
    assert_eq!(runs.count(), 20);

    for line in &lines {
        let fields = line.as_object().unwrap();
        let event = fields["event"].as_str().unwrap();
        let start = format!("| `{event}` |");
        let row = OUTPUT.lines().find(|row| row.starts_with(&start));
        let row = row.unwrap_or_else(|| panic!("{event} is not on the page"));
        for field in fields.keys().filter(|field| *field != "event") {
            assert!(row.contains(&format!("`{field}`")), "{event} has `{field}`");
        }
    }
}

#[test]
fn the_subject_file_on_the_page_is_one() {
    let place = Place::new();
    write_files(SUBJECTS, place.path());
    // The page's server is no program, so the audit ends when everything has been read and checked.
    let audit = "audit file subject.toml --real-time";
    let ended = place.run(audit).with(69);
    assert!(ended.err.contains("`server` is not on PATH"), "{ended:?}");

    // With too few hosts, no connection is made to any.
    let file = place.read("subject.toml") + &place.read("hosts.toml");
    place.write("subject.toml", file);
    let ended = place.run(&format!("{audit} --nodes 4")).with(64);
    assert!(ended.err.contains("lists 3 hosts"), "{ended:?}");
}

#[test]
fn the_operations_on_the_page_are_understood() {
    let (_, operations) = EXPLORATION.split_once("\n## Operations\n").unwrap();
    let rows = operations
        .lines()
        .take_while(|line| !line.starts_with("## "))
        .filter(|line| line.starts_with("| ") && line.contains(" x`") | line.contains("`read`"));
    let mut tried = 0;

    for row in rows {
        let columns: Vec<&str> = row.split('|').map(str::trim).collect();
        let protocols = columns[1].trim_end_matches(", besides").split(", ");
        let operations: Vec<&str> = columns[2].split('`').skip(1).step_by(2).collect();
        for protocol in protocols {
            let operations = operations.join("; ");
            let explore = format!("explore {protocol} --client '{operations}' --max-depth 1");
            let ended = Place::new().run(&explore);
            assert!(ended.code != Some(64), "{protocol}: {ended:?}");
            tried += 1;
        }
    }
    assert!(tried >= 6, "{tried}");
}

/// Checks that every script named on a page exists, and every package that cargo should test or build.
#[test]
fn there_is_every_script_and_package_of_the_pages() {
    let manifest = fs::read_to_string(root().join("Cargo.lock")).unwrap();
    let mut scripts = 0;
    for command in commands() {
        let words: Vec<&str> = command.split(' ').collect();
        if words[0].starts_with("ci/") {
            assert!(root().join(words[0]).exists(), "{command}");
            scripts += 1;
        }

        let package = words.windows(2).find(|pair| pair[0] == "-p");
        if let Some([_, name]) = package.filter(|_| words[0] == "cargo") {
            let line = format!("name = \"{name}\"");
            assert!(manifest.contains(&line), "{command}");
        }
    }
    assert!(scripts >= 5, "{scripts}");
}

#[test]
fn the_architecture_matches_the_folders() {
    let page = fs::read_to_string(root().join("ARCHITECTURE.md")).unwrap();
    let picture = page.split("```").nth(1).unwrap();
    for entry in fs::read_dir(root().join("harness/engine/src")).unwrap() {
        let path = entry.unwrap().path();
        let name = path.file_stem().unwrap().to_str().unwrap();
        assert!(
            picture.contains(name) || ["lib", "util"].contains(&name),
            "the picture lacks {name}"
        );
    }

    let tour = page.split("\n## ").nth(1).unwrap();
    let (_, steps) = tour.split_once("\n1. ").unwrap();
    let quoted = steps.split('`').skip(1).step_by(2);
    let paths = Vec::from_iter(quoted.filter_map(|it| it.split_once('/')));
    assert!(paths.len() > 20, "{paths:?}");
    for (first, rest) in paths {
        let path = match first {
            "cli" => format!("harness/src/cli/{rest}"),
            name => format!("harness/{name}/src/{rest}"),
        };
        assert!(root().join(&path).exists(), "{path} is gone");
    }
}

/// `cargo run` uses the only program of the default members. If there were a second one, it would ask which to run, and
/// the first command of the README would fail.
#[test]
fn the_first_command_of_the_readme_has_one_program_to_run() {
    let readme = fs::read_to_string(root().join("README.md")).unwrap();
    assert!(readme.contains("\ncargo run -- "));

    let output = Command::new(env!("CARGO"))
        .args([
            "metadata",
            "--no-deps",
            "--offline",
            "--format-version",
            "1",
        ])
        .current_dir(root())
        .output()
        .unwrap();
    let metadata: serde_json::Value = serde_json::from_slice(&output.stdout).unwrap();
    let defaults = metadata["workspace_default_members"].as_array().unwrap();
    let packages = metadata["packages"].as_array().unwrap().iter();
    let targets = packages
        .filter(|package| defaults.contains(&package["id"]))
        .flat_map(|package| package["targets"].as_array().unwrap());
    let programs = targets.filter(|target| target["kind"] == serde_json::json!(["bin"]));
    let names: Vec<_> = programs.map(|program| &program["name"]).collect();
    assert_eq!(names, ["tribunal"]);
}

/// Returns every command of all pages, once.
pub(crate) fn commands() -> BTreeSet<String> {
    let pages = pages().into_iter();
    let texts = pages.map(|page| fs::read_to_string(page).unwrap());
    texts.flat_map(|text| commands_of(&text)).collect()
}

fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap()
}

/// Returns the paths of the pages in `docs/`, of the page that links to them, and of the page about the code.
pub(crate) fn pages() -> Vec<PathBuf> {
    let mut pages = ["README.md", "ARCHITECTURE.md"]
        .map(|page| root().join(page))
        .to_vec();
    for folder in ["docs", "docs/concepts", "docs/guides", "docs/reference"] {
        let entries = fs::read_dir(root().join(folder)).unwrap();
        pages.extend(entries.map(|entry| entry.unwrap().path()));
    }
    pages.retain(|page| page.extension().is_some_and(|extension| extension == "md"));
    pages
}

/// Finds the commands of a page, in blocks and in sentences. Placeholders are replaced by values: `tribunal explore
/// PROTOCOL` becomes `tribunal explore raft`.
fn commands_of(page: &str) -> Vec<String> {
    let mut commands = Vec::new();
    let mut is_in_block = false;
    for line in page.lines() {
        if line.starts_with("```") {
            is_in_block = !is_in_block;
        } else if is_in_block {
            let (command, _remark) = line.split_once(" #").unwrap_or((line, ""));
            let command = command.trim_start_matches("$ ");
            commands.extend(pipeline(command));
        } else {
            commands.extend(line.split('`').skip(1).step_by(2).map(String::from));
        }
    }

    for command in &mut commands {
        // What follows an omission can be anything, and a redirection is for the shell.
        let is_argument = |word: &&str| *word != "…" && !word.starts_with('>');
        let words = command.split(' ').take_while(is_argument);
        let words: Vec<&str> = words.map(example_of).collect();
        *command = words.join(" ");
    }
    commands
}

/// Splits a line at each pipe that is not in single quotes.
fn pipeline(line: &str) -> Vec<String> {
    let mut commands: Vec<String> = Vec::new();
    for piece in line.split(" | ") {
        match commands.last_mut() {
            Some(last) if last.matches('\'').count() % 2 == 1 => *last += &format!(" | {piece}"),
            _ => commands.push(piece.to_owned()),
        }
    }
    commands
}

/// Returns a value for a placeholder.
fn example_of(word: &str) -> &str {
    match word {
        "PROTOCOL" => "raft",
        "MODEL" => "register",
        "KIND" => "models",
        "COMMAND" => "check",
        _ => word,
    }
}
