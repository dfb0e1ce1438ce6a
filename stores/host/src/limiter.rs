//! The limiter: the verbs of core's `Limiter`, over a file.

use crate::backend::open_backend;
use crate::options::OpenOptions;
use ratelimit_core::driver::{Operation, Reply, Supervisor};
use ratelimit_core::{AsKey, Decision, Error, Field, KeyRef, Policy, Stats};
use ratelimit_shared::OpenError;
use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// A rate limiter that all processes of a machine share. It has the methods of core's
/// [`Limiter`](ratelimit_core::Limiter), and decides the same. For views, charges and blocks use the crate `ratelimit-any`.
///
/// Its clock is Unix time. If the file cannot be used before the deadline,
/// [`on_store_error`](OpenOptions::on_store_error) decides, and the decision is marked
/// [`degraded`](Decision::degraded).
pub struct HostLimiter {
    path: PathBuf,
    #[doc(hidden)]
    pub supervisor: Arc<Supervisor>,
}

impl HostLimiter {
    /// Opens the limiter `name` in the folder `path`. All processes that pass the same name and policies share it.
    ///
    /// The folder is created if only its last part is missing. Nobody else may write to it: a process ends if its file
    /// is cut.
    ///
    /// # Errors
    /// If a policy is out of range, the folder or file cannot be used, or the system is not Linux.
    pub fn open(path: impl AsRef<Path>, name: &str, policies: &[Policy]) -> Result<HostLimiter, OpenError> {
        OpenOptions::new().open(path, name, policies)
    }

    pub(crate) fn with_options(
        path: &Path,
        name: &str,
        policies: &[Policy],
        options: &OpenOptions,
    ) -> Result<HostLimiter, OpenError> {
        let backend = open_backend(path, name, policies, &options.settings)?;
        let supervisor = Arc::new(Supervisor::alone(name, policies, backend, options.settings.clone())?);
        Ok(HostLimiter { path: path.to_owned(), supervisor })
    }

    /// Decides now, and takes one permit if allowed.
    pub fn check(&self, key: impl AsKey) -> Decision {
        self.decide(key.as_key(), None, 1, true)
    }

    /// Decides now, and takes `cost` permits if allowed.
    ///
    /// # Errors
    /// If `cost` is not in `1 ..= 2^32-1`.
    pub fn check_cost(&self, key: impl AsKey, cost: u64) -> Result<Decision, Error> {
        Ok(self.decide(key.as_key(), None, validate_cost(cost)?, true))
    }

    /// Decides at `now_ms`, and takes `cost` permits if allowed.
    ///
    /// # Errors
    /// If `now_ms` or `cost` is out of range. Then nothing changes.
    pub fn check_at(&self, key: impl AsKey, now_ms: u64, cost: u64) -> Result<Decision, Error> {
        let (now_ms, cost) = (Field::NowMs.judge(now_ms)?, validate_cost(cost)?);
        Ok(self.decide(key.as_key(), Some(now_ms), cost, true))
    }

    /// Does the same as [`check`](HostLimiter::check), and returns only whether the call is allowed.
    #[must_use = "the answer says whether the request may pass; use it in an if"]
    pub fn allow(&self, key: impl AsKey) -> bool {
        self.check(key).is_allowed()
    }

    /// Checks each key in order, all at the same time. A key that is repeated is checked again.
    ///
    /// # Errors
    /// If `cost` is not in `1 ..= 2^32-1`. Then nothing changes.
    pub fn check_many<K: AsKey>(&self, keys: &[K], cost: u64) -> Result<Vec<Decision>, Error> {
        let mut decisions = Vec::with_capacity(keys.len());
        self.check_each_at(keys, self.now_ms(), cost, |decision| decisions.push(decision))?;
        Ok(decisions)
    }

    /// Does the same as [`check_many`](HostLimiter::check_many) at `now_ms`, and passes each decision on as soon as it
    /// is made.
    ///
    /// # Errors
    /// If `now_ms` or `cost` is out of range. Then nothing changes.
    pub fn check_each_at<K: AsKey>(
        &self,
        keys: &[K],
        now_ms: u64,
        cost: u64,
        each: impl FnMut(Decision),
    ) -> Result<(), Error> {
        let (now_ms, cost) = (Field::NowMs.judge(now_ms)?, validate_cost(cost)?);
        keys.iter().map(|key| self.decide(key.as_key(), Some(now_ms), cost, true)).for_each(each);
        Ok(())
    }

    /// Returns the decision that [`check`](HostLimiter::check) would make, and takes nothing.
    pub fn peek(&self, key: impl AsKey) -> Decision {
        self.decide(key.as_key(), None, 1, false)
    }

    /// Returns the decision that [`check_cost`](HostLimiter::check_cost) would make, and takes nothing.
    ///
    /// # Errors
    /// If `cost` is not in `1 ..= 2^32-1`.
    pub fn peek_cost(&self, key: impl AsKey, cost: u64) -> Result<Decision, Error> {
        Ok(self.decide(key.as_key(), None, validate_cost(cost)?, false))
    }

