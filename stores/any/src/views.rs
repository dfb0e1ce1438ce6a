//! A handle's cache of views by policy string, so that a view per request costs no parsing and no allocation.
//!
//! Entries are written once and never evicted, so a lookup takes no lock and writes nothing. A string that is too
//! long or finds no free slot gets a new view on each call.

use crate::handle::Kind;
use std::hash::{DefaultHasher, Hasher};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};

const SLOTS: usize = 128;
/// How many slots a string can be in.
const PROBES: usize = 8;
/// The longest policy string that is cached, in bytes. Only padding makes a valid one longer.
pub const MAX_CACHED_POLICY_BYTES: usize = 256;

type Table = Box<[Slot<(Box<str>, Kind)>]>;

/// The default is no cache. Views have none, because a cached view that refers to its cache would never be freed.
#[derive(Clone, Default)]
pub(crate) struct Views(Option<Arc<Slot<Table>>>);

impl Views {
    /// Creates a cache, whose table is allocated at its first use.
    pub(crate) fn empty() -> Views {
        Views(Some(Arc::new(Slot::new())))
    }

    #[inline]
    pub(crate) fn get(&self, text: &str) -> Option<&Kind> {
        let mut entries = slots_of(self.0.as_ref()?.value.get()?, text).map_while(|slot| slot.value.get());
        entries.find(|(known, _)| **known == *text).map(|(_, view)| view)
    }

    pub(crate) fn insert(&self, text: &str, view: &Kind) {
        let Some(table) = self.0.as_ref().filter(|_| text.len() <= MAX_CACHED_POLICY_BYTES) else { return };
        table.fill(|| (0..SLOTS).map(|_| Slot::new()).collect());
        let Some(table) = table.value.get() else { return };
        slots_of(table, text).any(|slot| slot.fill(|| (text.into(), view.clone())));
    }
}

#[inline]
fn slots_of<'a>(table: &'a Table, text: &str) -> impl Iterator<Item = &'a Slot<(Box<str>, Kind)>> {
    let mut hasher = DefaultHasher::new();
    hasher.write(text.as_bytes());
    let first = usize::from(hasher.finish().to_le_bytes()[0]);
    (first..first + PROBES).map(|index| &table[index % SLOTS])
}

/// A value that is set once. Unlike with a bare `OnceLock` nobody waits for the writer, who may be gone after a fork.
struct Slot<T> {
    is_claimed: AtomicBool,
    value: OnceLock<T>,
}

impl<T> Slot<T> {
    fn new() -> Slot<T> {
        Slot { is_claimed: AtomicBool::new(false), value: OnceLock::new() }
    }

    /// Sets the value unless another call came first. Returns whether it did.
    fn fill(&self, create: impl FnOnce() -> T) -> bool {
        self.value.get().is_none() && !self.is_claimed.swap(true, Ordering::Relaxed) && self.value.set(create()).is_ok()
    }
}
