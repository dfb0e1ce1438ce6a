//! Keeping leases from expiring. One call, and so one timer, serves any number of them.

use super::groups::RenewerPoll;
use super::pool::Pool;
use super::renewal::{Renewal, next_renewal_ms};
use super::resend::Resender;
use super::schedule::Schedule;
use super::store::sooner;
use crate::driver::{Call, Sleep, Work};
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::mem;
use core::task::Waker;

/// Bounds the work of one poll, and the burst that the store sees.
const MAX_IN_FLIGHT: usize = 512;
/// The longest time for which a renewer lingers after its leases, and the longest sleep of any renewer.
const MAX_IDLE_MS: u64 = 5_000;
/// How often a renewer looks for room while others fill the cap.
const FULL_POLL_MS: u64 = 20;

pub(super) struct Renewer {
    pool: Arc<Pool>,
    schedule: Arc<Schedule>,
    loop_id: u64,
    in_flight: Vec<Renewal>,
    max_in_flight: usize,
    resender: Resender,
    /// A renewer that lingers does so until this steady time, so that short jobs do not each start a thread or task.
    stays_until_ms: u64,
    has_ended: bool,
}

impl Work<()> for Renewer {
    fn poll(&mut self, waker: &Waker) -> Result<(), Sleep> {
        let store = &self.pool.store;
        if store.is_inherited() {
            return Ok(());
        }
        let poll = RenewerPoll { loop_id: self.loop_id, steady_ms: store.steady_ms() };
        let mut groups = self.schedule.groups.lock();
        let group = groups.of(poll.loop_id);
        // Dropping a waker may run any code, so that waits until the lock is free.
        let _replaced = group.waker.replace(waker.clone());
        group.timer_ms = poll.steady_ms;
        // One renewer resends for all, which keeps the pace of resends.
        let resends = !store.has_timers() && groups.is_first(poll);
        drop(groups);

        let now_ms = store.now_ms();
        let reply_ms = self.renew(poll, now_ms, waker);
        let resend_ms = if resends {
            self.resend(poll, now_ms, waker)
        } else {
            self.resender = Resender::default();
            None
        };
        self.end_or_sleep(poll, now_ms, reply_ms, resend_ms)
    }
}

impl Renewer {
    pub(super) fn start(pool: &Arc<Pool>, schedule: &Arc<Schedule>, loop_id: u64, max_in_flight: usize) -> Call<()> {
        pool.store.wake_on_clock_steps(schedule);
        Call::running(Renewer {
            pool: Arc::clone(pool),
            schedule: Arc::clone(schedule),
            loop_id,
            in_flight: Vec::new(),
            max_in_flight: max_in_flight.clamp(1, MAX_IN_FLIGHT),
            resender: Resender::default(),
            stays_until_ms: 0,
            has_ended: false,
        })
    }

    /// Reads the replies to renewals, and starts those that are due. Returns the time until the first one times out.
    fn renew(&mut self, poll: RenewerPoll, now_ms: u64, waker: &Waker) -> Option<u64> {
        let Renewer { pool, schedule, in_flight, .. } = self;
        let mut sleep_ms = None;
        let mut is_pending = |renewal: &mut Renewal| {
            let Err(Sleep(wait_ms)) = renewal.poll(pool, schedule, waker) else { return false };
            sleep_ms = sooner(sleep_ms, wait_ms);
            true
        };
        in_flight.retain_mut(&mut is_pending);
        for _ in in_flight.len()..self.max_in_flight {
            let due = schedule.groups.lock().pop_due(poll, now_ms, in_flight.len(), self.max_in_flight);
            let Some(claim) = due else { break };
            if let Some(mut renewal) = Renewal::start(pool, claim, now_ms)
                && is_pending(&mut renewal)
            {
                in_flight.push(renewal);
            }
        }
        sleep_ms
    }

    /// Resends releases in the room that renewals leave. Returns when to poll again, or `None` if no release is left.
    fn resend(&mut self, poll: RenewerPoll, now_ms: u64, waker: &Waker) -> Option<u64> {
        let used = self.in_flight.len() + self.schedule.groups.lock().used_by_others(poll, now_ms);
        self.resender.poll(&self.pool.store, &self.schedule, self.max_in_flight.saturating_sub(used), waker)
    }

    /// Ends the renewer if it is idle, and otherwise returns how long to sleep. It holds the lock throughout, so that
    /// a lease that is added concurrently is not missed.
    fn end_or_sleep(
        &mut self,
        poll: RenewerPoll,
        now_ms: u64,
        reply_ms: Option<u64>,
        resend_ms: Option<u64>,
    ) -> Result<(), Sleep> {
        let Renewer { pool, schedule, in_flight, .. } = self;
        let period_ms = next_renewal_ms(pool.store.lease_ms, true);
        let idle_ms = period_ms.min(MAX_IDLE_MS);
        let steady_ms = pool.store.steady_ms();
        let mut groups = schedule.groups.lock();
        let next_ms = groups.next(poll).map(|(due_ms, _)| due_ms);
        let room = self.max_in_flight - in_flight.len();
        let is_full = next_ms.is_some_and(|due_ms| groups.used_by_others(poll, due_ms) >= room);
        let group = groups.of(poll.loop_id);
        group.in_flight = in_flight.len();

        if mem::take(&mut group.has_new_lease) && group.lingers {
            self.stays_until_ms = steady_ms + idle_ms;
        }
        let is_idle = next_ms.is_none() && in_flight.is_empty() && steady_ms >= self.stays_until_ms;
        // A store with timers resends releases in a background task of its own.
        let has_releases = !pool.store.has_timers() && !schedule.releases.is_empty();
        let must_resend = || has_releases && schedule.releases.need_renewer(poll.loop_id, steady_ms);
        if is_idle && !self.resender.has_in_flight() && !must_resend() {
            // The caller still has this waker, so dropping the copy under the lock frees nothing.
            group.waker = None;
            self.has_ended = true;
            drop(groups);
            // Releases of other loops are in flight. If this renewer was the one that resends, another must take over.
            if has_releases {
                schedule.wake();
            }
            return Ok(());
        }

        let wait_ms = match next_ms {
            Some(due_ms) if room > 0 => due_ms.saturating_sub(now_ms),
            _ => period_ms,
        };
        let renewal_ms = match wait_ms {
            0 if is_full => Some(FULL_POLL_MS),
            0 => Some(0),
            _ => pool.store.timer_ms(wait_ms),
        };
        let sleep_ms = sooner(sooner(reply_ms, resend_ms), renewal_ms).unwrap_or(u64::MAX).min(idle_ms);
        group.wakes_ms = now_ms + wait_ms;
        group.timer_ms = steady_ms + sleep_ms;
        Err(Sleep(Some(sleep_ms)))
    }
}

impl Drop for Renewer {
    fn drop(&mut self) {
        if self.pool.store.is_inherited() {
            mem::forget((mem::take(&mut self.in_flight), mem::take(&mut self.resender), Arc::clone(&self.pool)));
        } else if !self.has_ended {
            self.in_flight.clear();
            let _waker = self.schedule.groups.lock().of(self.loop_id).waker.take();
            // The others take over its leases and releases.
            self.schedule.wake();
        }
    }
}
