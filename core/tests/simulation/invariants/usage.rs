//! Invariant 12: usage is what the store said, or an error.

use super::Violations;
use super::evidence::Evidence;
use crate::history::{History, NEVER};
use crate::scenario::{Part, Verb};
use ratelimit_core::Usage;
use ratelimit_core::driver::CallError;

pub(super) fn check(history: &History<'_>, violations: &mut Violations) {
    for call in history.calls.iter().filter(|call| call.is(&[Verb::Usage])) {
        // Like any call, it can start probes and resends.
        let requests: Vec<_> =
            history.requests_of(call).filter(|it| it.block_ms().is_none() && !it.is_probe()).collect();
        let only_reads = requests.iter().all(|it| it.usage_of.is_some() && it.sent.ms == call.started.ms);
        violations.require(only_reads, call, "12 usage: it sends only reads, all together");
        violations.require(call.is_rejected() != history.scenario.has_quotas(), call, "12 usage: built-in stores only");
        let part @ Part { handle, .. } = call.action.parts[0];
        match &call.result {
            Some(Ok(items)) => {
                let stored = requests.iter().filter(|it| it.read != NEVER).filter_map(|it| it.usage);
                let is_stored = items.iter().map(|(_, item)| Usage::from_reply(item)).eq(stored);
                let limits = history.scenario.policies(handle).iter().map(|policy| policy.data().limit);
                let is_whole = items.iter().map(|(_, item)| u64::from(item.limit)).eq(limits);
                violations.require(is_stored && is_whole, call, "12 usage: each policy has the store's numbers");
            }
            Some(Err(CallError::NotReady(_))) => {
                let deadline_at_ms = call.started.ms + history.scenario.handles[handle].options.deadline_ms;
                let has_cause = requests.iter().any(|it| match it.result {
                    Some(Err(_)) if it.arrived < call.ended => true,
                    _ => it.arrived > call.ended && call.ended.ms >= deadline_at_ms,
                });
                let is_rejected =
                    requests.is_empty() && Evidence::new(history, history.slot(part)).has_failed(call, part);
                violations.require(has_cause || is_rejected, call, "12 usage: it fails only if the store does");
            }
            Some(Err(_)) | None => {}
        }
    }
}
