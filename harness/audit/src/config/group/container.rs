//! The container of a group: what the file says about it, combined with the defaults of its image.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::net::{IpAddr, Ipv4Addr};
use std::path::{Component, Path, PathBuf};

use tribunal_virtual_time::containers::resolve;

use super::{Group, Probe, Timing, signal_named};
use crate::config::error::{Text, literal};
use crate::config::image::Image;

/// The folder of a node with an image that `{data}` stands for.
pub(crate) const DATA: &str = "data";

const USUAL_PATH: &str = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";

#[derive(Clone, Debug)]
pub(crate) struct ContainerSpec {
    /// The name or the path of the image.
    pub(crate) image: Text,
    /// True if the file says how to build the image.
    pub(crate) is_built: bool,
    pub(crate) entrypoint: Option<Vec<Text>>,
    pub(crate) user: Option<String>,
    /// The names or numbers of more groups for the user.
    pub(crate) added_groups: Vec<String>,
    /// Soft and hard limits, by the numbers of their resources.
    pub(crate) limits: BTreeMap<u32, [u64; 2]>,
    pub(crate) locks_memory: bool,
    pub(crate) working_dir: Option<String>,
    pub(crate) hostname: Option<String>,
    /// Once the image is loaded, each comes after those that contain it.
    pub(crate) volumes: Vec<Volume>,
    pub(crate) extra_hosts: Vec<(String, IpAddr)>,
    /// It knows the names of those containers that share one of these networks. All if there are none.
    pub(crate) networks: Vec<Attachment>,
    /// Services, each with an alias that only this container knows.
    pub(crate) links: Vec<(String, String)>,
    /// More lines for `/etc/resolv.conf`.
    pub(crate) resolver: String,
    /// Once the image is loaded: its files, the ids of the user and the group, and all groups of the user.
    pub(crate) root: PathBuf,
    pub(crate) ids: [u32; 2],
    pub(crate) groups: Vec<u32>,
}

