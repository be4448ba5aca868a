//! What one call sends or receives: bytes, addresses and passed descriptors.

use std::os::fd::OwnedFd;
use std::rc::Rc;

use super::{Address, Kernel, ObjectId};

/// A descriptor in transit (`SCM_RIGHTS`). It keeps its file and its object open.
#[derive(Clone, Debug)]
pub(crate) struct Passed {
    pub(crate) file: Rc<OwnedFd>,
    pub(crate) object: Option<ObjectId>,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Message {
    pub(crate) bytes: Vec<u8>,
    /// How many bytes of a datagram did not fit into the receiver's buffer.
    pub(crate) cut_off: usize,
    pub(crate) from: Option<Address>,
    pub(crate) to: Option<Address>,
    pub(crate) passed: Vec<Passed>,
    /// The hop limit and the traffic class in the header of a UDP datagram, unless they are the sender's usual ones.
    pub(crate) hops: Option<i32>,
    pub(crate) class: Option<i32>,
}

impl From<Vec<u8>> for Message {
    fn from(bytes: Vec<u8>) -> Self {
        Self {
            bytes,
            ..Self::default()
        }
    }
}

impl Message {
    pub(super) fn truncate(&mut self, most: usize) {
        self.cut_off = self.bytes.len().saturating_sub(most);
        self.bytes.truncate(most);
    }
}

impl Kernel {
    /// Returns a copy of passed descriptors, which holds their objects until it is [dropped](Self::drop_passed).
    pub(super) fn hold_passed(&mut self, passed: &[Passed]) -> Vec<Passed> {
        for object in passed.iter().filter_map(|passed| passed.object) {
            self.hold(object);
        }
        passed.to_vec()
    }

    pub(crate) fn drop_passed(&mut self, passed: Vec<Passed>) {
        for object in passed.into_iter().filter_map(|passed| passed.object) {
            self.release(object);
        }
    }
}
