//! The users of [containers](crate::containers). Linux knows only one user in a world, so the others are pretended.
//!
//! For example, an entry point begins as user 0, calls `chown`, and becomes user 999. Its ids change, but its
//! permissions do not: every file seems to belong to the process that asks.

use nix::errno::Errno;
use nix::libc;

use super::{Call, Reply};
use crate::memory;
use crate::supervisor::{After, Supervisor, USER};

/// The calls at which only the threads of containers stop.
pub(crate) const CALLS: [i64; 19] = [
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
    libc::SYS_chown,
    libc::SYS_lchown,
    libc::SYS_fchown,
    libc::SYS_fchownat,
];

/// The argument that leaves an id as it is.
const SAME: u32 = u32::MAX;

const EFFECTIVE: usize = 1;

impl Supervisor {
    /// Returns the effective user and group of a process.
    pub(super) fn user_of(&self, process: i32) -> [u32; 2] {
        let ids = self.identity_of(process).and_then(|it| it.ids);
        ids.map_or([USER; 2], |ids| ids.map(|ids| ids[EFFECTIVE]))
    }
}

/// Answers a call that Linux makes for processes without pretended ids.
pub(crate) fn answer(world: &mut Supervisor, call: &Call) -> Result<Reply, Errno> {
    let process = world.processes.get_mut(&call.process);
    let Some([user, group]) = process.and_then(|it| it.identity.ids.as_mut()) else {
        return Ok(Reply::Kernel);
    };
    let is_root = user[EFFECTIVE] == 0;
    let [first, second, third, ..] = call.arguments.map(|argument| argument as u32);

    match call.number as i64 {
        libc::SYS_getuid => Ok(Reply::Result(user[0].into())),
        libc::SYS_getgid => Ok(Reply::Result(group[0].into())),
        libc::SYS_geteuid | libc::SYS_setfsuid => Ok(Reply::Result(user[EFFECTIVE].into())),
        libc::SYS_getegid | libc::SYS_setfsgid => Ok(Reply::Result(group[EFFECTIVE].into())),
        libc::SYS_getresuid => tell(call, *user),
        libc::SYS_getresgid => tell(call, *group),
        libc::SYS_setuid => change(user, of_one(first, is_root), is_root),
        libc::SYS_setgid => change(group, of_one(first, is_root), is_root),
        libc::SYS_setreuid => change(user, of_two(first, second), is_root),
        libc::SYS_setregid => change(group, of_two(first, second), is_root),
        libc::SYS_setresuid => change(user, [first, second, third], is_root),
        // `setpriv` keeps its capabilities, and changes its group after its user.
        libc::SYS_setresgid => change(group, [first, second, third], true),
        libc::SYS_setgroups => Ok(Reply::Result(0)),
        libc::SYS_chown | libc::SYS_lchown | libc::SYS_fchown => Ok(keep_owner(call, 1)),
        libc::SYS_fchownat => Ok(keep_owner(call, 2)),
        _ => Ok(Reply::Kernel),
    }
}

fn tell(call: &Call, ids: [u32; 3]) -> Result<Reply, Errno> {
    for (id, address) in ids.into_iter().zip(call.arguments) {
        memory::write(call.thread, address, &id.to_ne_bytes())?;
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
fn change(ids: &mut [u32; 3], new: [u32; 3], is_root: bool) -> Result<Reply, Errno> {
    if !is_root && new.iter().any(|id| *id != SAME && !ids.contains(id)) {
        return Err(Errno::EPERM);
    }
    for (id, new) in ids.iter_mut().zip(new).filter(|(_, new)| *new != SAME) {
        *id = new;
    }
    Ok(Reply::Result(0))
}

/// Lets Linux look for the file, and change nothing. `user` is the position of the argument with the new user.
fn keep_owner(call: &Call, user: usize) -> Reply {
    let mut arguments = call.arguments;
    arguments[user..user + 2].fill(SAME.into());
    Reply::Instead {
        number: call.number,
        arguments,
        then: After::Nothing,
    }
}
