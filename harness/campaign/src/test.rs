//! The options of a setting. A plan stores commands, because people edit them, and the command line parses those.

use std::fs;

use tribunal_audit::server;
use tribunal_explore as explore;
use tribunal_histories::Digest;
use tribunal_report::exit::Failure;

pub enum Test {
    Simulation,
    Server(Box<server::Options>),
    /// The audit of a Maelstrom program with this command.
    Program(Vec<String>),
    Search(Box<explore::Options>),
    /// A command that this build cannot parse, with the reason. Its stored results still count.
    Unreadable(String),
}

impl Test {
    /// Returns the options of an exploration.
    pub(super) fn search(&self) -> Result<&explore::Options, Failure> {
        match self {
            Self::Search(options) => Ok(options),
            Self::Unreadable(why) => Err(Failure::usage(why)),
            _ => Err(Failure::usage(
                "only `explore` can be divided by its states",
            )),
        }
    }

    /// Returns a digest of the subject file of an audit, if this machine has that file.
    pub(super) fn subject_digest(&self) -> Option<Digest> {
        let Self::Server(options) = self else {
            return None;
        };
        Some(Digest::default().then(&fs::read(&options.file).ok()?))
    }
}
