//! Control messages of `sendmsg` and `recvmsg`: passed descriptors, credentials, and the header of a datagram.
//!
//! Only Linux can put a descriptor into a process. For example, a program sends descriptor 5. The supervisor takes a
//! copy of it, which waits with the message. When the receiver calls `recvmsg`, the supervisor sends the copy to the
//! real Unix socket that stands in for the receiver's, and Linux makes the call.

use std::net::IpAddr;
use std::rc::Rc;

use nix::errno::Errno;
use nix::libc;
use zerocopy::IntoBytes;

use super::addresses::{octets, write_sender};
use super::{Call, CallResult, Reply};
use crate::abi::{CMsgHdr, MsgHdr, parse};
use crate::kernel::{Address, Message, ObjectId, Passed, Socket};
use crate::memory::{self, Ptr};
use crate::supervisor::{After, Descriptor, Supervisor, system};

const HEADER: usize = size_of::<CMsgHdr>();
/// The most descriptors in one message.
const PASSED_MAX: usize = 253;

/// A control message: its level, its type and its data.
type Control = (i32, i32, Vec<u8>);

/// A received message whose descriptors Linux is putting into the receiver.
#[derive(Clone, Debug)]
pub(crate) struct Arrival {
    pub(super) header: Ptr<MsgHdr>,
    pub(super) closes_on_exec: bool,
    pub(super) length: usize,
    pub(super) flags: i32,
    /// The sender's address, and how much room the receiver has for it.
    pub(super) name: (Vec<u8>, u32),
    pub(super) passed: Vec<Passed>,
}

/// Reads the control messages of a `msghdr`.
fn controls(call: &Call, header: &MsgHdr) -> Result<Vec<Control>, Errno> {
    if header.control_length > 1 << 17 {
        return Err(Errno::ENOBUFS);
    }
    let bytes = memory::read(call.thread, header.control, header.control_length as usize)?;
    let (mut rest, mut controls) = (bytes.as_slice(), Vec::new());
    while let Ok(control) = parse::<CMsgHdr>(rest) {
        let data = rest.get(HEADER..control.length).ok_or(Errno::EINVAL)?;
        controls.push((control.level, control.kind, data.to_vec()));
        let next = control.length.next_multiple_of(8);
        rest = rest.get(next..).unwrap_or_default();
    }
    Ok(controls)
}

/// Reads a hop limit or a traffic class, for which -1 means the usual one.
fn header_field(data: &[u8]) -> Result<Option<i32>, Errno> {
    let value = match *data {
        [byte] => byte.into(),
        _ => i32::from_ne_bytes(data.try_into().or(Err(Errno::EINVAL))?),
    };
    match value {
        -1 => Ok(None),
        0..=255 => Ok(Some(value)),
        _ => Err(Errno::EINVAL),
    }
}

fn descriptors(data: &[u8]) -> impl Iterator<Item = i32> {
    data.as_chunks().0.iter().copied().map(i32::from_ne_bytes)
}

/// Returns the control messages about a datagram's header for which a socket has asked.
fn requested_controls(socket: &Socket, message: &Message) -> Vec<Control> {
    use libc::{IPPROTO_IP, IPPROTO_IPV6};

    let Some((ip, _)) = message.to.as_ref().and_then(Address::ip_and_port) else {
        return Vec::new();
    };
    let device = if ip.is_loopback() { 1_u32 } else { 2 }.to_ne_bytes();
    let (hops, class) = (
        message.hops.unwrap_or(64).to_ne_bytes(),
        message.class.unwrap_or(0).to_ne_bytes(),
    );
    let mut controls = Vec::new();
    let mut add = |level, option, kind, data: &[u8]| {
        if socket.is_on(level, option) {
            controls.push((level, kind, data.to_vec()));
        }
    };

    let place = [&octets(ip, libc::AF_INET6)[..], &device].concat();
    add(
        IPPROTO_IPV6,
        libc::IPV6_RECVPKTINFO,
        libc::IPV6_PKTINFO,
        &place,
    );
    if let IpAddr::V4(ip) = ip {
        add(
            IPPROTO_IP,
            libc::IP_PKTINFO,
            libc::IP_PKTINFO,
            &[device, ip.octets(), ip.octets()].concat(),
        );
        add(IPPROTO_IP, libc::IP_RECVTTL, libc::IP_TTL, &hops);
        add(IPPROTO_IP, libc::IP_RECVTOS, libc::IP_TOS, &class[..1]);
    } else {
        add(
            IPPROTO_IPV6,
            libc::IPV6_RECVHOPLIMIT,
            libc::IPV6_HOPLIMIT,
            &hops,
        );
        add(
            IPPROTO_IPV6,
            libc::IPV6_RECVTCLASS,
            libc::IPV6_TCLASS,
            &class,
        );
    }
    controls
}

