//! The kinds of limits that only campaigns have.

use tribunal_engine::judge::omission::Limit;
use tribunal_engine::kinds;

kinds! {
    LIMITS: Limit;

    /// Shards of an earlier build.
    BUILD_NOT_RECORDED = "build-not-recorded", None;
}
