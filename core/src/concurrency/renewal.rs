//! Keeping leases from expiring. One call, and so one timer, serves any number of them.

use super::lease::Claim;
use super::{Places, sooner};
use crate::decision::Decision;
use crate::driver::{Call, Step, StoreCheck, Work};
use crate::key::AsKey;
use crate::sync::Lock;
use alloc::collections::BTreeMap;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::mem;
use core::task::Waker;

/// Bounds the work of one poll, and the burst that the store sees.
const MAX_IN_FLIGHT: usize = 512;

/// Returns the time until the next renewal, by whether the store has just counted the lease.
pub(super) fn next_renewal_ms(lease_ms: u64, is_counted: bool) -> u64 {
    lease_ms / if is_counted { 3 } else { 20 }
}

/// The leases that wait for their next renewal.
#[derive(Default)]
pub(super) struct Schedule {
    state: Lock<State>,
    is_for_one_lease: bool,
}

#[derive(Default)]
struct State {
    /// By due time and ID.
    claims: BTreeMap<(u64, u64), Arc<Claim>>,
    /// `None` if no [`Renewer`] runs.
    waker: Option<Waker>,
    /// The renewer polls again by this time, so a lease that is due later need not wake it.
    wakes_ms: u64,
    has_new_lease: bool,
}

impl Schedule {
    pub(super) fn for_one_lease() -> Arc<Schedule> {
        Arc::new(Schedule { is_for_one_lease: true, ..Schedule::default() })
    }

    /// Adds a lease, unless it is scheduled already. Returns a renewer if none runs.
    pub(super) fn start(self: &Arc<Self>, claim: &Arc<Claim>, max_in_flight: usize) -> Option<Call<()>> {
        let places = Some(&claim.places).filter(|places| !places.is_inherited())?;
        let mut own = Some(claim.state.lock()).filter(|own| own.schedule.is_none())?;
        let mut state = self.state.lock();
        (own.schedule, state.has_new_lease) = (Some(Arc::clone(self)), true);
        state.claims.insert((own.due_ms, claim.id), Arc::clone(claim));
        let (is_running, is_early) = (state.waker.is_some(), own.due_ms < state.wakes_ms);
        state.waker.get_or_insert_with(|| Waker::noop().clone());
        drop((state, own));
        if is_early {
            self.wake();
        }
        (!is_running).then(|| {
            #[cfg(feature = "std")]
            places.test_clock().inspect(|clock| clock.add_sleepers(self));
            let (places, schedule) = (Arc::clone(places), Arc::clone(self));
            let (in_flight, max_in_flight) = (Vec::new(), max_in_flight.clamp(1, MAX_IN_FLIGHT));
            Call::running(Renewer { places, schedule, in_flight, max_in_flight, stays_until_ms: 0, has_ended: false })
        })
    }

    pub(super) fn remove(&self, due_ms: u64, id: u64) {
        self.state.lock().claims.remove(&(due_ms, id));
        if self.is_for_one_lease {
            self.wake();
        }
    }

    pub(super) fn is_running(&self) -> bool {
        self.state.lock().waker.is_some()
    }

    fn pop_due(&self, now_ms: u64) -> Option<Arc<Claim>> {
        Some(self.state.lock().claims.first_entry().filter(|first| first.key().0 <= now_ms)?.remove())
    }

