//! Invariant 9: every degraded decision is counted, and a write that may be lost is named in a warning.

use super::Violations;
use crate::history::{CallRecord, History, NEVER, Stamp};
use crate::scenario::Verb;
use ratelimit_core::driver::Operation;

pub(super) fn check(history: &History<'_>, violations: &mut Violations) {
    for call in history.calls.iter().filter(|call| matches!(call.result, Some(Ok(_)))) {
        let made: Vec<_> = history.deliveries_of(call).map(|made| made.decision).collect();
        let received = (made.len() as u64, made.iter().filter(|decision| decision.degraded).count() as u64);
        let is_counted = match call.action.verb {
            Verb::Check | Verb::CheckMany | Verb::Consume => call.counted == received,
            // Each try of a part counts, but the denial can come from a peek.
            Verb::CheckAll | Verb::ConsumeAll => {
                !made[0].is_allowed() || (call.counted.0 >= received.0 && call.counted.1 >= received.1)
            }
            _ => call.counted == (0, 0),
        };
        violations.require(is_counted, call, "9 visibility: stats count each decision as its caller saw it");
        let slot = history.slot(call.action.parts[0]);
        if received.1 > 0 && call.is(&[Verb::Charge, Verb::Settle, Verb::Block]) {
            let is_named =
                is_named(history, [slot.process, slot.limit], call.started, "charges and blocks may be lost");
            violations.require(is_named, call, "9 visibility: a charge or block that missed the store is named");
        }
    }
    for request in history
        .requests
        .iter()
        .filter(|request| request.applied == NEVER && request.key.is_some() == has_key(request.operation))
    {
        let words = match request.operation {
            Operation::Charge { .. } => "charges and blocks may be lost",
            Operation::Refund { .. } | Operation::Release { .. } => "refunds may be lost",
            Operation::Reset(()) => "reset may have done nothing",
            Operation::Clear => "clear may have done nothing",
            _ => continue,
        };
        let call: &CallRecord = &history.calls[request.call];
        // Only a later call can pass on what a background task has found.
        if request.sent.ms < history.scenario.healed_ms + 1_000 {
            let is_named = is_named(history, [request.process, request.limit], request.sent, words);
            violations.require(is_named, call, &format!("9 visibility: a warning says \"{words}\""));
        }
    }
}

fn has_key(operation: Operation<()>) -> bool {
    operation.key().is_some()
}

/// A warning stands for all such writes in the following second.
fn is_named(history: &History<'_>, [process, limit]: [usize; 2], since: Stamp, words: &str) -> bool {
    let mut own = history.warnings.iter().filter(|warning| (warning.process, warning.limit) == (process, limit));
    own.any(|warning| warning.at.ms + 1_000 > since.ms && warning.text.contains(words))
}
