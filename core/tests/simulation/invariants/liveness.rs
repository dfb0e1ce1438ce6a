//! Invariants 8 and 10: every call ends in time and in order, the store decides again, and the cost stays bounded.

use super::Violations;
use crate::history::{CallRecord, History, NEVER, Request};
use crate::scenario::{StoreKind, Verb};
use crate::world::RECOVERY_MS;
use ratelimit_core::Decision;
use ratelimit_core::driver::CallError;

pub(super) fn check(history: &History<'_>, violations: &mut Violations) {
    let scenario = history.scenario;
    for call in &history.calls {
        violations.require(call.ended != NEVER, call, "8 liveness: every call ends");
        if let Some(longest_ms) = longest_ms(history, call).filter(|_| call.ended != NEVER) {
            let is_in_time = call.ended.ms - call.started.ms <= longest_ms + call.paused_ms;
            violations.require(is_in_time, call, &format!("8 liveness: {:?} ends in time", call.action.verb));
        }
        let decisions = || history.deliveries_of(call).map(|made| made.decision);
        // A breaker that nobody has probed since the outage stays open until the first reply.
        let process = history.slot(call.action.parts[0]).process;
        let is_probing = |it: &Request| {
            it.process == process && it.sent.ms > scenario.healed_ms && (it.sent..it.read).contains(&call.started)
        };
        if call.started.ms >= scenario.healed_ms + RECOVERY_MS && !history.requests.iter().any(is_probing) {
            violations.require(decisions().all(|made| !made.degraded), call, "8 liveness: the store decides again");
        }
        let is_accused =
            matches!(&call.result, Some(Err(CallError::NotReady(text))) if text.contains("must be atomic"));
        violations.require(!is_accused, call, "8 liveness: no fault makes an atomic swap fail the races of ready");
        if scenario.faults.is_empty() {
            let is_ready = !matches!(call.result, Some(Err(CallError::NotReady(_))))
                || call.action.ms < Some(600)
                || call.is(&[Verb::Usage]);
            // The round trips of several parts can use up the overtime.
            let is_out_of_time = |made: Decision| made.timed_out && call.is(&[Verb::ConsumeAll]);
            let is_exact = is_ready && decisions().all(|made| !made.degraded || is_out_of_time(made));
            violations.require(is_exact, call, "8 liveness: a healthy store decides every call");
        }
        if call.is(&[Verb::Consume]) && call.waits() {
            check_waiter(history, call, violations);
        }
        let probes: Vec<_> = history.requests_of(call).filter(|request| request.is_probe()).collect();
        let is_paced = probes.iter().enumerate().all(|(index, probe)| {
            let is_same = |it: &&&Request| (it.limit, it.key) == (probe.limit, probe.key);
            probes[..index].iter().rfind(is_same).is_none_or(|earlier| earlier.sent.ms + 250 <= probe.sent.ms)
        });
        violations.require(is_paced, call, "10 bounded cost: probes are paced");
    }
    let blocks = history.requests.iter().filter(|request| request.block_ms().is_some());
    for request in blocks {
        let is_close = |sent_ms| (request.sent.ms..request.sent.ms + 1_000).contains(&sent_ms);
        let close = history.requests_for(request.slot().unwrap()).filter(|it| is_close(it.sent.ms));
        let count = close.filter(|it| it.block_ms().is_some()).count();
        let causes = history.calls_for(request.slot().unwrap()).filter(|call| {
            (call.is(&[Verb::Block]) || call.can_lock_out())
                && call.started.ms < request.sent.ms + 1_000
                && call.ended.ms >= request.sent.ms
        });
        // Each call sends one block, which may join the current pass of resends.
        let causes: usize = causes.map(|call| call.action.parts.len()).sum();
        violations.require(count <= 2 * causes + 1, &history.calls[request.call], "10 bounded cost: resends are paced");
    }
    for leak in &history.leaks {
        violations.require(false, &history.calls[0], &format!("10 bounded cost: {leak}"));
    }
}

/// Returns how long a call may take, apart from pauses of its caller.
fn longest_ms(history: &History<'_>, call: &CallRecord) -> Option<u64> {
    let options = || call.action.parts.iter().map(|part| history.scenario.handles[part.handle].options);
    let deadline_ms = options().map(|options| options.deadline_ms).max()?;
    // A lockout takes a second round trip.
    let checks_ms = options().map(|options| options.deadline_ms * (1 + u64::from(options.lockout_ms.is_some()))).sum();
    match call.action.verb {
        Verb::Consume | Verb::ConsumeAll if call.waits() => Some(call.action.ms? + deadline_ms.min(1_000)),
        Verb::Check | Verb::CheckMany => Some(checks_ms),
        Verb::CheckAll | Verb::ConsumeAll => Some(2 * checks_ms),
        Verb::Clear if history.scenario.store == StoreKind::Connections => None,
        Verb::Clear => Some(10_000),
        // Without a timeout to run in, the test of the user's functions has a deadline, like the check and the reset.
        Verb::Ready if history.scenario.store == StoreKind::Swap && call.action.ms == Some(0) => Some(3 * deadline_ms),
        Verb::Ready => Some(call.action.ms? + 2 * deadline_ms),
        _ => Some(deadline_ms),
    }
}

fn check_waiter(history: &History<'_>, call: &CallRecord, violations: &mut Violations) {
    let Some(made) = history.deliveries_of(call).next() else { return };
    let original =
        |call: &CallRecord| call.action.parts[0].handle - history.scenario.handles[call.action.parts[0].handle].view;
    let is_closed =
        history.calls[..call.id].iter().any(|other| other.is(&[Verb::Close]) && original(other) == original(call));
    violations.require(!is_closed, call, "8 liveness: nobody waits on a closed handle");
    let timeout_at_ms = call.timeout_at_ms();
    let has_late_try = history.requests_of(call).any(|it| it.is_check() && it.sent.ms > timeout_at_ms);
    let is_remote = history.scenario.store != StoreKind::File;
    violations.require(
        !has_late_try || !is_remote || call.paused_ms > 0,
        call,
        "8 liveness: no try starts after the timeout",
    );
    violations.require(
        call.action.ms.is_some() || !made.decision.timed_out,
        call,
        "8 liveness: a waiter gets its permits",
    );
    if made.decision.is_allowed() && call.ended.ms < timeout_at_ms && call.paused_ms == 0 {
        let is_ahead = |other: &CallRecord| other.is(&[Verb::Consume]) && other.waits() && other.started < call.started;
        // In the file store a call can have its result before its paused caller collects it.
        let has_waited = |other: &CallRecord| other.ended > call.ended && (is_remote || other.paused_ms == 0);
        let has_overtaken =
            history.calls_for(made.slot).any(|other| is_ahead(other) && has_waited(other) && other.paused_ms == 0);
        violations.require(!has_overtaken, call, "8 liveness: waiters are served first in, first out");
    }
}
