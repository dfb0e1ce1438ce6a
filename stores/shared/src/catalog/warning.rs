//! The warning about counters that a change of policies has left behind.

use super::format::{Entry, longest_window_ms, policy_string};
use super::{DAY_MS, HOUR_MS};
use ratelimit_core::{Policy, Records};

/// Returns whether the counters of an entry are worth a warning.
pub(super) fn matters(entry: &Entry, now_ms: u64) -> bool {
    now_ms.saturating_sub(entry.last_used_ms) <= DAY_MS && longest_window_ms(&entry.policies) >= HOUR_MS
}

/// Returns the end of a sentence about the store.
pub(super) fn text(own: &[Policy], others: &[&[Policy]]) -> String {
    let quoted = |policies: &[Policy]| format!("\"{}\"", policy_string(policies));
    let allows_view = |other: &[Policy]| Records::new(other).and_then(|records| records.with_policies(own)).is_ok();
    let repair = |other: &&[Policy]| format!("shared({}, ...).with_limits({})", quoted(other), quoted(own));
    let repairs = Vec::from_iter(others.iter().filter(|other| allows_view(other)).map(repair));
    let advice = match repairs.is_empty() {
        true => "go back to that policy string: a view can change only the limits of windows".to_owned(),
        false => format!("write {}", repairs.join(" or ")),
    };
    let others = Vec::from_iter(others.iter().map(|other| quoted(other))).join(" and ");
    format!(
        "was used with {others} within the last day. Those counters and blocks do not apply to {}. \
         To keep them, {advice}",
        quoted(own)
    )
}
