//! The limiter: policies over a table of keys, and a clock.

mod all;
mod quotas;
mod tables;

#[cfg(feature = "std")]
pub use all::consume_all_blocking;
pub use all::{check_all, check_all_at};

use crate::algorithm::Back;
use crate::clock::{Clock, Time};
use crate::config::Config;
use crate::decision::Decision;
use crate::error::{Error, Field};
use crate::key::{AsKey, KeyRef, SavedKey};
use crate::policy::Policy;
use crate::queue::{Permits, Queue};
use crate::record::Record;
use crate::saved::RestoreError;
use crate::table::{Request, SavedRow, Take};
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::fmt;
use tables::{Tables, with_table};

/// Counts a limiter's decisions by kind since it was created. Peeks are not counted.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[non_exhaustive]
pub struct Stats {
    /// Calls that took their permits.
    pub allowed: u64,
    /// Calls that a policy refused.
    pub denied: u64,
    /// Calls with a new key for which there was no room.
    pub saturated: u64,
    /// Calls that asked for more than a limit.
    pub exceeds_limit: u64,
    /// Of all these, the decisions that were made without the store because it was busy. 0 in memory.
    #[cfg_attr(feature = "serde", serde(default))]
    pub busy: u64,
    /// Of all these, the decisions that were made without the store because it had failed. 0 in memory.
    #[cfg_attr(feature = "serde", serde(default))]
    pub failed: u64,
}

/// A rate limiter: one policy, or up to four that must all allow a call, for at most `max_identities` keys.
///
/// Create it once and share it, by reference or in an `Arc`. Every method takes `&self` and locks only a share of the
/// keys. There are no threads or timers. A call for a stored key allocates no memory, except when the log of a sliding
/// window grows.
///
/// Methods that end in `_at` take the caller's time in milliseconds, `0 ..= 2^52-1`. Time never goes back for a key:
/// the limiter uses the latest of three times, which are this call's, the key's last allowed call's and the last
/// sweep's. So never pass a time far in the future. It blocks keys until that time, or until [`clear`](Limiter::clear).
///
/// ```
/// use ratelimit_core::Limiter;
///
/// let limiter: Limiter = "100/minute".parse()?;
/// if !limiter.allow("203.0.113.7") {
///     println!("slow down");
/// }
/// # Ok::<(), ratelimit_core::Error>(())
/// ```
pub struct Limiter {
    policies: Vec<Policy>,
    /// The policies that the counts are saved with. A view has those of its limiter.
    pub(crate) original: Arc<[Policy]>,
    max_identities: u64,
    clock: Clock,
    tables: Tables,
    queue: Arc<Queue>,
}

impl Limiter {
    /// Creates a limiter of one policy, with the system clock and the default cap.
    ///
    /// # Errors
    /// If a number of the policy is out of range. The error names it.
    #[cfg(feature = "std")]
    pub fn new(policy: Policy) -> Result<Limiter, Error> {
        Limiter::from_config(Config::new(policy))
    }

    /// Creates a limiter.
    ///
    /// # Errors
    /// If there are no policies or more than four, or a number is out of range. The error names it.
    pub fn from_config(config: Config) -> Result<Limiter, Error> {
        let Config { policies, max_identities, clock, max_waiters, lockout_ms } = config;
        let queue = Queue::new(max_waiters);
        let tables = Tables::new(&policies, max_identities, lockout_ms, &queue, None)?;
        #[cfg(feature = "std")]
        clock.add_sleepers(&queue);
        Ok(Limiter { original: policies.as_slice().into(), policies, max_identities, clock, tables, queue })
    }

    /// Decides now, and takes one permit if allowed.
    #[inline]
    pub fn check(&self, key: impl AsKey) -> Decision {
        self.decide(key, self.clock.time(), 1, true)
    }

    /// Decides now, and takes `cost` permits if allowed.
    ///
    /// # Errors
    /// If `cost` is not in `1 ..= 2^32-1`.
    #[inline]
    pub fn check_cost(&self, key: impl AsKey, cost: u64) -> Result<Decision, Error> {
        let cost = validate_cost(cost)?;
        Ok(self.decide(key, self.clock.time(), cost, true))
    }

