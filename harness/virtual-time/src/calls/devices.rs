//! The network devices of a host, as netlink and `ioctl` list them: `lo`, and `eth0` with the host's address.

use std::net::{Ipv4Addr, Ipv6Addr};

use nix::errno::Errno;
use nix::libc;
use zerocopy::IntoBytes;

use super::addresses::encode;
use super::{Call, CallResult, Reply};
use crate::abi::{IfConf, IfReq, NlMsgHdr, parse};
use crate::kernel::{Address, Message, ObjectId};
use crate::memory::Ptr;
use crate::supervisor::Supervisor;

struct Device {
    index: u32,
    /// With a zero byte at its end.
    name: &'static [u8],
    hardware: u16,
    flags: i32,
    mtu: u32,
    ip: Ipv4Addr,
    prefix: u8,
}

impl Device {
    fn mac(&self) -> Vec<u8> {
        if self.ip.is_loopback() {
            vec![0; 6]
        } else {
            [&[2, 0][..], &self.ip.octets()].concat()
        }
    }

    fn mask(&self) -> Ipv4Addr {
        (u32::MAX << (32 - self.prefix)).into()
    }

    /// Returns an `ifinfomsg` with its attributes.
    fn link(&self) -> Vec<u8> {
        [
            &[0; 2][..],
            &self.hardware.to_ne_bytes(),
            &self.index.to_ne_bytes(),
            &self.flags.to_ne_bytes(),
            &[0; 4],
            &attribute(libc::IFLA_IFNAME, self.name),
            &attribute(libc::IFLA_MTU, &self.mtu.to_ne_bytes()),
            &attribute(libc::IFLA_ADDRESS, &self.mac()),
        ]
        .concat()
    }

    /// Returns an `ifaddrmsg` with its attributes for each address.
    fn addresses(&self) -> Vec<Vec<u8>> {
        let scope = if self.ip.is_loopback() {
            libc::RT_SCOPE_HOST
        } else {
            libc::RT_SCOPE_UNIVERSE
        };
        let address = |family: i32, prefix, ip: &[u8]| {
            let head = [family as u8, prefix, libc::IFA_F_PERMANENT as u8, scope];
            [
                &head[..],
                &self.index.to_ne_bytes(),
                &attribute(libc::IFA_ADDRESS, ip),
            ]
            .concat()
        };
        let mut first = address(libc::AF_INET, self.prefix, &self.ip.octets());
        first.extend(attribute(libc::IFA_LOCAL, &self.ip.octets()));
        first.extend(attribute(libc::IFA_LABEL, self.name));
        let second = self
            .ip
            .is_loopback()
            .then(|| address(libc::AF_INET6, 128, &Ipv6Addr::LOCALHOST.octets()));
        [first].into_iter().chain(second).collect()
    }

    /// Returns an `rtmsg` with its attributes, for the route to the device's own network.
    fn route(&self) -> Vec<u8> {
        let head = [libc::AF_INET as u8, self.prefix, 0, 0];
        let kind = [
            libc::RT_TABLE_MAIN,
            libc::RTPROT_KERNEL,
            libc::RT_SCOPE_LINK,
            libc::RTN_UNICAST,
        ];
        [
            &[head, kind, [0; 4]].concat()[..],
            &attribute(libc::RTA_DST, &(self.ip & self.mask()).octets()),
            &attribute(libc::RTA_PREFSRC, &self.ip.octets()),
            &attribute(libc::RTA_OIF, &self.index.to_ne_bytes()),
        ]
        .concat()
    }

    /// Returns an `ifreq` with the device's name and a value.
    fn request(&self, value: &[u8]) -> IfReq {
        let mut request = IfReq::default();
        request.name[..self.name.len()].copy_from_slice(self.name);
        request.value[..value.len()].copy_from_slice(value);
        request
    }
}

fn attribute(kind: u16, value: &[u8]) -> Vec<u8> {
    let length = 4 + value.len() as u16;
    let mut bytes = [&length.to_ne_bytes()[..], &kind.to_ne_bytes(), value].concat();
    bytes.resize(bytes.len().next_multiple_of(4), 0);
    bytes
}

fn socket_address(ip: Ipv4Addr) -> Vec<u8> {
    let ip = ip.into();
    encode(&Address::Internet { ip, port: 0 }, libc::AF_INET)
}

impl Supervisor {
    fn devices(&self, socket: ObjectId) -> [Device; 2] {
        let up = libc::IFF_UP | libc::IFF_RUNNING;
        let host = self.kernel.find(socket).map_or(0, |object| object.host);
        [
            Device {
                index: 1,
                name: b"lo\0",
                hardware: libc::ARPHRD_LOOPBACK,
                flags: up | libc::IFF_LOOPBACK,
                mtu: 65_536,
                ip: Ipv4Addr::LOCALHOST,
                prefix: 8,
            },
            Device {
                index: 2,
                name: b"eth0\0",
                hardware: libc::ARPHRD_ETHER,
                flags: up,
                mtu: 1500,
                ip: self.kernel.network.address_of(host),
                prefix: 24,
            },
        ]
    }

