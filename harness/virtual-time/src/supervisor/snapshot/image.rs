//! A process of a snapshot with its threads: ids, registers, signals and limits.

use std::fs;
use std::io;
use std::path::Path;
use std::process::Command;

use nix::libc;
use nix::unistd::{Pid, getsid};
use syscalls::Sysno;

use super::files::{Descriptor, Files, Opened, restore_descriptors};
use super::mappings::Memory;
use super::{LAST_ID, unsupported};
use crate::arch::register_sets::{read_register_set, write_register_set};
use crate::arch::{EXTENDED_REGISTERS, NO_CALL, Registers, debug_registers};
use crate::memory::Ptr;
use crate::supervisor::batch::{Batch, finish_call, reenter_call};
use crate::supervisor::start;
use crate::supervisor::system::{self, SignalInformation};

/// The number of limits, such as `RLIMIT_NOFILE`.
const RESOURCES: usize = 16;

/// The words of a signal's action.
const ACTION: usize = 4;

/// `MEMBARRIER_CMD_REGISTER_PRIVATE_EXPEDITED`. Not every Linux tells whether a process has done that, so all do.
const REGISTER_BARRIERS: u64 = 1 << 4;

pub(super) struct ProcessImage {
    id: i32,
    parent: i32,
    group: i32,
    session: i32,
    state: State,
}

enum State {
    Running(Box<Running>),
    /// It has ended with this status, and was not waited for.
    Zombie(u64),
    /// It led the session of a daemon, and is gone. It is restored with this program, only to start the daemon.
    Founder(usize),
}

struct Running {
    /// The descriptions of its program and of its working directory.
    program: usize,
    directory: usize,
    descriptors: Vec<Descriptor>,
    memory: Memory,
    /// The addresses with which a `prctl_mm_map` begins.
    layout: Vec<u64>,
    auxiliary: Vec<u8>,
    actions: Vec<u64>,
    signals: Vec<SignalInformation>,
    limits: Vec<u64>,
    umask: u64,
    is_subreaper: u64,
    /// The first thread comes first.
    threads: Vec<ThreadImage>,
}

pub(super) struct ThreadImage {
    id: i32,
    registers: Registers,
    extended: Vec<Vec<u8>>,
    breakpoints: Vec<u64>,
    mask: u64,
    signals: Vec<SignalInformation>,
    /// Its stack for signals (3 words), its robust list (2), the address that is cleared at its end, the signal at its
    /// parent's end, and its name (2).
    words: Vec<u64>,
}

fn option(option: i32) -> u64 {
    option as u64
}

fn register_set(thread: i32, set: usize) -> io::Result<Vec<u8>> {
    let mut bytes = vec![0; 16 << 10];
    let length = read_register_set(thread, set, &mut bytes)?;
    bytes.truncate(length);
    Ok(bytes)
}

impl ThreadImage {
    /// Saves a thread, which can continue only once it is restored.
    pub(super) fn save(id: i32) -> io::Result<Self> {
        let mut image = Self {
            id,
            registers: Registers::read(id)?,
            extended: EXTENDED_REGISTERS
                .iter()
                .map(|set| register_set(id, *set))
                .collect::<io::Result<_>>()?,
            breakpoints: debug_registers::save(id)?,
            mask: system::signal_mask(id)?,
            signals: system::queued_signals(id, false)?,
            words: Vec::new(),
        };
        system::set_signal_mask(id, u64::MAX)?;

        let mut batch = Batch::default();
        let at = batch.words(&[0; 9]);
        batch.call(Sysno::sigaltstack, &[0, at]);
        batch.call(Sysno::get_robust_list, &[0, at + 24, at + 32]);
        batch.call(Sysno::prctl, &[option(libc::PR_GET_TID_ADDRESS), at + 40]);
        batch.call(Sysno::prctl, &[option(libc::PR_GET_PDEATHSIG), at + 48]);
        batch.call(Sysno::prctl, &[option(libc::PR_GET_NAME), at + 56]);
        batch.run(id)?;
        image.registers.complete(id)?;
        image.words = Ptr::<u64>::new(id, at).read_array(9)?;
        Ok(image)
    }

