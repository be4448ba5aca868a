//! Reads OCI layouts and the archives of `docker save`, as folders or as tar files.
//!
//! The first have `index.json`, which leads to manifests in `blobs/`. The second have `manifest.json`. Both end at a
//! configuration and a list of layers. An archive is read in place: none of its names becomes a path on this machine.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, Read, Seek, SeekFrom};
use std::path::{Path, PathBuf};

use serde_json::Value;
use tribunal_engine::util::quantity::{counted, size};
use tribunal_report::progress::note;
use tribunal_session::input::compression::{Stream, is_compressed};

use super::layer::{self, Budget, hex, inside};
use super::{CONFIG, ROOT, cannot};
use crate::config::architecture::ARCHITECTURE;
use crate::config::image::texts;
use crate::output::shown;

const INDEX: &str = "index.json";
const MANIFEST: &str = "manifest.json";

const JSON_BYTES_MAX: u64 = 8 << 20;

/// The most indexes within each other, and the most links in a row.
const DEPTH_MAX: usize = 4;

/// The most manifests of one layout.
const MANIFESTS_MAX: usize = 1_000;

/// The annotations with the name of an image.
const NAMES: [&str; 2] = [
    "io.containerd.image.name",
    "org.opencontainers.image.ref.name",
];

/// An image is unpacked without a word if its layers are smaller than this.
const QUIET_BYTES: u64 = 8 << 20;

enum Member {
    /// Its offset and its length.
    File(u64, u64),
    /// Older versions of Docker store a repeated layer as a link.
    Link(PathBuf),
}

enum Files {
    Folder(PathBuf),
    Archive(File, BTreeMap<PathBuf, Member>),
}

/// An image in a store: its tags, and the names of its files.
#[derive(Clone, Debug)]
pub(super) struct Listed {
    pub(super) tags: Vec<String>,
    /// The digests of its manifest and of the indexes above that, as far as the store has them.
    pub(super) digests: Vec<String>,
    /// True if `docker save` wrote it, which may drop the digest that it has in a registry.
    pub(super) is_saved: bool,
    config: String,
    layers: Vec<String>,
}

pub(super) struct Store {
    files: Files,
    pub(super) images: Vec<Listed>,
}

/// Returns whether a folder holds images, and not the files of one.
pub(super) fn is_layout(folder: &Path) -> bool {
    let has = |name: &str| folder.join(name).exists();
    has(INDEX) && (has("oci-layout") || has("blobs")) || has(MANIFEST) && has("repositories")
}

impl Files {
    /// Lists the members of an archive. A compressed one is first copied to a nameless file in the `cache`.
    fn of_archive(path: &Path, cache: &Path, bytes_max: u64) -> io::Result<Self> {
        let (mut file, mut start) = (File::open(path)?, [0; 4]);
        file.read_exact(&mut start)?;
        file.rewind()?;
        if is_compressed(&start) {
            let length = file.metadata()?.len();
            let mut content = Budget::new(bytes_max).limited(Box::new(file), length)?;
            fs::create_dir_all(cache)?;
            file = tempfile::tempfile_in(cache)?;
            io::copy(&mut content, &mut file)?;
            file.rewind()?;
        }

        let mut members = BTreeMap::new();
        for entry in tar::Archive::new(&file).entries_with_seek()? {
            let entry =
                entry.map_err(|_| io::Error::other("it is not a tar archive, or it is damaged"))?;
            let name = entry.path()?;
            let at =
                |error| io::Error::other(format!("`{}`: {error}", shown(&name.to_string_lossy())));
            let name = inside(&name).map_err(at)?;
            let member = match entry.link_name()? {
                Some(link) if entry.header().entry_type().is_hard_link() => {
                    Member::Link(inside(&link).map_err(at)?)
                }
                Some(link) => Member::Link(beside(&name, &link).map_err(at)?),
                None => Member::File(entry.raw_file_position(), entry.size()),
            };
            members.insert(name, member);
        }
        Ok(Self::Archive(file, members))
    }

