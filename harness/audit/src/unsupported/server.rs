//! What remains of audits of servers outside Linux: the lists that `tribunal list` prints, and probes that say no.

#[path = "../server/config/built_in.rs"]
pub mod built_in;
#[path = "../server/cluster/codec.rs"]
mod codec;
#[path = "../server/network/kind.rs"]
mod kind;

pub use codec::operations;
pub use kind::NetworkKind;

pub const TRIAL: &str = "try-namespaces";

fn unsupported() -> Result<(), String> {
    Err("this needs Linux".to_owned())
}

pub fn has_clocks() -> Result<(), String> {
    unsupported()
}

pub fn has_disks() -> Result<(), String> {
    unsupported()
}

pub fn has_namespaces(_: NetworkKind) -> Result<(), String> {
    unsupported()
}

pub fn try_namespaces(_: NetworkKind) -> Result<(), String> {
    unsupported()
}
