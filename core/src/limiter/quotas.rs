//! Views, charges, settlements, blocks and usage.

use super::tables::{Tables, with_table};
use super::{Limiter, apply_in_memory};
use crate::algorithm::Action;
use crate::decision::Decision;
use crate::error::{Error, Field};
use crate::key::{AsKey, KeyRef};
use crate::operation::{Operation, Reply};
use crate::policy::Policy;
use crate::usage::Usage;
use crate::view::{is_faster, validate_view};
use alloc::sync::Arc;
use alloc::vec::Vec;

impl Limiter {
    /// Returns a view: a limiter that shares this one's counters but applies different limits, such as a customer's
    /// plan.
    ///
    /// It also shares the cap, the wait queue and the stats. A view is cheap enough to create per request.
    ///
    /// Each window must keep its length, start day, offset and step. Its limit can be higher, lower or 0. A sliding
    /// window logs its grants, so a key needs as much memory as its highest view allows.
    ///
    /// A token bucket can have another capacity, and any rate that is at least the limiter's and a whole number of
    /// permits per the limiter's period. Used permits stay used, and refill at the rate of the view that you call. Use
    /// one rate per key at a time: a call through a faster view refills the key for all views.
    ///
    /// A long period limits the size of a view. If the period is a day, the capacity is at most 52,124,995, and the rate
    /// at most 49,710 a second. A very large limiter has the period of [its reduced fraction](Policy::token_bucket):
    /// `bucket 2000000/30d` becomes one permit in 1,296 ms, and then accepts only multiples of its rate.
    ///
    /// ```
    /// # use ratelimit_core::Limiter;
    /// let api: Limiter = "sliding 50/day".parse()?;
    /// assert!(api.check_cost("ada", 45)?.is_allowed());
    /// assert_eq!(api.with_limits("sliding 40/day")?.remaining("ada"), 0);
    /// assert_eq!(api.with_limits("sliding 100/day")?.remaining("ada"), 55);
    /// # Ok::<(), ratelimit_core::Error>(())
    /// ```
    ///
    /// # Errors
    /// If the policy string is invalid, has other algorithms or windows than the limiter's, or has a bucket that does
    /// not fit. That error names the nearest buckets that do.
    pub fn with_limits(&self, text: &str) -> Result<Limiter, Error> {
        self.with_policies(&Policy::parse_stack(text)?)
    }

    /// Returns a view that shares this limiter's counters but applies the limits of `policies`.
    /// [`with_limits`](Limiter::with_limits) takes a policy string instead.
    ///
    /// # Errors
    /// If a value is out of range, the algorithms or windows differ, or a bucket does not fit.
    pub fn with_policies(&self, policies: &[Policy]) -> Result<Limiter, Error> {
        let algorithms = validate_view(policies, &self.original)?;
        let is_faster = is_faster(policies, &self.original);
        Ok(Limiter {
            tables: Tables::new(algorithms, self.max_identities, None, &self.queue, Some(&self.tables), is_faster)?,
            policies: policies.into(),
            original: Arc::clone(&self.original),
            max_identities: self.max_identities,
            clock: self.clock.clone(),
            queue: Arc::clone(&self.queue),
        })
    }

    /// Returns a view that reads another clock.
    #[doc(hidden)]
    pub fn with_clock(&self, clock: crate::Clock) -> Result<Limiter, Error> {
        #[cfg(feature = "std")]
        clock.add_sleepers(&self.queue);
        Ok(Limiter { clock, ..self.with_policies(&self.policies)? })
    }

    /// Records a cost after the fact, even if it exceeds the limit. Charges are not counted in
    /// [`stats`](Limiter::stats).
    ///
    /// The decision is allowed unless the key is new and the limiter is full, or a limit is 0. A token bucket carries
    /// the debt until it has refilled; a window drops it when the window ends.
    ///
    /// # Errors
    /// If `cost` is not in `1 ..= 2^32-1`.
    pub fn charge(&self, key: impl AsKey, cost: u64) -> Result<Decision, Error> {
        self.charge_at(key, self.clock.now_ms(), cost)
    }

    /// Records a cost at `now_ms`, even if it exceeds the limit. See [`charge`](Limiter::charge) for how debt expires.
    ///
    /// # Errors
    /// If `now_ms` or `cost` is out of range.
    pub fn charge_at(&self, key: impl AsKey, now_ms: u64, cost: u64) -> Result<Decision, Error> {
        apply_in_memory(self, Operation::charge(key.as_key(), cost, Some(now_ms))?, Some(now_ms)).map(Reply::decision)
    }

