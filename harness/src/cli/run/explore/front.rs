//! The server in front of stateright's explorer, which does not check the `Host` header itself.

use std::hash::BuildHasher;
use std::io::{self, Read, Write};
use std::net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream};
use std::thread;
use std::time::Duration;

use tiny_http::{Request, Response, Server};
use tribunal_engine::util::deadline::Deadline;
use tribunal_report::exit::Failure;
use tribunal_report::progress::note;

use crate::cli::report::serve::host::{REFUSAL, is_local};

/// The longest wait of a request for the explorer to start.
const STARTUP: Duration = Duration::from_secs(10);

/// Passes requests on to the explorer of a subject. Returns the address for browsers, and that for the explorer.
pub(super) fn listen(
    address: SocketAddr,
    subject: &str,
) -> Result<(SocketAddr, SocketAddr), Failure> {
    let server = Server::http(address).map_err(|error| {
        Failure::unavailable(format!(
            "cannot listen on {address}: {error}; choose another address with `--serve ADDRESS`"
        ))
    })?;
    let address = server.server_addr().to_ip().unwrap_or(address);
    let explorer = hidden_address().map_err(Failure::unavailable)?;

    thread::spawn(move || run(&server, !address.ip().is_loopback(), explorer));
    note(&format!(
        "exploring {subject} at http://{address}/ (Ctrl-C to stop)"
    ));
    Ok((address, explorer))
}

/// Returns a free address for the explorer that a web page cannot guess. All of 127.0.0.0/8 is loopback on Linux, and
/// other systems have only 127.0.0.1.
#[expect(clippy::disallowed_types, reason = "the address must be unpredictable")]
fn hidden_address() -> io::Result<SocketAddr> {
    let [a, b, c, ..] = std::hash::RandomState::new().hash_one(0).to_le_bytes();
    let candidates = [
        Ipv4Addr::new(127, a, b, c.clamp(1, 254)),
        Ipv4Addr::LOCALHOST,
    ];
    TcpListener::bind(&candidates.map(|ip| SocketAddr::from((ip, 0)))[..])?.local_addr()
}

/// Passes requests on to the explorer, forever. A server that `is_public` has names that we do not know.
fn run(server: &Server, is_public: bool, explorer: SocketAddr) {
    for request in server.incoming_requests() {
        let (status, body) = if is_public || is_local(&request) {
            let failed = |error| {
                (
                    502,
                    format!("the explorer does not respond: {error}").into(),
                )
            };
            forward(&request, explorer).unwrap_or_else(failed)
        } else {
            (REFUSAL.0, REFUSAL.1.into())
        };
        // If the browser has closed the connection, it needs no response.
        let _ = request.respond(Response::from_data(body).with_status_code(status));
    }
}

/// Returns the status and the body of the explorer's response. It reads no headers, and sets none that matter.
fn forward(request: &Request, explorer: SocketAddr) -> io::Result<(u16, Vec<u8>)> {
    let deadline = Deadline::in_time(STARTUP);
    let mut stream = loop {
        match TcpStream::connect(explorer) {
            Err(_) if !deadline.is_over() => thread::park_timeout(Duration::from_millis(10)),
            connected => break connected?,
        }
    };
    let line = format!("{} {} HTTP/1.0\r\n\r\n", request.method(), request.url());
    stream.write_all(line.as_bytes())?;
    let mut response = Vec::new();
    stream.read_to_end(&mut response)?;

    let status = response.split(|byte| *byte == b' ').nth(1);
    let status = status.and_then(|status| str::from_utf8(status).ok()?.parse().ok());
    let end = response.windows(4).position(|bytes| bytes == b"\r\n\r\n");
    let (status, end) = status.zip(end).ok_or(io::ErrorKind::InvalidData)?;
    Ok((status, response.split_off(end + 4)))
}
