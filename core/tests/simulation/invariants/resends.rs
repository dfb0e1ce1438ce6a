//! Invariant 25: a charge reaches the store at most once and in its own window, and nothing else charges.

use super::Violations;
use crate::history::{History, Request};
use crate::resends::is_in_window;
use ratelimit_core::driver::Operation;

pub(super) fn check(history: &History<'_>, violations: &mut Violations) {
    for call in &history.calls {
        let is_charge = |it: &&Request| matches!(it.operation, Operation::Charge { .. });
        let charges: Vec<_> = history.requests_of(call).filter(is_charge).collect();
        let executed = charges.iter().filter(|it| it.reply.is_some()).count();
        violations.require(executed <= 1, call, "25 resends: a charge is executed at most once");
        for request in charges {
            let is_owed = matches!(
                (call.write(), request.operation),
                (Some(Operation::Charge { cost: owed, .. }), Operation::Charge { cost, .. }) if cost == owed
            );
            violations.require(is_owed, call, "25 resends: only a charge or a settle charges, and only its true cost");
            let policies = history.scenario.policies(call.action.parts[0].handle);
            let is_current = is_in_window(policies, call.started.ms, request.sent.ms);
            violations.require(is_current, call, "25 resends: no charge enters a later window");
        }
    }
}
