//! Invariant 4, that a block lasts, and the rules of lockouts in invariants 5 and 7.

use super::Violations;
use super::provisional::may_be_in_doubt;
use crate::history::{CallRecord, Delivery, History, NEVER, Request, Slot, Stamp};
use crate::scenario::{MANY_KEYS, StoreKind, Verb};
use crate::world::RECOVERY_MS;
use ratelimit_core::driver::Operation;
use ratelimit_core::{DecidedBy, Kind};
use std::collections::BTreeSet;

/// A block that a process made or saw.
struct Block<'a> {
    call: &'a CallRecord,
    /// The process learned of it between these two.
    from: Stamp,
    known: Stamp,
    /// It ends between these two, by the clock of the process.
    earliest_end_ms: u64,
    latest_end_ms: u64,
    /// Whether the process made it and the store did not confirm it in time.
    has_missed: bool,
    /// Whether the process certainly knows of it.
    is_certain: bool,
}

pub(super) fn check(history: &History<'_>, violations: &mut Violations) {
    let slots = history.calls.iter().flat_map(|call| &call.action.parts).map(|part| history.slot(*part));
    for slot in slots.filter(|slot| slot.key < history.scenario.keys).collect::<BTreeSet<_>>() {
        let blocks = blocks(history, slot);
        let decides = |made: &Delivery<'_>| made.slot == slot && (made.call.takes() || made.call.is(&[Verb::Peek]));
        for made in history.calls_for(slot).flat_map(|call| history.deliveries_of(call)).filter(decides) {
            check_decision(history, made, &blocks, violations);
        }
        for block in blocks.iter().filter(|block| block.has_missed && block.is_certain) {
            check_delivery(history, slot, block, violations);
        }
        check_requests(history, slot, &blocks, violations);
    }
}

pub(super) fn lockout_ms(history: &History<'_>, call: &CallRecord, slot: Slot) -> Option<u64> {
    let part = call.action.parts.iter().find(|part| history.slot(**part) == slot && call.can_lock_out())?;
    history.scenario.handles[part.handle].options.lockout_ms
}

fn blocks<'a>(history: &'a History<'_>, slot: Slot) -> Vec<Block<'a>> {
    let mut blocks = Vec::new();
    for call in history.calls_for(slot) {
        let Some(for_ms) = call.action.ms.filter(|_| call.is(&[Verb::Block])).or(lockout_ms(history, call, slot))
        else {
            continue;
        };
        let own = history
            .requests_of(call)
            .find(|request| request.slot() == Some(slot) && request.block_ms() == Some(for_ms));
        let made = history.deliveries_of(call).find(|made| made.slot == slot).map(|made| made.decision);
        let is_unconfirmed = own.is_none_or(|request| !request.is_confirmed());
        let (is_certain, known) = match call.action.verb {
            Verb::Block if made.is_some() => (made.is_some_and(|made| made.degraded), call.ended),
            // The request of a cancelled call goes on.
            _ => (own.is_some() && is_unconfirmed, own.map_or(call.ended, |request| request.dropped.max(call.ended))),
        };
        let latest_end_ms = known.ms + for_ms;
        let earliest_end_ms = call.started.ms + for_ms;
        blocks.push(Block {
            call,
            from: call.started,
            known,
            earliest_end_ms,
            latest_end_ms,
            has_missed: true,
            is_certain,
        });
    }
    for request in history.requests_for(slot).filter(|request| request.is_confirmed()) {
        let Some(decision) = request.decision().filter(|decision| decision.blocked) else { continue };
        blocks.push(Block {
            call: &history.calls[request.call],
            from: request.sent,
            known: request.read,
            earliest_end_ms: decision.at_ms.saturating_add_signed(-history.scenario.skew_ms),
            // A reply does not say exactly how long its block lasts.
            latest_end_ms: request.read.ms + decision.reset_after_ms.max(decision.retry_after_ms.unwrap()),
            has_missed: false,
            // A check in the file store must not allocate, so that store keeps only the blocks that it has made.
            is_certain: history.scenario.store != StoreKind::File || request.block_ms().is_some(),
        });
    }
    blocks
}

/// Returns when a call has ended and the driver has dropped its last request.
fn settled_at(history: &History<'_>, call: &CallRecord) -> Stamp {
    history.requests_of(call).map(|request| request.dropped).fold(call.ended, Stamp::max)
}