    /// Decides at `now_ms`, and takes `cost` permits if allowed.
    ///
    /// # Errors
    /// If `now_ms` or `cost` is out of range. Then nothing changes.
    pub fn check_at(&self, key: impl AsKey, now_ms: u64, cost: u64) -> Result<Decision, Error> {
        let (time, cost) = (Time::At(Field::NowMs.judge(now_ms)?), validate_cost(cost)?);
        Ok(self.decide(key, time, cost, true))
    }

    /// Does the same as [`check`](Limiter::check), and returns only whether the call is allowed.
    #[inline]
    #[must_use = "the answer says whether the request may pass; use it in an if"]
    pub fn allow(&self, key: impl AsKey) -> bool {
        self.check(key).is_allowed()
    }

    /// Checks each key in order, all at the same time. A key that is repeated is checked again.
    ///
    /// # Errors
    /// If `cost` is not in `1 ..= 2^32-1`. Then nothing changes.
    pub fn check_many<K: AsKey>(&self, keys: &[K], cost: u64) -> Result<Vec<Decision>, Error> {
        let cost = validate_cost(cost)?;
        let mut decisions = Vec::with_capacity(keys.len());
        let now_ms = self.clock.now_ms();
        with_table!(self, table => table.decide_many(keys, now_ms, cost, |decision| decisions.push(decision)));
        Ok(decisions)
    }

    /// Does the same as [`check_many`](Limiter::check_many) at `now_ms`, and passes each decision on as soon as it is
    /// made. So it allocates nothing.
    ///
    /// # Errors
    /// If `now_ms` or `cost` is out of range. Then nothing changes.
    ///
    /// ```
    /// use ratelimit_core::Limiter;
    ///
    /// let limiter: Limiter = "2/minute".parse()?;
    /// let mut left = Vec::new();
    /// limiter.check_each_at(&["ada", "bob", "ada"], 0, 1, |decision| left.push(decision.remaining))?;
    /// assert_eq!(left, [1, 1, 0]);
    /// # Ok::<(), ratelimit_core::Error>(())
    /// ```
    pub fn check_each_at<K: AsKey>(
        &self,
        keys: &[K],
        now_ms: u64,
        cost: u64,
        each: impl FnMut(Decision),
    ) -> Result<(), Error> {
        let (now_ms, cost) = (Field::NowMs.judge(now_ms)?, validate_cost(cost)?);
        with_table!(self, table => table.decide_many(keys, now_ms, cost, each));
        Ok(())
    }

    /// Returns the decision that [`check`](Limiter::check) would make, and takes nothing.
    pub fn peek(&self, key: impl AsKey) -> Decision {
        self.decide(key, self.clock.time(), 1, false)
    }

    /// Returns the decision that [`check_cost`](Limiter::check_cost) would make, and takes nothing.
    ///
    /// # Errors
    /// If `cost` is not in `1 ..= 2^32-1`.
    pub fn peek_cost(&self, key: impl AsKey, cost: u64) -> Result<Decision, Error> {
        let cost = validate_cost(cost)?;
        Ok(self.decide(key, self.clock.time(), cost, false))
    }

    /// Returns the decision that [`check_at`](Limiter::check_at) would make, and takes nothing.
    ///
    /// # Errors
    /// If `now_ms` or `cost` is out of range.
    pub fn peek_at(&self, key: impl AsKey, now_ms: u64, cost: u64) -> Result<Decision, Error> {
        let (time, cost) = (Time::At(Field::NowMs.judge(now_ms)?), validate_cost(cost)?);
        Ok(self.decide(key, time, cost, false))
    }

    /// Returns the largest cost that a check would allow now. It is 0 if there is none, and for a new key if the table
    /// is full.
    ///
    /// Other threads can take permits before you use the number. To take permits, call [`check`](Limiter::check).
    pub fn remaining(&self, key: impl AsKey) -> u32 {
        self.decide(key, Time::At(self.clock.now_ms()), 0, false).remaining
    }

