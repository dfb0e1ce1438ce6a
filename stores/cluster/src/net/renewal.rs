//! Rereads `cert_file`, `key_file` and `ca_file`, so that a process can outlive its certificate.

use crate::net::tls::{Certificates, Tls};
use arc_swap::ArcSwap;
use ratelimit_shared::above_standard_streams;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// The files that are reread. A value that was passed directly, or through a pipe, has none.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct CertificateFiles {
    pub(crate) cert: Option<PathBuf>,
    pub(crate) key: Option<PathBuf>,
    pub(crate) ca: Option<PathBuf>,
}

/// The certificates in use. The child of a fork starts with its parent's, so no lock may guard them.
pub(crate) type LastGood = Arc<ArcSwap<Certificates>>;

/// Reads the value of an option, without trailing line breaks.
pub(crate) fn read_value(path: &Path) -> io::Result<Vec<u8>> {
    let mut content = above_standard_streams(|| std::fs::read(path))?;
    while matches!(content.last(), Some(b'\n' | b'\r')) {
        content.pop();
    }
    Ok(content)
}

/// Returns the path under which a regular file can be reread, even if the process changes its directory.
///
/// Symbolic links stay unresolved, because Kubernetes and certbot renew a certificate by replacing one.
pub(crate) fn rereadable(path: &Path) -> Option<PathBuf> {
    if path.is_file() { std::path::absolute(path).ok() } else { None }
}

/// What rereading the files has found.
#[derive(Debug, Default)]
pub(crate) struct Renewal {
    /// The new settings, if the files have changed and are valid.
    pub(crate) tls: Option<Tls>,
    /// Why a file's content is not in use.
    pub(crate) problems: Vec<String>,
    /// Whether the files have changed and are not valid.
    pub(crate) is_rejected: bool,
}

impl CertificateFiles {
    /// Rereads the files, and replaces `last_good` if they are a valid set. It may block for any time.
    pub(crate) fn renew(&self, last_good: &LastGood) -> Renewal {
        let current = last_good.load_full();
        let mut found = Certificates::clone(&current);
        let mut renewal = Renewal::default();
        // Not the options' names, which JavaScript spells in one way in a URL and in another in `Cluster.join`.
        for (file, path, value) in [
            ("the certificate file", &self.cert, &mut found.cert),
            ("the key file", &self.key, &mut found.key),
            ("the CA file", &self.ca, &mut found.ca),
        ] {
            let Some(path) = path else { continue };
            match reread(path) {
                Ok(content) => *value = content,
                // The other files may still fit the last value, as when only root could read an unchanged key.
                Err(error) => renewal.problems.push(format!("{file} cannot be reread: {error}")),
            }
        }
        if found != *current {
            match Tls::with_valid_certificates(&found) {
                Ok(tls) => {
                    last_good.store(Arc::new(found));
                    renewal.tls = Some(tls);
                }
                Err(error) => {
                    renewal.problems.push(format!("the changed files are not in use, because {error}"));
                    renewal.is_rejected = true;
                }
            }
        }
        renewal
    }
}

fn reread(path: &Path) -> io::Result<Vec<u8>> {
    // Opening a pipe would wait for a writer, and a device may never end.
    if !path.metadata()?.is_file() {
        return Err(io::Error::other("it is not a regular file"));
    }
    read_value(path)
}

#[cfg(test)]
mod tests;
