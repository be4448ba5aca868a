//! One row for each system call.
//!
//! A call that has no row fails with `ENOSYS`, and is [recorded](super::refusals). There are three ways to add one. The
//! kernel may make the call ([`Row::Kernel`]), but only if the call never waits for another process and has the same
//! result in each run. If programs can do without the call, it fails ([`Row::Without`]). Otherwise, a function answers
//! it. Each row needs a case in `tests/conformance`.

use nix::errno::Errno;
use syscalls::Sysno;

use super::{
    Call, CallResult, Handler, aio, alarms, children, data, descriptors, files, futex, inotify,
    limits, options, poll, proc, semaphores, signals, sockets, splice, status, time, timers,
};
use crate::arch::FSTATAT;
use crate::supervisor::Supervisor;

#[derive(Clone, Copy, Debug)]
pub(crate) enum Row {
    /// The kernel makes the call, and the thread does not stop for it.
    Kernel,
    /// The call succeeds without being made, and the thread does not stop for it.
    Succeeds,
    /// The call fails with this error, and programs then do without it. The refusal is recorded.
    Without(Errno),
    /// The call fails with this error, as on any Linux machine without an optional feature. That is no refusal.
    Absent(Errno),
    /// This function answers it.
    Answer(fn(&mut Supervisor, &Call) -> CallResult),
}

use Row::{Absent, Answer, Kernel, Succeeds, Without};

/// Makes the row for a [`Handler`].
macro_rules! answer {
    ($handler:path) => {
        Answer(|supervisor, call| $handler.handle(supervisor, call))
    };
}

/// Returns the row of a call, or else that of its canonical form.
pub(crate) fn row(call: &Call) -> Option<Row> {
    const BY_NUMBER: &[Option<Row>] = &index(index([None; 512], ROWS), LEGACY_ROWS);
    let find = |number: usize| *BY_NUMBER.get(number)?;
    find(call.number as usize).or_else(|| find(call.canonical as usize))
}

/// Adds rows to an array in which they are found by their numbers.
const fn index(mut all: [Option<Row>; 512], mut rows: &[(Sysno, Row)]) -> [Option<Row>; 512] {
    while let [(call, row), rest @ ..] = rows {
        assert!(all[call.id() as usize].is_none(), "a call has two rows");
        all[call.id() as usize] = Some(*row);
        rows = rest;
    }
    all
}

pub(crate) fn rows() -> impl Iterator<Item = &'static (Sysno, Row)> {
    ROWS.iter().chain(LEGACY_ROWS)
}

