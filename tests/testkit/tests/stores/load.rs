//! Many calls in flight keep their order.

use crate::for_stores;
use crate::store::{Kind, MINUTE, Store};
use ratelimit_any::Pending;

/// Awaits calls, each in a task of its own.
pub(crate) fn all<T: Send + Unpin + 'static>(calls: impl Iterator<Item = Pending<T>>) -> Vec<T> {
    let runtime = tokio::runtime::Builder::new_current_thread().build().unwrap();
    let tasks: Vec<_> = calls.map(|call| runtime.spawn(call)).collect();
    tasks.into_iter().map(|task| runtime.block_on(task).unwrap()).collect()
}

fn free_permits_do_not_wait_for_each_other(kind: Kind) {
    let store = Store::start_away(kind, 80);
    let handle = store.open("sliding 1000/hour");
    // One after the other they would take 80 s.
    let decisions = all((0..1_001).map(|_| handle.consume("ada", 1, Some(MINUTE / 2))));
    let left: Vec<_> = decisions.iter().flatten().map(|made| made.is_allowed().then_some(made.remaining)).collect();
    assert_eq!(left, (0..1_000).rev().map(Some).chain([None]).collect::<Vec<_>>());
}
for_stores!(free_permits_do_not_wait_for_each_other: redis = "slow, needs redis", cluster, postgres, pgbouncer);

fn many_keys_keep_their_order(kind: Kind) {
    let store = Store::start(kind);
    let decisions = store.open("sliding 100/hour").check_many(&["ada", "bob"].repeat(200), 1).wait().unwrap();
    for (number, decision) in (0..).zip(decisions) {
        assert_eq!((decision.is_allowed(), decision.remaining), (number < 200, 99_u32.saturating_sub(number / 2)));
    }
}
for_stores!(many_keys_keep_their_order);
