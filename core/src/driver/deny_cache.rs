//! The last refusals of a remote store. A key under attack does not ask each time, and stays refused while the store is
//! busy.

use crate::decision::{Decision, Kind};
use crate::key::{KeyRef, LONG, StoredKey};
use crate::quota::Limits;
use alloc::collections::BTreeMap;

/// More keys than this are not remembered.
const MAX_KEYS: usize = 10_000;
/// How often room is made, and how old a refusal has to be to give way to a new one.
const ROOM_MS: u64 = 1_000;
const GROUPS: usize = 32;

/// A key as it is remembered.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Id([u64; LONG], u64);

impl Id {
    pub(super) fn new(key: KeyRef<'_>) -> Id {
        let key = StoredKey::<LONG>::of_any_length(key);
        Id(key.words, key.tag)
    }

    fn group(&self) -> usize {
        self.0.iter().flat_map(|word| word.to_le_bytes()).map(usize::from).sum::<usize>() % GROUPS
    }
}

/// How a call was sent: the time, its number among the calls of the limit, and the limits of its view.
#[derive(Clone, Copy)]
pub(super) struct Stamp {
    sent_ms: u64,
    number: u64,
    limits: Limits,
}

#[derive(Default)]
pub(super) struct DenyCache {
    keys: BTreeMap<Id, Refusal>,
    calls: u64,
    /// For each group of keys, the last call before permits came back. Its refusal may be out of date.
    outdated: [u64; GROUPS],
    room_at_ms: u64,
}

/// The store decided between `sent` and `received_ms`. The refusal ends by the first time, and its waits count from the
/// second. So it refuses no call that would pass, and asks nobody to come too early.
#[derive(Clone, Copy)]
struct Refusal {
    decision: Decision,
    sent: Stamp,
    received_ms: u64,
}

impl DenyCache {
    pub(super) fn stamp(&mut self, limits: Limits, now_ms: u64) -> Stamp {
        self.calls += 1;
        Stamp { sent_ms: now_ms, number: self.calls, limits }
    }

    /// Returns the refusal of the same cost, if it is younger than `memory_ms` and all its numbers still hold.
    pub(super) fn exact(&self, key: &Id, limits: Limits, cost: u32, memory_ms: u64, now_ms: u64) -> Option<Decision> {
        let refusal = self.get(key, limits).filter(|refusal| refusal.decision.cost == cost && refusal.holds(now_ms))?;
        // `remaining` changes after `reset_after_ms`.
        let until_ms = refusal.sent.sent_ms + memory_ms.min(refusal.decision.reset_after_ms);
        (now_ms < until_ms).then(|| refusal.at(cost, now_ms))
    }

    /// Returns a refusal if the last one shows that this cost cannot pass yet. Its wait can be too short.
    pub(super) fn last(&self, key: &Id, limits: Limits, cost: u32, now_ms: u64) -> Option<Decision> {
        let mut refusal = *self.get(key, limits).filter(|refusal| refusal.decision.remaining < cost)?;
        if cost < refusal.decision.cost {
            refusal.decision.retry_after_ms = Some(refusal.decision.reset_after_ms);
        }
        refusal.holds(now_ms).then(|| refusal.at(cost, now_ms))
    }

    /// Takes the store's answer to a check. Answers can be read in another order than they were given.
    pub(super) fn record(&mut self, key: Id, decision: &Decision, sent: Stamp, now_ms: u64) {
        if self.keys.get(&key).is_some_and(|known| known.sent.number > sent.number) {
            return;
        }
        self.keys.remove(&key);
        if decision.kind == Kind::Denied && sent.number > self.outdated[key.group()] && self.make_room(now_ms) {
            self.keys.insert(key, Refusal { decision: *decision, sent, received_ms: now_ms });
        }
    }

    pub(super) fn forget(&mut self, key: &Id) {
        self.keys.remove(key);
        self.outdated[key.group()] = self.calls;
    }

    pub(super) fn clear(&mut self) {
        self.keys.clear();
        self.outdated = [self.calls; GROUPS];
    }

    pub(super) fn holds_any(&self, now_ms: u64) -> bool {
        self.keys.values().any(|refusal| refusal.holds(now_ms))
    }

    fn get(&self, key: &Id, limits: Limits) -> Option<&Refusal> {
        self.keys.get(key).filter(|refusal| refusal.sent.limits == limits)
    }

    fn make_room(&mut self, now_ms: u64) -> bool {
        if now_ms >= self.room_at_ms {
            self.room_at_ms = now_ms + ROOM_MS;
            self.keys.retain(|_, refusal| refusal.holds(now_ms));
            if self.keys.len() >= MAX_KEYS {
                self.keys.retain(|_, refusal| now_ms < refusal.received_ms + ROOM_MS);
            }
        }
        self.keys.len() < MAX_KEYS
    }
}

impl Refusal {
    fn holds(&self, now_ms: u64) -> bool {
        now_ms.checked_sub(self.sent.sent_ms).is_some_and(|age_ms| Some(age_ms) < self.decision.retry_after_ms)
    }

    fn at(&self, cost: u32, now_ms: u64) -> Decision {
        let (mut decision, elapsed_ms) = (self.decision, now_ms.saturating_sub(self.received_ms));
        decision.cost = cost;
        decision.at_ms += if decision.blocked { 0 } else { elapsed_ms };
        decision.reset_after_ms = decision.reset_after_ms.saturating_sub(elapsed_ms);
        decision.retry_after_ms = decision.retry_after_ms.map(|wait_ms| wait_ms.saturating_sub(elapsed_ms).max(1));
        decision
    }
}
