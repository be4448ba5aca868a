//! Records what programs try to reach [outside their world](Blocked). It changes the result of no call.

use std::collections::BTreeSet;
use std::ffi::OsStr;
use std::net::SocketAddr;
use std::os::unix::ffi::OsStrExt;
use std::path::Path;

use nix::errno::Errno;
use nix::sys::statvfs::{FsFlags, statvfs};

use super::Supervisor;
use crate::calls::Call;
use crate::kernel::{Address, ObjectId};
use crate::{Blocked, FOLDER};

/// The most attempts of each kind that are recorded.
const RECORDED_MAX: usize = 64;

/// The port of name servers. A program that asks one wants to reach another machine.
const DNS_PORT: u16 = 53;

#[derive(Debug, Default)]
pub(crate) struct Border {
    blocked: Blocked,
    /// The addresses inside the world to which programs have connected, whether or not anybody listened.
    dialed: BTreeSet<SocketAddr>,
    /// The ports at which a program has listened, or at which the first program has expected one.
    own_ports: BTreeSet<u16>,
}

fn record<T: Ord>(set: &mut BTreeSet<T>, item: T) {
    if set.len() < RECORDED_MAX {
        set.insert(item);
    }
}

impl Border {
    pub(super) fn into_blocked(mut self) -> Blocked {
        self.dialed
            .retain(|it| !self.own_ports.contains(&it.port()));
        self.blocked.addresses.extend(self.dialed);
        self.blocked
    }
}

impl Supervisor {
    pub(crate) fn note_listener(&mut self, id: ObjectId) {
        let address = self.kernel.own_address(id).ok();
        let port = address.and_then(|it| it.ip_and_port()).map(|it| it.1);
        self.border.own_ports.extend(port);
    }

    /// Notes how an attempt to connect a socket has begun.
    pub(crate) fn note_connection(
        &mut self,
        call: &Call,
        id: ObjectId,
        to: &Address,
        begun: Result<(), Errno>,
    ) {
        let (is_first, is_stream) = (
            self.watches(call.thread),
            self.kernel.datagrams(id).is_none(),
        );
        let border = &mut self.border;

        match *to {
            Address::Internet { port, .. } if is_first => drop(border.own_ports.insert(port)),
            Address::Internet { port, .. } if !is_stream && port != DNS_PORT => {}
            Address::Internet { ip, port } if begun == Err(Errno::ENETUNREACH) || !is_stream => {
                let is_foreign = !border.own_ports.contains(&port) || ip.is_ipv4();
                if is_foreign {
                    record(&mut border.blocked.addresses, (ip, port).into());
                }
            }
            Address::Internet { ip, port } if !border.own_ports.contains(&port) => {
                record(&mut border.dialed, (ip, port).into());
            }
            Address::File { ref path, .. } if is_stream && begun == Err(Errno::ECONNREFUSED) => {
                let path = Path::new(OsStr::from_bytes(path));
                if path.is_absolute() && !path.starts_with(FOLDER) && path.to_str().is_some() {
                    record(&mut border.blocked.sockets, path.to_owned());
                }
            }
            _ => {}
        }
    }

    /// Notes that a program wants to write to an absolute path, or to create it.
    pub(crate) fn note_write(&mut self, call: &Call, path: &Path) {
        // Python does without its cache, and a container has its own files.
        let is_harmless = path.iter().any(|it| it == "__pycache__") || self.root_of(call).is_some();
        if is_harmless || path.to_str().is_none() {
            return;
        }

        let system = path.ancestors().find_map(|it| statvfs(it).ok());
        if system.is_some_and(|it| it.flags().contains(FsFlags::ST_RDONLY)) {
            record(&mut self.border.blocked.paths, path.to_owned());
        }
    }
}
