//! Limits that several processes share.

use crate::correction::{Author, Change, PendingChange};
use crate::key::RequestKey;
use crate::limited::terms_of;
use crate::preflight::forget_if_idle;
use crate::warning::Warned;
use ratelimit_any::{CallError, Handle, Pending};
use ratelimit_core::driver::{Capabilities, Member};
use ratelimit_core::http::{Terms, TermsOptions};
use ratelimit_core::{AsKey, Decision, Error, Field};
use std::fmt;
use std::num::NonZeroU32;
use std::sync::Arc;
use std::task::{Context, Waker};
use std::time::Duration;

const NO_RUNTIME: &str = "refund_failed: a refund to a store needs a task of its own; run the server on tokio";
const ONLY_COUNTS: &str = "ignored_option: settle, refund and reset have no effect, because the store is an increment \
    function; use a built-in store";

/// A [`Handle`] with its [`Terms`]: the policy names and headers that responses show. Clones share the limiter.
#[derive(Clone)]
pub struct SharedLimited(Arc<Inner>);

struct Inner {
    handle: Handle,
    terms: Terms,
    only_counts: bool,
    is_in_memory: bool,
    caps_keys: bool,
    options: Arc<TermsOptions>,
    warned: Arc<Warnings>,
}

/// Each is logged once for a limit and its views.
#[derive(Default)]
struct Warnings {
    of_runtime: Warned,
    of_increment: Warned,
    of_refund: Warned,
    of_reset: Warned,
}

impl SharedLimited {
    /// Pairs a [`Handle`] with its policy names and header options. If `options` has no names, clients see the handle's
    /// name, or `name-0`, `name-1` and so on for several policies.
    ///
    /// # Errors
    /// If a policy name or `saturated_status` is invalid. The error says which.
    pub fn from_handle(handle: Handle, options: &TermsOptions) -> Result<SharedLimited, Error> {
        let (name, mut options) = (handle.name(), options.clone());
        if options.names.is_empty() && !name.is_empty() {
            options.names = match handle.policies().len() {
                1 => vec![name.to_owned()],
                count => (0..count).map(|index| format!("{name}-{index}")).collect(),
            };
        }
        Ok(SharedLimited(Arc::new(Inner {
            terms: terms_of(handle.policies(), &options)?,
            only_counts: handle.capabilities() == Capabilities::OnlyCounts,
            is_in_memory: !handle.is_shared(),
            caps_keys: handle.caps_keys(),
            handle,
            options: Arc::new(options),
            warned: Arc::default(),
        })))
    }

    /// Returns a view with the same counters and policy names but different limits, without contacting the store.
    ///
    /// # Errors
    /// If the policy string is invalid, has different algorithms or windows, or has a bucket that does not fit. Also if
    /// the store does not support views.
    pub fn with_limits(&self, limits: &str) -> Result<SharedLimited, Error> {
        let handle = self.0.handle.with_limits(limits).map_err(|error| match error {
            CallError::Argument(error) => error,
            _ => Error::malformed(Field::Policies, limits, "in a limiter of its own, because this store has no views"),
        })?;
        Ok(SharedLimited(Arc::new(Inner {
            terms: Terms::new(handle.policies(), &self.0.options)?,
            handle,
            only_counts: self.0.only_counts,
            is_in_memory: self.0.is_in_memory,
            caps_keys: self.0.caps_keys,
            options: Arc::clone(&self.0.options),
            warned: Arc::clone(&self.0.warned),
        })))
    }

    /// Returns the policy names and header options that responses use.
    #[must_use]
    pub fn terms(&self) -> &Terms {
        &self.0.terms
    }

    pub(crate) fn names(&self) -> &[String] {
        &self.0.options.names
    }

    pub(crate) fn member(&self) -> Member {
        self.0.handle.member()
    }

    pub(crate) async fn check(&self, key: &RequestKey, cost: NonZeroU32) -> Decision {
        let cost = if self.only_counts() { 1 } else { cost.get().into() };
        // Fails only for a cost that the store does not support.
        self.0.handle.check_cost(key, cost).await.unwrap_or_default()
    }

    pub(crate) async fn consume(&self, key: &RequestKey, cost: u64, timeout: Option<Duration>) -> Option<Decision> {
        self.0.handle.consume(key, cost, timeout).await.ok()
    }