    pub(super) fn restore(&self, process: i32) -> io::Result<()> {
        let (id, words, mut batch) = (self.id, &self.words, Batch::default());
        let stack = batch.words(&[words[0], words[1] & !(libc::SS_ONSTACK as u64), words[2]]);
        batch.call(Sysno::sigaltstack, &[stack]);
        batch.call(Sysno::set_robust_list, &words[3..5]);
        batch.call(Sysno::set_tid_address, &[words[5]]);
        if words[6] != 0 {
            batch.call(Sysno::prctl, &[option(libc::PR_SET_PDEATHSIG), words[6]]);
        }
        let name = batch.words(&words[7..]);
        batch.call(Sysno::prctl, &[option(libc::PR_SET_NAME), name]);
        for signal in &self.signals {
            let at = batch.data(signal);
            batch.call(
                Sysno::rt_tgsigqueueinfo,
                &[process as u64, id as u64, signal[0].into(), at],
            );
        }
        batch.run(id)?;

        // The thread is stopped before a call, which these registers turn into its own.
        reenter_call(id, &self.registers)?;
        if self.registers.call_number() == NO_CALL {
            finish_call(id)?;
        }
        debug_registers::restore(id, &self.breakpoints)?;
        for (set, bytes) in EXTENDED_REGISTERS.iter().zip(&self.extended) {
            write_register_set(id, *set, bytes)?;
        }
        system::set_signal_mask(id, self.mask)
    }
}

impl ProcessImage {
    /// Saves a process, which cannot continue afterwards. Returns `None` if it has ended and was waited for.
    pub(super) fn save(id: i32, threads: &[i32], files: &mut Files) -> io::Result<Option<Self>> {
        let Ok(text) = fs::read_to_string(format!("/proc/{id}/stat")) else {
            return Ok(None);
        };
        // The fields have their numbers of proc(5).
        let fields: Vec<&str> = text
            .rsplit(") ")
            .next()
            .unwrap_or_default()
            .split_whitespace()
            .collect();
        let field = |number: usize| {
            fields
                .get(number - 3)
                .and_then(|it| it.parse().ok())
                .unwrap_or(0_u64)
        };

        let state = if threads.is_empty() {
            State::Zombie(field(52))
        } else if threads.contains(&id) {
            let others = threads.iter().copied().filter(|thread| *thread != id);
            let threads = [id]
                .into_iter()
                .chain(others)
                .map(ThreadImage::save)
                .collect::<io::Result<_>>()?;
            let layout = [26, 27, 45, 46, 47, 47, 28, 48, 49, 50, 51]
                .map(field)
                .to_vec();
            State::Running(Box::new(Running::save(id, threads, layout, files)?))
        } else {
            return unsupported(format!("the first thread of process {id} has ended"));
        };
        Ok(Some(Self {
            id,
            parent: field(4) as i32,
            group: field(5) as i32,
            session: field(6) as i32,
            state,
        }))
    }

    fn program(&self) -> Option<usize> {
        match &self.state {
            State::Running(running) => Some(running.program),
            State::Founder(program) => Some(*program),
            State::Zombie(_) => None,
        }
    }

    /// Turns the process that [`create_children`] has started into the saved one.
    pub(super) fn restore(&self, opened: &Opened) -> io::Result<()> {
        let State::Running(running) = &self.state else {
            return Ok(());
        };
        if getsid(Some(Pid::from_raw(self.id)))?.as_raw() != self.session {
            return unsupported(format!(
                "the leader of the session of process {} has ended",
                self.id
            ));
        }
        let mut batch = Batch::default();
        if self.group != 0 && self.session != self.id {
            batch.call(Sysno::setpgid, &[0, self.group as u64]);
        }
        running.restore(self.id, opened, batch)
    }
}

