//! Invariant 2: failing open is narrow.

use super::Violations;
use super::evidence::Evidence;
use crate::history::{Delivery, History, Request};
use crate::scenario::{StoreKind, Verb};
use ratelimit_core::DecidedBy;
use ratelimit_core::driver::{Failure, OnFailure};

const PROBE_PAUSE_MS: u64 = 250;

pub(super) fn check(history: &History<'_>, violations: &mut Violations) {
    for made in history.deliveries().filter(|made| made.call.takes() || made.call.is(&[Verb::Peek])) {
        let Delivery { call, options, decision, .. } = made;
        if !decision.is_allowed() || !decision.degraded {
            continue;
        }
        // A waiter can receive the grant of another one, whose handle may have other options.
        violations.require(
            options.on_failure != OnFailure::Deny,
            call,
            "2 fail open: under deny only the store allows",
        );
        if decision.decided_by == DecidedBy::Nobody {
            violations.require(options.on_failure == OnFailure::Allow, call, "2 fail open: only under allow");
            violations.require(!call.waits(), call, "2 fail open: never for a call that waits");
            let evidence = Evidence::new(history, made.slot);
            violations.require(
                evidence.has_failed(call, made.part),
                call,
                "2 fail open: only while the key's server has failed",
            );
            violations.require(had_fault(history, made), call, "2 fail open: a healthy shard is probed at once");
            violations.require(is_recent(history, &evidence, made), call, "2 fail open: never for an old failure");
            let is_stuck =
                history.requests_of(call).all(|request| matches!(request.result, Some(Err(Failure::Stuck(_)))));
            let is_file = history.scenario.store == StoreKind::File;
            violations.require(!(is_file && is_stuck), call, "2 fail open: never while the file's lock is stuck");
            let mut results = history.own_requests(call, made.slot).map(|request| request.result_in_time()).peekable();
            let is_rejected = results.peek().is_some() && results.all(|it| matches!(it, Some(Err(Failure::Stuck(_)))));
            // Other calls can have parts that an open breaker has kept from being sent.
            violations.require(
                !(is_rejected && call.is(&[Verb::Check])),
                call,
                "2 fail open: never for missing privileges",
            );
        }
    }
}

/// Returns whether a fault has ended in the last two seconds, or unread probes have followed it without such a gap.
fn is_recent(history: &History<'_>, evidence: &Evidence<'_>, made: Delivery<'_>) -> bool {
    let call = made.call;
    // A freeze counts only from when the timer of the background probe is due.
    let unnoticed_ms = |since_ms| match history.scenario.store {
        StoreKind::Connections => frozen_ms(history, made, since_ms).min(PROBE_PAUSE_MS),
        _ => 0,
    };
    let until_ms = evidence.requests.iter().filter(|it| it.sent < call.ended).fold(0, |until_ms: u64, request| {
        let is_unread_probe = request.sent.ms < until_ms && evidence.seen(request) > call.started;
        let last = if request.fault.is_some() {
            Some(evidence.seen(request))
        } else {
            is_unread_probe.then_some(request.sent)
        };
        until_ms.max(last.map_or(0, |at| at.ms + 2_000 + unnoticed_ms(at.ms)))
    });
    call.started.ms < until_ms
}

/// Returns for how long the process could not probe between a time and a call. Invariant 16 bounds that.
fn frozen_ms(history: &History<'_>, made: Delivery<'_>, since_ms: u64) -> u64 {
    let freezes = history.freezes.iter().filter(|it| it.process == made.slot.process && it.until < made.call.started);
    freezes.map(|it| it.until.ms.saturating_sub(it.from.ms.max(since_ms))).sum()
}

/// Returns whether the simulator has really hit the key's shard in the last moments, or its probe is still in flight.
fn had_fault(history: &History<'_>, made: Delivery<'_>) -> bool {
    let (scenario, call) = (history.scenario, made.call);
    // On a connection, a request holds up the later ones until its reply arrives.
    let has_connections = scenario.store == StoreKind::Connections;
    let own = || history.requests.iter().filter(|it| it.process == made.slot.process && it.sent < call.ended);
    let ended_ms =
        |request: &Request| if has_connections { request.arrived.ms } else { request.read.min(request.dropped).ms };
    let is_unknown = scenario.store.has_unknown_shards();
    let is_hit =
        own().filter(|request| scenario.shard(request.key) == scenario.shard(Some(made.slot.key))).any(|request| {
            let memory_ms = if is_unknown { 5_000 } else { 1_000 };
            let is_probe = (request.call != call.id || call.is(&[Verb::CheckMany]) || request.block_ms().is_some())
                && request.dropped.min(request.read) > call.started;
            let is_remembered = || {
                let ended_ms = ended_ms(request);
                ended_ms + memory_ms + frozen_ms(history, made, ended_ms) >= call.started.ms
            };
            is_probe || (request.fault.is_some() && is_remembered())
        });
    // With unknown shards, another key may have taken the probe. But one that keeps failing must not.
    let is_repeated = |probe: &Request| {
        own().any(|earlier| {
            let has_failed =
                matches!(earlier.result, Some(Err(Failure::Error(_)))) && !earlier.is_late && earlier.read < probe.sent;
            let has_recovered = || {
                own().any(|it| {
                    it.is_answered
                        && it.result.as_ref().is_some_and(|it| !matches!(it, Err(Failure::Error(_))))
                        && (earlier.read..probe.sent).contains(&it.read)
                })
            };
            earlier.slot().is_some()
                && earlier.slot() == probe.slot()
                && has_failed
                && probe.sent.ms < earlier.read.ms + 5_000
                && !has_recovered()
        })
    };
    is_hit || (is_unknown && own().any(|probe| ended_ms(probe) + 1_000 >= call.started.ms && !is_repeated(probe)))
}
