//! Passes scripts into and out of a world, as files, and follows the script inside a world.
//!
//! A script may come in two parts. Runs whose first parts are equal can begin with one snapshot, because the second part
//! arrives as the note of a branch, shortly before it is needed.

use std::collections::{BTreeMap, VecDeque};
use std::path::Path;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use std::{fs, io};

use tribunal_engine::plan::generator::{Call, Context, Generator, Next, deferred, scripted};
use tribunal_engine::plan::nemesis::ServerFaults;
use tribunal_engine::plan::nemesis::{Fault, Nemesis};
use tribunal_engine::plan::script::{Hold, Script, ScriptedOperation};
use tribunal_engine::run::system::RunLog;
use tribunal_engine::run::system::drive::{Driven, Options};
use tribunal_histories::{Kind, Process};
use tribunal_virtual_time::{Branch, hosts};

use super::input::RunInput;
use super::rounds;
use super::steering::Steering;

/// The file with the script, in the folder of a new world.
pub(super) const SCRIPT_FILE: &str = "script.json";

/// The file to which a run writes its own script, in its folder.
const DONE: &str = "done.json";

/// Scripts are split at multiples of this time, so that many attempts share a snapshot.
const SPLIT_US: u64 = 1_000_000;

/// The lead times with which the second part arrives and is read. A branch may be 100 ms late.
const ARRIVES_US: u64 = 200_000;
const READ_US: u64 = 60_000;

/// The mean time between two operations of a workload that has no pace of its own.
const GAP_US: u64 = 20_000;

type Round = Vec<(u64, Fault)>;

/// Splits a script whose run is like others until `shared_us`, and adds its second part to the branches of a world.
pub(super) fn split(script: &mut Script, shared_us: u64, branches: &mut Vec<Branch>) {
    // The run must last until then anyway.
    let last = script.operations.iter().rfind(|it| !it.is_last);
    let shared_us = shared_us.min(last.map_or(0, |it| it.at_us));
    let at_us = match script.warm_up {
        // A warm-up is most of the work, and its snapshot serves all attempts that keep it.
        Some(end) if (ARRIVES_US + 1..=shared_us).contains(&end.at_us) => end.at_us,
        _ => shared_us / SPLIT_US * SPLIT_US,
    };
    if at_us == 0 {
        return;
    }

    let note = serde_json::to_string(&script.split_off(at_us)).unwrap_or_default();
    let after = Duration::from_micros(at_us - ARRIVES_US);
    let index = branches.partition_point(|branch| branch.after < after);
    branches.insert(
        index,
        Branch {
            after,
            seed: None,
            note,
        },
    );
    script.continues = Some((at_us, index));
}

/// Returns the moment at which the second part of a script arrives, if there is one.
pub(super) fn second_part_after(script: &Script) -> Option<Duration> {
    let (at_us, _) = script.continues?;
    Some(Duration::from_micros(at_us - ARRIVES_US))
}

/// The rest of a script. The clients, the nemesis and the traps each have a handle, and take their share.
#[derive(Clone, Debug, Default)]
pub struct Playback(Arc<Mutex<Remaining>>);

#[derive(Debug, Default)]
struct Remaining {
    /// The faults that the second part may name.
    faults: ServerFaults,
    /// The time of the second part and the index of its branch, until it is read.
    continues: Option<(u64, usize)>,
    operations: Vec<ScriptedOperation>,
    last_operations: Vec<ScriptedOperation>,
    rounds: Vec<Round>,
    /// The holds, each with the faults that wait for its call. An index is the number of a trap.
    holds: Vec<(Hold, Round)>,
    armed: usize,
    /// When the last fault ends that does not wait for a call. In a script of an earlier release, when it begins.
    last_fault_us: u64,
    waits_for_ends: bool,
    wait_us: Option<u64>,
}

