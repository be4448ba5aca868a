//! A key-value service in asynchronous code, as one writes it for tokio: a log on disk, and a line for each request.

use std::collections::BTreeMap;
use std::io::Result;
use std::net::SocketAddr;
use std::sync::Arc;

#[cfg(not(madsim))]
use tokio::fs;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::Mutex;
#[cfg(madsim)]
use tribunal::asynchronous::fs;

/// The keys of a server, and the log that they come back from after a crash.
struct Store {
    values: BTreeMap<String, u64>,
    log: fs::File,
    /// False plants a bug: an answer may come before the disk has what it promises.
    syncs: bool,
}

impl Store {
    async fn open(syncs: bool) -> Result<Self> {
        let log = fs::read_to_string("log").await.unwrap_or_default();
        // A crash may have torn the last line.
        let whole = log.rfind('\n').map_or(0, |end| end + 1);
        let lines = log[..whole].lines().filter_map(|line| line.split_once(' '));
        let values = lines.map(|(key, value)| (key.to_owned(), value.parse().unwrap_or_default()));
        let values = values.collect();

        let mut options = fs::OpenOptions::new();
        let log = options.create(true).append(true).open("log").await?;
        log.set_len(whole as u64).await?;
        log.sync_data().await?;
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
pub async fn serve(address: SocketAddr, syncs: bool) -> Result<()> {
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
pub async fn ask(address: SocketAddr, request: &str) -> Result<u64> {
    let mut stream = BufReader::new(TcpStream::connect(address).await?);
    stream.write_all(format!("{request}\n").as_bytes()).await?;
    stream.flush().await?;
    let mut answer = String::new();
    stream.read_line(&mut answer).await?;
    let answer = answer.trim().parse();
    answer.map_err(|_| std::io::ErrorKind::UnexpectedEof.into())
}

#[cfg(all(test, madsim))]
mod tests {
    use tribunal::Spec;
    use tribunal::asynchronous::{Client, Failed, SimulateAsync};
    use tribunal::simulate_async;

    use super::*;

    const KEYS: [&str; 3] = ["x", "y", "z"];

    #[derive(Clone, Debug, PartialEq, Eq, Hash)]
    enum Op {
        Put(usize, u64),
        Get(usize),
    }

    /// What the service should do.
    #[derive(Clone, Default, PartialEq, Eq, Hash)]
    struct Keys([u64; 3]);

    impl Spec for Keys {
        type Op = Op;
        type Ret = u64;

        fn apply(&mut self, op: &Op) -> u64 {
            match *op {
                Op::Put(key, value) => {
                    self.0[key] = value;
                    value
                }
                Op::Get(key) => self.0[key],
            }
        }
    }

    /// Each key lives on a node of its own.
    async fn call(client: Client, op: Op) -> std::result::Result<u64, Failed> {
        let (key, request) = match op {
            Op::Put(key, value) => (key, format!("{} {value}", KEYS[key])),
            Op::Get(key) => (key, KEYS[key].to_owned()),
        };
        Ok(ask((client.nodes()[key], 4000).into(), &request).await?)
    }

    fn simulate(syncs: bool) -> SimulateAsync<Keys> {
        simulate_async()
            .nodes(3, move |node| serve((node.ip(), 4000).into(), syncs))
            .clients(5, call)
            .workload(|random| match random.chance(0.5) {
                true => Op::Put(random.index(3), random.unique()),
                false => Op::Get(random.index(3)),
            })
            .faults("disk,kill,partition")
    }

    #[test]
    fn what_was_acknowledged_is_kept() {
        simulate(true).assert_valid();
    }

    #[test]
    #[should_panic(expected = "losing")]
    fn an_answer_before_the_disk_is_found_out() {
        simulate(false).assert_valid();
    }
}