const ROWS: &[(Sysno, Row)] = &[
    // Time.
    (Sysno::clock_gettime, answer!(time::clock_gettime)),
    (Sysno::gettimeofday, answer!(time::gettimeofday)),
    (Sysno::clock_getres, Kernel),
    (Sysno::nanosleep, answer!(time::nanosleep)),
    (Sysno::clock_nanosleep, answer!(time::clock_nanosleep)),
    (Sysno::times, answer!(time::times)),
    (Sysno::getrusage, answer!(time::getrusage)),
    (Sysno::sysinfo, answer!(time::sysinfo)),
    (Sysno::setitimer, answer!(alarms::setitimer)),
    (Sysno::getitimer, answer!(alarms::getitimer)),
    (Sysno::timer_create, answer!(alarms::timer_create)),
    (Sysno::timer_settime, answer!(alarms::timer_settime)),
    (Sysno::timer_gettime, answer!(alarms::timer_gettime)),
    (Sysno::timer_getoverrun, answer!(alarms::timer_getoverrun)),
    (Sysno::timer_delete, answer!(alarms::timer_delete)),
    (Sysno::timerfd_create, answer!(timers::timerfd_create)),
    (Sysno::timerfd_settime, answer!(timers::timerfd_settime)),
    (Sysno::timerfd_gettime, answer!(timers::timerfd_gettime)),
    (Sysno::adjtimex, answer!(time::adjtimex)),
    (Sysno::clock_adjtime, answer!(time::clock_adjtime)),
    (Sysno::clock_settime, Without(Errno::EPERM)),
    (Sysno::settimeofday, Without(Errno::EPERM)),
    // Threads.
    (Sysno::futex, answer!(futex::futex)),
    (Sysno::sched_yield, answer!(time::sched_yield)),
    (Sysno::sched_getaffinity, answer!(time::sched_getaffinity)),
    (Sysno::sched_setaffinity, Succeeds),
    (Sysno::getcpu, answer!(time::getcpu)),
    (Sysno::rseq, Absent(Errno::ENOSYS)),
    (Sysno::clone, Kernel),
    (Sysno::clone3, Kernel),
    (Sysno::exit, Kernel),
    (Sysno::exit_group, Kernel),
    (Sysno::gettid, Kernel),
    (Sysno::set_tid_address, Kernel),
    (Sysno::set_robust_list, Kernel),
    (Sysno::get_robust_list, Kernel),
    (Sysno::membarrier, Kernel),
    (Sysno::sched_getparam, Kernel),
    (Sysno::sched_getattr, Kernel),
    (Sysno::sched_setattr, Kernel),
    (Sysno::sched_setparam, Kernel),
    (Sysno::sched_getscheduler, Kernel),
    (Sysno::sched_setscheduler, Kernel),
    (Sysno::sched_get_priority_max, Kernel),
    (Sysno::sched_get_priority_min, Kernel),
    (Sysno::getpriority, Kernel),
    (Sysno::setpriority, Kernel),
    // Processes.
    (Sysno::execve, Kernel),
    (Sysno::execveat, Kernel),
    (Sysno::wait4, answer!(children::wait4)),
    (Sysno::waitid, answer!(children::waitid)),
    (Sysno::getpid, Kernel),
    (Sysno::getppid, Kernel),
    (Sysno::getpgid, Kernel),
    (Sysno::setpgid, Kernel),
    (Sysno::getsid, Kernel),
    (Sysno::setsid, Kernel),
    (Sysno::getuid, Kernel),
    (Sysno::geteuid, Kernel),
    (Sysno::getgid, Kernel),
    (Sysno::getegid, Kernel),
    (Sysno::getresuid, Kernel),
    (Sysno::getresgid, Kernel),
    (Sysno::getgroups, answer!(super::users::getgroups)),
    (Sysno::setuid, Kernel),
    (Sysno::setgid, Kernel),
    (Sysno::setreuid, Kernel),
    (Sysno::setregid, Kernel),
    (Sysno::setresuid, Kernel),
    (Sysno::setresgid, Kernel),
    (Sysno::setgroups, Kernel),
    (Sysno::setfsuid, Kernel),
    (Sysno::setfsgid, Kernel),
    (Sysno::capget, Kernel),
    (Sysno::capset, Kernel),
    (Sysno::prctl, answer!(signals::prctl)),
    (Sysno::seccomp, Without(Errno::EINVAL)),
    (Sysno::landlock_create_ruleset, Without(Errno::ENOSYS)),
    (Sysno::getrlimit, answer!(limits::get)),
    (Sysno::setrlimit, answer!(limits::set)),
    (Sysno::prlimit64, answer!(limits::exchange)),
    (Sysno::uname, answer!(proc::uname)),
    (Sysno::personality, Kernel),
    (Sysno::ioprio_get, Kernel),
    (Sysno::ioprio_set, Kernel),
    (Sysno::pidfd_open, Without(Errno::ENOSYS)),
    (Sysno::pidfd_send_signal, Without(Errno::ENOSYS)),
    (Sysno::pidfd_getfd, Without(Errno::ENOSYS)),
    // Signals.
    (Sysno::kill, answer!(signals::kill)),
    (Sysno::tgkill, answer!(signals::tgkill)),
    (Sysno::tkill, answer!(signals::tkill)),
    (Sysno::rt_tgsigqueueinfo, answer!(signals::tgkill)),
    (Sysno::rt_sigqueueinfo, answer!(signals::kill)),
    (Sysno::rt_sigsuspend, answer!(signals::rt_sigsuspend)),
    (Sysno::rt_sigtimedwait, answer!(signals::rt_sigtimedwait)),
    (Sysno::signalfd4, answer!(signals::signalfd4)),
    (Sysno::rt_sigaction, answer!(signals::rt_sigaction)),
    (Sysno::rt_sigprocmask, Kernel),
    (Sysno::rt_sigpending, Kernel),
    (Sysno::rt_sigreturn, Kernel),
    (Sysno::restart_syscall, Kernel),
    (Sysno::sigaltstack, Kernel),
    // Memory.
    (Sysno::brk, Kernel),
    (Sysno::mmap, answer!(files::mmap)),
    (Sysno::munmap, Kernel),
    (Sysno::mremap, Kernel),
    (Sysno::mprotect, Kernel),
    (Sysno::madvise, Kernel),
    (Sysno::mincore, Kernel),
    (Sysno::mlock, answer!(limits::lock_memory)),
    (Sysno::mlock2, answer!(limits::mlock2)),
    (Sysno::munlock, Kernel),
    (Sysno::mlockall, answer!(limits::mlockall)),
    (Sysno::munlockall, Kernel),
    (Sysno::msync, answer!(files::change)),
    (Sysno::memfd_create, Kernel),
    (Sysno::get_mempolicy, Kernel),
    (Sysno::set_mempolicy, Kernel),
    (Sysno::mbind, Kernel),
    (Sysno::pkey_alloc, Absent(Errno::ENOSPC)),
    (Sysno::shmget, Kernel),
    (Sysno::shmat, Kernel),
    (Sysno::shmdt, Kernel),
    (Sysno::shmctl, Kernel),
    (Sysno::userfaultfd, Without(Errno::ENOSYS)),
    // System V semaphores.
    (Sysno::semget, answer!(semaphores::semget)),
    (Sysno::semctl, answer!(semaphores::semctl)),
    (Sysno::semop, answer!(semaphores::semop)),
    (Sysno::semtimedop, answer!(semaphores::semtimedop)),
    // Randomness.
    (Sysno::getrandom, answer!(data::getrandom)),
    // Descriptors.
    (Sysno::close, answer!(descriptors::close)),
    (Sysno::close_range, answer!(descriptors::close_range)),
    (Sysno::dup, answer!(descriptors::dup)),
    (Sysno::dup3, answer!(descriptors::dup3)),
    (Sysno::fcntl, answer!(descriptors::fcntl)),
    (Sysno::ioctl, answer!(descriptors::ioctl)),
    (Sysno::pipe2, answer!(descriptors::pipe2)),
    (Sysno::eventfd2, answer!(descriptors::eventfd2)),
    // Data.
    (Sysno::read, answer!(data::read)),
    (Sysno::readv, answer!(data::readv)),
    (Sysno::recvfrom, answer!(data::recvfrom)),
    (Sysno::recvmsg, answer!(data::recvmsg)),
    (Sysno::write, answer!(data::write)),
    (Sysno::writev, answer!(data::writev)),
    (Sysno::sendto, answer!(data::sendto)),
    (Sysno::sendmsg, answer!(data::sendmsg)),
    (Sysno::sendmmsg, answer!(data::mmsg)),
    (Sysno::recvmmsg, answer!(data::mmsg)),
    (Sysno::sendfile, answer!(splice::sendfile)),
    (Sysno::splice, answer!(splice::splice)),
    (Sysno::tee, answer!(splice::tee)),
    (Sysno::copy_file_range, answer!(files::change)),
    (Sysno::pread64, Kernel),
    (Sysno::preadv, Kernel),
    (Sysno::preadv2, answer!(data::vectored_at)),
    (Sysno::pwrite64, answer!(files::change)),
    (Sysno::pwritev, answer!(files::change)),
    (Sysno::pwritev2, answer!(data::vectored_at)),
    (Sysno::lseek, Kernel),
    (Sysno::io_setup, answer!(aio::io_setup)),
    (Sysno::io_destroy, answer!(aio::io_destroy)),
    (Sysno::io_submit, answer!(aio::io_submit)),
    (Sysno::io_cancel, answer!(aio::io_cancel)),
    (Sysno::io_getevents, answer!(aio::io_getevents)),
    (Sysno::io_pgetevents, Without(Errno::ENOSYS)),
    (Sysno::io_uring_setup, Without(Errno::ENOSYS)),
    // Waiting for several descriptors.
    (Sysno::epoll_create1, answer!(poll::epoll_create1)),
    (Sysno::epoll_ctl, answer!(poll::epoll_ctl)),
    (Sysno::epoll_pwait, answer!(poll::epoll_pwait)),
    (Sysno::epoll_pwait2, answer!(poll::epoll_pwait2)),
    (Sysno::ppoll, answer!(poll::ppoll)),
    (Sysno::pselect6, answer!(poll::pselect6)),
    // Sockets.
    (Sysno::socket, answer!(sockets::socket)),
    (Sysno::socketpair, answer!(sockets::socketpair)),
    (Sysno::bind, answer!(sockets::bind)),
    (Sysno::listen, answer!(sockets::listen)),
    (Sysno::connect, answer!(sockets::connect)),
    (Sysno::accept, answer!(sockets::accept)),
    (Sysno::accept4, answer!(sockets::accept4)),
    (Sysno::shutdown, answer!(sockets::shutdown)),
    (Sysno::getsockname, answer!(sockets::getsockname)),
    (Sysno::getpeername, answer!(sockets::getpeername)),
    (Sysno::setsockopt, answer!(options::setsockopt)),
    (Sysno::getsockopt, answer!(options::getsockopt)),
    // Files.
    (Sysno::openat, answer!(files::openat)),
    (Sysno::openat2, Without(Errno::ENOSYS)),
    (Sysno::fstat, answer!(status::stat)),
    (FSTATAT, answer!(status::stat)),
    (Sysno::statx, answer!(status::stat)),
    (Sysno::readlinkat, answer!(files::readlinkat)),
    (Sysno::flock, answer!(files::flock)),
    (Sysno::fsync, answer!(files::change)),
    (Sysno::fdatasync, answer!(files::change)),
    (Sysno::syncfs, answer!(files::change)),
    // The machine's own disks do not belong to the world.
    (Sysno::sync, answer!(files::sync)),
    (Sysno::sync_file_range, Succeeds),
    (Sysno::faccessat, Kernel),
    (Sysno::faccessat2, Kernel),
    (Sysno::chroot, answer!(files::chroot)),
    (Sysno::getcwd, Kernel),
    (Sysno::chdir, Kernel),
    (Sysno::fchdir, Kernel),
    (Sysno::mkdirat, answer!(files::mkdirat)),
    (Sysno::unlinkat, answer!(files::change)),
    (Sysno::renameat, answer!(files::change)),
    (Sysno::renameat2, answer!(files::change)),
    (Sysno::linkat, answer!(files::change)),
    (Sysno::symlinkat, answer!(files::change)),
    (Sysno::mknodat, Kernel),
    (Sysno::fchmod, Kernel),
    (Sysno::fchmodat, Kernel),
    (Sysno::fchmodat2, Without(Errno::ENOSYS)),
    (Sysno::fchown, Kernel),
    (Sysno::fchownat, Kernel),
    (Sysno::umask, Kernel),
    (Sysno::truncate, answer!(files::change)),
    (Sysno::ftruncate, answer!(files::change)),
    (Sysno::fallocate, answer!(status::fallocate)),
    (Sysno::fadvise64, Kernel),
    (Sysno::readahead, Kernel),
    (Sysno::getdents64, Kernel),
    (Sysno::statfs, answer!(status::statfs)),
    (Sysno::fstatfs, answer!(status::statfs)),
    (Sysno::utimensat, answer!(status::utimensat)),
    (Sysno::getxattr, Kernel),
    (Sysno::lgetxattr, Kernel),
    (Sysno::fgetxattr, Kernel),
    (Sysno::setxattr, answer!(files::change)),
    (Sysno::fsetxattr, answer!(files::change)),
    (Sysno::lsetxattr, answer!(files::change)),
    (Sysno::removexattr, answer!(files::change)),
    (Sysno::lremovexattr, answer!(files::change)),
    (Sysno::fremovexattr, answer!(files::change)),
    (Sysno::listxattr, Kernel),
    (Sysno::llistxattr, Kernel),
    (Sysno::flistxattr, Kernel),
    (Sysno::inotify_init1, answer!(inotify::inotify_init1)),
    (
        Sysno::inotify_add_watch,
        answer!(inotify::inotify_add_watch),
    ),
    (Sysno::inotify_rm_watch, answer!(inotify::inotify_rm_watch)),
    (Sysno::name_to_handle_at, Without(Errno::EOPNOTSUPP)),
    // Calls that would reach outside the world.
    (Sysno::ptrace, Without(Errno::EPERM)),
    (Sysno::unshare, Without(Errno::EPERM)),
    (Sysno::setns, Without(Errno::EPERM)),
    (Sysno::mount, Without(Errno::EPERM)),
    (Sysno::umount2, Without(Errno::EPERM)),
    (Sysno::perf_event_open, Without(Errno::EACCES)),
    (Sysno::sethostname, Without(Errno::EPERM)),
    (Sysno::bpf, Without(Errno::EPERM)),
];

