//! The file store as a `Backend` for core's driver.

use crate::options::OpenOptions;
use crate::store::Store;
use ratelimit_core::driver::{Backend, Capabilities, Operation, Sent, Settings, Times};
use ratelimit_core::{KeyRef, Policy, Records};
use ratelimit_shared::{OpenError, validate};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

struct FileBackend {
    store: Arc<Store>,
    /// The limits of a view.
    view: Option<Records>,
    address: Arc<str>,
}

/// Opens the counters of a limit in the directory `path`.
///
/// # Errors
/// If a policy is out of range, the directory or file cannot be used, or the system is not Linux.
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
    Ok(Arc::new(FileBackend {
        store: Arc::new(store),
        view: None,
        address: format!("file://{}", path.display()).into(),
    }))
}

impl FileBackend {
    fn records(&self) -> &Records {
        self.view.as_ref().unwrap_or(self.store.records())
    }
}

impl Backend for FileBackend {
    fn capabilities(&self) -> Capabilities {
        Capabilities::Direct { max_identities: self.store.max_identities().into() }
    }

    fn describe(&self) -> String {
        self.address.to_string()
    }

    fn send(&self, operation: Operation<KeyRef<'_>>, times: Times) -> Sent {
        Sent::Done(self.store.apply(self.records(), operation, times.at_ms, Duration::from_millis(times.deadline_ms)))
    }

    fn send_usage(&self, key: KeyRef<'_>, policy: u8, times: Times) -> Option<Sent> {
        let wait = Duration::from_millis(times.deadline_ms);
        Some(Sent::Done(self.store.usage(self.records(), key, policy, times.at_ms, wait)))
    }

    fn with_policies(&self, policies: &[Policy]) -> Option<Arc<dyn Backend>> {
        let view = Some(self.store.records().with_policies(policies).ok()?);
        Some(Arc::new(FileBackend { store: Arc::clone(&self.store), view, address: Arc::clone(&self.address) }))
    }

    fn time_ms(&self) -> Option<u64> {
        Some(self.store.now_ms())
    }
}