impl Remaining {
    fn add(&mut self, mut script: Script) {
        self.continues = script.continues;
        self.wait_us = script.wait_us;
        self.waits_for_ends = script.lasts_us.is_some();
        self.last_fault_us = self.last_fault_us.max(script.lasts_us.unwrap_or(0));
        self.holds.extend(script.take_holds());
        self.add_round(script.faults);
        for operation in script.operations {
            let list = if operation.is_last {
                &mut self.last_operations
            } else {
                &mut self.operations
            };
            list.push(operation);
        }
    }

    fn add_round(&mut self, round: Round) {
        let last = round
            .iter()
            .rfind(|(_, fault)| self.waits_for_ends || !fault.is_end());
        self.last_fault_us = self.last_fault_us.max(last.map_or(0, |it| it.0 + 1));
        // A round that began with a partition would cancel the ends of all later ones. This fault does nothing.
        let nothing = (
            0,
            Fault::Restart {
                nodes: Default::default(),
            },
        );
        self.rounds
            .push([nothing].into_iter().chain(round).collect());
    }

    /// Releases the faults of a hold, so that they are as far from now as they were from its call. Returns when they begin.
    fn release(&mut self, number: usize, now_us: u64) -> Option<u64> {
        let (hold, round) = self.holds.get_mut(number)?;
        let mut round = std::mem::take(round);
        for (at_us, _) in &mut round {
            *at_us = (*at_us + now_us).saturating_sub(hold.at_us);
        }
        let first_us = round.first()?.0;
        self.add_round(round);
        Some(first_us)
    }

    /// Reads the second part when it is time, and gives up on calls that were not made.
    fn catch_up(&mut self, now_us: u64) {
        if let Some((_, index)) = self.continues.take_if(|it| it.0 <= now_us + READ_US) {
            let note = hosts::branch_note(index).expect("the branch is due");
            let script: Script =
                serde_json::from_slice(note.as_bytes()).expect("the note is a script");
            self.add(script.resolved(self.faults));
        }
        for number in 0..self.holds.len() {
            if matches!(&self.holds[number], (hold, round) if hold.within_us.1 < now_us && !round.is_empty())
            {
                self.release(number, now_us);
            }
        }
    }

    /// Returns until when there may be more to come.
    fn end_us(&self) -> u64 {
        let waiting = self.holds.iter().filter(|(_, round)| !round.is_empty());
        let ends = waiting.map(|(hold, _)| hold.within_us.1 + 1);
        ends.chain(self.continues.map(|it| it.0))
            .fold(self.last_fault_us, u64::max)
    }
}

/// The operations of each part of the script. It is not done before the last fault has ended.
#[derive(Clone)]
struct Clients {
    playback: Playback,
    parts: Vec<Box<dyn Generator>>,
}

impl Generator for Clients {
    fn op(&mut self, context: &mut Context) -> Next {
        let mut left = self.playback.lock();
        left.catch_up(context.time_us);
        if !left.operations.is_empty() {
            self.parts
                .push(scripted(left.operations.drain(..).map(call)));
        }

        let end_us = Some(left.end_us()).filter(|end_us| *end_us > context.time_us);
        let mut pending = end_us.map(Some);
        for part in &mut self.parts {
            match part.op(context) {
                Next::Done => {}
                Next::Pending { until_us } => {
                    pending = Some(pending.flatten().into_iter().chain(until_us).min())
                }
                operation => return operation,
            }
        }
        pending.map_or(Next::Done, |until_us| Next::Pending { until_us })
    }
}

impl Playback {
    pub(super) fn new(faults: ServerFaults) -> Self {
        let remaining = Remaining {
            faults,
            ..Remaining::default()
        };
        Self(Arc::new(Mutex::new(remaining)))
    }

    fn lock(&self) -> MutexGuard<'_, Remaining> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Schedules the faults of the script that have become known since the last call.
    pub fn schedule_faults(&self, nemesis: &mut Nemesis, now_us: u64) {
        let mut left = self.lock();
        left.catch_up(now_us);
        for round in left.rounds.drain(..) {
            nemesis.schedule(round);
        }
    }

    /// Returns the holds that have become known since the last call, each with a number for its trap.
    pub(crate) fn new_holds(&self, now_us: u64) -> Vec<(usize, Hold)> {
        let mut left = self.lock();
        left.catch_up(now_us);
        let all = left.holds.len();
        let new = std::mem::replace(&mut left.armed, all)..all;
        new.map(|number| (number, left.holds[number].0)).collect()
    }