/// The [legacy calls](crate::arch::superseded) that do not share the row of a newer call.
#[cfg(target_arch = "x86_64")]
const LEGACY_ROWS: &[(Sysno, Row)] = &[
    (Sysno::time, answer!(super::superseded::time)),
    (Sysno::alarm, answer!(super::superseded::alarm)),
    (Sysno::pause, answer!(super::superseded::pause)),
    (Sysno::poll, answer!(super::superseded::poll)),
    (Sysno::select, answer!(super::superseded::select)),
    (Sysno::utime, answer!(super::superseded::utime)),
    (Sysno::futimesat, answer!(super::superseded::futimesat)),
    (
        Sysno::epoll_create,
        answer!(super::superseded::epoll_create),
    ),
    (Sysno::fork, Kernel),
    (Sysno::vfork, Kernel),
    (Sysno::getpgrp, Kernel),
    (Sysno::arch_prctl, Kernel),
    (Sysno::access, Kernel),
    (Sysno::mknod, Kernel),
    (Sysno::chmod, Kernel),
    (Sysno::chown, Kernel),
    (Sysno::lchown, Kernel),
    (Sysno::getdents, Kernel),
];

#[cfg(not(target_arch = "x86_64"))]
const LEGACY_ROWS: &[(Sysno, Row)] = &[];
