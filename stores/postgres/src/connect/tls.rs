//! TLS as libpq's parameters describe it, and channel binding.

use super::route::Route;
use crate::parameters::{Parameters, SUBJECT, invalid};
use bytes::BytesMut;
use postgres_protocol::message::frontend;
use ratelimit_shared::OpenError;
use ratelimit_shared::net::{File, Tls, Trust};
use rustls::pki_types::ServerName;
use rustls::{CertificateError, Error, ProtocolVersion};
use sha2::{Digest, Sha224, Sha256, Sha384, Sha512};
use std::sync::Arc;
use std::{env, io};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;

const MODES: [&str; 6] = ["disable", "allow", "prefer", "require", "verify-ca", "verify-full"];

pub(crate) struct Security {
    /// The `sslmode`.
    pub(crate) mode: &'static str,
    pub(crate) tls: Tls,
    pub(crate) is_direct: bool,
    requires_tls_1_3: bool,
}

impl Security {
    pub(crate) fn new(parameters: &Parameters, requires_binding: bool) -> Result<Security, OpenError> {
        let trusts_system = parameters.get("sslrootcert") == Some("system");
        let mode =
            parameters.choice("sslmode", &MODES)?.unwrap_or(if trusts_system { "verify-full" } else { "prefer" });
        // Prisma's way to ask for verification.
        let is_strict = matches!(mode, "prefer" | "require") && parameters.get("sslaccept") == Some("strict");
        let mode = if is_strict { "verify-full" } else { mode };
        let file = |option, default| {
            let default = env::home_dir().map(|home| home.join(".postgresql").join(default)).filter(|it| it.exists());
            let path = parameters.get(option).or(default.as_ref().and_then(|path| path.to_str()));
            path.filter(|path| mode != "disable" && *path != "system")
                .map(|it| File::new(SUBJECT, option, it))
                .transpose()
        };
        let trust = match (file("sslrootcert", "root.crt")?, mode) {
            (Some(file), _) => Trust::File(file),
            (None, "verify-full") => Trust::System { option: "sslrootcert" },
            // Public CAs issue certificates to anybody, so with them the name is all that identifies the server.
            (None, _) if trusts_system || mode == "verify-ca" => {
                return Err(invalid(&format!(
                    "has sslmode={mode} without a CA file; write verify-full, or set sslrootcert"
                )));
            }
            (None, _) if requires_binding => Trust::AnyIssuer,
            (None, _) => Trust::Anything,
        };
        let (certificate, key) = match parameters.get("sslcertmode") {
            Some("disable") => (None, None),
            _ => (file("sslcert", "postgresql.crt")?, file("sslkey", "postgresql.key")?),
        };
        if certificate.is_some() && key.is_none() {
            return Err(invalid("has sslcert without sslkey; add the key, or name the server's CA with sslrootcert"));
        }
        let is_direct = parameters.choice("sslnegotiation", &["postgres", "direct"])? == Some("direct");
        let requires_tls_1_3 =
            parameters.get("ssl_min_protocol_version").is_some_and(|it| it.eq_ignore_ascii_case("TLSv1.3"));
        let security = Security { mode, tls: Tls { trust, client: certificate.zip(key) }, is_direct, requires_tls_1_3 };
        if is_direct && security.allows_plaintext() {
            return Err(invalid(&format!("has sslnegotiation=direct with sslmode={mode}; write sslmode=require")));
        }
        Ok(security)
    }

    pub(crate) fn allows_plaintext(&self) -> bool {
        MODES[..3].contains(&self.mode)
    }

