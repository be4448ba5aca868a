//! Sets up the container of a node in a world. Its root has three layers:
//!
//! | layer | content |
//! |---|---|
//! | `n1/root/` | the node's changes. They survive restarts, and disk faults hit them |
//! | a folder in memory | `/etc/hosts`, the SDK's library, and places to mount on |
//! | the image | never changed |
//!
//! The changes of a volume are in `n1/volumes/` if only this node has it. Those of a shared one are in `volumes/`,
//! where a power failure loses what its own node wrote.

mod voidstar;

use std::fs::{self, Permissions};
use std::io;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::{Path, PathBuf};

use tribunal_histories::NodeId;
use tribunal_virtual_time::containers::{self, CLOCK_FILE, Identity, Mount, resolve};

use crate::config::group::container::{ContainerSpec, DATA, Volume, VolumeSource};
use crate::config::settings::Settings;
use crate::config::topology::Addresses;

/// The folders for the roots, and for everything that is not kept after the run.
const ROOTS: &str = "/tmp/world-roots";
const MEMORY: &str = "/dev/shm/world-roots";

/// The folder in that of the run which Linux needs for its work on layers.
const WORK: &str = "layers";

/// The folder in that of the run with the changes of shared volumes.
pub(crate) const SHARED_VOLUMES: &str = "volumes";

const DEVICES: [&str; 6] = ["full", "null", "random", "tty", "urandom", "zero"];
const DEVICE_LINKS: [(&str, &str); 4] = [
    ("fd", ""),
    ("stdin", "/0"),
    ("stdout", "/1"),
    ("stderr", "/2"),
];

/// The file to which SDKs write their assertions, and its folder in a container.
pub(crate) const MESSAGES: &str = "sdk.jsonl";
pub(crate) const CHANNEL_IN_CONTAINER: &str = "/.tribunal";

#[derive(Clone, Debug)]
pub(crate) struct Container {
    pub(crate) root: PathBuf,
    pub(crate) directory: PathBuf,
    pub(crate) identity: Identity,
    /// The node's own folders with changes, each with the layers below it.
    uppers: Vec<(PathBuf, Vec<PathBuf>)>,
    /// The folders that are emptied when it starts.
    volatile: Vec<PathBuf>,
    /// The root of the container that it replaces, on which its volumes are mounted.
    replaced: Option<PathBuf>,
}

/// Builds the container of one node.
pub(crate) struct Builder<'a> {
    pub(crate) settings: &'a Settings,
    pub(crate) addresses: &'a Addresses,
    /// The folder of the run.
    pub(crate) folder: &'a Path,
    pub(crate) node: NodeId,
    pub(crate) spec: &'a ContainerSpec,
    /// The container of the old image, if this is one for an upgrade.
    pub(crate) old: Option<&'a Container>,
}

fn created(folder: PathBuf) -> io::Result<PathBuf> {
    fs::create_dir_all(&folder)?;
    Ok(folder)
}

/// Returns a path as one name.
fn flat(path: &Path) -> String {
    path.to_string_lossy()
        .trim_start_matches('/')
        .replace('/', "-")
}

fn bind(source: &Path, is_read_only: bool) -> Mount {
    let source = source.to_owned();
    Mount::Bind {
        source,
        is_read_only,
    }
}

