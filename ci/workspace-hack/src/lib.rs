//! This crate has no code: see its manifest.

use {madsim as _, serde as _, serde_json as _, toml_edit as _, tribunal_checkers as _};
