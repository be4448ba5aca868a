//! The files behind volumes. Each source is mounted once, as a *store*, and containers get views of it.
//!
//! For example, n1 mounts `./state` and n2 mounts `./state/app`. There is one store, for `./state`, and n2 sees a
//! folder in it. If n1 only reads, `./state/app` has a store on the disk of n2, which n1 also sees at `app`.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use tribunal_histories::NodeId;
use tribunal_virtual_time::containers::{self, Mount, resolve};
use tribunal_virtual_time::{FOLDER, PRIVATE};

use super::{Builder, Container, ROOTS, SHARED_VOLUMES, bind, create_place, created};
use crate::config::group::container::{ContainerSpec, Volume, VolumeSource};
use crate::config::settings::Settings;

/// The most characters of a path that appear in the name of its store.
const NAME_MAX: usize = 48;

/// A source, and also the node and the target if each use of that source has its own files.
type Key<'a> = (&'a VolumeSource, Option<(NodeId, &'a Path)>);

struct Store<'a> {
    key: Key<'a>,
    /// The name of its folder, which no other store of its owner has.
    name: String,
    uses: Vec<(NodeId, &'a ContainerSpec, &'a Volume)>,
}

impl Store<'_> {
    fn is_written(&self) -> bool {
        self.uses.iter().any(|it| !it.2.is_read_only)
    }

    /// Returns the node whose disk holds it, unless it is shared or never changes.
    fn owner(&self) -> Option<NodeId> {
        let first = self.uses[0].0;
        (self.is_written() && self.uses.iter().all(|it| it.0 == first)).then_some(first)
    }

    /// Returns its path below the folder of the run.
    fn path(&self) -> PathBuf {
        let owner = self
            .owner()
            .map(|node| node.to_string())
            .unwrap_or_default();
        Path::new(&owner).join(SHARED_VOLUMES).join(&self.name)
    }

    /// Returns the folder with its first files. A volume gets those of the first image that has any at its target.
    fn lower(&self) -> Vec<PathBuf> {
        let has_files =
            |folder: &PathBuf| fs::read_dir(folder).is_ok_and(|mut it| it.next().is_some());
        let copied = self.uses.iter().filter(|it| it.2.copies);
        let mut copied =
            copied.filter_map(|(_, spec, volume)| resolve(&spec.root, &volume.target).ok());
        Vec::from_iter(match self.key.0 {
            VolumeSource::Host(path) => Some(path.clone()).filter(has_files),
            _ => copied.find(has_files),
        })
    }
}

/// Returns where one path of this machine lies within another.
fn within<'a>(inner: &'a VolumeSource, outer: &VolumeSource) -> Option<&'a Path> {
    match (inner, outer) {
        (VolumeSource::Host(inner), VolumeSource::Host(outer)) => inner.strip_prefix(outer).ok(),
        _ => None,
    }
}

/// Returns the stores of all nodes.
fn stores(settings: &Settings) -> Vec<Store<'_>> {
    let mut uses = Vec::new();
    for node in NodeId::all(settings.nodes) {
        for spec in settings
            .group_of(node)
            .versions()
            .flat_map(|it| &it.container)
        {
            let stored = spec
                .volumes
                .iter()
                .filter(|it| it.source != VolumeSource::Memory);
            uses.extend(stored.map(|volume| (node, spec, volume)));
        }
    }

    let mut stores: Vec<Store<'_>> = Vec::new();
    for &(node, spec, volume) in &uses {
        let written = uses
            .iter()
            .filter(|it| !it.2.is_read_only)
            .map(|it| &it.2.source);

        let outermost = written.fold(&volume.source, |inner, outer| {
            within(inner, outer).map_or(inner, |_| outer)
        });
        let key = (
            outermost,
            (volume.source == VolumeSource::Anonymous).then_some((node, &*volume.target)),
        );
        match stores.iter_mut().find(|it| it.key == key) {
            Some(store) => store.uses.push((node, spec, volume)),
            None => stores.push(Store {
                key,
                name: String::new(),
                uses: vec![(node, spec, volume)],
            }),
        }
    }

    for index in 0..stores.len() {
        let (earlier, [store, ..]) = stores.split_at_mut(index) else {
            break;
        };
        let path = match (store.owner(), store.key.0) {
            (None, VolumeSource::Named(name)) => PathBuf::from(name),
            (None, VolumeSource::Host(path)) => {
                Path::new("bind").join(path.file_name().unwrap_or_default())
            }
            _ => store.uses[0].2.target.clone(),
        };
        let flat = path
            .to_string_lossy()
            .trim_start_matches('/')
            .replace(['/', '.'], "-");
        store.name = flat.chars().take(NAME_MAX).collect();
        if earlier
            .iter()
            .any(|it| it.name == store.name && it.owner() == store.owner())
        {
            store.name += &format!(".{index}");
        }
    }
    stores
}

