//! The file store as a `Backend` for core's driver.

use super::current::CurrentFile;
use ratelimit_core::driver::{
    Backend, Capabilities, Failure, Profile, Query, Sent, Settings, StoreWarning, Times, Transport,
};
use ratelimit_core::{KeyRef, Policy, Records};
use ratelimit_shared::OpenError;
use ratelimit_shared::catalog::Recorder;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

struct FileBackend {
    file: Arc<CurrentFile>,
    /// The limits of a view.
    view: Option<Records>,
    address: Arc<str>,
    recorder: Option<Arc<Recorder>>,
}

/// Opens the counters of a limit in the directory `path`.
///
/// # Errors
/// If a policy is out of range, or the directory or file cannot be used.
#[doc(hidden)]
pub fn open_backend(
    path: &Path,
    name: &str,
    policies: &[Policy],
    settings: &Settings,
) -> Result<Arc<dyn Backend>, OpenError> {
    let file = CurrentFile::open(path, name, policies, settings.clone())?;
    let address: Arc<str> = format!("file://{}", path.display()).into();
    let recorder = settings.creates.then(|| Arc::new(Recorder::new(&address, name, policies)));
    recorder.iter().for_each(|recorder| super::catalog::record(path, recorder));
    Ok(Arc::new(FileBackend { file: Arc::new(file), view: None, address, recorder }))
}

impl FileBackend {
    fn records(&self) -> &Records {
        self.view.as_ref().unwrap_or(self.file.records())
    }
}

impl Backend for FileBackend {
    fn profile(&self) -> Profile {
        let capabilities = Capabilities::Direct { max_identities: self.file.store().max_identities().into() };
        Profile::new(capabilities, Transport::Shards(1))
    }

    fn describe(&self) -> String {
        self.address.to_string()
    }

    fn send(&self, query: Query<KeyRef<'_>>, times: Times) -> Sent {
        let wait = Duration::from_millis(times.deadline_ms);
        Sent::Done(self.file.run(|store| match query {
            Query::Apply(operation) => store.apply(self.records(), operation, times.at_ms, wait),
            Query::Usage { key, policy } => store.usage(self.records(), key, policy, times.at_ms, wait),
            Query::Lease { .. } => Err(Failure::no_lease_ids()),
        }))
    }

    fn with_policies(&self, policies: &[Policy]) -> Option<Arc<dyn Backend>> {
        let view = Some(self.file.records().with_policies(policies).ok()?);
        self.recorder.iter().for_each(|recorder| recorder.add_view(policies));
        let (file, address, recorder) = (Arc::clone(&self.file), Arc::clone(&self.address), self.recorder.clone());
        Some(Arc::new(FileBackend { file, view, address, recorder }))
    }

    fn take_warning(&self) -> Option<StoreWarning> {
        self.recorder.as_ref()?.take_warning().map(StoreWarning::Policies)
    }

    fn time_ms(&self) -> Option<u64> {
        Some(self.file.store().now_ms())
    }
}
