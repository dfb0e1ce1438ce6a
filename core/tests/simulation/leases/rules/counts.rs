//! The store counts each lease and reservation, once, and nothing else.

use crate::leases::process::Process;
use crate::leases::world::World;

impl World {
    /// Counts the leases that the store must know.
    pub(super) fn certain_leases(&self) -> usize {
        let now_ms = self.clock.now_ms();
        let count = |process: &Process| {
            let in_doubt = &process.trouble.in_doubt;
            let decisions = process.holders.iter().map(|(lease, _)| lease.decision());
            decisions.filter(|it| now_ms >= in_doubt.end || (now_ms < in_doubt.start && !it.degraded)).count()
        };
        self.processes.iter().map(count).sum()
    }

    pub(super) fn check_counts(&self, used: usize) {
        let now_ms = self.clock.now_ms();
        if self.is_in_memory() {
            let held = self.processes[0].holders.len() + self.reservations.in_memory(now_ms);
            assert_eq!(used, held, "the count in memory is wrong at {now_ms}");
            return;
        }
        let reserved = self.store.held().filter(|grant| grant.is_reservation).count();
        assert!(used >= self.certain_leases() + reserved, "a live lease is not counted at {now_ms}");
        let with_ids = self.store.held().count();
        assert!(used >= with_ids, "an ID has lost its grant at {now_ms}");

        // An ID explains one grant, also during its renewal and during an outage. `releases.rs` explains the IDs.
        let anonymous = self.processes.iter().filter(|process| !process.has_ids());
        let explained = with_ids + anonymous.map(|process| max_anonymous_grants(process, now_ms)).sum::<usize>();
        let is_calm = now_ms > self.orphans_until_ms && !self.has_unknown_calls;
        assert!(!is_calm || used <= explained, "a place is lost, or a lease counts twice, at {now_ms}");
    }
}

fn max_anonymous_grants(process: &Process, now_ms: u64) -> usize {
    // A grant stays in the line until the first waiter has its reply and is polled.
    let in_line = if now_ms <= process.network.last_response_ms { process.callers.len().saturating_sub(1) } else { 0 };
    process.holders.len() + in_line + process.in_flight()
}
