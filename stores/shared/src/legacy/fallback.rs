//! `Fallback`: failure handling for a limiter that a user writes without the driver.

use crate::clock::now_ms;
use crate::settings::{OnStoreError, Warner, default_settings};
use ratelimit_core::driver::{
    Broken, DEFAULT_DEADLINE_MS, Health, OnFailure, Operation, Reply, Settings, Supervisor, Throttle,
};
use ratelimit_core::{DEFAULT_MAX_IDENTITIES, DecidedBy, Decision, Error, Field, KeyRef, Policy};
use std::fmt;
use std::sync::Arc;

/// Options of a [`Fallback`].
#[derive(Clone, Debug)]
pub struct FallbackOptions {
    /// How calls are decided while the store is unavailable.
    pub on_store_error: OnStoreError,
    /// The maximum number of keys in the local fallback.
    pub max_identities: u64,
    /// Receives warnings.
    pub warner: Warner,
}

impl Default for FallbackOptions {
    fn default() -> FallbackOptions {
        FallbackOptions {
            on_store_error: OnStoreError::default(),
            max_identities: DEFAULT_MAX_IDENTITIES,
            warner: Warner::from(&default_settings()),
        }
    }
}

/// A circuit breaker and local fallback for a limiter that you write yourself. The built-in limiters have their own.
///
/// The breaker opens after five consecutive failures. It then lets one probe through each second.
#[derive(Debug)]
pub struct Fallback {
    /// What the warning calls the failed resource: "file" or "store".
    what: &'static str,
    /// A handle whose store always fails.
    without_store: Arc<Supervisor>,
    health: Health,
    warnings: Throttle,
    warner: Warner,
}

impl Fallback {
    /// Creates the fallback for a limiter with these policies. `what` names the resource in warnings, such as "store".
    ///
    /// # Errors
    /// If a number is out of range.
    pub fn new(what: &'static str, policies: &[Policy], options: &FallbackOptions) -> Result<Fallback, Error> {
        let mut settings = Settings::new(|_| {});
        (settings.on_failure, settings.max_identities) = (options.on_store_error.into(), options.max_identities);
        if options.on_store_error == OnStoreError::Local {
            Field::MaxIdentities.judge(options.max_identities)?;
        }
        let broken = Arc::new(Broken { store: String::new(), cause: String::new() });
        let without_store = Arc::new(Supervisor::alone(what, policies, broken, settings)?);
        let (health, warnings) = Default::default();
        Ok(Fallback { what, without_store, health, warnings, warner: options.warner.clone() })
    }

    /// Runs an operation on the store. Returns `None` if it fails or the circuit breaker is open.
    pub fn attempt<T, E: fmt::Display>(&self, operation: impl FnOnce() -> Result<T, E>) -> Option<T> {
        if self.is_skipped() { None } else { self.judge(operation()) }
    }

    /// Returns whether the circuit breaker is open. It returns false for one probe each second.
    pub fn is_skipped(&self) -> bool {
        self.health.skipped(DEFAULT_DEADLINE_MS, now_ms()).is_some() && !self.health.take_probe(now_ms())
    }

    /// Reports the result of an operation to the circuit breaker, and logs a failure. Returns the value on success.
    pub fn judge<T, E: fmt::Display>(&self, result: Result<T, E>) -> Option<T> {
        match &result {
            Ok(_) => self.health.answered(now_ms(), false),
            Err(error) => {
                self.health.failed(now_ms(), error);
                if self.warnings.allows(now_ms(), 1_000) {
                    let effect = self.without_store.settings().on_failure.effect();
                    self.warner.warn(&format!("the {} of a limit cannot be used, so {effect}: {error}", self.what));
                }
            }
        }
        result.ok()
    }

    /// Returns whether the local fallback decides while the store is unavailable.
    pub fn is_local(&self) -> bool {
        self.without_store.settings().on_failure == OnFailure::Local
    }

    /// Decides a call without the store.
    #[cold]
    pub fn decide(&self, key: KeyRef<'_>, now_ms: u64, cost: u32, take: bool) -> Decision {
        self.run(Operation::Decide { key, cost, take }, Some(now_ms)).decision()
    }

    /// Returns the largest cost that a check would allow without the store.
    pub fn remaining(&self, key: KeyRef<'_>, now_ms: u64) -> u32 {
        self.run(Operation::Remaining(key), Some(now_ms)).permits()
    }

    /// Refunds a decision that was made without the store. Returns the number of permits refunded.
    pub fn refund(&self, key: KeyRef<'_>, decision: &Decision, now_ms: u64) -> u32 {
        let mut decision = *decision;
        decision.decided_by = DecidedBy::Local;
        self.run(Operation::Refund { key, decision }, Some(now_ms)).permits()
    }

    /// Resets a key in the local fallback.
    pub fn reset(&self, key: KeyRef<'_>) {
        self.run(Operation::Reset(key), None);
    }

    /// Resets every key in the local fallback.
    pub fn clear(&self) {
        self.run(Operation::Clear, None);
    }

    fn run(&self, operation: Operation<KeyRef<'_>>, at_ms: Option<u64>) -> Reply {
        self.without_store.start_valid(operation, at_ms).wait()
    }
}

#[cfg(test)]
mod tests {
    use super::{Fallback, FallbackOptions, OnStoreError};
    use ratelimit_core::AsKey;

    #[test]
    fn a_store_that_fails_is_skipped_and_the_process_counts() {
        let policies = ["1/second".parse().expect("a policy")];
        let options = FallbackOptions { on_store_error: OnStoreError::Local, ..FallbackOptions::default() };
        let fallback = Fallback::new("store", &policies, &options).expect("in range");
        for _ in 0..5 {
            assert_eq!(fallback.attempt(|| Err::<(), _>("gone")), None);
        }
        // Postpones the next probe, which would be due after a real second.
        assert!(fallback.health.take_probe(crate::now_ms() + 3_600_000));
        assert_eq!(fallback.attempt(|| Ok::<_, &str>(1)), None, "the store was tried");
        let [first, second] = [0, 1].map(|now_ms| fallback.decide("ada".as_key(), now_ms, 1, true));
        assert!(first.is_allowed() && first.degraded && !second.is_allowed());
        assert_eq!(fallback.refund("ada".as_key(), &first, 2), 1);
        fallback.judge(Ok::<_, &str>(1));
        assert_eq!(fallback.attempt(|| Ok::<_, &str>(2)), Some(2), "a success ends the pause");
    }
}
