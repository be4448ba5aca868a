//! Answers a request to [list the threads](crate::threads) of a host.

use std::fs;

use super::backtrace::Symbols;
use super::{Awaited, Stopped, Supervisor, Thread, start};
use crate::calls::Call;
use crate::hosts::Host;
use crate::kernel::{Address, Kind, NEVER, ObjectId};
use crate::threads::{Resource, ThreadState, WaitsFor};

impl Supervisor {
    pub(super) fn list_threads(&self, host: Host) -> Vec<ThreadState> {
        let (processes, mut symbols) = (self.processes_on(host), Symbols::default());
        self.threads
            .iter()
            .filter(|(_, thread)| processes.contains(&thread.process))
            .map(|(id, thread)| self.state_of(*id, thread, &mut symbols))
            .collect()
    }

    fn state_of(&self, id: i32, thread: &Thread, symbols: &mut Symbols) -> ThreadState {
        let call = match &thread.stopped {
            Stopped::AtCall(call, _) | Stopped::InKernel(_, call, _) => Some(call),
            Stopped::InCode => None,
        };
        let deadline =
            call.and_then(|call| call.again.filter(|it| *it != NEVER && !call.locks_file()));

        ThreadState {
            process: thread.process,
            program: start::program(thread.process),
            thread: id,
            name: start::program(id),
            call: call.map(Call::name),
            waits_for: self.waits_for(thread, call),
            waited_us: (self.kernel.now - thread.called_at) / 1000,
            timeout_us: deadline.map(|until| until.saturating_sub(self.kernel.now) / 1000),
            functions: symbols.backtrace(id),
        }
    }

    fn waits_for(&self, thread: &Thread, call: Option<&Call>) -> WaitsFor {
        if self.processes[&thread.process].is_paused {
            return WaitsFor::Resumption;
        }
        let Some(wait) = thread.wait() else {
            return WaitsFor::Nothing;
        };

        match (&wait.what, call) {
            (Awaited::Time, Some(call)) if call.locks_file() => {
                let file = fs::read_link(format!("/proc/{}/fd/{}", call.thread, call.descriptor()));
                WaitsFor::FileLock(file.unwrap_or_default().display().to_string())
            }
            (Awaited::Time, _) => WaitsFor::Time,
            (Awaited::Signal, _) => WaitsFor::Signal,
            (Awaited::Child | Awaited::VforkChild(_), _) => WaitsFor::Child,
            (Awaited::Futex, _) => WaitsFor::Futex(call.map_or(0, |call| call.arguments[0])),
            (Awaited::Semaphores(_), _) => WaitsFor::Semaphore,
            (Awaited::Memory, _) => WaitsFor::Memory,
            (Awaited::Held, _) if thread.is_throttled() => WaitsFor::Nothing,
            (Awaited::Held, _) => WaitsFor::Delay,
            (Awaited::Objects(objects), _) => {
                WaitsFor::Descriptors(objects.iter().map(|id| self.resource(*id)).collect())
            }
        }
    }

    fn resource(&self, id: ObjectId) -> Resource {
        let internet = |address: &Address| address.ip_and_port().map(Into::into);
        let own = || internet(&self.kernel.own_address(id).ok()?);
        match self.kernel.find(id).map(|object| &object.kind) {
            Some(Kind::Stream(_) | Kind::Tcp(_)) => Resource::Connection {
                peer: self.kernel.other_host(id),
                address: self
                    .kernel
                    .addresses(id)
                    .and_then(|[_, other]| internet(other)),
            },
            Some(Kind::Listener { .. }) => Resource::Listener(own()),
            Some(Kind::Datagrams(_)) => Resource::Datagrams(own()),
            Some(Kind::Pipe(_)) => Resource::Pipe,
            Some(Kind::Epoll(_)) => Resource::Epoll,
            Some(Kind::Timer(_)) => Resource::Timer,
            _ => Resource::Other,
        }
    }
}
