//! Wrong clocks in a cluster: the leader learns each caller's time, and tells the followers of a clamped key.

use super::message::Body;
use super::{Node, NodeId};
use crate::book::Clamp;
use crate::call::{Limit, StoredKey};
use ratelimit_core::records::WrongClock;

/// The minimum interval between two warnings.
const REPEAT_MS: u64 = 60_000;

impl Node {
    /// Returns the wall clock of the process that has sent a call. An older release does not report it.
    pub(super) fn time_of(&mut self, caller: NodeId) -> Option<u64> {
        if caller == self.id { Some(self.now.unix_ms) } else { self.peers.get(caller).unix_ms }
    }

    /// Makes a follower clamp its share. An older release can only drop it.
    pub(super) fn announce_clamp(&mut self, owner: NodeId, limit: &Limit, key: &StoredKey, clamp: Clamp) {
        if let Some(session) = self.peers.session_of(owner) {
            let (limit, key) = (limit.clone(), key.clone());
            let body = match self.peers.get(owner).knows_clocks {
                true => Body::Clamp { limit, key, clamp },
                false => Body::Reset { limit, keys: Some(vec![key]) },
            };
            self.send(owner, session, body);
        }
    }

    pub(super) fn warn_of(&mut self, wrong_clock: WrongClock) {
        let due_ms = &mut self.clock_warnings_due_ms[wrong_clock as usize];
        if self.now.mono_ms >= *due_ms {
            *due_ms = self.now.mono_ms + REPEAT_MS;
            log::warn!("ratelimit cluster {}: the leader {}", self.cluster, wrong_clock.warning());
        }
    }
}
