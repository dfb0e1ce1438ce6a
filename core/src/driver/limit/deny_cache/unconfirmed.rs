//! The resend queue of *unconfirmed* blocks: those whose request to the store has failed.

use super::MAX_BLOCKS;
use super::table::Id;
use crate::key::{KeyRef, OwnedKey};
use alloc::collections::VecDeque;
use alloc::sync::{Arc, Weak};

/// The pause between two passes. A pass resends each block once.
const PASS_MS: u64 = 1_000;

/// A round-robin queue of keys. A key moves to the back when its block is resent. A new key goes to the front, so that it
/// does not wait behind blocks that are stuck on a dead shard.
#[derive(Default)]
pub(super) struct UnconfirmedBlocks {
    keys: VecDeque<(Id, OwnedKey)>,
    /// How many keys at the front still belong to the current pass.
    left_in_pass: usize,
    /// The earliest start of the next pass.
    next_pass_ms: u64,
    /// The token of the background task that resends. The token is dropped with the task, so another task can then start.
    resender: Weak<()>,
}

impl UnconfirmedBlocks {
    pub(super) fn is_empty(&self) -> bool {
        self.keys.is_empty()
    }

    /// Adds a new key. Returns false if there is no room.
    pub(super) fn push(&mut self, id: Id, key: KeyRef<'_>) -> bool {
        let has_room = self.keys.len() < MAX_BLOCKS;
        if has_room {
            self.keys.push_front((id, OwnedKey::new(key)));
            self.left_in_pass += usize::from(self.left_in_pass > 0);
        }
        has_room
    }

    /// Removes a key. The search starts at the back, because a key that has just been resent is there.
    pub(super) fn remove(&mut self, id: &Id) {
        if let Some(index) = self.keys.iter().rposition(|(own, _)| own == id) {
            self.keys.remove(index);
            self.left_in_pass -= usize::from(index < self.left_in_pass);
        }
    }

    pub(super) fn retain(&mut self, mut keep: impl FnMut(&Id) -> bool) {
        self.left_in_pass = self.keys.iter().take(self.left_in_pass).filter(|(id, _)| keep(id)).count();
        self.keys.retain(|(id, _)| keep(id));
    }

    /// Returns the next key of the current pass. A new pass starts a second after the last one has ended.
    pub(super) fn next(&mut self, now_ms: u64) -> Option<&(Id, OwnedKey)> {
        if self.left_in_pass == 0 && now_ms >= self.next_pass_ms {
            self.left_in_pass = self.keys.len();
        }
        self.left_in_pass = self.left_in_pass.checked_sub(1)?;
        self.next_pass_ms = now_ms + PASS_MS;
        let key = self.keys.pop_front()?;
        self.keys.push_back(key);
        self.keys.back()
    }

    /// Returns the token that lets one background task resend, or `None` if nothing is left to resend or the token is taken.
    ///
    /// The running task passes its token as `own`, to renew it.
    pub(super) fn claim_resender(&mut self, own: Option<Arc<()>>, has_writes: bool) -> Option<Arc<()>> {
        drop(own);
        if (self.is_empty() && !has_writes) || self.resender.strong_count() != 0 {
            return None;
        }
        let token = Arc::default();
        self.resender = Arc::downgrade(&token);
        Some(token)
    }
}
