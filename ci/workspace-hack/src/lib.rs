//! This crate has no code: see its manifest.