    /// Returns whether the script has to read its second part or to give up on a call before this time.
    pub(crate) fn is_due(&self, before_us: u64) -> bool {
        let left = self.lock();
        let is_missed =
            |(hold, round): &(Hold, Round)| hold.within_us.1 < before_us && !round.is_empty();
        left.continues.is_some_and(|it| it.0 <= before_us + READ_US)
            || left.holds.iter().any(is_missed)
    }

    /// Records that the trap of a scripted hold has sprung. Returns when the faults begin that have waited for it.
    pub(crate) fn record_hit(&self, number: usize, now_us: u64) -> Option<u64> {
        self.lock().release(number, now_us)
    }

    /// Returns the time for something that must happen eventually: the subject's limit, or the script's if that is shorter.
    pub(crate) fn wait_limit_us(&self, declared_us: u64) -> u64 {
        self.lock()
            .wait_us
            .map_or(declared_us, |it| it.min(declared_us))
    }
}

/// Returns the operations of a run as its clients were given them, so that a script starts the clients at the same times.
fn operations_of(log: &RunLog, healed_after: usize, concurrency: usize) -> Vec<ScriptedOperation> {
    let mut calls = BTreeMap::<_, VecDeque<_>>::new();
    for (order, (process, at_us, numbered)) in log.calls().iter().enumerate() {
        calls
            .entry(*process)
            .or_default()
            .push_back((*at_us, order, numbered.as_ref()));
    }

    let retries = log.retries().iter();
    let mut operations = Vec::from_iter(retries.map(|it| (usize::MAX, it.clone())));
    for (place, event) in log.events().iter().enumerate() {
        let (Process::Client(process), Kind::Invoke) = (event.process, event.kind) else {
            continue;
        };
        let is_last = place >= healed_after;
        let called = calls
            .get_mut(&process)
            .and_then(VecDeque::pop_front)
            .filter(|_| !is_last);
        let (at_us, order, numbered) =
            called.unwrap_or((event.time_ns.unwrap_or_default() / 1_000, usize::MAX, None));
        let operation = ScriptedOperation {
            at_us,
            thread: process as usize % concurrency,
            function: event.function.to_string(),
            key: event.key.clone(),
            value: numbered.unwrap_or(&event.value).clone(),
            is_last,
        };
        operations.push((order, operation));
    }

    operations.sort_by_key(|(order, it)| (it.is_last, it.at_us, *order));
    operations.into_iter().map(|it| it.1).collect()
}

/// Returns the script of a run.
fn script_of(log: &RunLog, driven: &Driven, concurrency: usize, playback: &Playback) -> Script {
    let healed_after = driven.healed_after.unwrap_or(usize::MAX);

    // The faults that outlast all operations are ended anyway. In a script, their ends could overtake the last response.
    let before = log.events().iter().take(healed_after).rev();
    let trailing = before
        .take_while(|event| event.process == Process::Nemesis)
        .filter(|event| &*event.function != RunLog::OPERATOR)
        .count();
    let scripted_until_us = playback.lock().last_fault_us;
    let ends = log
        .injected()
        .iter()
        .rev()
        .take(trailing)
        .take_while(|it| it.1.is_end() && it.0 >= scripted_until_us);
    let has_operations = log.events().iter().any(|it| it.process != Process::Nemesis);
    let dropped = if has_operations && driven.healed_after.is_some() {
        ends.count()
    } else {
        0
    };
    let kept = log.injected().len() - dropped;

    Script {
        operations: operations_of(log, healed_after, concurrency),
        faults: log.injected()[..kept].to_vec(),
        holds: log.holds().to_vec(),
        healed_us: log.healed_us(),
        ..Script::default()
    }
}

/// Returns an operation as a timed call. Its name is never freed, but a world has only one script.
fn call(operation: ScriptedOperation) -> (u64, usize, Call) {
    let function = operation.function.leak();
    let call = Call::new(function, operation.key, operation.value);
    (operation.at_us, operation.thread, call)
}

