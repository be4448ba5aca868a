//! The architecture of the images that this machine can run.

/// Its name in images, and then its other spellings in the `platform` of a Compose file.
const NAMES: &[&str] = if cfg!(target_arch = "aarch64") {
    &["arm64", "arm64/v8", "aarch64"]
} else {
    &["amd64", "x86_64"]
};

pub(crate) const ARCHITECTURE: &str = NAMES[0];

/// Returns whether a platform such as `linux/arm64` is this machine's.
pub(crate) fn is_own_platform(platform: &str) -> bool {
    platform == "linux"
        || platform
            .strip_prefix("linux/")
            .is_some_and(|it| NAMES.contains(&it))
}
