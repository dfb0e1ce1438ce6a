//! What a process knows about the keys that its store denies: the last denial, and blocks.
//!
//! A key under attack costs no round trip for each call, and stays denied in the fallback. The cache only repeats what
//! the store would answer if no other process had acted. Replies can be read in any order, so each request has a
//! [`Ticket`], and what it shows counts only if nothing that could outdate it happened while it was in flight.

mod denial;
mod filter;
mod observation;
mod table;
mod ticket;
mod unconfirmed;

pub(crate) use ticket::Ticket;

use crate::decision::Decision;
use crate::error::MAX_WINDOW_MS;
use crate::hash::Seed;
use crate::key::{KeyRef, OwnedKey};
use crate::operation::{Operation, Reply};
use crate::quota::Limits;
use crate::sync::{AtomicU64, Lock, Ordering};
use alloc::sync::Arc;
use denial::StoreClock;
use filter::Filter;
use observation::Observation;
use table::{Entry, Id, StartedLockout, Table};
use unconfirmed::UnconfirmedBlocks;

/// More denials than this are not cached.
const MAX_DENIALS: usize = 10_000;
/// The most blocks that are cached, and the most that are resent.
pub(crate) const MAX_BLOCKS: usize = 10_000;
/// How often expired entries are removed, and how old a denial has to be to give way to a new one.
const SWEEP_MS: u64 = 1_000;

#[derive(Default)]
pub(crate) struct DenyCache {
    seed: Seed,
    state: Lock<State>,
    /// The keys with a block, for a store on this machine.
    blocked_keys: Filter,
    /// 1 while a block is unconfirmed. It is read without the lock.
    has_unconfirmed: AtomicU64,
}

#[derive(Default)]
struct State {
    table: Table,
    unconfirmed: UnconfirmedBlocks,
    /// A logical clock. It ticks when a request starts and when its result is observed.
    sequence: u64,
    clock: StoreClock,
    sweep_at_ms: u64,
}

impl State {
    fn begin_clear(&mut self) {
        self.unconfirmed.retain(|_| false);
        self.table.update_all(|entry| entry.begin_reset(self.sequence));
    }
}

/// What a result means for the blocks in the fallback.
pub(crate) enum BlockChange {
    None,
    /// The store has not confirmed a block, which has `for_ms` left.
    Missed {
        for_ms: u64,
        will_resend: bool,
    },
    /// The store has reported a blocked key as unblocked.
    Lifted,
}

impl DenyCache {
    /// Returns a cached denial that is younger than `max_age_ms`, or else tracks the request until its
    /// [`release`](DenyCache::release). A check that `locks_out` has to ask the store, unless its key is blocked.
    pub(crate) fn lookup(
        &self,
        ticket: &mut Ticket,
        operation: Operation<KeyRef<'_>>,
        max_age_ms: Option<u64>,
        locks_out: bool,
    ) -> Option<Decision> {
        self.update(|state| {
            if let (Operation::Decide { cost, take: true, .. }, Some(max_age_ms)) = (operation, max_age_ms) {
                let denial = ticket.id.and_then(|id| state.table.get(&id)?.denial.as_ref());
                let cached = denial.and_then(|denial| denial.repeat(ticket.limits, cost, max_age_ms, ticket.sent_ms));
                if let Some(cached) = cached.filter(|cached| cached.blocked || !locks_out) {
                    return Some(cached);
                }
                ticket.caches_denial = true;
            }
            ticket.is_tracked = true;
            self.begin(state, ticket, operation);
            None
        })
    }

    /// Starts a request to a store on this machine. It is not tracked, so a check adds nothing to the cache.
    pub(crate) fn lookup_blocks(&self, ticket: &mut Ticket, operation: Operation<KeyRef<'_>>) {
        self.update(|state| self.begin(state, ticket, operation));
    }

    /// Returns false if an operation certainly involves no block. It takes no lock.
    #[inline]
    pub(crate) fn concerns_blocks(&self, operation: Operation<KeyRef<'_>>) -> bool {
        let may_be_blocked = |key: &KeyRef<'_>| self.blocked_keys.may_contain(Id::new(*key, &self.seed).hash);
        matches!(operation, Operation::Block { .. })
            || (self.blocked_keys.is_used() && operation.key().is_none_or(may_be_blocked))
    }