    fn wake(&self) {
        let waker = self.state.lock().waker.clone();
        waker.into_iter().for_each(Waker::wake);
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
    in_flight: Vec<Renewal>,
    max_in_flight: usize,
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
        let _replaced = schedule.state.lock().waker.replace(waker.clone());
        let (now_ms, period_ms) = (places.now_ms(), next_renewal_ms(places.lease_ms, true));
        let mut sleep_ms = Some(period_ms);
        let mut is_pending = |renewal: &mut Renewal| {
            let Err(Step::Sleep(wait_ms)) = renewal.poll(waker) else { return false };
            sleep_ms = sooner(sleep_ms, wait_ms);
            true
        };
        in_flight.retain_mut(&mut is_pending);
        for claim in (in_flight.len()..self.max_in_flight).map_while(|_| schedule.pop_due(now_ms)) {
            if let Some(mut renewal) = Renewal::start(claim, now_ms)
                && is_pending(&mut renewal)
            {
                in_flight.push(renewal);
            }
        }

        let steady_ms = places.wide.steady_ms();
        let mut state = schedule.state.lock();
        if mem::take(&mut state.has_new_lease) && !schedule.is_for_one_lease {
            self.stays_until_ms = steady_ms + period_ms;
        }
        if state.claims.is_empty() && in_flight.is_empty() && steady_ms >= self.stays_until_ms {
            (state.waker, self.has_ended) = (None, true);
            return Ok(());
        }
        let next = state.claims.keys().next().filter(|_| in_flight.len() < self.max_in_flight);
        let wait_ms = next.map_or(period_ms, |(due_ms, _)| due_ms.saturating_sub(now_ms));
        state.wakes_ms = now_ms + wait_ms;
        Err(Step::Sleep(if wait_ms == 0 { Some(0) } else { sooner(sleep_ms, places.timer_ms(wait_ms)) }))
    }
}

impl Drop for Renewer {
    fn drop(&mut self) {
        if self.places.is_inherited() {
            mem::forget((mem::take(&mut self.in_flight), Arc::clone(&self.places)));
        } else if !self.has_ended {
            self.in_flight.clear();
            let _waker = self.schedule.state.lock().waker.take();
        }
    }
}

/// One renewal: a check in the wide limiter, then the rollback of the grant that it replaces.
///
/// It is a check because the driver rolls back a late one. A late charge would leak a place.
struct Renewal {
    claim: Arc<Claim>,
    sent_ms: u64,
    check: StoreCheck,
    rollback: Option<Call<()>>,
}

impl Renewal {
    fn start(claim: Arc<Claim>, sent_ms: u64) -> Option<Renewal> {
        let is_valid = claim.is_valid();
        Some(claim.state.lock()).filter(|state| is_valid && state.schedule.is_some())?.is_renewing = true;
        // If it ended at the deadline, a slow store would renew nothing.
        let left_ms = next_renewal_ms(claim.places.lease_ms, true).max(claim.places.wide.settings().deadline_ms);
        let check = claim.places.wide.check_in_store(claim.key.as_key(), true, Some(left_ms));
        Some(Renewal { claim, sent_ms, check, rollback: None })
    }

    fn poll(&mut self, waker: &Waker) -> Result<(), Step<()>> {
        if let Some(rollback) = &mut self.rollback {
            return rollback.poll(waker).answer();
        }
        let (places, key) = (&self.claim.places, self.claim.key.as_key());
        let result = self.check.poll(waker).answer()?.map_err(|failure| places.wide.report_failure(key, &failure));
        let (mut spare, is_valid) = (result.ok().filter(Decision::is_allowed), self.claim.is_valid());
        let from_ms = if spare.is_some() { self.sent_ms } else { places.now_ms() };
        let mut state = self.claim.state.lock();
        state.due_ms = from_ms + next_renewal_ms(places.lease_ms, spare.is_some());
        if spare.is_some() && is_valid && state.schedule.is_some() {
            mem::swap(&mut state.grant, &mut spare);
        }
        drop(state);
        self.rollback.insert(places.roll_back(key, spare)).poll(waker).answer()
    }
}

impl Drop for Renewal {
    fn drop(&mut self) {
        let mut state = self.claim.state.lock();
        state.is_renewing = false;
        if let Some(schedule) = &state.schedule {
            schedule.state.lock().claims.insert((state.due_ms, self.claim.id), Arc::clone(&self.claim));
        }
        let releaser = state.releaser.take();
        drop(state);
        releaser.into_iter().for_each(Waker::wake);
    }
}
