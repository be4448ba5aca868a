//! Tests of the common flags, and of the small commands `doctor`, `init`, `list` and `manual`.

mod debug_log;
mod doctor;
mod flags;
mod init;
mod jobs;
mod list;
mod manual;
mod transcripts;