    /// Records the reply to a request, or `None` if it has failed. A late reply can follow a failure.
    pub(crate) fn observe(
        &self,
        ticket: &Ticket,
        operation: Operation<KeyRef<'_>>,
        reply: Option<&Reply>,
        now_ms: u64,
    ) -> BlockChange {
        // A reply with usage has no time, so it does not tell when a block ends.
        let reply = reply.filter(|reply| !(ticket.is_usage && reply.decision().blocked));
        self.update(|state| {
            state.sequence += 1;
            if let (Some(Reply::Decision(decision)), false) = (reply, ticket.is_usage) {
                state.clock.observe(decision, ticket.sent_ms, now_ms);
            }
            let (sequence, clock) = (state.sequence, state.clock);
            let Some(id) = ticket.id else {
                if let Operation::Clear = operation {
                    state.table.update_all(|entry| entry.end_reset(ticket.number, sequence));
                }
                return BlockChange::None;
            };
            let (has_room_for_denial, has_room_for_block) =
                (state.table.denials < MAX_DENIALS, state.table.blocks < MAX_BLOCKS);
            let change = state.table.update(&id, |entry| {
                let seen = Observation { ticket, operation, reply, sequence, now_ms, clock };
                seen.update_denial(entry, has_room_for_denial);
                seen.update_blocks(entry, has_room_for_block, &mut state.unconfirmed)
            });
            if !ticket.is_tracked && state.table.get(&id).is_some_and(Entry::has_block) {
                self.blocked_keys.insert(id.hash);
            }
            change
        })
    }

    /// Ends the tracking of a request.
    pub(crate) fn release(&self, ticket: &Ticket) {
        if let Some(id) = &ticket.id {
            self.state.lock().table.update(id, |entry| entry.requests -= 1);
        }
    }

    /// Makes the next check of a key ask the store. Its last denial stays for the fallback.
    pub(crate) fn stop_repeating(&self, key: KeyRef<'_>) {
        let id = Id::new(key, &self.seed);
        self.state.lock().table.update(&id, |entry| entry.denial.iter_mut().for_each(|denial| denial.is_exact = false));
    }

    /// Returns the store's last denial, if it shows that this cost cannot pass yet. Its wait can be too short.
    pub(crate) fn last_denial(&self, key: KeyRef<'_>, limits: Limits, cost: u32, now_ms: u64) -> Option<Decision> {
        let id = Id::new(key, &self.seed);
        self.state.lock().table.get(&id)?.denial.as_ref()?.extrapolate(limits, cost, now_ms)
    }

    /// Returns how long a block that this process has made or seen still lasts.
    pub(crate) fn blocked_for_ms(&self, key: KeyRef<'_>, now_ms: u64) -> Option<u64> {
        let id = Id::new(key, &self.seed);
        let until_ms = self.state.lock().table.get(&id)?.blocked_until_ms();
        until_ms.checked_sub(now_ms).filter(|left_ms| *left_ms > 0)
    }

    /// Decides whether the denial of a tracked check starts a lockout until `until_ms`. Racing denials start only one.
    ///
    /// # Errors
    /// With the end of the lockout that another denial has started, or 0 if a reset has outdated this denial.
    pub(crate) fn claim_lockout(&self, check: &Ticket, until_ms: u64) -> Result<(), u64> {
        let Some(id) = &check.id else { return Err(0) };
        self.state.lock().table.update(id, |entry| match entry.lockout {
            _ if check.number < entry.reset => Err(0),
            Some(other) if other.settled.is_none_or(|settled| check.number < settled) => Err(other.until_ms),
            _ => {
                entry.lockout = Some(StartedLockout { until_ms, settled: None });
                Ok(())
            }
        })
    }

    #[inline]
    pub(crate) fn has_unconfirmed(&self) -> bool {
        self.has_unconfirmed.load(Ordering::Relaxed) != 0
    }

