//! The leases and waiters that one process has in a limit. All its handles share them.

use crate::decision::Kind;
use crate::hash::Seed;
use crate::key::{AsKey, KeyRef, OwnedKey};
use crate::queue::error::WaitError;
use crate::sync::{AtomicU64, Lock, Ordering};
use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::iter::successors;
use core::task::Waker;
use hashbrown::HashTable;

/// A waiter's limit and its number of arrival. Each limit has its own queue, so that a low one holds up no higher one.
pub(super) type Turn = (u32, u64);

#[derive(Default)]
pub(super) struct Ledger {
    state: Lock<State>,
    seed: Seed,
    arrivals: AtomicU64,
}

#[derive(Default)]
struct State {
    rows: HashTable<Row>,
    totals: Totals,
    random: Option<u64>,
    /// The hash of the key that was last left to other processes, and until which steady time.
    yielded: (u64, u64),
}

#[derive(Default)]
struct Totals {
    keys: u64,
    waiters: u32,
    /// Leases of an earlier epoch are invalid.
    epoch: u64,
}

struct Row {
    key: OwnedKey,
    held: u32,
    waiters: BTreeMap<Turn, Waiter>,
}

struct Waiter {
    waker: Waker,
    /// The free places that the waiter before it has left, since its last poll.
    room: u32,
}

impl Row {
    fn has_waiter_before(&self, turn: Turn) -> bool {
        !self.waiters.is_empty() && self.waiters.range((turn.0, 0)..turn).next().is_some()
    }

    /// Returns the first waiter of each limit.
    fn first_waiters(&self) -> Vec<Waker> {
        successors(self.waiters.first_key_value(), |((limit, _), _)| self.waiters.range((limit + 1, 0)..).next())
            .map(|(_, waiter)| waiter.waker.clone())
            .collect()
    }
}

impl Ledger {
    fn hash(&self, key: KeyRef<'_>) -> u64 {
        let word = |chunk: &[u8]| chunk.iter().fold(0, |word, byte| word << 8 | u64::from(*byte));
        key.bytes().chunks(8).fold(key.bytes().len() as u64, |hash, chunk| self.seed.hash(&[hash, word(chunk)]))
    }

    /// Runs a function on a key's row, which only stays while it has a lease or a waiter.
    fn with<T>(&self, key: KeyRef<'_>, run: impl FnOnce(&mut Row, &mut Totals) -> T) -> T {
        let hash = self.hash(key);
        let State { rows, totals, .. } = &mut *self.state.lock();
        let mut entry = rows
            .entry(hash, |row| row.key.as_key() == key, |row| self.hash(row.key.as_key()))
            .or_insert_with(|| Row { key: OwnedKey::new(key), held: 0, waiters: BTreeMap::new() });
        let result = run(entry.get_mut(), totals);
        if entry.get().held == 0 && entry.get().waiters.is_empty() {
            entry.remove();
        }
        result
    }

    pub(super) fn held(&self, key: KeyRef<'_>) -> u32 {
        self.with(key, |row, _| row.held)
    }

    /// Records a lease, and returns its epoch and the key's leases. With a `turn`, it decides whether there is room.
    pub(super) fn add(&self, key: KeyRef<'_>, turn: Option<Turn>, max_keys: u64) -> Result<(u64, u32), Kind> {
        self.with(key, |row, totals| match turn {
            Some(turn) if row.held >= turn.0 || row.has_waiter_before(turn) => Err(Kind::Denied),
            Some(_) if row.held == 0 && totals.keys >= max_keys => Err(Kind::Saturated),
            _ => {
                totals.keys += u64::from(row.held == 0);
                row.held += 1;
                Ok((totals.epoch, row.held))
            }
        })
    }

    pub(super) fn remove(&self, key: KeyRef<'_>, epoch: u64) {
        let first = self.with(key, |row, totals| {
            if epoch == totals.epoch {
                row.held -= 1;
                totals.keys -= u64::from(row.held == 0);
            }
            row.first_waiters()
        });
        first.into_iter().for_each(Waker::wake);
    }

    pub(super) fn epoch(&self) -> u64 {
        self.state.lock().totals.epoch
    }

    pub(super) fn invalidate(&self) {
        let mut state = self.state.lock();
        (state.totals.epoch, state.totals.keys) = (state.totals.epoch + 1, 0);
        state.rows.retain(|row| {
            row.held = 0;
            !row.waiters.is_empty()
        });
        drop(state);
        self.wake_all();
    }

    pub(super) fn next_turn(&self, limit: u32) -> Turn {
        (limit, self.arrivals.fetch_add(1, Ordering::Relaxed))
    }

    pub(super) fn is_first(&self, key: KeyRef<'_>, turn: Turn) -> bool {
        self.with(key, |row, _| !row.has_waiter_before(turn))
    }

    /// Adds a waiter, or replaces its waker. Returns the room that it was left.
    pub(super) fn join(&self, key: KeyRef<'_>, turn: Turn, waker: &Waker, max_waiters: u32) -> Result<u32, WaitError> {
        // Dropping a waker may run any code, so that happens without the lock.
        let replaced = self.with(key, |row, totals| {
            let is_new = !row.waiters.contains_key(&turn);
            if is_new && totals.waiters >= max_waiters {
                return Err(WaitError::TooManyWaiters { max_waiters });
            }
            totals.waiters += u32::from(is_new);
            Ok(row.waiters.insert(turn, Waiter { waker: waker.clone(), room: 0 }))
        })?;
        Ok(replaced.map_or(0, |waiter| waiter.room))
    }

    /// Removes a waiter, and tells the next one of its limit that the store has `room` free places.
    pub(super) fn leave(&self, key: KeyRef<'_>, turn: Turn, room: u32) {
        let (_own, next) = self.with(key, |row, totals| {
            let own = row.waiters.remove(&turn);
            totals.waiters -= u32::from(own.is_some());
            if let Some((_, next)) = row.waiters.range_mut(turn..(turn.0 + 1, 0)).next() {
                next.room = next.room.max(room);
            }
            (own, row.first_waiters())
        });
        next.into_iter().for_each(Waker::wake);
    }

    pub(super) fn wake_all(&self) {
        let all: Vec<_> =
            self.state.lock().rows.iter().flat_map(|row| row.waiters.values()).map(|it| it.waker.clone()).collect();
        all.into_iter().for_each(Waker::wake);
    }

    pub(super) fn yield_until(&self, key: KeyRef<'_>, until_ms: u64) {
        self.state.lock().yielded = (self.hash(key), until_ms);
    }

    pub(super) fn yields_until_ms(&self, key: KeyRef<'_>) -> u64 {
        let (hash, until_ms) = self.state.lock().yielded;
        if hash == self.hash(key) { until_ms } else { 0 }
    }

    pub(super) fn seed_pauses(&self, seed: u64) {
        self.state.lock().random = Some(seed);
    }

    /// Returns a random time from 1 to `max_ms`. Forked processes can have the same seed, so `process` is mixed in.
    pub(super) fn pause_ms(&self, max_ms: u64, process: u32) -> u64 {
        let mut state = self.state.lock();
        let random = state.random.get_or_insert_with(|| self.seed.hash(&[process.into(), 0]));
        *random = random.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        1 + (*random >> 33) % max_ms
    }
}

#[cfg(feature = "std")]
impl crate::sync::Sleepers for Ledger {
    fn wake_until(&self, _: u64) {
        self.wake_all();
    }
}
