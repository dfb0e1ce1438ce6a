//! Replays the model's cases of leases with IDs against a backend. The tests of PostgreSQL use this file too.

use ratelimit_core::concurrency::wide_policy;
use ratelimit_core::driver::{Backend, LeaseAction, LeaseId, Operation, Query, Reply, Times};
use ratelimit_core::{AsKey, Decision, KeyRef, Kind, Policy};
use ratelimit_testkit::leases::{Command, LeaseCase, LeaseStep, cases, random_cases};
use ratelimit_testkit::{self as testkit, seed};
use std::time::Duration;

/// Starts a query at once, and panics if it fails.
pub(crate) fn send(
    backend: &dyn Backend,
    query: Query<KeyRef<'_>>,
    at_ms: Option<u64>,
) -> impl Future<Output = Reply> + use<> {
    let sent = backend.send(query, Times { at_ms, deadline_ms: 60_000, send_until_ms: u64::MAX });
    async { sent.into_task().await.unwrap() }
}

/// Returns a query for the key "ada", and the ID that repeats one byte.
pub(crate) fn lease(action: LeaseAction, byte: u8) -> Query<KeyRef<'static>> {
    Query::Lease { key: "ada".as_key(), id: LeaseId([byte; 12]), action }
}

/// Returns the committed cases, and a random one of each kind.
pub(crate) fn all_cases() -> Vec<LeaseCase> {
    let mut all = cases().unwrap();
    assert!(!all.is_empty());
    all.extend(random_cases(seed(), 3).unwrap());
    all
}

/// Runs a case on the key "ada", which it resets first.
pub(crate) async fn replay<B: AsRef<dyn Backend>>(case: &LeaseCase, open: impl Fn(&str) -> B) {
    let (backend, key) = (open(&wide_policy(case.lease_ms).unwrap().to_string()), "ada".as_key());
    let wide = backend.as_ref();
    assert!(wide.profile().has_lease_ids);
    let view = |limit| wide.with_policies(&[Policy::sliding_window(limit, Duration::from_millis(case.lease_ms))]);
    send(wide, Query::Apply(Operation::Reset(key)), None).await;
    for (index, &LeaseStep { now_ms, command }) in case.steps.iter().enumerate() {
        let place = format!("{}, step {index}: {}", case.name, case.why);
        let run = |backend: &dyn Backend, query| send(backend, query, Some(now_ms));
        let lease = |id, action| Query::Lease { key, id: LeaseId(id), action };
        match command {
            Command::Put { id, limit, expect } => {
                let reply = run(&*view(limit).unwrap(), lease(id.0, LeaseAction::Put)).await;
                assert_eq!(fields(reply), expect, "{place}");
            }
            Command::Drop { id, expect } => {
                assert_eq!(run(wide, lease(id.0, LeaseAction::Drop)).await, Reply::Count(expect), "{place}");
            }
            Command::Bury { id, expect } => {
                assert_eq!(run(wide, lease(id.0, LeaseAction::Bury)).await, Reply::Count(expect), "{place}");
            }
            Command::Check { limit, expect } => {
                let check = Query::Apply(Operation::Decide { key, cost: 1, take: true });
                assert_eq!(fields(run(&*view(limit).unwrap(), check).await), expect, "{place}");
            }
            Command::Release { at_ms, expect } => {
                let mut decision = Decision::default();
                (decision.kind, decision.cost, decision.at_ms) = (Kind::Allowed, 1, at_ms);
                let release = Query::Apply(Operation::Release { key, decision });
                assert_eq!(run(wide, release).await, Reply::Count(expect), "{place}");
            }
            Command::Block { for_ms, expect } => {
                assert_eq!(fields(run(wide, Query::Apply(Operation::Block { key, for_ms })).await), expect, "{place}");
            }
            Command::Reset => drop(run(wide, Query::Apply(Operation::Reset(key))).await),
            Command::Clear => drop(run(wide, Query::Apply(Operation::Clear)).await),
        }
    }
}

fn fields(reply: Reply) -> testkit::Decision {
    let decision = reply.decision();
    assert!(matches!(reply, Reply::Decision(_)) && matches!(decision.kind, Kind::Allowed | Kind::Denied), "{reply:?}");
    testkit::Decision {
        kind: if decision.is_allowed() { testkit::Kind::Allowed } else { testkit::Kind::Denied },
        policy: decision.policy.into(),
        limit: decision.limit.into(),
        remaining: decision.remaining.into(),
        cost: decision.cost.into(),
        reset_after_ms: decision.reset_after_ms,
        retry_after_ms: decision.retry_after_ms,
        at_ms: decision.at_ms,
        blocked: decision.blocked,
    }
}