/// The place of a container in one network.
#[derive(Clone, Debug)]
pub(crate) struct Attachment {
    pub(crate) network: String,
    pub(crate) aliases: Vec<String>,
    /// The address of each replica. Empty if any will do.
    pub(crate) addresses: Vec<Ipv4Addr>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Volume {
    pub(crate) source: VolumeSource,
    /// The folder of the source that is mounted. Empty for all of it.
    pub(crate) subpath: PathBuf,
    pub(crate) target: PathBuf,
    pub(crate) is_read_only: bool,
    /// True if a new volume begins with the image's files at its target.
    pub(crate) copies: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum VolumeSource {
    Named(String),
    Anonymous,
    /// A file or folder of this machine. It is never changed.
    Host(PathBuf),
    /// A read-only file with this content.
    Text(String),
    /// It is empty whenever its node starts.
    Memory,
}

impl VolumeSource {
    /// Returns a path that may be relative to `here` or to the home folder.
    pub(crate) fn of_path(text: &str, here: &Path) -> Self {
        let path = match (Path::new(text).strip_prefix("~"), std::env::home_dir()) {
            (Ok(rest), Some(home)) => home.join(rest),
            _ => here.join(text),
        };
        // Two spellings of one folder must be one volume.
        Self::Host(resolve(Path::new("/"), &path).unwrap_or(path))
    }
}

impl Volume {
    pub(crate) fn new(source: VolumeSource, target: &str) -> Result<Self, String> {
        let path: PathBuf = Path::new(target).components().collect();
        if !path.is_absolute()
            || path.parent().is_none()
            || path.components().any(|it| it == Component::ParentDir)
        {
            return Err(format!(
                "a volume cannot be mounted at `{target}`; give an absolute path below /"
            ));
        }
        Ok(Self {
            source,
            subpath: PathBuf::new(),
            target: path,
            is_read_only: false,
            copies: true,
        })
    }

    /// Reads `TARGET`, `SOURCE:TARGET` or `SOURCE:TARGET:OPTIONS`.
    pub(crate) fn parse(text: &str, here: &Path) -> Result<Self, String> {
        let mut parts = text.splitn(3, ':');
        let (first, target) = (parts.next().unwrap_or_default(), parts.next());
        let mut volume = match target {
            None => Self::new(VolumeSource::Anonymous, first)?,
            Some(target) if first.starts_with(['.', '/', '~']) => {
                Self::new(VolumeSource::of_path(first, here), target)?
            }
            Some(target) => Self::new(VolumeSource::Named(first.to_owned()), target)?,
        };

        for option in parts.flat_map(|options| options.split(',')) {
            match option {
                "ro" => volume.is_read_only = true,
                "nocopy" => volume.copies = false,
                "rw" | "z" | "Z" | "cached" | "delegated" | "consistent" => {}
                _ => {
                    return Err(format!(
                        "unknown option `{option}` in the volume `{text}`; expected ro, rw, z, Z or nocopy"
                    ));
                }
            }
        }
        Ok(volume)
    }
}

/// Returns the names in a folder of this machine. There are none if it cannot be read.
pub(crate) fn file_names(folder: &Path) -> BTreeSet<String> {
    let entries = fs::read_dir(folder).into_iter().flatten().flatten();
    let names = entries.filter_map(|entry| entry.file_name().into_string().ok());
    names.collect()
}

impl ContainerSpec {
    pub(crate) fn new(image: Text) -> Self {
        Self {
            image,
            is_built: false,
            entrypoint: None,
            user: None,
            added_groups: Vec::new(),
            limits: BTreeMap::new(),
            locks_memory: false,
            groups: Vec::new(),
            working_dir: None,
            hostname: None,
            volumes: Vec::new(),
            extra_hosts: Vec::new(),
            networks: Vec::new(),
            links: Vec::new(),
            resolver: String::new(),
            root: PathBuf::new(),
            ids: [0; 2],
        }
    }

    /// Returns the file of this machine that a new container has at a path.
    pub(crate) fn locate(&self, path: &Path) -> PathBuf {
        let in_volume = |path: &Path| {
            for volume in self.volumes.iter().rev() {
                if let VolumeSource::Host(source) = &volume.source
                    && let Ok(rest) = path.strip_prefix(&volume.target)
                {
                    return Some(source.join(rest).components().collect());
                }
            }
            None
        };
        in_volume(path).unwrap_or_else(|| {
            let in_image = resolve(&self.root, path).unwrap_or_default();
            let linked = in_image.strip_prefix(&self.root).ok();
            linked
                .and_then(|it| in_volume(&Path::new("/").join(it)))
                .unwrap_or(in_image)
        })
    }

    /// Returns the names in a folder of a new container.
    pub(crate) fn list(&self, folder: &Path) -> BTreeSet<String> {
        let mut names = file_names(&self.locate(folder));
        names.extend(self.volumes.iter().filter_map(|volume| {
            let name = volume.target.strip_prefix(folder).ok()?.iter().next()?;
            name.to_str().map(str::to_owned)
        }));
        names
    }

    /// Finds the ids of a user such as `postgres` or `70:70`, and returns its home folder.
    fn find_user(&mut self) -> Result<String, String> {
        let text = self.user.clone().unwrap_or_else(|| "0".to_owned());
        let (user, group) = text.split_once(':').unwrap_or((&text, ""));
        let records = |file: &str| {
            let lines = fs::read_to_string(self.locate(Path::new(file))).unwrap_or_default();
            let records = lines
                .lines()
                .map(|line| line.split(':').map(str::to_owned).collect::<Vec<_>>());
            records
                .filter(|fields| fields.len() > 3)
                .collect::<Vec<_>>()
        };
        let record = |file: &str, name: &str| {
            records(file)
                .into_iter()
                .find(|it| it[0] == name || it[2] == name)
        };
        let id = |kind: &str, file: &str, name: &str| {
            let id = name
                .parse()
                .ok()
                .or_else(|| record(file, name)?[2].parse().ok());
            let id = id.or((name == "root").then_some(0));
            id.ok_or_else(|| {
                format!("the image has no {kind} `{name}` in {file}; use another, or a number")
            })
        };

        let known = record("/etc/passwd", user).unwrap_or_default();
        let added = self
            .added_groups
            .iter()
            .map(|name| id("group", "/etc/group", name));
        let mut groups = added.collect::<Result<BTreeSet<u32>, _>>()?;
        // As in Docker, naming a group replaces those of which the user is a member.
        if let Some(name) = known.first().filter(|_| group.is_empty()) {
            let joined = records("/etc/group")
                .into_iter()
                .filter(|it| it[3].split(',').any(|member| member == name));
            groups.extend(joined.filter_map(|it| it[2].parse::<u32>().ok()));
        }

        let group = match group {
            "" => known.get(3).and_then(|id| id.parse().ok()).unwrap_or(0),
            name => id("group", "/etc/group", name)?,
        };
        self.ids = [id("user", "/etc/passwd", user)?, group];
        groups.insert(group);
        self.groups = Vec::from_iter(groups);
        let usual = if self.ids[0] == 0 { "/root" } else { "/" };
        Ok(known.get(5).map_or(usual, String::as_str).to_owned())
    }
}

impl Group {
    /// Completes a group with the defaults of its image.
    pub(crate) fn adopt(&mut self, Image { root, config }: Image) -> Result<(), String> {
        let place = self.place;
        let is_told_port = self.mentions("{listen") || !self.stated_ports.is_empty();
        let Some(container) = &mut self.container else {
            return Ok(());
        };
        let words = |words: &[String]| {
            words
                .iter()
                .map(|word| literal(place, word))
                .collect::<Vec<_>>()
        };

        // An image's command consists of arguments for the image's own entry point.
        let (mut command, inherited) = match container.entrypoint.take() {
            Some(own) => (own, Vec::new()),
            None => (words(&config.entrypoint), words(&config.command)),
        };
        // `entrypoint: [""]` removes the entry point.
        let is_alone = command.len() == 1;
        command.pop_if(|word| word.get_ref().is_empty() && is_alone);
        command.extend(self.command.take().unwrap_or(inherited));
        if command.is_empty() {
            return Err("neither the image nor the file has a command; set `command`".to_owned());
        }
        self.command = Some(command);

        for target in &config.volumes {
            let volume = Volume::new(VolumeSource::Anonymous, target)?;
            if !container
                .volumes
                .iter()
                .any(|it| it.target == volume.target)
            {
                container.volumes.push(volume);
            }
        }
        container
            .volumes
            .sort_by_key(|volume| volume.target.components().count());
        container.root = root;
        container.working_dir = container.working_dir.take().or(config.working_dir);
        container.user = container.user.take().or(config.user);
        let home = container.find_user()?;

        let defaults = config
            .environment
            .iter()
            .rev()
            .filter_map(|line| line.split_once('='));
        for (name, value) in defaults.chain([("PATH", USUAL_PATH), ("HOME", &home)]) {
            self.environment
                .entry(name.to_owned())
                .or_insert_with(|| literal(place, value));
        }

        if let Probe::Image(check) = &mut self.health.probe {
            check.inherit(&config.health);
            let (probe, timing) = match check.command() {
                Some(command) => (Probe::Command(words(&command)), Timing::of(check)),
                None => (Probe::None, Timing::GRACE),
            };
            (self.health.probe, self.health.timing) = (probe, Some(timing));
            self.health.timeout = self.health.timeout.max(timing.total());
        }
        self.fixed_port = self.fixed_port.or(config.port.filter(|_| !is_told_port));
        // An unknown signal is replaced by the usual one.
        let signal = config
            .stop_signal
            .and_then(|name| signal_named(&literal(place, &name)).ok());
        self.stop_signal = self.stop_signal.or(signal);
        Ok(())
    }
}
