//! Names the cause when a certificate is rejected.
//!
//! The messages of rustls contain the current time, so each would count as a new warning.

use rustls::{AlertDescription, CertificateError, Error};

const REQUIRED: &str = "it requires a certificate";
const WRONG_PURPOSE: &str = "is not valid for both client and server use";

/// Returns what is wrong with a certificate, as the predicate of a sentence.
pub(super) fn defect(error: &CertificateError) -> String {
    match error {
        CertificateError::Expired | CertificateError::ExpiredContext { .. } => "has expired".into(),
        CertificateError::NotValidYet | CertificateError::NotValidYetContext { .. } => "is not valid yet".into(),
        // A new CA often has the name of the old one, and then only the signature differs.
        CertificateError::UnknownIssuer | CertificateError::BadSignature => "is not signed by this process's CA".into(),
        CertificateError::InvalidPurpose | CertificateError::InvalidPurposeContext { .. } => WRONG_PURPOSE.into(),
        error => format!("is invalid: {error}"),
    }
}

/// Describes a handshake's error, if a certificate of either end has caused it.
pub(super) fn describe(error: &Error, has_secret: bool) -> Option<String> {
    match error {
        Error::InvalidCertificate(error) => Some(format!("its certificate {}", defect(error))),
        Error::NoCertificatesPresented => Some("it has no certificate".into()),
        Error::AlertReceived(alert) => {
            let reason = match alert {
                AlertDescription::CertificateRequired => return Some(REQUIRED.into()),
                AlertDescription::CertificateExpired => "has expired or is not valid yet",
                AlertDescription::UnknownCA | AlertDescription::DecryptError => {
                    "is not signed by the CA that it trusts"
                }
                AlertDescription::UnsupportedCertificate => WRONG_PURPOSE,
                AlertDescription::BadCertificate | AlertDescription::CertificateUnknown => "is invalid",
                _ => return None,
            };
            // With a secret, this process generates its own certificate, so the user has none to correct.
            if has_secret {
                return Some(REQUIRED.into());
            }
            Some(format!("it rejects this process's certificate, which {reason}"))
        }
        _ => None,
    }
}
