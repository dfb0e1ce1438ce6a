//! Replaces the module `linux` on systems that have no file store.

use ratelimit_core::Policy;
use ratelimit_core::driver::{Backend, Settings};
use ratelimit_shared::{OpenError, validate};
use std::path::Path;
use std::sync::Arc;

#[doc(hidden)]
pub fn open_backend(
    _: &Path,
    name: &str,
    policies: &[Policy],
    settings: &Settings,
) -> Result<Arc<dyn Backend>, OpenError> {
    validate(name, policies, settings.max_identities)?;
    Err(OpenError::UnsupportedSystem)
}

/// Always fails.
///
/// # Errors
/// The file store needs Linux.
#[doc(hidden)]
pub fn prepare_directory(_: &Path) -> Result<(), OpenError> {
    Err(OpenError::UnsupportedSystem)
}
