//! Keeping leases from expiring. One call, and so one timer, serves any number of them.

use super::Places;
use super::grants::{Grants, Receipt};
use super::groups::{Groups, Turn};
use super::lease::Claim;
use super::resend::{Releases, Resender};
use super::time::sooner;
use crate::decision::Decision;
use crate::driver::{Call, Reply, Step, StoreRequest, Work};
use crate::key::AsKey;
use crate::sync::Lock;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::mem;
use core::task::Waker;

/// Bounds the work of one poll, and the burst that the store sees.
const MAX_IN_FLIGHT: usize = 512;
/// The longest time for which a renewer outlasts its leases.
const MAX_IDLE_MS: u64 = 5_000;
/// The longest time for which a store that works again misses a lease.
const MAX_UNCOUNTED_MS: u64 = 3_000;
/// The same for a store that is overloaded.
const MAX_YIELD_MS: u64 = 5_000;
/// How often a renewer looks for room while others fill the cap.
const FULL_POLL_MS: u64 = 20;

/// Returns the time until the next renewal, by whether the store has just counted the lease.
pub(super) fn next_renewal_ms(lease_ms: u64, is_counted: bool) -> u64 {
    if is_counted { lease_ms / 3 } else { (lease_ms / 20).min(MAX_UNCOUNTED_MS) }
}

/// The leases that wait for their next renewal, and their releases that wait for the store.
#[derive(Default)]
pub(super) struct Schedule {
    groups: Lock<Groups>,
    pub(super) is_for_one_lease: bool,
    pub(super) releases: Arc<Releases>,
}

impl Schedule {
    pub(super) fn for_one_lease() -> Arc<Schedule> {
        Arc::new(Schedule { is_for_one_lease: true, ..Schedule::default() })
    }

    /// Adds a lease, unless it is scheduled already. Returns a renewer if its event loop has none.
    pub(super) fn start(self: &Arc<Self>, claim: &Arc<Claim>, loop_id: u64, max_in_flight: usize) -> Option<Call<()>> {
        let places = Some(&claim.places).filter(|places| !places.is_inherited())?;
        let steady_ms = places.steady_ms();
        let mut own = Some(claim.state.lock()).filter(|own| own.schedule.is_none())?;
        own.schedule = Some(Arc::clone(self));
        own.loop_id = loop_id;
        let mut groups = self.groups.lock();
        let group = groups.of(loop_id);
        group.has_new_lease = true;
        group.claims.insert((own.due_ms, claim.number), Arc::clone(claim));
        let (is_running, is_early) = (group.waker.is_some(), own.due_ms < group.wakes_ms);
        if !is_running {
            group.waker = Some(Waker::noop().clone());
            group.timer_ms = steady_ms;
            group.in_flight = 0;
        }
        drop((groups, own));
        if is_early {
            self.wake();
        }
        (!is_running).then(|| {
            places.wake_on_clock_steps(self);
            Call::running(Renewer {
                places: Arc::clone(places),
                schedule: Arc::clone(self),
                loop_id,
                in_flight: Vec::new(),
                max_in_flight: max_in_flight.clamp(1, MAX_IN_FLIGHT),
                resender: Resender::default(),
                stays_until_ms: 0,
                has_ended: false,
            })
        })
    }

    pub(super) fn remove(&self, loop_id: u64, due_ms: u64, number: u64) {
        self.groups.lock().of(loop_id).claims.remove(&(due_ms, number));
        self.wake_if_for_one_lease();
    }

    /// Lets the renewer of a request end as soon as it has nothing left to do.
    pub(super) fn wake_if_for_one_lease(&self) {
        if self.is_for_one_lease {
            self.wake();
        }
    }

    pub(super) fn is_running(&self) -> bool {
        self.groups.lock().wakers().next().is_some()
    }

    pub(super) fn wake(&self) {
        let wakers: Vec<_> = self.groups.lock().wakers().cloned().collect();
        for waker in wakers {
            waker.wake();
        }
    }
}

