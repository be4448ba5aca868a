//! Follows `include` and `extends`, and merges the files into one tree.
//!
//! Lines are counted through all files. For example, the first file has 20 lines, so the first line of the next has the
//! position 21. A position thereby also tells the folder at which a relative path begins.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use super::service::{Read, only_known, text};
use super::variables::Variables;
use super::yaml::{self, MergeTag, Value, Yaml};
use super::{OURS, plain};

/// The most files that are read, and the longest chain of `include` or `extends`.
const FILES_MAX: usize = 256;
const DEPTH_MAX: usize = 16;

/// The keys whose lists replace earlier ones, and those whose lists are short for mappings.
const REPLACED: [&str; 3] = ["command", "entrypoint", "test"];
const MAPPINGS: [&str; 4] = ["depends_on", "environment", "extra_hosts", "networks"];

pub(super) struct File {
    /// The position of its first line.
    pub(super) start: usize,
    pub(super) path: PathBuf,
    /// The folder at which its relative paths begin.
    pub(super) folder: PathBuf,
    /// The variables of its own `.env`, and of those of the files that include it.
    pub(super) defaults: BTreeMap<String, String>,
}

#[derive(Default)]
pub(super) struct Files {
    pub(super) all: Vec<File>,
    pub(super) lines: usize,
}

fn folder_of(path: &Path) -> &Path {
    path.parent().unwrap_or(path)
}

impl Files {
    /// Returns the file that a node was written in.
    pub(super) fn of(&self, yaml: &Yaml) -> &File {
        &self.all[self.all.partition_point(|it| it.start <= yaml.place) - 1]
    }

    /// Returns the path that a scalar names.
    pub(super) fn path(&self, yaml: &Yaml, key: &str) -> Read<PathBuf> {
        Ok(self
            .of(yaml)
            .folder
            .join(yaml.text(key)?)
            .components()
            .collect())
    }

    pub(super) fn parse(&mut self, text: &str, path: &Path, folder: &Path) -> Read<Yaml> {
        let start = self.lines;
        self.lines += text.lines().count() + 1;
        self.all.push(File {
            start,
            path: path.to_owned(),
            folder: folder.to_owned(),
            defaults: BTreeMap::new(),
        });
        tribunal_engine::util::secrets::note_file(text);
        yaml::parse(&plain(text), start)
    }

    /// Interpolates the file that was parsed last.
    pub(super) fn fill(&mut self, top: &mut Yaml, variables: &mut Variables) -> Read<()> {
        if let Some(file) = self.all.last_mut() {
            file.defaults.clone_from(&variables.defaults);
        }
        if let Value::Map(entries) = &mut top.value {
            // Other extensions only hold anchors, which were copied.
            entries.retain(|(key, _)| key == OURS || !key.starts_with("x-"));
        }
        variables.fill(top)
    }

    /// Reads the file that a scalar names.
    fn open(
        &mut self,
        name: &Yaml,
        folder: Option<&Path>,
        variables: &mut Variables,
    ) -> Read<Yaml> {
        if self.all.len() >= FILES_MAX {
            return Err(name.wrong(format!(
                "more than {FILES_MAX} files are included; merge some"
            )));
        }
        let path = self.path(name, "path")?;
        let text = variables
            .sources
            .read(&path)
            .map_err(|error| name.wrong(format!("cannot read {}: {error}", path.display())))?;
        let mut top = self.parse(&text, &path, folder.unwrap_or(folder_of(&path)))?;
        self.fill(&mut top, variables)?;
        Ok(top)
    }

    /// Replaces `extends` and `include` by what they refer to.
    pub(super) fn resolve(
        &mut self,
        top: &mut Yaml,
        variables: &mut Variables,
        depth: usize,
    ) -> Read<()> {
        let written = top.clone();
        if let Some(Yaml {
            value: Value::Map(services),
            ..
        }) = top.get_mut("services")
        {
            for (_, service) in services {
                self.extend(service, &written, variables, 0)?;
            }
        }

        for entry in top.remove("include").unwrap_or_default().items() {
            if depth == DEPTH_MAX {
                return Err(entry
                    .wrong("`include` forms a cycle, or is nested too deeply; remove this entry"));
            }
            let outer = variables.defaults.clone();
            let mut included = self.include(entry, variables, depth + 1)?;
            variables.defaults = outer;

            self.drop_repeated(&mut included, top)?;
            if let Some(ours) = included.get(OURS)
                && self.of(ours).folder != self.all[0].folder
            {
                return Err(ours.wrong(format!(
                    "`{OURS}` cannot be included from another folder; move it to the main file"
                )));
            }
            merge(&mut included, std::mem::take(top), "")?;
            *top = included;
        }
        Ok(())
    }

