//! The swap store's queue of calls, and the scheduling of their rounds.
//!
//! A *round* is one load and at most one swap for all queued calls of a key. Each round occupies one of the store's
//! `max_concurrency` *slots*, and a slot that becomes free goes to the key that has waited longest. A key keeps its slot
//! only to retry a *lost* swap: one that wrote nothing, because the value had changed since the load.
//!
//! A key normally has one round at a time. A round that takes more than half a deadline counts as *stalled*, and the key's
//! next round may then overlap it.

use super::call::{SwapCall, Woken};
use super::race::RACES;
use crate::clock::Clock;
use crate::driver::error::Failure;
use crate::driver::timeout::LATE_MS;
use crate::operation::Reply;
use crate::sync::{AtomicU64, Lock, Ordering};
use alloc::collections::{BTreeMap, VecDeque};
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::task::Waker;
use core::{fmt, mem};

/// A round's calls fail after this many consecutive lost swaps from the same loaded value. Another writer would have
/// changed the value, so the fault is most likely in the user's functions.
const MAX_UNEXPLAINED_LOSSES: u32 = 8;
const UNEXPLAINED: &str = "swap keeps failing although load shows no change: use autocommit, and no read replica";

/// The queue of calls that all limits of one swap store share within a process. It also remembers which tests of `ready`
/// the user's functions have passed.
pub struct SwapQueue {
    state: Lock<State>,
    clock: Clock,
    pub(super) process: u32,
    /// 1 once the user's functions have passed the sequential test in `verify.rs`.
    is_verified: AtomicU64,
    /// How many pairs of concurrent swaps `race.rs` has run without both succeeding. The count spans all calls of `ready`,
    /// because with a slow database one call has time for only some pairs.
    races: AtomicU64,
}

struct State {
    key_queues: BTreeMap<Arc<str>, KeyQueue>,
    /// The keys that wait for a slot, FIFO.
    waiting_keys: VecDeque<Arc<str>>,
    slots: Vec<Slot>,
    max_concurrency: usize,
    /// The number of the newest slot. Numbers are never reused.
    last_slot: u64,
}

/// A key's permission to run a round. At most `max_concurrency` slots exist at a time.
struct Slot {
    number: u64,
    key: Arc<str>,
    /// The time from which another key may take over the slot. A round may never finish, as when an edge worker cancels
    /// the round's I/O at the end of an HTTP request.
    expires_ms: u64,
    /// The calls of the slot's round. Empty until the round starts.
    calls: Vec<Arc<SwapCall>>,
    /// Whether another round of this process has written the key since this round began. If this round then loses its
    /// swap, that is not contention.
    is_overtaken: bool,
}

/// The queued calls of one key.
#[derive(Default)]
struct KeyQueue {
    calls: VecDeque<Arc<SwapCall>>,
    round: RoundState,
    /// The old value that the last lost swap expected, and how many consecutive lost swaps have expected that value.
    losses: Option<(Option<String>, u32)>,
}

/// The state of a key's current or next round.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum RoundState {
    /// The key has no round, except for stalled ones, and is not waiting for a slot.
    #[default]
    None,
    /// The key waits for a slot in `State::waiting_keys`.
    Waiting,
    /// The key has a slot. One of its queued calls starts the round when that call is polled.
    Granted { slot: u64 },
    /// The round is in flight. From `stalls_ms` on it counts as stalled, and no longer holds up queued calls. Overlapping
    /// rounds are safe, because only one swap from the same old value can succeed.
    Running { slot: u64, stalls_ms: u64 },
}

impl RoundState {
    fn has_slot(self, number: u64) -> bool {
        matches!(self, RoundState::Granted { slot } | RoundState::Running { slot, .. } if slot == number)
    }
}

/// The next step for a call's request.
pub(super) enum SwapStep {
    Done(Result<Reply, Failure>),
    /// Run a round for these calls, and pass the slot to [`SwapQueue::end_round`].
    Run {
        slot: u64,
        calls: Vec<Arc<SwapCall>>,
    },
    /// Call [`SwapQueue::next`] again after a wake-up, or after this many milliseconds.
    Wait(u64),
}

/// The outcome of a round.
pub(super) enum RoundEnd {
    /// Each call has its result.
    Applied { results: Vec<Result<Reply, Failure>>, has_swapped: bool },
    /// Nothing was written, because the value was no longer `old`.
    Lost { old: Option<String> },
    /// `load` has failed, so nothing was written.
    NotLoaded(String),
    /// `swap` has failed, or a function has not returned. The swap may still have been applied, so the calls are not retried.
    Failed(String),
}

