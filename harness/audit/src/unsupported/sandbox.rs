//! Outside Linux, programs cannot be confined.

use std::io;
use std::path::Path;
use std::process::{Child, Command};

use tribunal_report::exit::Failure;

pub const ADVICE: &str = "";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Confinement {
    Namespaces,
    Landlock,
}

#[derive(Debug)]
pub enum Sandbox {}

pub fn entered_because() -> Option<String> {
    None
}

impl Confinement {
    pub fn available() -> Result<Self, String> {
        Err("this needs Linux".to_owned())
    }

    pub fn enter(reason: &str) -> Result<Self, Failure> {
        Err(Failure::unavailable(format!(
            "the audit needs real time: {reason}\nOnly Linux can confine its programs there. To let them use the machine's \
             files and servers, add `--real-time`."
        )))
    }

    pub fn start(self, _: &[&Path], _: &[u16]) -> io::Result<Sandbox> {
        Err(io::ErrorKind::Unsupported.into())
    }
}

impl Sandbox {
    pub fn spawn(
        &self,
        _: Command,
        _: impl FnOnce(&mut Command) -> io::Result<Child>,
    ) -> io::Result<Child> {
        match *self {}
    }
}
