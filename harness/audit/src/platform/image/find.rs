//! Finds the source of an image, and has it unpacked.
//!
//! For example, `etcd:3.5` is looked for among the paths that the user gave for names, then among the tags of the
//! archives in `images/`, and last in a local docker or podman. Nothing is pulled.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use tribunal_report::progress::note;

use super::store::{Listed, Store, is_layout};
use super::{BYTES_MAX, cannot};
use crate::config::architecture::ARCHITECTURE;
use crate::output::{near, shown};

/// The folder and the archive beside the subject file in which named images are looked for.
const USUAL_PLACES: [&str; 2] = ["images", "images.tar"];

const ENGINES: [&str; 2] = ["docker", "podman"];

const ARCHIVES: [&str; 4] = [".tar", ".tar.gz", ".tgz", ".tar.zst"];

/// The path of an image, unless an engine has it, and its folder in the cache, unless it is a plain directory.
type Found = (Option<PathBuf>, Option<PathBuf>);

#[derive(Default)]
pub(crate) struct Finder {
    /// The folder of the subject file.
    pub(super) here: PathBuf,
    cache: PathBuf,
    /// The paths for certain names. A later one takes precedence.
    pub(crate) named: Vec<(String, PathBuf)>,
    /// Archives, layouts, and folders of them.
    pub(crate) places: Vec<PathBuf>,
    /// The names of the images that a Compose file builds.
    pub(super) built: Vec<String>,
    pub(crate) bytes_max: u64,
    stores: Vec<(PathBuf, Store)>,
    /// The references that were found so far.
    found: Vec<(String, Found, Match)>,
}

/// The certainty that an image is the one that a reference names.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Match {
    Exact,
    /// Its name fits, but its tag or its digest is not recorded.
    Guess,
}

fn digest(name: &str) -> Option<&str> {
    Some(name.split_once('@')?.1)
}

/// Returns whether two references are spellings of one. A digest makes the tag irrelevant.
fn is_same(one: &str, other: &str) -> bool {
    digest(one) == digest(other) && (digest(one).is_some() || normal(one) == normal(other))
}

/// Returns a name without the default registry, and with its tag. A digest is no tag.
fn normal(name: &str) -> String {
    let mut name = name.split('@').next().unwrap_or(name);
    for prefix in ["docker.io/", "index.docker.io/", "localhost/", "library/"] {
        name = name.strip_prefix(prefix).unwrap_or(name);
    }
    let has_tag = name
        .rsplit('/')
        .next()
        .is_some_and(|last| last.contains(':'));
    if has_tag {
        name.to_owned()
    } else {
        format!("{name}:latest")
    }
}

/// Returns the last part of a name and its tag: `etcd` and `3.5` for `quay.io/coreos/etcd:3.5`.
fn short(name: &str) -> (String, String) {
    let normal = normal(name);
    let last = normal.rsplit('/').next().unwrap_or_default();
    let (name, tag) = last.split_once(':').unwrap_or_default();
    (name.to_owned(), tag.to_owned())
}

/// Returns the name of an archive without its extension, or that of a folder.
fn stem(path: &Path) -> Option<&str> {
    let name = path.file_name()?.to_str()?;
    let of_archive = ARCHIVES.iter().find_map(|end| name.strip_suffix(end));
    of_archive.or(path.is_dir().then_some(name))
}

fn is_path(reference: &str) -> bool {
    reference.starts_with(['.', '/']) || ARCHIVES.iter().any(|end| reference.ends_with(end))
}

fn is_root(path: &Path) -> bool {
    path.is_dir() && !is_layout(path)
}

impl Listed {
    /// Compares this image with a name. Layouts often record only a tag, and their `stem` says the rest.
    fn matches(&self, name: &str, stem: Option<&str>) -> Option<Match> {
        let has_digest = self.digests.iter().any(|own| Some(&**own) == digest(name));
        if has_digest || self.tags.iter().any(|own| is_same(own, name)) {
            return Some(Match::Exact);
        }
        if digest(name).is_some() && !self.is_saved {
            return None;
        }

        let (short, tag) = short(name);
        let has_only_tag = self.tags.is_empty() || self.tags.contains(&tag);
        let fits = self.tags.iter().any(|own| is_same(own, &normal(name)))
            || has_only_tag && stem == Some(&short);
        fits.then_some(Match::Guess)
    }
}

