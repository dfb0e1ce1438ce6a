//! How long a waiting call pauses between its attempts.

use crate::hash::Seed;
use crate::sync::Lock;

/// The pause after an attempt is random, up to a multiple of its duration. So waiters leave a slow store room for
/// renewals, and a newcomer polls no more often than a call that has waited.
const PAUSE_FACTOR: u64 = 20;
const SHORT_PAUSE_MS: u64 = 50;
const LONG_PAUSE_MS: u64 = 500;

#[derive(Default)]
pub(super) struct Pauses {
    state: Lock<State>,
    seed: Seed,
}

#[derive(Default)]
struct State {
    random: Option<u64>,
    /// The hash of the key that was last left to other processes, and until which steady time.
    yielded: (u64, u64),
}

impl Pauses {
    pub(super) fn set_seed(&self, seed: u64) {
        self.state.lock().random = Some(seed);
    }

    /// Returns the pause after an attempt. Forked processes can have the same seed, so `process` is mixed in.
    pub(super) fn after_attempt_ms(&self, duration_ms: u64, is_shed: bool, process: u32) -> u64 {
        // An attempt that is shed takes no time, although the store is slow.
        let max_ms =
            if is_shed { LONG_PAUSE_MS } else { (PAUSE_FACTOR * duration_ms).clamp(SHORT_PAUSE_MS, LONG_PAUSE_MS) };
        let mut state = self.state.lock();
        let random = state.random.get_or_insert_with(|| self.seed.hash(&[process.into(), 0]));
        *random = random.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        1 + (*random >> 33) % max_ms
    }

    /// Leaves a key's last place to other processes for a tenth of the time that it was held, and returns until when.
    /// Otherwise this process would take it back at once, and they would never find it free.
    pub(super) fn yield_place(&self, key_hash: u64, acquired_ms: u64, now_ms: u64) -> u64 {
        // Dividing first lets jobs of under 10 ms add up to a pause.
        let until_ms = now_ms + (now_ms / 10).saturating_sub(acquired_ms / 10).min(SHORT_PAUSE_MS);
        self.state.lock().yielded = (key_hash, until_ms);
        until_ms
    }

    pub(super) fn yields_until_ms(&self, key_hash: u64) -> u64 {
        let (hash, until_ms) = self.state.lock().yielded;
        if hash == key_hash { until_ms } else { 0 }
    }
}
