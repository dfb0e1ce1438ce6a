//! Invariant 24: no key is refilled at the rate of a view that never used it.

use super::Violations;
use crate::history::History;
use crate::scenario::Part;

pub(super) fn check(history: &History<'_>, violations: &mut Violations) {
    let scenario = history.scenario;
    for request in history.requests.iter().filter(|request| request.refills_key()) {
        let Some(slot) = request.slot() else { continue };
        let has_rates = |part: &Part| {
            let handle = scenario.handles[part.handle];
            let refills = scenario.refills(handle.limit, handle.view);
            history.slot(*part) == slot && refills == scenario.refills(slot.limit, request.view)
        };
        let call = &history.calls[request.call];
        let holds = if request.block_ms().is_some() {
            // Any call can resend the block of an earlier one.
            history
                .calls_for(slot)
                .any(|maker| maker.started <= request.sent && maker.action.parts.iter().any(has_rates))
        } else {
            call.action.parts.iter().any(has_rates)
        };
        violations.require(holds, call, "24 rates: a key is written only at the rates of its own callers");
    }
}
