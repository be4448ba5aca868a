//! The connections of the built-in client for HTTP, S3, Redis and lines. They may stay open between requests.

use std::collections::BTreeMap;
use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{TcpStream, ToSocketAddrs};
use std::time::Duration;

use rustix::event::{PollFd, PollFlags, Timespec, poll};

use super::error::Error;
use super::http::After;
#[cfg(feature = "databases")]
use super::tls;

/// The most bytes of one read. System calls are expensive in virtual time.
pub(super) const BUFFER_BYTES: usize = 256 << 10;

/// A TCP connection, with or without TLS.
pub(super) trait Stream: Read + Write {
    fn socket(&self) -> &TcpStream;
}

impl Stream for TcpStream {
    fn socket(&self) -> &TcpStream {
        self
    }
}

#[cfg(feature = "databases")]
impl Stream for tls::TlsStream {
    fn socket(&self) -> &TcpStream {
        &self.sock
    }
}

#[derive(Default)]
pub(super) struct Connections {
    /// The idle connections, by their addresses.
    pub(super) idle: BTreeMap<String, BufReader<Box<dyn Stream>>>,
    timeout: Option<Duration>,
    #[cfg(feature = "databases")]
    tls: Option<tls::Config>,
    /// True if the last reply ended with its connection.
    pub(super) was_unframed: bool,
    /// True once the server has chosen a coding that cannot be decoded, as it may without `Accept-Encoding`.
    pub(super) refuses_codings: bool,
}

impl Connections {
    pub(super) fn new(timeout: Option<Duration>) -> Self {
        Self {
            timeout,
            ..Self::default()
        }
    }

    /// Encrypts new connections. Certificates are verified against those of the system, or those in `SSL_CERT_FILE`.
    #[cfg(feature = "databases")]
    pub(super) fn use_tls(&mut self) -> Result<(), String> {
        self.tls = Some(tls::config()?);
        Ok(())
    }

    fn open(&self, address: &str) -> io::Result<Box<dyn Stream>> {
        let socket = connect(address, self.timeout)?;
        #[cfg(feature = "databases")]
        if let Some(config) = &self.tls {
            return Ok(Box::new(tls::handshake(config, address, socket)?));
        }
        Ok(Box::new(socket))
    }

    /// Writes a request once, and reads its reply.
    pub(super) fn exchange<T>(
        &mut self,
        address: &str,
        request: &[u8],
        receive: impl FnOnce(&mut dyn BufRead) -> io::Result<(T, After)>,
    ) -> Result<T, Error> {
        let mut stream = match self.idle.remove(address).filter(is_quiet) {
            Some(stream) => stream,
            None => self
                .open(address)
                .map(|stream| BufReader::with_capacity(BUFFER_BYTES, stream))
                .map_err(|error| {
                    Error::definite(format!("cannot connect to {address}: {error}"))
                })?,
        };

        // From here on, the server may have the request. It is never sent again.
        let received = stream
            .get_mut()
            .write_all(request)
            .and_then(|()| stream.get_mut().flush())
            .and_then(|()| receive(&mut stream));
        let (reply, after) = received.map_err(|error| {
            self.refuses_codings |= error.kind() == io::ErrorKind::Unsupported;
            Error::indeterminate(error.to_string())
        })?;
        if after == After::StaysOpen {
            self.idle.insert(address.to_owned(), stream);
        }
        self.was_unframed = after == After::Unframed;
        Ok(reply)
    }
}

/// Returns whether the server has neither closed an idle connection nor sent anything on it, such as a 408.
fn is_quiet(stream: &BufReader<Box<dyn Stream>>) -> bool {
    let mut watched = [PollFd::new(stream.get_ref().socket(), PollFlags::IN)];
    stream.buffer().is_empty() && poll(&mut watched, Some(&Timespec::default())) == Ok(0)
}

/// Connects to the first of some addresses, separated by commas, that does not refuse. An unreachable one ends the search.
pub(super) fn connect(addresses: &str, timeout: Option<Duration>) -> io::Result<TcpStream> {
    let mut connected = Err(io::ErrorKind::AddrNotAvailable.into());
    for address in addresses.split(',').filter(|address| !address.is_empty()) {
        for address in address.to_socket_addrs()? {
            connected = match timeout {
                Some(timeout) => TcpStream::connect_timeout(&address, timeout),
                None => TcpStream::connect(address),
            };
            if let Ok(stream) = &connected {
                stream.set_nodelay(true)?;
                stream.set_read_timeout(timeout)?;
                return connected;
            }
        }
        if !connected
            .as_ref()
            .is_err_and(|error| error.kind() == io::ErrorKind::ConnectionRefused)
        {
            break;
        }
    }
    connected
}