impl Settings {
    /// Returns whether a node can write to a volume that another node has too.
    pub(crate) fn writes_shared_volume(&self, node: NodeId) -> bool {
        let shared = stores(self).into_iter().filter(|it| it.owner().is_none());
        shared
            .flat_map(|it| it.uses)
            .any(|it| it.0 == node && !it.2.is_read_only)
    }
}

/// Returns the place at which the stores below a path of the run's folder are mounted.
pub(super) fn mounted(path: impl AsRef<Path>) -> PathBuf {
    Path::new(ROOTS).join("stores").join(path)
}

impl Builder<'_> {
    /// Returns the mounts for the node's volumes, each after those that contain it.
    pub(super) fn volumes(&self, container: &mut Container) -> io::Result<Vec<(PathBuf, Mount)>> {
        let stores = stores(self.settings);
        let mut mounts = Vec::new();
        for (index, volume) in self.spec.volumes.iter().enumerate() {
            let has_it = |store: &&Store<'_>| {
                store
                    .uses
                    .iter()
                    .any(|it| it.0 == self.node && it.2 == volume)
            };
            // A volume in memory has no store.
            let Some(store) = stores.iter().find(has_it) else {
                let folder = created(self.memory().join(format!("tmpfs-{index}")))?;
                mounts.push((volume.target.clone(), bind(&folder, volume.is_read_only)));
                container.volatile.push(folder);
                continue;
            };

            let mut source = self.mount_store(store)?;
            let part = within(&volume.source, store.key.0).unwrap_or(&volume.subpath);
            if store.owner().is_some() && source.is_dir() {
                container
                    .uppers
                    .push((self.folder.join(store.path()), store.lower()));
                container
                    .shown
                    .push(self.folder.join(store.path()).join(part));
            }
            source.extend(part);
            create_place(&source, false)?;
            mounts.push((volume.target.clone(), bind(&source, volume.is_read_only)));

            for inner in &stores {
                if inner.is_written()
                    && inner.key != store.key
                    && let Some(rest) = within(inner.key.0, &volume.source)
                {
                    create_place(&source.join(rest), false)?;
                    mounts.push((
                        volume.target.join(rest),
                        bind(&self.mount_store(inner)?, true),
                    ));
                }
            }
        }
        Ok(mounts)
    }

    /// Mounts a store, unless an earlier container has. Returns its file or folder.
    fn mount_store(&self, store: &Store<'_>) -> io::Result<PathBuf> {
        let (changes, at) = (self.folder.join(store.path()), mounted(store.path()));
        match store.key.0 {
            // It may be a secret, so it stays out of the run's folder.
            VolumeSource::Text(content) => {
                create_place(&at, true)?;
                fs::write(&at, content)?;
                Ok(at)
            }
            VolumeSource::Host(path) if path.is_file() && !store.is_written() => Ok(path.clone()),
            VolumeSource::Host(path) if path.is_file() => {
                if !changes.exists() {
                    // It may be a key. Because of its twin, it reaches the run's folder only if a program changes it.
                    let twin = Path::new(PRIVATE)
                        .join(changes.strip_prefix(FOLDER).map_err(io::Error::other)?);
                    let content = fs::read(path)?;
                    for copy in [&changes, &twin] {
                        create_place(copy, true)?;
                        fs::write(copy, &content)?;
                    }
                    fs::set_permissions(&changes, fs::metadata(path)?.permissions())?;
                }
                Ok(changes)
            }
            VolumeSource::Host(path) if path.exists() && !path.is_dir() => {
                Err(io::Error::other(format!(
                    "cannot mount {}: only files and folders can be volumes",
                    path.display()
                )))
            }
            _ => {
                if !at.exists() {
                    containers::mount(&created(at.clone())?, self.layers(store.lower(), changes)?)?;
                }
                Ok(at)
            }
        }
    }
}
