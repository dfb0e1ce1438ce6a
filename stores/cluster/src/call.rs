//! What a limiter asks of the cluster, and what it gets.

use ratelimit_core::{Decision, Error, KeyRef, Policy, Records};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// The name and the policies of a limiter, as text. Limiters with the same text share their counts.
#[derive(Clone, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Limit(Arc<str>);

impl Limit {
    pub(crate) fn new(name: &str, policies: &[Policy]) -> Limit {
        let policies: Vec<_> = policies.iter().map(ToString::to_string).collect();
        // The text of a policy has no line break.
        Limit(format!("{}\n{name}", policies.join("; ")).into())
    }

    /// Returns the rules of the policies.
    pub(crate) fn records(&self) -> Result<Records, Error> {
        let policies = self.0.split('\n').next().unwrap_or_default();
        Records::new(&Policy::parse_stack(policies)?)
    }
}

/// A key as it is stored: the byte of its kind, then its bytes or their digest.
#[derive(Clone, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct StoredKey(Box<[u8]>);

impl StoredKey {
    pub(crate) fn new(key: KeyRef<'_>) -> StoredKey {
        let key = ratelimit_shared::StoredKey::new(key);
        StoredKey([&[key.kind()], key.bytes()].concat().into())
    }

    /// Returns how many bytes the key has in a message.
    pub(crate) fn size(&self) -> usize {
        self.0.len() + 1
    }
}

/// One operation on the counts of a limiter.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Call {
    pub(crate) limit: Limit,
    /// Replaces the time of the process that decides. Only tests set it.
    pub(crate) now_ms: Option<u64>,
    pub(crate) operation: Operation,
}

impl Call {
    pub(crate) fn key(&self) -> Option<&StoredKey> {
        match &self.operation {
            Operation::Take { key, .. }
            | Operation::Peek { key, .. }
            | Operation::Refund { key, .. }
            | Operation::Reset { key } => Some(key),
            Operation::Clear => None,
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Operation {
    /// Decides, and takes the permits if they are there.
    Take { key: StoredKey, cost: u32 },
    /// Decides and takes nothing.
    Peek { key: StoredKey, cost: u32 },
    /// Gives back what an allowed decision took at `at_ms`.
    Refund { key: StoredKey, cost: u32, at_ms: u64 },
    /// Forgets a key.
    Reset { key: StoredKey },
    /// Forgets all keys of the limiter.
    Clear,
}

/// What a call returns.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Reply {
    /// To [`Operation::Take`] and [`Operation::Peek`].
    Decision(Decision),
    /// To [`Operation::Refund`]: the permits that were given back.
    Refunded(u32),
    /// To [`Operation::Reset`]: whether the key was stored.
    Reset(bool),
    /// To [`Operation::Clear`].
    Cleared,
    /// The process leaves the cluster and takes no more calls, or the policies are not valid.
    Refused(&'static str),
    /// The deadline passed before a decider could be asked.
    NotSent,
}
