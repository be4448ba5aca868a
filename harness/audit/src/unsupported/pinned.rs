//! Only Linux lets a thread choose its processor. Elsewhere, pinning does nothing.

pub(super) struct Pinned;

impl Pinned {
    pub(super) fn to_one_processor() -> Self {
        Self
    }
}
