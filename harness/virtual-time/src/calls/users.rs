//! The users of [containers](crate::containers). Linux knows only one user in a world, so the others are pretended.
//!
//! For example, an entry point begins as user 0, calls `chown`, and becomes user 999. Every file seems to belong to
//! the process that asks. The programs that it starts from then on must respect the modes of files.

use std::os::fd::RawFd;

use nix::errno::Errno;
use nix::libc;

use super::{Call, CallResult, Handler, Reply};
use crate::memory::Ptr;
use crate::supervisor::{After, Supervisor, USER};

/// The calls at which only the threads of containers stop, besides the [legacy ones](crate::arch::superseded::CHOWN).
pub(crate) const CALLS: [i64; 17] = [
    libc::SYS_getuid,
    libc::SYS_geteuid,
    libc::SYS_getgid,
    libc::SYS_getegid,
    libc::SYS_getresuid,
    libc::SYS_getresgid,
    libc::SYS_setuid,
    libc::SYS_setgid,
    libc::SYS_setreuid,
    libc::SYS_setregid,
    libc::SYS_setresuid,
    libc::SYS_setresgid,
    libc::SYS_setgroups,
    libc::SYS_setfsuid,
    libc::SYS_setfsgid,
    libc::SYS_fchown,
    libc::SYS_fchownat,
];

/// The argument that leaves an id as it is.
const SAME: u32 = u32::MAX;

const EFFECTIVE: usize = 1;

const GROUPS_MAX: u32 = 65_536;
const CAP_DAC_OVERRIDE: i32 = 1;

impl Supervisor {
    /// Returns the effective user and group of a process.
    pub(super) fn user_of(&self, process: i32) -> [u32; 2] {
        let ids = self.identity_of(process).and_then(|it| it.ids);
        ids.map_or([USER; 2], |ids| ids.map(|ids| ids[EFFECTIVE]))
    }
}

/// Answers a call that Linux makes for processes without pretended ids.
pub(crate) fn answer(supervisor: &mut Supervisor, call: &Call) -> CallResult {
    let process = supervisor.processes.get_mut(&call.process);
    let Some(identity) = process.map(|it| &mut it.identity) else {
        return Ok(Reply::Kernel);
    };
    let Some([user, group]) = &mut identity.ids else {
        return Ok(Reply::Kernel);
    };
    let is_root = user[EFFECTIVE] == 0;
    // The calls that set ids take the first one, two or three of these.
    let [real, effective, saved, ..] = call.arguments.map(|id| id as u32);

    let reply = match call.canonical {
        libc::SYS_getuid => Ok(Reply::Result(user[0].into())),
        libc::SYS_getgid => Ok(Reply::Result(group[0].into())),
        libc::SYS_geteuid | libc::SYS_setfsuid => Ok(Reply::Result(user[EFFECTIVE].into())),
        libc::SYS_getegid | libc::SYS_setfsgid => Ok(Reply::Result(group[EFFECTIVE].into())),
        libc::SYS_getresuid => write_ids(call, *user),
        libc::SYS_getresgid => write_ids(call, *group),
        libc::SYS_setuid => change(user, of_one(real, is_root), is_root),
        libc::SYS_setgid => change(group, of_one(real, is_root), is_root),
        libc::SYS_setreuid => change(user, of_two(real, effective), is_root),
        libc::SYS_setregid => change(group, of_two(real, effective), is_root),
        libc::SYS_setresuid => change(user, [real, effective, saved], is_root),
        // `setpriv` keeps its capabilities, and changes its group after its user.
        libc::SYS_setresgid => change(group, [real, effective, saved], true),
        libc::SYS_setgroups if real > GROUPS_MAX => Err(Errno::EINVAL),
        libc::SYS_setgroups => {
            identity.groups = call.pointer(call.arguments[1]).read_array(real as usize)?;
            Ok(Reply::Result(0))
        }
        libc::SYS_fchown => return Ok(fchown.handle(supervisor, call)),
        libc::SYS_fchownat => return Ok(fchownat.handle(supervisor, call)),
        _ => return Ok(Reply::Kernel),
    };

    if is_root && !user.contains(&0) {
        let arguments = [
            libc::PR_CAP_AMBIENT,
            libc::PR_CAP_AMBIENT_LOWER,
            CAP_DAC_OVERRIDE,
        ];
        return Ok(Reply::instead(
            libc::SYS_prctl,
            &arguments.map(|it| it as u64),
            After::Nothing,
        ));
    }
    reply
}

pub(super) fn getgroups(
    supervisor: &mut Supervisor,
    call: &Call,
    room: u32,
    list: Ptr<u32>,
) -> CallResult {
    let groups = supervisor
        .identity_of(call.process)
        .map_or(&[][..], |it| &it.groups);
    if room.cast_signed() < 0 || (1..groups.len()).contains(&(room as usize)) {
        return Err(Errno::EINVAL);
    }
    if room > 0 && !groups.is_empty() {
        list.write_array(groups)?;
    }
    Ok(Reply::Result(groups.len() as i64))
}

fn write_ids(call: &Call, ids: [u32; 3]) -> CallResult {
    for (id, address) in ids.into_iter().zip(call.arguments) {
        call.pointer(address).write(id)?;
    }
    Ok(Reply::Result(0))
}

fn of_one(id: u32, is_root: bool) -> [u32; 3] {
    if is_root { [id; 3] } else { [SAME, id, SAME] }
}

fn of_two(real: u32, effective: u32) -> [u32; 3] {
    [real, effective, if real == SAME { SAME } else { effective }]
}

/// Changes ids. Only root may take one that the process does not have.
fn change(ids: &mut [u32; 3], new: [u32; 3], is_root: bool) -> CallResult {
    if !is_root && new.iter().any(|id| *id != SAME && !ids.contains(id)) {
        return Err(Errno::EPERM);
    }
    for (id, new) in ids.iter_mut().zip(new).filter(|(_, new)| *new != SAME) {
        *id = new;
    }
    Ok(Reply::Result(0))
}

/// Lets Linux look for the file, and change nothing.
fn fchown(_: &mut Supervisor, _: &Call, descriptor: RawFd) -> Reply {
    let arguments = [descriptor as u64, SAME.into(), SAME.into()];
    Reply::instead(libc::SYS_fchown, &arguments, After::Nothing)
}

fn fchownat(
    _: &mut Supervisor,
    _: &Call,
    folder: RawFd,
    path: Ptr,
    _user: u32,
    _group: u32,
    flags: u64,
) -> Reply {
    let arguments = [folder as u64, path.address, SAME.into(), SAME.into(), flags];
    Reply::instead(libc::SYS_fchownat, &arguments, After::Nothing)
}
