//! Decides whether a server's certificate is accepted. rustls does each check; this file chooses which ones apply.

use rustls::CertificateError::{ExpiredContext, Other, UnknownIssuer};
use rustls::Error::InvalidCertificate;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{verify_server_cert_signed_by_trust_anchor, verify_server_name};
use rustls::crypto::{WebPkiSupportedAlgorithms, verify_tls12_signature, verify_tls13_signature};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::{DigitallySignedStruct, Error, RootCertStore, SignatureScheme};
use std::time::Duration;

#[derive(Debug)]
pub(super) struct Issuers {
    pub(super) roots: RootCertStore,
    /// The certificates that the user has named. A server that presents one of them needs no issuer.
    pub(super) pinned: Vec<CertificateDer<'static>>,
}

impl Issuers {
    pub(super) fn pinning(pinned: Vec<CertificateDer<'static>>) -> Issuers {
        let mut roots = RootCertStore::empty();
        roots.add_parsable_certificates(pinned.iter().cloned());
        Issuers { roots, pinned }
    }
}

#[derive(Debug)]
pub(super) struct Verifier {
    /// `None` accepts every certificate.
    pub(super) issuers: Option<Issuers>,
    /// The names that are accepted besides the host. `None` accepts every name.
    pub(super) aliases: Option<Vec<ServerName<'static>>>,
    pub(super) verifies_signature: bool,
    pub(super) algorithms: WebPkiSupportedAlgorithms,
}

impl Verifier {
    /// Checks a pinned certificate's validity period.
    ///
    /// rustls does that only as the first step of building a chain, which then fails for lack of an issuer or because
    /// the certificate is a CA. Those two errors are ignored only if the same call reports expiry at the end of time,
    /// so a rustls that checked in another order would reject the certificate instead of skipping the check.
    fn verify_validity(&self, certificate: &ParsedCertificate<'_>, now: UnixTime) -> Result<(), Error> {
        let (no_roots, end_of_time) = (RootCertStore::empty(), UnixTime::since_unix_epoch(Duration::MAX));
        let at =
            |time| verify_server_cert_signed_by_trust_anchor(certificate, &no_roots, &[], time, self.algorithms.all);
        match (at(now), at(end_of_time)) {
            (Err(InvalidCertificate(UnknownIssuer | Other(_))), Err(InvalidCertificate(ExpiredContext { .. }))) => {
                Ok(())
            }
            (result, _) => result,
        }
    }
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        presented: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        host: &ServerName<'_>,
        _: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let Some(Issuers { roots, pinned }) = &self.issuers else { return Ok(ServerCertVerified::assertion()) };
        let certificate = ParsedCertificate::try_from(presented)?;
        if pinned.contains(presented) {
            self.verify_validity(&certificate, now)?;
        } else {
            verify_server_cert_signed_by_trust_anchor(&certificate, roots, intermediates, now, self.algorithms.all)?;
        }
        if let Some(aliases) = &self.aliases
            && !aliases.iter().any(|alias| verify_server_name(&certificate, alias).is_ok())
        {
            verify_server_name(&certificate, host)?;
        }
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        match self.verifies_signature {
            true => verify_tls12_signature(message, certificate, signature, &self.algorithms),
            false => Ok(HandshakeSignatureValid::assertion()),
        }
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        match self.verifies_signature {
            true => verify_tls13_signature(message, certificate, signature, &self.algorithms),
            false => Ok(HandshakeSignatureValid::assertion()),
        }
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}
