//! The leases that wait for their renewal, grouped by the event loop that holds them.
//!
//! Each group has its own renewer, because a Python process can have many event loops, and any of them can end or stop.
//! The renewers share one cap on renewals in flight, and take over the leases of a group whose renewer is gone. Where
//! a thread or the only event loop renews, there is one group.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::task::Waker;

/// A renewer whose timer is this late is on an event loop that is stopped or blocked.
const STALL_MS: u64 = 1_000;

/// The `loop_id` of a renewer that runs on a thread, or on an event loop that lasts as long as the process.
pub(super) const LASTING_LOOP: u64 = 0;

/// `C` is the claim of a lease.
pub(super) struct Groups<C>(Vec<Group<C>>);

pub(super) struct Group<C> {
    loop_id: u64,
    /// By due time and number.
    pub(super) claims: BTreeMap<(u64, u64), C>,
    /// `None` if it has no renewer.
    pub(super) waker: Option<Waker>,
    /// The renewer polls again by this time, so a lease that is due later need not wake it.
    pub(super) wakes_ms: u64,
    /// The steady time of the renewer's timer, or of its poll while that runs.
    pub(super) timer_ms: u64,
    pub(super) in_flight: usize,
    pub(super) has_new_lease: bool,
    /// Whether the renewer stays for a while after its last lease. Otherwise it ends as soon as it can.
    pub(super) lingers: bool,
}

/// A renewer, at the time of its poll.
#[derive(Clone, Copy)]
pub(super) struct RenewerPoll {
    pub(super) loop_id: u64,
    pub(super) steady_ms: u64,
}

impl<C> Group<C> {
    fn new(loop_id: u64) -> Self {
        Group {
            loop_id,
            claims: BTreeMap::new(),
            waker: None,
            wakes_ms: 0,
            timer_ms: 0,
            in_flight: 0,
            has_new_lease: false,
            lingers: false,
        }
    }

    /// Returns whether the group has a renewer, and its event loop has not stopped.
    fn is_working(&self, steady_ms: u64) -> bool {
        self.waker.is_some() && steady_ms < self.timer_ms + STALL_MS
    }

    /// Returns whether another renewer works on this group.
    fn has_other_renewer(&self, poll: RenewerPoll) -> bool {
        self.loop_id != poll.loop_id && self.is_working(poll.steady_ms)
    }

    fn next_due_ms(&self) -> Option<u64> {
        self.claims.keys().next().map(|(due_ms, _)| *due_ms)
    }
}

impl<C> Default for Groups<C> {
    fn default() -> Self {
        Groups(Vec::new())
    }
}

impl<C> Groups<C> {
    /// Returns the group of an event loop. Adding one forgets those that are no longer used.
    pub(super) fn of(&mut self, loop_id: u64) -> &mut Group<C> {
        let index = self.0.iter().position(|group| group.loop_id == loop_id).unwrap_or_else(|| {
            self.0.retain(|group| group.waker.is_some() || !group.claims.is_empty());
            self.0.push(Group::new(loop_id));
            self.0.len() - 1
        });
        &mut self.0[index]
    }

    pub(super) fn wakers(&self) -> impl Iterator<Item = &Waker> {
        self.0.iter().filter_map(|group| group.waker.as_ref())
    }

    /// Returns the wakers of the renewers that have no lease left, and do not linger.
    pub(super) fn ending_wakers(&self) -> impl Iterator<Item = &Waker> {
        self.0.iter().filter(|group| !group.lingers && group.claims.is_empty()).filter_map(|group| group.waker.as_ref())
    }

    pub(super) fn has_working_renewer(&self, steady_ms: u64) -> bool {
        self.0.iter().any(|group| group.is_working(steady_ms))
    }

    /// Returns whether no group before the renewer's own has a working renewer.
    pub(super) fn is_first(&self, poll: RenewerPoll) -> bool {
        !self.0.iter().take_while(|group| group.loop_id != poll.loop_id).any(|group| group.has_other_renewer(poll))
    }

    /// Returns the due time and the event loop of the renewer's next lease.
    pub(super) fn next(&self, poll: RenewerPoll) -> Option<(u64, u64)> {
        let served = self.0.iter().filter(|group| !group.has_other_renewer(poll));
        served.filter_map(|group| Some((group.next_due_ms()?, group.loop_id))).min()
    }

    /// Returns how much of the cap the other renewers use. Each also keeps room for a lease that is due before `due_ms`,
    /// so that a renewer with a backlog does not starve it.
    pub(super) fn used_by_others(&self, poll: RenewerPoll, due_ms: u64) -> usize {
        let others = self.0.iter().filter(|group| group.has_other_renewer(poll));
        others.map(|group| group.in_flight + usize::from(group.next_due_ms().is_some_and(|ms| ms < due_ms))).sum()
    }

    /// Takes the next lease of a renewer that has so many renewals `in_flight`, if it is due and fits under the cap.
    pub(super) fn pop_due(&mut self, poll: RenewerPoll, now_ms: u64, in_flight: usize, cap: usize) -> Option<C> {
        let (due_ms, loop_id) = self.next(poll)?;
        if due_ms > now_ms || in_flight + self.used_by_others(poll, due_ms) >= cap {
            return None;
        }
        self.of(poll.loop_id).in_flight = in_flight + 1;
        self.of(loop_id).claims.pop_first().map(|(_, claim)| claim)
    }
}
