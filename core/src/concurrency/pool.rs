//! What a concurrency limit shares with its views under other limits.

use super::ledger::Ledger;
use super::release::Releaser;
use super::schedule::Schedule;
use super::store::Store;
use crate::driver::Throttle;
use alloc::sync::Arc;

pub(super) struct Pool {
    pub(super) store: Arc<Store>,
    /// Unlike the rest, it is also shared with other pools of this process that have the same name and store.
    pub(super) ledger: Arc<Ledger>,
    pub(super) schedule: Arc<Schedule>,
    pub(super) releaser: Releaser,
    pub(super) thread_warnings: Throttle,
}

impl Pool {
    pub(super) fn new(store: Store) -> Pool {
        let store = Arc::new(store);
        let ledger: Arc<Ledger> = store.wide.extension();
        store.wake_on_clock_steps(&ledger);
        let schedule = Arc::default();
        let releaser = Releaser::new(&store, &schedule);
        Pool { store, ledger, schedule, releaser, thread_warnings: Throttle::default() }
    }
}