/// Returns the image that fits a name best, of those at `path`.
fn best<'a>(images: &'a [Listed], name: &str, path: &Path) -> Option<(&'a Listed, Match)> {
    let fitting = images
        .iter()
        .filter_map(|it| Some((it, it.matches(name, stem(path))?)));
    fitting.min_by_key(|it| it.1 == Match::Guess)
}

impl Finder {
    pub(crate) fn new(here: &Path, cache: PathBuf) -> Self {
        Self {
            here: here.to_owned(),
            cache,
            bytes_max: BYTES_MAX,
            ..Self::default()
        }
    }

    /// Finds an image by its path or name, and unpacks it.
    pub(super) fn find(&mut self, reference: &str) -> Result<Found, String> {
        let (found, certainty) = self.search(reference)?;
        if is_path(reference) {
            return Ok(found);
        }

        for (other, its, its_certainty) in &self.found {
            let is_guess = [certainty, *its_certainty].contains(&Match::Guess);
            let differs =
                short(other).1 != short(reference).1 || digest(other) != digest(reference);
            if *its == found && is_guess && differs {
                return Err(format!(
                    "it would get the same files as `{other}`, because its source does not record which of the two it is; give the path of each, as in `--image {reference}=PATH`"
                ));
            }
        }

        if certainty == Match::Guess && digest(reference).is_some() {
            note(&format!(
                "warning: `{reference}` was found by its name, and its digest is not verified"
            ));
        }
        self.found
            .push((reference.to_owned(), found.clone(), certainty));
        Ok(found)
    }

    fn search(&mut self, reference: &str) -> Result<(Found, Match), String> {
        for (name, certainty) in [
            (reference, Match::Exact),
            (&normal(reference), Match::Guess),
        ] {
            if let Some((_, path)) = self.named.iter().rfind(|it| is_same(&it.0, name)) {
                return Ok((self.at(path.clone(), reference)?, certainty));
            }
        }
        let path: PathBuf = self.here.join(reference).components().collect();

        if is_path(reference) || is_layout(&path) {
            return Ok((self.at(path, reference)?, Match::Exact));
        }

        let mut guess = None;
        for path in self.candidates()? {
            let certainty = if is_root(&path) {
                (stem(&path) == Some(&short(reference).0)).then_some(Match::Guess)
            } else {
                best(&self.store(&path)?.images, reference, &path).map(|it| it.1)
            };
            match certainty {
                Some(Match::Exact) => return Ok((self.at(path, reference)?, Match::Exact)),
                Some(Match::Guess) => guess = guess.or(Some(path)),
                None => {}
            }
        }
        if let Some(path) = guess {
            return Ok((self.at(path, reference)?, Match::Guess));
        }

        for engine in ENGINES {
            if let Some(folder) = self.in_engine(engine, reference)? {
                return Ok(((None, Some(folder)), Match::Exact));
            }
        }
        Err(self.not_found(reference))
    }

    fn not_found(&self, name: &str) -> String {
        let folder = near(&self.here.join(USUAL_PLACES[0]));
        let file = format!("{folder}/{}.tar", short(name).0);
        let get_it = if self.built.iter().any(|it| it == name) {
            "Run `docker compose build` first. On another machine, export it"
        } else {
            "Pull or build it, and export it"
        };
        format!(
            "it is neither in {folder}/ nor in a local docker or podman, and Tribunal neither pulls nor builds images.\n\
             {get_it} with one of:\n    \
             docker save -o {file} {name}\n    \
             skopeo copy docker://{name} docker-archive:{file}:{name}\n\
             Or name an archive, an OCI layout or a directory: --image {name}=PATH"
        )
    }

