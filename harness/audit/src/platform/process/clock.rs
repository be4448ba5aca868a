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

/// The addresses of the vDSO's functions `clock_gettime`, `gettimeofday` and `time`. They are the same in all processes
/// of a machine.
static FUNCTIONS: LazyLock<Result<[u64; 3], String>> = LazyLock::new(find_functions);

const TRIES: u32 = 100;

/// Finds the functions, if this machine has any that can be replaced.
fn find_functions() -> Result<[u64; 3], String> {
    if cfg!(not(target_arch = "x86_64")) {
        return Err("clock faults need Linux on x86-64".to_owned());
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

    Ok([
        place("__vdso_clock_gettime", code(ClockState::right()).len())?,
        place("__vdso_gettimeofday", JUMP_BYTES)?,
        place("__vdso_time", JUMP_BYTES)?,
    ])
}

/// Sets the clock of a process, which does not run in the meantime.
fn set(process: i32, clock: ClockState, is_paused: bool) -> io::Result<()> {
    let [clock_gettime, gettimeofday, time] = FUNCTIONS.clone().map_err(io::Error::other)?;
    let vdso = vdso(process)?;
    let id = Pid::from_raw(process).ok_or(io::ErrorKind::NotFound)?;
    let memory = File::options()
        .read(true)
        .write(true)
        .open(format!("/proc/{process}/mem"))?;
    let ours = vdso.start + clock_gettime;
    let code = code(clock);
    let mut there = vec![0; code.len()];
    memory.read_exact_at(&mut there, ours)?;
    if there == code {
        return Ok(());
    }

    // Replaces a function by a jump to a place in our code.
    let jump = |function: u64, place: usize| {
        let from = vdso.start + function;
        let distance = (ours + place as u64).wrapping_sub(from + JUMP_BYTES as u64) as u32;
        memory.write_all_at(&[&[0xe9][..], &distance.to_le_bytes()].concat(), from)
    };
    for _ in 0..TRIES {
        kill_process(id, Signal::STOP)?;
        let written = is_stopped_outside(process, &vdso).and_then(|is_outside| {
            if is_outside {
                memory.write_all_at(&code, ours)?;
                jump(gettimeofday, GETTIMEOFDAY)?;
                jump(time, TIME)?;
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

/// The length of a jump: its opcode and a distance.
const JUMP_BYTES: usize = 5;
/// The offset of our `gettimeofday`, which follows our `clock_gettime`.
const GETTIMEOFDAY: usize = 0x63;
/// The offset of our `time`.
const TIME: usize = 0x8e;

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

/// Returns the code for x86-64: `clock_gettime`, and behind it `gettimeofday` and `time`, which call it. The time that
/// is shown is (true time - `since_ns`) × `rate_ppm` / 1,000,000 + `shown_ns`.
fn code(clock: ClockState) -> Vec<u8> {
    let parts: [&[u8]; 10] = [
        // mov eax, 228; syscall; test eax, eax; jne .end
        b"\xb8\xe4\x00\x00\x00\x0f\x05\x85\xc0\x75\x57",
        // test edi, edi; je .change; cmp edi, 5; jne .end          the time of day, and the same, coarse
        b"\x85\xff\x74\x05\x83\xff\x05\x75\x4e",
        // .change: mov rax, [rsi]; mov ecx, 1000000000; imul rax, rcx; add rax, [rsi + 8]; mov rdx, SINCE
        b"\x48\x8b\x06\xb9\x00\xca\x9a\x3b\x48\x0f\xaf\xc1\x48\x03\x46\x08\x48\xba",
        &clock.since_ns.to_le_bytes(),
        // sub rax, rdx; mov rdx, RATE
        b"\x48\x29\xd0\x48\xba",
        &u64::from(clock.rate_ppm).to_le_bytes(),
        // imul rdx; mov r8d, 1000000; idiv r8; mov rdx, SHOWN
        b"\x48\xf7\xea\x41\xb8\x40\x42\x0f\x00\x49\xf7\xf8\x48\xba",
        &clock.shown_ns.to_le_bytes(),
        // add rax, rdx; cqo; idiv rcx; mov [rsi], rax; mov [rsi + 8], rdx; xor eax, eax; .end: ret
        b"\x48\x01\xd0\x48\x99\x48\xf7\xf9\x48\x89\x06\x48\x89\x56\x08\x31\xc0\xc3",
        // gettimeofday: test rdi, rdi; je .none; push rdi; sub rsp, 16; mov rsi, rsp; xor edi, edi; call clock_gettime;
        // pop rcx; pop rax; pop rdi; mov [rdi], rcx; cqo; mov ecx, 1000; idiv rcx; mov [rdi + 8], rax; .none: xor eax,
        // eax; ret time: push rdi; sub rsp, 16; mov rsi, rsp; xor edi, edi; call clock_gettime; pop rax; pop rcx; pop
        // rdi; test rdi, rdi; je .done; mov [rdi], rax; .done: ret
        b"\x48\x85\xff\x74\x23\x57\x48\x83\xec\x10\x48\x89\xe6\x31\xff\xe8\x89\xff\xff\xff\
          \x59\x58\x5f\x48\x89\x0f\x48\x99\xb9\xe8\x03\x00\x00\x48\xf7\xf9\x48\x89\x47\x08\x31\xc0\xc3\
          \x57\x48\x83\xec\x10\x48\x89\xe6\x31\xff\xe8\x63\xff\xff\xff\x58\x59\x5f\
          \x48\x85\xff\x74\x03\x48\x89\x07\xc3",
    ];
    parts.concat()
}

#[cfg(all(test, target_arch = "x86_64"))]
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