    /// Asks the server for TLS, and returns whether it agrees.
    pub(crate) async fn request(&self, socket: &mut TcpStream) -> io::Result<bool> {
        if self.is_direct {
            return Ok(true);
        }
        socket.write_all(&ssl_request()).await?;
        // Only one byte is read, because nothing that precedes the handshake may be trusted.
        match socket.read_u8().await? {
            b'S' => Ok(true),
            b'N' if self.allows_plaintext() => Ok(false),
            b'N' => Err(io::Error::other("TLS: the server has none; enable it there, or write sslmode=prefer")),
            b'E' => Err(io::Error::other(crate::errors::REJECTED_EARLY)),
            _ => Err(io::Error::other("the server does not speak PostgreSQL's protocol; check the host and port")),
        }
    }

    /// Returns the encrypted stream, and its channel binding if the certificate has one.
    pub(crate) async fn handshake(
        &self,
        host: &str,
        socket: TcpStream,
    ) -> io::Result<(TlsStream<TcpStream>, Option<Vec<u8>>)> {
        let name = ServerName::try_from(host.to_owned()).map_err(|error| io::Error::other(format!("TLS: {error}")))?;
        let mut config = self.tls.configure((self.mode == "verify-full").then(Vec::new)).await?;
        config.alpn_protocols = vec![b"postgresql".to_vec()];
        let stream = TlsConnector::from(Arc::new(config)).connect(name, socket).await.map_err(explain)?;
        if self.requires_tls_1_3 && stream.get_ref().1.protocol_version() != Some(ProtocolVersion::TLSv1_3) {
            return Err(io::Error::other(
                "TLS: the server has no TLSv1.3; enable it, or lower ssl_min_protocol_version",
            ));
        }
        let binding = stream.get_ref().1.peer_certificates().and_then(|chain| end_point(chain.first()?));
        Ok((stream, binding))
    }
}

/// Returns whether a server answers a request for TLS, whichever way. It then disconnects.
pub(crate) async fn answers_request(route: &Route) -> io::Result<bool> {
    let mut stream = route.connect().await?;
    stream.write_all(&ssl_request()).await?;
    Ok(matches!(stream.read_u8().await?, b'S' | b'N' | b'E'))
}

fn ssl_request() -> BytesMut {
    let mut request = BytesMut::new();
    frontend::ssl_request(&mut request);
    request
}

fn explain(error: io::Error) -> io::Error {
    let advice = match error.get_ref().and_then(|cause| cause.downcast_ref()) {
        // rustls has no variant of its own for a self-signed certificate.
        Some(Error::InvalidCertificate(CertificateError::UnknownIssuer | CertificateError::Other(_))) => {
            "; set sslrootcert to a file with the server's CA, or with its self-signed certificate (X.509 version 3)"
        }
        Some(Error::InvalidCertificate(CertificateError::NotValidForNameContext { .. })) => {
            "; connect by a name in its subjectAltName, or write sslmode=verify-ca with sslrootcert"
        }
        _ => "",
    };
    io::Error::other(format!("TLS: {error}{advice}"))
}

/// Returns `tls-server-end-point` of RFC 5929: the certificate's hash, by the function of its signature.
fn end_point(certificate: &[u8]) -> Option<Vec<u8>> {
    let parts = |der: &[u8]| yasna::parse_der(der, |list| list.collect_sequence_of(|part| part.read_der())).ok();
    let algorithm = yasna::parse_der(parts(parts(certificate)?.get(1)?)?.first()?, |oid| oid.read_oid()).ok()?;
    // RSA, then ECDSA. SHA-256 replaces MD5 and SHA-1.
    Some(match algorithm.components().strip_prefix(&[1, 2, 840])? {
        [113_549, 1, 1, 4 | 5 | 11] | [10_045, 4, 1] | [10_045, 4, 3, 2] => Sha256::digest(certificate).to_vec(),
        [113_549, 1, 1, 12] | [10_045, 4, 3, 3] => Sha384::digest(certificate).to_vec(),
        [113_549, 1, 1, 13] | [10_045, 4, 3, 4] => Sha512::digest(certificate).to_vec(),
        [113_549, 1, 1, 14] | [10_045, 4, 3, 1] => Sha224::digest(certificate).to_vec(),
        _ => return None,
    })
}
