//! The address of a socket.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

/// The device and inode of a file.
pub(crate) type FileId = (u64, u64);

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Address {
    /// An IPv4-mapped IPv6 address is stored as its IPv4 address.
    Internet { ip: IpAddr, port: u16 },
    /// An abstract name, which begins with a zero byte. It is empty for an unnamed Unix socket.
    Name(Vec<u8>),
    /// A Unix socket in the file system. It is found by its file, under any path.
    File { path: Vec<u8>, file: FileId },
    /// A netlink port. The kernel has port 0.
    Netlink(u32),
}

impl Address {
    pub(crate) const UNNAMED: Self = Self::Name(Vec::new());

    pub(crate) fn ip_and_port(&self) -> Option<(IpAddr, u16)> {
        match self {
            Self::Internet { ip, port } => Some((*ip, *port)),
            _ => None,
        }
    }

    pub(crate) fn is_local(&self) -> bool {
        self.ip_and_port().is_none()
    }

    /// Returns the address as a destination, where the wildcard address means the host itself.
    pub(super) fn as_destination(&self) -> Self {
        match *self {
            Self::Internet { ip, port } if ip.is_unspecified() => {
                let ip = match ip {
                    IpAddr::V4(_) => Ipv4Addr::LOCALHOST.into(),
                    IpAddr::V6(_) => Ipv6Addr::LOCALHOST.into(),
                };
                Self::Internet { ip, port }
            }
            _ => self.clone(),
        }
    }
}
