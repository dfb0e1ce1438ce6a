//! The methods of a limiter for plans, true costs and blocks.

use super::Limiter;
use super::tables::{Tables, with_table};
use crate::algorithm::Action;
use crate::decision::Decision;
use crate::driver::{Operation, Reply, apply_in_memory};
use crate::error::Error;
use crate::key::{AsKey, KeyRef};
use crate::policy::Policy;
use crate::quota::validate_view;
use alloc::sync::Arc;

impl Limiter {
    /// Returns a view: a limiter with the same counts, which judges them by other limits.
    ///
    /// The keys, their cap, the queue and the stats are those of this limiter. A view is cheap enough for each request.
    ///
    /// ```
    /// use ratelimit_core::Limiter;
    ///
    /// let api: Limiter = "sliding 50/day".parse()?;
    /// api.check_cost("ada", 45)?;
    /// assert_eq!(api.with_limits("sliding 40/day")?.remaining("ada"), 0);
    /// assert_eq!(api.with_limits("sliding 100/day")?.remaining("ada"), 55);
    /// # Ok::<(), ratelimit_core::Error>(())
    /// ```
    ///
    /// # Errors
    /// If the text is no limit, or differs from the limiter's in more than the limits of windows. A bucket must be equal.
    pub fn with_limits(&self, text: &str) -> Result<Limiter, Error> {
        self.with_policies(&Policy::parse_stack(text)?)
    }

    /// Does the same as [`with_limits`](Limiter::with_limits), for policies.
    ///
    /// # Errors
    /// If a number is out of range, or more than the limits of windows differs.
    pub fn with_policies(&self, policies: &[Policy]) -> Result<Limiter, Error> {
        validate_view(policies, &self.original)?;
        Ok(Limiter {
            tables: Tables::new(policies, self.max_identities, None, &self.queue, Some(&self.tables))?,
            policies: policies.into(),
            original: Arc::clone(&self.original),
            max_identities: self.max_identities,
            clock: self.clock.clone(),
            queue: Arc::clone(&self.queue),
        })
    }

    /// Books a cost that is known only afterwards, also above the limit. It is not counted in [`stats`](Limiter::stats).
    ///
    /// The decision is allowed, unless the key is new and the table is full, or a limit is 0. A bucket carries the debt
    /// until it is refilled. A window forgets it when it ends.
    ///
    /// # Errors
    /// If `cost` is not in `1 ..= 2^32-1`.
    pub fn charge(&self, key: impl AsKey, cost: u64) -> Result<Decision, Error> {
        self.charge_at(key, self.clock.now_ms(), cost)
    }

    /// Does the same as [`charge`](Limiter::charge), at `now_ms`.
    ///
    /// # Errors
    /// If `now_ms` or `cost` is out of range.
    pub fn charge_at(&self, key: impl AsKey, now_ms: u64, cost: u64) -> Result<Decision, Error> {
        apply_in_memory(self, Operation::charge(key.as_key(), cost, Some(now_ms))?, Some(now_ms)).map(Reply::decision)
    }

    /// Corrects what a decision took to the true `cost`. Returns the change: negative if permits came back.
    ///
    /// Call it once for a decision. More is [charged](Limiter::charge) now. Less is given back to the decision's window,
    /// if that has not ended, or to the bucket. A refusal took nothing.
    ///
    /// ```
    /// use ratelimit_core::Limiter;
    ///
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

    /// Does the same as [`settle`](Limiter::settle), at `now_ms`.
    ///
    /// # Errors
    /// If `now_ms` or `cost` is out of range.
    pub fn settle_at(&self, key: impl AsKey, decision: &Decision, now_ms: u64, cost: u64) -> Result<i64, Error> {
        let settle = Operation::settle(key.as_key(), decision, cost, Some(now_ms))?;
        apply_in_memory(self, settle, Some(now_ms)).map(Reply::change)
    }

    /// Lets nothing pass for a key for `ms` milliseconds. Returns the decision of a [`peek`](Limiter::peek) after that.
    ///
    /// Blocks neither add up nor get shorter, and the counts stay. [`reset`](Limiter::reset) ends a block. A new key is
    /// not blocked if the table is full: then the decision is saturated.
    ///
    /// ```
    /// use ratelimit_core::Limiter;
    ///
    /// let calls: Limiter = "100/minute".parse()?;
    /// calls.block("api.example.com", 30_000)?;
    /// assert!(calls.check("api.example.com").blocked);
    /// # Ok::<(), ratelimit_core::Error>(())
    /// ```
    ///
    /// # Errors
    /// If `ms` is not from 1 ms to 366 days.
    pub fn block(&self, key: impl AsKey, ms: u64) -> Result<Decision, Error> {
        self.block_at(key, self.clock.now_ms(), ms)
    }

    /// Does the same as [`block`](Limiter::block), at `now_ms`.
    ///
    /// # Errors
    /// If `now_ms` or `ms` is out of range.
    pub fn block_at(&self, key: impl AsKey, now_ms: u64, ms: u64) -> Result<Decision, Error> {
        apply_in_memory(self, Operation::block(key.as_key(), ms, Some(now_ms))?, Some(now_ms)).map(Reply::decision)
    }

    /// Charges or blocks, with numbers that are in range.
    pub(crate) fn impose(&self, key: KeyRef<'_>, now_ms: u64, action: Action) -> Decision {
        with_table!(self, table => table.impose(key, now_ms, action))
    }
}
