//! What remains of audits of servers outside Linux: the lists that `tribunal list` prints, and probes that say no.

#[path = "../server/ablation.rs"]
mod ablation;
#[path = "../server/options.rs"]
mod options;

use tribunal_report::exit::{Exit, Failure};
use tribunal_session::Invocation;

pub use self::ablation::{EvidenceSource, Technique};
pub use self::options::{Options, SUBJECT_EXTENSIONS};
pub use crate::config::built_in;
pub use crate::config::network_kind::NetworkKind;
pub use crate::config::operations::operations;
pub use crate::config::sql_isolation::SqlIsolation;
pub use crate::config::topology::NODES_MAX;
use crate::world::InnerRun;

pub const TRIAL: &str = "try-namespaces";

fn unsupported() -> Result<(), String> {
    Err("this needs Linux".to_owned())
}

pub fn has_clocks() -> Result<(), String> {
    unsupported()
}

pub fn has_disks() -> Result<(), String> {
    unsupported()
}

pub fn has_namespaces(_: NetworkKind) -> Result<(), String> {
    unsupported()
}

pub fn try_namespaces(_: NetworkKind) -> Result<(), String> {
    unsupported()
}

const NEEDS_LINUX: &str = "audits of servers need Linux; use a container or a virtual machine";

impl Options {
    pub fn learn_secrets(&self) {}

    pub fn commands(&self) -> Vec<Vec<String>> {
        Vec::new()
    }

    pub fn run(self, _: &Invocation) -> anyhow::Result<Exit> {
        Err(Failure::unavailable(NEEDS_LINUX).into())
    }

    pub fn run_inner(self, _: &InnerRun) -> anyhow::Result<()> {
        Err(Failure::unavailable(NEEDS_LINUX).into())
    }
}
