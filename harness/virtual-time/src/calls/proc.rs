//! The files in /proc and /sys whose real content differs between runs or machines. They describe an idle machine with
//! one processor and 8 GiB of memory.

use std::fs;

use nix::libc;

use super::addresses::octets;
use super::time::TICK;
use super::{Call, CallResult, Reply, limits};
use crate::arch::{MACHINE, instructions};
use crate::kernel::{Address, SECOND, TcpState, Time};
use crate::memory::Ptr;
use crate::supervisor::Supervisor;
use crate::supervisor::mounts::{LISTED, NAME};

/// The only entry of `smaps`, with the sizes of `status`. The real counts of dirty pages differ after a snapshot.
const MAPPING: &str = "00400000-06800000 rw-p 00000000 00:00 0\nSize: 102400 kB\nRss: 40960 kB\nPss: 40960 kB\n\
                       Shared_Clean: 0 kB\nShared_Dirty: 0 kB\nPrivate_Clean: 0 kB\nPrivate_Dirty: 40960 kB\n\
                       Referenced: 40960 kB\nAnonymous: 40960 kB\nAnonHugePages: 0 kB\nSwap: 0 kB\n";

impl Supervisor {
    /// Returns the text of a file, if it is one of these.
    pub(super) fn text_of(&self, path: &str, call: &Call) -> Option<String> {
        if let Some("online" | "possible" | "present") =
            path.strip_prefix("/sys/devices/system/cpu/")
        {
            return Some(match self.processors_of(call) {
                1 => "0\n".to_owned(),
                count => format!("0-{}\n", count - 1),
            });
        }
        // This is a link to /proc/self/mounts.
        if path == "/etc/mtab" {
            return Some(mounts(false));
        }
        // A container has its own file.
        if path == "/etc/hostname" && self.root_of(call).is_none() {
            return Some(format!("{}\n", self.host_name_of(call.process)));
        }
        let (name, own) = (path.strip_prefix("/proc/")?, call.process);
        let ticks = self.uptime(call) / TICK;
        Some(match name {
            "net/tcp" | "self/net/tcp" => self.connections(call, libc::AF_INET),
            "net/tcp6" | "self/net/tcp6" => self.connections(call, libc::AF_INET6),
            "cpuinfo" => instructions::cpuinfo()?,
            "vmstat" => "nr_free_pages 1572864\npgpgin 0\npgpgout 0\npswpin 0\npswpout 0\npgfault 0\npgmajfault 0\n".to_owned(),
            "diskstats" | "interrupts" | "softirqs" | "schedstat" => String::new(),
            "sys/net/core/somaxconn" => "4096\n".to_owned(),
            "sys/vm/max_map_count" | "sys/kernel/threads-max" => "1048576\n".to_owned(),
            "sys/fs/nr_open" | "sys/fs/file-max" => format!("{}\n", limits::FILES_MAX),
            "sys/vm/overcommit_memory" => "1\n".to_owned(),
            "sys/kernel/osrelease" => format!("{RELEASE}\n"),
            "sys/kernel/hostname" => format!("{}\n", self.host_name_of(own)),
            "version" => format!("Linux version {RELEASE}\n"),
            "cgroups" => "#subsys_name\thierarchy\tnum_cgroups\tenabled\n".to_owned(),
            "mounts" => mounts(false),
            "uptime" => format!("{0}.{1:02} {0}.{1:02}\n", ticks / 100, ticks % 100),
            "loadavg" => "0.00 0.00 0.00 1/20 1\n".to_owned(),
            "meminfo" => "MemTotal: 8388608 kB\nMemFree: 6291456 kB\nMemAvailable: 6291456 kB\n\
                          Buffers: 0 kB\nCached: 0 kB\nSwapTotal: 0 kB\nSwapFree: 0 kB\n"
                .to_owned(),
            "stat" => {
                let booted = self.date(call).saturating_sub(self.uptime(call)) / SECOND;
                format!(
                    "cpu  0 0 0 {ticks} 0 0 0 0 0 0\ncpu0 0 0 0 {ticks} 0 0 0 0 0 0\nctxt 0\nbtime {booted}\nprocesses 1\n"
                )
            }
            "sys/kernel/random/uuid" => self.random_uuid(self.kernel.now),
            "sys/kernel/random/boot_id" => match self.kernel.clocks.boot_id(self.host_of(call)) {
                Some(id) => uuid(id),
                None => self.random_uuid(0),
            },
            _ => {
                let (process, file) = name.split_once('/')?;
                let process = if process == "self" {
                    own
                } else if process == "thread-self" {
                    call.thread
                } else {
                    process.parse().ok()?
                };
                self.process_text(name, file, process)?
            }
        })
    }

    /// Returns the text of a file in the folder of a process or thread. `name` includes that folder.
    fn process_text(&self, name: &str, file: &str, process: i32) -> Option<String> {
        Some(match file.rsplit('/').next()? {
            "stat" => self.process_stat(name, process)?,
            "status" => process_status(name, process)?,
            "limits" => {
                let owner = self.threads.get(&process).map_or(process, |it| it.process);
                limits::table(&real_text(name, process)?, self.identity_of(owner)?)
            }
            "io" => "rchar: 0\nwchar: 0\nsyscr: 0\nsyscw: 0\nread_bytes: 0\nwrite_bytes: 0\ncancelled_write_bytes: 0\n".to_owned(),
            "statm" => "25600 10240 2560 0 0 0 0\n".to_owned(),
            "smaps" | "smaps_rollup" => MAPPING.to_owned(),
            "mountinfo" => mounts(true),
            "mounts" => mounts(false),
            "cgroup" => "0::/\n".to_owned(),
            "schedstat" => "0 0 0\n".to_owned(),
            _ => return None,
        })
    }

