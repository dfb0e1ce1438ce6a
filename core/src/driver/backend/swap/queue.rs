//! The calls that wait for a round, and whose turn it is.
//!
//! A key has one round at a time, and a round needs one of the store's slots. A slot that becomes free goes to the key
//! that has waited longest. A key keeps its slot only to repeat a lost swap.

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

/// After so many lost swaps without a change of the value, no other process is the reason.
const MAX_UNEXPLAINED_LOSSES: u32 = 8;
const UNEXPLAINED: &str = "swap keeps failing although load shows no change: use autocommit, and no read replica";

/// What the limits of one swap store share in a process.
pub struct SwapQueue {
    state: Lock<State>,
    clock: Clock,
    pub(super) process: u32,
    /// 1 once the functions have passed the sequential steps of `ready`.
    is_verified: AtomicU64,
    /// The number of races without two winners, over all calls of `ready`. With a slow database, one call runs only some.
    races: AtomicU64,
}

struct State {
    lines: BTreeMap<Arc<str>, KeyQueue>,
    /// The keys that wait for a slot, FIFO.
    turns: VecDeque<Arc<str>>,
    slots: Vec<Slot>,
    max_concurrency: usize,
    last_slot: u64,
}

/// The right of a key to run a round.
struct Slot {
    number: u64,
    key: Arc<str>,
    /// A round may never end, as when a worker's request has. Its slot is then reused from this time on.
    expires_ms: u64,
    /// The calls of its round, once that runs.
    calls: Vec<Arc<SwapCall>>,
    /// Whether another round of this process has written the key since this round began. If this round then loses its
    /// swap, that is not contention.
    is_overtaken: bool,
}

/// The queued calls of one key.
#[derive(Default)]
struct KeyQueue {
    calls: VecDeque<Arc<SwapCall>>,
    turn: RoundState,
    /// The value that the last lost swap expected, and how many in a row have expected it.
    losses: Option<(Option<String>, u32)>,
}

#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum RoundState {
    #[default]
    None,
    /// The key is in `turns`.
    Waiting,
    /// The next call that is polled starts a round.
    Granted { slot: u64 },
    /// From `stalls_ms` on, the round no longer holds up queued calls. Rounds that overlap are safe: one loses its swap.
    Running { slot: u64, stalls_ms: u64 },
}

impl RoundState {
    fn has_slot(self, number: u64) -> bool {
        matches!(self, RoundState::Granted { slot } | RoundState::Running { slot, .. } if slot == number)
    }
}

/// What a call has to do.
pub(super) enum SwapStep {
    Done(Result<Reply, Failure>),
    /// Run a round for these calls, and pass the slot to [`SwapQueue::end_round`].
    Run {
        slot: u64,
        calls: Vec<Arc<SwapCall>>,
    },
    /// Ask again when it is woken, or after so many milliseconds.
    Wait(u64),
}

/// How a round has ended.
pub(super) enum RoundEnd {
    /// Each call has its result.
    Applied { results: Vec<Result<Reply, Failure>>, has_swapped: bool },
    /// Nothing was written, because the value was no longer `old`.
    Lost { old: Option<String> },
    /// A function has failed. A swap may still have been applied, so it is never repeated.
    Failed(String),
}

impl SwapQueue {
    /// The default of `max_concurrency`.
    pub const DEFAULT_MAX_CONCURRENCY: u16 = 8;

    /// Creates the queue of a store that runs up to `max_concurrency` rounds at once. `clock` is that of deadlines.
    ///
    /// `process` is the ID of this process. The child of a fork needs a queue of its own.
    #[must_use]
    pub fn new(max_concurrency: u16, clock: Clock, process: u32) -> Arc<SwapQueue> {
        let (lines, turns, slots) = Default::default();
        let state = State { lines, turns, slots, max_concurrency: max_concurrency.max(1).into(), last_slot: 0 };
        let (is_verified, races) = Default::default();
        Arc::new(SwapQueue { state: Lock::new(state), clock, process, is_verified, races })
    }

    /// Returns whether it holds no call, key or slot.
    #[must_use]
    pub fn is_idle(&self) -> bool {
        let state = self.state.lock();
        state.lines.is_empty() && state.turns.is_empty() && state.slots.is_empty()
    }

    pub(super) fn is_verified(&self) -> bool {
        self.is_verified.load(Ordering::Relaxed) != 0
    }

    pub(super) fn set_verified(&self) {
        self.is_verified.store(1, Ordering::Relaxed);
    }