impl SwapQueue {
    /// The default of `max_concurrency`.
    pub const DEFAULT_MAX_CONCURRENCY: u16 = 8;

    /// Creates the queue of a store that runs up to `max_concurrency` rounds (a load and its swap) at once.
    ///
    /// `clock` must be the clock that measures the calls' deadlines. `process` is the ID of this process: the child of a
    /// fork needs a queue of its own.
    #[must_use]
    pub fn new(max_concurrency: u16, clock: Clock, process: u32) -> Arc<SwapQueue> {
        let state = State {
            key_queues: BTreeMap::new(),
            waiting_keys: VecDeque::new(),
            slots: Vec::new(),
            max_concurrency: max_concurrency.max(1).into(),
            last_slot: 0,
        };
        let is_verified = AtomicU64::default();
        let races = AtomicU64::default();
        Arc::new(SwapQueue { state: Lock::new(state), clock, process, is_verified, races })
    }

    /// Returns whether the queue holds no call, key or slot.
    #[must_use]
    pub fn is_idle(&self) -> bool {
        let state = self.state.lock();
        state.key_queues.is_empty() && state.waiting_keys.is_empty() && state.slots.is_empty()
    }

    pub(super) fn is_verified(&self) -> bool {
        self.is_verified.load(Ordering::Relaxed) != 0
    }

    pub(super) fn set_verified(&self) {
        self.is_verified.store(1, Ordering::Relaxed);
    }

    /// Returns whether `ready` has yet to test concurrent swaps. With a `max_concurrency` of 1 the test is skipped, because
    /// the user's functions may then share one connection.
    pub(super) fn needs_race(&self) -> bool {
        self.races.load(Ordering::Relaxed) < RACES.into() && self.state.lock().max_concurrency > 1
    }

    pub(super) fn count_race(&self) {
        self.races.fetch_add(1, Ordering::Relaxed);
    }

    pub(super) fn forget_races(&self) {
        self.races.store(0, Ordering::Relaxed);
    }

    pub(super) fn add(&self, key: &Arc<str>, call: &Arc<SwapCall>) {
        self.update(key, |state, _, _| {
            call.progress.lock().is_queued = true;
            state.key_queues.entry(Arc::clone(key)).or_default().calls.push_back(Arc::clone(call));
        });
    }

    /// Returns the next step for a call, and registers `waker` if the call has to wait.
    pub(super) fn next(&self, key: &Arc<str>, call: &SwapCall, waker: &Waker) -> SwapStep {
        self.update(key, |state, now_ms, woken| {
            // The call is being polled, so `settle` need not wake it.
            call.progress.lock().waker = None;
            state.settle(key, now_ms, woken);
            let step = state.next(key, call, now_ms);
            if let SwapStep::Wait(_) = step {
                call.progress.lock().waker = Some(waker.clone());
            }
            step
        })
    }

    /// Records that a caller has stopped waiting. A queued check or read is removed. Other calls, such as refunds, stay
    /// queued until their `send_until_ms`.
    pub(super) fn leave(&self, key: &Arc<str>, call: &Arc<SwapCall>) {
        call.progress.lock().has_left = true;
        if call.is_obsolete(self.clock.now_ms()) {
            self.remove(key, call);
        } else {
            // This call may have been woken to start a round. The empty update wakes a waiting caller instead, if any.
            self.update(key, |_, _, _| {});
        }
    }

    /// Removes a call from the queue, and fails it. A call that is in a round is not affected.
    pub(super) fn remove(&self, key: &Arc<str>, call: &Arc<SwapCall>) {
        self.update(key, |state, _, woken| {
            if let Some(key_queue) = state.key_queues.get_mut(key)
                && let Some(index) = key_queue.calls.iter().position(|queued| Arc::ptr_eq(queued, call))
            {
                key_queue.calls.remove(index);
                call.end_unsent(woken);
            }
        });
    }

