//! Disks: file systems that a process outside the world serves.
//!
//! A program that writes to a disk waits in the kernel until some process has taken the data. No process in the world
//! could do that, because the whole world waits as well. So the caller forks a process before the world begins. The
//! supervisor mounts the disk. It sends that process the device by which Linux asks for data, and the folder that the
//! disk replaces.

use std::fs::File;
use std::io;
use std::os::fd::{AsFd, AsRawFd, OwnedFd};
use std::path::Path;
use std::thread;

use nix::errno::Errno;
use nix::mount::{MsFlags, mount};
use nix::sys::prctl;
use nix::sys::signal::Signal;
use nix::sys::socket::{AddressFamily, SockFlag, SockType, socketpair};
use nix::unistd::{ForkResult, getgid, getuid};

use super::{Supervisor, system};
use crate::ServeDisk;

/// The process that serves disks. It ends when this is dropped everywhere.
#[derive(Debug)]
pub(crate) struct DiskServer {
    socket: OwnedFd,
}

impl DiskServer {
    /// Starts the process, which sees the machine's own files and processes.
    pub(super) fn start(serve: ServeDisk) -> io::Result<Self> {
        let (socket, theirs) = socketpair(
            AddressFamily::Unix,
            SockType::SeqPacket,
            None,
            SockFlag::SOCK_CLOEXEC,
        )?;
        if let ForkResult::Parent { .. } = system::fork_beside_threads(&[theirs.as_raw_fd()])? {
            return Ok(Self { socket });
        }

        // If the caller has already ended, nobody holds the other end of the socket.
        let _ = prctl::set_pdeathsig(Signal::SIGKILL);
        while let Ok(Ok([device, folder])) = system::receive_files(&theirs).map(<[_; 2]>::try_from)
        {
            thread::spawn(move || serve(device, File::from(folder)));
        }
        system::exit()
    }

    /// Replaces a folder by a disk.
    pub(crate) fn mount(&self, folder: &Path) -> Result<(), Errno> {
        let failed = |error: io::Error| Errno::from_raw(error.raw_os_error().unwrap_or(0));
        let covered = File::open(folder).map_err(failed)?;
        let device = File::options().read(true).write(true).open("/dev/fuse");
        let device = device.map_err(failed)?;
        let options = format!(
            "fd={},rootmode=40000,user_id={},group_id={},default_permissions,allow_other",
            device.as_raw_fd(),
            getuid(),
            getgid()
        );
        let careful = MsFlags::MS_NOSUID | MsFlags::MS_NODEV;
        mount(Some("disk"), folder, Some("fuse"), careful, Some(&*options))?;

        system::send_files(&self.socket, &[device.as_fd(), covered.as_fd()]).map_err(failed)
    }
}

impl Supervisor {
    /// Returns the process that serves disks, if there is one.
    pub(crate) fn disks(&self) -> Result<&DiskServer, Errno> {
        self.disks.as_ref().ok_or(Errno::ENODEV)
    }
}
