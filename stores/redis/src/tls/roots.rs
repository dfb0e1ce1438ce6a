//! The CAs that are trusted if the URL has no `ssl_ca_certs`.

use rustls::RootCertStore;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use std::io;
use std::sync::OnceLock;

const NO_ROOTS: &str = "TLS: this system has no CA certificates; install the package ca-certificates, \
    or set ssl_ca_certs to a file with the server's CA";

/// The CAs of the language runtime, as PEM.
struct RuntimeRoots {
    extra: Vec<u8>,
    bundled: Vec<u8>,
}

static RUNTIME: OnceLock<RuntimeRoots> = OnceLock::new();

/// Trusts the CAs of a language runtime, given as PEM: `extra` besides those of the system, and `bundled` if the system
/// has none. Only the first call in a process has an effect.
#[doc(hidden)]
pub fn set_runtime_roots(extra: Vec<u8>, bundled: Vec<u8>) {
    RUNTIME.get_or_init(|| RuntimeRoots { extra, bundled });
}

pub(super) fn store<'a>(certificates: impl IntoIterator<Item = CertificateDer<'a>>) -> RootCertStore {
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(certificates);
    roots
}

fn system_roots() -> Vec<CertificateDer<'static>> {
    // The keychain is read through the Security framework, which can crash in a forked process. If one of these variables
    // names a path, the crate reads that instead.
    #[cfg(target_os = "macos")]
    if ratelimit_shared::is_forked()
        && std::env::var_os("SSL_CERT_FILE").is_none()
        && std::env::var_os("SSL_CERT_DIR").is_none_or(|list| list.as_encoded_bytes().iter().all(|byte| *byte == b':'))
    {
        return rustls_native_certs::load_certs_from_paths(Some("/etc/ssl/cert.pem".as_ref()), None).certs;
    }
    rustls_native_certs::load_native_certs().certs
}

/// Returns the CAs of the system and the runtime, and the runtime's extra certificates, which a server may also present
/// as its own. It reads files, so it blocks.
pub(super) fn default_store() -> io::Result<(RootCertStore, Vec<CertificateDer<'static>>)> {
    let (mut roots, mut pinned) = (store(system_roots()), Vec::new());
    if let Some(RuntimeRoots { extra, bundled }) = RUNTIME.get() {
        let parse = |pem| CertificateDer::pem_slice_iter(pem).map_while(Result::ok);
        if roots.is_empty() {
            roots.add_parsable_certificates(parse(bundled));
        }
        pinned.extend(parse(extra));
        roots.add_parsable_certificates(pinned.iter().cloned());
    }
    if roots.is_empty() { Err(io::Error::other(NO_ROOTS)) } else { Ok((roots, pinned)) }
}