    /// Does the same as [`remaining`](Limiter::remaining), at `now_ms`.
    ///
    /// # Errors
    /// If `now_ms` is out of range.
    pub fn remaining_at(&self, key: impl AsKey, now_ms: u64) -> Result<u32, Error> {
        let time = Time::At(Field::NowMs.judge(now_ms)?);
        Ok(self.decide(key, time, 0, false).remaining)
    }

    /// Gives back what an allowed decision took, as far as its window, log entry or missing bucket level still holds
    /// it.
    ///
    /// Returns the permits that were given back: 0 for any other decision, or if time has already given them back. The
    /// permits of a key never rise above its limit, even if a decision is refunded twice.
    ///
    /// ```
    /// use ratelimit_core::Limiter;
    ///
    /// let limiter: Limiter = "2/hour".parse()?;
    /// let decision = limiter.check("ada");
    /// assert_eq!(limiter.refund("ada", &decision), 1);
    /// assert_eq!(limiter.remaining("ada"), 2);
    /// # Ok::<(), ratelimit_core::Error>(())
    /// ```
    pub fn refund(&self, key: impl AsKey, decision: &Decision) -> u32 {
        self.give_back_at(key.as_key(), decision, self.clock.now_ms(), Back::Refund)
    }

    /// Does the same as [`refund`](Limiter::refund), at `now_ms`.
    ///
    /// # Errors
    /// If `now_ms` is out of range.
    pub fn refund_at(&self, key: impl AsKey, decision: &Decision, now_ms: u64) -> Result<u32, Error> {
        Ok(self.give_back_at(key.as_key(), decision, Field::NowMs.judge(now_ms)?, Back::Refund))
    }

    #[inline]
    pub(crate) fn give_back_at(&self, key: KeyRef<'_>, decision: &Decision, now_ms: u64, back: Back) -> u32 {
        let permits = with_table!(self, table => table.give_back(key, now_ms, decision, back));
        self.queue.wake(key);
        permits
    }

    /// Forgets a key; returns whether it was stored. Its next call starts with the full limit.
    pub fn reset(&self, key: impl AsKey) -> bool {
        let had_row = with_table!(self, table => table.reset(key.as_key()));
        self.queue.wake(key);
        had_row
    }

    /// Removes every key that has its full limit again, gives back memory, and returns how many keys were removed.
    ///
    /// You never need to call it: the limiter does the same by itself, in small steps during other calls. Keys that
    /// such a sweep still had to remove are not counted here.
    pub fn sweep(&self) -> u64 {
        let now_ms = self.clock.now_ms();
        with_table!(self, table => table.sweep(now_ms))
    }

    /// Does the same as [`sweep`](Limiter::sweep), at `now_ms`. Later calls are not decided at an earlier time.
    ///
    /// # Errors
    /// If `now_ms` is out of range.
    pub fn sweep_at(&self, now_ms: u64) -> Result<u64, Error> {
        let now_ms = Field::NowMs.judge(now_ms)?;
        Ok(with_table!(self, table => table.sweep(now_ms)))
    }

    /// Returns how many keys are stored, at most [`max_identities`](Limiter::max_identities).
    ///
    /// It finishes a sweep that has begun, so it can take some milliseconds with many keys.
    pub fn len(&self) -> u64 {
        with_table!(self, table => table.len())
    }

    /// Returns whether no key is stored.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Returns the decisions counted since the limiter was created.
    pub fn stats(&self) -> Stats {
        let [allowed, denied, saturated, exceeds_limit] = with_table!(self, table => table.counts());
        Stats { allowed, denied, saturated, exceeds_limit, busy: 0, failed: 0 }
    }

    /// Forgets every key and every time that was seen. The counts of [`stats`](Limiter::stats) stay.
    pub fn clear(&self) {
        with_table!(self, table => table.clear());
        self.queue.wake_all();
    }

    /// Returns the policies. A decision's `policy` is an index into them.
    pub fn policies(&self) -> &[Policy] {
        &self.policies
    }

