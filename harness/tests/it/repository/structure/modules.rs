//! Finds dependency cycles between the modules of a crate.
//!
//! Only siblings are compared, and a module includes its descendants. If `server/config/file.rs` names
//! `crate::server::cluster::Node`, then `server::config` depends on `server::cluster`. Imports are followed to
//! the definition, so it makes no difference if `server` re-exports `Node`. Tests do not count.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

/// A path such as `["server", "config"]`.
type Segments = Vec<String>;

/// For each module, the siblings that it uses, with the places where it does so.
pub(crate) type Graph = BTreeMap<String, BTreeMap<String, BTreeSet<String>>>;

/// Returns the `src` folder of each member of a workspace.
pub(crate) fn crates(workspace: &Path) -> Vec<PathBuf> {
    let manifest = fs::read_to_string(workspace.join("Cargo.toml")).unwrap();
    let (_, members) = manifest.split_once("\nmembers = [").unwrap();
    let lines = members.lines().take_while(|line| *line != "]");
    lines
        .filter_map(|line| line.split('"').nth(1))
        .map(|member| workspace.join(member).join("src"))
        .collect()
}

/// Returns the Rust files in a folder, without their tests.
pub(crate) fn sources(folder: &Path) -> Vec<(PathBuf, String)> {
    let parent = ["lib.rs", "mod.rs"]
        .map(|file| fs::read_to_string(folder.join(file)).unwrap_or_default())
        .concat();

    let mut found = Vec::new();
    for entry in fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        let name = path.file_stem().unwrap().to_str().unwrap();
        if name == "tests" || parent.contains(&format!("#[cfg(test)]\nmod {name};")) {
            continue;
        }
        if path.is_dir() {
            found.extend(sources(&path));
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            let text = fs::read_to_string(&path).unwrap();
            let lines = text.lines().take_while(|line| *line != "mod tests {");
            found.push((path, lines.collect::<Vec<_>>().join("\n")));
        }
    }
    found
}

pub(crate) fn is_word_char(letter: char) -> bool {
    letter.is_alphanumeric() || letter == '_'
}

/// Splits code into words, literals, `::` and single characters. Drops line comments.
pub(crate) fn tokens(code: &str) -> Vec<&str> {
    let mut tokens = Vec::new();
    let mut rest = code.trim_start();
    while !rest.is_empty() {
        let (token, after) = rest.split_at(token_length(rest).unwrap_or(rest.len()));
        if !token.starts_with("//") {
            tokens.push(token);
        }
        rest = after.trim_start();
    }
    tokens
}

/// Returns the length of the first token, or `None` if it extends to the end.
fn token_length(code: &str) -> Option<usize> {
    if let Some(raw) = code.trim_start_matches('b').strip_prefix('r')
        && let Some(text) = raw.trim_start_matches('#').strip_prefix('"')
    {
        let end = format!("\"{}", "#".repeat(raw.len() - text.len() - 1));
        return Some(code.len() - text.len() + text.find(&end)? + end.len());
    }

    let mut letters = code.chars();
    match (letters.next()?, letters.next(), letters.next()) {
        ('/', Some('/'), _) => code.find('\n'),
        (':', Some(':'), _) => Some(2),
        (quote @ '"', ..) | (quote @ '\'', Some('\\'), _) | (quote @ '\'', _, Some('\'')) => {
            let mut escaped = false;
            let end = code[1..].find(|letter| {
                let is_end = letter == quote && !escaped;
                escaped = letter == '\\' && !escaped;
                is_end
            });
            Some(end? + 2)
        }
        (first, ..) if is_word_char(first) => code.find(|letter| !is_word_char(letter)),
        (first, ..) => Some(first.len_utf8()),
    }
}

/// Consumes a path or a tree of imports, and returns each path with the name that it binds.
fn parse_paths(tokens: &mut &[&str], mut path: Segments) -> Vec<(String, Segments)> {
    while let [segment, "::", rest @ ..] = *tokens {
        path.push(segment.to_string());
        *tokens = rest;
    }

    match *tokens.split_off_first().unwrap() {
        "{" => {
            let mut paths = Vec::new();
            while tokens[0] != "}" {
                paths.extend(parse_paths(tokens, path.clone()));
                *tokens = tokens.strip_prefix(&[","]).unwrap_or(tokens);
            }
            *tokens = &tokens[1..];
            return paths;
        }
        "self" => {}
        last => path.push(last.to_owned()),
    }

    if let ["as", name, rest @ ..] = *tokens {
        *tokens = rest;
        return vec![(name.to_string(), path)];
    }
    vec![(path[path.len() - 1].clone(), path)]
}

#[derive(Default)]
struct Module {
    definitions: BTreeSet<String>,
    /// The name and path of each import. The name of a glob is `*`.
    imports: Vec<(String, Segments)>,
    /// All paths in the code, including those of imports.
    paths: Vec<Segments>,
}

#[derive(Default)]
struct Crate(BTreeMap<Segments, Module>);

