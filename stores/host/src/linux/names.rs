//! File names, and the warning about one name being used with different policies.

use ratelimit_shared::catalog::expects_several_policies;
use ratelimit_shared::{Warner, hex, plain_letters};
use rustix::fs::{FlockOperation, flock};
use sha2::{Digest, Sha256};
use std::fs::{self, File};
use std::path::Path;

/// Returns the prefix of all files for this name: its plain letters and a part of its SHA-256.
fn prefix(name: &str) -> String {
    format!("{}-{}-", plain_letters(name), hex(&Sha256::digest(name)[..4]))
}

/// Returns the file name without its extension.
pub(crate) fn stem(name: &str, identity: &[u8; 32]) -> String {
    prefix(name) + &hex(&identity[..6])
}

/// Returns the file name of a name's catalog.
pub(crate) fn catalog(name: &str) -> String {
    format!("{}.catalog", prefix(name).trim_end_matches('-'))
}

/// Warns if another process uses the name with other policies.
pub(crate) fn warn_of_other_policies(folder: &Path, name: &str, identity: &[u8; 32], warner: &Warner) {
    let (prefix, stem) = (prefix(name), stem(name, identity));
    let is_other = |file: &str| file.starts_with(&prefix) && !file.starts_with(&stem) && file.ends_with(".limits");
    let files = fs::read_dir(folder).into_iter().flatten().flatten();
    let mut others = files.filter(|file| file.file_name().to_str().is_some_and(is_other));
    // Only an unused file can be locked exclusively. Closing the file releases the lock right away.
    let is_in_use = |file: File| flock(&file, FlockOperation::NonBlockingLockExclusive).is_err();
    if !expects_several_policies(name) && others.any(|file| File::open(file.path()).is_ok_and(is_in_use)) {
        let folder = folder.display();
        warner.warn(&format!(
            "other processes use the name {name:?} in {folder} with other policies, so they have separate counters"
        ));
    }
}
