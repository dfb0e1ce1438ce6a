//! Policy strings with calendars and steps.

#![allow(missing_docs, reason = "the words are the contract's own")]

use serde::Deserialize;

use crate::{Failure, Vectors};

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PolicyString {
    #[serde(rename = "type")]
    _type: String,
    pub name: String,
    pub why: String,
    pub text: String,
    pub expect: Expected,
}

#[derive(Debug, Deserialize)]
#[serde(untagged, deny_unknown_fields)]
pub enum Expected {
    Parsed {
        /// It parses to the same policies as `text`.
        canonical: String,
        /// One for each policy.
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
    /// The window, a calendar's longest period, or a refill period.
    pub window_ms: u64,
    /// Of a calendar or a step: the window of Rust's `Policy`, in milliseconds.
    pub code: Option<u64>,
}

/// Returns the committed cases.
///
/// # Errors
/// If a file cannot be read, or is malformed.
pub fn cases() -> std::io::Result<Vec<PolicyString>> {
    Ok(Vectors::load_listed_as(|index| index.string_files)?.into_iter().map(|(_, case)| case).collect())
}
