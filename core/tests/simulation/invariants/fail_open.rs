//! Invariant 2: failing open is narrow.

use super::Violations;
use crate::history::{CallRecord, Delivery, History, NEVER, Request, Stamp};
use crate::scenario::{Part, StoreKind, Verb};
use ratelimit_core::DecidedBy;
use ratelimit_core::driver::{Failure, OnFailure, Operation};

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
            violations.require(
                has_failed(history, call, made.part),
                call,
                "2 fail open: only while the key's server has failed",
            );
            violations.require(had_fault(history, made), call, "2 fail open: a healthy shard is probed at once");
            let is_stuck =
                history.requests_of(call).all(|request| matches!(request.result, Some(Err(Failure::Stuck(_)))));
            let is_file = history.scenario.store == StoreKind::File;
            violations.require(!(is_file && is_stuck), call, "2 fail open: never while the file's lock is stuck");
        }
    }
}

/// Returns whether the simulator has really hit the key's shard in the last moments, or its probe is still in flight.
fn had_fault(history: &History<'_>, made: Delivery<'_>) -> bool {
    let (scenario, call) = (history.scenario, made.call);
    // On a connection, a request holds up the later ones until its reply arrives.
    let has_connections = scenario.store == StoreKind::Connections;
    let own = || history.requests.iter().filter(|it| it.process == made.slot.process && it.sent < call.ended);
    let ended_ms =
        |request: &Request| if has_connections { request.arrived.ms } else { request.read.min(request.dropped).ms };
    let is_unknown = scenario.store == StoreKind::Client;
    let is_hit =
        own().filter(|request| scenario.shard(request.key) == scenario.shard(Some(made.slot.key))).any(|request| {
            let memory_ms = if is_unknown { 5_000 } else { 1_000 };
            let is_probe = (request.call != call.id || call.is(&[Verb::CheckMany]) || request.block_ms().is_some())
                && request.dropped.min(request.read) > call.started;
            is_probe || (request.fault.is_some() && ended_ms(request) + memory_ms >= call.started.ms)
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

/// Returns whether the process had evidence of a failed server at some point of the call.
pub(super) fn has_failed(history: &History<'_>, call: &CallRecord, part: Part) -> bool {
    let (scenario, slot) = (history.scenario, history.slot(part));
    let is_error = |request: &Request| match &request.result {
        Some(Err(Failure::Error(_))) => true,
        Some(Err(failure)) => {
            scenario.store == StoreKind::Function || (scenario.store == StoreKind::File && !failure.is_busy())
        }
        _ => false,
    };
    let is_own = |request: &&Request| request.slot() == Some(slot) && request.read <= call.ended;
    if history.requests_of(call).filter(is_own).any(is_error) {
        return true;
    }
    // The requests that share a circuit breaker with the call.
    let related = history.requests.iter().filter(|request| {
        let is_same_shard = scenario.shard(request.key) == scenario.shard(Some(slot.key));
        let is_clear = matches!(request.operation, Operation::Clear);
        request.process == slot.process
            && match scenario.store {
                StoreKind::Connections => is_same_shard,
                StoreKind::Objects => {
                    request.limit == slot.limit && is_same_shard && (!is_clear || scenario.shards == 1)
                }
                _ => request.limit == slot.limit,
            }
    });
    let related: Vec<_> = related.collect();
    // Connections see a reply when it arrives. Otherwise the driver learns of it when it reads it.
    let has_connections = scenario.store == StoreKind::Connections;
    let seen = |request: &Request| if has_connections { request.arrived } else { request.read };
    let is_sign_of_life = |request: &Request| request.is_answered && (has_connections || !is_error(request));
    let mut moments: Vec<Stamp> = related.iter().map(|request| seen(request)).collect();
    moments.retain(|at| (call.started..call.ended).contains(at));
    moments.push(call.ended);
    moments.into_iter().any(|now| {
        let alive = related.iter().filter(|request| is_sign_of_life(request)).map(|request| seen(request));
        let alive = alive.filter(|at| *at < now).max().unwrap_or(Stamp { ms: 0, order: 0 });
        let mut since: Vec<_> = related.iter().filter(|request| request.sent < now && seen(request) > alive).collect();
        let is_silent = since
            .iter()
            .any(|request| request.sent.ms.max(alive.ms) + scenario.handles[part.handle].options.deadline_ms <= now.ms);
        since.sort_by_key(|request| seen(request));
        // Requests that were in flight together count once. A connection does that by itself.
        let (mut failures, mut last) = (0, None);
        for request in since.iter().filter(|request| is_error(request) && seen(request) < now && seen(request) != NEVER)
        {
            if has_connections || Some(request.sent) > last {
                (failures, last) = (failures + 1, Some(seen(request)));
            }
        }
        // With unknown shards, the failure of other keys proves nothing right after a reply.
        let is_about_key = scenario.store != StoreKind::Client
            || since.iter().any(|request| request.key == Some(slot.key))
            || (since.iter().any(|request| request.key != since[0].key) && now.ms >= alive.ms + 1_000);
        ((is_silent && !scenario.loses_late_replies) || failures >= 5) && is_about_key
    })
}
