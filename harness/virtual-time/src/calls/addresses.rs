//! Socket addresses as programs write them: `sockaddr_in`, `sockaddr_in6`, `sockaddr_un` and `sockaddr_nl`.

use std::fs;
use std::mem::offset_of;
use std::net::IpAddr;
use std::os::unix::fs::MetadataExt;

use nix::errno::Errno;
use nix::libc;
use nix::sys::stat::{Mode, SFlag, mknod};

use super::files::resolve_path;
use super::{Call, errno};
use crate::abi::{MsgHdr, SockaddrIn, SockaddrIn6, SockaddrNl, parse};
use crate::kernel::{Address, Socket};
use crate::memory::Ptr;

/// Reads the address to which a socket connects or sends. Returns `None` for `AF_UNSPEC`.
pub(super) fn destination(
    call: &Call,
    socket: &Socket,
    at: Ptr,
    length: u32,
) -> Result<Option<Address>, Errno> {
    let address = read(socket, at, length)?;
    if let Some(Address::File { path, .. }) = address {
        return find_file(call, path).map(Some);
    }
    Ok(address)
}

/// Reads the address to which a socket is to be bound. For a path, this creates the socket's file.
pub(super) fn new_name(
    call: &Call,
    socket: &Socket,
    at: Ptr,
    length: u32,
) -> Result<Address, Errno> {
    if socket.domain == libc::AF_INET6 && (length as usize) < size_of::<SockaddrIn6>() {
        return Err(Errno::EINVAL);
    }
    let address = read(socket, at, length)?;
    let Some(Address::File { path, .. }) = address else {
        return address.ok_or(Errno::EAFNOSUPPORT);
    };
    if socket.bound.is_some() {
        return Err(Errno::EINVAL);
    }

    let file = resolve_path(call, libc::AT_FDCWD, &path);
    let status = fs::read_to_string(format!("/proc/{}/status", call.thread)).map_err(errno)?;
    let mask = status
        .lines()
        .find_map(|line| line.strip_prefix("Umask:\t"));
    let mask = mask.and_then(|mask| u32::from_str_radix(mask, 8).ok());
    let mode = Mode::from_bits_truncate(0o777 & !mask.unwrap_or(0o22));
    match mknod(&file, SFlag::S_IFSOCK, mode, 0) {
        Err(Errno::EEXIST) => return Err(Errno::EADDRINUSE),
        // A simulated disk may have only regular files.
        Err(Errno::ENOSYS | Errno::EPERM) => drop(fs::File::create_new(&file).map_err(errno)?),
        made => made?,
    }
    find_file(call, path)
}

fn find_file(call: &Call, path: Vec<u8>) -> Result<Address, Errno> {
    let found = fs::metadata(resolve_path(call, libc::AT_FDCWD, &path)).map_err(errno)?;
    let file = (found.dev(), found.ino());
    Ok(Address::File { path, file })
}

pub(super) fn read(socket: &Socket, at: Ptr, length: u32) -> Result<Option<Address>, Errno> {
    if !(2..=128).contains(&length) {
        return Err(Errno::EINVAL);
    }
    let bytes = at.read_array(length as usize)?;
    let family = i32::from(parse::<u16>(&bytes)?);
    let internet = |ip: IpAddr, port| Some(Address::Internet { ip, port });
    let version_4 = || parse(&bytes).map(|it: SockaddrIn| internet(it.ip.into(), it.port.get()));

    match (family, socket.domain) {
        (libc::AF_UNSPEC, _) => Ok(None),
        (libc::AF_INET, _) if bytes.len() < size_of::<libc::sockaddr_in>() => Err(Errno::EINVAL),
        (libc::AF_UNIX, libc::AF_UNIX) if bytes.len() > size_of::<libc::sockaddr_un>() => {
            Err(Errno::EINVAL)
        }
        (libc::AF_INET, libc::AF_INET) => version_4(),
        (libc::AF_INET, libc::AF_INET6) if !socket.is_tcp() => version_4(),
        (libc::AF_INET6, libc::AF_INET6) => {
            let SockaddrIn6 { ip, port, .. } = parse(&bytes)?;
            Ok(internet(IpAddr::from(ip).to_canonical(), port.get()))
        }
        (libc::AF_NETLINK, libc::AF_NETLINK) => {
            Ok(Some(Address::Netlink(parse::<SockaddrNl>(&bytes)?.port)))
        }
        (libc::AF_UNIX, libc::AF_UNIX) => Ok(Some(match &bytes[2..] {
            name @ ([] | [0, ..]) => Address::Name(name.to_vec()),
            path => Address::File {
                path: path.iter().copied().take_while(|byte| *byte != 0).collect(),
                file: (0, 0),
            },
        })),
        (_, libc::AF_INET) => Err(Errno::EAFNOSUPPORT),
        _ => Err(Errno::EINVAL),
    }
}

/// Returns the bytes of an IP address in a socket domain.
pub(super) fn octets(ip: IpAddr, domain: i32) -> Vec<u8> {
    match ip {
        IpAddr::V4(ip) if domain == libc::AF_INET6 => ip.to_ipv6_mapped().octets().to_vec(),
        IpAddr::V4(ip) => ip.octets().to_vec(),
        IpAddr::V6(ip) => ip.octets().to_vec(),
    }
}

pub(super) fn encode(address: &Address, domain: i32) -> Vec<u8> {
    let rest = match address {
        Address::Internet { ip, port } if domain == libc::AF_INET6 => [
            &port.to_be_bytes()[..],
            &[0; 4],
            &octets(*ip, domain),
            &[0; 4],
        ]
        .concat(),
        Address::Internet { ip, port } => {
            [&port.to_be_bytes()[..], &octets(*ip, domain), &[0; 8]].concat()
        }
        Address::Name(name) => name.clone(),
        Address::File { path, .. } => [&path[..], &[0]].concat(),
        Address::Netlink(port) => [&[0; 2][..], &port.to_ne_bytes(), &[0; 4]].concat(),
    };
    [&(domain as u16).to_ne_bytes()[..], &rest].concat()
}

/// Writes as much of an encoded address as the program has room for, and then its whole length.
pub(super) fn write_address(bytes: &[u8], at: Ptr, length: Ptr<u32>) -> Result<(), Errno> {
    if at.is_null() {
        return Ok(());
    }
    let room = usize::try_from(length.read()?.cast_signed()).or(Err(Errno::EINVAL))?;
    at.write_array(&bytes[..bytes.len().min(room)])?;
    length.write(bytes.len() as u32)
}

/// Writes the encoded address of a message's sender to where its header says.
pub(super) fn write_sender(call: &Call, bytes: &[u8], header: Ptr<MsgHdr>) -> Result<(), Errno> {
    let length = call.pointer(header.address + offset_of!(MsgHdr, name_length) as u64);
    write_address(bytes, call.pointer(header.read()?.name), length)
}
