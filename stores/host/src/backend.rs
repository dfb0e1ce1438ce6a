//! The file store as a `Backend` for core's driver.

use crate::current::CurrentFile;
use ratelimit_core::driver::{Backend, Capabilities, Query, Sent, Settings, Times};
use ratelimit_core::{KeyRef, Policy, Records};
use ratelimit_shared::OpenError;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

struct FileBackend {
    file: Arc<CurrentFile>,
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
    let file = CurrentFile::open(path, name, policies, settings.clone())?;
    Ok(Arc::new(FileBackend { file: Arc::new(file), view: None, address: format!("file://{}", path.display()).into() }))
}

impl FileBackend {
    fn records(&self) -> &Records {
        self.view.as_ref().unwrap_or(self.file.records())
    }
}

impl Backend for FileBackend {
    fn capabilities(&self) -> Capabilities {
        Capabilities::Direct { max_identities: self.file.store().max_identities().into() }
    }

    fn describe(&self) -> String {
        self.address.to_string()
    }

    fn send(&self, query: Query<KeyRef<'_>>, times: Times) -> Sent {
        let wait = Duration::from_millis(times.deadline_ms);
        Sent::Done(self.file.run(|store| match query {
            Query::Apply(operation) => store.apply(self.records(), operation, times.at_ms, wait),
            Query::Usage { key, policy } => store.usage(self.records(), key, policy, times.at_ms, wait),
        }))
    }

    fn with_policies(&self, policies: &[Policy]) -> Option<Arc<dyn Backend>> {
        let view = Some(self.file.records().with_policies(policies).ok()?);
        Some(Arc::new(FileBackend { file: Arc::clone(&self.file), view, address: Arc::clone(&self.address) }))
    }

    fn time_ms(&self) -> Option<u64> {
        Some(self.file.store().now_ms())
    }
}
