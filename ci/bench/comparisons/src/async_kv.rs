//! The service of `async-kv` under turmoil, judged by porcupine-rs. A failure is not shrunk.

use std::collections::BTreeMap;
use std::io::Result;
use std::net::SocketAddr;
use std::sync::Arc;

use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::sync::Mutex;
use turmoil::fs::shim::tokio::fs;
use turmoil::net::{TcpListener, TcpStream};

/// The keys of a server, and the log that they come back from after a crash.
struct Store {
    values: BTreeMap<String, u64>,
    log: fs::File,
    /// False plants a bug: an answer may come before the disk has what it promises.
    syncs: bool,
}

impl Store {
    async fn open(syncs: bool) -> Result<Self> {
        let log = fs::read_to_string("/log").await.unwrap_or_default();
        // A crash may have torn the last line.
        let whole = log.rfind('\n').map_or(0, |end| end + 1);
        let lines = log[..whole].lines().filter_map(|line| line.split_once(' '));
        let values = lines.map(|(key, value)| (key.to_owned(), value.parse().unwrap_or_default()));
        let values = values.collect();

        let mut options = fs::OpenOptions::new();
        let log = options.create(true).append(true).open("/log").await?;
        log.set_len(whole as u64).await?;
        log.sync_data().await?;
        fs::sync_dir("/").await?;
        Ok(Self { values, log, syncs })
    }

    async fn put(&mut self, key: &str, value: u64) -> Result<()> {
        self.log
            .write_all(format!("{key} {value}\n").as_bytes())
            .await?;
        self.log.flush().await?;
        if self.syncs {
            self.log.sync_data().await?;
        }
        self.values.insert(key.to_owned(), value);
        Ok(())
    }
}

/// Serves clients until the process ends.
async fn serve(address: SocketAddr, syncs: bool) -> Result<()> {
    let store = Arc::new(Mutex::new(Store::open(syncs).await?));
    let listener = TcpListener::bind(address).await?;
    loop {
        let (stream, _) = listener.accept().await?;
        tokio::spawn(answer(stream, Arc::clone(&store)));
    }
}

/// Answers `x 5`, which writes, and `x`, which reads.
async fn answer(stream: TcpStream, store: Arc<Mutex<Store>>) -> Result<()> {
    let (mut stream, mut line) = (BufReader::new(stream), String::new());
    while stream.read_line(&mut line).await? > 0 {
        let mut store = store.lock().await;
        if let Some((key, value)) = line.trim().split_once(' ') {
            store.put(key, value.parse().unwrap_or_default()).await?;
        }
        let key = line.split_whitespace().next().unwrap_or_default();
        let value = store.values.get(key).copied().unwrap_or_default();
        stream.write_all(format!("{value}\n").as_bytes()).await?;
        stream.flush().await?;
        line.clear();
    }
    Ok(())
}

/// Sends a request, and returns the value that the key has then.
async fn ask(address: SocketAddr, request: &str) -> Result<u64> {
    let mut stream = BufReader::new(TcpStream::connect(address).await?);
    stream.write_all(format!("{request}\n").as_bytes()).await?;
    stream.flush().await?;
    let mut answer = String::new();
    stream.read_line(&mut answer).await?;
    let answer = answer.trim().parse();
    answer.map_err(|_| std::io::ErrorKind::UnexpectedEof.into())
}

mod tests {
    use std::cell::RefCell;
    use std::rc::Rc;
    use std::time::Duration;

    use porcupine_rs::{Model, Operation, check_operations};
    use tokio::time::{sleep, timeout};

    use super::*;

    const KEYS: [&str; 3] = ["x", "y", "z"];

    #[derive(Clone, Debug)]
    enum Op {
        Put(usize, u64),
        Get(usize, u64),
    }

    #[derive(Clone, Debug)]
    struct Keys;

    impl Model for Keys {
        type State = [u64; 3];
        type Op = Op;
        type Metadata = ();

        fn init() -> [u64; 3] {
            [0; 3]
        }

        fn step(state: &[u64; 3], op: &Op) -> (bool, [u64; 3]) {
            let mut state = *state;
            match *op {
                Op::Put(key, value) => state[key] = value,
                Op::Get(key, value) => return (state[key] == value, state),
            }
            (true, state)
        }
    }

    fn now() -> i64 {
        turmoil::sim_elapsed().unwrap().as_micros() as i64
    }

    #[expect(
        clippy::disallowed_methods,
        reason = "under turmoil, time is simulated"
    )]
    async fn client(id: u64, mut random: fastrand::Rng, seen: Rc<RefCell<Vec<Operation<Keys>>>>) {
        for number in 1..=20 {
            sleep(Duration::from_millis(random.u64(1..100))).await;
            let (key, value) = (
                random.usize(..3),
                random.bool().then_some(100 * id + number),
            );
            let request = value.map_or(KEYS[key].to_owned(), |value| {
                format!("{} {value}", KEYS[key])
            });
            let call_time = now();
            let asked = ask((turmoil::lookup(KEYS[key]), 4000).into(), &request);
            let (op, return_time) = match (value, timeout(Duration::from_secs(1), asked).await) {
                (Some(value), Ok(Ok(_))) => (Op::Put(key, value), now()),
                (Some(value), _) => (Op::Put(key, value), i64::MAX),
                (None, Ok(Ok(found))) => (Op::Get(key, found), now()),
                (None, _) => continue,
            };
            let (client_id, metadata) = (None, None);
            seen.borrow_mut().push(Operation {
                client_id,
                call_time,
                return_time,
                op,
                metadata,
            });
        }
    }

    fn simulate(syncs: bool, seed: u64) {
        let mut random = fastrand::Rng::with_seed(seed);
        let mut builder = turmoil::Builder::new();
        builder
            .rng_seed(seed)
            .simulation_duration(Duration::from_secs(60));
        let mut sim = builder
            .max_message_latency(Duration::from_millis(10))
            .build();
        for host in KEYS {
            sim.host(host, move || async move {
                Ok(serve(([0; 4], 4000).into(), syncs).await?)
            });
        }
        let seen = Rc::default();
        for id in 0..5 {
            let client = client(id, random.fork(), Rc::clone(&seen));
            sim.client(format!("c{id}"), async {
                client.await;
                Ok(())
            });
        }
        while !sim.step().unwrap() {
            let (host, client) = (KEYS[random.usize(..3)], format!("c{}", random.u8(..5)));
            match random.u32(..3000) {
                0 => {
                    sim.crash(host);
                    sim.bounce(host);
                }
                1 => sim.partition(host, client),
                2..40 => sim.repair(host, client),
                _ => {}
            }
        }
        assert!(
            check_operations(&seen.borrow()),
            "not linearizable: seed {seed}"
        );
    }

    #[test]
    fn what_was_acknowledged_is_kept() {
        (0..100).for_each(|seed| simulate(true, seed));
    }

    #[test]
    #[should_panic(expected = "not linearizable")]
    fn an_answer_before_the_disk_is_found_out() {
        (0..100).for_each(|seed| simulate(false, seed));
    }
}