    /// Completes the calls of a round and frees its slot, or queues the calls again after a lost swap.
    pub(super) fn end_round(&self, key: &Arc<str>, slot: u64, calls: Vec<Arc<SwapCall>>, end: RoundEnd) {
        self.update(key, |state, _, woken| {
            let key_queue = state.key_queues.entry(Arc::clone(key)).or_default();
            let results = match end {
                RoundEnd::Applied { results, has_swapped } => {
                    if has_swapped {
                        for held in state.slots.iter_mut().filter(|held| held.key == *key) {
                            held.is_overtaken = true;
                        }
                    }
                    results
                }
                // A reservation repeats a request only after an `Error`, which may be that of a stale connection.
                RoundEnd::NotLoaded(cause) if !calls.iter().any(|call| call.is_lease()) => {
                    alloc::vec![Err(Failure::Unavailable(cause)); calls.len()]
                }
                RoundEnd::NotLoaded(cause) | RoundEnd::Failed(cause) => {
                    alloc::vec![Err(Failure::Error(cause)); calls.len()]
                }
                RoundEnd::Lost { old } => {
                    if key_queue.count_loss(old) < MAX_UNEXPLAINED_LOSSES {
                        key_queue.requeue(calls);
                        key_queue.report_contention(key, slot, &state.slots);
                        // The key keeps its slot for an immediate retry, unless the round has stalled.
                        if key_queue.round.has_slot(slot) {
                            key_queue.round = RoundState::Granted { slot };
                        } else {
                            state.slots.retain(|held| held.number != slot);
                        }
                        return;
                    }
                    alloc::vec![Err(Failure::Error(UNEXPLAINED.into())); calls.len()]
                }
            };
            for (call, result) in calls.iter().zip(results) {
                call.end(result, woken);
            }
            key_queue.losses = None;
            if key_queue.round.has_slot(slot) {
                key_queue.round = RoundState::None;
            }
            state.slots.retain(|held| held.number != slot);
        });
    }

    /// Runs `change` under the lock, and then assigns the free slots. Calls are woken after the lock is released.
    fn update<T>(&self, key: &Arc<str>, change: impl FnOnce(&mut State, u64, &mut Woken) -> T) -> T {
        let now_ms = self.clock.now_ms();
        let mut woken = Woken::default();
        let mut state = self.state.lock();
        let result = change(&mut state, now_ms, &mut woken);
        state.settle(key, now_ms, &mut woken);
        drop(state);
        woken.wake();
        result
    }
}

impl State {
    fn next(&mut self, key: &Arc<str>, call: &SwapCall, now_ms: u64) -> SwapStep {
        let mut progress = call.progress.lock();
        if let Some(result) = progress.result.take() {
            return SwapStep::Done(result);
        }
        let is_queued = progress.is_queued;
        let has_left = progress.has_left;
        drop(progress);
        // No wait is longer than half a deadline, because the call that is woken to run the next round may never be polled.
        let half_deadline_ms = call.times.deadline_ms.div_ceil(2);
        if !is_queued {
            return SwapStep::Wait(half_deadline_ms);
        }
        let Some(key_queue) = self.key_queues.get_mut(key) else { return SwapStep::Wait(half_deadline_ms) };
        match key_queue.round {
            // If possible, a call whose caller still waits runs the round, because an edge worker cancels I/O at the end of
            // the HTTP request that started it.
            RoundState::Granted { slot } if !has_left || key_queue.first_waiting().is_none() => {
                let stalls_ms = now_ms + half_deadline_ms;
                key_queue.round = RoundState::Running { slot, stalls_ms };
                let calls = Vec::from(mem::take(&mut key_queue.calls));
                if let Some(held) = self.slots.iter_mut().find(|held| held.number == slot) {
                    held.expires_ms = stalls_ms + LATE_MS;
                    held.calls.clone_from(&calls);
                    held.is_overtaken = false;
                }
                for call in &calls {
                    call.progress.lock().is_queued = false;
                }
                SwapStep::Run { slot, calls }
            }
            RoundState::Running { stalls_ms, .. } => SwapStep::Wait(half_deadline_ms.min(stalls_ms - now_ms)),
            RoundState::None | RoundState::Waiting | RoundState::Granted { .. } => SwapStep::Wait(half_deadline_ms),
        }
    }

    /// Updates the round state of `key`, and then assigns free slots to the keys that have waited longest.
    fn settle(&mut self, key: &Arc<str>, now_ms: u64, woken: &mut Woken) {
        self.settle_key(key, now_ms, woken);
        while !self.waiting_keys.is_empty() && self.has_free_slot(now_ms, woken) {
            if let Some(key) = self.waiting_keys.pop_front()
                && let Some(key_queue) = self.key_queues.get_mut(&key)
            {
                self.last_slot += 1;
                key_queue.round = RoundState::Granted { slot: self.last_slot };
                let expires_ms = now_ms + LATE_MS;
                self.slots.push(Slot {
                    number: self.last_slot,
                    key: Arc::clone(&key),
                    expires_ms,
                    calls: Vec::new(),
                    is_overtaken: false,
                });
                self.settle_key(&key, now_ms, woken);
            }
        }
    }

