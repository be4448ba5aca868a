//! What all commands share, and the small ones: `doctor`, `init`, `list` and `manual`.

mod debug_log;
mod doctor;
mod flags;
mod init;
mod jobs;
mod list;
mod manual;
mod transcripts;
