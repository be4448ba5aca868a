//! Socket addresses, messages and network devices.

use nix::libc::IFNAMSIZ;
use zerocopy::network_endian::U16;
use zerocopy::{FromBytes, Immutable, IntoBytes};

/// `struct sockaddr_in`, without the 8 bytes of padding at its end.
#[derive(Clone, Copy, Debug, Default, FromBytes, IntoBytes, Immutable)]
#[repr(C)]
pub(crate) struct SockaddrIn {
    pub(crate) family: u16,
    pub(crate) port: U16,
    pub(crate) ip: [u8; 4],
}

/// `struct sockaddr_in6`, without the 4 bytes of scope at its end, which programs may leave out.
#[derive(Clone, Copy, Debug, Default, FromBytes, IntoBytes, Immutable)]
#[repr(C)]
pub(crate) struct SockaddrIn6 {
    pub(crate) family: u16,
    pub(crate) port: U16,
    pub(crate) flow: u32,
    pub(crate) ip: [u8; 16],
}

/// `struct sockaddr_nl`.
#[derive(Clone, Copy, Debug, Default, FromBytes, IntoBytes, Immutable)]
#[repr(C)]
pub(crate) struct SockaddrNl {
    pub(crate) family: u16,
    pub(crate) _padding: u16,
    pub(crate) port: u32,
    pub(crate) groups: u32,
}

/// `struct msghdr`.
#[derive(Clone, Copy, Debug, Default, FromBytes, IntoBytes, Immutable)]
#[repr(C)]
pub(crate) struct MsgHdr {
    pub(crate) name: u64,
    pub(crate) name_length: u32,
    pub(crate) _padding: u32,
    pub(crate) buffers: u64,
    pub(crate) buffer_count: u64,
    pub(crate) control: u64,
    pub(crate) control_length: u64,
    pub(crate) flags: i32,
    pub(crate) _end_padding: u32,
}

/// `struct mmsghdr`.
#[derive(Clone, Copy, Debug, Default, FromBytes, IntoBytes, Immutable)]
#[repr(C)]
pub(crate) struct MMsgHdr {
    pub(crate) header: MsgHdr,
    pub(crate) length: u32,
    pub(crate) _padding: u32,
}

/// `struct cmsghdr`. The data follows it, and counts towards its length.
#[derive(Clone, Copy, Debug, Default, FromBytes, IntoBytes, Immutable)]
#[repr(C)]
pub(crate) struct CMsgHdr {
    pub(crate) length: usize,
    pub(crate) level: i32,
    pub(crate) kind: i32,
}

/// `struct nlmsghdr`. The body follows it, and counts towards its length.
#[derive(Clone, Copy, Debug, Default, FromBytes, IntoBytes, Immutable)]
#[repr(C)]
pub(crate) struct NlMsgHdr {
    pub(crate) length: u32,
    pub(crate) kind: u16,
    pub(crate) flags: u16,
    pub(crate) sequence: u32,
    pub(crate) port: u32,
}

/// `struct ifreq`. The type of its value depends on the `ioctl`.
#[derive(Clone, Copy, Debug, Default, FromBytes, IntoBytes, Immutable)]
#[repr(C)]
pub(crate) struct IfReq {
    pub(crate) name: [u8; IFNAMSIZ],
    pub(crate) value: [u8; 24],
}

/// `struct ifconf`, a buffer for a list of [`IfReq`].
#[derive(Clone, Copy, Debug, Default, FromBytes, IntoBytes, Immutable)]
#[repr(C)]
pub(crate) struct IfConf {
    pub(crate) length: u32,
    pub(crate) _padding: u32,
    pub(crate) buffer: u64,
}
