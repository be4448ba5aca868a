//! TLS for the clients of databases.

use std::io;
use std::net::TcpStream;
use std::sync::Arc;

use rustls::{CertificateError, ClientConfig, ClientConnection, RootCertStore, StreamOwned};

use crate::config::database::url::split_port;

pub(super) type Config = Arc<ClientConfig>;
pub(super) type TlsStream = StreamOwned<ClientConnection, TcpStream>;

/// Loads the trusted certificates.
pub(super) fn config() -> Result<Config, String> {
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
    Ok(builder
        .with_root_certificates(roots)
        .with_no_client_auth()
        .into())
}

pub(super) fn handshake(
    config: &Config,
    address: &str,
    mut socket: TcpStream,
) -> io::Result<TlsStream> {
    let host = split_port(address).0.trim_matches(['[', ']']).to_owned();
    let session = ClientConnection::new(
        Arc::clone(config),
        host.try_into().map_err(io::Error::other)?,
    );
    let mut session = session.map_err(io::Error::other)?;
    session
        .complete_io(&mut socket)
        .map_err(|error| io::Error::other(tls_error(&error)))?;
    Ok(StreamOwned::new(session, socket))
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