    /// Returns the next unconfirmed block that is due to be resent, with its remaining time at `now_ms`. The passes are
    /// paced by `clock_ms`, the clock of deadlines.
    pub(crate) fn next_to_resend(&self, now_ms: u64, clock_ms: u64) -> Option<(OwnedKey, u64)> {
        let State { table, unconfirmed, .. } = &mut *self.state.lock();
        loop {
            let (id, key) = unconfirmed.next(clock_ms)?;
            let left_ms = table.get(id).and_then(|entry| entry.unconfirmed_until_ms?.checked_sub(now_ms));
            if let Some(left_ms @ 1..=MAX_WINDOW_MS) = left_ms {
                return Some((key.clone(), left_ms));
            }
        }
    }

    /// Forgets all denials and blocks, and outdates the requests in flight.
    pub(crate) fn clear(&self) {
        self.update(|state| {
            state.sequence += 1;
            state.begin_clear();
        });
    }

    /// Removes what has expired, at most once a second.
    pub(crate) fn sweep(&self, now_ms: u64) {
        self.update(|state| self.sweep_locked(state, now_ms));
    }

    /// See [`UnconfirmedBlocks::claim_resender`].
    pub(crate) fn claim_resender(&self, own: Option<Arc<()>>) -> Option<Arc<()>> {
        self.state.lock().unconfirmed.claim_resender(own)
    }

    /// Removes what has expired. Returns whether forgetting the cache could change a decision.
    pub(crate) fn holds_any(&self, now_ms: u64) -> bool {
        self.update(|state| {
            state.sweep_at_ms = 0;
            self.sweep_locked(state, now_ms);
            state.table.entries().next().is_some()
        })
    }

    /// Changes the state, and then what is read without the lock.
    fn update<T>(&self, change: impl FnOnce(&mut State) -> T) -> T {
        let mut state = self.state.lock();
        let result = change(&mut state);
        self.has_unconfirmed.store((!state.unconfirmed.is_empty()).into(), Ordering::Relaxed);
        result
    }

    fn begin(&self, state: &mut State, ticket: &mut Ticket, operation: Operation<KeyRef<'_>>) {
        // A call's own time can be far in the future, and must not expire other keys.
        if !ticket.has_own_time {
            self.sweep_locked(state, ticket.sent_ms);
        }
        state.sequence += 1;
        ticket.number = state.sequence;
        match (&ticket.id, operation) {
            (Some(id), _) => state.table.update(id, |entry| {
                entry.requests += u32::from(ticket.is_tracked);
                if let Operation::Reset(_) = operation {
                    entry.unconfirmed_until_ms.inspect(|_| state.unconfirmed.remove(id));
                    entry.begin_reset(ticket.number);
                }
                let is_read = matches!(operation, Operation::Decide { .. } | Operation::Remaining(_));
                let applies = |until_ms: &u64| is_read && ticket.has_fallback && ticket.sent_ms < *until_ms;
                ticket.blocked_until_ms = entry.unconfirmed_until_ms.filter(applies);
            }),
            (None, Operation::Clear) => state.begin_clear(),
            (None, _) => {}
        }
    }

    fn sweep_locked(&self, state: &mut State, now_ms: u64) {
        if now_ms < state.sweep_at_ms {
            return;
        }
        state.sweep_at_ms = now_ms + SWEEP_MS;
        let is_full = state.table.denials >= MAX_DENIALS;
        state.table.update_all(|entry| {
            entry
                .denial
                .take_if(|denial| !denial.holds(now_ms) || (is_full && denial.received_ms + SWEEP_MS <= now_ms));
            entry.block.take_if(|block| block.until_ms <= now_ms);
            entry.unconfirmed_until_ms.take_if(|until_ms| *until_ms <= now_ms);
        });
        self.blocked_keys.keep_only(state.table.entries().filter(|entry| entry.has_block()).map(|entry| entry.id.hash));
        state.unconfirmed.retain(|id| state.table.get(id).is_some_and(|entry| entry.unconfirmed_until_ms.is_some()));
    }
}