/// Gives each daemon a parent through which it can join its session, if the leader of that session is gone.
pub(super) fn add_founders(all: &mut Vec<ProcessImage>) {
    for index in 0..all.len() {
        let ProcessImage {
            parent, session, ..
        } = all[index];
        let leader = all.iter().find(|process| process.id == session);
        let is_gone = leader.is_none_or(|leader| matches!(leader.state, State::Founder(_)));
        let Some(program) = all[index]
            .program()
            .filter(|_| parent == 1 && session != 0 && is_gone)
        else {
            continue;
        };
        if leader.is_none() {
            all.push(ProcessImage {
                id: session,
                parent,
                group: session,
                session,
                state: State::Founder(program),
            });
        }
        all[index].parent = session;
    }
}

/// Starts a process for each descendant of `parent`, with the right id and program. They stay stopped, with all signals
/// blocked. Process 1 is the supervisor.
pub(super) fn create_children(
    parent: i32,
    all: &[ProcessImage],
    opened: &Opened,
    world: &crate::World,
) -> io::Result<()> {
    let inherited = all
        .iter()
        .find(|process| process.id == parent)
        .and_then(ProcessImage::program);
    for child in all.iter().filter(|process| process.parent == parent) {
        let (id, program) = (child.id, child.program());
        fs::write(LAST_ID, (id - 1).to_string())?;
        let created = match program {
            Some(program) if parent == 1 => {
                let path = format!("/proc/self/fd/{}", opened.number(program));
                start::start(&mut Command::new(path), world)?
            }
            None if parent == 1 => continue,
            _ => Batch::one(parent, Sysno::clone, &[libc::SIGCHLD as u64])? as i32,
        };
        if created != id {
            return unsupported(format!("process {id} has become process {created}"));
        }

        if let Some(program) = program.filter(|_| program != inherited) {
            if parent != 1 {
                let mut batch = Batch::default();
                let empty = batch.words(&[0]);
                let arguments = batch.words(&[empty, 0]);
                batch.call(
                    Sysno::execveat,
                    &[
                        opened.number(program),
                        empty,
                        arguments,
                        empty,
                        libc::AT_EMPTY_PATH as u64,
                    ],
                );
                batch.run(id)?;
            }
            system::set_signal_mask(id, u64::MAX)?;
            start::prepare_program(id, &[0; 16])?;
        }
        if child.session == id {
            Batch::one(id, Sysno::setsid, &[])?;
        } else if child.group == id {
            Batch::one(id, Sysno::setpgid, &[])?;
        }

        match child.state {
            State::Running(_) => create_children(id, all, opened, world)?,
            State::Zombie(status) => end(id, status)?,
            State::Founder(_) => {
                create_children(id, all, opened, world).and_then(|()| end(id, 0))?
            }
        }
    }
    Ok(())
}

/// Ends a process with a status as `wait` reports it.
fn end(id: i32, status: u64) -> io::Result<()> {
    let signal = (status & 0x7f) as i32;
    if signal == 0 {
        let mut batch = Batch::default();
        batch.call(Sysno::exit_group, &[status >> 8]);
        return batch.run(id).map(drop);
    }

    system::set_signal_mask(id, 0)?;
    system::send(id, id, signal)?;
    let _ = system::resume(id, system::Until::NextStop, 0);
    while !matches!(system::wait_for(id)?, system::Status::Ended { .. }) {
        let _ = system::resume(id, system::Until::NextStop, signal);
    }
    Ok(())
}

