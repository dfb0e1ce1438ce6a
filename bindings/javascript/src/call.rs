//! What the calls of limiters have in common: the key and the time from the slots, and the decision to them.

use crate::failure::Failure;
use crate::folder::{self, Limiter};
use crate::number::{checked, shown};
use crate::slots::{COUNT, DECISION_LENGTH, GIVEN, LIST, NOW, Slots, WAITERS};
use crate::{decision, pack};
use alloc::boxed::Box;
use ratelimit_core::{AsKey, Decision, Error, Field, Key, KeyRef, Stats};

/// Decides about a key, writes the decision to the slots, and returns its kind, or what remains.
pub(crate) type Decide = fn(&Limiter, KeyRef<'_>, u64, u64, &mut Slots) -> Result<f64, Error>;

/// Checks a key. The decision is written directly from core: returning it would copy memory that was just written in
/// smaller pieces, for which the processor waits.
#[cfg(feature = "std")]
#[inline(always)]
pub(crate) fn check_at(
    limiter: &Limiter,
    key: KeyRef<'_>,
    now_ms: u64,
    cost: u64,
    slots: &mut Slots,
) -> Result<f64, Error> {
    let mut kind = 0.0;
    limiter.check_each_at(&[key], now_ms, cost, |decision| kind = answer(&decision, slots))?;
    Ok(kind)
}

/// Checks a key. This function and the next two are inlined into the crate of the WebAssembly module, which is compiled
/// for speed.
#[cfg(not(feature = "std"))]
#[inline(always)]
pub(crate) fn check_at(
    limiter: &Limiter,
    key: KeyRef<'_>,
    now_ms: u64,
    cost: u64,
    slots: &mut Slots,
) -> Result<f64, Error> {
    limiter.check_at(key, now_ms, cost).map(|decision| answer(&decision, slots))
}

#[inline(always)]
pub(crate) fn peek_at(
    limiter: &Limiter,
    key: KeyRef<'_>,
    now_ms: u64,
    cost: u64,
    slots: &mut Slots,
) -> Result<f64, Error> {
    limiter.peek_at(key, now_ms, cost).map(|decision| answer(&decision, slots))
}

#[inline(always)]
pub(crate) fn remaining_at(
    limiter: &Limiter,
    key: KeyRef<'_>,
    now_ms: u64,
    _: u64,
    _: &mut Slots,
) -> Result<f64, Error> {
    limiter.remaining_at(key, now_ms).map(f64::from)
}

/// Checks each key, and writes the decisions to the list of the slots. Without `std` it calls `check_at`, so the code
/// exists only once.
pub(crate) fn check_all(
    limiter: &Limiter,
    keys: &[&[u8]],
    now_ms: u64,
    cost: u64,
    slots: &mut Slots,
    check_at: Decide,
) -> Result<(), Error> {
    if cfg!(feature = "std") {
        let mut places = slots[LIST..].as_chunks_mut().0.iter_mut();
        return limiter.check_each_at(keys, now_ms, cost, |decision| {
            if let Some(to) = places.next() {
                decision::write(&decision, to);
            }
        });
    }
    for (index, key) in keys.iter().enumerate() {
        check_at(limiter, key.as_key(), now_ms, cost, slots)?;
        // Each decision is written to the place of the first one, so the first one is moved away and back.
        let to = if index == 0 { GIVEN } else { LIST + index * DECISION_LENGTH };
        slots.copy_within(LIST..LIST + DECISION_LENGTH, to);
    }
    slots.copy_within(GIVEN..GIVEN + DECISION_LENGTH, LIST);
    Ok(())
}

/// Writes a decision to the slots and returns its kind.
#[inline(always)]
pub(crate) fn answer(decision: &Decision, slots: &mut Slots) -> f64 {
    slots[LIST..].first_chunk_mut().map_or(0.0, |to| decision::write(decision, to))
}

/// Writes how many decisions of each kind there were.
pub(crate) fn write_stats(stats: &Stats, slots: &mut Slots) {
    let counts = [stats.allowed, stats.denied, stats.saturated, stats.exceeds_limit, stats.busy, stats.failed];
    for (to, count) in slots[LIST..].iter_mut().zip(counts) {
        *to = shown(count);
    }
}

/// Returns how many calls can wait, if JavaScript has set it.
#[allow(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "JavaScript has checked it")]
pub(crate) fn max_waiters(slots: &Slots) -> Option<u32> {
    (!slots[WAITERS].is_nan()).then_some(slots[WAITERS] as u32)
}

/// Returns the time of a call: its own, or that of the limiter's clock.
#[inline(always)]
pub(crate) fn now(limiter: &Limiter, slots: &Slots) -> Result<u64, Box<Failure>> {
    if slots[NOW].is_nan() { Ok(folder::now_ms(limiter)) } else { checked(Field::NowMs, slots[NOW]) }
}

/// Returns the key of a call: the bytes, or a list of parts, which `joined` then stores.
#[inline(always)]
pub(crate) fn key<'a>(bytes: &'a [u8], slots: &Slots, joined: &'a mut Option<Key>) -> Result<KeyRef<'a>, Box<Failure>> {
    if slots[COUNT] < 0.0 {
        return Ok(KeyRef::plain(bytes));
    }
    parts(bytes, slots, joined)
}

#[cold]
#[inline(never)]
pub(crate) fn parts<'a>(bytes: &[u8], slots: &Slots, joined: &'a mut Option<Key>) -> Result<KeyRef<'a>, Box<Failure>> {
    let parts = pack::list(bytes, slots)?;
    Ok(joined.insert(Key::parts(&parts)).as_key())
}

pub(crate) fn utf8(bytes: &[u8]) -> Result<&str, Box<Failure>> {
    core::str::from_utf8(bytes).map_err(|_| Failure::bug("a text is not UTF-8"))
}