    /// Returns how many keys can be stored.
    pub fn max_identities(&self) -> u64 {
        self.max_identities
    }

    /// Returns the longest time in milliseconds after which the limiter looks for keys to remove.
    pub fn sweep_interval_ms(&self) -> u64 {
        with_table!(self, table => table.sweep_interval_ms())
    }

    /// Returns the most bytes that one key can need. Use it to choose [`max_identities`](Limiter::max_identities).
    ///
    /// A key needs so much if it is long, its table has just grown and charges have filled its sliding windows to 65
    /// entries above their limit. Most keys need half of it or less.
    ///
    /// ```
    /// use ratelimit_core::Limiter;
    ///
    /// let limiter: Limiter = "100/minute".parse()?;
    /// assert_eq!(limiter.max_bytes_per_identity() * limiter.max_identities(), 21_200_000);
    /// # Ok::<(), ratelimit_core::Error>(())
    /// ```
    pub fn max_bytes_per_identity(&self) -> u64 {
        with_table!(self, table => table.max_bytes_per_identity())
    }

    /// Returns the clock.
    pub fn clock(&self) -> &Clock {
        &self.clock
    }

    /// Passes on each stored key.
    pub(crate) fn each_record(&self, each: &mut dyn FnMut(SavedKey, Record)) {
        with_table!(self, table => table.each_record(each));
    }

    /// Replaces all keys; returns how many there are.
    pub(crate) fn replace_records(&self, records: Vec<SavedRow>, now_ms: u64) -> Result<u64, RestoreError> {
        let replaced = with_table!(self, table => table.replace_records(records, now_ms));
        self.queue.wake_all();
        replaced.map_err(|keys| RestoreError::TooManyKeys { keys, max_identities: self.max_identities })
    }

    #[inline(always)]
    fn decide(&self, key: impl AsKey, time: Time, cost: u32, take: bool) -> Decision {
        let take = if take { Take::Counted } else { Take::Nothing };
        with_table!(self, table => table.decide(key.as_key(), time, Request { cost, take }))
    }
}

impl Permits for Limiter {
    fn queue(&self) -> &Arc<Queue> {
        &self.queue
    }

    fn now_ms(&self) -> u64 {
        self.clock.now_ms()
    }

    fn wakes_sleepers(&self) -> bool {
        self.clock.wakes_sleepers()
    }

    /// It is compiled where it is used, so that a program without waiting calls has a faster `check`: the compiler then
    /// knows every cost that is asked for.
    #[inline]
    fn attempt(&self, key: KeyRef<'_>, now_ms: u64, cost: u32, take: bool) -> Decision {
        let take = if take { Take::Uncounted } else { Take::Nothing };
        with_table!(self, table => table.decide(key, Time::At(now_ms), Request { cost, take }))
    }

    fn count(&self, decision: &Decision) {
        with_table!(self, table => table.count(decision.kind));
    }

    #[inline]
    fn give_back(&self, key: KeyRef<'_>, decision: &Decision) -> u32 {
        self.give_back_at(key, decision, self.clock.now_ms(), Back::Release)
    }
}

#[inline(always)]
pub(crate) fn validate_cost(cost: u64) -> Result<u32, Error> {
    Field::Cost.judge(cost).map(|cost| u32::try_from(cost).unwrap_or(u32::MAX))
}

/// Shows the configuration. Keys can be secrets, so they are not shown.
impl fmt::Debug for Limiter {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Limiter { policies, max_identities, clock, .. } = self;
        let mut debug = f.debug_struct("Limiter");
        debug.field("policies", policies).field("max_identities", max_identities).field("clock", clock);
        debug.finish_non_exhaustive()
    }
}

/// Reads one or several policies, like [`Policy::parse_stack`]; with the system clock and the default cap.
#[cfg(feature = "std")]
impl core::str::FromStr for Limiter {
    type Err = Error;

    fn from_str(text: &str) -> Result<Limiter, Error> {
        text.parse().and_then(Limiter::from_config)
    }
}
