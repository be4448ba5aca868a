//! Decides what happens to the keys of a Compose file that are not read. A key is accepted silently only if it cannot
//! change what the services do. One that only limits or tunes a container is listed in the verdict. All others are refused
//! by name, unless the file says to do without them.

use std::cell::RefCell;
use std::collections::BTreeSet;

use tribunal_engine::util::spelling;

use super::yaml::{Value, Yaml};
use super::{IGNORE, OURS};
use crate::config::error::ConfigError;

/// The keys of a service that are read.
const READ: &str = "build cap_add command configs container_name depends_on deploy dns dns_opt dns_search \
                    domainname entrypoint env_file environment expose extra_hosts group_add healthcheck hostname \
                    image links network_mode networks platform ports profiles restart scale secrets \
                    stop_grace_period stop_signal tmpfs ulimits user volumes working_dir";

/// Those that concern only the engine. Orphans are collected as with `init`.
const WITHOUT_EFFECT: &str =
    "annotations attach develop init label_file labels logging pull_policy pull_refresh_after";

/// The other keys of the specification.
const UNSUPPORTED: &str = "blkio_config cap_drop cgroup cgroup_parent cpu_count cpu_percent cpu_period cpu_quota \
                           cpu_rt_period cpu_rt_runtime cpu_shares cpus cpuset credential_spec device_cgroup_rules \
                           devices external_links gpus ipc isolation mac_address mem_limit mem_reservation \
                           mem_swappiness memswap_limit models oom_kill_disable oom_score_adj pid pids_limit post_start \
                           pre_start pre_stop privileged provider read_only runtime security_opt shm_size stdin_open \
                           storage_opt sysctls tty use_api_socket userns_mode uts volumes_from";

/// The unsupported keys that services can run without.
const DISPENSABLE: &str = "blkio_config cap_drop cgroup cgroup_parent configs.mode cpu_count cpu_percent cpu_period \
                           cpu_quota cpu_rt_period cpu_rt_runtime cpu_shares cpus cpuset deploy.resources \
                           deploy.restart_policy.delay deploy.restart_policy.window mac_address mem_limit \
                           mem_reservation mem_swappiness memswap_limit networks.driver_opts networks.enable_ipv6 \
                           oom_kill_disable oom_score_adj pids_limit privileged read_only secrets.mode security_opt \
                           shm_size stdin_open storage_opt sysctls tty userns_mode";

pub(super) struct Keys {
    ignored: Vec<String>,
    /// The keys that were accepted, and are not applied.
    omitted: RefCell<BTreeSet<String>>,
}

impl Keys {
    pub(super) fn new(ignored: Vec<String>) -> Self {
        Self {
            ignored,
            omitted: RefCell::default(),
        }
    }

    pub(super) fn omit(&self, key: &str) {
        self.omitted.borrow_mut().insert(key.to_owned());
    }

    pub(super) fn into_omitted(self) -> Vec<String> {
        Vec::from_iter(self.omitted.into_inner())
    }

    /// Refuses a key with its path, such as `volumes.driver`, unless it is dispensable, ignored, or has no effect with this value.
    pub(super) fn refuse(&self, key: &str, yaml: &Yaml) -> Result<(), ConfigError> {
        let is_off = match &yaml.value {
            Value::Null => true,
            Value::Scalar(text, _) => text == "false",
            Value::List(items) => items.is_empty(),
            Value::Map(entries) => entries.is_empty(),
        };
        if is_off {
            return Ok(());
        }
        if DISPENSABLE.split(' ').any(|it| it == key) || self.ignored.iter().any(|it| it == key) {
            self.omit(key);
            return Ok(());
        }

        let advice = format!("remove it, or run without it: `{OURS}: {{{IGNORE}: [{key}]}}`");
        Err(yaml.wrong(format!("`{key}` is not supported; {advice}")))
    }

    /// Refuses all keys of a mapping but the `accepted` ones, which are separated by spaces.
    pub(super) fn only(&self, path: &str, yaml: &Yaml, accepted: &str) -> Result<(), ConfigError> {
        for (key, value) in yaml.entries(path)? {
            if !key.starts_with("x-") && !accepted.split(' ').any(|it| it == key) {
                self.refuse(&format!("{path}.{key}"), value)?;
            }
        }
        Ok(())
    }

    /// Like [`only`](Self::only), but knows the keys of the specification, and so also finds misspelt ones.
    fn check(&self, yaml: &Yaml, accepted: &[&str]) -> Result<(), ConfigError> {
        let accepted = || accepted.iter().flat_map(|keys| keys.split(' '));
        for (key, value) in yaml.entries("a service")? {
            if UNSUPPORTED.split(' ').any(|it| it == key) {
                self.refuse(key, value)?;
            } else if !key.starts_with("x-") && !accepted().any(|it| it == key) {
                let meant = spelling::near(key, accepted());
                let meant =
                    meant.map_or(String::new(), |meant| format!("; did you mean `{meant}`?"));
                return Err(value.wrong(format!("unknown key `{key}`{meant}")));
            }
        }
        Ok(())
    }

    pub(super) fn check_service(&self, service: &Yaml) -> Result<(), ConfigError> {
        self.check(service, &[READ, WITHOUT_EFFECT])
    }

    pub(super) fn check_top(&self, top: &Yaml) -> Result<(), ConfigError> {
        self.check(
            top,
            &["configs name networks secrets services version volumes"],
        )?;

        for (kind, accepted, drivers) in [
            ("volumes", "driver driver_opts labels name", "local"),
            (
                "networks",
                "attachable driver external internal ipam labels name",
                "bridge overlay",
            ),
        ] {
            for (_, declared) in top[kind].entries(kind)? {
                self.only(kind, declared, accepted)?;
                if let Some(other) = declared.get("driver")
                    && !drivers.split(' ').any(|it| other.text("driver") == Ok(it))
                {
                    self.refuse(&format!("{kind}.driver"), other)?;
                }
            }
        }
        Ok(())
    }
}
