//! Reads the files that a node finds in its folder: `files` are templates, and `links` lead to the project.

use std::path::{Component, Path, PathBuf};

use tribunal_engine::util::secrets;

use crate::Sources;
use crate::config::error::{ConfigError, Text, ensure, wrong};
use crate::config::tables::NodeTable;
use crate::config::tables::node::FileSource;

/// An entry in the folder of each node.
#[derive(Clone, Debug)]
pub(crate) struct NodeFile {
    /// Its path in that folder, which may have placeholders.
    pub(crate) name: Text,
    /// `None` for a link to the same path beside the subject file.
    pub(crate) template: Option<String>,
}

/// Returns a path without `.`, if it cannot leave its folder.
pub(crate) fn inner_path(name: &str) -> Result<PathBuf, String> {
    let parts = Path::new(name).components();
    let path = PathBuf::from_iter(parts.filter(|it| *it != Component::CurDir));
    let is_inside = path
        .components()
        .all(|it| matches!(it, Component::Normal(_)));
    if is_inside && path.file_name().is_some() {
        return Ok(path);
    }
    Err(format!(
        "`{name}` is not inside the node's folder; write a relative path without `..`, such as `conf/node.json`"
    ))
}

impl NodeTable {
    /// Returns its `files` and `links`. `is_local` is false if nodes are attached or run on other hosts.
    pub(super) fn node_files(
        &self,
        here: &Path,
        sources: &Sources,
        is_local: bool,
    ) -> Result<Vec<NodeFile>, ConfigError> {
        let mut files = Vec::new();
        for (name, source) in &self.files {
            let text = match source {
                FileSource::Text(text) => {
                    let why = format!(
                        "`{text}` would be the text of `{name}`; to read that file, write {{ template = \"{text}\" }}"
                    );
                    ensure(!beside(here, text).is_file(), name, why)?;
                    text.clone()
                }
                FileSource::Path { template } => {
                    sources.read(&beside(here, template)).map_err(|error| {
                        wrong(
                            name,
                            format!("cannot read the template `{template}`: {error}"),
                        )
                    })?
                }
            };
            secrets::note_template(name.get_ref(), &text);
            files.push(NodeFile {
                name: name.clone(),
                template: Some(text),
            });
        }
        files.extend(self.links.iter().map(|name| NodeFile {
            name: name.clone(),
            template: None,
        }));

        if let Some(NodeFile { name, .. }) = files.first() {
            let why = "`files` and `links` do not apply to an `image`; use `volumes`";
            ensure(self.image.is_none(), name, why)?;
            let why = "`files` and `links` need nodes on this machine; remove them or [hosts]";
            ensure(is_local, name, why)?;
        }
        Ok(files)
    }
}

fn beside(here: &Path, path: &str) -> PathBuf {
    here.join(path.strip_prefix("{here}/").unwrap_or(path))
}
