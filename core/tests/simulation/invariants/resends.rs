//! Invariant 25: a charge reaches the store at most once and in its own window, and nothing else charges.

use super::Violations;
use crate::history::{History, Request};
use crate::resends::is_in_window;
use ratelimit_core::driver::Operation;

pub(super) fn check(history: &History<'_>, violations: &mut Violations) {
    for call in &history.calls {
        let is_charge = |it: &&Request| matches!(it.operation, Operation::Charge { .. });
        let charges: Vec<_> = history.requests_of(call).filter(is_charge).collect();
        let cost_of = |operation| if let Operation::Charge { cost, .. } = operation { cost } else { 0 };
        let owed: Vec<_> = call.writes().into_iter().map(cost_of).collect();
        // The parts of a cost add up to the whole. The history does not show which of the two forms a call has chosen.
        for cost in &owed {
            let executed = charges.iter().filter(|it| it.reply.is_some() && cost_of(it.operation) == *cost).count();
            let most = owed.iter().filter(|other| *other == cost).count();
            violations.require(executed <= most, call, "25 resends: a charge is executed at most once");
        }
        for request in charges {
            let is_owed = owed.contains(&cost_of(request.operation));
            violations.require(is_owed, call, "25 resends: only a charge or a settle charges, and only its true cost");
            let policies = history.scenario.policies(call.action.parts[0].handle);
            let is_current = is_in_window(policies, call.started.ms, request.sent.ms);
            violations.require(is_current, call, "25 resends: no charge enters a later window");
        }
    }
}