/// Returns the time from which a reset in this process may have lifted a block.
fn reset_at(history: &History<'_>, slot: Slot, block: &Block<'_>) -> Stamp {
    let resets = history.resets_for(slot).filter(|reset| settled_at(history, reset) > block.from);
    resets.map(|reset| reset.started).min().unwrap_or(NEVER)
}

/// Returns the time from which the store may have the block.
fn stored_at(history: &History<'_>, slot: Slot, block: &Block<'_>) -> Stamp {
    let covers = |request: &&Request| {
        request.block_ms().is_some_and(|for_ms| request.sent.ms + for_ms >= block.earliest_end_ms)
            && request.dropped > block.from
    };
    let stored = history.requests_for(slot).filter(covers).filter(|it| it.decision().is_some_and(|made| made.blocked));
    if block.has_missed { stored.map(|request| request.applied).min().unwrap_or(NEVER) } else { block.from }
}

fn check_decision(history: &History<'_>, made: Delivery<'_>, blocks: &[Block<'_>], violations: &mut Violations) {
    let Delivery { call, slot, decision, .. } = made;
    // A waiter can receive the grant of another one that started earlier.
    let overlaps = |other: &&CallRecord| other.waits() && call.waits() && other.ended > call.started;
    let since = history.calls_for(slot).filter(overlaps).map(|other| other.started).fold(call.started, Stamp::min);
    if decision.is_allowed() && decision.decided_by != DecidedBy::Nobody {
        let is_local = decision.decided_by == DecidedBy::Local;
        let at_ms = if is_local { decision.at_ms } else { call.ended.ms };
        for block in blocks.iter().filter(|block| block.is_certain && at_ms < block.earliest_end_ms) {
            let is_known = block.known < since || (is_local && block.known.ms < at_ms);
            if !is_known || reset_at(history, slot, block) < call.ended {
                continue;
            }
            let stored = stored_at(history, slot, block);
            let is_lifted =
                history.requests_for(slot).any(|it| it.is_unblocked() && it.applied > stored && it.read < call.ended);
            let rule = match (is_local, block.has_missed) {
                (true, true) => "3 the fallback sees the blocks that missed the store",
                (true, false) => "4 a block that the process saw holds in the fallback",
                (false, _) => "4 a block that the store has not confirmed holds after its recovery",
            };
            violations.require(is_lifted || (!is_local && stored < call.ended), call, rule);
        }
    }
    if decision.blocked && decision.decided_by == DecidedBy::Local {
        // A reply lifts blocks only if it cannot have overtaken the last reply that showed one.
        let seen = blocks.iter().filter(|block| !block.has_missed && block.known < call.ended);
        let last_seen = seen.map(|block| block.known).max().unwrap_or(NEVER);
        let may_hold = |block: &Block<'_>| {
            let was_reset =
                history.resets_for(slot).any(|reset| reset.started > block.known && reset.ended < call.started);
            let was_lifted = !block.has_missed
                && history
                    .requests_for(slot)
                    .any(|it| it.is_unblocked() && it.sent > last_seen && it.read < call.started);
            block.from < call.ended && call.started.ms < block.latest_end_ms && !was_reset && !was_lifted
        };
        violations.require(blocks.iter().any(may_hold), call, "4 the fallback forgets a block that has ended");
    }
}

fn check_delivery(history: &History<'_>, slot: Slot, block: &Block<'_>, violations: &mut Violations) {
    let scenario = history.scenario;
    // Only a store with connections has timers. The others wait for the next call.
    let due_ms =
        scenario.healed_ms + if scenario.store == StoreKind::Connections { RECOVERY_MS - 1 } else { 2 * RECOVERY_MS };
    if block.earliest_end_ms > due_ms && reset_at(history, slot, block) == NEVER && scenario.store_cap == MANY_KEYS {
        // A lost task can end its resend so late that the longest backoff covers the run's last calls.
        let delays_resend = |it: &Request| {
            (it.process, it.limit) == (slot.process, slot.limit)
                && it.block_ms().is_some()
                && history.has_lost_task(&history.calls[it.call])
                && it.dropped.ms + 16_000 > scenario.healed_ms + RECOVERY_MS
        };
        violations.require(
            stored_at(history, slot, block).ms <= due_ms || history.requests.iter().any(delays_resend),
            block.call,
            "4 an unconfirmed block is resent",
        );
    }
}

