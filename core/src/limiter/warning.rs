//! The warning of a limiter that is full. Core has no log, so whoever has one asks for it.

use super::Limiter;
use super::tables::{Tables, with_table};
use crate::policy::stack_text;
use crate::table::{Saturation, SaturationWarner};
use alloc::boxed::Box;
use alloc::sync::Arc;

/// Makes saturated decisions of a limiter and its views warn, at most once a minute. The first function stays.
///
/// `warn` runs in the calling thread, with no lock held.
pub fn warn_when_full(limiter: &Limiter, warn: impl Fn(&str) + Send + Sync + 'static) {
    let (policies, max_identities) = (Arc::clone(&limiter.original), limiter.max_identities);
    let warn = Box::new(move || {
        let start = ["the limiter \"", &stack_text(&policies), "\" is"].concat();
        warn(&Saturation::warning(&start, max_identities));
    });
    let warner = Box::new(SaturationWarner { saturation: Saturation::default(), warn });
    drop(with_table!(limiter, table => &table.warner).set(warner));
}
