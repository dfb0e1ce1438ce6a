//! Policy strings with calendars and steps, as `string-schema.json` describes them.

#![allow(missing_docs, reason = "the words are the contract's own")]

use serde::Deserialize;

use crate::{Failure, Vectors};

#[derive(Debug, Deserialize)]
pub struct PolicyString {
    pub name: String,
    pub why: String,
    pub text: String,
    pub expect: Expected,
}

#[derive(Debug, Deserialize)]
#[serde(untagged, deny_unknown_fields)]
pub enum Expected {
    Parsed {
        canonical: String,
        windows: Vec<Window>,
    },
    Rejected {
        error: Failure,
        /// A part of the message.
        advice: Option<String>,
    },
}

#[derive(Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Window {
    pub window_ms: u64,
    pub code: Option<u64>,
}

/// Returns the committed cases.
///
/// # Errors
/// If a file cannot be read, or does not follow the schema.
pub fn cases() -> std::io::Result<Vec<PolicyString>> {
    Ok(Vectors::load_listed_as(|index| index.string_files)?.into_iter().map(|(_, case)| case).collect())
}
