//! The examples of `harness/examples/library`, each written with the library that one would use without Tribunal. Each
//! has the same planted bug.
#![cfg(test)]

#[cfg(feature = "async-kv")]
mod async_kv;
#[cfg(feature = "cache")]
mod cache;
#[cfg(feature = "crdt")]
mod crdt;
#[cfg(feature = "sans-io")]
mod sans_io;
#[cfg(feature = "viewstamped")]
mod viewstamped;