/// Writes the control messages that a socket has asked for, as far as they fit. Updates the header's length and flags.
pub(super) fn write_controls(
    supervisor: &Supervisor,
    call: &Call,
    header: &mut MsgHdr,
    socket: &Socket,
    message: &Message,
) -> Result<(), Errno> {
    let room = if header.control == 0 {
        0
    } else {
        header.control_length as usize
    };
    let mut controls = requested_controls(socket, message);
    if socket.is_on(libc::SOL_SOCKET, libc::SO_PASSCRED) {
        let credentials = supervisor.peer_credentials(socket).as_bytes().to_vec();
        controls.push((libc::SOL_SOCKET, libc::SCM_CREDENTIALS, credentials));
    }

    let mut bytes = Vec::new();
    for (level, kind, data) in controls {
        let length = (HEADER + data.len()).min(room - bytes.len());
        if length < HEADER + data.len() {
            header.flags |= libc::MSG_CTRUNC;
        }
        if length >= HEADER {
            let control = CMsgHdr {
                length,
                level,
                kind,
            };
            bytes.extend(control.as_bytes());
            bytes.extend(&data[..length - HEADER]);
            bytes.resize(bytes.len().next_multiple_of(8).min(room), 0);
        }
    }
    header.control_length = bytes.len() as u64;
    memory::write(call.thread, header.control, &bytes)
}

impl Supervisor {
    /// Returns the `ucred` of the process that made the other end of a Unix socket.
    pub(super) fn peer_credentials(&self, socket: &Socket) -> [i32; 3] {
        match socket.peer_process {
            Some(process) if !socket.is_internet() => {
                let [user, group] = self.user_of(process);
                [process, user as i32, group as i32]
            }
            _ => [0, -1, -1],
        }
    }

    /// Adds the control messages of a `msghdr` to a message that a socket is about to send.
    pub(super) fn add_controls(
        &mut self,
        call: &Call,
        id: ObjectId,
        header: &MsgHdr,
        message: &mut Message,
    ) -> Result<(), Errno> {
        let is_unix = self.kernel.socket(id)?.domain == libc::AF_UNIX;
        for (level, kind, data) in controls(call, header)? {
            let ip = match (level, kind) {
                (libc::SOL_SOCKET, libc::SCM_RIGHTS) if is_unix => {
                    for number in descriptors(&data) {
                        if message.passed.len() == PASSED_MAX {
                            return Err(Errno::EINVAL);
                        }
                        message.passed.push(Passed {
                            file: Rc::new(self.copy_descriptor(call, number)?),
                            object: self.object_of(call, number),
                        });
                    }
                    continue;
                }
                // Other domains ignore descriptors. A receiver with `SO_PASSCRED` gets the credentials of its peer.
                (libc::SOL_SOCKET, libc::SCM_RIGHTS | libc::SCM_CREDENTIALS) => continue,
                _ if is_unix && level != libc::SOL_SOCKET => continue,
                (libc::IPPROTO_IP, libc::IP_TTL) | (libc::IPPROTO_IPV6, libc::IPV6_HOPLIMIT) => {
                    message.hops = header_field(&data)?;
                    continue;
                }
                (libc::IPPROTO_IP, libc::IP_TOS) | (libc::IPPROTO_IPV6, libc::IPV6_TCLASS) => {
                    message.class = header_field(&data)?;
                    continue;
                }
                (libc::IPPROTO_IP, libc::IP_PKTINFO) => {
                    let [_device, source]: [[u8; 4]; 2] = parse(&data)?;
                    IpAddr::from(source)
                }
                (libc::IPPROTO_IPV6, libc::IPV6_PKTINFO) => {
                    IpAddr::from(parse::<[u8; 16]>(&data)?).to_canonical()
                }
                _ => {
                    let detail = format!("control message of level {level}, type {kind}");
                    return Err(self.refuse(call, &detail, Errno::EINVAL));
                }
            };
            message.from = (!ip.is_unspecified()).then_some(Address::Internet { ip, port: 0 });
        }
        Ok(())
    }

    /// Lets Linux put the descriptors of a message into the process that calls `recvmsg`.
    pub(super) fn deliver_descriptors(
        &mut self,
        call: &Call,
        id: ObjectId,
        arrival: Arrival,
    ) -> CallResult {
        let files = arrival.passed.iter().map(|passed| &*passed.file);
        let sent = self
            .copy_descriptor(call, call.descriptor())
            .and_then(|stand_in| system::send_to_itself(&stand_in, id, files));
        if let Err(error) = sent {
            self.kernel.drop_passed(arrival.passed);
            return Err(error);
        }

        let mut flags = libc::MSG_DONTWAIT;
        if arrival.closes_on_exec {
            flags |= libc::MSG_CMSG_CLOEXEC;
        }
        let arguments = [
            call.descriptor() as u64,
            arrival.header.address,
            flags as u64,
        ];
        let then = After::Received(Box::new(arrival));
        Ok(Reply::instead(libc::SYS_recvmsg, &arguments, then))
    }

    /// Records the descriptors that have arrived, and completes the `msghdr`. Returns the result of the call.
    pub(crate) fn finish_delivery(&mut self, call: &Call, arrival: Arrival) -> Result<i64, Errno> {
        let controls = arrival.header.read().and_then(|it| controls(call, &it));
        let controls = controls.unwrap_or_default();
        let numbers = controls.iter().flat_map(|(_, _, data)| descriptors(data));
        for (number, passed) in numbers.zip(&arrival.passed) {
            if let Some(object) = passed.object {
                let closes_on_exec = arrival.closes_on_exec;
                self.attach(
                    call.process,
                    number,
                    Descriptor {
                        object,
                        closes_on_exec,
                    },
                );
            }
        }
        self.kernel.drop_passed(arrival.passed);

        // Linux has written the name of the stand-in.
        let (name, room) = arrival.name;
        arrival.header.update(|header| {
            header.flags |= arrival.flags;
            header.name_length = room;
        })?;
        write_sender(call, &name, arrival.header)?;
        Ok(arrival.length as i64)
    }
}
