//! The catalog: which policy strings each name in a store has, and when each was last in use.
//!
//! Storage keys hold only a hash of the policies. The catalog lets a process notice that a change of policies has left
//! counters behind, and lets the CLI find them. A store only keeps the bytes; `docs/internals/catalog.md` describes them.

mod audit;
mod format;
mod recorder;
mod shards;
mod warning;

pub use audit::{Audit, Sample};
pub use format::{Catalog, Entry, MAX_ENTRIES, header, is_future, lifetime_ms, updated};
pub use recorder::{Recorder, clocks_agree, expect_several_policies, expects_several_policies};

const HOUR_MS: u64 = 3_600_000;
const DAY_MS: u64 = 24 * HOUR_MS;
