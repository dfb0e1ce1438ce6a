//! The hot path. Each call takes the bytes of a key, reads its numeric arguments from the slots and writes its result
//! there. It returns the outcome, which [`finish`] passes on.
//!
//! A check is inlined into the crate of the WebAssembly module, which is optimized for speed.

use crate::calls::{Work, write_reply};
pub use crate::concurrency::concurrency;
use crate::engine::State;
use crate::failure::{Failure, Result};
use crate::number::{checked, index, time, timeout, to_f64};
use crate::slots::{
    CALL, CONTINUED, COST, FAILED, IS_LIST, LENGTH, LIMITER, LIST, LISTED, NOW, NUMBER, OUTCOME, Slots, TIMEOUT,
};
use crate::{clock, decision, pack};
use core::task::Waker;
use ratelimit_core::driver::{Operation, Step, store_only};
use ratelimit_core::queue::Waiting;
use ratelimit_core::{AsKey, Field, KeyRef};

/// Writes an outcome to the slots, and keeps any error for `Engine::raise`.
#[inline(always)]
pub fn finish(state: &mut State, outcome: Result<f64>, slots: &mut Slots) {
    slots[OUTCOME] = match outcome {
        Ok(outcome) => outcome,
        Err(failure) => {
            state.failure = Some(failure);
            FAILED
        }
    };
}

/// Checks a key, and takes the permits if it is allowed.
#[inline(always)]
pub fn check(state: &mut State, bytes: &[u8], slots: &mut Slots) -> Result<f64> {
    match state.limiters.get(index(slots[LIMITER]))?.memory() {
        Some(limiter) if slots[IS_LIST] == 0.0 => {
            let key = KeyRef::plain(bytes);
            if slots[NOW].is_nan() && slots[COST] == 1.0 {
                // The common case avoids a `Result`: copying a decision that was just written would stall the CPU.
                return Ok(decision::write_inline(&limiter.check(key), 0, slots));
            }
            let (at_ms, cost) = (time(slots[NOW])?, checked(Field::Cost, slots[COST])?);
            let made = match at_ms {
                None => limiter.check_cost(key, cost),
                Some(at_ms) => limiter.check_at(key, at_ms, cost),
            };
            Ok(decision::write(&made?, 0, slots))
        }
        _ => decide(state, bytes, slots, true),
    }
}

/// Checks a key without taking permits.
pub fn peek(state: &mut State, bytes: &[u8], slots: &mut Slots) -> Result<f64> {
    decide(state, bytes, slots, false)
}

/// Computes the largest cost that would be allowed.
pub fn remaining(state: &mut State, bytes: &[u8], slots: &mut Slots) -> Result<f64> {
    with_key(bytes, slots, &mut |key, slots| apply(state, Operation::Remaining(key), slots))
}

/// Checks a batch of keys at a single timestamp. The store must be synchronous.
pub fn check_many(state: &mut State, keys: &[&[u8]], slots: &mut Slots) -> Result<f64> {
    let handle = state.limiters.get(index(slots[LIMITER]))?;
    let (at_ms, cost) = (time(slots[NOW])?, checked(Field::Cost, slots[COST])?);
    let mut places = 0..;
    let mut write = |made| {
        decision::write_inline(&made, places.next().unwrap_or_default(), slots);
    };
    let now_ms = || at_ms.unwrap_or_else(|| clock::system().now_ms());
    match handle.memory() {
        // In WebAssembly, the core's prefetching makes a batch a fifth slower in a large table.
        Some(limiter) if cfg!(target_os = "unknown") => {
            let now_ms = now_ms();
            keys.iter().try_for_each(|key| limiter.check_at(KeyRef::plain(key), now_ms, cost).map(&mut write))?;
        }
        Some(limiter) => limiter.check_each_at(keys, now_ms(), cost, write)?,
        #[cfg(not(target_os = "unknown"))]
        None => handle.start_many(keys, cost, at_ms).wait()?.into_iter().for_each(write),
        #[cfg(target_os = "unknown")]
        None => return Err(Failure::disposed()),
    }
    Ok(LISTED)
}

