//! A file as core's supervisor needs it.

use crate::options::OpenOptions;
use crate::store::Store;
use ratelimit_core::driver::{Backend, Capabilities, Operation, Sent, Settings, Times};
use ratelimit_core::{KeyRef, Policy};
use ratelimit_shared::{OpenError, validate};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

struct Folder {
    store: Store,
    address: String,
}

/// Opens the counts of a limit in a folder.
///
/// # Errors
/// As for [`HostLimiter::open`](crate::HostLimiter::open).
#[doc(hidden)]
pub fn open_backend(
    path: &Path,
    name: &str,
    policies: &[Policy],
    settings: &Settings,
) -> Result<Arc<dyn Backend>, OpenError> {
    let records = validate(name, policies, settings.max_identities)?;
    let max_identities = u32::try_from(settings.max_identities).unwrap_or(u32::MAX);
    let store = Store::open(path, name, records, max_identities, &OpenOptions { settings: settings.clone() })?;
    Ok(Arc::new(Folder { store, address: format!("file://{}", path.display()) }))
}

impl Backend for Folder {
    fn capabilities(&self) -> Capabilities {
        Capabilities::Direct { max_identities: self.store.max_identities().into() }
    }

    fn describe(&self) -> String {
        self.address.clone()
    }

    fn send(&self, operation: Operation<KeyRef<'_>>, times: Times) -> Sent {
        Sent::Done(self.store.apply(operation, times.at_ms, Duration::from_millis(times.deadline_ms)))
    }

    fn time_ms(&self) -> Option<u64> {
        Some(self.store.now_ms())
    }
}
