//! Selects the table type for a limiter's policies.

use crate::algorithm::{Any, Stack, Upto4};
#[cfg(feature = "std")]
use crate::algorithm::{Counter, FixedWindow, SlidingWindow, TokenBucket};
use crate::error::{Error, Field};
use crate::queue::Queue;
use crate::quota::validate_lockout;
use crate::table::Table;
use alloc::sync::Arc;

/// A table monomorphized for the kind of policies, for speed. Without `std` there are fewer variants, for code size.
pub(super) enum Tables {
    #[cfg(feature = "std")]
    FixedWindow(Table<FixedWindow>),
    #[cfg(feature = "std")]
    TokenBucket(Table<TokenBucket>),
    #[cfg(feature = "std")]
    SlidingWindow(Table<SlidingWindow>),
    #[cfg(feature = "std")]
    TwoCounters(Table<Stack<Counter, 2>>),
    #[cfg(not(feature = "std"))]
    One(Table<Any>),
    #[cfg(feature = "std")]
    Two(Table<Stack<Any, 2>>),
    More(Table<Upto4>),
}

/// Runs an expression on the limiter's table.
macro_rules! with_table {
    ($limiter:expr, $table:ident => $run:expr) => {
        match &$limiter.tables {
            #[cfg(feature = "std")]
            Tables::FixedWindow($table) => $run,
            #[cfg(feature = "std")]
            Tables::TokenBucket($table) => $run,
            #[cfg(feature = "std")]
            Tables::SlidingWindow($table) => $run,
            #[cfg(feature = "std")]
            Tables::TwoCounters($table) => $run,
            #[cfg(not(feature = "std"))]
            Tables::One($table) => $run,
            #[cfg(feature = "std")]
            Tables::Two($table) => $run,
            Tables::More($table) => $run,
        }
    };
}
pub(super) use with_table;

impl Tables {
    /// Validates the cap and the lockout. A view shares the rows and the lockout of its `original`.
    pub(super) fn new(
        policies: [Option<Any>; 4],
        max_identities: u64,
        lockout_ms: Option<u64>,
        queue: &Arc<Queue>,
        original: Option<&Tables>,
        is_faster_view: bool,
    ) -> Result<Tables, Error> {
        let max = Field::MaxIdentities.judge(max_identities)?;
        let lockout_ms = validate_lockout(lockout_ms)?;
        macro_rules! table {
            ($kind:ident, $algorithm:expr) => {
                Tables::$kind(match original {
                    Some(Tables::$kind(original)) => original.view($algorithm, is_faster_view),
                    _ => Table::new($algorithm, max, lockout_ms, Arc::<Queue>::clone(queue)),
                })
            };
        }
        Ok(match policies {
            #[cfg(feature = "std")]
            [Some(Any::Counter(Counter::Fixed(policy))), None, ..] => {
                table!(FixedWindow, policy)
            }
            #[cfg(feature = "std")]
            [Some(Any::Counter(Counter::Bucket(policy))), None, ..] => {
                table!(TokenBucket, policy)
            }
            #[cfg(feature = "std")]
            [Some(Any::Sliding(policy)), None, ..] => table!(SlidingWindow, policy),
            #[cfg(feature = "std")]
            [Some(Any::Counter(a)), Some(Any::Counter(b)), None, _] => {
                table!(TwoCounters, Stack::new([a, b]))
            }
            #[cfg(not(feature = "std"))]
            [Some(policy), None, ..] => table!(One, policy),
            #[cfg(feature = "std")]
            [Some(a), Some(b), None, _] => table!(Two, Stack::new([a, b])),
            policies => table!(More, Stack::new(policies)),
        })
    }
}
