//! Blocking calls of a handle, also at a given time.

use ratelimit_any::{AsKey, CallError, Decision, Handle};
use ratelimit_core::driver::{Member, Operation, Reply};

pub(crate) trait Calls {
    fn allow(&self, key: impl AsKey) -> bool;
    fn check_at(&self, key: impl AsKey, now_ms: u64, cost: u64) -> Result<Decision, CallError>;
    fn peek_at(&self, key: impl AsKey, now_ms: u64, cost: u64) -> Result<Decision, CallError>;
    fn remaining_at(&self, key: impl AsKey, now_ms: u64) -> Result<u32, CallError>;
    fn refund_at(&self, key: impl AsKey, decision: &Decision, now_ms: u64) -> Result<u32, CallError>;
    /// Returns the number of keys in the file.
    fn len(&self) -> u64;
    /// Returns the time of the file's clock.
    fn now_ms(&self) -> u64;
}

impl Calls for Handle {
    fn allow(&self, key: impl AsKey) -> bool {
        self.check(key).wait().is_allowed()
    }

    fn check_at(&self, key: impl AsKey, now_ms: u64, cost: u64) -> Result<Decision, CallError> {
        self.decide(key.as_key(), cost, true, Some(now_ms)).wait()
    }

    fn peek_at(&self, key: impl AsKey, now_ms: u64, cost: u64) -> Result<Decision, CallError> {
        self.decide(key.as_key(), cost, false, Some(now_ms)).wait()
    }

    fn remaining_at(&self, key: impl AsKey, now_ms: u64) -> Result<u32, CallError> {
        self.start(Operation::Remaining(key.as_key()), Some(now_ms)).wait().map(Reply::permits)
    }

    fn refund_at(&self, key: impl AsKey, decision: &Decision, now_ms: u64) -> Result<u32, CallError> {
        let refund = Operation::Refund { key: key.as_key(), decision: *decision };
        self.start(refund, Some(now_ms)).wait().map(Reply::permits)
    }

    fn len(&self) -> u64 {
        self.start(Operation::Len, None).wait().unwrap().count()
    }

    fn now_ms(&self) -> u64 {
        let Member::Stored(store) = self.member() else { panic!("the limit has no store") };
        store.time_ms()
    }
}