impl Builder<'_> {
    /// Mounts everything. `channel` is the folder through which programs report assertions.
    pub(crate) fn build(&self, channel: &Path) -> io::Result<Container> {
        let (spec, group) = (self.spec, self.settings.group_of(self.node));
        let (own, memory) = (self.own(), self.memory());
        let mut container = Container {
            root: created(Path::new(ROOTS).join(self.versioned(self.node)))?,
            directory: Path::new("/").join(spec.working_dir.as_deref().unwrap_or_default()),
            identity: Identity {
                host_name: group.host_names(self.node).into_iter().next(),
                ids: Some(spec.ids.map(|id| [id; 3])),
                seed: None,
            },
            uppers: self.old.map(|old| old.uppers.clone()).unwrap_or_default(),
            replaced: self.old.map(|old| old.root.clone()),
            volatile: vec![created(memory.join("shm"))?],
        };

        let mut mounts = Vec::from(
            ["/proc", "/sys"].map(|path| (PathBuf::from(path), bind(Path::new(path), false))),
        );
        let devices = DEVICES.iter().map(|name| Path::new("/dev").join(name));
        mounts.extend(
            devices
                .filter(|it| it.exists())
                .map(|it| (it.clone(), bind(&it, false))),
        );
        mounts.push(("/dev/shm".into(), bind(&container.volatile[0], false)));
        if group.versions().any(|it| it.mentions("{here}")) {
            mounts.push((self.settings.here.clone(), bind(&self.settings.here, true)));
        }
        if group.versions().any(|it| it.mentions("{data}")) {
            let data = created(own.join(DATA))?;
            mounts.push((data.clone(), bind(&data, false)));
            container.uppers.push((data, Vec::new()));
        }
        for volume in &spec.volumes {
            mounts.push((volume.target.clone(), self.volume(volume, &mut container)?));
        }
        mounts.push((CLOCK_FILE.into(), bind(Path::new(CLOCK_FILE), false)));
        mounts.push((CHANNEL_IN_CONTAINER.into(), bind(channel, false)));

        let is_file =
            |mount: &Mount| matches!(mount, Mount::Bind { source, .. } if !source.is_dir());
        let extra = self.extra_layer(&container)?;
        for (target, mount) in &mounts {
            self.add(&extra, target, is_file(mount).then_some(b""))?;
        }
        let layers = self.layers(
            vec![extra, spec.root.clone()],
            own.join(self.versioned("root")),
            &mut container.uppers,
        )?;
        let why =
            "the image must be a folder without mounts in it, and not on two layers of overlayfs";
        containers::mount(&container.root, layers)
            .map_err(|error| io::Error::other(format!("cannot mount its root: {error}; {why}")))?;

        for (target, mount) in mounts {
            let mounted = resolve(&container.root, &target).and_then(|at| {
                // A place within another mount is not in the extra layer.
                if !at.exists() && is_file(&mount) {
                    fs::write(
                        created(at.with_file_name(""))?.join(at.file_name().unwrap_or_default()),
                        "",
                    )?;
                } else if !at.exists() {
                    fs::create_dir_all(&at)?;
                }
                containers::mount(&at, mount)
            });
            mounted.map_err(|error| {
                io::Error::other(format!("cannot mount {}: {error}", target.display()))
            })?;
        }
        fs::create_dir_all(resolve(&container.root, &container.directory)?)?;
        Ok(container)
    }

    fn own(&self) -> PathBuf {
        self.folder.join(self.node.to_string())
    }

    fn memory(&self) -> PathBuf {
        Path::new(MEMORY).join(self.versioned(self.node))
    }

    /// Returns a name that differs between the node's two containers.
    fn versioned(&self, name: impl std::fmt::Display) -> String {
        let suffix = if self.old.is_some() { "-upgraded" } else { "" };
        format!("{name}{suffix}")
    }

    /// Writes the files that an engine adds to an image. Returns their folder.
    fn extra_layer(&self, container: &Container) -> io::Result<PathBuf> {
        let extra = created(self.memory().join("extra"))?;
        let name = container.identity.host_name.clone().unwrap_or_default();
        let library = voidstar::library(&format!("{CHANNEL_IN_CONTAINER}/{MESSAGES}"));
        let files = [
            ("/etc/hosts", self.hosts().into_bytes()),
            ("/etc/hostname", format!("{name}\n").into_bytes()),
            ("/etc/resolv.conf", b"nameserver 127.0.0.1\n".to_vec()),
            ("/usr/lib/libvoidstar.so", library),
        ];
        for (path, content) in files {
            self.add(&extra, Path::new(path), Some(&content))?;
        }

        let devices = self.add(&extra, Path::new("/dev"), None)?;
        for (name, number) in DEVICE_LINKS {
            symlink(format!("/proc/self/fd{number}"), devices.join(name))?;
        }
        self.add(&extra, Path::new("/tmp"), None)?;
        Ok(extra)
    }

    /// Adds a file with this content, or else a folder, to the `extra` layer. Returns its path there.
    fn add(&self, extra: &Path, path: &Path, content: Option<&[u8]>) -> io::Result<PathBuf> {
        let image = &self.spec.root;
        let in_image = resolve(image, path)?;
        let inside = in_image.strip_prefix(image).map_err(io::Error::other)?;
        let folders = if content.is_some() {
            inside.parent().unwrap_or(inside)
        } else {
            inside
        };

        let mut passed = PathBuf::new();
        for name in folders {
            passed.push(name);
            // The topmost layer decides the permissions of a folder.
            if fs::create_dir(extra.join(&passed)).is_ok()
                && let Ok(status) = fs::metadata(image.join(&passed))
            {
                fs::set_permissions(
                    extra.join(&passed),
                    Permissions::from_mode(status.permissions().mode() | 0o700),
                )?;
            }
        }
        content
            .map(|content| fs::write(extra.join(inside), content))
            .transpose()?;
        Ok(extra.join(inside))
    }

    /// Returns the text of `/etc/hosts`. A name that several nodes have leads first to this one, or to a later one.
    fn hosts(&self) -> String {
        let mut text = "127.0.0.1 localhost\n::1 localhost ip6-localhost ip6-loopback\n".to_owned();
        for (name, address) in &self.spec.extra_hosts {
            text += &format!("{address} {name}\n");
        }

        let (own, count) = (&self.spec.networks, self.settings.nodes);
        for node in (0..count).map(|step| NodeId::from_index((self.node.index() + step) % count)) {
            let group = self.settings.group_of(node);
            let mut networks = group.container.iter().flat_map(|it| &it.networks);
            if own.is_empty() || networks.any(|network| own.contains(network)) {
                text += &format!(
                    "{} {}\n",
                    self.addresses.hosts[node.index()],
                    group.host_names(node).join(" ")
                );
            }
        }
        text
    }

    /// Returns a mount whose changes go to `upper`, and notes it among the `uppers`.
    fn layers(
        &self,
        lower: Vec<PathBuf>,
        upper: PathBuf,
        uppers: &mut Vec<(PathBuf, Vec<PathBuf>)>,
    ) -> io::Result<Mount> {
        let upper = created(upper)?;
        uppers.push((upper.clone(), lower.clone()));
        let Some(lowest) = lower.last() else {
            return Ok(bind(&upper, false));
        };

        fs::set_permissions(
            &upper,
            Permissions::from_mode(fs::metadata(lowest)?.permissions().mode() | 0o700),
        )?;
        let name = flat(upper.strip_prefix(self.folder).unwrap_or(&upper));
        let work = created(self.folder.join(WORK).join(name))?;
        Ok(Mount::Layers { lower, upper, work })
    }

    fn volume(&self, volume: &Volume, container: &mut Container) -> io::Result<Mount> {
        let group = self.settings.group_of(self.node);
        let mut earlier = group.container.iter().flat_map(|it| &it.volumes);
        if let Some(old) = self.old
            && volume.source != VolumeSource::Memory
            && earlier.any(|it| it.target == volume.target)
        {
            return Ok(bind(
                &resolve(&old.root, &volume.target)?,
                volume.is_read_only,
            ));
        }

        let (in_image, own_name) = (
            resolve(&self.spec.root, &volume.target)?,
            flat(&volume.target),
        );
        let (lower, name) = match &volume.source {
            VolumeSource::Memory => {
                container
                    .volatile
                    .push(created(self.memory().join("tmpfs").join(own_name))?);
                return Ok(bind(
                    &container.volatile[container.volatile.len() - 1],
                    volume.is_read_only,
                ));
            }
            VolumeSource::Host(path) if path.is_file() && !volume.is_read_only => {
                let copy = created(self.own().join("files"))?.join(own_name);
                fs::write(&copy, fs::read(path)?)?;
                fs::set_permissions(&copy, fs::metadata(path)?.permissions())?;
                return Ok(bind(&copy, false));
            }
            VolumeSource::Host(path) if path.is_file() => return Ok(bind(path, true)),
            VolumeSource::Host(path) if path.exists() && !path.is_dir() => {
                let why = format!(
                    "cannot mount {}: only files and folders can be volumes",
                    path.display()
                );
                return Err(io::Error::other(why));
            }
            VolumeSource::Host(path) => (
                Some(path.clone()),
                Some(flat(path.strip_prefix(&self.settings.here).unwrap_or(path))),
            ),
            VolumeSource::Named(name) => (
                volume.copies.then_some(in_image),
                Some(flat(Path::new(name))),
            ),
            VolumeSource::Anonymous => (volume.copies.then_some(in_image), None),
        };
        let has_files =
            |folder: &PathBuf| fs::read_dir(folder).is_ok_and(|mut files| files.next().is_some());
        let lower = Vec::from_iter(lower.filter(has_files));

        let Some(name) = name.filter(|_| volume.is_read_only || self.settings.is_shared(volume))
        else {
            return self.layers(
                lower,
                self.own().join("volumes").join(own_name),
                &mut container.uppers,
            );
        };
        // The first node mounts it for all. The mark keeps a path such as `./data` apart from the volume `data`.
        let name = if matches!(volume.source, VolumeSource::Host(_)) {
            format!("bind-{name}")
        } else {
            name
        };
        let shared = Path::new(ROOTS).join(SHARED_VOLUMES).join(&name);
        if !shared.exists() {
            let mount = self.layers(
                lower,
                self.folder.join(SHARED_VOLUMES).join(name),
                &mut Vec::new(),
            )?;
            containers::mount(&created(shared.clone())?, mount)?;
        }
        Ok(bind(&shared, volume.is_read_only))
    }
}

