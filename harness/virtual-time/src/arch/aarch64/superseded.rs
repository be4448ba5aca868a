//! arm64 has no legacy system calls such as `open`, so every call is its own canonical form.

pub(crate) const CHOWN: &[i64] = &[];
pub(crate) const POLL: &[i64] = &[];

pub(crate) fn canonical(number: i64, arguments: [u64; 6]) -> (i64, [u64; 6]) {
    (number, arguments)
}
