//! Only Linux lets a thread choose its processor. Elsewhere, pinning does nothing.

pub(crate) struct Pinned;

impl Pinned {
    pub(crate) fn to_one_processor() -> Self {
        Self
    }
}
