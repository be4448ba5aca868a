//! The description of a subject, as data. Nothing here starts a program or opens a socket.
//!
//! | module | job |
//! |---|---|
//! | `tables` | the tables of a subject file, as they are written |
//! | `schema` | generates the JSON Schema and the reference of those tables |
//! | `events` | the table `[events]`, which `tribunal check` reads too |
//! | `database` | the URL and the SQL of a database |
//! | `compose` | reads a Compose file in place of a subject file |
//! | `group` | a group of nodes, from either kind of file |
//! | `test_template` | the test commands in a folder or an image |
//! | `settings` | the validated whole, with numbered nodes and the values of placeholders |
//! | `built_in` | the subject files that come with Tribunal |

pub(crate) mod architecture;
pub mod built_in;
pub(crate) mod claims;
mod compose;
pub(crate) mod database;
pub(crate) mod environment;
pub(crate) mod error;
pub(crate) mod events;
pub(crate) mod group;
pub(crate) mod image;
mod limits;
pub(crate) mod network_kind;
pub(crate) mod operations;
pub(crate) mod placeholders;
pub(crate) mod reply;
pub(crate) mod s3_requests;
#[cfg(test)]
pub(crate) mod schema;
pub(crate) mod settings;
pub(crate) mod spanned;
pub(crate) mod sql_isolation;
pub(crate) mod tables;
pub(crate) mod test_template;
pub(crate) mod topology;
