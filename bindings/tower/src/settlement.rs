//! How a handler corrects what its request has been charged.

use crate::attached::Attached;
use crate::correction::PendingChange;
use crate::settings::Settings;
use http::Extensions;
use std::fmt;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

/// Corrects what one layer has charged one request. Get it from
/// [`RateLimitLayer::settlement`](crate::RateLimitLayer::settlement). It can outlive the request, so you can move it
/// into a streaming body, a task or a thread. If you call none of its methods, the estimate stands.
///
/// The first correction is final, also among clones: `settle` and `refund` then do nothing, and neither do
/// [`refund_if`](crate::RateLimitLayer::refund_if) and a rollback. The response's headers show the original decision.
///
/// If the request has passed the layer twice, both charges are corrected. Nothing happens if the layer has not seen the
/// request, has skipped it, or has found no key or limit for it.
#[derive(Clone)]
pub struct Settlement {
    /// Outermost first.
    charges: Vec<Arc<Attached>>,
}

impl Settlement {
    pub(crate) fn new(layer: &Settings, extensions: &Extensions) -> Settlement {
        let mut charges: Vec<_> =
            Attached::all(extensions).filter(|one| one.settings.is_same(layer)).cloned().collect();
        charges.reverse();
        Settlement { charges }
    }

    /// Replaces the request's estimated cost with its true `cost` in permits, even if that exceeds the limit.
    ///
    /// If `refund_if` has already refunded the request, or its estimate was 0, the whole cost is charged. Once an
    /// estimate of 0 has been raised, this layer denies a request that costs 0 if its key has no permit left.
    pub fn settle(&self, cost: u32) -> Correction {
        self.correct(|charge| charge.settle(cost))
    }

    /// Refunds the request's permits, which makes it free.
    pub fn refund(&self) -> Correction {
        self.correct(Attached::refund)
    }

    /// Restores the full limit of the request's key, also after an earlier correction.
    ///
    /// After a login, do so only if the key identifies exactly the authenticated account. Otherwise an attacker can log
    /// in to their own account between guesses.
    pub fn reset(&self) -> Correction {
        self.correct(Attached::reset)
    }

    fn correct(&self, start: impl Fn(&Attached) -> Option<PendingChange>) -> Correction {
        Correction(self.charges.iter().filter_map(|charge| start(charge)).collect())
    }
}

impl fmt::Debug for Settlement {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Settlement").finish_non_exhaustive()
    }
}

/// A correction of a [`Settlement`] that has already started. It finishes even if you drop it, so you can make one in
/// `Drop`, and on a thread without a runtime.
///
/// Awaiting it waits for the store, at most for its deadline. Do that before you respond if the limiter has a lockout,
/// or the client's next request could overtake a refund and start the lockout.
///
/// It has no error. A store failure is handled as in the limiter's own `settle`, and a store that does not support the
/// correction logs a warning.
pub struct Correction(Vec<PendingChange>);

impl Future for Correction {
    type Output = ();

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<()> {
        self.0.retain_mut(|change| change.as_mut().poll(context).is_pending());
        if self.0.is_empty() { Poll::Ready(()) } else { Poll::Pending }
    }
}

impl fmt::Debug for Correction {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Correction").finish_non_exhaustive()
    }
}
