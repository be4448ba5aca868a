//! A cache in front of a key-value service. The cache is foyer, which others wrote and which supports madsim.

use std::io::{Error, Result};
use std::net::SocketAddr;
use std::sync::Arc;

use foyer_memory::{Cache, CacheBuilder};
// foyer gets madsim's tasks by a feature of this package.
use foyer_tokio as _;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::RwLock;

/// The values that were read last, and the service that has all of them.
struct Front {
    cache: Cache<String, u64>,
    service: SocketAddr,
    /// Held while something is written, and while something is fetched if `waits`.
    writing: RwLock<()>,
    waits: bool,
}

impl Front {
    async fn write(&self, key: &str, request: &str) -> Result<u64> {
        let _writing = self.writing.write().await;
        let value = async_kv::ask(self.service, request).await?;
        self.cache.insert(key.to_owned(), value);
        Ok(value)
    }

    async fn read(&self, key: &str) -> Result<u64> {
        let _fetching = match self.waits {
            true => Some(self.writing.read().await),
            false => None,
        };
        let (service, request) = (self.service, key.to_owned());
        let fetch = || async move { async_kv::ask(service, &request).await };
        let entry = self.cache.get_or_fetch(key, fetch).await;
        entry.map(|entry| *entry.value()).map_err(Error::other)
    }
}

/// Serves clients as `async_kv` does, until the process ends. Without `waits`, a write does not wait for a value that is
/// being fetched.
pub async fn serve(address: SocketAddr, service: SocketAddr, waits: bool) -> Result<()> {
    let front = Arc::new(Front {
        cache: CacheBuilder::new(100).build(),
        service,
        writing: RwLock::new(()),
        waits,
    });
    let listener = TcpListener::bind(address).await?;
    loop {
        let (stream, _) = listener.accept().await?;
        tokio::spawn(answer(stream, Arc::clone(&front)));
    }
}

async fn answer(stream: TcpStream, front: Arc<Front>) -> Result<()> {
    let (mut stream, mut line) = (BufReader::new(stream), String::new());
    while stream.read_line(&mut line).await? > 0 {
        let request = line.trim();
        let value = match request.split_once(' ') {
            Some((key, _)) => front.write(key, request).await?,
            None => front.read(request).await?,
        };
        stream.write_all(format!("{value}\n").as_bytes()).await?;
        stream.flush().await?;
        line.clear();
    }
    Ok(())
}

#[cfg(all(test, madsim))]
mod tests {
    use tribunal::Spec;
    use tribunal::asynchronous::{Client, Failed, Node, SimulateAsync};
    use tribunal::simulate_async;

    use super::*;

    /// A write returns its value, and a read is `None`.
    #[derive(Clone, Default, PartialEq, Eq, Hash)]
    struct Register(u64);

    impl Spec for Register {
        type Op = Option<u64>;
        type Ret = u64;

        fn apply(&mut self, written: &Option<u64>) -> u64 {
            self.0 = written.unwrap_or(self.0);
            self.0
        }
    }

    /// The first node has the service, and the second one the cache.
    async fn run(node: Node, waits: bool) -> Result<()> {
        let address = (node.ip(), 4000).into();
        match node.id().index() {
            0 => async_kv::serve(address, true).await,
            _ => serve(address, (node.nodes()[0], 4000).into(), waits).await,
        }
    }

    async fn call(client: Client, written: Option<u64>) -> std::result::Result<u64, Failed> {
        let request = written.map_or("x".to_owned(), |value| format!("x {value}"));
        Ok(async_kv::ask((client.nodes()[1], 4000).into(), &request).await?)
    }

    fn simulate(waits: bool) -> SimulateAsync<Register> {
        simulate_async()
            .nodes(2, move |node| run(node, waits))
            .clients(5, call)
            .workload(|random| random.chance(0.3).then(|| random.unique()))
            .faults("kill,partition,packet")
    }

    #[test]
    fn a_write_that_waits_for_readers_is_seen() {
        simulate(true).assert_valid();
    }

    /// Whoever inserts a value tells foyer to stop fetching it, by a flag that the fetch does not share. What was
    /// fetched before a write then replaces what was written.
    #[test]
    #[should_panic(expected = "not linearizable")]
    fn a_fetched_value_replaces_a_newer_one() {
        simulate(false).assert_valid();
    }
}
