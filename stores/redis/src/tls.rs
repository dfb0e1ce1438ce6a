//! TLS configuration. Its files are reread for each connection, so renewed certificates are picked up.

use crate::login::File;
use ratelimit_core::driver::Health;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::{CryptoProvider, WebPkiSupportedAlgorithms};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};
use rustls::{ClientConfig, DigitallySignedStruct, Error, RootCertStore, SignatureScheme};
use std::io;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::timeout;

/// A plaintext server parses a handshake as a command: it waits for the rest, replies with an error, or disconnects.
const PLAIN_SERVER: &str = "if the server has no TLS at this port, write redis instead of rediss, and no ssl=true";
/// After this time a handshake is named as the cause of a missed deadline.
const SLOW: Duration = Duration::from_millis(200);

tokio::task_local! {
    /// The health on which a slow handshake is noted, because the callers' deadlines expire before the connect does.
    pub(crate) static HEALTH: Arc<Health>;
}

#[derive(Clone)]
pub(crate) struct Tls {
    pub(crate) is_insecure: bool,
    /// The certificates that are trusted instead of those of the system.
    pub(crate) authorities: Option<File>,
    /// The client's certificate and key.
    pub(crate) client: Option<(File, File)>,
}

/// Waits for a handshake, and reports the likely cause if the server does not take part.
pub(crate) async fn handshake<T>(handshake: impl Future<Output = io::Result<T>>) -> io::Result<T> {
    let note = |cause: &str| HEALTH.try_with(|health| health.note(cause)).unwrap_or_default();
    let mut handshake = pin!(handshake);
    let result = match timeout(SLOW, &mut handshake).await {
        Ok(result) => result,
        Err(_) => {
            note(&format!("TLS: no answer to the handshake; {PLAIN_SERVER}"));
            handshake.await.inspect(|_| note("no answer after a slow handshake of TLS"))
        }
    };
    result.map_err(|error| match error.get_ref().and_then(|cause| cause.downcast_ref()) {
        None | Some(Error::InvalidMessage(_)) => io::Error::other(format!("TLS: {error}; {PLAIN_SERVER}")),
        Some(_) => io::Error::other(format!("TLS: {error}")),
    })
}

/// Builds the client configuration. It reads files, so it blocks.
pub(crate) fn configure(tls: &Tls) -> io::Result<ClientConfig> {
    let provider = provider();
    let algorithms = provider.signature_verification_algorithms;
    let builder = ClientConfig::builder_with_provider(provider).with_safe_default_protocol_versions();
    let builder = builder.map_err(io::Error::other)?;
    let builder = if tls.is_insecure {
        builder.dangerous().with_custom_certificate_verifier(Arc::new(AnyCertificate(algorithms)))
    } else {
        let mut roots = RootCertStore::empty();
        roots.add_parsable_certificates(match &tls.authorities {
            Some(file) => certificates(file)?,
            None => rustls_native_certs::load_native_certs().certs,
        });
        builder.with_root_certificates(roots)
    };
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

/// For `ssl_cert_reqs=none`. It does not even read the certificate, because rustls refuses those of X.509 version 1.
#[derive(Debug)]
struct AnyCertificate(WebPkiSupportedAlgorithms);

impl ServerCertVerifier for AnyCertificate {
    fn verify_server_cert(
        &self,
        _: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        _: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        _: &[u8],
        _: &CertificateDer<'_>,
        _: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        Ok(HandshakeSignatureValid::assertion())
    }

    fn verify_tls13_signature(
        &self,
        _: &[u8],
        _: &CertificateDer<'_>,
        _: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        Ok(HandshakeSignatureValid::assertion())
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.0.supported_schemes()
    }
}
