//! Rules about the source of the crates in `harness/`.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

/// For each module, the modules that it uses.
type Graph = BTreeMap<String, BTreeSet<String>>;

/// Returns the `src` folder of each crate in `harness/`.
fn crates() -> Vec<PathBuf> {
    let harness = Path::new(env!("CARGO_MANIFEST_DIR"));
    let names = ["", "audit", "engine", "report", "simulator", "virtual-time"];
    names.map(|name| harness.join(name).join("src")).into()
}

/// Returns the Rust files in a folder, without comments and tests.
fn sources(folder: &Path) -> Vec<(PathBuf, String)> {
    let mut found = Vec::new();
    for entry in fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        if path.file_stem().unwrap() == "tests" {
            continue;
        }
        if path.is_dir() {
            found.extend(sources(&path));
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            let text = fs::read_to_string(&path).unwrap();
            let lines = text.lines().take_while(|line| *line != "mod tests {");
            let code = lines.filter(|line| !line.trim_start().starts_with("//"));
            found.push((path, code.collect::<Vec<_>>().join("\n")));
        }
    }
    found
}

fn words(text: &str) -> impl Iterator<Item = &str> {
    let words = text.split(|letter: char| !letter.is_alphanumeric() && letter != '_');
    words.filter(|word| !word.is_empty())
}

/// Returns the first names of the paths at the start of a text: `a` and `c` for `{a::b, c::{d, e}}`.
fn first_names(text: &str) -> Vec<&str> {
    let Some(list) = text.strip_prefix('{') else {
        return words(text).take(1).collect();
    };

    let (mut depth, mut names) = (0, first_names(list));
    for (index, letter) in list.char_indices() {
        match letter {
            '}' if depth == 0 => break,
            '}' => depth -= 1,
            '{' => depth += 1,
            ',' if depth == 0 && !list[index + 1..].trim_start().starts_with('}') => {
                names.extend(words(&list[index..]).next());
            }
            _ => {}
        }
    }
    names
}

/// Returns the graph of a crate's top-level modules, except `compat`.
fn module_graph(src: &Path) -> Graph {
    // `crate::Draw` is a use of `draw` if the root has `pub use draw::Draw`.
    let root = fs::read_to_string(src.join("lib.rs")).unwrap();
    let mut origins = BTreeMap::new();
    for export in root.split("\npub").filter_map(|item| item.split_once(';')) {
        let mut names = words(export.0).filter(|word| !["crate", "self"].contains(word));
        if let (Some("use"), Some(module)) = (names.next(), names.next()) {
            let items = names.filter(|name| !src.join(name).is_dir());
            let items = items.filter(|name| !src.join(name).with_extension("rs").exists());
            origins.extend(items.map(|item| (item, module)));
        }
    }

    let mut graph = Graph::new();
    for (path, code) in sources(src) {
        let path = path.strip_prefix(src).unwrap().with_extension("");
        let modules: Vec<_> = path.iter().filter(|part| *part != "mod").collect();
        let used = graph.entry(modules[0].display().to_string()).or_default();

        for prefix in ["crate::".to_owned(), "super::".repeat(modules.len())] {
            for name in code.split(&prefix).skip(1).flat_map(first_names) {
                used.insert(origins.get(name).unwrap_or(&name).to_string());
            }
        }
    }
    graph.remove("compat");
    graph
}

/// Returns each largest group of modules that all depend on each other.
fn cycles(graph: &Graph) -> BTreeSet<Vec<&String>> {
    let reaches = |from: &String, to: &String| {
        let (mut seen, mut next) = (BTreeSet::new(), vec![from]);
        while let Some(module) = next.pop() {
            let used = graph.get(module).into_iter().flatten();
            next.extend(used.filter(|used| seen.insert(*used)));
        }
        seen.contains(to)
    };
    let cycle_of = |one| {
        let others = graph.keys();
        others
            .filter(|other| reaches(one, other) && reaches(other, one))
            .collect()
    };
    graph.keys().map(cycle_of).collect()
}

#[test]
fn a_cycle_is_found() {
    let src = tempfile::tempdir().unwrap();
    for (file, code) in [
        ("lib.rs", "mod a;\npub use a::Thing;"),
        ("a.rs", "use crate::{leaf::{x, y}, b::z};"),
        ("b.rs", "use super::c;"),
        ("c.rs", "fn f(thing: crate::Thing) {}"),
        ("leaf.rs", "// crate::a\nmod tests {\nuse crate::a;\n}"),
    ] {
        fs::write(src.path().join(file), code).unwrap();
    }

    let graph = module_graph(src.path());
    assert_eq!(cycles(&graph).last().unwrap(), &["a", "b", "c"]);
}

#[test]
fn no_cycle_has_more_than_three_modules() {
    let mut found = Vec::new();
    for src in crates() {
        let graph = module_graph(&src);
        let large = cycles(&graph).into_iter().filter(|cycle| cycle.len() > 3);
        found.extend(large.map(|cycle| format!("{}: {cycle:?}", src.display())));
    }
    assert!(found.is_empty(), "{found:#?}");
}

/// Returns the text of all string literals.
fn literals(code: &str) -> String {
    let escapes = [r"\\", "'\"'", "\\\"", r"\n"].iter();
    let code = escapes.fold(code.to_owned(), |code, escape| code.replace(escape, " "));
    let literals: Vec<_> = code.split('"').skip(1).step_by(2).collect();
    literals.join(" ")
}

#[test]
fn the_verdict_words_are_in_one_file() {
    let sources = crates().into_iter().flat_map(|src| sources(&src));
    let is_verdict = |word: &str| ["VALID", "INVALID", "UNKNOWN"].contains(&word);
    let files = sources.filter(|(_, code)| words(&literals(code)).any(is_verdict));
    let files: Vec<_> = files.map(|(path, _)| path).collect();
    assert_eq!(files.len(), 1, "{files:#?}");
}
