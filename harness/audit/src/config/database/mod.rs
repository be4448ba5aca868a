//! The description of a database that the built-in client can audit without `[operation]` tables.

pub(crate) mod running;
pub(crate) mod statements;
pub(crate) mod url;
