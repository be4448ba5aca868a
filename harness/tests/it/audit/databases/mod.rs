//! The built-in clients for PostgreSQL, MySQL and S3, against servers that the tests start on loopback.

mod cuts;
mod object_store;
mod running;
mod s3;
mod servers;
mod subjects;