    fn random_uuid(&self, time: Time) -> String {
        uuid(&self.randomness.bytes(16, u64::MAX, time))
    }

    /// Returns the kernel's text about a process or thread, but with no processor time and a fixed amount of memory.
    fn process_stat(&self, name: &str, process: i32) -> Option<String> {
        let text = real_text(name, process)?;
        let known = self.processes.get(&process);
        let is_paused = known.is_some_and(|process| process.is_paused);
        let (name, fields) = text.rsplit_once(") ")?;
        let state = if is_paused { "T" } else { "S" };

        let fields = fields
            .split_whitespace()
            .enumerate()
            .map(|(at, field)| match at {
                0 if field != "Z" => state,
                // These are flags, page faults, times, sizes, addresses, and the start time.
                6..=14 | 19 | 22.. => "0",
                20 => "104857600",
                21 => "10240",
                _ => field,
            });
        Some(format!(
            "{name}) {}\n",
            fields.collect::<Vec<_>>().join(" ")
        ))
    }

    /// Returns the TCP sockets of one domain on the caller's host, in the format of `/proc/net/tcp`.
    fn connections(&self, call: &Call, domain: i32) -> String {
        let ports_of = |host| self.kernel.network.ports_of(host);
        let place = |address: &Address| {
            let (ip, port) = address.ip_and_port()?;
            let octets = octets(ip, domain);
            let words = octets.as_chunks().0.iter();
            let ip: String = words
                .map(|word| format!("{:08X}", u32::from_ne_bytes(*word)))
                .collect();
            Some(format!("{ip}:{port:04X}"))
        };

        let objects = self.kernel.objects();
        let own =
            objects.filter(|(_, object)| ports_of(object.host) == ports_of(self.host_of(call)));
        let lines = own.filter_map(|(id, object)| {
            let socket = object.socket.as_ref().filter(|it| it.is_tcp() && it.domain == domain)?;
            let state = Some(self.kernel.tcp_state(id)).filter(|state| *state != TcpState::Closed)? as u8;
            let other = self.kernel.addresses(id).map_or_else(|| socket.wildcard(), |[_, other]| other.clone());
            let (own, other) = (place(&self.kernel.own_address(id).ok()?)?, place(&other)?);
            Some(format!("   0: {own} {other} {state:02X} 00000000:00000000 00:00000000 00000000  1000        0 {id} 1 0000000000000000 20 4 30 10 -1\n"))
        });
        CONNECTIONS.to_owned() + &lines.collect::<String>()
    }
}

/// Formats 16 random bytes as a line with a UUID of version 4.
fn uuid(bytes: &[u8]) -> String {
    let text: String = bytes.iter().map(|byte| format!("{byte:02x}")).collect();
    let [first, second, third, fourth, last] =
        [0..8, 8..12, 13..16, 17..20, 20..32].map(|part| &text[part]);
    format!("{first}-{second}-4{third}-a{fourth}-{last}\n")
}

/// Reads a file such as `self/task/7/stat`, whose first folder means `process`.
fn real_text(name: &str, process: i32) -> Option<String> {
    fs::read_to_string(format!("/proc/{process}/{}", name.split_once('/')?.1)).ok()
}

/// Returns the kernel's `status` of a process or thread, with fixed values for its use of the machine.
fn process_status(name: &str, process: i32) -> Option<String> {
    let text = real_text(name, process)?;
    let lines = text.lines().filter_map(|line| {
        let (name, real) = line.split_once(":\t")?;
        let value = match name {
            "State" if !real.starts_with('Z') => "S (sleeping)",
            "VmPeak" | "VmSize" => "  102400 kB",
            "VmHWM" | "VmRSS" | "RssAnon" => "   40960 kB",
            _ if real.ends_with(" kB") => "       0 kB",
            "Cpus_allowed" | "Mems_allowed" => "1",
            "Cpus_allowed_list" | "Mems_allowed_list" => "0",
            "voluntary_ctxt_switches" | "nonvoluntary_ctxt_switches" => "0",
            "SigQ" => "0/32768",
            "Groups" => "",
            _ if name.starts_with("Specul") => return None,
            _ => real,
        };
        Some(format!("{name}:\t{value}\n"))
    });
    Some(lines.collect())
}

/// Lists the mounted file systems, in the format of `mountinfo` or of `mounts`.
fn mounts(is_detailed: bool) -> String {
    let lines = LISTED
        .iter()
        .zip(1..)
        .map(|((path, kind, access), number)| {
            if is_detailed {
                format!("{number} 1 0:{number} / {path} {access} - {kind} {NAME} {access}\n")
            } else {
                format!("{NAME} {path} {kind} {access} 0 0\n")
            }
        });
    lines.collect()
}

pub(super) fn uname(supervisor: &mut Supervisor, call: &Call, result: Ptr) -> CallResult {
    let name = supervisor.host_name_of(call.process);
    let fields = ["Linux", name, RELEASE, "#1 SMP", MACHINE, "(none)"]
        .map(|field| format!("{field:\0<65.64}"));
    result.write_array(fields.concat().as_bytes())?;
    Ok(Reply::Result(0))
}

/// The version of Linux that programs see. They choose their system calls by it, and most of those are answered here.
const RELEASE: &str = "5.15.0";

const CONNECTIONS: &str = "  sl  local_address rem_address   st tx_queue rx_queue tr tm->when retrnsmt   uid  timeout inode\n";
