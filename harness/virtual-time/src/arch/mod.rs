//! Everything that depends on the processor. The rest of the crate names no register and no instruction.
//!
//! Only x86-64 is supported. A port provides the same items as [`x86_64`].

mod x86_64;

pub(crate) use x86_64::*;