impl Crate {
    /// Consumes the tokens of a module, up to its closing brace or the end of the file.
    fn parse_module(&mut self, name: Segments, tokens: &mut &[&str]) {
        const ITEMS: [&str; 7] = ["const", "enum", "fn", "static", "struct", "trait", "type"];

        let (mut module, mut depth, mut previous) = (Module::default(), 0, "");
        while depth >= 0 && !tokens.is_empty() {
            let token = tokens[0];
            match *tokens {
                ["mod", child, "{", rest @ ..] => {
                    *tokens = rest;
                    self.parse_module([&name[..], &[child.to_string()]].concat(), tokens);
                }
                [_, "::", ..] if token.starts_with(is_word_char) => {
                    let paths = parse_paths(tokens, Vec::new());
                    if previous == "use" && depth == 0 {
                        module.imports.extend(paths.clone());
                    }
                    module.paths.extend(paths.into_iter().map(|(_, path)| path));
                }
                _ => {
                    if depth == 0 && ITEMS.contains(&previous) {
                        module.definitions.insert(token.to_owned());
                    }
                    depth += i32::from(token == "{") - i32::from(token == "}");
                    *tokens = &tokens[1..];
                }
            }
            previous = token;
        }
        self.0.insert(name, module);
    }

    /// Returns the module that a path names, or that defines its item. Follows at most `hops` imports in a row,
    /// because globs may import each other.
    fn resolve(&self, from: &[String], path: &[String], hops: u8) -> Option<Segments> {
        let Some((first, rest)) = path.split_first() else {
            return Some(from.to_vec());
        };
        let child = [from, &path[..1]].concat();
        match first.as_str() {
            "crate" => return self.resolve(&[], rest, hops),
            "super" => return self.resolve(from.split_last()?.1, rest, hops),
            "self" | "*" => return self.resolve(from, rest, hops),
            _ if self.0.contains_key(&child) => {
                // The item may come from a macro.
                return self.resolve(&child, rest, hops).or(Some(child));
            }
            _ => {}
        }

        let module = self.0.get(from)?;
        if module.definitions.contains(first) {
            return Some(from.to_vec());
        }

        let hops = hops.checked_sub(1)?;
        if let Some((_, import)) = module.imports.iter().find(|(name, _)| name == first) {
            return self.resolve(from, &[import, rest].concat(), hops);
        }
        let mut globs = module.imports.iter().filter(|(name, _)| name == "*");
        globs.find_map(|(_, glob)| self.resolve(&self.resolve(from, glob, hops)?, path, hops))
    }
}

/// Returns the dependencies between sibling modules, at every depth of a crate.
pub(crate) fn graph(src: &Path) -> Graph {
    let mut modules = Crate::default();
    for (file, code) in sources(src) {
        let file = file.strip_prefix(src).unwrap().with_extension("");
        let name = file.iter().filter(|part| *part != "mod" && *part != "lib");
        let name = name.map(|part| part.display().to_string()).collect();
        modules.parse_module(name, &mut &tokens(&code)[..]);
    }

    let mut graph = Graph::new();
    for (user, module) in &modules.0 {
        for path in &module.paths {
            if let Some(used) = modules.resolve(user, path, 5)
                && let Some(depth) = user.iter().zip(&used).position(|(one, other)| one != other)
            {
                let edges = graph.entry(user[..=depth].join("::")).or_default();
                let places = edges.entry(used[..=depth].join("::")).or_default();
                places.insert(format!(
                    "{} in {}",
                    path.join("::"),
                    user[depth..].join("::")
                ));
            }
        }
    }
    graph
}

/// Returns each largest group of modules that all depend on each other.
pub(crate) fn cycles(graph: &Graph) -> BTreeSet<Vec<&str>> {
    let mut reachable = BTreeMap::new();
    for start in graph.keys().map(String::as_str) {
        let (mut seen, mut next) = (BTreeSet::new(), vec![start]);
        while let Some(module) = next.pop() {
            let used = graph.get(module).into_iter().flat_map(BTreeMap::keys);
            next.extend(used.map(String::as_str).filter(|used| seen.insert(*used)));
        }
        reachable.insert(start, seen);
    }

    let groups = reachable.iter().map(|(start, seen)| {
        let leads_back = |other: &&str| {
            reachable
                .get(other)
                .is_some_and(|seen| seen.contains(start))
        };
        seen.iter().copied().filter(leads_back).collect::<Vec<_>>()
    });
    groups.filter(|group| !group.is_empty()).collect()
}

/// Lists the edges of a cycle, each with its first few places.
pub(crate) fn describe(graph: &Graph, cycle: &[&str]) -> String {
    let mut text = format!("{}\n", cycle.join(", "));
    for user in cycle {
        for (used, places) in &graph[*user] {
            if cycle.contains(&used.as_str()) {
                let first: Vec<_> = places.iter().take(4).map(String::as_str).collect();
                text += &format!(
                    "  {user} -> {used} ({}): {}\n",
                    places.len(),
                    first.join(", ")
                );
            }
        }
    }
    text
}
