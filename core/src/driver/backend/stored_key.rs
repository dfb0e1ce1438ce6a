//! The stored form of a key, whose length is bounded.

use crate::key::KeyRef;
use sha2::{Digest, Sha256};

/// A key of at most 64 bytes, or the SHA-256 of a longer one. Store implementations use it to name a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct StoredKey {
    kind: u8,
    length: u8,
    bytes: [u8; StoredKey::MAX_WHOLE],
}

impl StoredKey {
    /// The length in bytes of the longest key that is stored without hashing.
    pub const MAX_WHOLE: usize = 64;

    /// Copies a key, or computes its SHA-256 if the key is longer than [`MAX_WHOLE`](StoredKey::MAX_WHOLE).
    #[must_use]
    pub fn new(key: KeyRef<'_>) -> StoredKey {
        let kind = u8::from(key.is_parts());
        if key.bytes().len() <= StoredKey::MAX_WHOLE {
            return StoredKey::copy(kind, key.bytes());
        }
        StoredKey::copy(kind + 2, &Sha256::digest(key.bytes()))
    }

    /// Returns 0 for a plain key, 1 for a composite key, 2 for a plain key's digest, and 3 for a composite key's digest.
    #[must_use]
    pub fn kind(&self) -> u8 {
        self.kind
    }

    /// Returns the length of [`bytes`](StoredKey::bytes).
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