    /// Returns the decision that [`check_at`](HostLimiter::check_at) would make, and takes nothing.
    ///
    /// # Errors
    /// If `now_ms` or `cost` is out of range.
    pub fn peek_at(&self, key: impl AsKey, now_ms: u64, cost: u64) -> Result<Decision, Error> {
        let (now_ms, cost) = (Field::NowMs.judge(now_ms)?, validate_cost(cost)?);
        Ok(self.decide(key.as_key(), Some(now_ms), cost, false))
    }

    /// Returns the largest cost that a check would allow now. It is 0 if there is none, and for a new key if the table
    /// is full.
    pub fn remaining(&self, key: impl AsKey) -> u32 {
        self.run(Operation::Remaining(key.as_key()), None).permits()
    }

    /// Does the same as [`remaining`](HostLimiter::remaining), at `now_ms`.
    ///
    /// # Errors
    /// If `now_ms` is out of range.
    pub fn remaining_at(&self, key: impl AsKey, now_ms: u64) -> Result<u32, Error> {
        self.run_at(Operation::Remaining(key.as_key()), now_ms).map(Reply::permits)
    }

    /// Gives back what an allowed decision took, like the [`refund`](ratelimit_core::Limiter::refund) of core; returns
    /// the permits. It is 0 if the file cannot be used.
    pub fn refund(&self, key: impl AsKey, decision: &Decision) -> u32 {
        self.run(Operation::Refund { key: key.as_key(), decision: *decision }, None).permits()
    }

    /// Does the same as [`refund`](HostLimiter::refund), at `now_ms`.
    ///
    /// # Errors
    /// If `now_ms` is out of range.
    pub fn refund_at(&self, key: impl AsKey, decision: &Decision, now_ms: u64) -> Result<u32, Error> {
        self.run_at(Operation::Refund { key: key.as_key(), decision: *decision }, now_ms).map(Reply::permits)
    }

    /// Forgets a key for all processes; returns whether it was stored. It is false if the file cannot be used.
    pub fn reset(&self, key: impl AsKey) -> bool {
        self.run(Operation::Reset(key.as_key()), None).count() > 0
    }

    /// Removes every key that has its full limit again; returns how many. You never need to call it.
    pub fn sweep(&self) -> u64 {
        self.run(Operation::Sweep, None).count()
    }

    /// Does the same as [`sweep`](HostLimiter::sweep), at `now_ms`. Later calls are not decided at an earlier time.
    ///
    /// # Errors
    /// If `now_ms` is out of range.
    pub fn sweep_at(&self, now_ms: u64) -> Result<u64, Error> {
        self.run_at(Operation::Sweep, now_ms).map(Reply::count)
    }

    /// Returns how many keys are stored, for all processes. It is 0 if the file cannot be used.
    pub fn len(&self) -> u64 {
        self.run(Operation::Len, None).count()
    }

    /// Returns whether no key is stored.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Returns the decisions of this process, counted since the limiter was opened.
    pub fn stats(&self) -> Stats {
        self.supervisor.stats()
    }

    /// Forgets every key, for all processes. The counts of [`stats`](HostLimiter::stats) stay.
    pub fn clear(&self) {
        self.run(Operation::Clear, None);
    }

    /// Returns the limiter's time: Unix time in milliseconds.
    pub fn now_ms(&self) -> u64 {
        self.supervisor.time_ms()
    }

    /// Returns the name.
    pub fn name(&self) -> &str {
        self.supervisor.name()
    }

    /// Returns the folder.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Returns the policies. A decision's `policy` is an index into them.
    pub fn policies(&self) -> &[Policy] {
        self.supervisor.policies()
    }

    /// Returns how many keys the file can store.
    pub fn max_identities(&self) -> u64 {
        self.supervisor.capabilities().max_identities().unwrap_or_default()
    }

    fn decide(&self, key: KeyRef<'_>, now_ms: Option<u64>, cost: u32, take: bool) -> Decision {
        self.run(Operation::Decide { key, cost, take }, now_ms).decision()
    }

    fn run_at(&self, operation: Operation<KeyRef<'_>>, now_ms: u64) -> Result<Reply, Error> {
        Ok(self.run(operation, Some(Field::NowMs.judge(now_ms)?)))
    }

    fn run(&self, operation: Operation<KeyRef<'_>>, at_ms: Option<u64>) -> Reply {
        self.supervisor.start_valid(operation, at_ms).wait()
    }
}

fn validate_cost(cost: u64) -> Result<u32, Error> {
    Field::Cost.judge(cost).map(|cost| u32::try_from(cost).unwrap_or(u32::MAX))
}

/// Shows the configuration. Keys can be secrets, so they are not shown.
impl fmt::Debug for HostLimiter {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut debug = f.debug_struct("HostLimiter");
        debug.field("name", &self.name()).field("path", &self.path);
        debug.field("policies", &self.policies()).field("max_identities", &self.max_identities());
        debug.finish_non_exhaustive()
    }
}
