//! What a process remembers about catalogs: which limits it has open, when it writes next, and whether it has warned.
//!
//! It takes no locks, so the child of a fork goes on with its parent's knowledge.

use super::format::Entry;
use super::shards::{SHARDS, StringSet, shard_index};
use super::{HOUR_MS, warning};
use crate::clock::{now_ms, wall_clock_ms};
use arc_swap::{ArcSwap, ArcSwapOption};
use ratelimit_core::Policy;
use ratelimit_core::concurrency::lease_ms_of;
use std::sync::Arc;
use std::sync::atomic::Ordering::SeqCst;
use std::sync::atomic::{AtomicBool, AtomicU16, AtomicU32, AtomicU64, AtomicUsize};

/// How often a limit in use is written, to renew its time of last use. An audit notices a lost entry sooner.
const REWRITE_MS: u64 = HOUR_MS;
/// The pause after a failure. It doubles with each further one, up to [`MAX_RETRY_MS`].
const RETRY_MS: u64 = 100;
const MAX_RETRY_MS: u64 = 60_000;
/// When a write counts as lost if it never ends, as when the process forks meanwhile.
const LOST_MS: u64 = 60_000;
/// How many views of a limit are remembered.
const MAX_VIEWS: usize = 64;
/// Above this many limits, a shard keeps a closed one for only [`CROWDED_MS`] after its write, instead of until the next.
const CROWDED_LIMITS: usize = 64;
const CROWDED_MS: u64 = 60_000;

type Shard = ArcSwapOption<Vec<Arc<KnownLimit>>>;

/// A limit stays after it is closed, so that a program that opens it per request writes no more often.
static LIMITS: [Shard; SHARDS] = [const { ArcSwapOption::const_empty() }; SHARDS];
static SEVERAL_POLICIES: StringSet = StringSet::new();
/// Each name that has had its warning, with its store.
static WARNED: StringSet = StringSet::new();
static SEQUENCE: AtomicU64 = AtomicU64::new(1);

/// Declares that this process uses several policy strings under a name on purpose, as a plan function does.
pub fn expect_several_policies(name: &str) {
    SEVERAL_POLICIES.insert(name);
}

/// Returns whether [`expect_several_policies`] was called for a name.
#[must_use]
pub fn expects_several_policies(name: &str) -> bool {
    SEVERAL_POLICIES.contains(name)
}

/// Returns whether an entry with a server's time counts as written. One with a wrong time may look expired, so it is
/// written again until the clocks agree. Less than an hour does not matter, because entries last for over a day.
#[must_use]
pub fn clocks_agree(server_ms: u64) -> bool {
    server_ms.abs_diff(wall_clock_ms()) <= HOUR_MS
}

/// Returns a number above all earlier ones, to order events within one millisecond too.
pub(super) fn next_sequence() -> u64 {
    SEQUENCE.fetch_add(1, SeqCst)
}

/// Counts a failure, and returns the pause after it.
pub(super) fn retry_pause_ms(failures: &AtomicU32) -> u64 {
    MAX_RETRY_MS.min(RETRY_MS << failures.fetch_add(1, SeqCst).min(32))
}

#[derive(Debug, Default)]
pub(super) struct KnownLimit {
    pub(super) store: String,
    pub(super) name: String,
    pub(super) policies: Vec<Policy>,
    pub(super) slot: AtomicU16,
    recorders: AtomicUsize,
    due_ms: AtomicU64,
    /// The sequence number of the entry's write. It is 0 while a write is in flight, has failed or was lost.
    pub(super) write_sequence: AtomicU64,
    /// The sequence number of the entry's write, or of the last audit that found it.
    pub(super) seen_sequence: AtomicU64,
    failures: AtomicU32,
    /// The views that were created before the review.
    views: ArcSwap<Vec<Vec<Policy>>>,
    /// The first read of the catalog. Later ones would tell the old processes of a deployment about the new ones.
    found: ArcSwapOption<Found>,
    is_reviewed: AtomicBool,
}

#[derive(Debug)]
struct Found {
    entries: Vec<Entry>,
    store_now_ms: u64,
}

impl KnownLimit {
    fn is_open(&self) -> bool {
        self.recorders.load(SeqCst) > 0
    }