impl Settings {
    /// Returns whether a volume is mounted more than once.
    fn is_shared(&self, volume: &Volume) -> bool {
        let uses = self.groups.iter().map(|group| {
            let volumes = group.container.iter().flat_map(|it| &it.volumes);
            volumes.filter(|it| it.source == volume.source).count() * group.nodes.len()
        });
        let has_name = matches!(
            volume.source,
            VolumeSource::Host(_) | VolumeSource::Named(_)
        );
        has_name && uses.sum::<usize>() > 1
    }

    /// Returns whether a node can write to a volume that is mounted more than once.
    pub(crate) fn writes_shared_volume(&self, node: NodeId) -> bool {
        let mut volumes = self
            .group_of(node)
            .container
            .iter()
            .flat_map(|it| &it.volumes);
        volumes.any(|volume| !volume.is_read_only && self.is_shared(volume))
    }
}

/// Makes the shared volumes show what a power failure has done to their files.
pub(crate) fn refresh_shared_volumes() -> io::Result<()> {
    containers::refresh(&Path::new(ROOTS).join(SHARED_VOLUMES))
}

impl Container {
    /// Prepares a start of the node. A fault may have changed its folders while it was down.
    pub(crate) fn reset(&self) -> io::Result<()> {
        for entry in self.volatile.iter().flat_map(fs::read_dir).flatten() {
            // This fails for places that something is mounted on.
            let path = entry?.path();
            let _ = fs::remove_file(&path).or_else(|_| fs::remove_dir_all(&path));
        }
        self.replaced
            .iter()
            .try_for_each(|root| containers::refresh(root))?;
        containers::refresh(&self.root)
    }

