//! A client process: reads operations on standard input, calls the test's function, and writes the results.

use std::fs::File;
use std::io::{self, Write};
use std::net::SocketAddr;
use std::os::fd::AsFd;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use serde_json::json;
use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::net::unix::pipe;
use tribunal_audit::embedded::PANIC;
use tribunal_checkers::Spec;
use tribunal_histories::{SortedMap, Value};
use tribunal_report::exit::Exit;
use tribunal_report::progress::note;
use tribunal_simulator::asynchronous::Failed;

use super::workload::{Workload, numbers};

/// The first argument of a client process.
pub(super) const ROLE: &str = "client";

/// Its other arguments, as placeholders.
pub(super) const ADDRESSES: &str = "{host}:{port} {all}";

/// The first argument of a client function: where the nodes are.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Client {
    address: SocketAddr,
    addresses: &'static [SocketAddr],
}

impl Client {
    /// Returns the address of this client's node. The clients are spread evenly over the nodes.
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Returns the addresses of all nodes.
    pub fn addresses(&self) -> &'static [SocketAddr] {
        self.addresses
    }

    fn parse(words: &[String]) -> anyhow::Result<Self> {
        let [address, all] = words else {
            anyhow::bail!("expected the addresses of the nodes");
        };
        let addresses: Result<Vec<_>, _> = all.split(',').map(str::parse).collect();
        Ok(Self {
            address: address.parse()?,
            addresses: addresses?.leak(),
        })
    }
}

type Pending<T> = Pin<Box<dyn Future<Output = Result<T, Failed>>>>;
type Function<Op, T> = Arc<dyn Fn(Client, Op) -> T + Send + Sync>;

/// The test's function that performs an operation.
pub(super) enum ClientFunction<S: Spec> {
    Async(Function<S::Op, Pending<S::Ret>>),
    Blocking(Function<S::Op, Result<S::Ret, Failed>>),
}

/// Performs operations until the audit closes standard input.
pub(super) fn serve<S: Spec>(
    function: &ClientFunction<S>,
    workload: &Workload<S>,
    addresses: &[String],
    timeout: Duration,
) -> Exit {
    let text = |ret: S::Ret| format!("{ret:?}");
    let served = Client::parse(addresses).and_then(|client| match function {
        ClientFunction::Async(call) => serve_async(timeout, &|key| {
            let called = call(client, workload.operation(key));
            Box::pin(async move { called.await.map(text) })
        }),
        ClientFunction::Blocking(call) => {
            serve_blocking(&|key| call(client, workload.operation(key)).map(text))
        }
    });
    served.map_or_else(
        |error| {
            note(&format!("error: {error:#}"));
            Exit::Io
        },
        |()| Exit::Valid,
    )
}

fn serve_blocking(call: &dyn Fn((u64, u64)) -> Result<String, Failed>) -> anyhow::Result<()> {
    let replies = replies()?;
    for request in io::stdin().lines() {
        reply(&replies, call(key_of(&request?)?))?;
    }
    Ok(())
}

#[expect(
    clippy::disallowed_methods,
    reason = "a client runs in a world, whose clocks are virtual"
)]
fn serve_async(
    timeout: Duration,
    call: &dyn Fn((u64, u64)) -> Pending<String>,
) -> anyhow::Result<()> {
    let replies = replies()?;
    let mut builder = tokio::runtime::Builder::new_current_thread();
    // The runtime keeps running between operations, for tasks such as connection pools and keep-alives.
    builder.enable_all().build()?.block_on(async {
        let input = pipe::Receiver::from_owned_fd(io::stdin().as_fd().try_clone_to_owned()?)?;
        let mut requests = BufReader::new(input).lines();
        while let Some(request) = requests.next_line().await? {
            let result = tokio::time::timeout(timeout, call(key_of(&request)?)).await;
            let timed_out = |_| Err(Failed::maybe("no answer in time"));
            reply(&replies, result.unwrap_or_else(timed_out))?;
        }
        Ok(())
    })
}

/// Takes standard output for the replies, and sends what the test prints to the client's log. Also makes a panic of the
/// client function a reply.
fn replies() -> io::Result<Arc<File>> {
    writeln!(io::stdout())?;
    let replies = Arc::new(File::from(io::stdout().as_fd().try_clone_to_owned()?));
    rustix::stdio::dup2_stdout(io::stderr())?;

    let (output, thread) = (Arc::clone(&replies), std::thread::current().id());
    let usual_hook = std::panic::take_hook();
    std::panic::set_hook(Box::new(move |panic| {
        usual_hook(panic);
        if std::thread::current().id() == thread {
            let error = json!([PANIC, panic.payload_as_str().unwrap_or("no message")]);
            // If the audit no longer reads, the run is over.
            _ = write_reply(&output, "info", "error", &error);
        }
    }));
    Ok(replies)
}

fn key_of(request: &str) -> anyhow::Result<(u64, u64)> {
    let fields: SortedMap<String, Value> = serde_json::from_str(request)?;
    let key = fields.get("key").and_then(numbers);
    key.with_context(|| format!("unexpected request {request}"))
}

fn reply(output: &File, result: Result<String, Failed>) -> io::Result<()> {
    match result.map_err(Failed::into_parts) {
        Ok(value) => write_reply(output, "ok", "value", &json!(value)),
        Err((why, true)) => write_reply(output, "fail", "error", &json!(why)),
        Err((why, false)) => write_reply(output, "info", "error", &json!(why)),
    }
}

fn write_reply(
    mut output: &File,
    kind: &str,
    field: &str,
    value: &serde_json::Value,
) -> io::Result<()> {
    output.write_all(format!("{{\"type\":\"{kind}\",\"{field}\":{value}}}\n").as_bytes())
}
