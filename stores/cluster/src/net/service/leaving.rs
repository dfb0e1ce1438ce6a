//! Ends a process's membership. Several callers may ask for that, such as two shutdown hooks.

use super::Service;
use crate::net::connection::lock;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::timeout;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Stage {
    Running,
    Leaving,
    /// The port and all connections are closed.
    Stopped,
}

impl Service {
    /// Hands the counters to a peer, then stops all connections and tasks. Returns whether no counters were lost.
    ///
    /// A later call only waits for the first, so its deadline cannot cut the handover short. Spawn the future: the
    /// first call must not be cancelled.
    pub(crate) async fn leave(self: Arc<Self>, deadline: Duration) -> bool {
        if self.begin_leaving() {
            self.hand_over(deadline).await;
            self.stop().await;
        } else {
            self.wait_until_stopped(deadline).await;
        }
        *self.hub.left.borrow() == Some(true)
    }

    /// Returns false if another call has begun.
    fn begin_leaving(&self) -> bool {
        self.stage.send_if_modified(|stage| {
            let is_first = *stage == Stage::Running;
            if is_first {
                *stage = Stage::Leaving;
            }
            is_first
        })
    }

    async fn hand_over(&self, deadline: Duration) {
        let mut left = self.hub.left.subscribe();
        self.hub.leave();
        let _ = timeout(deadline, left.wait_for(Option::is_some)).await;
        if self.hub.end_leaving(false) {
            self.log_unconfirmed(deadline);
        }
    }

    async fn wait_until_stopped(&self, deadline: Duration) {
        let mut stage = self.stage.subscribe();
        let _ = timeout(deadline, stage.wait_for(|stage| *stage == Stage::Stopped)).await;
        // This caller may end the process before the first one can log its failure.
        if self.hub.left.borrow().is_none() {
            self.log_unconfirmed(deadline);
        }
    }

    fn log_unconfirmed(&self, deadline: Duration) {
        self.log(&format!(
            "no other process confirmed the counts of this one within {} ms; its permits can be granted again",
            deadline.as_millis()
        ));
    }

    async fn stop(&self) {
        // The port is free before the others notice that this process is gone.
        self.closed.send_replace(true);
        self.closed.closed().await;
        self.hub.close();
        lock(&self.tasks).abort_all();
        self.stage.send_replace(Stage::Stopped);
    }
}