    /// Removes the services that were included before. Fails if another service has the same name.
    fn drop_repeated(&self, included: &mut Yaml, top: &Yaml) -> Read<()> {
        let Some((new, known)) = included.get_mut("services").zip(top.get("services")) else {
            return Ok(());
        };
        let origin = |yaml: &Yaml| fs::canonicalize(&self.of(yaml).path).ok();
        for (name, service) in known.entries("services")? {
            if let Some(other) = new.remove(name)
                && (origin(&other) != origin(service) || other != *service)
            {
                let path = self.of(&other).path.display();
                return Err(service.wrong(format!(
                    "the service `{name}` is also defined in {path}; rename one, or use `extends`"
                )));
            }
        }
        Ok(())
    }

    /// Reads an entry of `include`. Its later paths override the first.
    fn include(&mut self, entry: &Yaml, variables: &mut Variables, depth: usize) -> Read<Yaml> {
        if let Value::Map(_) = entry.value {
            only_known(entry, "include", &["env_file", "path", "project_directory"])?;
        }
        let names = entry.get("path").unwrap_or(entry).items();
        let folder = match entry.get("project_directory") {
            Some(folder) => self.path(folder, "project_directory")?,
            None => folder_of(&self.path(names.first().unwrap_or(entry), "path")?).to_owned(),
        };

        let given = entry["env_file"]
            .items()
            .iter()
            .map(|it| self.path(it, "env_file"));
        let mut paths = given.collect::<Read<Vec<_>>>()?;
        if paths.is_empty() {
            paths.extend(Some(folder.join(".env")).filter(|it| variables.sources.is_file(it)));
        }
        variables
            .add_defaults(&paths)
            .map_err(|why| entry.wrong(why))?;

        let mut merged = Yaml::default();
        for name in names {
            let mut top = self.open(name, Some(&folder), variables)?;
            self.resolve(&mut top, variables, depth)?;
            merge(&mut merged, top, "")?;
        }
        Ok(merged)
    }

    /// Completes a service of the file `top` with the one that it extends.
    fn extend(
        &mut self,
        service: &mut Yaml,
        top: &Yaml,
        variables: &mut Variables,
        depth: usize,
    ) -> Read<()> {
        let Some(extends) = service.remove("extends") else {
            return Ok(());
        };
        if depth == DEPTH_MAX {
            return Err(
                extends.wrong("`extends` forms a cycle, or is nested too deeply; remove it here")
            );
        }
        if let Value::Map(_) = extends.value {
            only_known(&extends, "extends", &["file", "service"])?;
        }

        let name = text(&extends, "service")?
            .map_or_else(|| extends.text("extends").map(str::to_owned), Ok)?;
        let other = extends
            .get("file")
            .map(|file| self.open(file, None, variables))
            .transpose()?;
        let top = other.as_ref().unwrap_or(top);
        let base = top.get("services").and_then(|it| it.get(&name)).cloned();
        let mut base =
            base.ok_or_else(|| extends.wrong(format!("there is no service `{name}` to extend")))?;

        self.extend(&mut base, top, variables, depth + 1)?;
        merge(&mut base, std::mem::take(service), "")?;
        *service = base;
        Ok(())
    }
}

/// Turns a list such as `[A=1, B]` into a mapping.
fn as_mapping(yaml: &mut Yaml, key: &str) -> Read<()> {
    if let Value::List(_) = yaml.value {
        let separators: &[char] = if key == "extra_hosts" {
            &['=', ':']
        } else {
            &['=']
        };
        let mut entries = yaml.named(key)?;
        for (line, entry) in &mut entries {
            if let Some((name, text)) = line.split_once(separators) {
                entry.value = Value::Scalar(text.to_owned(), false);
                line.truncate(name.len());
            }
        }
        yaml.value = Value::Map(entries);
    }
    Ok(())
}

/// Overrides the value of a key: mappings are merged, most lists are joined, and everything else is replaced.
/// So is a value with a tag.
fn merge(base: &mut Yaml, mut new: Yaml, key: &str) -> Read<()> {
    if new.tag.is_some() || base.tag == Some(MergeTag::Reset) {
        *base = new;
        return Ok(());
    }

    for yaml in [&mut *base, &mut new] {
        if MAPPINGS.contains(&key) {
            as_mapping(yaml, key)?;
        } else if ["dns_search", "env_file", "tmpfs"].contains(&key) {
            yaml.value = Value::List(yaml.items().to_vec());
        }
    }

    base.place = new.place;
    match (&mut base.value, new.value) {
        (Value::Map(entries), Value::Map(more)) => {
            for (name, value) in more {
                match entries.iter_mut().rfind(|it| it.0 == name) {
                    Some((_, old)) if [OURS, "environment"].contains(&key) => *old = value,
                    Some((_, old)) => merge(old, value, &name)?,
                    None => entries.push((name, value)),
                }
            }
        }
        (Value::List(items), Value::List(more)) if !REPLACED.contains(&key) => items.extend(more),
        (Value::Map(_) | Value::List(_), Value::Null) if !REPLACED.contains(&key) => {}
        (old, value) => *old = value,
    }
    Ok(())
}
