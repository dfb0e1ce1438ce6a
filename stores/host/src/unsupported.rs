//! A stub for unsupported systems. It cannot be opened, so nothing else is ever called.

use ratelimit_core::driver::{Failure, Operation, Reply, Settings};
use ratelimit_core::{KeyRef, Records};
use ratelimit_shared::OpenError;
use std::path::Path;
use std::time::Duration;

pub(crate) enum Store {}

impl Store {
    pub(crate) fn open(_: &Path, _: &str, _: Records, _: u32, _: &Settings) -> Result<Store, OpenError> {
        Err(OpenError::UnsupportedSystem)
    }
}

/// Declares methods that need no body.
macro_rules! never {
    ($($name:ident($($argument:ty),*) -> $result:ty;)*) => {
        impl Store {
            $(pub(crate) fn $name(&self, $(_: $argument),*) -> $result {
                match *self {}
            })*
        }
    };
}

never! {
    now_ms() -> u64;
    max_identities() -> u32;
    is_lost() -> bool;
    records() -> &Records;
    apply(&Records, Operation<KeyRef<'_>>, Option<u64>, Duration) -> Result<Reply, Failure>;
    usage(&Records, KeyRef<'_>, u8, Option<u64>, Duration) -> Result<Reply, Failure>;
}