#[cfg(feature = "std")]
impl crate::sync::Sleepers for Schedule {
    fn wake_until(&self, _: u64) {
        self.wake();
    }
}

struct Renewer {
    places: Arc<Places>,
    schedule: Arc<Schedule>,
    loop_id: u64,
    in_flight: Vec<Renewal>,
    max_in_flight: usize,
    resender: Resender,
    /// It outlasts its leases until this steady time, so that short jobs do not each start a task.
    stays_until_ms: u64,
    has_ended: bool,
}

impl Work<()> for Renewer {
    fn poll(&mut self, waker: &Waker) -> Result<(), Step<()>> {
        let Renewer { places, schedule, in_flight, .. } = self;
        if places.is_inherited() {
            return Ok(());
        }
        let turn = Turn { loop_id: self.loop_id, steady_ms: places.steady_ms() };
        let mut groups = schedule.groups.lock();
        let group = groups.of(turn.loop_id);
        let _replaced = group.waker.replace(waker.clone());
        group.timer_ms = turn.steady_ms;
        // One renewer resends for all, which keeps the pace of resends.
        let resends = !places.has_store_timers() && groups.is_first(turn);
        drop(groups);

        let (now_ms, period_ms) = (places.now_ms(), next_renewal_ms(places.lease_ms, true));
        let mut sleep_ms = Some(period_ms.min(MAX_IDLE_MS));
        let mut is_pending = |renewal: &mut Renewal| {
            let Err(Step::Sleep(wait_ms)) = renewal.poll(schedule, waker) else { return false };
            sleep_ms = sooner(sleep_ms, wait_ms);
            true
        };
        in_flight.retain_mut(&mut is_pending);
        for _ in in_flight.len()..self.max_in_flight {
            let due = schedule.groups.lock().pop_due(turn, now_ms, in_flight.len(), self.max_in_flight);
            let Some(claim) = due else { break };
            if claim.yields_to_checks(now_ms) {
                claim.state.lock().due_ms = now_ms + next_renewal_ms(places.lease_ms, false);
                claim.reschedule();
            } else if let Some(mut renewal) = Renewal::start(claim, now_ms)
                && is_pending(&mut renewal)
            {
                in_flight.push(renewal);
            }
        }

        let resend_ms = if resends {
            let used = in_flight.len() + schedule.groups.lock().used_by_others(turn, now_ms);
            self.resender.poll(places, schedule, self.max_in_flight.saturating_sub(used), waker)
        } else {
            self.resender = Resender::default();
            None
        };

        let steady_ms = places.steady_ms();
        let mut groups = schedule.groups.lock();
        let next_ms = groups.next(turn).map(|(due_ms, _)| due_ms);
        let room = self.max_in_flight - in_flight.len();
        let is_full = next_ms.is_some_and(|due_ms| groups.used_by_others(turn, due_ms) >= room);
        let group = groups.of(turn.loop_id);
        group.in_flight = in_flight.len();
        if mem::take(&mut group.has_new_lease) && !schedule.is_for_one_lease {
            self.stays_until_ms = steady_ms + period_ms.min(MAX_IDLE_MS);
        }
        let has_releases = !places.has_store_timers() && !schedule.releases.is_empty();
        let is_idle = next_ms.is_none() && in_flight.is_empty() && !has_releases && resend_ms.is_none();
        if is_idle && steady_ms >= self.stays_until_ms {
            (group.waker, self.has_ended) = (None, true);
            return Ok(());
        }
        let wait_ms = match next_ms {
            Some(due_ms) if room > 0 => due_ms.saturating_sub(now_ms),
            _ => period_ms,
        };
        let renewal_ms = match wait_ms {
            0 if is_full => Some(FULL_POLL_MS),
            0 => Some(0),
            _ => places.timer_ms(wait_ms),
        };
        let sleep_ms = sooner(sooner(sleep_ms, resend_ms), renewal_ms);
        group.wakes_ms = now_ms + wait_ms;
        group.timer_ms = steady_ms + sleep_ms.unwrap_or(0);
        Err(Step::Sleep(sleep_ms))
    }
}

