//! The dataflows between workers. Each is a [`Channel`] that moves records to the workers that they name, in rounds.
//! timely's progress tracking tells when all records of a round have arrived.

use std::cell::RefCell;
use std::io;
use std::net::{Shutdown, TcpStream};
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Duration;

use timely::ExchangeData;
use timely::communication::Hooks;
use timely::communication::allocator::zero_copy::initialize::{
    CommsGuard, initialize_networking_from_sockets,
};
use timely::communication::allocator::{Allocator, ProcessBuilder};
use timely::dataflow::operators::{Exchange, Inspect, Probe};
use timely::dataflow::{InputHandleVec, ProbeHandle};
use timely::worker::{Config, Worker};

use super::connection::{Connection, Traffic};
use crate::levels::now;

/// The longest wait before a worker checks whether it must stop.
const TICK: Duration = Duration::from_millis(20);

/// The reason why a worker leaves a level unfinished.
pub(super) enum Abort {
    /// The caller or the model has stopped the search.
    Stopped,
    /// The connection to this worker broke.
    Lost(usize),
    Io(io::Error),
}

impl From<io::Error> for Abort {
    fn from(error: io::Error) -> Self {
        Self::Io(error)
    }
}

/// A worker of timely, with its connections.
pub(super) struct Network<'a> {
    worker: Worker,
    /// Waits for timely's threads, which end once `worker` is dropped.
    _threads: CommsGuard,
    /// The sockets, until the search has ended in good order.
    sockets: Vec<Option<Arc<TcpStream>>>,
    pub(super) traffic: Arc<Traffic>,
    stopped: &'a AtomicBool,
}

impl<'a> Network<'a> {
    pub(super) fn new(
        streams: Vec<Option<TcpStream>>,
        index: usize,
        stopped: &'a AtomicBool,
    ) -> io::Result<Self> {
        let traffic = Arc::default();
        let sockets = Vec::from_iter(streams.into_iter().map(|stream| stream.map(Arc::new)));
        let connections = sockets
            .iter()
            .enumerate()
            .map(|(peer, socket)| Some(Connection::new(socket.as_ref()?, peer, &traffic)));

        let hooks = Hooks::default();
        let local = ProcessBuilder::new_typed_vector(1, hooks.refill.clone(), None);
        let (mut builders, _threads) =
            initialize_networking_from_sockets(local, connections.collect(), index, 1, hooks)?;
        let allocator = Allocator::Tcp(builders.remove(0).build());

        Ok(Self {
            // Without a clock, timely spins instead of waiting.
            worker: Worker::new(Config::default(), allocator, Some(now())),
            _threads,
            sockets,
            traffic,
            stopped,
        })
    }

    /// Adds a dataflow. All workers must add the same ones in the same order.
    pub(super) fn channel<T: ExchangeData + Clone>(&mut self) -> Channel<T> {
        let mut channel = Channel {
            input: InputHandleVec::new(),
            probe: ProbeHandle::new(),
            inbox: Rc::default(),
        };

        let inbox = Rc::clone(&channel.inbox);
        self.worker.dataflow(|scope| {
            channel
                .input
                .to_stream(scope)
                .exchange(|(worker, _)| u64::from(*worker))
                .inspect(move |(_, record)| inbox.borrow_mut().push(T::clone(record)))
                .probe_with(&channel.probe);
        });
        channel
    }

    /// Sends and receives what is ready, after waiting for at most this long.
    pub(super) fn step(&mut self, wait: Duration) -> Result<(), Abort> {
        if self.stopped.load(Relaxed) {
            return Err(Abort::Stopped);
        }
        if let Some(peer) = self.traffic.lost.get() {
            return Err(Abort::Lost(*peer));
        }
        self.worker.step_or_park(Some(wait));
        Ok(())
    }

    /// Waits until all workers have dropped their channels, so that none takes the end of this one for a failure.
    pub(super) fn close(mut self) {
        while self.worker.has_dataflows() {
            if self.step(TICK).is_err() {
                return;
            }
        }
        self.sockets.clear();
    }
}

impl Drop for Network<'_> {
    /// Breaks the connections of an unfinished search, so that the peers do not take its last round for complete.
    fn drop(&mut self) {
        for socket in self.sockets.iter().flatten() {
            let _ = socket.shutdown(Shutdown::Both);
        }
    }
}

/// Carries records in rounds. Between two rounds of one channel, all workers must finish a round of another: records do
/// not say which round they belong to.
pub(super) struct Channel<T: ExchangeData + Clone> {
    input: InputHandleVec<u64, (u16, T)>,
    probe: ProbeHandle<u64>,
    inbox: Rc<RefCell<Vec<T>>>,
}

impl<T: ExchangeData + Clone> Channel<T> {
    pub(super) fn send(&mut self, worker: usize, record: T) {
        self.input.send((worker as u16, record));
    }

    /// Takes the records that have arrived so far.
    pub(super) fn received(&self) -> Vec<T> {
        self.inbox.take()
    }

    /// Waits until all workers have finished this round, and takes the rest of its records.
    pub(super) fn finish_round(&mut self, network: &mut Network<'_>) -> Result<Vec<T>, Abort> {
        let next = self.input.time() + 1;
        self.input.advance_to(next);
        while self.probe.less_than(&next) {
            network.step(TICK)?;
        }
        Ok(self.received())
    }

    /// Makes a round in which each worker sends one record to all.
    pub(super) fn gather(
        &mut self,
        record: &T,
        network: &mut Network<'_>,
    ) -> Result<Vec<T>, Abort> {
        let workers = network.worker.peers();
        (0..workers).for_each(|worker| self.send(worker, record.clone()));

        let records = self.finish_round(network)?;
        assert_eq!(
            records.len(),
            workers,
            "a round has a record of each worker"
        );
        Ok(records)
    }
}