impl Running {
    fn save(
        id: i32,
        threads: Vec<ThreadImage>,
        mut layout: Vec<u64>,
        files: &mut Files,
    ) -> io::Result<Self> {
        let mut batch = Batch::default();
        batch.call(Sysno::brk, &[0]);
        batch.call(Sysno::umask, &[0]);
        let at = batch.words(&[0; 64 * ACTION + 1]);
        for signal in 0..64 {
            batch.call(
                Sysno::rt_sigaction,
                &[signal + 1, 0, at + signal * 8 * ACTION as u64, 8],
            );
        }
        batch.call(
            Sysno::prctl,
            &[
                option(libc::PR_GET_CHILD_SUBREAPER),
                at + 64 * 8 * ACTION as u64,
            ],
        );
        let limits = batch.words(&[0; 2 * RESOURCES]);
        for resource in 0..RESOURCES as u64 {
            batch.call(Sysno::getrlimit, &[resource, limits + 16 * resource]);
        }
        let results = batch.run(id)?;
        let mut actions = Ptr::<u64>::new(id, at).read_array(64 * ACTION + 1)?;
        layout[5] = results[0];

        let mut link = |name: &str| {
            let source = files.source(Path::new(&format!("/proc/{id}/{name}")))?;
            io::Result::Ok(files.add(source, libc::O_PATH))
        };
        Ok(Self {
            program: link("exe")?,
            directory: link("cwd")?,
            descriptors: files.save_descriptors(id)?,
            memory: Memory::save(id, files)?,
            layout,
            auxiliary: fs::read(format!("/proc/{id}/auxv"))?,
            is_subreaper: actions.pop().unwrap_or(0),
            actions,
            signals: system::queued_signals(id, true)?,
            limits: Ptr::<u64>::new(id, limits).read_array(2 * RESOURCES)?,
            umask: results[1],
            threads,
        })
    }

    fn restore(&self, id: i32, opened: &Opened, mut batch: Batch) -> io::Result<()> {
        self.memory.map(id, opened, &mut batch)?;
        let auxiliary = batch.data(&self.auxiliary);
        // The last word has the length of the vector, and says that the program stays.
        let layout = batch.words(
            &[
                &self.layout[..],
                &[auxiliary, self.auxiliary.len() as u64 | 0xffff_ffff << 32],
            ]
            .concat(),
        );
        batch.call(
            Sysno::prctl,
            &[
                option(libc::PR_SET_MM),
                option(libc::PR_SET_MM_MAP),
                layout,
                13 * 8,
            ],
        );
        batch.call(Sysno::fchdir, &[opened.number(self.directory)]);
        batch.call(Sysno::umask, &[self.umask]);
        if self.is_subreaper != 0 {
            batch.call(Sysno::prctl, &[option(libc::PR_SET_CHILD_SUBREAPER), 1]);
        }
        batch.call(Sysno::membarrier, &[REGISTER_BARRIERS]);
        restore_descriptors(&self.descriptors, opened, &mut batch)?;

        // This discards the signals of restored zombies.
        let default = batch.words(&[0; ACTION]);
        batch.call(Sysno::rt_sigaction, &[libc::SIGCHLD as u64, default, 0, 8]);
        for (action, signal) in self
            .actions
            .chunks(ACTION)
            .zip(1..)
            .filter(|(action, _)| *action != [0; ACTION])
        {
            let action = batch.words(action);
            batch.call(Sysno::rt_sigaction, &[signal, action, 0, 8]);
        }
        for signal in &self.signals {
            let at = batch.data(signal);
            batch.call(Sysno::rt_sigqueueinfo, &[id as u64, signal[0].into(), at]);
        }
        for (limit, resource) in self.limits.chunks(2).zip(0..) {
            let limit = batch.words(limit);
            batch.call(Sysno::setrlimit, &[resource, limit]);
        }
        batch.run(id)?;
        self.memory.fill(id)?;

        let shared = libc::CLONE_VM
            | libc::CLONE_FS
            | libc::CLONE_FILES
            | libc::CLONE_SIGHAND
            | libc::CLONE_THREAD
            | libc::CLONE_SYSVSEM;
        for thread in &self.threads[1..] {
            fs::write(LAST_ID, (thread.id - 1).to_string())?;
            Batch::one(id, Sysno::clone, &[shared as u64])?;
        }
        self.threads
            .iter()
            .try_for_each(|thread| thread.restore(id))
    }
}
