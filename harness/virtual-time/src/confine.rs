//! Starts a program in the root folder of a [container](crate::containers).

use std::io;
use std::path::Path;
use std::process::Command;

/// Makes a command start with this root, and in this folder of it. If its user `is_root`, it ignores the modes of files,
/// which the world must [allow](crate::World::containers).
pub fn confine(
    command: &mut Command,
    root: &Path,
    directory: &Path,
    is_root: bool,
) -> io::Result<()> {
    #[cfg(has_worlds)]
    return crate::supervisor::containers::confine(command, root, directory, is_root);
    #[cfg(not(has_worlds))]
    return Err((
        command,
        root,
        directory,
        is_root,
        io::ErrorKind::Unsupported.into(),
    )
        .4);
}