    /// Answers a netlink request for all links, addresses or routes. Any other request gets an error message.
    pub(super) fn answer_netlink(
        &mut self,
        call: &Call,
        id: ObjectId,
        request: &[u8],
    ) -> Result<(), Errno> {
        self.kernel.bind_if_needed(id)?;
        let Address::Netlink(port) = self.kernel.own_address(id)? else {
            return Err(Errno::EINVAL);
        };
        let header: NlMsgHdr = parse(request)?;
        let kind = header.kind;
        let is_dump = i32::from(header.flags) & libc::NLM_F_DUMP != 0;
        let family = request.get(size_of::<NlMsgHdr>()).copied().unwrap_or(0);
        let message = |kind: u16, body: &[u8]| {
            let is_error = kind == libc::NLMSG_ERROR as u16;
            let reply = NlMsgHdr {
                length: (size_of::<NlMsgHdr>() + body.len()) as u32,
                kind,
                flags: if is_error { 0 } else { libc::NLM_F_MULTI } as u16,
                sequence: header.sequence,
                port,
            };
            [reply.as_bytes(), body].concat()
        };

        let devices = self.devices(id);
        let done = message(libc::NLMSG_DONE as u16, &[0; 4]);
        let replies = match kind {
            libc::RTM_GETLINK if is_dump => {
                vec![
                    devices
                        .map(|device| message(libc::RTM_NEWLINK, &device.link()))
                        .concat(),
                    done,
                ]
            }
            libc::RTM_GETROUTE if is_dump && family == libc::AF_INET6 as u8 => vec![done],
            libc::RTM_GETROUTE if is_dump => {
                vec![message(libc::RTM_NEWROUTE, &devices[1].route()), done]
            }
            libc::RTM_GETADDR if is_dump => {
                let addresses = devices.iter().flat_map(Device::addresses);
                let wanted = addresses.filter(|address| family == 0 || family == address[0]);
                vec![
                    wanted
                        .flat_map(|address| message(libc::RTM_NEWADDR, &address))
                        .collect(),
                    done,
                ]
            }
            _ => {
                let error =
                    self.refuse(call, &format!("netlink request {kind}"), Errno::EOPNOTSUPP);
                let body = [(-(error as i32)).as_bytes(), header.as_bytes()].concat();
                vec![message(libc::NLMSG_ERROR as u16, &body)]
            }
        };
        for bytes in replies.into_iter().filter(|bytes| !bytes.is_empty()) {
            let from = Some(Address::Netlink(0));
            self.kernel.enqueue(
                id,
                Message {
                    from,
                    ..bytes.into()
                },
            );
        }
        Ok(())
    }

    /// Answers an `ioctl` about devices.
    pub(super) fn describe_device(
        &mut self,
        call: &Call,
        socket: ObjectId,
        command: u64,
        argument: Ptr,
    ) -> CallResult {
        let devices = self.devices(socket);
        if command == libc::SIOCGIFCONF {
            let mut list = Vec::from(devices.map(|it| it.request(&socket_address(it.ip))));
            let mut room: IfConf = argument.cast().read()?;
            if room.buffer != 0 {
                list.truncate(room.length as usize / size_of::<IfReq>());
                call.pointer(room.buffer).write_array(&list)?;
            }
            room.length = list.as_bytes().len() as u32;
            argument.cast().write(room)?;
            return Ok(Reply::Result(0));
        }

        let request: IfReq = argument.cast().read()?;
        let is_selected = |device: &&Device| match command {
            libc::SIOCGIFNAME => request.value.starts_with(&device.index.to_ne_bytes()),
            _ => request.name.starts_with(device.name),
        };
        let device = devices.iter().find(is_selected).ok_or(Errno::ENODEV)?;
        let value = match command {
            libc::SIOCGIFNAME | libc::SIOCGIFINDEX => device.index.to_ne_bytes().to_vec(),
            libc::SIOCGIFFLAGS => device.flags.to_ne_bytes().to_vec(),
            libc::SIOCGIFMTU => device.mtu.to_ne_bytes().to_vec(),
            libc::SIOCGIFADDR | libc::SIOCGIFDSTADDR => socket_address(device.ip),
            libc::SIOCGIFNETMASK => socket_address(device.mask()),
            libc::SIOCGIFBRDADDR => socket_address(Ipv4Addr::UNSPECIFIED),
            libc::SIOCGIFHWADDR => [&device.hardware.to_ne_bytes()[..], &device.mac()].concat(),
            _ => {
                return Err(self.refuse(call, &format!("request {command:#x}"), Errno::EOPNOTSUPP));
            }
        };
        argument.cast().write(device.request(&value))?;
        Ok(Reply::Result(0))
    }
}
