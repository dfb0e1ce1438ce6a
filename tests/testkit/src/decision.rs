//! What a limiter answers: decisions, counts, and failures.

use serde::Deserialize;

/// Says how a call was decided.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
#[allow(missing_docs, reason = "the words are the contract's own")]
pub enum Kind {
    Allowed,
    Denied,
    Saturated,
    ExceedsLimit,
}

/// Holds every field of one answer to check or peek.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
#[allow(missing_docs, reason = "the words are the contract's own")]
pub struct Decision {
    pub kind: Kind,
    pub policy: u64,
    pub limit: u64,
    pub remaining: u64,
    pub cost: u64,
    pub reset_after_ms: u64,
    /// `None` if waiting never helps.
    pub retry_after_ms: Option<u64>,
    pub at_ms: u64,
    #[serde(default)]
    pub blocked: bool,
}

/// Counts final decisions by kind.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
#[allow(missing_docs, reason = "the words are the contract's own")]
pub struct Stats {
    pub allowed: u64,
    pub denied: u64,
    pub saturated: u64,
    pub exceeds_limit: u64,
}

/// Counts what was restored from saved bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Restored {
    /// The keys that the limiter has now.
    pub keys: u64,
    /// The limiter's policies that were not saved, so they start afresh.
    pub changed_policies: u64,
}

/// Says which rule a call, a configuration or a text broke, in the words that all languages share.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Failure {
    /// The error's number.
    pub code: u64,
    /// The error's name.
    pub name: String,
    /// The field that broke the rule; empty for saved bytes, which have none.
    #[serde(default)]
    pub field: String,
    /// The byte at which a policy text is wrong; none for anything else.
    #[serde(default)]
    pub offset: Option<u64>,
}