    fn is_needed(&self) -> bool {
        self.is_open() || now_ms() < self.due_ms.load(SeqCst)
    }

    /// Returns whether forgetting it costs no more than a write that comes early.
    fn is_expendable(&self, now_ms: u64) -> bool {
        !self.is_open() && self.is_written(now_ms) && self.due_ms.load(SeqCst) + CROWDED_MS <= now_ms + REWRITE_MS
    }

    fn is(&self, store: &str, name: &str, policies: &[Policy]) -> bool {
        self.name == name && self.store == store && self.policies == policies
    }

    /// Returns whether the process relies on the entry being in the store.
    pub(super) fn is_written(&self, now_ms: u64) -> bool {
        self.write_sequence.load(SeqCst) != 0 && now_ms < self.due_ms.load(SeqCst)
    }

    /// Makes a write due, unless one is in flight or has a retry scheduled.
    pub(super) fn forget_write(&self) {
        if self.write_sequence.swap(0, SeqCst) != 0 {
            self.due_ms.store(0, SeqCst);
        }
    }
}

/// Returns the limits of a store, also those that were closed after their write.
pub(super) fn limits_in(store: &str) -> Vec<Arc<KnownLimit>> {
    let mut found = Vec::new();
    for limits in LIMITS.iter().filter_map(Shard::load_full) {
        found.extend(limits.iter().filter(|limit| limit.store == store).cloned());
    }
    found
}

/// Opening a limit copies its shard, so the many limits of one name or store must not share one.
fn shard(store: &str, name: &str, policies: &[Policy]) -> &'static Shard {
    &LIMITS[shard_index((store, name, policies))]
}

fn is_open(store: &str, name: &str, policies: &[Policy]) -> bool {
    let limits = shard(store, name, policies).load();
    limits.iter().flat_map(|limits| limits.iter()).any(|limit| limit.is(store, name, policies) && limit.is_open())
}

fn needed(limits: &Option<Arc<Vec<Arc<KnownLimit>>>>) -> Vec<Arc<KnownLimit>> {
    let limits = limits.as_deref().map_or(&[][..], Vec::as_slice);
    let (is_crowded, now_ms) = (limits.len() > CROWDED_LIMITS, now_ms());
    limits.iter().filter(|limit| limit.is_needed() && !(is_crowded && limit.is_expendable(now_ms))).cloned().collect()
}

/// The catalog's side of an open limit. The store does the I/O, and reports here.
#[derive(Debug)]
pub struct Recorder(Arc<KnownLimit>);

impl Recorder {
    /// Marks a limit as open in this process until the recorder is dropped. `store` is the store's description.
    #[must_use]
    pub fn new(store: &str, name: &str, policies: &[Policy]) -> Recorder {
        let is_same = |limit: &&Arc<KnownLimit>| limit.is(store, name, policies);
        let (store_text, name_text) = (store.to_owned(), name.to_owned());
        let new = KnownLimit { store: store_text, name: name_text, policies: policies.into(), ..KnownLimit::default() };
        new.recorders.store(1, SeqCst);
        let (new, mut known) = (Arc::new(new), None);
        shard(store, name, policies).rcu(|limits| {
            let mut limits = needed(limits);
            known = limits.iter().find(is_same).cloned();
            limits.extend(known.is_none().then(|| Arc::clone(&new)));
            Some(Arc::new(limits))
        });
        Recorder(known.inspect(|known| _ = known.recorders.fetch_add(1, SeqCst)).unwrap_or(new))
    }

    #[must_use]
    pub fn name(&self) -> &str {
        &self.0.name
    }

    #[must_use]
    pub fn policies(&self) -> &[Policy] {
        &self.0.policies
    }

    pub(super) fn store(&self) -> &str {
        &self.0.store
    }

    /// Sets the hash slot of the name's catalog, in a store that can have several servers.
    pub fn set_slot(&self, slot: u16) {
        self.0.slot.store(slot, SeqCst);
    }

    #[must_use]
    pub fn slot(&self) -> u16 {
        self.0.slot.load(SeqCst)
    }

