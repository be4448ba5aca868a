//! The file through which a test program controls the [hosts](crate::hosts) of the programs that it tests.

use nix::errno::Errno;
use nix::mount::{MntFlags, umount2};

use super::{Call, CallResult, Reply};
use crate::hosts::{Host, Order};
use crate::kernel::{Kind, NEVER};
use crate::supervisor::log::log;
use crate::supervisor::{Supervisor, mounts};

impl Supervisor {
    /// Returns the file as it is when it is opened. It then contains the traffic so far.
    pub(super) fn hosts_file(&self) -> Kind {
        let traffic = self.kernel.network.traffic();
        Kind::Hosts {
            text: serde_json::to_vec(&traffic).unwrap_or_default(),
            read: 0,
        }
    }

    /// Sets the date and rate of a host's clock, and moves the deadlines that depend on it.
    fn set_host_clock(&mut self, host: Host, ahead_ns: i64, rate_ppm: u32) {
        self.kernel.set_date(host, ahead_ns, rate_ppm);
        self.replan_alarms(host);
        self.follow_date(host);
    }

    /// Moves a process that has just started to a host, which has power from then on.
    fn place_on_host(&mut self, process: i32, host: Host) -> Result<(), Errno> {
        self.processes.get_mut(&process).ok_or(Errno::ESRCH)?.host = host;
        self.journal_stderr(process, process);
        self.kernel.power_on(host);
        self.note_start(host);
        Ok(())
    }

    /// Saves or rewinds to a checkpoint. The program gets only a number, so the reason for a failure is logged.
    fn try_checkpoint(
        &mut self,
        action: fn(&mut Self, i32) -> std::io::Result<()>,
        fork: i32,
    ) -> Result<(), Errno> {
        action(self, fork).map_err(|why| {
            log!(self, Debug, "cannot use a checkpoint: {why}");
            Errno::EOPNOTSUPP
        })
    }

    /// Carries out an order that a program has written to the file.
    pub(super) fn handle_order(&mut self, call: &Call, order: &[u8]) -> CallResult {
        // Disks and containers may move files.
        self.open_paths.clear();
        match serde_json::from_slice(order).map_err(|_| Errno::EINVAL)? {
            Order::Place { process, host } => self.place_on_host(process, host)?,
            Order::GiveAddress { host, address } => {
                self.kernel.network.give_address(host, address);
            }
            Order::Replace { file, by } => {
                mounts::bind(&by, &file)?;
                self.replaced.push((by, file));
            }
            Order::Log(text) => log!(self, Nemesis, "{}", text.trim_end()),
            Order::Cut(links) => self.kernel.cut(links),
            Order::Reset(one, other) => self.kernel.reset_between(one, other)?,
            Order::BackOff(is_on) => self.kernel.set_backoff(is_on),
            Order::PowerOff(host, peers) => self.kernel.power_off(host, peers),
            Order::Disturb(lateness) => self.kernel.network.disturb(lateness),
            Order::Duplicate(ppm) => self.kernel.network.duplicated_ppm = ppm,
            Order::SetClock {
                host,
                ahead_ns,
                rate_ppm,
            } => self.set_host_clock(host, ahead_ns, rate_ppm),
            Order::Begin => {
                self.kernel.journal.since = Some(self.kernel.now);
                if let Some(wait) = self.begin_test(call.thread) {
                    return Ok(Reply::Wait(wait));
                }
            }
            Order::AwaitIdle(at_most) => {
                if let Some(wait) = self.await_idle(call.thread, at_most) {
                    return Ok(Reply::Wait(wait));
                }
                if self.has_parked_thread() {
                    return Err(Errno::EBUSY);
                }
            }
            Order::AwaitDeadline(within) => {
                if let Some(wait) = self.await_deadline(within)? {
                    return Ok(Reply::Wait(wait));
                }
            }
            Order::FindDeadline(within) => _ = self.await_deadline(within)?,
            Order::Ask(question) => self.question = Some(question),
            Order::Checkpoint(fork) => self.try_checkpoint(Self::save_checkpoint, fork)?,
            Order::Rewind(fork) => self.try_checkpoint(Self::rewind, fork)?,
            Order::DropCheckpoint(id) => self.drop_checkpoint(id),
            Order::Carried {
                from,
                to,
                bytes,
                is_blocked,
            } => {
                let (now, journal) = (self.kernel.now, &mut self.kernel.journal);
                let ticket = journal.sent(now, [(from, 0), (to, 0)], &bytes);
                if is_blocked {
                    journal.blocked(ticket);
                } else {
                    journal.arrived(ticket, now);
                }
            }
            Order::Nodes(order) => self.handle_node_order(order)?,
            Order::Containers(order) => self.handle_container_order(order)?,
            Order::Mount(folder) => self.disks()?.mount(&folder)?,
            Order::Unmount(folder) => umount2(&folder, MntFlags::MNT_DETACH)?,
            Order::SlowDisk { host, delay } => {
                let delay = u64::try_from(delay.as_nanos()).unwrap_or(NEVER);
                self.kernel.sync_delays.insert(host, delay);
            }
        }
        Ok(Reply::Result(order.len() as i64))
    }
}
