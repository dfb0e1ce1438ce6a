//! Cases of leases with IDs.
//!
//! A case runs its steps on one key of a store, under `sliding 99991/lease_ms`. `limit` is that of a view. `check` and
//! `release` take and return an anonymous grant.

#![allow(missing_docs, reason = "the words are the contract's own")]

use serde::de::Error;
use serde::{Deserialize, Deserializer};

use crate::worlds::generated;
use crate::{Decision, Vectors};

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct LeaseCase {
    pub name: String,
    pub why: String,
    pub lease_ms: u64,
    pub steps: Vec<LeaseStep>,
}

#[derive(Debug, Deserialize)]
pub struct LeaseStep {
    pub now_ms: u64,
    #[serde(flatten)]
    pub command: Command,
}

#[derive(Clone, Copy, Debug, Deserialize)]
#[serde(tag = "op", rename_all = "snake_case", deny_unknown_fields)]
pub enum Command {
    Put { id: Id, limit: u64, expect: Decision },
    Drop { id: Id, expect: u64 },
    Bury { id: Id, expect: u64 },
    Check { limit: u64, expect: Decision },
    Release { at_ms: u64, expect: u64 },
    Block { for_ms: u64, expect: Decision },
    Reset,
    Clear,
}

#[derive(Clone, Copy, Debug)]
pub struct Id(pub [u8; 12]);

impl<'de> Deserialize<'de> for Id {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Id, D::Error> {
        let number = u128::from_str_radix(&String::deserialize(from)?, 16).map_err(Error::custom)?;
        let [_, _, _, _, bytes @ ..] = number.to_be_bytes();
        Ok(Id(bytes))
    }
}

/// Returns the committed cases.
///
/// # Errors
/// If a file cannot be read, or is malformed.
pub fn cases() -> std::io::Result<Vec<LeaseCase>> {
    Ok(Vectors::load_listed_as(|index| index.lease_files)?.into_iter().map(|(_, case)| case).collect())
}

/// Returns random cases from the model.
///
/// # Errors
/// If the generator fails.
pub fn random_cases(seed: u64, count: usize) -> std::io::Result<Vec<LeaseCase>> {
    generated("--leases", seed, count)
}