    pub(crate) async fn peek(&self, key: &RequestKey) -> Option<Decision> {
        self.0.handle.peek(key).await.ok()
    }

    /// Checks a limiter that [is in memory](Self::is_in_memory), which spares the request a boxed future of its own.
    pub(crate) fn check_in_memory(&self, key: &RequestKey, cost: NonZeroU32) -> Decision {
        // A check in memory does not block, and a cost that is not 0 is in range.
        self.0.handle.check_cost(key, cost.get().into()).wait().unwrap_or_default()
    }

    pub(crate) fn caps_keys(&self) -> bool {
        self.0.caps_keys
    }

    pub(crate) fn is_in_memory(&self) -> bool {
        self.0.is_in_memory
    }

    /// Returns whether the store is increment-only: each request costs one permit and cannot be refunded.
    pub(crate) fn only_counts(&self) -> bool {
        self.0.only_counts
    }

    /// Changes a request's charge. It starts immediately, and finishes in the background.
    ///
    /// Returns what a handler can await, or with an enforced lockout what the response must wait for, which ends by the
    /// deadline. Otherwise the client's next request could reach another process before the refund, be denied, and
    /// start the lockout.
    pub(crate) fn apply(
        &self,
        key: &RequestKey,
        change: Change<'_>,
        author: Author,
        is_dry_run: bool,
    ) -> Option<PendingChange> {
        if self.only_counts() {
            if author == Author::Handler {
                self.0.warned.of_increment.warn(ONLY_COUNTS);
            }
            return None;
        }
        self.finish(self.start(key, change), || author == Author::Handler || (!is_dry_run && self.has_lockout()))
    }

    /// Refunds or rolls back a preflight in a store that caps its keys. The caller waits until the key's place is free.
    pub(crate) fn apply_and_vacate(&self, key: &RequestKey, change: Change<'_>) -> Option<PendingChange> {
        let release = self.start(key, change);
        let (limited, key) = (self.clone(), key.clone());
        let refund = Box::pin(async move {
            release.await;
            forget_if_idle(&limited.0.handle, &key).await;
        });
        self.finish(refund, || true)
    }

    fn start(&self, key: &RequestKey, change: Change<'_>) -> PendingChange {
        let handle = &self.0.handle;
        match change {
            Change::RollBack(decision) => self.watch(handle.start_undo(key.as_key(), decision, None).into(), change),
            Change::Refund(decision) => self.watch(handle.refund(key, decision), change),
            Change::Settle(decision, cost) => self.watch(handle.settle(key, decision, cost.into()), change),
            Change::Charge(cost) => self.watch(handle.charge(key, cost.into()), change),
            Change::Reset => self.watch(handle.reset(key), change),
        }
    }

    /// Turns the error of a call into a warning. A store failure is no error: the handle reports that itself.
    fn watch<T: Send + Unpin + 'static>(
        &self,
        call: Pending<Result<T, CallError>>,
        change: Change<'_>,
    ) -> PendingChange {
        let warned = Arc::clone(&self.0.warned);
        let is_reset = matches!(change, Change::Reset);
        Box::pin(async move {
            match call.await {
                Ok(_) => {}
                Err(error) if is_reset => {
                    warned.of_reset.warn(&format!("reset_failed: the key was not reset: {error}"))
                }
                Err(error) => warned.of_refund.warn(&format!("refund_failed: a request keeps its cost: {error}")),
            }
        })
    }

    /// Runs a change to its end, in the background if it has to wait. Returns it if the caller waits too.
    fn finish(&self, mut change: PendingChange, is_awaited: impl FnOnce() -> bool) -> Option<PendingChange> {
        if change.as_mut().poll(&mut Context::from_waker(Waker::noop())).is_ready() {
            return None;
        }
        match (tokio::runtime::Handle::try_current(), is_awaited()) {
            (Ok(runtime), true) => {
                // As a task, it also finishes if the caller stops waiting.
                let task = runtime.spawn(change);
                return Some(Box::pin(async { drop(task.await) }));
            }
            (Err(_), true) => return Some(change),
            (Ok(runtime), false) => drop(runtime.spawn(change)),
            (Err(_), false) => self.0.warned.of_runtime.warn(NO_RUNTIME),
        }
        None
    }

    fn has_lockout(&self) -> bool {
        self.member().has_lockout()
    }
}

impl fmt::Debug for SharedLimited {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("SharedLimited").field(&self.0.handle.policies()).finish()
    }
}
