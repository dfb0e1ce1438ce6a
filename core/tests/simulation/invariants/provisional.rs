//! Invariant 11: permits that another call of the process holds provisionally start no lockout, and end no wait early.

use super::Violations;
use super::blocks::lockout_ms;
use crate::history::{CallRecord, History, NEVER, Request, Slot, Stamp};
use crate::scenario::{Part, StoreKind, Verb};
use ratelimit_core::driver::Operation;
use ratelimit_core::{DecidedBy, Kind};

pub(super) fn check(history: &History<'_>, violations: &mut Violations) {
    let is_denial = |it: &&Request| {
        let is_denied = it.decision().is_some_and(|made| made.kind == Kind::Denied && !made.blocked);
        it.is_check() && it.key.is_some() && is_denied && it.is_confirmed() && !it.is_late
    };
    for denial in history.requests.iter().filter(is_denial) {
        if !was_provisional(history, denial) {
            continue;
        }
        let call = &history.calls[denial.call];
        let later = || history.requests_of(call).filter(|it| it.slot() == denial.slot() && it.sent > denial.sent);
        // A block of another length is a resend, which any reply can start.
        let for_ms = lockout_ms(history, call, denial.slot().unwrap());
        // So is one of full length, if the fallback has started a lockout for another call in that millisecond.
        let may_be_resend = |block: &Request| {
            let has_just_failed = |it: &Request| it.is_check() && !it.is_confirmed() && it.read.ms == block.sent.ms;
            history.requests_for(denial.slot().unwrap()).any(|it| it.call != call.id && has_just_failed(it))
        };
        let is_lockout = |it: &Request| it.block_ms() == for_ms && !it.is_background && !may_be_resend(it);
        let locks_out = for_ms.is_some() && later().any(is_lockout);
        // A batch can check one key several times.
        violations.require(!locks_out || call.is(&[Verb::CheckMany]), call, "11 fairness: no lockout is provisional");

        // The deny cache can repeat another call's denial from the same millisecond.
        let is_repeated = |it: &Request| {
            let is_newer = it.applied > denial.applied && it.applied.ms == denial.applied.ms && it.read < call.ended;
            is_newer && it.denial().is_some() && !was_provisional(history, it)
        };
        let is_last = !later().any(Request::is_check) && !history.requests_for(denial.slot().unwrap()).any(is_repeated);
        let ends_with_it = history.deliveries_of(call).any(|made| {
            let is_denied = made.decision.timed_out && made.decision.decided_by == DecidedBy::Store;
            is_denied && Some(made.slot) == denial.slot() && made.decision.at_ms == denial.decision().unwrap().at_ms
        });
        let is_early = call.action.ms.is_some_and(|timeout_ms| call.ended.ms < call.started.ms + timeout_ms);
        violations.require(
            !(is_last && ends_with_it && is_early),
            call,
            "11 fairness: no early timeout is provisional",
        );
    }
}

/// Returns whether a call has met provisional permits that were not kept, or were still provisional when it ended.
pub(super) fn may_be_in_doubt(history: &History<'_>, call: &CallRecord, slot: Slot) -> bool {
    let is_rollback = |it: &Request| {
        let caller = &history.calls[it.call];
        // The refund of a degraded decision returns at once, and rolls its late grant back without waiting.
        let returns_late_grant = caller.started.ms == caller.ended.ms && caller.ended < it.dropped;
        matches!(it.operation, Operation::Release { .. } | Operation::Refund { .. })
            && (returns_late_grant || !caller.is(&[Verb::Refund, Verb::Settle]))
    };
    let was_unsettled = |other: &CallRecord| {
        let overlaps = other.started < call.ended && call.started < other.ended;
        let has_passed_at_once = other.has_passed() && history.requests_of(other).count() == other.action.parts.len();
        other.is(&[Verb::CheckAll, Verb::ConsumeAll]) && overlaps && !(has_passed_at_once && other.ended < call.ended)
    };
    // Where replies can be reordered, a denial waits until its deadline for earlier checks in flight.
    let deadline_ms = history.scenario.handles[call.action.parts[0].handle].options.deadline_ms;
    let is_unresolved = |it: &Request| {
        let has_waited =
            history.scenario.store != StoreKind::Connections && call.ended.ms >= call.started.ms + deadline_ms;
        has_waited && it.is_check() && it.call != call.id && it.sent < call.started && call.ended < it.dropped
    };
    let is_abandoned = |it: &Request| {
        let caller = &history.calls[it.call];
        it.is_check()
            && it.call != call.id
            && it.result_in_time().is_none()
            && !(caller.is(&[Verb::Check]) && caller.has_passed())
    };
    history.requests_for(slot).any(|it| {
        (is_rollback(it) || is_abandoned(it) || is_unresolved(it)) && it.sent < call.ended && call.started < it.dropped
    }) || history.calls_for(slot).any(was_unsettled)
}

/// Returns whether the store counted permits for a denial that another call of the same process rolled back later.
fn was_provisional(history: &History<'_>, denial: &Request) -> bool {
    let of_key = || history.requests_for(denial.slot().unwrap());
    // Its caller has left without permits, so the process knows that it will roll back what the store grants.
    let is_abandoned = |grant: &Request| {
        let caller = &history.calls[grant.call];
        let has_lockout = lockout_ms(history, caller, denial.slot().unwrap()).is_some();
        let is_granted = grant.is_check() && grant.is_late && grant.is_confirmed() && grant.denial().is_none();
        let is_unordered = history.scenario.store != StoreKind::Connections;
        let held_since = if has_lockout && is_unordered { grant.sent } else { caller.ended };
        // At its deadline, a denial stops waiting for holds that began after it.
        let denied = &history.calls[denial.call];
        let is_in_time =
            |part: &Part| grant.read.ms < denial.sent.ms + history.scenario.handles[part.handle].options.deadline_ms;
        is_granted
            && history.scenario.store != StoreKind::Function
            && !history.scenario.loses_late_replies
            && caller.is(&[Verb::Check])
            && !caller.has_passed()
            && held_since < denial.read
            && (held_since < denial.sent || denied.action.parts.iter().all(is_in_time))
            && grant.applied < denial.applied
            && grant.read > denial.sent
    };
    if of_key().any(is_abandoned) {
        return true;
    }
    let is_held = |grant: &Request, until: Stamp| {
        let is_granted = grant.is_check() && grant.decision().is_some_and(|made| made.is_allowed());
        // A late grant belongs to no call any more.
        is_granted && !grant.is_late && grant.is_confirmed() && (grant.applied..until).contains(&denial.applied)
    };
    of_key().any(|rollback| {
        let Operation::Refund { decision, .. } = rollback.operation else { return false };
        let is_of_other = rollback.call != denial.call
            && history.calls[rollback.call].is(&[Verb::CheckAll, Verb::ConsumeAll])
            && !rollback.is_background;
        // The process knows of a rollback only until its deadline.
        let is_known = rollback.applied != NEVER && !rollback.is_late && rollback.is_confirmed();
        // A call that starts over within one millisecond can get equal grants.
        let is_equal = |it: &&Request| it.call == rollback.call && it.is_check() && it.decision() == Some(decision);
        let grant = || of_key().filter(is_equal).filter(|it| it.sent < rollback.sent).max_by_key(|it| it.sent);
        is_of_other && is_known && grant().is_some_and(|grant| is_held(grant, rollback.applied))
    })
}
