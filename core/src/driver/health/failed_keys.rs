//! The keys that have failed since a store's last reply.
//!
//! The user's client may hide several shards. One dead shard must not open the circuit breaker for the keys of the
//! others, so it opens only for these keys until the whole store seems to have failed.

use super::state::Scope;
use alloc::vec::Vec;

/// How many failed keys are remembered, and for how long.
const MAX_KEYS: usize = 16;
const REMEMBERED_MS: u64 = 5_000;

#[derive(Default)]
pub(super) struct FailedKeys {
    /// The hash of each key and the time of its last failure, newest first.
    recent: Vec<(u64, u64)>,
    /// Set once different keys have failed while the store sent no reply.
    pub(super) are_all_failing: bool,
}

impl FailedKeys {
    /// Records a failure. `has_no_replies` says whether the store had stopped replying to all keys before that request.
    pub(super) fn add(&mut self, key_hash: u64, has_no_replies: bool, now_ms: u64) {
        self.recent.retain(|(other, _)| *other != key_hash);
        if has_no_replies && !self.recent.is_empty() {
            self.are_all_failing = true;
        }
        self.recent.truncate(MAX_KEYS - 1);
        self.recent.insert(0, (key_hash, now_ms));
    }

    pub(super) fn contains(&self, key_hash: u64, now_ms: u64) -> bool {
        self.recent.iter().any(|(failed, at_ms)| *failed == key_hash && now_ms < at_ms + REMEMBERED_MS)
    }

    /// Returns whom the failures concern, from the view of one key.
    pub(super) fn scope(&self, key_hash: u64, now_ms: u64) -> Scope {
        if self.are_all_failing {
            Scope::AllKeys
        } else if self.contains(key_hash, now_ms) {
            Scope::ThisKey
        } else {
            Scope::OtherKeys
        }
    }

    pub(super) fn clear(&mut self) {
        self.recent.clear();
        self.are_all_failing = false;
    }
}
