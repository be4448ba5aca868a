//! Integration tests of histories: files from other tools, round trips, malformed input, and the texts of errors.

mod corpus;
mod errors;
mod guessing;
mod hostile;
mod other_tools;
mod records;
mod round_trip;
