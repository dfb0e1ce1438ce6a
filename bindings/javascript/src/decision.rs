//! Encodes decisions as numbers. Results are bit-packed, which JavaScript reads faster; arguments use one number per
//! field.

use crate::failure::{Failure, Result};
use crate::number::{checked, decimal, index, to_f64, whole};
use crate::slots::{DECISION_LENGTH, LIST, SATURATED, Slots};
use ratelimit_core::{DecidedBy, Decision, Error, Field, Kind};

/// The kinds, indexed by their number.
pub(crate) const KINDS: [Kind; 4] = [Kind::Allowed, Kind::Denied, Kind::Saturated, Kind::ExceedsLimit];
/// Flags of a decision.
const DEGRADED: u32 = 1;
const TIMED_OUT: u32 = 2;
const BLOCKED: u32 = 4;
/// The multiplier of `decided_by`, which occupies the bits above the flags.
const DECIDED_BY: u32 = 8;
/// Added to the kind of an argument if its key is blocked. It is above the kinds of degraded decisions.
const BLOCKED_KIND: usize = 16;
/// Encodes a retry that can never succeed.
const NEVER: f64 = -1.0;
/// Bits of an integer that is positive in an `Int32Array`.
const PLAIN_BITS: u32 = 31;

/// Writes a decision at an index of the result list, and returns its kind.
#[inline(never)]
pub(crate) fn write(decision: &Decision, place: usize, slots: &mut Slots) -> f64 {
    write_inline(decision, place, slots)
}

/// Writes a decision at an index of the result list, and returns its kind. Inlined for the hot path of a check.
///
/// The first four slots hold eight 32-bit integers: the kind, policy, limit, remaining permits, cost, flags, time until
/// the reset, and 1 if the decision is allowed and all of these are small. The two waits and the timestamp follow as
/// floats.
#[allow(clippy::cast_possible_truncation, reason = "a wait that is too large is read elsewhere")]
#[inline(always)]
pub(crate) fn write_inline(decision: &Decision, place: usize, slots: &mut Slots) -> f64 {
    let to = &mut slots[LIST + place * DECISION_LENGTH..][..DECISION_LENGTH];
    let kind = match decision.kind {
        Kind::Allowed => 0,
        Kind::Denied => 1,
        Kind::Saturated => SATURATED,
        Kind::ExceedsLimit => 3,
    };
    let [limit, remaining, cost] = [apart(decision.limit), apart(decision.remaining), apart(decision.cost)];
    let reset_after_ms = decision.reset_after_ms;
    let degradation = if decision.degraded { DEGRADED + decision.decided_by as u32 * DECIDED_BY } else { 0 };
    let flags = degradation + u32::from(decision.timed_out) * TIMED_OUT + u32::from(decision.blocked) * BLOCKED;
    let is_plain = kind | flags == 0 && (u64::from(limit | remaining | cost) | reset_after_ms) >> PLAIN_BITS == 0;
    to[0] = pair(kind, apart(decision.policy).into());
    to[1] = pair(limit, remaining);
    to[2] = pair(cost, flags);
    to[3] = pair(reset_after_ms as u32, is_plain.into());
    to[4] = to_f64(reset_after_ms);
    to[5] = decision.retry_after_ms.map_or(NEVER, to_f64);
    to[6] = to_f64(decision.at_ms);
    kind.into()
}

/// Packs two integers into one slot, in the order of an `Int32Array`.
#[inline(always)]
fn pair(first: u32, second: u32) -> f64 {
    let [low, high] = if cfg!(target_endian = "big") { [second, first] } else { [first, second] };
    f64::from_bits(u64::from(high) << u32::BITS | u64::from(low))
}

/// Forces a separate load of one field. The core has just stored each field separately, and one wide load would stall
/// on store forwarding. In WebAssembly, code size matters more.
#[inline(always)]
fn apart<T>(field: T) -> T {
    if cfg!(target_arch = "wasm32") { field } else { core::hint::black_box(field) }
}

/// Decodes a decision. JavaScript has validated its numbers, except for the cost and the time.
#[allow(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "the casts saturate")]
pub(crate) fn read(from: &[f64]) -> Result<Decision> {
    let from: &[f64; DECISION_LENGTH] = from.first_chunk().ok_or_else(|| Failure::bug("a decision is cut short"))?;
    let mut decision = Decision::default();
    // A degraded decision has a higher kind, which also says who made it.
    let kind = index(from[0]) as usize % BLOCKED_KIND;
    decision.blocked = index(from[0]) as usize >= BLOCKED_KIND;
    decision.kind = KINDS[kind % KINDS.len()];
    if let Some(by) = (kind / KINDS.len()).checked_sub(1) {
        decision.degraded = true;
        decision.decided_by = *DecidedBy::ALL.get(by).ok_or_else(|| Failure::bug("a decision's kind is none"))?;
    }
    [decision.limit, decision.remaining] = [from[2], from[3]].map(|number| number as u32);
    decision.policy = from[1] as u8;
    let cost = whole(Field::Cost, from[4])?;
    decision.cost = u32::try_from(cost).map_err(|_| Error::out_of_range(Field::Cost, decimal(cost)))?;
    decision.reset_after_ms = from[5] as u64;
    decision.retry_after_ms = (from[6] != NEVER).then_some(from[6] as u64);
    decision.at_ms = checked(Field::NowMs, from[7])?;
    Ok(decision)
}
