//! The connections of the built-in client for HTTP, S3 and Redis. They stay open between requests.

use std::collections::BTreeMap;
use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{TcpStream, ToSocketAddrs};
use std::sync::Arc;
use std::time::Duration;

use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustls::{CertificateError, ClientConfig, ClientConnection, RootCertStore, StreamOwned};

use super::error::Error;
use super::http::After;
use crate::config::database::url::split_port;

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

impl Stream for StreamOwned<ClientConnection, TcpStream> {
    fn socket(&self) -> &TcpStream {
        &self.sock
    }
}

#[derive(Default)]
pub(super) struct Connections {
    /// The idle connections, by their addresses.
    pub(super) idle: BTreeMap<String, BufReader<Box<dyn Stream>>>,
    timeout: Option<Duration>,
    tls: Option<Arc<ClientConfig>>,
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
    pub(super) fn use_tls(&mut self) -> Result<(), String> {
        let mut roots = RootCertStore::empty();
        roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
        if roots.is_empty() {
            return Err(
                "no trusted certificates were found; set SSL_CERT_FILE to a PEM file with them"
                    .to_owned(),
            );
        }

        #[allow(
            deprecated,
            reason = "sqlx uses this provider too, and the other one takes minutes to build"
        )]
        let builder =
            ClientConfig::builder_with_provider(rustls::crypto::ring::default_provider().into());
        let builder = builder
            .with_safe_default_protocol_versions()
            .map_err(|it| it.to_string())?;
        self.tls = Some(
            builder
                .with_root_certificates(roots)
                .with_no_client_auth()
                .into(),
        );
        Ok(())
    }

    fn open(&self, address: &str) -> io::Result<Box<dyn Stream>> {
        let mut socket = connect(address, self.timeout)?;
        let Some(config) = &self.tls else {
            return Ok(Box::new(socket));
        };

        let host = split_port(address).0.trim_matches(['[', ']']).to_owned();
        let session = ClientConnection::new(
            Arc::clone(config),
            host.try_into().map_err(io::Error::other)?,
        );
        let mut session = session.map_err(io::Error::other)?;
        session
            .complete_io(&mut socket)
            .map_err(|error| io::Error::other(tls_error(&error)))?;
        Ok(Box::new(StreamOwned::new(session, socket)))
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
                    Error::Definite(format!("cannot connect to {address}: {error}"))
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
            Error::Indeterminate(error.to_string())
        })?;
        if after == After::StaysOpen {
            self.idle.insert(address.to_owned(), stream);
        }
        self.was_unframed = after == After::Unframed;
        Ok(reply)
    }
}

/// Describes a failed handshake, with its usual cause.
pub(super) fn tls_error(error: &io::Error) -> String {
    let cause = match error.get_ref().and_then(|it| it.downcast_ref()) {
        Some(rustls::Error::InvalidCertificate(CertificateError::UnknownIssuer)) => {
            " (a private CA needs SSL_CERT_FILE)"
        }
        Some(rustls::Error::InvalidCertificate(CertificateError::Other(_))) => {
            " (it must have version 3, and must not be a CA)"
        }
        Some(rustls::Error::InvalidMessage(_)) => " (this port may not use TLS)",
        _ => "",
    };
    format!("TLS: {error}{cause}")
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
