//! The arguments of `ratelimit explain`.

use crate::limit::{Limit, rows};
use clap::Args;
use ratelimit_core::DEFAULT_MAX_IDENTITIES;

/// Explain a limit in words and numbers
#[derive(Args, Debug)]
pub(crate) struct ExplainArgs {
    /// A limit, such as "100/minute" or "5/s; 1000/day"
    #[arg(value_name = "LIMIT")]
    pub(crate) limit: Limit,

    /// How many keys the limiter can track at once
    #[arg(long, value_name = "N", default_value_t = DEFAULT_MAX_IDENTITIES, value_parser = rows)]
    pub(crate) max_identities: u64,

    /// Print the numbers as JSON
    ///
    /// most_in_any_span is the most permits that a key can take in any interval of span_ms milliseconds. For a calendar
    /// window, period names the unit, and span_ms is its longest length. For a stepped sliding window, step names the
    /// step, and a key that is always at its limit gets its sustained permits once per window plus one step.
    ///
    /// debt is null unless a bucket cannot record its whole capacity as debt. Then debt.room is the number of permits
    /// that it can record, and debt.nearby_policy is a similar policy with enough room.
    #[arg(long)]
    pub(crate) json: bool,
}