/// Judges the blocks that were sent, and the denials that should have caused one.
fn check_requests(history: &History<'_>, slot: Slot, blocks: &[Block<'_>], violations: &mut Violations) {
    let mut lockouts: Vec<(&Request, &Request)> = Vec::new();
    let is_denial = |request: &&Request| {
        let is_denied = request.decision().is_some_and(|made| made.kind == Kind::Denied && !made.blocked);
        request.is_check() && is_denied && request.is_confirmed() && !request.is_late
    };
    for request in history.requests_for(slot) {
        let (call, Some(for_ms)) = (&history.calls[request.call], request.block_ms()) else { continue };
        let is_wanted = |block: &Block<'_>| {
            let was_reset =
                history.resets_for(slot).any(|reset| block.known < reset.started && reset.started < request.sent);
            block.has_missed
                && block.from < request.sent
                && request.sent.ms + for_ms <= block.latest_end_ms
                && !was_reset
        };
        violations.require(
            blocks.iter().any(is_wanted),
            call,
            "4 a block is resent with its remaining time, unless it was reset",
        );
        let is_own = |it: &&Request| it.call == call.id && it.read < request.sent && it.read.ms == request.sent.ms;
        let denial = history.requests_for(slot).filter(is_denial).filter(is_own).last();
        // A second block after the same denial is a resend.
        let denial = denial.filter(|denial| lockouts.iter().all(|(used, _)| used.sent != denial.sent));
        if let Some(denial) =
            denial.filter(|_| lockout_ms(history, call, slot) == Some(for_ms) && !request.is_background)
        {
            let is_reset_between = |earlier: &Request| {
                history.resets_for(slot).any(|reset| earlier.sent < reset.started && reset.started < request.sent)
            };
            let is_reset_elsewhere = |earlier: &Request| {
                let is_reset = |it: &&Request| {
                    it.limit == slot.limit && matches!(it.operation, Operation::Reset(()) | Operation::Clear)
                };
                history
                    .requests
                    .iter()
                    .filter(is_reset)
                    .any(|it| (earlier.applied..denial.applied).contains(&it.applied))
            };
            let races = |(first_denial, first): &(&Request, &Request)| {
                let caller = &history.calls[first.call];
                let timed_out = if caller.result.is_some() { caller.ended } else { NEVER };
                denial.sent < first.applied.min(first.dropped).min(timed_out)
                    && request.sent.ms < first.sent.ms + for_ms.min(first.block_ms().unwrap())
                    && !is_reset_between(first_denial)
                    && !is_reset_elsewhere(first_denial)
                    // Within one millisecond, a resend looks like another lockout.
                    && (first.is_confirmed() || first.sent.ms < request.sent.ms)
            };
            violations.require(!lockouts.iter().any(races), call, "5 conservation: racing denials start one lockout");
            let is_stale =
                history.resets_for(slot).any(|reset| denial.applied < reset.started && reset.started < request.sent);
            // In a batch, the fallback's denial of the same key can have started it instead.
            let is_local = history
                .deliveries_of(call)
                .any(|made| made.slot == slot && made.decision.decided_by == DecidedBy::Local && made.decision.blocked);
            violations.require(!is_stale || is_local, call, "4 a denial from before a reset starts no lockout");
            lockouts.push((denial, request));
        }
    }
    for made in history.calls_for(slot).flat_map(|call| history.deliveries_of(call)) {
        let Delivery { call, options, decision, .. } = made;
        if !call.is(&[Verb::Check]) || options.lockout_ms.is_none() || decision.kind != Kind::Denied || decision.blocked
        {
            continue;
        }
        let is_overtaken = history
            .resets_for(slot)
            .any(|reset| reset.started < call.ended && settled_at(history, reset) > call.started);
        let has_raced =
            blocks.iter().any(|block| block.call.id != call.id && block.has_missed && block.known > call.started);
        // The store was not asked, or the denial is a cached one, or a full table has no room for the block.
        let is_exempt = decision.degraded && decision.decided_by != DecidedBy::Local;
        let is_full = history.scenario.store_cap != MANY_KEYS || history.scenario.fallback_cap != MANY_KEYS;
        violations.require(
            is_exempt || is_overtaken || has_raced || is_full || may_be_in_doubt(history, call, slot),
            call,
            "7 a denied check starts its lockout",
        );
    }
}
