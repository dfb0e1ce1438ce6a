//! The rates of token buckets. A case creates a limiter with one bucket, and expects only the warning that it names.

#![allow(missing_docs, reason = "the words are the contract's own")]

use serde::Deserialize;

use crate::{Failure, Vectors};

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Bucket {
    #[serde(rename = "type")]
    _type: String,
    pub name: String,
    pub why: String,
    pub capacity: u64,
    pub refill: u64,
    /// It can exceed 2^53.
    pub period_ns: u64,
    pub expect: Expected,
}

#[derive(Debug, Deserialize)]
#[serde(untagged, deny_unknown_fields)]
pub enum Expected {
    Created {
        /// The policy string of the bucket in effect.
        canonical: String,
        /// In hex, for a limiter named "api". The keys of every store are derived from it.
        storage_digest: String,
        warning: Option<Warning>,
        /// The permits of debt that the bucket can record, if under a tenth of its capacity.
        debt_warning: Option<u64>,
    },
    Rejected {
        error: Failure,
    },
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Warning {
    /// The permits that the bucket allows in a second, rounded down.
    pub per_second: u64,
    /// The least capacity that reaches the rate.
    pub capacity: u64,
}

/// Returns the committed cases.
///
/// # Errors
/// If a file cannot be read, or is malformed.
pub fn cases() -> std::io::Result<Vec<Bucket>> {
    Ok(Vectors::load_listed_as(|index| index.bucket_files)?.into_iter().map(|(_, case)| case).collect())
}