    /// Lists the archives, layouts and directories in which a name is looked for.
    fn candidates(&self) -> Result<Vec<PathBuf>, String> {
        let usual = USUAL_PLACES.iter().map(|name| self.here.join(name));
        let mut found = Vec::new();
        for place in self
            .places
            .iter()
            .cloned()
            .chain(usual.filter(|it| it.exists()))
        {
            if !is_root(&place) {
                found.push(place);
                continue;
            }
            let entries = fs::read_dir(&place).map_err(cannot("read", &place))?;
            let mut paths: Vec<_> = entries.flatten().map(|entry| entry.path()).collect();
            paths.retain(|path| stem(path).is_some());
            paths.sort();
            found.extend(paths);
        }
        Ok(found)
    }

    fn store(&mut self, path: &Path) -> Result<&Store, String> {
        let index = self.stores.iter().position(|it| it.0 == path);
        if index.is_none() {
            let store = Store::open(path, &self.cache, self.bytes_max)?;
            self.stores.push((path.to_owned(), store));
        }
        Ok(&self.stores[index.unwrap_or(self.stores.len() - 1)].1)
    }

    /// Unpacks the image at a path. If there are several, the name chooses one.
    fn at(&mut self, path: PathBuf, name: &str) -> Result<Found, String> {
        if is_root(&path) {
            return Ok((Some(path), None));
        }

        let (cache, bytes_max) = (self.cache.clone(), self.bytes_max);
        let store = self.store(&path)?;
        let named = best(&store.images, name, &path).map(|it| it.0);
        let image = match (named, &*store.images) {
            (Some(image), _) | (None, [image]) => image,
            (None, []) => {
                return Err(format!(
                    "{} has no image for linux/{ARCHITECTURE}",
                    near(&path)
                ));
            }
            (None, images) => {
                let tags: Vec<_> = images
                    .iter()
                    .filter_map(|it| it.tags.first().cloned())
                    .collect();
                let (path, tags) = (near(&path), shown(&tags.join(", ")));
                return Err(format!(
                    "{path} has several images ({tags}); name one of them, and pass `--image {path}`"
                ));
            }
        };
        let folder = store.unpack(image, name, &cache, bytes_max)?;
        Ok((Some(path), Some(folder)))
    }

    /// Exports an image from an engine. Returns `None` if the engine is not installed, does not run, or lacks the image.
    fn in_engine(&mut self, engine: &str, name: &str) -> Result<Option<PathBuf>, String> {
        let run = |arguments: &[&str]| {
            Command::new(engine)
                .args(arguments)
                .stdin(Stdio::null())
                .output()
        };
        if name.starts_with('-') {
            return Ok(None);
        }
        let inspected = run(&["image", "inspect", "--format", "{{.Id}}", name]);
        let Some(inspected) = inspected.ok().filter(|it| it.status.success()) else {
            return Ok(None);
        };

        // The engine's id may be the digest of a manifest, so a link leads from it to the folder.
        let id = String::from_utf8_lossy(&inspected.stdout)
            .replace(|letter: char| !letter.is_ascii_alphanumeric(), "");
        let link = self.cache.join(format!("{engine}-{id}"));
        if let Some(folder) = fs::read_link(&link).ok().filter(|folder| folder.exists()) {
            return Ok(Some(folder));
        }

        note(&format!("exporting {name} from {engine}"));
        fs::create_dir_all(&self.cache).map_err(cannot("create", &self.cache))?;
        let scratch = tempfile::tempdir_in(&self.cache).map_err(cannot("write to", &self.cache))?;
        let archive = scratch.path().join("image.tar");
        let saved = run(&["save", "-o", &archive.to_string_lossy(), name])
            .map_err(cannot("run", Path::new(engine)))?;
        if !saved.status.success() {
            return Err(format!(
                "`{engine} save` failed: {}",
                shown(&String::from_utf8_lossy(&saved.stderr))
            ));
        }

        let (_, folder) = self.at(archive, name)?;
        self.stores.pop();
        if let Some(folder) = folder.as_ref().filter(|_| !id.is_empty()) {
            // Without the link, the image is exported again next time.
            let _ = tribunal_histories::file::link(folder.as_ref(), &link);
        }
        Ok(folder)
    }
}