/// Reads the script that a run has written.
pub(super) fn read_script(folder: &Path) -> io::Result<Script> {
    Ok(serde_json::from_slice(&fs::read(folder.join(DONE))?)?)
}

/// Reads that script, and removes its file.
pub(super) fn take_script(folder: &Path) -> io::Result<Script> {
    let script = read_script(folder)?;
    fs::remove_file(folder.join(DONE))?;
    Ok(script)
}

/// The behaviour of a run's machines, which its [`Script`] keeps.
#[derive(Clone, Copy, Default)]
pub struct Machines {
    pub(crate) starts_synced: bool,
    pub(crate) has_tcp_timers: bool,
}

impl RunInput {
    /// Makes the clients and the nemesis follow the script, if the run has one.
    pub fn follow_script(&self, mut options: Options) -> Options {
        let Some(script) = &self.script else {
            return options;
        };

        self.playback.lock().add(script.clone());
        options.nemesis = Nemesis::from_script([]);
        if script.rounds.is_some() {
            return options;
        }
        if let Some(until_us) = script.workload_until_us {
            if self.is_warm {
                options.generator = options.generator.stagger(GAP_US);
            }
            options.generator = options.generator.time_limit(until_us);
            return options;
        }

        // The final operations are as far from the end of all faults as they were.
        let (healed_us, playback) = (script.healed_us, self.playback.clone());
        let last = move |context: &Context| {
            let now_us = if healed_us == 0 { 0 } else { context.time_us };
            let calls = std::mem::take(&mut playback.lock().last_operations);
            scripted(calls.into_iter().map(call).map(|(at_us, thread, call)| {
                ((at_us + now_us).saturating_sub(healed_us), thread, call)
            }))
        };
        let clients = Clients {
            playback: self.playback.clone(),
            parts: Vec::new(),
        };
        Options {
            generator: clients.boxed(),
            final_generator: deferred(last),
            ..options
        }
    }

    /// Writes the script of a run in a world to its folder.
    pub fn save_script(
        &self,
        folder: &Path,
        log: &RunLog,
        driven: &Driven,
        concurrency: usize,
        steering: &Steering,
        machines: Machines,
    ) {
        let (warm_up, given) = (steering.warm_up, self.script.as_ref());
        let mut script = Script {
            starts_synced: machines.starts_synced,
            has_tcp_timers: machines.has_tcp_timers,
            warm_up,
            clients: given.and_then(|it| it.clients),
            parameters: given.map_or_default(|it| it.parameters.clone()),
            lasts_us: given.map_or(Some(0), |it| it.lasts_us),
            ..script_of(log, driven, concurrency, &self.playback)
        };
        for hold in &mut script.holds {
            let earliest_us = warm_up.map_or(0, |it| it.at_us).min(hold.at_us);
            hold.within_us.0 = hold.within_us.0.max(earliest_us);
        }
        script.keep_cuts_in_order();

        let text = serde_json::to_vec(&script).unwrap_or_default();
        // Without the file, the run cannot be reduced, but nothing else is wrong.
        let _ = fs::create_dir_all(folder).and_then(|()| fs::write(folder.join(DONE), text));
        if let Some(recorded) = &steering.rounds {
            rounds::write(folder, recorded);
        }
    }
}

#[cfg(test)]
mod tests {
    use tribunal_histories::Value;

    use super::*;

    #[test]
    fn an_operation_whose_client_has_to_start_keeps_the_time_of_its_call() {
        let mut log = RunLog::new(false);
        log.note_call(8, 100, None);
        log.note_call(0, 100, None);
        for (process, at_ns) in [(0, 100_000), (8, 900_000)] {
            log.now_ns = Some(at_ns);
            log.invoke(process, &Call::new("read", Value::Nil, Value::Nil));
        }

        let operations = operations_of(&log, usize::MAX, 48);

        assert!(
            operations
                .iter()
                .map(|it| (it.thread, it.at_us))
                .eq([(8, 100), (0, 100)])
        );
    }
}
