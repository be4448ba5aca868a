//! The structures that programs exchange with Linux, in their 64-bit layouts.
//!
//! For example, `nanosleep` takes a `Ptr<Timespec>`, and reading it gives `Timespec { seconds: 1, nanoseconds: 0 }`.
//!
//! Unlike libc's types, these hold addresses as numbers and declare their padding. So they convert to and from bytes
//! without `unsafe`, and no uninitialised byte can reach a program. Layouts that differ between processors are in `arch`.

mod files;
mod network;
mod process;
mod time;

use nix::errno::Errno;
use zerocopy::FromBytes;

pub(crate) use self::{files::*, network::*, process::*, time::*};

/// Reads a value from the start of some bytes. Fails with `EINVAL` if there are too few.
pub(crate) fn parse<T: FromBytes>(bytes: &[u8]) -> Result<T, Errno> {
    let (value, _) = T::read_from_prefix(bytes).or(Err(Errno::EINVAL))?;
    Ok(value)
}

#[cfg(test)]
mod tests {
    use std::mem::offset_of;

    use nix::libc;

    use super::*;
    use crate::arch::{EpollEvent, Stat};

    /// Compares the offset of a late field and, unless ours is only a prefix, the size.
    macro_rules! assert_layout {
    (prefix $ours:ident.$field:ident, $theirs:ident.$their_field:ident) => {
        assert_eq!(offset_of!($ours, $field), offset_of!(libc::$theirs, $their_field));
    };
    ($ours:ident.$field:ident, $theirs:ident.$their_field:ident) => {
        assert_layout!(prefix $ours.$field, $theirs.$their_field);
        assert_eq!(size_of::<$ours>(), size_of::<libc::$theirs>());
    };
}

    #[test]
    fn layouts_match_libc() {
        assert_layout!(Stat.times, stat.st_atime);
        assert_layout!(Stat.mode, stat.st_mode);
        assert_layout!(EpollEvent.data, epoll_event.u64);
        assert_layout!(Timex.tick, timex.tick);
        assert_layout!(Sysinfo.memory_unit, sysinfo.mem_unit);
        assert_layout!(Iocb.eventfd, iocb.aio_resfd);
        assert_layout!(InotifyEvent.name_length, inotify_event.len);
        assert_layout!(MsgHdr.flags, msghdr.msg_flags);
        assert_layout!(MMsgHdr.length, mmsghdr.msg_len);
        assert_layout!(CMsgHdr.kind, cmsghdr.cmsg_type);
        assert_layout!(SockaddrNl.groups, sockaddr_nl.nl_groups);
        assert_layout!(NlMsgHdr.port, nlmsghdr.nlmsg_pid);
        assert_layout!(IfReq.value, ifreq.ifr_ifru);
        assert_layout!(TimerSiginfo.code, siginfo_t.si_code);
        assert_layout!(prefix SockaddrIn6.ip, sockaddr_in6.sin6_addr);
        assert_layout!(prefix Statx.mount, statx.stx_mnt_id);
        assert_layout!(prefix Statfs.id, statfs.f_fsid);
        assert_layout!(prefix Sigevent.thread, sigevent.sigev_notify_thread_id);
    }
}
