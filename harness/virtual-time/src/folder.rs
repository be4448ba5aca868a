//! The names in a world's folder that both the supervisor and its programs use.

/// The folder of a world, as its programs see it. At the beginning, it contains only the world's [files](crate::World::file).
pub const FOLDER: &str = "/tmp/world";

/// The beginning of the names of the files with the notes of branches.
pub(crate) const NOTE_FILE: &str = "branch-";

/// Returns the name of the file in [`FOLDER`] with the note of a branch.
pub(crate) fn note_file(index: usize) -> String {
    format!("{NOTE_FILE}{index}")
}