    /// With a `max_concurrency` of 1 the functions may share one connection, so their calls must not overlap.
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
            state.lines.entry(Arc::clone(key)).or_default().calls.push_back(Arc::clone(call));
        });
    }

    /// Returns what a call has to do next.
    pub(super) fn next(&self, key: &Arc<str>, call: &SwapCall, waker: &Waker) -> SwapStep {
        self.update(key, |state, now_ms, woken| {
            // It is being polled, so it needs no wake-up.
            call.progress.lock().waker = None;
            state.settle(key, now_ms, woken);
            let next = state.next(key, call, now_ms);
            if let SwapStep::Wait(_) = next {
                call.progress.lock().waker = Some(waker.clone());
            }
            next
        })
    }

    /// Records that a caller has stopped waiting. Its call is dropped, unless it is a write or is in a round.
    pub(super) fn leave(&self, key: &Arc<str>, call: &Arc<SwapCall>) {
        call.progress.lock().has_left = true;
        if call.is_obsolete(self.clock.now_ms()) {
            self.remove(key, call);
        } else {
            // It may have been woken to start a round.
            self.update(key, |_, _, _| {});
        }
    }

    /// Ends a call, unless it is in a round.
    pub(super) fn remove(&self, key: &Arc<str>, call: &Arc<SwapCall>) {
        self.update(key, |state, _, woken| {
            if let Some(line) = state.lines.get_mut(key)
                && let Some(index) = line.calls.iter().position(|queued| Arc::ptr_eq(queued, call))
            {
                line.calls.remove(index);
                call.end_unsent(woken);
            }
        });
    }

    /// Answers the calls of a round, or queues them again after a lost swap.
    pub(super) fn end_round(&self, key: &Arc<str>, slot: u64, calls: Vec<Arc<SwapCall>>, end: RoundEnd) {
        self.update(key, |state, _, woken| {
            let line = state.lines.entry(Arc::clone(key)).or_default();
            let results = match end {
                RoundEnd::Applied { results, has_swapped } => {
                    for held in state.slots.iter_mut().filter(|held| has_swapped && held.key == *key) {
                        held.is_overtaken = true;
                    }
                    results
                }
                RoundEnd::Failed(cause) => alloc::vec![Err(Failure::Error(cause)); calls.len()],
                RoundEnd::Lost { old } => {
                    if line.count_loss(old) < MAX_UNEXPLAINED_LOSSES {
                        line.requeue(calls);
                        line.report_contention(key, slot, &state.slots);
                        // The key keeps its slot, so the calls are repeated at once.
                        if line.turn.has_slot(slot) {
                            line.turn = RoundState::Granted { slot };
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
            line.losses = None;
            if line.turn.has_slot(slot) {
                line.turn = RoundState::None;
            }
            state.slots.retain(|held| held.number != slot);
        });
    }

    /// Changes the state of a key, and hands out the slots that are free then.
    fn update<T>(&self, key: &Arc<str>, change: impl FnOnce(&mut State, u64, &mut Woken) -> T) -> T {
        let (now_ms, mut woken) = (self.clock.now_ms(), Woken::default());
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
        let (is_queued, has_left) = (progress.is_queued, progress.has_left);
        drop(progress);
        // Every wait ends by then, because the call that is woken for the key's next round may never be polled.
        let half_deadline_ms = call.times.deadline_ms.div_ceil(2);
        let Some(line) = self.lines.get_mut(key).filter(|_| is_queued) else { return SwapStep::Wait(half_deadline_ms) };
        match line.turn {
            // A worker's I/O ends with its request, so a call that still waits is preferred.
            RoundState::Granted { slot } if !has_left || line.first_waiting().is_none() => {
                let stalls_ms = now_ms + half_deadline_ms;
                line.turn = RoundState::Running { slot, stalls_ms };
                let calls = Vec::from(mem::take(&mut line.calls));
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

    /// Brings a key's turn up to date, and then those of the keys that get a slot.
    fn settle(&mut self, key: &Arc<str>, now_ms: u64, woken: &mut Woken) {
        self.settle_line(key, now_ms, woken);
        while !self.turns.is_empty() && self.has_free_slot(now_ms, woken) {
            if let Some(key) = self.turns.pop_front()
                && let Some(line) = self.lines.get_mut(&key)
            {
                self.last_slot += 1;
                line.turn = RoundState::Granted { slot: self.last_slot };
                let expires_ms = now_ms + LATE_MS;
                self.slots.push(Slot {
                    number: self.last_slot,
                    key: Arc::clone(&key),
                    expires_ms,
                    calls: Vec::new(),
                    is_overtaken: false,
                });
                self.settle_line(&key, now_ms, woken);
            }
        }
    }

    fn settle_line(&mut self, key: &Arc<str>, now_ms: u64, woken: &mut Woken) {
        let Some(line) = self.lines.get_mut(key) else { return };
        match line.turn {
            RoundState::Running { stalls_ms, .. } if now_ms < stalls_ms => return,
            RoundState::Running { .. } => line.turn = RoundState::None,
            RoundState::Granted { slot } => {
                line.drop_obsolete_calls(now_ms, woken);
                match line.first_waiting().or(line.calls.front()) {
                    Some(call) => call.wake(woken),
                    None => self.slots.retain(|held| held.number != slot),
                }
            }
            RoundState::None | RoundState::Waiting => {}
        }
        if line.calls.is_empty() {
            // Calls expire in order, so the key is near the front.
            if line.turn == RoundState::Waiting
                && let Some(index) = self.turns.iter().position(|waiting| waiting == key)
            {
                self.turns.remove(index);
            }
            self.lines.remove(key);
        } else if line.turn == RoundState::None {
            line.turn = RoundState::Waiting;
            self.turns.push_back(Arc::clone(key));
        }
    }

    /// Takes back a slot that has expired, if none is free.
    fn has_free_slot(&mut self, now_ms: u64, woken: &mut Woken) -> bool {
        if self.slots.len() < self.max_concurrency {
            return true;
        }
        let Some(index) = self.slots.iter().position(|slot| slot.expires_ms <= now_ms) else { return false };
        let Slot { number, key, .. } = self.slots.swap_remove(index);
        if let Some(line) = self.lines.get_mut(&key).filter(|line| line.turn.has_slot(number)) {
            line.turn = RoundState::None;
            self.settle_line(&key, now_ms, woken);
        }
        true
    }
}

impl KeyQueue {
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

    /// Returns how many swaps in a row have expected the value `old`, and were lost.
    fn count_loss(&mut self, old: Option<String>) -> u32 {
        let count = match self.losses.take() {
            Some((last, count)) if last == old => count + 1,
            _ => 1,
        };
        self.losses = Some((old, count));
        count
    }

    /// Tells all calls of the key, also those of overlapping rounds, that the round in `slot` has lost its swap.
    ///
    /// A slow database makes rounds overlap. Losing to one of them is no contention, and must not deny a call.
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
