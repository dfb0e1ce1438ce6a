//! Sends the blocks that have missed the store again, with their remaining time.
//!
//! A block is idempotent, so it does no harm if the first attempt had arrived after all. A charge is not, and is never
//! resent.

use super::breaker::PROBE_PAUSE_MS;
use super::mode::Mode;
use super::operation::Operation;
use super::supervisor::Supervisor;
use crate::key::AsKey;
use alloc::boxed::Box;
use alloc::sync::Arc;

/// How many blocks one call resends. With a blocking client it waits for them.
const PER_CALL: usize = 32;
/// How many blocks the background task resends at once.
const PER_ROUND: usize = 1_000;

impl Supervisor {
    /// Does what has been waiting for the store to reply again.
    #[inline]
    pub(super) fn catch_up(self: &Arc<Self>, at_ms: Option<u64>, mode: Mode) {
        if matches!(mode, Mode::Resend | Mode::Rollback { .. }) {
            return;
        }
        self.report_recovery();
        if self.limit.deny_cache.has_unconfirmed() {
            self.resend(PER_CALL, at_ms);
        }
    }

    /// Where the store has timers, a block reaches it even if this process makes no further call.
    pub(super) fn resend_in_background(self: &Arc<Self>) {
        let mut token = self.transport.has_timers().then(|| self.limit.deny_cache.claim_resender(None)).flatten();
        if token.is_none() {
            return;
        }
        let supervisor = Arc::clone(self);
        let task = async move {
            while token.is_some() {
                supervisor.backend.sleep(PROBE_PAUSE_MS).await;
                supervisor.resend(PER_ROUND, None);
                token = supervisor.limit.deny_cache.claim_resender(token);
            }
        };
        self.backend.spawn(Box::pin(task), u64::MAX);
    }

    #[cold]
    fn resend(self: &Arc<Self>, count: usize, at_ms: Option<u64>) {
        // A view with a limit of 0 stores nothing.
        if self.rules().max_cost == 0 {
            return;
        }
        let now_ms = at_ms.unwrap_or_else(|| self.time_ms());
        for (key, for_ms) in self.limit.deny_cache.blocks_to_resend(count, now_ms) {
            drop(self.request(Operation::Block { key: key.as_key(), for_ms }, at_ms, Mode::Resend));
        }
    }
}
