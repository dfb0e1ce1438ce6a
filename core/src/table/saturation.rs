//! The warning that a table is full: when it is due, and what it says. All tables in memory and in files share it.

use crate::clock::throttle::Throttle;
use crate::decimal::Decimal;
use alloc::boxed::Box;
use alloc::string::String;

/// A table can stay full for as long as its longest window, so the warning is repeated.
const REPEAT_MS: u64 = 60_000;

#[derive(Default)]
pub(crate) struct Saturation(Throttle);

/// How a table in memory warns by itself.
pub(crate) struct SaturationWarner {
    pub(crate) saturation: Saturation,
    /// Is called with no lock held.
    pub(crate) warn: Box<dyn Fn() + Send + Sync>,
}

impl Saturation {
    /// Notes a saturated decision, and returns whether its caller has to warn.
    pub(crate) fn should_warn(&self, now_ms: u64) -> bool {
        self.0.allows(now_ms, REPEAT_MS)
    }

    /// Returns the warning. `start` names what is full, and ends with a verb.
    pub(crate) fn warning(start: &str, max_identities: u64) -> String {
        let effect = " full, so new keys are denied as saturated; raise max_identities, which is ";
        [start, effect, Decimal::of(max_identities).as_str()].concat()
    }
}