    /// Corrects a decision's estimated cost to the actual `cost`. Returns the change, which is negative for a release.
    ///
    /// Call it once per decision. A higher cost is [charged](Limiter::charge) now. If the cost is lower, the difference
    /// is released to the bucket, or to the decision's window if that has not ended. A denial counts as having taken
    /// nothing.
    ///
    /// A token bucket gets the whole difference back, up to its capacity, even if it has refilled in the meantime. A
    /// burst can therefore exceed the capacity by what earlier decisions release during it, but the long-run rate
    /// holds.
    ///
    /// ```
    /// # use ratelimit_core::Limiter;
    /// let tokens: Limiter = "sliding 60000/minute".parse()?;
    /// let held = tokens.check_cost("model", 4_000)?;
    /// assert_eq!(tokens.settle("model", &held, 500)?, -3_500);
    /// # Ok::<(), ratelimit_core::Error>(())
    /// ```
    ///
    /// # Errors
    /// If `cost` is above `2^32-1`.
    pub fn settle(&self, key: impl AsKey, decision: &Decision, cost: u64) -> Result<i64, Error> {
        self.settle_at(key, decision, self.clock.now_ms(), cost)
    }

    /// Corrects a decision's estimated cost to the actual `cost` at `now_ms`, and returns the change. See
    /// [`settle`](Limiter::settle) for the rules.
    ///
    /// # Errors
    /// If `now_ms` or `cost` is out of range.
    pub fn settle_at(&self, key: impl AsKey, decision: &Decision, now_ms: u64, cost: u64) -> Result<i64, Error> {
        let settle = Operation::settle(key.as_key(), decision, cost, Some(now_ms))?;
        apply_in_memory(self, settle, Some(now_ms)).map(Reply::change)
    }

    /// Denies every check of `key` for `ms` milliseconds. Returns what a [`peek`](Limiter::peek) would return
    /// afterwards.
    ///
    /// Blocks do not accumulate, a new block never shortens an existing one, and counters are kept.
    /// [`reset`](Limiter::reset) lifts a block. If the limiter is full, a new key is not blocked and the decision is
    /// saturated.
    ///
    /// Charges and refunds that you make during a block count when it ends. A blocked key stays in memory until then,
    /// so many long blocks need a larger cap.
    ///
    /// ```
    /// # use ratelimit_core::Limiter;
    /// let calls: Limiter = "100/minute".parse()?;
    /// assert!(calls.block("api.example.com", 30_000)?.blocked);
    /// assert!(calls.check("api.example.com").blocked);
    /// # Ok::<(), ratelimit_core::Error>(())
    /// ```
    ///
    /// # Errors
    /// If `ms` is not from 1 ms to 366 days.
    pub fn block(&self, key: impl AsKey, ms: u64) -> Result<Decision, Error> {
        self.block_at(key, self.clock.now_ms(), ms)
    }

    /// Denies every check of `key` for `ms` milliseconds from `now_ms`. See [`block`](Limiter::block) for the rules.
    ///
    /// # Errors
    /// If `now_ms` or `ms` is out of range.
    pub fn block_at(&self, key: impl AsKey, now_ms: u64, ms: u64) -> Result<Decision, Error> {
        apply_in_memory(self, Operation::block(key.as_key(), ms, Some(now_ms))?, Some(now_ms)).map(Reply::decision)
    }

    /// Returns what `key` has used of each policy, in their order. It takes no permits and stores nothing, so an
    /// unknown key has used 0.
    ///
    /// ```
    /// # use ratelimit_core::Limiter;
    /// let api: Limiter = "sliding 100/minute; sliding 10000/30d by hour".parse()?;
    /// assert!(api.check_cost("acme", 40)?.is_allowed());
    /// let usage = api.usage("acme");
    /// assert_eq!((usage[1].used, usage[1].remaining), (40, 9_960));
    /// # Ok::<(), ratelimit_core::Error>(())
    /// ```
    pub fn usage(&self, key: impl AsKey) -> Vec<Usage> {
        self.usage_of_all(key.as_key(), self.clock.now_ms())
    }

    /// Returns what `key` has used of each policy at `now_ms`, without taking permits.
    ///
    /// # Errors
    /// If `now_ms` is out of range.
    pub fn usage_at(&self, key: impl AsKey, now_ms: u64) -> Result<Vec<Usage>, Error> {
        Ok(self.usage_of_all(key.as_key(), Field::NowMs.judge(now_ms)?))
    }

    fn usage_of_all(&self, key: KeyRef<'_>, now_ms: u64) -> Vec<Usage> {
        (0..).zip(&self.policies).map(|(policy, _)| Usage::from_reply(&self.usage_of(key, now_ms, policy))).collect()
    }

    /// Returns the usage of one policy at a validated time, as a store replies.
    pub(crate) fn usage_of(&self, key: KeyRef<'_>, now_ms: u64, policy: u8) -> Decision {
        with_table!(self, table => table.usage(key, now_ms, policy))
    }

    /// Applies a charge or a block whose arguments are already validated.
    pub(crate) fn impose(&self, key: KeyRef<'_>, now_ms: u64, action: Action) -> Decision {
        with_table!(self, table => table.impose(key, now_ms, action))
    }
}
