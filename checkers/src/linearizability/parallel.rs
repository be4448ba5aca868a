//! Judges partitions on several threads. Partitions are independent, so the result does not depend on the threads.

use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::thread::{self, ScopedJoinHandle};
use std::time::Duration;

use super::verification::{Claim, Verified, Verifier};
use super::{Judge, Judged};

/// With fewer operations, starting a thread takes longer than judging.
const OPERATIONS_MIN: usize = 2_000;

/// How many partitions a thread takes at once.
const BATCH: usize = 16;

/// How often a waiting thread checks whether to stop.
const LOOK_EVERY: Duration = Duration::from_millis(20);

impl Judge<'_> {
    /// Returns how many threads are worth starting. For a short history, even asking for the number of processors takes
    /// longer than judging.
    fn threads(&self) -> usize {
        let batches = self.split.partitions.len().div_ceil(BATCH);
        if batches < 2 || self.split.marks_len() < OPERATIONS_MIN {
            return 1;
        }
        let processors = thread::available_parallelism().map_or(1, usize::from);
        processors.min(batches)
    }

    /// Judges all partitions. Orders are not verified yet.
    pub(super) fn judge_all(&self) -> Vec<Judged> {
        let partitions = &self.split.partitions;
        let threads = self.threads();
        if threads < 2 {
            let all = partitions.iter();
            return all.map(|partition| self.decide(partition)).collect();
        }

        let is_stopped = AtomicBool::new((self.stop)());
        let taken = AtomicUsize::new(0);
        let work = |judge: &Judge<'_>| {
            let mut done = Vec::new();
            loop {
                // Some objects are much harder than others. So each thread takes the next few when it is done with the
                // last.
                let first = taken.fetch_add(BATCH, Ordering::Relaxed);
                if first >= partitions.len() {
                    return done;
                }
                let batch = partitions.iter().enumerate().skip(first).take(BATCH);
                done.extend(batch.map(|(index, partition)| (index, judge.decide(partition))));
            }
        };

        let Self {
            model,
            object_kind,
            history,
            split,
            request,
            ..
        } = self;
        let mut all: Vec<Option<Judged>> = Vec::new();
        all.resize_with(partitions.len(), || None);
        let (waiting, running) = (thread::current(), AtomicUsize::new(threads));
        let worker = || {
            let judge = Judge {
                model: model.clone(),
                object_kind: object_kind.clone(),
                history,
                split,
                request,
                stop: &|| is_stopped.load(Ordering::Relaxed),
            };
            let done = catch_unwind(AssertUnwindSafe(|| work(&judge)));
            running.fetch_sub(1, Ordering::Release);
            waiting.unpark();
            done.unwrap_or_else(|panic| resume_unwind(panic))
        };
        thread::scope(|scope| {
            let workers: Vec<_> = (0..threads).map(|_| scope.spawn(worker)).collect();
            while running.load(Ordering::Acquire) > 0 {
                thread::park_timeout(LOOK_EVERY);
                // `stop` may only be called from this thread.
                is_stopped.fetch_or((self.stop)(), Ordering::Relaxed);
            }
            for worker in workers {
                for (index, judged) in worker.join().unwrap_or_else(|panic| resume_unwind(panic)) {
                    all[index] = Some(judged);
                }
            }
        });
        all.into_iter()
            .map(|judged| judged.expect("every partition was judged, or the scope panicked"))
            .collect()
    }

    /// Verifies the orders that were found.
    pub(super) fn verify_all(&self, claims: &[Claim<'_>]) -> Vec<Verified> {
        let Self { model, history, .. } = self;
        let share = claims.len().div_ceil(self.threads()).max(1);
        if claims.len() <= share {
            return Verifier::new(model, history).verify_all(claims);
        }
        thread::scope(|scope| {
            let shares = claims.chunks(share).map(|share| {
                let model = model.clone();
                scope.spawn(move || Verifier::new(&model, history).verify_all(share))
            });
            let shares: Vec<_> = shares.collect();
            let verified = shares.into_iter().map(ScopedJoinHandle::join);
            verified
                .flat_map(|share| share.unwrap_or_else(|panic| resume_unwind(panic)))
                .collect()
        })
    }
}
