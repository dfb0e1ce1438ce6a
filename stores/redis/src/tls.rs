//! TLS configuration. Its files are reread for each connection, so renewed certificates are picked up.

mod names;
mod roots;
mod verifier;

pub(crate) use names::Names;
pub use roots::set_runtime_roots;

use crate::address::Node;
use crate::attempts::with_health;
use crate::login::File;
use ratelimit_redis_script::errors::MAX_CLIENTS;
use ratelimit_shared::run_blocking;
use rustls::client::danger::ServerCertVerifier;
use rustls::crypto::CryptoProvider;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use rustls::{CertificateError, ClientConfig, Error};
use std::io;
use std::io::ErrorKind::{BrokenPipe, ConnectionAborted, ConnectionReset, UnexpectedEof};
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;
use verifier::{AnyCertificate, Verifier};

/// A plaintext server parses a handshake as a command: it waits for the rest, replies with an error, or disconnects.
const PLAIN_SERVER: &str = "if the server has no TLS at this port, write redis instead of rediss, and no ssl=true";
/// After this time a handshake is named as the cause of a missed deadline.
const SLOW: Duration = Duration::from_millis(200);

#[derive(Clone)]
pub(crate) struct Tls {
    pub(crate) is_insecure: bool,
    /// The certificates that are trusted instead of those of the system.
    pub(crate) authorities: Option<File>,
    /// The names that a certificate may have. `None` accepts every name, and is only allowed with `authorities`.
    pub(crate) names: Option<Arc<Names>>,
    /// The client's certificate and key.
    pub(crate) client: Option<(File, File)>,
}

impl Tls {
    /// Starts TLS on a socket that is connected to `host` and `port`.
    pub(crate) async fn connect(&self, host: &str, port: u16, socket: TcpStream) -> io::Result<TlsStream<TcpStream>> {
        let name = ServerName::try_from(host.to_owned()).map_err(io::Error::other)?;
        let (tls, node) = (self.clone(), Node::Tcp(host.to_owned(), port));
        let config = run_blocking(move || configure(&tls, &node)).await??;
        handshake(TlsConnector::from(Arc::new(config)).connect(name, socket)).await
    }
}

/// Waits for a handshake, and reports the likely cause if the server does not take part.
async fn handshake<T>(handshake: impl Future<Output = io::Result<T>>) -> io::Result<T> {
    let note = |cause: &str| with_health(|health| health.note(cause));
    let mut handshake = pin!(handshake);
    let result = match timeout(SLOW, &mut handshake).await {
        Ok(result) => result,
        Err(_) => {
            note(&format!("TLS: no answer to the handshake; {PLAIN_SERVER}"));
            handshake.await.inspect(|_| note("no answer after a slow handshake of TLS"))
        }
    };
    result.map_err(|error| match error.get_ref().and_then(|cause| cause.downcast_ref()) {
        None if matches!(error.kind(), UnexpectedEof | ConnectionReset | ConnectionAborted | BrokenPipe) => {
            // At `maxclients` a server with TLS cannot say why it disconnects.
            io::Error::other(format!("TLS: {error}; the server may have reached its {MAX_CLIENTS}; {PLAIN_SERVER}"))
        }
        None | Some(Error::InvalidMessage(_)) => io::Error::other(format!("TLS: {error}; {PLAIN_SERVER}")),
        Some(Error::InvalidCertificate(cause)) => io::Error::other(format!("TLS: {error}{}", advice(cause))),
        Some(_) => io::Error::other(format!("TLS: {error}")),
    })
}

/// Returns what to do about a rejected certificate, as the end of a message.
fn advice(cause: &CertificateError) -> &'static str {
    match cause {
        // rustls has no variant of its own for a self-signed certificate.
        CertificateError::UnknownIssuer | CertificateError::Other(_) => {
            "; set ssl_ca_certs to a file with the server's CA, or with its self-signed certificate (X.509 version 3)"
        }
        CertificateError::NotValidForNameContext { .. } => {
            "; connect by a name in its subjectAltName, or set both ssl_ca_certs and ssl_check_hostname=false"
        }
        _ => "",
    }
}

/// Builds the client configuration for a node. It reads files, so it blocks.
fn configure(tls: &Tls, node: &Node) -> io::Result<ClientConfig> {
    let provider = provider();
    let algorithms = provider.signature_verification_algorithms;
    let verifier: Arc<dyn ServerCertVerifier> = if tls.is_insecure {
        Arc::new(AnyCertificate(algorithms))
    } else {
        let (roots, pinned) = match tls.authorities.as_ref().map(certificates).transpose()? {
            Some(given) => (roots::store(given.iter().cloned()), given),
            None => roots::default_store()?,
        };
        let aliases = tls.names.as_ref().map(|names| names.aliases(node));
        Arc::new(Verifier { roots, pinned, aliases, algorithms })
    };
    let builder = ClientConfig::builder_with_provider(provider).with_safe_default_protocol_versions();
    let builder = builder.map_err(io::Error::other)?.dangerous().with_custom_certificate_verifier(verifier);
    let Some((certificate, key)) = &tls.client else { return Ok(builder.with_no_client_auth()) };
    let private = PrivateKeyDer::from_pem_slice(&key.read()?).map_err(|_| key.invalid("has no private key as PEM"))?;
    let config = builder.with_client_auth_cert(certificates(certificate)?, private);
    config.map_err(|error| key.invalid(&format!("cannot be used with the certificate: {error}")))
}

/// Returns the program's default crypto provider if it has installed one, and ring otherwise.
#[allow(deprecated, reason = "the other provider of rustls takes minutes to build and needs CMake on some systems")]
fn provider() -> Arc<CryptoProvider> {
    CryptoProvider::get_default().cloned().unwrap_or_else(|| Arc::new(rustls::crypto::ring::default_provider()))
}

fn certificates(file: &File) -> io::Result<Vec<CertificateDer<'static>>> {
    let found: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(&file.read()?).collect();
    found.ok().filter(|found| !found.is_empty()).ok_or_else(|| file.invalid("has no certificate as PEM"))
}