    /// Returns whether a network store has to write the entry now. If so, it then calls [`end_write`](Self::end_write).
    #[inline]
    #[must_use]
    pub fn begin_write(&self, now_ms: u64) -> bool {
        let due_ms = self.0.due_ms.load(SeqCst);
        if now_ms < due_ms || self.0.due_ms.compare_exchange(due_ms, now_ms + LOST_MS, SeqCst, SeqCst).is_err() {
            return false;
        }
        self.0.write_sequence.store(0, SeqCst);
        true
    }

    /// Schedules the next write.
    pub fn end_write(&self, is_written: bool, now_ms: u64) {
        if !is_written {
            self.0.due_ms.store(now_ms + retry_pause_ms(&self.0.failures), SeqCst);
            return;
        }
        let sequence = next_sequence();
        self.0.failures.store(0, SeqCst);
        self.0.due_ms.store(now_ms + REWRITE_MS, SeqCst);
        self.0.seen_sequence.store(sequence, SeqCst);
        self.0.write_sequence.store(sequence, SeqCst);
    }

    /// Reports the valid entries that the name had before this limit's write, and the store's time.
    pub fn found(&self, entries: Vec<Entry>, store_now_ms: u64) {
        self.0.found.compare_and_swap(&None::<Arc<Found>>, Some(Arc::new(Found { entries, store_now_ms })));
    }

    /// Reports a view. It gets no entry, but it may be the repair that the warning recommends.
    pub fn add_view(&self, policies: &[Policy]) {
        let has_room = |views: &[Vec<Policy>]| views.len() < MAX_VIEWS && views.iter().all(|view| view != policies);
        if !self.0.is_reviewed.load(SeqCst) && has_room(&self.0.views.load()) {
            self.0.views.rcu(|views| [&views[..], &[policies.to_vec()]].concat());
        }
    }

    /// Returns whether the store has reported what it [`found`](Self::found).
    #[must_use]
    pub fn has_read(&self) -> bool {
        self.0.found.load().is_some()
    }

    /// Returns the warning about changed policies, once. A call takes it, so a program has opened its other limits by then.
    pub fn take_warning(&self) -> Option<String> {
        let found = if self.0.is_reviewed.load(SeqCst) { None } else { self.0.found.load_full() }?;
        if self.0.is_reviewed.swap(true, SeqCst) { None } else { self.review(&found) }
    }

    fn review(&self, Found { entries, store_now_ms }: &Found) -> Option<String> {
        let KnownLimit { store, name, policies: own, views, .. } = &*self.0;
        // Leases are no quota, and a concurrency limit may have the name of a rate limit.
        if lease_ms_of(own).is_some() {
            return None;
        }
        let entries = || entries.iter().filter(|entry| lease_ms_of(&entry.policies).is_none());
        let views = views.load();
        // Under a new policy string, a view with the old one is only some customer's plan, and repairs nothing.
        let is_new = entries().all(|entry| entry.policies != *own);
        let is_used =
            |other: &Vec<Policy>| other == own || (!is_new && views.contains(other)) || is_open(store, name, other);
        let others = entries().filter(|entry| !is_used(&entry.policies) && warning::matters(entry, *store_now_ms));
        let others = Vec::from_iter(others.map(|entry| &entry.policies[..]));
        if others.is_empty() || expects_several_policies(name) || !WARNED.insert(&format!("{name:?} {store}")) {
            return None;
        }
        // Entries have only their last use, so only the process that adds the second one has a hint of the order.
        Some(warning::text(own, &others, (entries().count() == 1).then_some(others[0])))
    }
}

impl Drop for Recorder {
    fn drop(&mut self) {
        self.0.recorders.fetch_sub(1, SeqCst);
        if !self.0.is_needed() {
            // Otherwise valgrind reports the limit as a leak.
            shard(self.store(), self.name(), self.policies())
                .rcu(|limits| Some(Arc::new(needed(limits))).filter(|limits| !limits.is_empty()));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{LIMITS, Policy, Recorder};

    #[test]
    fn opening_a_limit_copies_few_of_the_others_of_its_name() {
        let open = |limit| Recorder::new("store", "api", &Policy::parse_stack(&format!("{limit}/hour")).unwrap());
        let _open = Vec::from_iter((1..=2_000).map(open));
        let largest = LIMITS.iter().filter_map(|shard| Some(shard.load_full()?.len())).max().unwrap();
        assert!(largest < 50, "a shard has {largest} limits");
    }
}
