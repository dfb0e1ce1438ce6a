//! Validation common to all stores.

use crate::error::OpenError;
use ratelimit_core::{Field, Policy, Records};

/// Validates a limiter's name, policies and key cap before anything is opened.
///
/// # Errors
/// If a number is out of range, or the name is empty.
#[doc(hidden)]
pub fn validate(name: &str, policies: &[Policy], max_identities: u64) -> Result<Records, OpenError> {
    let records = Records::new(policies)?;
    Field::MaxIdentities.judge(max_identities)?;
    if name.is_empty() { Err(OpenError::EmptyName) } else { Ok(records) }
}
