//! `O_ASYNC`: a socket or pipe sends SIGIO to its owner when it becomes readable. For example, the first process of nginx
//! asks for that on the sockets to its workers.

use nix::errno::Errno;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use super::{Call, CallResult, Reply};
use crate::kernel::{ObjectId, ready};
use crate::supervisor::Supervisor;

impl Supervisor {
    /// Handles `F_SETOWN`. The stand-in keeps the owner too, for `F_GETOWN`.
    pub(super) fn set_owner(&mut self, call: &Call, id: ObjectId, owner: i32) -> CallResult {
        if owner < 0 {
            return Err(self.refuse(call, "F_SETOWN for a process group", Errno::EINVAL));
        }
        self.kernel.object(id).owner = owner;
        Ok(Reply::Kernel)
    }

    /// Sends the signal of an object that has changed, if it has one.
    pub(crate) fn notify_owner(&mut self, id: ObjectId) {
        let owner = self
            .kernel
            .find(id)
            .filter(|object| object.is_asynchronous)
            .map(|object| object.owner);
        if let Some(owner) = owner
            && self
                .processes
                .get(&owner)
                .is_some_and(|process| !process.has_ended)
            && self.kernel.ready(id) & (ready::READ | ready::HANG_UP) != 0
            && kill(Pid::from_raw(owner), Signal::SIGIO).is_ok()
        {
            self.interrupt_process(owner);
        }
    }
}