    /// Returns the content and the length of a file. It must be read before the next is opened.
    fn open(&self, name: &str) -> Result<(Stream, u64), String> {
        let open = || -> io::Result<(Stream, u64)> {
            let name = inside(Path::new(name))?;
            let (mut file, members) = match self {
                Self::Archive(file, members) => (file.try_clone()?, members),
                Self::Folder(folder) => {
                    let path = folder.join(name).canonicalize()?;
                    if !path.starts_with(folder.canonicalize()?) || !path.is_file() {
                        return Err(io::Error::other(
                            "it is a link that leads outside the layout",
                        ));
                    }
                    let file = File::open(path)?;
                    let length = file.metadata()?.len();
                    return Ok((Box::new(file), length));
                }
            };

            let mut member = members.get(&name);
            for _ in 0..DEPTH_MAX {
                if let Some(Member::Link(other)) = member {
                    member = members.get(other);
                }
            }
            let Some(&Member::File(offset, length)) = member else {
                return Err(io::Error::other("the archive has no such file"));
            };
            file.seek(SeekFrom::Start(offset))?;
            Ok((Box::new(file.take(length)), length))
        };
        open().map_err(|error| format!("cannot read `{}`: {error}", shown(name)))
    }

    fn bytes(&self, name: &str) -> Result<Vec<u8>, String> {
        let ((mut stream, length), mut bytes) = (self.open(name)?, Vec::new());
        if length > JSON_BYTES_MAX {
            return Err(format!("`{}` is too large: {}", shown(name), size(length)));
        }
        stream
            .read_to_end(&mut bytes)
            .map_err(cannot("read", Path::new(name)))?;
        Ok(bytes)
    }

    fn json(&self, name: &str) -> Result<Value, String> {
        serde_json::from_slice(&self.bytes(name)?).map_err(cannot("parse", Path::new(name)))
    }

    fn has(&self, name: &str) -> bool {
        match self {
            Self::Folder(folder) => folder.join(name).exists(),
            Self::Archive(_, members) => members.contains_key(Path::new(name)),
        }
    }

    /// Lists the images of an OCI layout that this machine can run.
    fn oci_images(&self) -> Result<Vec<Listed>, String> {
        let (mut images, mut left) = (Vec::new(), vec![(INDEX.to_owned(), Vec::new(), Vec::new())]);
        for _ in 0..MANIFESTS_MAX {
            let Some((name, tags, digests)) = left.pop() else {
                return Ok(images);
            };
            let json = self.json(&name)?;
            let Some(manifests) = json["manifests"]
                .as_array()
                .filter(|_| digests.len() < DEPTH_MAX)
            else {
                let layers = json["layers"].as_array().into_iter().flatten();
                images.push(Listed {
                    tags,
                    digests,
                    is_saved: false,
                    config: blob(&json["config"])?,
                    layers: layers.map(blob).collect::<Result<_, _>>()?,
                });
                continue;
            };

            for manifest in manifests
                .iter()
                .rev()
                .filter(|it| is_for_us(&it["platform"]))
            {
                let own = NAMES
                    .iter()
                    .filter_map(|key| manifest["annotations"][key].as_str());
                let tags = own.map(str::to_owned).chain(tags.iter().cloned());
                let mut digests = digests.clone();
                digests.extend(manifest["digest"].as_str().map(str::to_owned));
                left.push((blob(manifest)?, tags.collect(), digests));
            }
        }
        Err(format!("it has more than {MANIFESTS_MAX} manifests"))
    }

    fn docker_images(&self) -> Result<Vec<Listed>, String> {
        let manifest = self.json(MANIFEST)?;
        // Only newer versions of Docker write an index too.
        let indexed = self.oci_images().unwrap_or_default();
        let digests = |config: &Value| {
            let same = indexed.iter().filter(|it| *config == it.config);
            same.flat_map(|it| it.digests.clone()).collect()
        };
        let images = manifest
            .as_array()
            .into_iter()
            .flatten()
            .map(|image| Listed {
                tags: texts(&image["RepoTags"]),
                digests: digests(&image["Config"]),
                is_saved: true,
                config: image["Config"].as_str().unwrap_or_default().to_owned(),
                layers: texts(&image["Layers"]),
            });
        Ok(images.collect())
    }
}

/// Returns the member of an archive that a symbolic link names.
fn beside(name: &Path, link: &Path) -> io::Result<PathBuf> {
    let outside = || io::Error::other("its link leads outside the archive");
    let folder = name.parent().ok_or_else(outside)?;
    inside(&folder.join(link)).map_err(|_| outside())
}

/// Returns the file that a descriptor refers to.
fn blob(descriptor: &Value) -> Result<String, String> {
    let digest = descriptor["digest"].as_str().unwrap_or_default();
    let is_plain = |text: &str| text.bytes().all(|byte| byte.is_ascii_alphanumeric());
    match digest.split_once(':') {
        Some((method, hash)) if is_plain(method) && is_plain(hash) => {
            Ok(format!("blobs/{method}/{hash}"))
        }
        _ => Err(format!(
            "invalid digest `{}`; expected sha256:HEX",
            shown(digest)
        )),
    }
}

