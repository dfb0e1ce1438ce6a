//! The file that a limit uses now. If the program has closed its descriptor and the path no longer leads to it, it can
//! neither grow nor be mapped again, so the limit moves to the file that is at the path.

use super::store::Store;
use ratelimit_core::driver::{Failure, Reply, Settings};
use ratelimit_core::{Policy, Records};
use ratelimit_shared::{OpenError, now_ms, uncancellable, validate};
use std::path::{Path, PathBuf, absolute};
use std::sync::OnceLock;
use std::sync::atomic::{AtomicU64, Ordering};

/// The pause after a failed attempt to open the path, which can be slow.
const RETRY_MS: u64 = 1_000;

pub(crate) struct CurrentFile {
    first: Generation,
    /// Absolute, because the program may change its directory.
    folder: PathBuf,
    name: String,
    settings: Settings,
    retry_at_ms: AtomicU64,
}

/// A lost file stays mapped, so that a call needs no lock or reference count to use one.
struct Generation {
    store: Store,
    next: OnceLock<Box<Generation>>,
}

impl Generation {
    fn open(folder: &Path, name: &str, policies: &[Policy], settings: &Settings) -> Result<Generation, OpenError> {
        let records = validate(name, policies, settings.max_identities)?;
        let max_identities = u32::try_from(settings.max_identities).unwrap_or(u32::MAX);
        Ok(Generation { store: Store::open(folder, name, records, max_identities, settings)?, next: OnceLock::new() })
    }

    #[inline]
    fn latest(&self) -> &Generation {
        let mut latest = self;
        while let Some(next) = latest.next.get() {
            latest = next;
        }
        latest
    }
}

impl CurrentFile {
    pub(crate) fn open(folder: &Path, name: &str, policies: &[Policy], settings: Settings) -> Result<Self, OpenError> {
        Ok(CurrentFile {
            first: Generation::open(folder, name, policies, &settings)?,
            folder: absolute(folder).unwrap_or_else(|_| folder.into()),
            name: name.into(),
            settings,
            retry_at_ms: AtomicU64::new(0),
        })
    }

    pub(crate) fn records(&self) -> &Records {
        self.first.store.records()
    }

    pub(crate) fn store(&self) -> &Store {
        &self.first.latest().store
    }

    /// Runs an operation. If the file is lost, the operation has had no effect, and runs again on the new file.
    #[inline]
    pub(crate) fn run(&self, operation: impl Fn(&Store) -> Result<Reply, Failure>) -> Result<Reply, Failure> {
        let used = self.first.latest();
        let result = operation(&used.store);
        if result.is_err() && used.store.is_lost() && self.replace(used) { operation(self.store()) } else { result }
    }

    /// Returns whether a lost file now has a successor.
    #[cold]
    #[inline(never)]
    fn replace(&self, lost: &Generation) -> bool {
        if lost.next.get().is_none() && now_ms() >= self.retry_at_ms.load(Ordering::Relaxed) {
            uncancellable(|| {
                match Generation::open(&self.folder, &self.name, self.records().policies(), &self.settings) {
                    // Another thread may have been faster.
                    Ok(next) => drop(lost.next.set(Box::new(next))),
                    Err(_) => self.retry_at_ms.store(now_ms() + RETRY_MS, Ordering::Relaxed),
                }
            });
        }
        lost.next.get().is_some()
    }
}
