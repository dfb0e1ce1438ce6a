//! The warning about counters that a change of policies has left behind.

use super::format::{Entry, is_future, longest_window_ms};
use super::{DAY_MS, HOUR_MS};
use ratelimit_core::driver::stack_text;
use ratelimit_core::{Policy, Records};

/// Returns whether the counters of an entry are worth a warning.
pub(super) fn matters(entry: &Entry, now_ms: u64) -> bool {
    let is_recent = now_ms.saturating_sub(entry.last_used_ms) <= DAY_MS && !is_future(entry.last_used_ms, now_ms);
    is_recent && longest_window_ms(&entry.policies) >= HOUR_MS
}

/// Even a sole entry can be the newer string, if the catalog was lost or the older one never had an entry.
const IF_NEWER: &str = "If this process has the newer one, keep them:";

/// Returns the end of a sentence about the store. It recommends only a `predecessor`: the catalog's sole entry.
pub(super) fn text(own: &[Policy], others: &[&[Policy]], predecessor: Option<&[Policy]>) -> String {
    let quoted = |policies: &[Policy]| format!("\"{}\"", stack_text(policies));
    let allows_view = |other: &[Policy]| Records::new(other).and_then(|records| records.with_policies(own)).is_ok();
    let advice = match predecessor {
        Some(old) if allows_view(old) => {
            format!("{IF_NEWER} write shared({}, ...).with_limits({})", quoted(old), quoted(own))
        }
        Some(_) => format!("{IF_NEWER} go back to the other, because no view of it can have these limits"),
        None => {
            "Compare their counts with `ratelimit key list`, pass the string that holds them to shared, and change \
                 limits only through with_limits"
                .into()
        }
    };
    let others = Vec::from_iter(others.iter().map(|other| quoted(other))).join(" and ");
    format!(
        "was used with {others} within the last day. Those counters and blocks do not apply to {}. \
         The store does not record which string is older. {advice}",
        quoted(own)
    )
}
