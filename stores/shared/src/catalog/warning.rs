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

/// Returns the end of a sentence about the store. Unless `own` is new, it may be the string that holds the counters.
pub(super) fn text(own: &[Policy], others: &[&[Policy]], is_new: bool) -> String {
    let quoted = |policies: &[Policy]| format!("\"{}\"", stack_text(policies));
    let allows_view = |other: &[Policy]| Records::new(other).and_then(|records| records.with_policies(own)).is_ok();
    let repair = |other: &&[Policy]| format!("shared({}, ...).with_limits({})", quoted(other), quoted(own));
    let repairs = Vec::from_iter(others.iter().filter(|other| allows_view(other)).map(repair));
    let advice = match repairs.is_empty() {
        true => "go back to that policy string: a view can change only the limits of windows".to_owned(),
        false => format!("write {}", repairs.join(" or ")),
    };
    let others = Vec::from_iter(others.iter().map(|other| quoted(other))).join(" and ");
    let rollback = if is_new { "" } else { ". Ignore this if you have just gone back to your earlier string" };
    format!(
        "was used with {others} within the last day. Those counters and blocks do not apply to {}. \
         To keep them, {advice}{rollback}",
        quoted(own)
    )
}
