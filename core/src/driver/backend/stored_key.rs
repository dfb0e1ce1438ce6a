//! A key as a store keeps it.

use crate::key::KeyRef;
use sha2::{Digest, Sha256};

/// A key of at most 64 bytes, or the SHA-256 of a longer one. For stores.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct StoredKey {
    kind: u8,
    length: u8,
    bytes: [u8; StoredKey::MAX_WHOLE],
}

impl StoredKey {
    /// Longest key that is kept as it is.
    pub const MAX_WHOLE: usize = 64;

    /// Copies a key, or computes its digest.
    #[must_use]
    pub fn new(key: KeyRef<'_>) -> StoredKey {
        let kind = u8::from(key.is_parts());
        if key.bytes().len() <= StoredKey::MAX_WHOLE {
            return StoredKey::copy(kind, key.bytes());
        }
        StoredKey::copy(kind + 2, &Sha256::digest(key.bytes()))
    }

    /// Returns 0 for a plain key and 1 for a list of parts, and 2 more for a digest.
    #[must_use]
    pub fn kind(&self) -> u8 {
        self.kind
    }

    /// Returns how many bytes there are.
    #[must_use]
    pub fn length(&self) -> u8 {
        self.length
    }

    /// Returns the bytes of the key or of its digest.
    #[must_use]
    pub fn bytes(&self) -> &[u8] {
        &self.bytes[..usize::from(self.length)]
    }

    fn copy(kind: u8, from: &[u8]) -> StoredKey {
        let mut bytes = [0; StoredKey::MAX_WHOLE];
        bytes[..from.len()].copy_from_slice(from);
        StoredKey { kind, length: from.len().to_le_bytes()[0], bytes }
    }
}