impl Drop for Renewer {
    fn drop(&mut self) {
        if self.places.is_inherited() {
            mem::forget((mem::take(&mut self.in_flight), mem::take(&mut self.resender), Arc::clone(&self.places)));
        } else if !self.has_ended {
            self.in_flight.clear();
            let _waker = self.schedule.groups.lock().of(self.loop_id).waker.take();
            // The others take over its leases and releases.
            self.schedule.wake();
        }
    }
}

/// One renewal: a put in the wide limiter, where a lease that the store has lost also fits above the limit.
struct Renewal {
    claim: Arc<Claim>,
    sent_ms: u64,
    put: StoreRequest,
}

impl Renewal {
    fn start(claim: Arc<Claim>, sent_ms: u64) -> Option<Renewal> {
        if !claim.is_valid() {
            return None;
        }
        let query = claim.state.lock().receipt.as_mut()?.begin_put(claim.key.as_key());
        let wide = &claim.places.wide;
        // If it ended at the deadline, a slow store would renew nothing.
        let left_ms = next_renewal_ms(claim.places.lease_ms, true).max(wide.settings().deadline_ms);
        let put = wide.ask_store(query, wide.check_timeout_ms(Some(left_ms)));
        Some(Renewal { claim, sent_ms, put })
    }

    fn poll(&mut self, schedule: &Arc<Schedule>, waker: &Waker) -> Result<(), Step<()>> {
        let (places, key) = (&self.claim.places, self.claim.key.as_key());
        let result = self.put.poll(waker)?;
        if let Err(failure) = &result {
            places.wide.report_failed_check(key, failure, places.wide.fallback_for(failure).effect());
        } else {
            places.ledger.outage.end();
        }
        let has_ended = result.is_ok() || !self.put.may_have_run();
        let grant = result.ok().map(Reply::decision).filter(Decision::is_allowed);
        // The store has counted the lease from some time after the sending.
        let from_ms = if grant.is_some() { self.sent_ms } else { places.now_ms() };
        let is_valid = self.claim.is_valid();

        let mut state = self.claim.state.lock();
        state.due_ms = from_ms + next_renewal_ms(places.lease_ms, grant.is_some());
        let unused = match &mut state.receipt {
            Some(receipt @ Receipt::WithId { .. }) if !is_valid => Some(*receipt),
            Some(receipt) if is_valid && has_ended => receipt.end_put(grant),
            // The lease has ended meanwhile. If it had an ID, its release has left a tombstone.
            _ => (places.grants != Grants::WithIds).then_some(Receipt::Anonymous(grant)),
        };
        drop(state);
        if let Some(unused) = unused {
            drop(places.release(key, unused, Some(schedule)));
        }
        Ok(())
    }
}

impl Drop for Renewal {
    fn drop(&mut self) {
        self.claim.reschedule();
    }
}

impl Claim {
    /// Returns whether a lease that the fallback has granted stays unknown to an overloaded store for now.
    /// Otherwise a short job that was shed would cost the store as much as any other.
    fn yields_to_checks(&self, now_ms: u64) -> bool {
        let is_early = now_ms < self.acquired_ms + next_renewal_ms(self.places.lease_ms, true).min(MAX_YIELD_MS);
        is_early && self.places.wide.is_shedding(self.key.as_key())
    }

    /// Puts it back into its schedule, unless it has been released.
    fn reschedule(self: &Arc<Self>) {
        let state = self.state.lock();
        if let Some(schedule) = &state.schedule {
            schedule.groups.lock().of(state.loop_id).claims.insert((state.due_ms, self.number), Arc::clone(self));
        }
    }
}