fn is_for_us(platform: &Value) -> bool {
    let is = |key: &str, value| platform[key].as_str().is_none_or(|given| given == value);
    is("os", "linux") && is("architecture", ARCHITECTURE)
}

impl Store {
    pub(super) fn open(path: &Path, cache: &Path, bytes_max: u64) -> Result<Self, String> {
        let files = if path.is_dir() {
            Files::Folder(path.to_owned())
        } else {
            Files::of_archive(path, cache, bytes_max).map_err(cannot("read", path))?
        };

        let images = if files.has(MANIFEST) {
            files.docker_images()
        } else if files.has(INDEX) {
            files.oci_images()
        } else {
            Err(format!(
                "it has neither {INDEX} nor {MANIFEST}; write it with `docker save`, or unpack it if it has the files of a root"
            ))
        };
        let images = images.map_err(|why| format!("{}: {why}", path.display()))?;
        Ok(Self { files, images })
    }

    /// Unpacks an image, unless the cache has it. Returns its folder there, whose name is the image's id.
    pub(super) fn unpack(
        &self,
        image: &Listed,
        name: &str,
        cache: &Path,
        bytes_max: u64,
    ) -> Result<PathBuf, String> {
        let config = self.files.bytes(&image.config)?;
        let folder = cache.join(hex(hmac_sha256::Hash::hash(&config)));
        let json: Value =
            serde_json::from_slice(&config).map_err(cannot("parse", Path::new(&image.config)))?;
        if !is_for_us(&json) {
            let [os, architecture] =
                ["os", "architecture"].map(|key| shown(json[key].as_str().unwrap_or("?")));
            return Err(format!(
                "it is for {os}/{architecture}; build or pull it with `--platform linux/{ARCHITECTURE}`"
            ));
        }
        if folder.exists() {
            return Ok(folder);
        }

        let lengths = image
            .layers
            .iter()
            .map(|layer| Ok(self.files.open(layer)?.1));
        let length = lengths.sum::<Result<u64, String>>()?;
        if length >= QUIET_BYTES {
            let layers = counted(image.layers.len() as u64, "layer");
            note(&format!("unpacking {name} ({layers}, {})", size(length)));
        }

        // Another audit may be unpacking the same image, so the folder gets its name only when it is complete.
        let unwritable = |error| {
            format!(
                "cannot write to {}: {error}; set TRIBUNAL_CACHE to another folder",
                cache.display()
            )
        };
        fs::create_dir_all(cache).map_err(unwritable)?;
        let partial = tempfile::Builder::new()
            .prefix("partial-")
            .tempdir_in(cache)
            .map_err(unwritable)?;
        let root = partial.path().join(ROOT);
        fs::create_dir(&root).map_err(unwritable)?;
        self.apply_layers(image, &texts(&json["rootfs"]["diff_ids"]), &root, bytes_max)?;
        layer::settle_times(&root).map_err(unwritable)?;
        fs::write(partial.path().join(CONFIG), config).map_err(unwritable)?;
        match fs::rename(partial.path(), &folder) {
            Err(error) if !folder.exists() => Err(unwritable(error)),
            _ => Ok(folder),
        }
    }

    /// The configuration has the `digests` of the layers, so its own digest stands for the whole image.
    fn apply_layers(
        &self,
        image: &Listed,
        digests: &[String],
        root: &Path,
        bytes_max: u64,
    ) -> Result<(), String> {
        let mut budget = Budget::new(bytes_max);
        for (index, name) in image.layers.iter().enumerate() {
            let (stream, length) = self.files.open(name)?;
            let refused = |why: String| format!("layer {} is refused: {why}", index + 1);
            let found = layer::apply(root, stream, length, &mut budget);
            let found = format!(
                "sha256:{}",
                found.map_err(|error| refused(error.to_string()))?
            );
            if digests.get(index) != Some(&found) {
                let listed = digests
                    .get(index)
                    .map_or("none".to_owned(), |digest| shown(digest));
                return Err(refused(format!(
                    "its digest is {found}, but rootfs.diff_ids has {listed}; export the image again"
                )));
            }
        }
        if digests.len() > image.layers.len() {
            return Err("some of its layers are missing; export it again".to_owned());
        }
        Ok(())
    }
}
