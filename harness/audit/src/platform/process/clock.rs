//! Sets the clocks of running processes ahead or back, or makes them fast or slow. The machine's own clock does not
//! change.
//!
//! Programs read the time by the vDSO, which is code that Linux maps into each process (vdso(7)). We replace its
//! functions by others, which ask the kernel and change the answer. The process thereby gets its own copy of the page.
//! Only the time of day changes. Clocks that measure durations (`CLOCK_MONOTONIC`) continue, as they do when a clock is
//! set. A program that asks the kernel directly gets the true time. The kernel itself also uses the true time if it is
//! told to wake a thread at a time of day: `sem_timedwait(3)` until 12:00:01, by a clock that is a second ahead, ends a
//! second late.

use std::fs::{self, File};
use std::io;
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::sync::LazyLock;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use object::{Object, ObjectSymbol};
use procfs::process::{MMapPath, Process};
use rustix::process::{Pid, Signal, kill_process};
use tribunal_virtual_time::hosts;

use super::node::ServerNode;
use crate::config::topology::ProcessOwner;
use crate::platform::arch;

/// A clock: what it shows at a certain moment, and how fast it runs from then on.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ClockState {
    since_ns: i64,
    pub(crate) shown_ns: i64,
    /// Its speed, in millionths of the true speed.
    pub(crate) rate_ppm: u32,
}

impl ClockState {
    /// Returns how far it was ahead at the moment at which it was set.
    pub(crate) fn ahead_ns(self) -> i64 {
        self.shown_ns - self.since_ns
    }

    pub(crate) fn right() -> Self {
        let now = SystemTime::now().duration_since(UNIX_EPOCH);
        let now_ns = i64::try_from(now.unwrap_or_default().as_nanos()).unwrap_or(i64::MAX);
        Self {
            since_ns: now_ns,
            shown_ns: now_ns,
            rate_ppm: 1_000_000,
        }
    }

    pub(crate) fn now(self) -> Self {
        let now_ns = Self::right().since_ns;
        let passed_ns = i128::from(now_ns - self.since_ns) * i128::from(self.rate_ppm) / 1_000_000;
        Self {
            since_ns: now_ns,
            shown_ns: self.shown_ns + i64::try_from(passed_ns).unwrap_or_default(),
            ..self
        }
    }
}

/// The mechanism that sets the clocks of nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ClockBackend {
    /// Real time: patches the vDSO of each of the node's processes.
    Vdso,
    /// Virtual time: sets the clock of the node's host.
    World,
}

impl ClockBackend {
    /// Sets the clock of a node. Returns whether that affected any process.
    pub(crate) fn set(self, node: &ServerNode, clock: ClockState) -> bool {
        match self {
            Self::Vdso => {
                let processes = node.start.processes.of(node.id).into_iter();
                // A process may have exited in the meantime.
                let set = processes.filter(|process| set(*process, clock, node.is_paused).is_ok());
                set.count() > 0
            }
            Self::World => {
                let (host, clock) = (ProcessOwner::Node(node.id).host(), clock.now());
                hosts::set_clock(host, clock.ahead_ns(), clock.rate_ppm).is_ok() && node.is_up()
            }
        }
    }

    /// Applies a node's clock to the processes that it has started since the clock was set.
    pub(crate) fn refresh(self, node: &ServerNode, clock: ClockState) {
        // In a world, all processes of a host share its clock.
        if self == Self::Vdso && node.is_up() {
            self.set(node, clock);
        }
    }
}

/// Checks that this machine supports clock faults in real time. The error says why not.
pub fn has_clocks() -> Result<(), String> {
    FUNCTIONS.clone().map(drop)
}

/// The addresses of the [`arch::CLOCK_FUNCTIONS`] in the vDSO. They are the same in all processes of a machine.
static FUNCTIONS: LazyLock<Result<Vec<u64>, String>> = LazyLock::new(find_functions);

const TRIES: u32 = 100;

/// Finds the functions, if this machine has any that can be replaced.
fn find_functions() -> Result<Vec<u64>, String> {
    if !arch::IS_SUPPORTED {
        return Err("clock faults need Linux on x86-64 or arm64".to_owned());
    }
    let failed = |error: io::Error| format!("cannot read the vDSO: {error}");
    let vdso = vdso(std::process::id().cast_signed()).map_err(failed)?;
    let mut image = vec![0; (vdso.end - vdso.start) as usize];
    let memory = File::open("/proc/self/mem");
    let read = memory.and_then(|memory| memory.read_exact_at(&mut image, vdso.start));
    read.map_err(failed)?;
    let image =
        object::File::parse(&*image).map_err(|error| format!("cannot parse the vDSO: {error}"))?;

    // Our function must fit into the place of the old one.
    let place = |name: &str, size: usize| {
        let mut symbols = image.dynamic_symbols();
        let found = symbols
            .find(|symbol| symbol.name() == Ok(name) && symbol.size() >= size as u64)
            .map(|symbol| symbol.address());
        found.ok_or_else(|| format!("the vDSO has no room to replace {name}"))
    };

    let functions = arch::CLOCK_FUNCTIONS
        .iter()
        .map(|(name, offset)| match offset {
            0 => place(name, code(ClockState::right()).len()),
            _ => place(name, arch::jump(0, 0).len()),
        });
    functions.collect()
}