/// Starts a call that waits for permits.
pub fn consume(state: &mut State, bytes: &[u8], slots: &mut Slots) -> Result<f64> {
    with_key(bytes, slots, &mut |key, slots| {
        let handle = state.limiters.get(index(slots[LIMITER]))?;
        let (at_ms, cost, timeout) = (time(slots[NOW])?, checked(Field::Cost, slots[COST])?, timeout(slots[TIMEOUT]));
        let work = match handle.memory() {
            Some(_) => Work::Wait(handle.clone(), Waiting::new(key, cost, timeout)?),
            None => Work::Decision(store_only(|| clock::at(at_ms, || handle.wait(key, cost, timeout)))),
        };
        state.run(work, at_ms, slots)
    })
}

/// Polls a pending call.
pub fn poll(state: &mut State, _: &[u8], slots: &mut Slots) -> Result<f64> {
    state.poll(index(slots[CALL]), time(slots[NOW])?, slots)
}

/// Lists the calls that were woken. The `NUMBER` slot is 1 if stores have warnings or requests to dispatch.
pub fn events(state: &mut State, _: &[u8], slots: &mut Slots) -> Result<f64> {
    let (count, has_warnings) = state.mailbox.take_woken(&mut slots[LIST..]);
    slots[LENGTH] = to_f64(count as u64);
    slots[NUMBER] = u8::from(has_warnings || state.stores.as_ref().is_some_and(|stores| stores.has_work())).into();
    Ok(if LIST + count == slots.len() { CONTINUED } else { LISTED })
}

#[inline(never)]
fn decide(state: &mut State, bytes: &[u8], slots: &mut Slots, take: bool) -> Result<f64> {
    // `memory://` needs no driver. WebAssembly leaves this out, because it would inline a second check.
    #[cfg(not(target_os = "unknown"))]
    if take
        && slots[IS_LIST] == 0.0
        && slots[NOW].is_nan()
        && let Some(limiter) = state.limiters.get(index(slots[LIMITER]))?.in_memory()
    {
        let made = limiter.check_cost(KeyRef::plain(bytes), checked(Field::Cost, slots[COST])?)?;
        return Ok(decision::write(&made, 0, slots));
    }
    with_key(bytes, slots, &mut |key, slots| {
        let (at_ms, cost) = (time(slots[NOW])?, checked(Field::Cost, slots[COST])?);
        let operation = Operation::decide(key, cost, take, at_ms)?;
        #[cfg(not(target_os = "unknown"))]
        return apply_in_batch(state, operation, slots);
        #[cfg(target_os = "unknown")]
        apply(state, operation, slots)
    })
}

/// Lets a check or a peek be buffered in a batch, and has the event loop report the end of its turn.
#[cfg(not(target_os = "unknown"))]
fn apply_in_batch(state: &mut State, operation: Operation<KeyRef<'_>>, slots: &mut Slots) -> Result<f64> {
    let (outcome, turn) = ratelimit_any::batched(|| apply(state, operation, slots));
    if let (Some(turn), Some(at_end_of_turn)) = (turn, &state.at_end_of_turn) {
        at_end_of_turn(turn);
    }
    outcome
}

fn apply(state: &mut State, operation: Operation<KeyRef<'_>>, slots: &mut Slots) -> Result<f64> {
    let (handle, at_ms) = (state.limiters.get(index(slots[LIMITER]))?, time(slots[NOW])?);
    let mut call = handle.start(operation, at_ms);
    if handle.capabilities().max_identities().is_none() {
        return state.run(Work::Reply(call), at_ms, slots);
    }
    // Memory and the file store are synchronous, so the call needs neither an ID nor a waker.
    let Step::Done(reply) = call.poll(Waker::noop()) else { return Err(Failure::bug("a call has no answer")) };
    Ok(write_reply(reply?, slots))
}

type OnKey<'a> = dyn FnMut(KeyRef<'_>, &mut Slots) -> Result<f64> + 'a;

pub(crate) fn with_key(bytes: &[u8], slots: &mut Slots, run: &mut OnKey<'_>) -> Result<f64> {
    if slots[IS_LIST] == 0.0 { run(KeyRef::plain(bytes), slots) } else { run(pack::key(bytes, true)?.as_key(), slots) }
}
