//! `tribunal audit file` outside Linux, where it cannot find a node's processes or partition their connections.

use serde_json::Value as Json;
use tribunal_audit::world::InnerRun;
use tribunal_report::exit::{Exit, Failure};

use crate::cli::Resolved;

const WHY: &str = "audits of servers need Linux; use a container or a virtual machine";

impl super::Args {
    pub(crate) fn commands(&self) -> Vec<Vec<String>> {
        Vec::new()
    }

    pub(crate) fn run(&self, _: &Json, _: &Resolved) -> anyhow::Result<Exit> {
        Err(Failure::unavailable(WHY).into())
    }

    pub(crate) fn run_inner(self, _: &InnerRun) -> anyhow::Result<()> {
        Err(Failure::unavailable(WHY).into())
    }
}