/// Sets the clock of a process, which does not run in the meantime.
fn set(process: i32, clock: ClockState, is_paused: bool) -> io::Result<()> {
    let functions = FUNCTIONS.clone().map_err(io::Error::other)?;
    let vdso = vdso(process)?;
    let id = Pid::from_raw(process).ok_or(io::ErrorKind::NotFound)?;
    let memory = File::options()
        .read(true)
        .write(true)
        .open(format!("/proc/{process}/mem"))?;
    let ours = vdso.start + functions[0];
    let code = code(clock);
    let mut there = vec![0; code.len()];
    memory.read_exact_at(&mut there, ours)?;
    if there == code {
        return Ok(());
    }

    for _ in 0..TRIES {
        kill_process(id, Signal::STOP)?;
        let written = is_stopped_outside(process, &vdso).and_then(|is_outside| {
            if is_outside {
                memory.write_all_at(&code, ours)?;
                for (function, (_, offset)) in functions.iter().zip(arch::CLOCK_FUNCTIONS).skip(1) {
                    let from = vdso.start + function;
                    memory.write_all_at(&arch::jump(from, ours + offset), from)?;
                }
            }
            Ok(is_outside)
        });
        if !is_paused {
            kill_process(id, Signal::CONT)?;
        }
        if written? {
            return Ok(());
        }
        std::thread::sleep(Duration::from_millis(1));
    }
    Err(io::Error::other("the process never left the vDSO"))
}

fn vdso(process: i32) -> io::Result<Range<u64>> {
    let maps = Process::new(process).and_then(|process| process.maps());
    let maps = maps.map_err(io::Error::other)?;
    let vdso = maps.iter().find(|map| map.pathname == MMapPath::Vdso);
    let (start, end) = vdso.ok_or(io::ErrorKind::NotFound)?.address;
    Ok(start..end)
}

/// Returns whether all threads of a process are stopped, and none of them at these addresses.
fn is_stopped_outside(process: i32, addresses: &Range<u64>) -> io::Result<bool> {
    for thread in fs::read_dir(format!("/proc/{process}/task"))? {
        // The last word says where the thread is: `running`, or an address (proc(5)).
        let state = fs::read_to_string(thread?.path().join("syscall"))?;
        let index = state.split_whitespace().next_back();
        let index = index.and_then(|index| index.strip_prefix("0x"));
        let index = index.and_then(|index| u64::from_str_radix(index, 16).ok());
        if index.is_none_or(|index| addresses.contains(&index)) {
            return Ok(false);
        }
    }
    Ok(true)
}

fn code(clock: ClockState) -> Vec<u8> {
    arch::clock_code(clock.since_ns, clock.rate_ppm, clock.shown_ns)
}

#[cfg(test)]
mod tests {
    use std::io::{BufRead, BufReader};
    use std::process::{Command, Stdio};

    use tribunal_test_needs::needs;

    use super::*;

    /// A program that writes the time again and again, as three functions report it.
    const TELLS: &str = "import time\nwhile True: print(time.time(), flush=True); time.sleep(0.01)";

    #[needs(python3)]
    #[test]
    fn a_clock_is_set_while_its_process_runs() {
        let mut process = Command::new("python3")
            .args(["-c", TELLS])
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let mut lines = BufReader::new(process.stdout.take().unwrap()).lines();
        let mut ahead_s = |clock: Option<ClockState>| {
            lines.next().unwrap().unwrap();
            if let Some(clock) = clock {
                set(process.id().cast_signed(), clock, false).unwrap();
                // Lines that were already written still have the old time.
                lines.nth(20).unwrap().unwrap();
            }
            let text: f64 = lines.next().unwrap().unwrap().parse().unwrap();
            text - ClockState::right().since_ns as f64 / 1e9
        };
        assert!(ahead_s(None).abs() < 60.0);
        for shown_s in [3_600, -3_600] {
            let mut clock = ClockState::right();
            clock.shown_ns += shown_s * 1_000_000_000;
            assert!((ahead_s(Some(clock)) - shown_s as f64).abs() < 60.0);
        }

        let mut fast = ClockState::right();
        fast.rate_ppm = u32::MAX;
        assert!(ahead_s(Some(fast)) > 100.0);
        process.kill().unwrap();
        process.wait().unwrap();
    }
}
