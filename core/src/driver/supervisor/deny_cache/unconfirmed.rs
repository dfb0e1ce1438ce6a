//! The blocks that have missed the store, in the order in which they are resent.

use super::MAX_BLOCKS;
use super::table::Id;
use crate::key::{KeyRef, OwnedKey};
use alloc::collections::VecDeque;
use alloc::sync::{Arc, Weak};

/// The pause between two passes over the blocks.
const PASS_MS: u64 = 1_000;

/// A ring: a block that is resent moves to the back, and a new one goes first, ahead of any stuck on a dead shard.
#[derive(Default)]
pub(super) struct UnconfirmedBlocks {
    keys: VecDeque<(Id, OwnedKey)>,
    /// How many keys at the front still belong to the current pass.
    left_in_pass: usize,
    next_pass_ms: u64,
    /// Alive while a background task resends.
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

    /// The search starts at the back, where a key is right after it was resent.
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
        (self.left_in_pass, self.next_pass_ms) = (self.left_in_pass.checked_sub(1)?, now_ms + PASS_MS);
        let key = self.keys.pop_front()?;
        self.keys.push_back(key);
        self.keys.back()
    }

    /// Returns the token of the one background task, as long as there are blocks to resend. That task passes its `own`.
    pub(super) fn claim_resender(&mut self, own: Option<Arc<()>>) -> Option<Arc<()>> {
        drop(own);
        let token = (!self.is_empty() && self.resender.strong_count() == 0).then(Arc::default)?;
        self.resender = Arc::downgrade(&token);
        Some(token)
    }
}
