//! Grants that the store makes after a caller was allowed without it.
//!
//! Such a grant stays, because the caller does its work. But the caller only knows its degraded decision. If it rolls that
//! back or refunds it, the permits must also return to the store, whether the late grant has arrived by then or not.

use super::operation::OwnedKey;
use crate::decision::Decision;
use crate::key::{AsKey, KeyRef};
use crate::sync::{AtomicU64, Lock, Ordering};
use alloc::vec::Vec;

/// Late grants are remembered until there has been no new one for this long, and only so many. Others stay counted.
const KEPT_MS: u64 = 60_000;
const MAX_GRANTS: usize = 10_000;

#[derive(Default)]
pub(super) struct LateGrants {
    entries: Lock<Vec<Entry>>,
    /// When the newest entry expires, or 0. It is read without the lock.
    expires_ms: AtomicU64,
}

struct Entry {
    /// The number of the request's ticket.
    request: u64,
    key: OwnedKey,
    /// The degraded decision. Its cost is what the caller has not returned yet.
    stand_in: Decision,
    grant: Option<Decision>,
}

impl LateGrants {
    /// Records a request that is still in flight, and whose caller has received `stand_in`.
    pub(super) fn expect(&self, request: u64, key: &OwnedKey, stand_in: Decision, now_ms: u64) {
        let mut entries = self.entries.lock();
        if entries.len() < MAX_GRANTS {
            entries.push(Entry { request, key: key.clone(), stand_in, grant: None });
            self.expires_ms.store(now_ms + KEPT_MS, Ordering::Relaxed);
        }
    }

    /// Records the store's decision, or that there is none. Returns the part of a grant that was returned already.
    pub(super) fn arrive(&self, request: u64, decision: Option<Decision>) -> Option<Decision> {
        let mut entries = self.entries.lock();
        let index = entries.iter().position(|entry| entry.request == request && entry.grant.is_none())?;
        let (entry, grant) = (&mut entries[index], decision.filter(Decision::is_allowed));
        let kept = entry.stand_in.cost;
        entry.grant = grant;
        if grant.is_none() || kept == 0 {
            entries.swap_remove(index);
        }
        grant.filter(|grant| grant.cost > kept).map(|grant| Decision { cost: grant.cost - kept, ..grant })
    }

    /// Records that a caller returns the permits of a degraded decision. Returns the same part of a grant that has arrived.
    pub(super) fn release(&self, key: KeyRef<'_>, returned: &Decision) -> Option<Decision> {
        let mut entries = self.entries.lock();
        let entry = entries.iter_mut().find(|Entry { key: own, stand_in, .. }| {
            let is_same = (stand_in.at_ms, stand_in.decided_by) == (returned.at_ms, returned.decided_by);
            is_same && (1..=stand_in.cost).contains(&returned.cost) && own.as_key() == key
        })?;
        entry.stand_in.cost -= returned.cost;
        entry.grant.map(|grant| Decision { cost: returned.cost, ..grant })
    }

    #[inline]
    pub(super) fn sweep(&self, now_ms: u64) {
        if (1..=now_ms).contains(&self.expires_ms.load(Ordering::Relaxed)) {
            self.expires_ms.store(0, Ordering::Relaxed);
            *self.entries.lock() = Vec::new();
        }
    }
}
