//! Invariant 7: the deny cache only repeats what the store would answer if no other process had acted.

use super::Violations;
use super::denials::denial_after_charge;
use crate::history::{Delivery, History, NEVER, Request};
use crate::scenario::{StoreKind, Verb};
use ratelimit_core::driver::Operation;
use ratelimit_core::{DecidedBy, Decision, Kind, Records};

pub(super) fn check(history: &History<'_>, violations: &mut Violations) {
    for made in history.deliveries().filter(|made| made.call.is(&[Verb::Check])) {
        let Delivery { call, slot, options, decision, .. } = made;
        if decision.kind != Kind::Denied || decision.decided_by != DecidedBy::Store {
            continue;
        }
        let own = || history.requests_of(call).filter(|request| request.slot() == Some(slot) && !request.is_background);
        let was_asked =
            |request: &Request| matches!(request.operation, Operation::Decide { .. }) && request.is_confirmed();
        if own().any(|request| was_asked(request) && !request.is_late) {
            continue;
        }
        let starts_lockout = own().any(|request| request.block_ms().is_some());
        violations.require(!starts_lockout, call, "7 a cached denial starts no lockout");
        let sources = history.requests_for(slot).filter(|source| {
            let is_denial = source.decision().is_some_and(|source| source.kind == Kind::Denied);
            source.is_confirmed() && source.read < call.ended && is_denial
        });
        if decision.degraded {
            let holds = |source: &Request| {
                let denial = source.denial().or_else(|| denial_after_charge(source));
                let wait_ms = denial.filter(|it| it.kind == Kind::Denied).and_then(|it| it.retry_after_ms);
                source.read < call.ended && wait_ms.is_some_and(|wait_ms| call.ended.ms < source.sent.ms + wait_ms)
            };
            violations.require(
                history.requests_for(slot).any(holds),
                call,
                "7 the fallback repeats a denial only until its wait is over",
            );
        } else if !starts_lockout {
            violations.require(
                options.lockout_ms.is_none() || decision.blocked,
                call,
                "7 a cached denial prevents no lockout",
            );
            let is_fresh = |source: &&Request| call.ended.ms < source.sent.ms + options.refusal_memory_ms;
            let mut sources = sources.filter(is_fresh).peekable();
            violations.require(sources.peek().is_some(), call, "4 a denial is cached for at most refusal_memory_ms");
            let is_repeated =
                history.scenario.store == StoreKind::Function || sources.any(|source| repeats(history, made, source));
            violations.require(is_repeated, call, "7 a cached denial is what the store would answer");
        }
    }
}

/// Replays the key up to the cached reply, then only what this process knows it did, and compares a peek.
fn repeats(history: &History<'_>, made: Delivery<'_>, source: &Request) -> bool {
    let Delivery { call, slot, decision: cached, .. } = made;
    let scenario = history.scenario;
    let original = Records::new(&scenario.limits[slot.limit][0]).unwrap();
    let is_relevant = |request: &&Request| {
        let has_key = request.key == Some(slot.key) || matches!(request.operation, Operation::Clear);
        let is_known = request.process == slot.process && request.is_confirmed() && request.read < call.started;
        let is_stored = request.applied != NEVER && request.decision().is_none_or(|made| made.kind != Kind::Saturated);
        request.limit == slot.limit && has_key && is_stored && (request.applied < source.applied || is_known)
    };
    let mut applied: Vec<_> = history.requests.iter().filter(is_relevant).collect();
    applied.sort_by_key(|request| request.applied);
    let mut record = Vec::new();
    for request in applied {
        // A denial that the replay would allow was caused by another process, and changed nothing.
        if !request.is_check() || request.decision().unwrap().is_allowed() {
            let view = original.with_policies(&scenario.limits[slot.limit][request.view]).unwrap();
            view.apply(&mut record, request.operation, request.decided_ms).unwrap();
        }
    }
    let view = original.with_policies(scenario.policies(made.part.handle)).unwrap();
    let expected = view.decide(&mut record, scenario.store_ms(call.ended.ms), made.part.cost.into(), false).unwrap();
    // The cache cannot know when in the round trip the store decided, so its waits may be longer by that much.
    let slack_ms = source.read.ms - source.sent.ms;
    let is_close = |cached: u64, expected: u64| (expected..=expected + slack_ms).contains(&cached);
    // Before the first reply without a block, the process does not know the store's clock.
    let is_unblocked =
        |it: &Request| it.is_confirmed() && it.read < source.read && it.decision().is_some_and(|made| !made.blocked);
    let knows_clock = scenario.skew_ms == 0 || history.requests_for(slot).any(is_unblocked);
    let fields =
        |made: Decision| (made.kind, made.policy, made.limit, made.remaining, made.cost, made.blocked && knows_clock);
    fields(cached) == fields(expected)
        && is_close(cached.retry_after_ms.unwrap(), expected.retry_after_ms.unwrap())
        && is_close(cached.reset_after_ms, expected.reset_after_ms)
}
