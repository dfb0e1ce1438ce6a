//! A key that outlives the arguments of its call.

use super::{AsKey, KeyRef};
use alloc::boxed::Box;
use core::fmt;

/// A copy of a key, for a call that outlives its arguments.
#[derive(Clone, PartialEq, Eq)]
pub struct OwnedKey {
    bytes: Box<[u8]>,
    is_parts: bool,
}

impl OwnedKey {
    /// Copies a key.
    pub fn new(key: impl AsKey) -> OwnedKey {
        let key = key.as_key();
        OwnedKey { bytes: key.bytes().into(), is_parts: key.is_parts() }
    }
}

impl AsKey for OwnedKey {
    fn as_key(&self) -> KeyRef<'_> {
        if self.is_parts { KeyRef::parts(&self.bytes) } else { KeyRef::plain(&self.bytes) }
    }
}

/// Keys can be secrets, so they are not shown.
impl fmt::Debug for OwnedKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("OwnedKey")
    }
}