    /// Discards all changes of the node.
    pub(crate) fn wipe(&self) -> io::Result<()> {
        self.uppers
            .iter()
            .try_for_each(|(upper, lower)| wipe(upper, lower))
    }
}

/// Empties an upper layer. Folders that a lower layer has too stay, because Linux may still use them.
fn wipe(upper: &Path, lower: &[PathBuf]) -> io::Result<()> {
    for entry in fs::read_dir(upper)? {
        let entry = entry?;
        let below: Vec<_> = lower
            .iter()
            .map(|it| it.join(entry.file_name()))
            .filter(|it| it.is_dir())
            .collect();
        if !entry.file_type()?.is_dir() {
            fs::remove_file(entry.path())?;
        } else if below.is_empty() {
            fs::remove_dir_all(entry.path())?;
        } else {
            wipe(&entry.path(), &below)?;
        }
    }
    Ok(())
}

/// Removes what only Linux has needed from the folder of a run. If that fails, some empty folders remain.
pub(crate) fn clean_up(folder: &Path) {
    for entry in fs::read_dir(folder.join(WORK))
        .into_iter()
        .flatten()
        .flatten()
    {
        let _ = fs::set_permissions(entry.path().join("work"), Permissions::from_mode(0o700));
    }
    let _ = fs::remove_dir_all(folder.join(WORK));
}
