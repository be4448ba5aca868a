//! The operating system's side of an audit. It knows nothing about workloads, clients or verdicts.
//!
//! | module | job |
//! |---|---|
//! | `process` | starts, watches and kills processes, and sets their clocks |
//! | `quiescence`, `pinned` | detects that a process is idle; keeps threads on one processor |
//! | `network` | gives nodes addresses, and partitions and disturbs their links |
//! | `disk`, `folder` | disks that lose unsynced changes, slow down, fill up or fail |
//! | `copy` | copies a folder with preallocated files |
//! | `image`, `container` | unpacks images, and builds a node's root folder from one |
//! | `namespaces` | restarts the audit in its own Linux namespaces |
//! | `sandbox` | confines the programs of a run in real time |
//! | `private` | keeps files with secrets out of the run folder |
//! | `arch` | machine code for each processor |
//! | `signals` | names the fatal signals |
//! | `hosts` | places nodes and clients on the hosts of a world |

#![expect(
    clippy::disallowed_methods,
    reason = "external programs run in real time"
)]

mod arch;
pub(crate) mod container;
pub(crate) mod copy;
pub(crate) mod disk;
pub(crate) mod folder;
pub mod hosts;
pub(crate) mod image;
pub(crate) mod namespaces;
pub(crate) mod network;
pub mod pinned;
pub(crate) mod private;
pub(crate) mod process;
pub mod quiescence;
pub mod sandbox;
pub(crate) mod signals;
