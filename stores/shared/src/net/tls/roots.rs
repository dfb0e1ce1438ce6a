//! The CAs that are trusted if the URL names none.

use super::verifier::Issuers;
use rustls::RootCertStore;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use std::io;
use std::sync::OnceLock;

/// The CAs of the language runtime, as PEM.
struct RuntimeRoots {
    extra: Vec<u8>,
    bundled: Vec<u8>,
}

static RUNTIME: OnceLock<RuntimeRoots> = OnceLock::new();

/// Trusts the CAs of a language runtime, given as PEM: `extra` besides those of the system, and `bundled` if the system
/// has none. Only the first call in a process has an effect.
pub fn set_runtime_roots(extra: Vec<u8>, bundled: Vec<u8>) {
    RUNTIME.get_or_init(|| RuntimeRoots { extra, bundled });
}

fn system_roots() -> Vec<CertificateDer<'static>> {
    // The keychain is read through the Security framework, which can crash in a forked process. If one of these variables
    // names a path, the crate reads that instead.
    #[cfg(target_os = "macos")]
    if crate::is_forked()
        && std::env::var_os("SSL_CERT_FILE").is_none()
        && std::env::var_os("SSL_CERT_DIR").is_none_or(|list| list.as_encoded_bytes().iter().all(|byte| *byte == b':'))
    {
        return rustls_native_certs::load_certs_from_paths(Some("/etc/ssl/cert.pem".as_ref()), None).certs;
    }
    rustls_native_certs::load_native_certs().certs
}

/// Returns the CAs of the system and the runtime, and the runtime's extra certificates, which a server may also present
/// as its own. It reads files, so it blocks.
pub(super) fn of_system(option: &str) -> io::Result<Issuers> {
    let (mut roots, mut pinned) = (RootCertStore::empty(), Vec::new());
    roots.add_parsable_certificates(system_roots());
    if let Some(RuntimeRoots { extra, bundled }) = RUNTIME.get() {
        let parse = |pem| CertificateDer::pem_slice_iter(pem).map_while(Result::ok);
        if roots.is_empty() {
            roots.add_parsable_certificates(parse(bundled));
        }
        pinned.extend(parse(extra));
        roots.add_parsable_certificates(pinned.iter().cloned());
    }
    if roots.is_empty() {
        return Err(io::Error::other(format!(
            "TLS: this system has no CA certificates; install the package ca-certificates, \
             or set {option} to a file with the server's CA"
        )));
    }
    Ok(Issuers { roots, pinned })
}
