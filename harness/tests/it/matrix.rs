//! Every fault has an effect in every way of testing, or is refused.
//!
//! Each cell of the table is a test. For example, `matrix::compose::disk` runs a server that does not sync. It must be
//! invalid under `disk`, and valid under `kill` and without faults. The same server with its sync must be valid under
//! `disk`.
//!
//! | cell | meaning |
//! |---|---|
//! | `push` | runs in `cargo test` |
//! | `slow` | runs in `cargo test-slow`, and so on each push |
//! | `night` | runs in `ci/nightly.sh` |
//! | `fuse` | the same, and needs `/dev/fuse` |
//! | `no` | the fault is not supported, so it must be refused |
//!
//! The column `of_servers` stands for each fault that an audit has on request, such as `sync-error`.
//!
//! [`product`] has a second table, which wraps the broken servers in other features.

mod cell;
mod completeness;
mod product;
mod subjects;
mod table;

table::matrix! {
    faults:             [clock disk  full_disk kill  late  packet partition pause wipe  of_servers]

    built_in:           [night push  no        push  night night  night     night night no        ]
    live:               [no    no    no        night no    night  night     night no    no        ]
    actor:              [push  push  no        push  push  push   push      push  no    no        ]
    node:               [night night no        push  night night  night     night night no        ]
    asynchronous:       [no    push  push      push  no    push   push      push  no    no        ]
    #[needs(python3)]
    maelstrom_stepped:  [no    no    no        night no    push   night     night no    no        ]
    #[needs(python3, ptrace)]
    maelstrom_virtual:  [no    no    no        night no    night  night     night no    no        ]
    #[needs(python3)]
    maelstrom_real:     [no    no    no        night no    night  night     night no    no        ]
    #[needs(cc, ptrace)]
    server_virtual:     [push  slow  night     night no    night  slow      night night slow      ]
    #[needs(cc)]
    server_real:        [night fuse  fuse      night no    night  night     night night fuse      ]
    #[needs(cc, ptrace)]
    compose:            [night push  night     night no    night  night     night night night     ]
    #[needs(cc, python3, ptrace)]
    #[ignore = "needs `ci/install.sh linters`; ci/nightly.sh runs it"]
    pytest:             [night night night     night no    night  night     night night night     ]
    #[needs(cc, ptrace)]
    replay:             [night night slow      night no    night  night     night night night     ]
    #[needs(cc, ptrace)]
    campaign:           [night night night     night no    night  night     night night night     ]
}