    /// Updates the round state of one key. A stalled round stops holding up the key, a key with a slot wakes a call to run
    /// the round, and a key without a slot starts to wait for one. A key without queued calls is removed, unless its round
    /// is in flight and has not stalled.
    fn settle_key(&mut self, key: &Arc<str>, now_ms: u64, woken: &mut Woken) {
        let Some(key_queue) = self.key_queues.get_mut(key) else { return };
        match key_queue.round {
            RoundState::Running { stalls_ms, .. } if now_ms < stalls_ms => return,
            RoundState::Running { .. } => key_queue.round = RoundState::None,
            RoundState::Granted { slot } => {
                key_queue.drop_obsolete_calls(now_ms, woken);
                match key_queue.first_waiting().or(key_queue.calls.front()) {
                    Some(call) => call.wake(woken),
                    None => self.slots.retain(|held| held.number != slot),
                }
            }
            RoundState::None | RoundState::Waiting => {}
        }
        if key_queue.calls.is_empty() {
            // The search is short: calls expire in FIFO order, so the key is near the front.
            if key_queue.round == RoundState::Waiting
                && let Some(index) = self.waiting_keys.iter().position(|waiting| waiting == key)
            {
                self.waiting_keys.remove(index);
            }
            self.key_queues.remove(key);
        } else if key_queue.round == RoundState::None {
            key_queue.round = RoundState::Waiting;
            self.waiting_keys.push_back(Arc::clone(key));
        }
    }

    /// Returns whether a slot is free. If all are taken, this reclaims one that has expired.
    fn has_free_slot(&mut self, now_ms: u64, woken: &mut Woken) -> bool {
        if self.slots.len() < self.max_concurrency {
            return true;
        }
        let Some(index) = self.slots.iter().position(|slot| slot.expires_ms <= now_ms) else { return false };
        let Slot { number, key, .. } = self.slots.swap_remove(index);
        if let Some(key_queue) = self.key_queues.get_mut(&key)
            && key_queue.round.has_slot(number)
        {
            key_queue.round = RoundState::None;
            self.settle_key(&key, now_ms, woken);
        }
        true
    }
}

impl KeyQueue {
    /// Returns the first queued call whose caller is still waiting.
    fn first_waiting(&self) -> Option<&Arc<SwapCall>> {
        self.calls.iter().find(|call| !call.progress.lock().has_left)
    }

    fn drop_obsolete_calls(&mut self, now_ms: u64, woken: &mut Woken) {
        self.calls.retain(|call| {
            let is_obsolete = call.is_obsolete(now_ms);
            if is_obsolete {
                call.end_unsent(woken);
            }
            !is_obsolete
        });
    }

    /// Records a lost swap that expected the value `old`. Returns how many consecutive lost swaps have expected that value.
    fn count_loss(&mut self, old: Option<String>) -> u32 {
        let count = match self.losses.take() {
            Some((last, count)) if last == old => count + 1,
            _ => 1,
        };
        self.losses = Some((old, count));
        count
    }

    /// Marks all calls of the key as contended, including those in overlapping rounds, after the round in `slot` has lost
    /// its swap. A contended check is denied if it times out.
    ///
    /// A loss to another round of this process marks nothing. Such rounds overlap only because the database is slow, which
    /// must not deny a call.
    fn report_contention(&self, key: &Arc<str>, slot: u64, slots: &[Slot]) {
        if slots.iter().any(|held| held.number == slot && held.is_overtaken) {
            return;
        }
        let running = slots.iter().filter(|held| held.key == *key).flat_map(|held| &held.calls);
        for call in self.calls.iter().chain(running) {
            call.progress.lock().has_lost_swap = true;
        }
    }

    /// Puts the calls of a lost swap before those that have arrived since.
    fn requeue(&mut self, calls: Vec<Arc<SwapCall>>) {
        for call in calls.into_iter().rev() {
            call.progress.lock().is_queued = true;
            self.calls.push_front(call);
        }
    }
}

impl fmt::Debug for SwapQueue {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("SwapQueue")
    }
}
