//! The names in a world's folder that both the supervisor and its programs use.

/// The folder of a world, as its programs see it. At the beginning, it contains only the world's [files](crate::World::file).
pub const FOLDER: &str = "/tmp/world";

/// The part of [`FOLDER`] that ends with its world, for files that may hold secrets.
///
/// A file elsewhere in the folder ends with the world too, if it still has the content of its twin here. The twin of
/// `/tmp/world/0/tls.key` is `/tmp/world/private/0/tls.key`.
pub const PRIVATE: &str = "/tmp/world/private";

/// The beginning of the names of the files with the notes of branches.
pub(crate) const NOTE_FILE: &str = "branch-";

/// Returns the name of the file in [`FOLDER`] with the note of a branch.
pub(crate) fn note_file(index: usize) -> String {
    format!("{NOTE_FILE}{index}")
}
