//! The calls for System V semaphores.

use nix::errno::Errno;
use nix::libc;

use super::{Call, CallResult, Reply};
use crate::abi::{SemBuf, Timespec};
use crate::kernel::{NEVER, Semaphore};
use crate::memory::Ptr;
use crate::supervisor::{Awaited, Supervisor};

/// Linux's default `SEMOPM`.
const OPERATIONS_MAX: u32 = 500;

pub(super) fn semget(
    supervisor: &mut Supervisor,
    call: &Call,
    key: i32,
    size: u32,
    flags: i32,
) -> CallResult {
    let host = supervisor.host_of(call);
    let id = supervisor
        .kernel
        .semaphores
        .open(host, key, size as usize, flags)?;
    Ok(Reply::Result(id.into()))
}

pub(super) fn semctl(
    supervisor: &mut Supervisor,
    call: &Call,
    id: i32,
    index: u32,
    command: i32,
    argument: u64,
) -> CallResult {
    let set = supervisor.kernel.semaphores.get_mut(id);
    let selected = |set: &[Semaphore]| set.get(index as usize).cloned().ok_or(Errno::EINVAL);
    let array = call.pointer::<u16>(argument);

    match command {
        libc::GETVAL => return Ok(Reply::Result(selected(set?)?.value.into())),
        libc::GETPID => return Ok(Reply::Result(selected(set?)?.process.into())),
        libc::GETALL => {
            array.write_array(&Vec::from_iter(set?.iter().map(|it| it.value as u16)))?
        }
        libc::SETVAL => {
            *set?.get_mut(index as usize).ok_or(Errno::EINVAL)? =
                Semaphore::new(argument as i32, call.process)?
        }
        libc::SETALL => {
            let set = set?;
            let values = array.read_array(set.len())?.into_iter();
            *set = values
                .map(|value| Semaphore::new(value.into(), call.process))
                .collect::<Result<_, _>>()?;
        }
        libc::IPC_RMID => {
            set?;
            supervisor.kernel.semaphores.remove(id);
        }
        _ => return Err(supervisor.refuse(call, &format!("command {command}"), Errno::EINVAL)),
    }

    supervisor.wake_semaphore_waiters(id);
    Ok(Reply::Result(0))
}

pub(super) fn semop(
    supervisor: &mut Supervisor,
    call: &Call,
    id: i32,
    operations: Ptr<SemBuf>,
    count: u32,
) -> CallResult {
    semtimedop(supervisor, call, id, operations, count, call.pointer(0))
}

pub(super) fn semtimedop(
    supervisor: &mut Supervisor,
    call: &Call,
    id: i32,
    operations: Ptr<SemBuf>,
    count: u32,
    timeout: Ptr<Timespec>,
) -> CallResult {
    let operations = match count {
        0 => return Err(Errno::EINVAL),
        1..=OPERATIONS_MAX => operations.read_array(count as usize)?,
        _ => return Err(Errno::E2BIG),
    };
    let now = supervisor.kernel.now;
    let timeout = timeout
        .read_optional()?
        .map_or(Ok(NEVER), Timespec::to_time)?;
    let until = call.again.unwrap_or(now.saturating_add(timeout));

    let set = match supervisor.kernel.semaphores.get_mut(id) {
        Err(_) if call.again.is_some() => return Err(Errno::EIDRM),
        set => set?,
    };
    if operations
        .iter()
        .any(|it| usize::from(it.index) >= set.len())
    {
        return Err(Errno::EFBIG);
    }

    // Either all operations take effect, or none does.
    let mut changed = set.clone();
    for operation in operations {
        match changed[usize::from(operation.index)].apply(operation, call.process) {
            Err(Errno::EAGAIN) if !operation.has(libc::IPC_NOWAIT) && now < until => {
                return supervisor.wait_until(call, Awaited::Semaphores(id), |_| Ok(until));
            }
            result => result?,
        }
    }
    *set = changed;

    // Without the yield, a thread that takes a lock in a loop would starve those that wait for it.
    supervisor.wake_semaphore_waiters(id);
    Ok(Reply::Yield)
}

impl Supervisor {
    pub(crate) fn wake_semaphore_waiters(&mut self, id: i32) {
        self.end_waits(&|_, what| *what == Awaited::Semaphores(id));
    }
}
