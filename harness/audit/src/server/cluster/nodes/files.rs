//! Puts configuration files and links to the project into the folders of nodes.
//!
//! For example, `n1/raft.json` is a link into the audit's private folder. So the text and its secrets are not kept with
//! the run. Nor is it on the node's disk: no fault corrupts it, and it can change without a sync that would save the
//! node's data too.

use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::{fs, io};

use tribunal_histories::NodeId;

use super::Nodes;
use crate::platform::disk::DiskOrder;
use crate::server::cluster::context::RunContext;

impl Nodes {
    /// Fills the empty folder of a node, durably.
    pub(super) fn install_files(
        &mut self,
        run: &mut RunContext,
        node: NodeId,
    ) -> Result<(), String> {
        if run.plan.settings.group_of(node).files.is_empty() {
            return Ok(());
        }
        self.files.remove(&node);
        self.refresh_files(run, node)?;

        for (path, text) in &self.files[&node] {
            let folder = match text {
                Some(_) => files_of(run, node),
                None => run.plan.settings.here.clone(),
            };
            create(&run.data_dir(node).join(path), |link| {
                symlink(folder.join(path), link)
            })?;
        }
        self.disks.order(run, node, &DiskOrder::Sync);
        Ok(())
    }

    /// Writes the files whose placeholders have new values. In the others, the node's own changes stay.
    pub(super) fn refresh_files(&mut self, run: &RunContext, node: NodeId) -> Result<(), String> {
        let files = run.vars(None).files_of(node).map_err(|(_, why)| why)?;
        let written = self.files.entry(node).or_default();
        let folder = files_of(run, node);

        for (path, text) in files.iter().filter(|it| !written.contains(it)) {
            if let Some(text) = text {
                create(&folder.join(path), |file| fs::write(file, text))?;
            }
        }
        *written = files;
        Ok(())
    }
}

fn files_of(run: &RunContext, node: NodeId) -> PathBuf {
    run.plan.private.files().join(node.to_string())
}

/// Creates the folders above a path, and then calls `make` with it.
fn create(path: &Path, make: impl FnOnce(&Path) -> io::Result<()>) -> Result<(), String> {
    let parents = path.parent().map_or(Ok(()), fs::create_dir_all);
    parents
        .and_then(|()| make(path))
        .map_err(|error| format!("cannot create {}: {error}", path.display()))
}
