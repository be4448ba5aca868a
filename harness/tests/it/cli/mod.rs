//! What all commands share, and the small ones: `doctor`, `init`, `list` and `manual`.

mod debug_log;
mod doctor;
mod flags;
mod init;
mod list;
mod manual;
mod transcripts;
