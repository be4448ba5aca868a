//! Reads everything that a service mounts: `volumes`, `tmpfs`, `configs` and `secrets`.

use std::path::{Component, Path, PathBuf};

use tribunal_engine::util::secrets;

use super::Project;
use super::service::{Read, flag, text};
use super::yaml::{Value, Yaml};
use crate::config::group::container::{Volume, VolumeSource};

impl Project<'_> {
    /// Returns the mounts of a service. Of several with one target, the last counts.
    pub(super) fn volumes(&mut self, service: &Yaml) -> Read<Vec<Volume>> {
        let mut all = Vec::new();
        for yaml in service["volumes"].items() {
            all.push(self.volume(yaml)?);
        }
        for yaml in service["tmpfs"].items() {
            let target = yaml.text("tmpfs")?.split(':').next().unwrap_or_default();
            all.push(Volume::new(VolumeSource::Memory, target).map_err(|why| yaml.wrong(why))?);
        }
        for (kind, folder) in [("configs", "/"), ("secrets", "/run/secrets")] {
            for yaml in service[kind].items() {
                all.push(self.config(kind, folder, yaml)?);
            }
        }

        let mut volumes: Vec<Volume> = Vec::new();
        for volume in all {
            volumes.retain(|it| it.target != volume.target);
            volumes.push(volume);
        }
        Ok(volumes)
    }

    /// Reads a config or a secret, whose target is relative to `folder`.
    fn config(&mut self, kind: &str, folder: &str, yaml: &Yaml) -> Read<Volume> {
        if let Value::Map(_) = yaml.value {
            self.keys.only(kind, yaml, "gid source target uid")?;
        }
        let name = yaml.get("source").unwrap_or(yaml).text(kind)?;
        let declared = self.declared(kind, name).cloned().unwrap_or_default();
        let variable = text(&declared, "environment")?;
        let content = text(&declared, "content")?;
        if kind == "secrets" {
            variable.iter().for_each(|it| secrets::declare(it));
        }

        let variable = variable.and_then(|it| self.variables.get(&it));
        let source = match (declared.get("file"), content.or(variable)) {
            (Some(file), _) => self.existing_file(file)?,
            (None, Some(content)) => VolumeSource::Text(content),
            (None, None) => {
                let needed = "`file`, `content`, or an `environment` variable that is set";
                let why = format!("`{name}` needs {needed}, in the top-level `{kind}`");
                return Err(yaml.wrong(why));
            }
        };

        let target = Path::new(folder).join(text(yaml, "target")?.as_deref().unwrap_or(name));
        let volume =
            Volume::new(source, &target.to_string_lossy()).map_err(|why| yaml.wrong(why))?;
        Ok(Volume {
            is_read_only: true,
            ..volume
        })
    }

    fn existing_file(&self, file: &Yaml) -> Read<VolumeSource> {
        match VolumeSource::of_path(file.text("file")?, &self.files.of(file).folder) {
            VolumeSource::Host(path) if !path.exists() => {
                Err(file.wrong(format!("{} does not exist", path.display())))
            }
            source => Ok(source),
        }
    }

    fn volume(&self, yaml: &Yaml) -> Read<Volume> {
        let mut volume = match &yaml.value {
            Value::Scalar(text, _) => {
                Volume::parse(text, &self.files.of(yaml).folder).map_err(|why| yaml.wrong(why))?
            }
            _ => self.long_volume(yaml)?,
        };
        let VolumeSource::Named(name) = &volume.source else {
            return Ok(volume);
        };
        let why = format!(
            "unknown volume `{name}`; add it to the top-level `volumes`, or write ./{name} for a path"
        );
        let declared = self
            .declared("volumes", name)
            .ok_or_else(|| yaml.wrong(why))?;

        // Entries with the same `name` are one volume.
        volume.source = VolumeSource::Named(
            text(declared, "name")?.map_or_else(|| name.clone(), |it| format!("named/{it}")),
        );
        if let Some(options) = declared.get("driver_opts") {
            let is_bind =
                text(options, "o")?.is_some_and(|it| it.split(',').any(|it| it == "bind"));
            match text(options, "device")?.filter(|_| is_bind) {
                Some(path) => {
                    let path = Path::new(&path).join(std::mem::take(&mut volume.subpath));
                    volume.source = VolumeSource::of_path(
                        &path.to_string_lossy(),
                        &self.files.of(options).folder,
                    );
                }
                None => self.keys.refuse("volumes.driver_opts", options)?,
            }
        }
        Ok(volume)
    }

    fn long_volume(&self, yaml: &Yaml) -> Read<Volume> {
        self.keys.only(
            "volumes",
            yaml,
            "bind consistency read_only source target tmpfs type volume",
        )?;
        self.keys.only(
            "volumes.bind",
            &yaml["bind"],
            "create_host_path propagation selinux",
        )?;
        self.keys
            .only("volumes.volume", &yaml["volume"], "nocopy subpath")?;

        let source = match (text(yaml, "type")?.as_deref(), text(yaml, "source")?) {
            (Some("volume"), Some(name)) => VolumeSource::Named(name),
            (Some("volume"), None) => VolumeSource::Anonymous,
            (Some("tmpfs"), None) => VolumeSource::Memory,
            (Some("bind"), Some(path)) => VolumeSource::of_path(&path, &self.files.of(yaml).folder),
            (Some(other @ ("image" | "npipe" | "cluster")), _) => {
                return Err(yaml.wrong(format!(
                    "volumes of `type: {other}` are not supported; use bind, volume or tmpfs"
                )));
            }
            _ => {
                return Err(yaml.wrong(
                    "a volume needs `type: volume`, `type: tmpfs`, or `type: bind` with a `source`",
                ));
            }
        };
        if let VolumeSource::Host(path) = &source
            && !path.exists()
            && flag(&yaml["bind"], "create_host_path")? == Some(false)
        {
            return Err(yaml.wrong(format!("{} does not exist", path.display())));
        }

        let subpath = subpath(&yaml["volume"], &source)?;
        let target = text(yaml, "target")?.unwrap_or_default();
        Ok(Volume {
            is_read_only: flag(yaml, "read_only")?.unwrap_or(false),
            copies: flag(&yaml["volume"], "nocopy")? != Some(true)
                && subpath.as_os_str().is_empty(),
            subpath,
            ..Volume::new(source, &target).map_err(|why| yaml.wrong(why))?
        })
    }
}

/// Reads the folder of a volume that is mounted instead of all of it.
fn subpath(options: &Yaml, source: &VolumeSource) -> Read<PathBuf> {
    let Some(yaml) = options.get("subpath") else {
        return Ok(PathBuf::new());
    };
    if !matches!(source, VolumeSource::Named(_)) {
        return Err(yaml.wrong("`subpath` needs `type: volume` and a `source`"));
    }

    let parts = Path::new(yaml.text("subpath")?).components();
    let path: PathBuf = parts.filter(|it| *it != Component::CurDir).collect();
    if path
        .components()
        .any(|it| !matches!(it, Component::Normal(_)))
    {
        return Err(yaml.wrong("`subpath` must be a relative path without `..`"));
    }
    Ok(path)
}
